"""The metrics of locks and shared state."""

from __future__ import annotations

from collections.abc import Iterator

from pegel.metrics import Reading
from pegel.protocol.shared_state import LAST_BACKUP
from pegel_addons.locks.broker.access import StateAccess
from pegel_addons.locks.broker.fenced_topics import FencedTopics
from pegel_addons.locks.controller.shared_state import state_of
from pegel_broker.monitoring.metrics.collector import one
from pegel_broker.monitoring.metrics.components import NodeComponents
from pegel_broker.monitoring.metrics.declared import BROKER

BROKER.begin("locks and shared state")
state_sessions = BROKER.gauge(
    "shared_state_sessions", "Sessions, as seen by each controller; at most 10,000."
)
state_keys = BROKER.gauge(
    "shared_state_keys",
    "Keys, as seen by each controller: values, and places in the queues of locks and elections.",
)
state_bytes = BROKER.gauge("shared_state_bytes", "Size of all keys and values.")
state_changes = BROKER.counter(
    "shared_state_changes_total",
    "Changes so far (the revision), as seen by each controller.",
)
last_backup = BROKER.gauge(
    "last_backup_timestamp_seconds",
    "When the last complete backup began (Unix time), as seen by each controller; absent before "
    "the first.",
)
state_watches = BROKER.gauge(
    "shared_state_watches", "Watches at this broker: requests that wait for a change."
)
fenced_batches = BROKER.counter(
    "fenced_batches_total",
    "Batches without the token of the lock's owner, rejected by topics with fencing.lock.",
)


def readings(node: NodeComponents) -> Iterator[Reading]:
    if node.broker is not None:
        yield one(state_watches, node.broker.service(StateAccess).watches.waiting)
        fenced_topics = node.broker.replicas.append_check
        assert isinstance(fenced_topics, FencedTopics)
        yield one(fenced_batches, fenced_topics.rejected)
    if node.controller is not None:
        state = state_of(node.controller.image)
        yield one(state_sessions, len(state.sessions))
        yield one(state_keys, len(state.entries))
        yield one(state_bytes, state.size)
        yield one(state_changes, state.revision)
        backup = state.entries.get(LAST_BACKUP)
        # Any program can write to that key.
        if backup is not None and backup.value.strip().isdigit():
            yield one(last_backup, float(backup.value) / 1000)
