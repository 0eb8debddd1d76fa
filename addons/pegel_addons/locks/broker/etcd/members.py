"""etcd's members are the brokers. Clients such as Patroni fail over among their addresses."""

from __future__ import annotations

from pegel.text.parsing.addresses import write_address
from pegel_addons.locks.broker.etcd.caller import Caller
from pegel_addons.locks.broker.etcd.fields import Fields, Json
from pegel_controller.metadata import BrokerState


async def members(caller: Caller, asked: Fields) -> Json:
    """All brokers with an HTTP listener; as in etcd, also those that are down."""
    asked.flag("linearizable")
    asked.finish()
    brokers = caller.broker.image.brokers
    found = [
        {"ID": str(i), "name": f"broker-{i}", "clientURLs": [_url(caller, brokers[i])]}
        for i in sorted(brokers)
        if brokers[i].advertised_http_port > 0
    ]
    return {"header": caller.header(), "members": found}


def _url(caller: Caller, broker: BrokerState) -> str:
    """Clients replace their configured addresses with these, so keep the one that is known to work.

    It differs from the advertised one behind a proxy or a container's published port.
    """
    scheme, address = caller.reached_at
    if broker.node_id != caller.broker.node_id or not address:
        address = write_address(broker.host, broker.advertised_http_port)
    return f"{scheme}://{address}"
