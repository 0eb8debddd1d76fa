"""Connections to peers that do not answer ApiVersions."""

from pegel.cluster.network.connection import Connection
from pegel.protocol.api_keys import APIS
from pegel.runtime.networks.network import RealNetwork


async def connect_without_greeting(host: str, port: int) -> Connection:
    connection = Connection(host, port, "test")
    await RealNetwork().connect(lambda: connection._wire, host, port)
    connection.versions = {api.key: (api.current_from, api.client_version) for api in APIS.values()}
    return connection
