"""Collects the values for a node's metrics page.

Runs on a thread beside the event loop, and reads the loop's data without locks. Dictionaries are
first copied in a single step, state objects are read only once, and of two offsets the smaller one
is read first, so that no page shows a high watermark above the log end offset. Nothing here waits
for the loop or for a disk.
"""

from __future__ import annotations

import sys
from collections import Counter
from collections.abc import Callable, Iterable, Iterator, Mapping, Sequence

from pegel.metrics import Histogram, Metric, Point, Reading, read
from pegel.monitoring.cut_links import cut_links
from pegel.protocol.errors import ErrorCode
from pegel.runtime.processes.cgroups import memory_limit
from pegel.runtime.version import NUMBER
from pegel.security.acl.rules import Resource
from pegel_broker.coordinator.group.registry import generation_of
from pegel_broker.log.directory.log_directory import LogDirectory
from pegel_broker.log.stats import ApiStats
from pegel_broker.monitoring.metrics import declared as d
from pegel_broker.monitoring.metrics import partitions
from pegel_broker.monitoring.metrics.components import NodeComponents
from pegel_broker.monitoring.metrics.process_stats import ProcessStats
from pegel_broker.monitoring.metrics.reassignments import ReassignmentReadings
from pegel_broker.monitoring.metrics.top_clients import TopClients
from pegel_broker.network.listener import ClientListener
from pegel_controller.config import async_brokers_of
from pegel_controller.metadata import MetadataImage
from pegel_controller.metadata.image import NO_LEADER
from pegel_controller.node.node import ControllerNode

_EMPTY: Sequence[str] = ()
# Partitions of the metadata to read without yielding.
IMAGE_SLICE = 2_000
# Series for each group and topic.
_SERIES_PER_LAG = 7
# Without a limit, cgroups v1 report almost 2**63 bytes.
_UNLIMITED_BYTES = 2**60
STARTING, RECOVERING, RUNNING, FENCED, LEAVING = 1, 2, 3, 4, 6

Readings = Callable[[NodeComponents], Iterable[Reading]]


def one(metric: Metric, value: float | Histogram) -> Reading:
    return metric, [(_EMPTY, value)]


def by_label(metric: Metric, values: Iterable[tuple[str, float]]) -> Reading:
    return metric, [((label,), value) for label, value in values]


def _labelled(stats: Mapping[str, object]) -> list[tuple[tuple[str], object]]:
    return [((label,), counters) for label, counters in stats.items()]


class NodeCollector:
    """All metrics of a node.

    ``components`` returns the current components; ``pause`` lets other threads run.
    ``further``: the metrics of add-ons.
    """

    def __init__(
        self,
        components: Callable[[], NodeComponents],
        pause: Callable[[], None],
        further: Sequence[Readings] = (),
    ) -> None:
        self._components = components
        self._further = further
        self._pause = pause
        self._partitions = partitions.PartitionReadings(pause)
        self._top_clients = TopClients(pause)
        # The broker and the controller of a node each have their own image.
        self._led_moves, self._all_moves = ReassignmentReadings(pause), ReassignmentReadings(pause)
        self._image: MetadataImage | None = None
        self._image_facts = (0, 0, 0.0)
        self._build = (NUMBER, ".".join(map(str, sys.version_info[:3])))

    def readings(self) -> Iterator[Reading]:
        node = self._components()
        yield d.build_info, [(self._build, 1.0)]
        yield from _process(node)
        if node.failure is not None:  # its other values are no longer valid
            yield from self._disks(node)
            return
        yield one(d.out_of_touch, float(node.is_out_of_touch))
        if node.session is not None:
            yield one(d.clock_ahead, node.session.clock_ahead_ms / 1000)
        yield from _listeners(node)
        if node.certificate is not None:
            yield one(d.certificate_expiry, node.certificate.valid_until.timestamp())
        if node.listener is not None:
            yield from _requests(node.listener, node)
            clients = node.listener.accounting.clients.all()
            yield from self._top_clients.readings(clients, node.process_stats.uptime_seconds())
        if node.replicas is not None:
            yield from self._partitions.readings(node.replicas)
            if node.session is not None:
                yield from self._led_moves.of_leaders(node.replicas, node.session.image)
        yield from self._disks(node)
        if node.coordinators is not None:  # this thread may run while the broker is assembled
            yield from _groups(node)
        for readings in self._further:
            yield from readings(node)
        if node.controller is not None:
            yield from _raft(node.controller)
            yield from self._controller(node.controller)
            yield from self._all_moves.of_controller(node.controller, node.clock.monotonic())
        yield one(d.metadata_applied, _metadata_index(node))

    # -- disks

    def _disks(self, node: NodeComponents) -> Iterator[Reading]:
        """The logs of a broker, and the directories of every node, including controllers."""
        logs, replicas = node.logs, node.replicas
        if logs is None or replicas is None:
            yield from _directories(node.process_stats, ())
            return
        yield from _logs(logs.directories)
        yield from _directories(node.process_stats, logs.directories)
        yield by_label(d.unwritten_bytes, [(x.path, x.unwritten_bytes) for x in logs.directories])
        rooms = [(x.path, x.room) for x in logs.directories]
        yield by_label(d.dir_full, [(path, float(room.refuses_clients)) for path, room in rooms])
        yield by_label(d.dir_reserved, [(path, float(room.reserve)) for path, room in rooms])
        damaged = replicas.repairs.damaged()
        yield by_label(d.damaged_replica, dict.fromkeys((x.finding for x in damaged), 1.0).items())
        yield one(d.check_completed, replicas.repairs.journal.progress.completed_ms / 1000)
        yield one(d.producer_ids, self._partitions.producers)

    # -- controller

    def _controller(self, controller: ControllerNode) -> Iterator[Reading]:
        image = controller.image
        active = controller.active
        yield one(d.controller_active, float(active))
        brokers = list(image.brokers.values())
        counts = {
            "active": sum(b.eligible for b in brokers),
            "fenced": sum(b.fenced for b in brokers),
            "shutting_down": sum(not b.fenced and b.shutting_down for b in brokers),
        }
        yield by_label(d.controller_brokers, counts.items())
        if image is not self._image:  # images are immutable, so compute this once for each
            static = controller.controller.options.static_configs
            self._image, self._image_facts = image, _image_facts(image, static, self._pause)
        total, offline, imbalance = self._image_facts
        yield one(d.controller_topics, len(image.topics_by_id))
        yield one(d.controller_partitions, total)
        yield one(d.controller_offline, offline)
        yield one(d.controller_imbalance, imbalance)
        yield by_label(
            d.controller_elections,
            [(kind, controller.stats.elections[kind]) for kind in d.ELECTION_TYPES],
        )
        yield one(d.controller_failover, controller.stats.failover)
        yield one(d.controller_cut_links, len(cut_links(controller.node_links.describe().nodes)))


def _process(node: NodeComponents) -> Iterator[Reading]:
    config, process_stats = node.config, node.process_stats
    roles = ",".join(sorted(config.roles))
    yield d.node_info, [((str(config.node_id), roles, config.rack or ""), 1.0)]
    yield one(d.broker_state, _broker_state(node))
    yield one(d.start_time, process_stats.started_at)
    yield one(d.loop_lag, process_stats.lag)
    yield one(d.loop_busy, process_stats.busy_seconds())
    limit = memory_limit() or 0
    share = limit // config.memory_shared_by
    yield d.memory_limit, [(_EMPTY, share)] if 0 < limit < _UNLIMITED_BYTES else []
    replicas_max = -1 if node.replicas is None else config.capacity.replicas_max
    yield d.replica_partitions_max, [(_EMPTY, replicas_max)] if replicas_max >= 0 else []
    dropped = 0 if node.replicas is None else partitions.series_dropped(node.replicas)
    if node.group_lag is not None:
        dropped += _SERIES_PER_LAG * node.group_lag.dropped
    yield one(d.series_dropped, dropped)
    yield one(d.scrape_duration, process_stats.last_scrape_seconds)


def _broker_state(node: NodeComponents) -> int:
    if node.logs is None:
        return 0 if node.replicas is None and node.channel is None else STARTING
    if node.session is None:
        return RECOVERING
    if node.stopping:
        return LEAVING
    if not node.ready:
        return STARTING
    return FENCED if node.session.fenced else RUNNING


def _metadata_index(node: NodeComponents) -> int:
    if node.session is not None:
        return node.session.image.index
    return 0 if node.controller is None else node.controller.image.index


def _logs(directories: Sequence[LogDirectory]) -> Iterator[Reading]:
    stats = [directory.stats for directory in directories]
    yield d.append_duration, [(_EMPTY, _merged([s.append for s in stats]))]
    yield d.flush_duration, [(_EMPTY, _merged([s.flush for s in stats]))]
    yield one(d.segments_rolled, sum(s.rolled for s in stats))
    yield by_label(
        d.segments_deleted,
        [(reason, sum(s.deleted[reason] for s in stats)) for reason in d.DELETE_REASONS],
    )
    yield one(d.recovery_seconds, max((s.recovery_seconds for s in stats), default=0.0))
    yield one(d.corrupt_batches, sum(s.corrupt for s in stats))
    yield one(d.repairs, sum(s.repairs for s in stats))
    yield one(d.checked_bytes, sum(s.checked_bytes for s in stats))


def _directories(
    process_stats: ProcessStats, directories: Sequence[LogDirectory]
) -> Iterator[Reading]:
    usage = process_stats.disk_usage.copy()
    yield by_label(d.dir_free, [(path, float(free)) for path, (_, free) in usage.items()])
    yield by_label(d.dir_total, [(path, float(total)) for path, (total, _) in usage.items()])
    offline = [(x.path, float(x.offline is not None)) for x in directories]
    if process_stats.raft_directory:
        offline.append((process_stats.raft_directory, float(process_stats.raft_offline)))
    yield by_label(d.dir_offline, offline)


def _image_facts(
    image: MetadataImage, static: Mapping[str, str], pause: Callable[[], None]
) -> tuple[int, int, float]:
    """Number of partitions, of those without a leader, and share not led by the preferred one.

    ``pause`` is called every ``IMAGE_SLICE`` partitions.
    """
    total = offline = moved = 0
    for name, topic in image.topics_by_name.items():
        async_brokers = async_brokers_of(image, name, static)
        for partition in topic.partitions:
            if total % IMAGE_SLICE == 0:
                pause()
            total += 1
            offline += partition.leader == NO_LEADER
            moved += partition.leader != partition.preferred_leader(async_brokers)
    return total, offline, moved / total if total else 0.0


def _merged(histograms: Sequence[Histogram]) -> Histogram:
    if len(histograms) == 1:
        return histograms[0]
    merged = Histogram(d.append_duration.buckets)
    for one_of in histograms:
        merged.add(one_of)
    return merged


def _listeners(node: NodeComponents) -> Iterator[Reading]:
    """The two or three listeners of a node, depending on its roles."""
    counted = {"http": node.http_counters}
    if node.controller is not None:
        counted["controller"] = node.controller.listener_counters
    if node.listener is not None:
        counted["client"] = node.listener.counters
    # Read closed connections first, so that they never exceed the accepted ones.
    ended = {name: counters.closed for name, counters in counted.items()}
    yield by_label(d.connections, [(n, c.accepted - ended[n]) for n, c in counted.items()])
    yield from read(d.listener_counters, _labelled(counted))
    seen = (
        (0, 0)
        if node.authenticator is None
        else (node.authenticator.successful, node.authenticator.failed)
    )
    yield by_label(d.visits, list(zip(("successful", "failed"), seen, strict=True)))


def _requests(listener: ClientListener, node: NodeComponents) -> Iterator[Reading]:
    """Counters of all APIs; details of those that have had a request, or are always included."""
    accounting = listener.accounting
    logins = listener.logins
    yield by_label(d.logins, [("successful", logins.successful), ("failed", logins.failed)])
    authorizer = listener.broker.authorizer
    refused = {} if authorizer is None else authorizer.refused
    yield by_label(d.refusals, [(name, refused.get(kind, 0)) for kind, name in _REFUSED])
    by_api = {stats.name: stats for stats in accounting.all()}
    apis = {name: stats for name, stats in by_api.items() if stats.count or name in _ALWAYS}
    yield from read(d.api_counters, _labelled(by_api))
    yield d.request_errors, _errors(apis.values())
    yield d.request_duration, [((name,), stats.duration) for name, stats in apis.items()]
    yield d.request_phase, _phases(apis, d.PHASES)
    modes = dict(zip(d.ACKS, accounting.by_acks.values(), strict=True))
    yield d.produce_duration, [((acks,), stats.duration) for acks, stats in modes.items()]
    yield d.produce_phase, _phases(modes, d.PRODUCE_PHASES)
    yield by_label(d.produce_bytes, [(acks, x.received_bytes) for acks, x in modes.items()])
    yield one(d.in_flight, accounting.in_flight)
    quotas = listener.broker.quotas
    waits = Counter(client.kind for client in quotas.throttled(listener.shared.now()))
    yield from read(d.quota_counters, _labelled(quotas.counters))
    yield by_label(d.throttled_clients, [(kind, waits[kind]) for kind in quotas.counters])
    yield one(d.delayed_connections, listener.delayed)
    if node.replicas is not None:
        waiting = node.replicas.purgatory.by_kind()
        yield by_label(d.purgatory, [(kind, waiting[kind]) for kind in d.PURGATORIES])


# A counter that first appears with its first event hides that event from increase(). These are the
# resource types, as named in metrics.
_REFUSED = (
    (Resource.TOPIC, "topic"),
    (Resource.GROUP, "group"),
    (Resource.TRANSACTIONAL_ID, "transaction"),
    (Resource.CLUSTER, "cluster"),
)
_ALWAYS = {"Produce", "Fetch", "FetchFollower", "Metadata", "ListOffsets", "OffsetCommit"}


def _errors(apis: Iterable[ApiStats]) -> Iterator[Point]:
    for stats in apis:
        for code, count in list(stats.errors.items()):
            yield (stats.name, ErrorCode(code).name), count


def _phases(by_name: Mapping[str, ApiStats], phases: Sequence[str]) -> Iterator[Point]:
    for name, stats in by_name.items():
        for phase in phases:
            yield (name, phase), max(0.0, getattr(stats, phase))


def _groups(node: NodeComponents) -> Iterator[Reading]:
    assert node.coordinators is not None
    counters = node.coordinators.group_counters
    states = node.coordinators.group_states()
    yield by_label(d.groups, [(state, states[state]) for state in d.GROUP_STATES])
    yield from read(d.group_counters, [(_EMPTY, counters)])
    yield one(d.group_rebalance_duration, counters.rebalance_duration)
    # Other brokers may coordinate these groups by now, and their consumers would look stalled.
    known = None if node.is_out_of_touch else node.group_lag
    lags, progress, members = (known.lags, known.progress, known.members) if known else ({}, {}, {})
    waiting, read_rates = (known.waiting, known.read_rates) if known else ({}, {})
    yield d.group_read_rate, read_rates.items()
    yield d.group_lost, known.lost.items() if known else ()
    yield d.group_retention_used, known.retention_used.items() if known else ()
    yield by_label(d.group_members, members.items())
    shown = known.shown if known else {}
    yield by_label(d.group_rebalances, [(name, generation_of(one)) for name, one in shown.items()])
    yield d.group_offsets, [(key, found.offsets) for key, found in progress.items()]
    yield d.group_partition_lag_max, [(key, found.lag_max) for key, found in progress.items()]
    yield d.group_lag, [(key, lag.records) for key, lag in lags.items()]
    now = node.clock.wall_ms() / 1000
    for metric, values in (
        (d.group_lag_seconds, [(key, lag.seconds(now)) for key, lag in lags.items()]),
        (d.group_waiting_seconds, [(key, lag.seconds(now)) for key, lag in waiting.items()]),
        (d.group_catch_up, [(key, lag.catch_up) for key, lag in lags.items()]),
    ):
        yield metric, [(key, seconds) for key, seconds in values if seconds is not None]


def _raft(controller: ControllerNode) -> Iterator[Reading]:
    raft, stats = controller.raft, controller.raft.stats
    if not raft.running:
        return
    status = raft.status()
    yield by_label(d.raft_state, [(s, float(s == status.role)) for s in d.RAFT_STATES])
    yield one(d.raft_term, status.term)
    yield one(d.raft_leader, -1 if status.leader_id is None else status.leader_id)
    has_vote = status.is_voter and status.node_id in status.voters
    yield one(d.raft_has_vote, float(has_vote))
    yield one(d.raft_last, status.last_index)
    yield one(d.raft_commit, status.commit_index)
    yield one(d.raft_snapshot_bytes, raft.snapshot_bytes())
    yield from read(d.raft_counters, [(_EMPTY, stats)])
    yield one(d.raft_commit_duration, stats.commit)
    lag = raft.follower_lag()
    yield by_label(d.raft_follower_lag, [(str(peer), entries) for peer, entries in lag.items()])
    behind = controller.node_links.behind()
    yield by_label(d.raft_follower_behind, [(str(peer), late) for peer, late in behind.items()])
