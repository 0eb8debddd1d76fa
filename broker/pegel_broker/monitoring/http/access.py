"""What visitors of a node's HTTP pages may see and do, according to its configs. Pure."""

from __future__ import annotations

from pegel_broker.config.node_config import LOOPBACK_HOSTS, NodeConfig
from pegel_tools.addons.page.guard import Access

_OPEN = {
    Access.NONE: "see the state of the cluster",
    Access.LOOK: "see the state of the cluster",
    Access.READ: "read all records and groups",
    Access.CHANGE: "read, write and delete everything",
}


def access_of(config: NodeConfig) -> Access:
    """What the live page may be used for."""
    value = str(config.value_at_start("page.access"))
    if value != "auto":
        return Access[value.upper()]
    local = config.http is not None and config.http[0] in LOOPBACK_HOSTS
    return Access.CHANGE if local else Access.LOOK


def asks_who(config: NodeConfig) -> bool:
    """Whether brokers distinguish clients, by SASL or by certificate."""
    return config.tells_users_apart or bool(config.value_at_start("authorizer.class.name"))


def _access_of_strangers(config: NodeConfig) -> Access:
    """If clients have to say who they are, visitors who do not only see the cluster's state."""
    access = access_of(config)
    return min(access, Access.LOOK) if asks_who(config) else access


def may_show_groups(config: NodeConfig) -> bool:
    """Whether visitors may see the consumer groups and their lag."""
    authenticates = bool(config.value_at_start("http.authentication"))
    access = access_of(config) if authenticates else _access_of_strangers(config)
    return access >= Access.READ


def state_refusal(config: NodeConfig, user: str | None, changes: bool) -> str:
    """Why a program may not use locks and shared state over HTTP; "" if its rights decide."""
    needed = Access.CHANGE if changes else Access.READ
    if user is not None or _access_of_strangers(config) >= needed:
        return ""
    if asks_who(config):
        return "this cluster asks who reads and writes: set http.authentication, and log in"
    return (
        f"page.access does not allow this to everybody: set it to {needed.name.lower()}, or set "
        "http.authentication"
    )


def open_to_all(config: NodeConfig) -> str:
    """What everybody can do who reaches the pages of a node without ``http.authentication``."""
    return f"whoever reaches it can {_OPEN[_access_of_strangers(config)]} (page.access)"
