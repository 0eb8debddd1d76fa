"""Which release each node runs, and whether they differ, as during a rolling upgrade."""

from __future__ import annotations

from collections.abc import Mapping
from typing import TYPE_CHECKING

if TYPE_CHECKING:
    from pegel.client import AsyncClient


async def versions_of(client: AsyncClient, timeout: float) -> dict[int, str]:
    """The version of each live node; empty if the cluster does not tell."""
    from pegel.errors import PegelError

    try:
        nodes = await client.admin.describe_nodes(timeout=timeout)
    except PegelError:  # not a Pegel cluster, no controller, or not authorized
        return {}
    return {node.node_id: node.version for node in nodes if node.version}


def difference(versions: Mapping[int, str]) -> str:
    """One sentence if nodes run different versions, else ""."""
    nodes: dict[str, list[int]] = {}
    for node_id, version in sorted(versions.items()):
        nodes.setdefault(version, []).append(node_id)
    if len(nodes) < 2:
        return ""
    found = "; ".join(f"{version}: {', '.join(map(str, ids))}" for version, ids in nodes.items())
    return (
        f"nodes run different versions ({found}); what is new in a release works once all nodes "
        "run it"
    )
