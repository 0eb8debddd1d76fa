"""Unclean recovery (KIP-966): elects a leader when every replica may lack acknowledged records.

When ISR and ELR are empty, the metadata only says which replicas had all records when they lost
their page cache. It cannot say whether their disks kept the records. Replicas that the metadata
does not list may have the records too: a replica that leaves the ISR is not recorded anywhere if
the ISR remains large enough.

So the controller uses its heartbeat responses to ask every live replica where its log ends. It
elects the replica whose last record has the newest leader epoch, and among those the one with the
highest log end offset. Raft elects in the same way (§5.4.1). The rule works because the leader of
an epoch started with everything committed before that epoch, and logs that end in the same epoch
are prefixes of that leader's log.

Unlike in Raft, a leader commits records of earlier epochs without writing one of its own. So the
newest epoch may belong to a replaced leader whose records nobody has copied. The high watermarks
reveal such a log, and it is passed over (``_is_stale``).

The controller waits for:

- the *first* replica of the last known ELR, indefinitely: it was the last to have everything;
- every other replica, up to `timeout` seconds after that first replica became able to lead. That
  bounds the delay if a disk never returns. A live replica whose log has failed has no log end, and
  is not waited for;
- every other replica indefinitely, if the first replica has lost its disk and no replica with
  records has reported yet: an empty leader would make its followers truncate, and one of them may
  have the last copy.

A replica of the last known ELR that has synced all that it confirmed still has every committed
record. If one reports that (``LogEnd.has_lost_nothing``), the controller waits for no particular
replica, not even for those of the ELR. Disks may lie about flushes, so it still elects the best of
the logs that contain the proven one and have not missed a deletion. The other replicas get
`timeout` seconds from the latest return or departure of a replica's broker.
docs/contributing/correctness.md has the argument.

After a recovery of the quorum, every partition gets its leader in this way. The last known ELR then
has all replicas that the recovered metadata took for complete, and any of them counts as the first.

Log ends are kept only in memory. Each is valid for one incarnation of its broker and for one leader
epoch. No log changes during that epoch, because the partition has no leader. A new active
controller asks again and restarts the timeout.
"""

from collections.abc import Collection, Mapping, Sequence
from dataclasses import dataclass, field, replace
from itertools import pairwise

from pegel.monitoring.reasons import Reason
from pegel_controller.control.partitions import DETAIL_LENGTH_MAX, next_partition
from pegel_controller.control.proposed_state import PartitionKey, ProposedState
from pegel_controller.metadata.image import NO_LEADER, PartitionState
from pegel_controller.metadata.quorum_recovery import (
    EPOCH_STEP,
    awaits_first_leader,
    epoch_after_recovery,
    first_epoch,
)
from pegel_controller.metadata.records import PartitionChangeRecord, Record
from pegel_controller.rpc.recovery_messages import LogEnd, ReportLogEndsRequest, Wanted

# One heartbeat response asks for at most this many log ends. Later responses ask for the rest.
ENDS_PER_HEARTBEAT_MAX = 1_000

# The topics and the brokers of a metadata image.
_Seen = tuple[object, object]


@dataclass(slots=True)
class _Round:
    """The log ends that replicas have reported for one partition in one leader epoch."""

    leader_epoch: int
    # This maps each replica to a pair: the broker epoch at the time of the replica's report, and
    # the reported log end.
    ends: dict[int, tuple[int, LogEnd]] = field(default_factory=dict)
    # The election waits for the replica that is listed first in the last known ELR. This is the
    # time at which that replica became able to lead, or None while it cannot lead.
    since: float | None = None
    # Since when a replica has proved that it has every committed record, or None.
    proven_since: float | None = None
    # The highest leader epoch in any of the reported logs.
    latest_epoch: int = -1


class Recoveries:
    """Tracks the leaderless partitions, and the log ends that their live replicas report."""

    def __init__(self, timeout: float, came_or_went_at: Mapping[int, float]) -> None:
        """Start with no reported log ends.

        Once the first replica of the last known ELR is back, an election waits up to ``timeout``
        seconds for the other replicas. For ``came_or_went_at``, see ``BrokerControl``.
        """
        self.timeout = timeout
        self._came_or_went_at = came_or_went_at
        self._rounds: dict[PartitionKey, _Round] = {}
        # ``_to_ask`` holds the partitions whose log ends each broker still has to report.
        # The methods ``wanted`` and ``advance`` need not scan all partitions again until the
        # metadata changes. So they remember the metadata of their latest scan, in ``_asked`` and
        # ``_advanced`` respectively.
        self._to_ask: dict[int, dict[PartitionKey, None]] = {}
        self._asked: dict[int, _Seen] = {}
        self._advanced: _Seen | None = None

    def clear(self) -> None:
        self._rounds.clear()
        self._to_ask.clear()
        self._asked.clear()
        self._advanced = None

    def wanted(self, proposed: ProposedState, broker: int) -> tuple[Wanted, ...]:
        """The partitions for which `broker` should report its log end."""
        if not proposed.leaderless:
            self.clear()
            return ()
        if not proposed.eligible(broker):
            # Skip the scan for a fenced broker, which sends a heartbeat every few milliseconds.
            return ()
        queue = self._to_ask.setdefault(broker, {})
        if len(queue) < ENDS_PER_HEARTBEAT_MAX and not _is_seen(self._asked.get(broker), proposed):
            self._asked[broker] = _seen(proposed)
            queue.update(
                (k, None) for k in proposed.leaderless if broker in proposed.partition(k).replicas
            )
        found: list[Wanted] = []
        for key in list(queue):
            if not self._may_tell(proposed, key, broker):
                del queue[key]
                continue
            found.append((*key, proposed.partition(key).leader_epoch))
            if len(found) == ENDS_PER_HEARTBEAT_MAX:
                break
        return tuple(found)

    def _may_tell(self, proposed: ProposedState, key: PartitionKey, broker: int) -> bool:
        """Whether this live replica of a leaderless partition still has to report its log end."""
        return (
            key in proposed.leaderless
            and broker in proposed.partition(key).replicas
            and proposed.eligible_for(key)(broker)
            and broker not in self.ends(proposed, key)
        )

    def take(
        self, now: float, proposed: ProposedState, request: ReportLogEndsRequest
    ) -> list[Record]:
        """Note the log ends that a broker has reported, and elect leaders where possible.

        The resulting records are applied to ``proposed``.
        """
        reported: dict[PartitionKey, None] = {}
        for end in request.ends:
            key = (end.topic_id, end.partition)
            if key not in proposed.leaderless:
                continue  # the partition has a leader by now, or was deleted
            state = proposed.partition(key)
            if end.leader_epoch == state.leader_epoch and request.broker_id in state.replicas:
                round_ = self._round(key, state)
                round_.ends[request.broker_id] = request.broker_epoch, end
                round_.latest_epoch = max(round_.latest_epoch, end.last_epoch, end.latest_epoch)
                reported[key] = None
        return self._decide(now, proposed, list(reported))

    def advance(self, now: float, proposed: ProposedState) -> list[Record]:
        """Hold the elections that no longer have to wait for replicas.

        The resulting records are applied to ``proposed``.
        """
        if _is_seen(self._advanced, proposed):
            waiting = [
                key
                for key, round_ in self._rounds.items()
                if round_.since is not None or round_.proven_since is not None
            ]
            return self._decide(now, proposed, waiting)
        self._advanced = _seen(proposed)
        for key in [key for key in self._rounds if key not in proposed.leaderless]:
            del self._rounds[key]
        return self._decide(now, proposed, list(proposed.leaderless))

    def ends(self, proposed: ProposedState, key: PartitionKey) -> dict[int, LogEnd]:
        """Return the reported log ends of the replicas that can lead now.

        Reports from before a broker's latest registration are ignored.
        """
        state, round_ = proposed.partition(key), self._rounds.get(key)
        if round_ is None or round_.leader_epoch != state.leader_epoch:
            return {}
        eligible, brokers = proposed.eligible_for(key), proposed.brokers
        return {
            replica: end
            for replica, (epoch, end) in round_.ends.items()
            if replica in state.replicas
            and eligible(replica)
            and brokers[replica].broker_epoch == epoch
        }

    def ranking(self, proposed: ProposedState, key: PartitionKey) -> tuple[int, ...]:
        """Return all replicas, best log first. Replicas with an unknown log end come last."""
        state, ends = proposed.partition(key), self.ends(proposed, key)
        async_brokers = proposed.async_brokers(key[0])

        def rank(replica: int) -> tuple[int, ...]:
            if (end := ends.get(replica)) is not None:
                # If two logs end alike, prefer the higher start offset: it undoes no deletion.
                is_stale = _is_stale(state, end, ends.values())
                return 0, is_stale, -end.last_epoch, -end.end_offset, -end.start_offset
            return 1, replica not in state.last_known_elr[:1], replica in state.adding

        return tuple(sorted(state.replicas, key=lambda r: (rank(r), r in async_brokers)))

    def with_unused_epoch(
        self, proposed: ProposedState, election: PartitionChangeRecord
    ) -> PartitionChangeRecord:
        """Return ``election`` with a leader epoch beyond those in the reported logs.

        Logs are ahead of the metadata if the quorum was recovered twice from the same copy.
        """
        key = election.topic_id, election.partition
        old, round_ = proposed.partition(key), self._rounds.get(key)
        if election.leader == NO_LEADER or not awaits_first_leader(old):
            return election
        epoch = old.leader_epoch
        if round_ is not None and round_.latest_epoch >= epoch:
            epoch = epoch_after_recovery(round_.latest_epoch)
        epoch = max(election.leader_epoch, first_epoch(proposed.image, epoch))
        return replace(election, leader_epoch=epoch)

    def _round(self, key: PartitionKey, state: PartitionState) -> _Round:
        round_ = self._rounds.get(key)
        if round_ is None or round_.leader_epoch != state.leader_epoch:
            round_ = self._rounds[key] = _Round(state.leader_epoch)
        return round_

    def _decide(
        self, now: float, proposed: ProposedState, keys: list[PartitionKey]
    ) -> list[Record]:
        changes: list[Record] = []
        for key in keys:
            change = self._elect(now, proposed, key)
            if change is not None:
                changes.append(change)
        proposed.apply(changes)
        return changes

    def _elect(
        self, now: float, proposed: ProposedState, key: PartitionKey
    ) -> PartitionChangeRecord | None:
        state = proposed.partition(key)
        if state.isr or not state.last_known_elr:
            return None
        round_, ends = self._round(key, state), self.ends(proposed, key)
        late = [r for r in state.replicas if r not in ends and _may_have_an_end(proposed, key, r)]
        if proven := _proven(state, ends):
            if round_.proven_since is None:
                round_.proven_since = now
            changed_at = max(self._came_or_went_at.get(r, 0.0) for r in state.replicas)
            if late and now < min(changed_at, round_.proven_since) + self.timeout:
                return None
            ranking = self.ranking(proposed, key)
            complete = ends[next(r for r in ranking if r in proven)]
            ranking = tuple(
                r
                for r in ranking
                if r in ends
                and _contains(ends[r], complete)
                and (r in state.last_known_elr or not _would_undo_deletion(ends[r], complete))
            )
            return self._election(proposed, key, ranking, Reason.SYNCED_REPLICA_RETURNED)
        round_.proven_since = None
        if state.elr:
            return None
        first, eligible = state.last_known_elr[0], proposed.eligible_for(key)
        is_recovered = awaits_first_leader(state)
        if is_recovered:
            first = next((r for r in state.last_known_elr if r in ends), NO_LEADER)
        if not eligible(first):
            round_.since = None
            return None
        if round_.since is None:
            round_.since = now
        if late and now < round_.since + self.timeout:
            return None
        if late and state.is_last_known_empty and not any(e.end_offset for e in ends.values()):
            return None
        ranking = self.ranking(proposed, key)
        if first not in ends and not state.is_last_known_empty:
            # The first replica of the last known ELR is alive but reports no log end, perhaps
            # because its disk hangs. Prefer that replica anyway, because it was the last to have
            # all records.
            ranking = (first, *ranking)
        reason = Reason.QUORUM_RECOVERED if is_recovered else Reason.LOG_ENDS_COMPARED
        return self._election(proposed, key, ranking, reason)

    def _election(
        self, proposed: ProposedState, key: PartitionKey, ranking: Sequence[int], reason: Reason
    ) -> PartitionChangeRecord:
        """Return the change that elects the first live replica of ``ranking``."""
        state, (min_isr, _) = proposed.partition(key), proposed.policy(key[0])
        change = next_partition(
            *key,
            state,
            state.isr,
            proposed.eligible_for(key),
            min_isr=min_isr,
            unclean=True,
            ranking=ranking,
            reason=reason,
        )
        assert change is not None
        detail = _describe_ends(state, self.ends(proposed, key))
        return replace(self.with_unused_epoch(proposed, change), detail=detail)


def _proven(state: PartitionState, ends: Mapping[int, LogEnd]) -> list[int]:
    """Return the replicas that have proved that they still have every committed record."""
    if state.is_last_known_empty or awaits_first_leader(state):
        return []
    return [r for r in state.last_known_elr if r in ends and ends[r].has_lost_nothing]


def _contains(log: LogEnd, part: LogEnd) -> bool:
    """Whether ``log`` is known to begin with all records of the log ``part``."""
    if log.end_offset < part.end_offset:
        return False
    if log.last_epoch == part.last_epoch or not part.end_offset:
        return True
    return any(
        epoch == part.last_epoch and next_start >= part.end_offset
        for (epoch, _), (_, next_start) in pairwise(log.recent_epochs)
    )


def _would_undo_deletion(log: LogEnd, proven: LogEnd) -> bool:
    """Whether ``log`` has records that the ``proven`` log has deleted.

    That does not count if ``log`` knows of committed records that the proven log lacks, because the
    proven replica's disk has then lied.
    """
    return log.start_offset < proven.start_offset and log.high_watermark <= proven.end_offset


def _is_stale(state: PartitionState, end: LogEnd, ends: Collection[LogEnd]) -> bool:
    """Whether this log's last epoch was never committed, and older records were in its place.

    After an unclean election or a recovery, it is the older records that were given up.
    """
    epoch, start = end.last_epoch, end.last_epoch_start
    committed = [other.last_epoch for other in ends if 0 <= start < other.high_watermark]
    newest = max(committed, default=epoch)
    is_same_history = newest // EPOCH_STEP == epoch // EPOCH_STEP
    return newest < epoch and is_same_history and state.last_epoch_before_loss(newest) is None


def _seen(proposed: ProposedState) -> _Seen:
    return proposed.image.topics_by_id, proposed.image.brokers


def _is_seen(before: _Seen | None, proposed: ProposedState) -> bool:
    """Whether the topics and brokers are the same as at an earlier scan (``before``).

    Comparing by identity is enough, because images share the parts that did not change.
    """
    return before is not None and all(a is b for a, b in zip(before, _seen(proposed), strict=True))


def _may_have_an_end(proposed: ProposedState, key: PartitionKey, replica: int) -> bool:
    """Whether this replica may still report a log end.

    The replica will not report one if its log has failed, or if its broker was removed from the
    cluster.
    """
    broker = proposed.brokers.get(replica)
    return broker is not None and (broker.fenced or key not in broker.offline_replicas)


def _describe_ends(state: PartitionState, ends: Mapping[int, LogEnd]) -> str:
    """A summary of the log ends that were compared, for operators."""
    parts = []
    for replica in state.replicas:
        end = ends.get(replica)
        epoch, offset = (-1, -1) if end is None else (end.last_epoch, end.end_offset)
        where = "is not known" if offset < 0 else f"ends at {offset}"
        parts.append(f"broker {replica} {where}" + (f" in epoch {epoch}" if epoch >= 0 else ""))
    return ", ".join(parts)[:DETAIL_LENGTH_MAX]
