"""Finds settings that would let strangers into a cluster whose clients have to log in. Pure.

A port is judged by the address that it listens on. One that only this machine can reach may stay
open, and so may one that a setting opens explicitly.
"""

from __future__ import annotations

from collections.abc import Iterator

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


def login_problems(config: NodeConfig) -> list[str]:
    """Why a node must not start with these settings, each with the lines to add."""
    problems = [
        *_controller_problems(config),
        *_listener_problems(config),
        *_trust_problems(config),
    ]
    return list(dict.fromkeys(problems))


def authenticates_nodes(config: NodeConfig) -> bool:
    """Whether nodes need a secret or a certificate to be admitted by a controller."""
    if config.value_at_start(SECRET_FILE) and config.value_at_start(SECRET_REQUIRED):
        return True
    return config.encrypts_controllers and config.value_at_start(_NODE_AUTH) == "required"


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
    cause = (
        "clients have to log in, but" if config.requires_login else "controllers have no SASL, so"
    )
    yield (
        f"{cause} anybody who reaches the controller at {write_address(*address)} could join "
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
