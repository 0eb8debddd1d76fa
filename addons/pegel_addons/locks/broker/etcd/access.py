"""Who may use etcd's interface at all, according to the node's configs. Pure."""

from __future__ import annotations

from pegel.metrics.access import Access
from pegel_broker.config.node_config import NodeConfig
from pegel_broker.monitoring.http.access import anonymous_access, identifies_clients


def state_refusal(config: NodeConfig, user: str | None, changes: bool) -> str:
    """Why a program may not use locks and shared state over HTTP; "" if its rights decide."""
    needed = Access.CHANGE if changes else Access.READ
    if user is not None or anonymous_access(config) >= needed:
        return ""
    if identifies_clients(config):
        return "this cluster requires authentication: log in, as http.authentication allows"
    return (
        f"page.access does not allow this without a login: set it to {needed.name.lower()}, or set "
        "http.authentication"
    )
