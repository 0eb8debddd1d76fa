"""Finds settings that would let strangers into a cluster whose clients have to log in. Pure.

A port is judged by the address that it listens on. One that only this machine can reach may stay
open, and so may one that a setting opens explicitly.
"""

from __future__ import annotations

from collections.abc import Callable, Iterator, Mapping, Sequence
from dataclasses import replace

from pegel.security.x509 import Certificate
from pegel.text.parsing.addresses import is_loopback, write_address
from pegel_broker.config.node_config import (
    CONTROLLER_PREFIX,
    ROLE_BROKER,
    ROLE_CONTROLLER,
    ListenerConfig,
    NodeConfig,
)
from pegel_broker.config.principal import ANONYMOUS
from pegel_controller.config.listener_keys import own_name
from pegel_controller.config.principals import principals

SECRET_FILE, SECRET_REQUIRED = "node.secret.file", "node.secret.required"
_CLIENT_AUTH = "ssl.client.auth"
_NODE_AUTH = own_name(CONTROLLER_PREFIX, _CLIENT_AUTH)
_ISSUER = "sasl.oauthbearer.expected.issuer"
_TRUST_STORE = "ssl.truststore.certificates", "ssl.truststore.location"
_SHARED_AUTHORITY = "one CA signs for clients and nodes, so any client that reaches"


def login_problems(config: NodeConfig) -> list[str]:
    """Why a node must not start with these settings, each with the lines to add."""
    problems = [
        *_controller_problems(config),
        *_listener_problems(config),
        *_trust_problems(config),
    ]
    return list(dict.fromkeys(problems))


def authenticates_nodes(config: NodeConfig) -> bool:
    """Whether a controller admits only nodes with a secret or a certificate that clients lack."""
    return _needs_secret(config) or (_needs_certificate(config) and not _shares_trust_store(config))


def _needs_secret(config: NodeConfig) -> bool:
    return bool(config.value_at_start(SECRET_FILE) and config.value_at_start(SECRET_REQUIRED))


def _needs_certificate(config: NodeConfig) -> bool:
    return config.encrypts_controllers and config.value_at_start(_NODE_AUTH) == "required"


def _listeners_for_certificates(config: NodeConfig) -> list[str]:
    """The listeners at which clients present certificates; "" stands for the HTTP pages."""
    names = [
        each.name
        for each in config.listeners
        if each.encrypted and config.client_auth_at(each.name) != "none"
    ]
    return [*names, ""] if "certificate" in config.page_logins else names


def _shares_trust_store(config: NodeConfig) -> bool:
    def store(listener: str) -> list[str | None]:
        settings = config.settings
        return [settings.get(own_name(listener, key), settings.get(key)) for key in _TRUST_STORE]

    return store(CONTROLLER_PREFIX) in map(store, _listeners_for_certificates(config))


def shared_authority_problem(
    config: NodeConfig, trusted: Callable[[str], Sequence[Certificate]]
) -> str:
    """Say why the certificates of clients would admit a node; "" if they would not.

    ``trusted(listener)`` returns the CAs in a trust store. Different files may have the same ones.
    A listener trusts the nodes' CA too, so one CA that controllers do not trust is enough.
    """
    address = exposed_controller(config)
    is_decided = _needs_secret(config) or admits_any_node_on_request(config)
    if address is None or is_decided or not (config.requires_login and _needs_certificate(config)):
        return ""
    of_nodes = trusted(CONTROLLER_PREFIX)
    for listener in _listeners_for_certificates(config):
        if all(
            any(ca == other or ca.is_issued_by(other) for other in of_nodes)
            for ca in trusted(listener)
        ):
            return _open_controller(_SHARED_AUTHORITY, address)
    return ""


def with_certificates_asked(config: NodeConfig, dynamic: Mapping[str, str]) -> NodeConfig | None:
    """Return the config with those dynamic settings that ask clients for certificates, if any."""
    names = [_CLIENT_AUTH, *(own_name(each.name, _CLIENT_AUTH) for each in config.listeners)]
    values = {name: dynamic.get(name, "").strip().lower() for name in names}
    asking = {name: value for name, value in values.items() if value in {"required", "requested"}}
    return replace(config, settings={**config.settings, **asking}) if asking else None


def admits_any_node_on_request(config: NodeConfig) -> bool:
    """Whether a setting says explicitly that nodes need not authenticate."""
    without_certificates = (
        config.encrypts_controllers and config.value_at_start(_NODE_AUTH) == "none"
    )
    return without_certificates or not config.value_at_start(SECRET_REQUIRED)


def exposed_controller(config: NodeConfig) -> tuple[str, int] | None:
    """An address of a controller that other hosts can reach: this node's own, or another's."""
    addresses = dict(config.controllers)
    if ROLE_CONTROLLER in config.roles:
        addresses = {config.node_id: config.controller_address} | {
            node_id: at for node_id, at in addresses.items() if node_id != config.node_id
        }
    return next((at for at in addresses.values() if not is_loopback(at[0])), None)


def is_exposed_unnoticed(config: NodeConfig) -> bool:
    """Whether this dedicated controller may be open, although no node's settings are refused.

    Its own settings need not show the brokers' logins, and theirs show only loopback addresses.
    """
    is_local = all(is_loopback(host) for host, _ in config.controllers.values())
    is_decided = authenticates_nodes(config) or admits_any_node_on_request(config)
    return is_local and ROLE_BROKER not in config.roles and not is_decided


def open_setting(listener: ListenerConfig) -> str:
    """The setting whose empty value says that this listener's clients do not log in."""
    return own_name(listener.name, "sasl.enabled.mechanisms")


def is_open_on_request(config: NodeConfig, listener: ListenerConfig) -> bool:
    """Whether a setting says explicitly that this listener is for clients without a login."""
    settings = config.settings
    has_acls = bool(settings.get("authorizer.class.name"))
    return (
        (open_setting(listener) in settings and not config.mechanisms_at(listener.name))
        or (listener.encrypted and own_name(listener.name, _CLIENT_AUTH) in settings)
        or (listener.encrypted and has_acls and config.client_auth_at(listener.name) == "requested")
        or ANONYMOUS in principals(settings.get("super.users", ""))
    )


def exposed_listeners(config: NodeConfig) -> list[ListenerConfig]:
    """The client listeners that other hosts can use without a login."""
    listeners = config.listeners if ROLE_BROKER in config.roles else ()
    return [
        each
        for each in listeners
        if not config.needs_login(each) and not is_loopback(each.address[0])
    ]


def _controller_problems(config: NodeConfig) -> Iterator[str]:
    if not (config.requires_login or config.controllers_use_sasl):
        return
    address = exposed_controller(config)
    if address is None or authenticates_nodes(config) or admits_any_node_on_request(config):
        return
    if _needs_certificate(config):
        yield _open_controller(_SHARED_AUTHORITY, address)
    elif config.requires_login:
        yield _open_controller("clients have to log in, but anybody who reaches", address)
    else:
        yield _open_controller("controllers have no SASL, so anybody who reaches", address)


def _open_controller(cause: str, address: tuple[str, int]) -> str:
    return (
        f"{cause} the controller at {write_address(*address)} could join "
        "as a node, and control the cluster. Write a secret to a file (openssl rand -hex 32), "
        "copy it to all nodes, and add this line on each:\n"
        f"  {SECRET_FILE}=FILE\n"
        "While some running nodes lack the file, or to leave that port open, also add:\n"
        f"  {SECRET_REQUIRED}=false"
    )


def _listener_problems(config: NodeConfig) -> Iterator[str]:
    for each in exposed_listeners(config) if config.requires_login else ():
        if is_open_on_request(config, each):
            continue
        protocol = "SASL_SSL" if each.encrypted else "SASL_PLAINTEXT"
        yield (
            f"clients have to log in, but the listener {each.name} at "
            f"{write_address(*each.address)} would let anybody in. Let it listen on 127.0.0.1, or "
            "add this to listener.security.protocol.map:\n"
            f"  {each.name}:{protocol}\n"
            "To leave it open, add this line:\n"
            f"  {open_setting(each)}="
        )


def _trust_problems(config: NodeConfig) -> Iterator[str]:
    """The system's CAs certify anybody, and an identity server's keys may sign for any tenant."""
    advice = "name the CAs whose certificates may log in:\n  ssl.truststore.location=FILE"
    for each in config.listeners if ROLE_BROKER in config.roles else ():
        asks = config.has_certificate_at(each.name) and config.client_auth_at(each.name) != "none"
        if asks and not config.has_trust_store_at(each.name):
            yield f"the listener {each.name} asks for certificates ({_CLIENT_AUTH}): {advice}"
    asks = config.encrypts_controllers and config.value_at_start(_NODE_AUTH) != "none"
    if (
        ROLE_CONTROLLER in config.roles
        and asks
        and not config.has_trust_store_at(CONTROLLER_PREFIX)
    ):
        yield (
            f"the controller asks nodes for certificates: {advice}\n"
            "If your certificates are from a public CA, let nodes prove a secret instead:\n"
            f"  {SECRET_FILE}=FILE\n  {_NODE_AUTH}=none"
        )
    for listener in config.takes_tokens:
        if not str(config.value_at_start(_ISSUER, listener) or "").strip():
            yield (
                "tokens of any issuer that signs with the same keys would log in. Add the value "
                f"of your tokens' claim iss:\n  {_ISSUER}=ISSUER"
            )
