"""The settings of a node with users, and the requests that authenticate them."""

from __future__ import annotations

from scramp import ScramClient

from dev.support.node import RawClient
from pegel.protocol.messages.metadata import MetadataRequest, MetadataResponse
from pegel.protocol.messages.sasl_authenticate import (
    SaslAuthenticateRequest,
    SaslAuthenticateResponse,
)
from pegel.protocol.messages.sasl_handshake import SaslHandshakeRequest, SaslHandshakeResponse
from pegel_broker.security.sasl.sasl import BROKER_MECHANISM

USERS = "# the first ones\nalice:a secret\nbob:another:one\n"
MECHANISMS = ["PLAIN", "SCRAM-SHA-256", "SCRAM-SHA-512"]
SETTINGS = {"users": USERS, "connection_failed_authentication_delay_ms": 1}


async def shake(client: RawClient, mechanism: str, version: int = 1) -> SaslHandshakeResponse:
    request = SaslHandshakeRequest(mechanism=mechanism)
    return await client.ask(request, version, SaslHandshakeResponse)


async def exchange(client: RawClient, token: bytes, version: int = 2) -> SaslAuthenticateResponse:
    request = SaslAuthenticateRequest(auth_bytes=token)
    return await client.ask(request, version, SaslAuthenticateResponse)


async def log_in(
    client: RawClient, mechanism: str, user: str = "alice", password: str = "a secret"
) -> SaslAuthenticateResponse:
    """The last response, whatever it says."""
    answer = await shake(client, mechanism)
    assert answer.error_code == 0
    if mechanism == "PLAIN":
        return await exchange(client, f"\0{user}\0{password}".encode())
    name = "SCRAM-SHA-256" if mechanism == BROKER_MECHANISM else mechanism
    scram = ScramClient([name], user, password)
    first = await exchange(client, scram.get_client_first().encode())
    if first.error_code:
        return first
    scram.set_server_first(bytes(first.auth_bytes).decode())
    last = await exchange(client, scram.get_client_final().encode())
    if not last.error_code:
        scram.set_server_final(bytes(last.auth_bytes).decode())
    return last


async def is_served(client: RawClient) -> bool:
    answer = await client.ask(MetadataRequest(topics=[]), 9, MetadataResponse)
    return bool(answer.brokers)
