"""Builds a broker's listeners from its configuration."""

from __future__ import annotations

import logging
import platform
from collections.abc import Callable, Sequence
from functools import partial

from pegel.runtime import World
from pegel.security.x509 import distinguished_name
from pegel.text.parsing.addresses import is_everywhere
from pegel_broker.config.node_config import ListenerConfig, NodeConfig
from pegel_broker.config.principal import principal_of_user
from pegel_broker.handlers.context import Broker
from pegel_broker.network.authentication import new_sasl_server
from pegel_broker.network.listener import ListenerEndpoint
from pegel_broker.security.token_issuers import Issuers
from pegel_controller.config.principal_rules import name_of

_log = logging.getLogger("pegel.broker")

Address = tuple[str, int]
RULES = "ssl.principal.mapping.rules"


def new_endpoint(
    config: NodeConfig, listener: ListenerConfig, world: World, broker: Broker, issuers: Issuers
) -> ListenerEndpoint:
    """``world`` must have the network of this listener."""
    sasl_server = None
    if listener.protocol.startswith("SASL_"):
        sasl_server = new_sasl_server(config, world, broker, issuers, listener.name)
    return ListenerEndpoint(
        listener.name, world.network, sasl_server, principal_mapper(config, listener.name)
    )


def principal_mapper(config: NodeConfig, listener: str) -> Callable[[bytes], str]:
    """Returns a function that maps a client certificate (DER) to a user name at that listener."""
    return partial(principal_of, str(config.value_at_start(RULES, listener)))


def principal_of(rules: str, certificate: bytes) -> str:
    """Raises ValueError if the certificate has no user name here."""
    subject = distinguished_name(certificate)
    name = name_of(subject, rules)
    if name is None:
        raise ValueError(f"no rule of {RULES} matches {subject!r:.200}")
    return principal_of_user(name)


def advertised_addresses(
    listeners: Sequence[ListenerConfig], bound: Sequence[Address]
) -> list[Address]:
    """The advertised address of each listener.

    As in Kafka, the host name is used if the advertised address has no host, and for a listener on
    all interfaces that has no advertised address.
    """
    advertised = []
    for listener, (bound_host, bound_port) in zip(listeners, bound, strict=True):
        host, port = listener.advertise or (bound_host, bound_port)
        if not host or (listener.advertise is None and is_everywhere(host)):
            host = platform.node() or "localhost"
            _log.info(
                "clients of %s will connect to %s:%d; --advertise sets another address",
                listener.name,
                host,
                port or bound_port,
            )
        advertised.append((host, port or bound_port))
    return advertised
