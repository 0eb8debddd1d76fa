"""Leader election, ISR and ELR (KIP-966); all changes of a partition are built here.

Elections, reassignments, resignations and config changes all build their record with `change_to`,
which maintains the epochs and rejects anything that would break a partition.
"""

from collections.abc import Callable, Sequence
from uuid import UUID

from pegel_controller.metadata.image import NO_LEADER, PartitionState
from pegel_controller.metadata.quorum_recovery import awaits_first_leader
from pegel_controller.metadata.records import PartitionChangeRecord

# The maximum length of a change's explanation (``detail``), which is stored in the history.
DETAIL_LENGTH_MAX = 200

Eligible = Callable[[int], bool]


def change_to(
    topic_id: UUID,
    number: int,
    old: PartitionState,
    new: PartitionState,
    *,
    resigned: bool = False,
) -> PartitionChangeRecord:
    """Return the record that turns `old` into `new`, with the epochs worked out from `old`.

    Every change bumps the partition epoch; for the leader epoch see `next_epoch`.

    Raises:
        AssertionError: `new` violates an invariant, or loses track of which replicas hold every
            acknowledged record.
    """
    assert new.leader == NO_LEADER or new.leader in new.isr
    assert not set(new.isr) & set(new.elr)
    assert not set(new.isr) & set(new.async_replicas)
    assert set(new.isr) <= set(new.replicas)
    assert set(new.elr) <= set(new.replicas)
    assert last_holders(new) or not last_holders(old), "nobody could ever be elected safely again"
    assignment = (new.replicas, new.adding, new.removing, new.original, new.stand_ins)
    if assignment == (old.replicas, old.adding, old.removing, old.original, old.stand_ins):
        assignment = ((), (), (), (), ())  # In a record, empty means unchanged.
    replicas, adding, removing, original, stand_ins = assignment
    # As in Kafka, removing a replica starts a new leader epoch, so that the leader forgets that
    # replica's fetch position. Otherwise the replica could be removed and added back with an empty
    # log before the leader hears of either change, and the leader would keep a stale position.
    # After a recovery of the quorum, the epoch has to stay until the first leader is elected.
    removes_replica = not set(old.replicas) <= set(new.replicas) and not awaits_first_leader(old)
    return PartitionChangeRecord(
        topic_id=topic_id,
        partition=number,
        isr=new.isr,
        elr=new.elr,
        last_known_elr=new.last_known_elr,
        leader=new.leader,
        leader_epoch=next_epoch(old, new.leader, resigned=resigned or removes_replica),
        partition_epoch=old.partition_epoch + 1,
        leader_recovery_state=new.leader_recovery_state,
        reason=new.reason,
        replicas=replicas,
        adding=adding,
        removing=removing,
        original=original,
        stand_ins=stand_ins,
        is_last_known_empty=new.is_last_known_empty and bool(new.last_known_elr),
        async_replicas=tuple(r for r in new.replicas if r in new.async_replicas),
    )


def next_epoch(old: PartitionState, leader: int, *, resigned: bool = False) -> int:
    """Return the next leader epoch.

    The epoch rises if the leader changes, or if the leader is elected again after it has resigned,
    which the flag ``resigned`` indicates. The function ``change_to`` also raises the epoch when a
    replica is removed.
    """
    return old.leader_epoch + (leader != old.leader or resigned)


def election_inputs(state: PartitionState) -> tuple[object, ...]:
    """Return all inputs of ``next_partition``. Equal inputs lead to equal changes."""
    return (
        state.replicas,
        state.isr,
        state.leader,
        state.elr,
        state.last_known_elr,
        state.leader_recovery_state,
        state.adding,
        state.original,
        state.is_last_known_empty,
        state.async_replicas,
    )


def copy_change(
    other: PartitionChangeRecord, topic_id: UUID, number: int, old: PartitionState
) -> PartitionChangeRecord:
    """Return this partition's change, copied from the change of another partition.

    Both partitions must have equal ``election_inputs``.

    The reused change must not start a reassignment.
    """
    assert not other.replicas
    return PartitionChangeRecord(
        topic_id=topic_id,
        partition=number,
        isr=other.isr,
        elr=other.elr,
        last_known_elr=other.last_known_elr,
        leader=other.leader,
        leader_epoch=next_epoch(old, other.leader),
        partition_epoch=old.partition_epoch + 1,
        leader_recovery_state=other.leader_recovery_state,
        reason=other.reason,
        is_last_known_empty=other.is_last_known_empty,
        async_replicas=other.async_replicas,
    )


def last_holders(state: PartitionState) -> tuple[int, ...]:
    """Return the replicas that hold every acknowledged record, or were the last to do so.

    The result is empty only in metadata from releases that could lose track of these replicas. Such
    a partition stays offline until an unclean election is requested or allowed.
    """
    return state.isr or state.elr or state.last_known_elr


def needed_in_sync(min_isr: int, replication_factor: int) -> int:
    """Return how many in-sync replicas a write with acks=all needs.

    While the ISR has at least that size, the ELR is empty.
    """
    return min(min_isr, replication_factor)


def next_partition(
    topic_id: UUID,
    number: int,
    old: PartitionState,
    isr: tuple[int, ...],
    eligible: Eligible,
    *,
    min_isr: int,
    unclean: bool = False,
    ranking: Sequence[int] = (),
    lost: int = NO_LEADER,
    emptied: bool = False,
    prefer: int = NO_LEADER,
    reason: str = "",
    recovery_state: int | None = None,
    async_replicas: tuple[int, ...] | None = None,
) -> PartitionChangeRecord | None:
    """Return the partition change that results if the ISR becomes ``isr``, or None.

    Args:
        lost: a replica that has lost its page cache, and therefore leaves the ELR too.
        emptied: whether that same replica has lost its disk as well.
        prefer: the requested leader, which is elected if it is in the ISR, or in the ELR while the
            ISR is empty. Otherwise the current leader is kept if possible.
        ranking: the order of candidates for an unclean election, if their log ends are known.
        async_replicas: the followers outside the ISR that keep up, if the leader has named them.
    """
    # These replicas have every committed record.
    trusted = tuple(
        r for r in old.replicas if r != lost and (r in old.isr or r in old.elr or r in isr)
    )
    recovery = old.leader_recovery_state if recovery_state is None else recovery_state
    known = _last_known(old, trusted, lost, emptied)
    leader, unsafe = _elect(
        old=old,
        isr=isr,
        trusted=trusted,
        known=known,
        eligible=eligible,
        unclean=unclean,
        ranking=ranking,
        prefer=prefer,
    )
    if leader != NO_LEADER and leader not in isr:
        isr = (leader,)
    if unsafe:
        # The ELR is emptied, because the other replicas now have to follow the new leader's log,
        # whatever data they had.
        elr: tuple[int, ...] = ()
        known, recovery = (), 1
    elif len(isr) >= needed_in_sync(min_isr, old.replication_factor):
        elr = known = ()
    else:
        elr = tuple(r for r in trusted if r not in isr)
    was_empty = old.is_last_known_empty
    is_empty = (emptied and known == (lost,)) or (was_empty and known == old.last_known_elr)
    before = (old.isr, old.leader, old.elr, old.last_known_elr, old.leader_recovery_state)
    following = old.async_replicas if async_replicas is None else async_replicas
    if unsafe or leader == NO_LEADER:
        following = ()
    elif following:
        staying = set(filter(eligible, following)).difference(isr, (lost,))
        following = tuple(r for r in old.replicas if r in staying)
    is_same = is_empty == was_empty and following == old.async_replicas
    if (isr, leader, elr, known, recovery) == before and is_same:
        return None
    new = PartitionState(
        replicas=old.replicas,
        isr=isr,
        leader=leader,
        leader_epoch=old.leader_epoch,
        partition_epoch=old.partition_epoch,
        elr=elr,
        last_known_elr=known,
        leader_recovery_state=recovery,
        adding=old.adding,
        removing=old.removing,
        reason=reason,
        original=old.original,
        stand_ins=old.stand_ins,
        is_last_known_empty=is_empty,
        async_replicas=following,
    )
    return change_to(topic_id, number, old, new)


def _last_known(
    old: PartitionState, trusted: tuple[int, ...], lost: int, emptied: bool
) -> tuple[int, ...]:
    """Return the last known ELR, with the most recently added replica first.

    These replicas had every acknowledged record when they lost their page cache. Their disks may
    still have those records, either because the records were synced or by luck.

    The argument ``trusted`` has the replicas in the ISR and the ELR. If there are none, the
    controller waits until the first replica in the last known ELR is back, and then compares the
    replicas' log ends (see the module ``recovery``). A replica that has lost its disk stays in the
    last known ELR only if no other replica is in the ISR, the ELR or the last known ELR.
    """
    known = [r for r in old.last_known_elr if r not in trusted and r != lost]
    was_known = lost in old.isr or lost in old.elr or lost in old.last_known_elr
    if was_known and not (emptied and (trusted or known)):
        known.insert(0, lost)
    return tuple(known)


def _elect(
    old: PartitionState,
    isr: tuple[int, ...],
    trusted: tuple[int, ...],
    known: tuple[int, ...],
    eligible: Eligible,
    unclean: bool,
    ranking: Sequence[int],
    prefer: int,
) -> tuple[int, bool]:
    """Return the new leader, and whether that leader may lack acknowledged records."""
    if prefer in (isr or trusted) and eligible(prefer):
        return prefer, False
    if old.leader in isr and eligible(old.leader):
        return old.leader, False
    for replica in old.replicas:
        if replica in isr and eligible(replica):
            return replica, False
    for replica in trusted:
        if eligible(replica):
            return replica, False
    if not trusted and known == old.replicas and len(known) == 1 and eligible(known[0]):
        # The partition has only this replica, so there is no other log to wait for.
        return known[0], True
    if unclean:
        # Replicas that a reassignment is adding are ranked last, because they may still be empty.
        by_metadata = sorted(old.replicas, key=lambda r: (r not in known[:1], r in old.adding))
        for replica in ranking or by_metadata:
            if eligible(replica):
                return replica, True
    return NO_LEADER, False
