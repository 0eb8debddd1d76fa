"""All cases, in an order in which each finds the state that earlier ones have left."""

from __future__ import annotations

from collections.abc import Awaitable, Callable

from dev.measure.turns import addon_cases, cluster_cases, coordinator_cases, http_cases
from dev.measure.turns.site import Site

Cases = Callable[[Site], Awaitable[None]]

FIRST: list[Cases] = [cluster_cases.log_in, cluster_cases.create, coordinator_cases.find]
PARTS: dict[str, list[Cases]] = {
    "records": [cluster_cases.records, cluster_cases.replay],
    "cluster": [
        cluster_cases.topics,
        cluster_cases.security,
        cluster_cases.cluster,
        cluster_cases.refused,
    ],
    "groups": [
        coordinator_cases.offsets,
        coordinator_cases.classic_group,
        coordinator_cases.consumer_groups,
        coordinator_cases.transactions,
    ],
    "queues": [addon_cases.queues],
    "locks": [addon_cases.shared_state, http_cases.etcd],
    "pages": [http_cases.monitoring, http_cases.page],
    "deletion": [coordinator_cases.delete, cluster_cases.delete],
}
