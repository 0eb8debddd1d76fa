"""What visitors of a node's HTTP pages may see and do, according to its configs. Pure."""

from __future__ import annotations

from pegel.metrics.access import Access
from pegel.text.parsing.addresses import is_loopback
from pegel_broker.config.node_config import NodeConfig

_OPEN = {
    Access.NONE: "see the state of the cluster",
    Access.LOOK: "see the state of the cluster",
    Access.READ: "read all records and groups",
    Access.CHANGE: "read, write and delete everything",
}


def access_of(config: NodeConfig) -> Access:
    """What the HTTP pages may be used for, according to ``page.access``."""
    value = str(config.value_at_start("page.access"))
    if value != "auto":
        return Access[value.upper()]
    local = config.http is not None and is_loopback(config.http[0])
    return Access.CHANGE if local else Access.LOOK


def identifies_clients(config: NodeConfig) -> bool:
    """Whether brokers distinguish clients, by SASL or by certificate."""
    return config.tells_users_apart or bool(config.value_at_start("authorizer.class.name"))


def anonymous_access(config: NodeConfig) -> Access:
    """What visitors may do without authenticating.

    If the brokers identify their clients, that is at most a look at the state of the cluster.
    """
    access = access_of(config)
    return min(access, Access.LOOK) if identifies_clients(config) else access


def may_show_groups(config: NodeConfig) -> bool:
    """Whether visitors may see the consumer groups and their lag."""
    access = access_of(config) if config.page_logins else anonymous_access(config)
    return access >= Access.READ


def open_to_all(config: NodeConfig) -> str:
    """What everybody can do who reaches the pages of a node that needs no login."""
    return f"whoever reaches it can {_OPEN[anonymous_access(config)]} (page.access)"
