"""The metrics of `pegel mirror run`."""

from __future__ import annotations

from collections.abc import Iterator, Sequence

from pegel.metrics import Catalogue, Reading
from pegel_addons.mirror.running.mirror import Mirror

MIRROR = Catalogue("pegel_mirror_")

MIRROR.begin("routes")
_ROUTE = ("source", "destination")
connected = MIRROR.gauge("connected", "1 if both clusters answer and the route copies.", *_ROUTE)
alarms = MIRROR.gauge(
    "alarms",
    "Problems that make `pegel mirror status` fail; absent while the route is not connected.",
    *_ROUTE,
)
records = MIRROR.counter("records_total", "Records copied by this process.", *_ROUTE)
size = MIRROR.counter(
    "bytes_total", "Bytes of the batches that this process has copied, as they were sent.", *_ROUTE
)

MIRROR.begin("topics of a route")
_TOPIC = (*_ROUTE, "topic")
lag_records = MIRROR.gauge(
    "lag_records",
    "Number of offsets in the source that are not copied yet; absent if unknown.",
    *_TOPIC,
)
lag_seconds = MIRROR.gauge("lag_seconds", "Age of the oldest record that is not copied.", *_TOPIC)
seconds_left = MIRROR.gauge(
    "retention_left_seconds",
    "Time until the source may delete a record that is not copied; absent if there is none.",
    *_TOPIC,
)
stopped = MIRROR.gauge("stopped_partitions", "Partitions that cannot be copied now.", *_TOPIC)
incident = MIRROR.gauge(
    "last_incident_timestamp_seconds",
    "When records were last lost, or a topic was deleted or created again; absent if never.",
    *_TOPIC,
)


def readings(mirrors: Sequence[Mirror]) -> Iterator[Reading]:
    routes = [((m.route.source, m.route.destination), m) for m in mirrors]
    yield connected, [(labels, int(mirror.is_connected)) for labels, mirror in routes]
    yield records, [(labels, mirror.totals.records) for labels, mirror in routes]
    yield size, [(labels, mirror.totals.size) for labels, mirror in routes]
    verdicts = [(labels, found) for labels, m in routes if (found := m.verdict()) is not None]
    up = {labels for labels, mirror in routes if mirror.is_connected}
    yield alarms, [(labels, len(verdict.alarms)) for labels, verdict in verdicts if labels in up]
    topics = [((*labels, t.topic), t) for labels, verdict in verdicts for t in verdict.topics]
    lags = [(labels, status.lag) for labels, status in topics if status.lag is not None]
    yield lag_records, [(labels, lag.records) for labels, lag in lags]
    yield lag_seconds, [(labels, lag.seconds) for labels, lag in lags]
    yield seconds_left, [(labels, lag.seconds_left) for labels, lag in lags if lag.is_limited]
    yield stopped, [(labels, len(s.problems)) for labels, s in topics]
    yield incident, [(labels, max(s.incidents)[0] / 1000) for labels, s in topics if s.incidents]
