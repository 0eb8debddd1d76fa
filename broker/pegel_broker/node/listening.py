"""Checks before a node listens on an address, and what it says if that is unsafe or impossible."""

from __future__ import annotations

import logging
from collections.abc import Iterator, Mapping
from contextlib import contextmanager

from pegel.runtime.tls.certificates import PemError
from pegel.text.parsing.addresses import write_address
from pegel_broker.config.logins import shared_authority_problem, with_certificates_asked
from pegel_broker.config.node_config import CONTROLLER_PREFIX, NodeConfig
from pegel_broker.node.errors import NodeError
from pegel_broker.security.tls import NodeTls, describe

_log = logging.getLogger("pegel.broker")

Address = tuple[str, int]
OPEN_TO_ALL = (
    "without authentication: anyone who can reach it can read, write and delete everything"
)


def check_certificates(config: NodeConfig, tls: NodeTls) -> None:
    """Log which certificates are used.

    Raises:
        NodeError: a listener needs one that is broken, or those of clients would admit a node.
    """
    levels: dict[str, int] = {}  # by message: listeners often share a certificate
    encrypted = {each.name: each.encrypted for each in config.listeners}
    encrypted |= {"": config.encrypts_pages, CONTROLLER_PREFIX: config.encrypts_controllers}
    for listener, is_encrypted in encrypted.items():
        if not config.has_certificate_at(listener):
            continue
        try:
            own = tls.at(listener).contexts.own
        except PemError as error:
            if is_encrypted:
                raise NodeError(str(error)) from None
            levels[f"TLS is not available: {error}"] = logging.WARNING
        else:
            levels[f"encrypting with {describe(own)}"] = logging.INFO
    for message, level in levels.items():
        _log.log(level, "%s", message)
    if problem := shared_authority_problem(config, lambda listener: tls.at(listener).authorities):
        raise NodeError(problem)


def dynamic_settings_problem(config: NodeConfig, tls: NodeTls, dynamic: Mapping[str, str]) -> str:
    """Say why these dynamic settings would let a client's certificate admit a node; else ""."""
    if (changed := with_certificates_asked(config, dynamic)) is None:
        return ""
    try:
        problem = shared_authority_problem(changed, lambda listener: tls.at(listener).authorities)
    except PemError as error:
        return str(error)
    return problem and f"with ssl.client.auth as a dynamic setting, {problem}"


def warn_unencrypted(address: Address) -> None:
    _log.warning(
        "listening on %s without encryption: others may be able to read the traffic",
        write_address(*address),
    )


@contextmanager
def binding(address: Address) -> Iterator[None]:
    """Turns the failure to listen on ``address`` into a NodeError."""
    try:
        yield
    except OSError as error:
        raise NodeError(
            f"cannot listen on {write_address(*address)}: {error.strerror or error}; "
            "choose another port"
        ) from error
