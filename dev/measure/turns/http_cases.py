"""The cases for HTTP: monitoring, the live page, and etcd's interface.

The other routes of the add-ons are about one topic, group, key or lease. They only send requests
that have cases of their own.
"""

from __future__ import annotations

from dev.measure.turns.site import Site, encoded


async def monitoring(site: Site) -> None:
    for path in ("/", "/healthz", "/readyz?replicas=in-sync", "/metrics"):
        await site.visit(path)
    for view in ("node", "brokers", "partitions", "groups", "quorum"):
        await site.visit(f"/v1/{view}")


async def page(site: Site) -> None:
    await site.visit("/page/")
    for name in (
        "health",
        "cluster",
        "groups",
        "quotas",
        "users",
        "locks",
        "rights",
        "group?group=wide",
    ):
        await site.visit(f"/page/api/{name}")
    for name in ("explain", "settings", "records"):
        await site.visit(f"/page/api/{name}?topic={site.topics[0]}&partition=0")
    await site.visit("/page/api/live", until=site.topics[0].encode())


async def etcd(site: Site) -> None:
    everything = {"key": encoded("k"), "range_end": encoded("l")}
    await site.visit("/v3/kv/range", everything)
    await site.visit("/v3/kv/txn", {"success": [{"request_range": everything}]})
    await site.visit(
        "/v3/watch", {"create_request": {**everything, "start_revision": 1}}, until=b"events"
    )
    await site.visit("/v3/lease/leases", {})
