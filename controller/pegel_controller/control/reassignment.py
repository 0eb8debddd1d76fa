"""Partition reassignment (KIP-455): start, advance, cancel.

A reassignment is a sequence of records, each committed before the next is made:

1. *reassigned*: the new replicas are added to the old ones, and start to follow the leader;
2. *caught up*, once for each new replica: the leader adds it to the ISR (AlterPartition);
3. if the leader itself is being removed: it resigns, and a replica of the target is elected;
4. *moved*: the target has caught up (``_has_caught_up``), and the other replicas are removed.

There is no other state. A new active controller sees in the image how far each reassignment has
come, and continues it by calling ``advance``.
"""

from collections import Counter
from collections.abc import Iterable, Sequence
from dataclasses import replace

from pegel.monitoring.reasons import Reason
from pegel.protocol.errors import ErrorCode
from pegel_controller.control.capacity import check_room
from pegel_controller.control.handover import Handovers
from pegel_controller.control.partitions import change_to, last_holders, needed_in_sync
from pegel_controller.control.proposed_state import PartitionKey, ProposedState
from pegel_controller.control.topics import TopicError
from pegel_controller.metadata.image import NO_LEADER, PartitionState
from pegel_controller.metadata.records import PartitionChangeRecord, Record
from pegel_controller.rpc.reassignment_messages import (
    AlterReassignmentsRequest,
    AlterReassignmentsResponse,
    ReassignmentResult,
)

ELECT_UNCLEANLY = "run an unclean election, then cancel"


def alter(
    proposed: ProposedState,
    handovers: Handovers,
    key: PartitionKey,
    target: tuple[int, ...] | None,
    *,
    allow_replication_factor_change: bool = True,
    reason: Reason = Reason.REASSIGNED,
    stand_ins: tuple[int, ...] = (),
) -> list[Record]:
    """Start or change a partition's reassignment, or cancel it if ``target`` is None.

    The records are applied to ``proposed``.

    `stand_ins` lists the replicas that the controller had to put on a shared rack and may move
    again later (see `rack_return`). An operator's request clears that list, even if the request
    names the current replicas. The operator has chosen this placement, so the controller must not
    change it.

    Raises:
        TopicError: the request is rejected. The message says what can be done instead.
    """
    old = proposed.partition(key)
    if target is None:
        if not old.reassigning:
            code = ErrorCode.NO_REASSIGNMENT_IN_PROGRESS
            raise TopicError(code, code.message)
        change = _cancel(proposed, key, old)
    else:
        check_target(proposed, old, target)
        if not allow_replication_factor_change and len(target) != old.replication_factor:
            message = (
                f"The request must keep the number of replicas at {old.replication_factor}, but "
                f"lists {len(target)}"
            )
            raise TopicError(ErrorCode.INVALID_REPLICATION_FACTOR, message)
        if target == old.target and (old.reassigning or target == old.replicas):
            if stand_ins == old.stand_ins:
                return []
            change = change_to(*key, old, replace(old, stand_ins=stand_ins, reason=reason))
        elif target == old.original:
            change = _cancel(proposed, key, old)
        else:
            check_room(proposed, Counter(r for r in target if r not in old.replicas), Counter())
            change = _start(key, old, target, reason, stand_ins)
    proposed.apply([change])
    return [change, *advance(proposed, handovers, key)]


def alter_all(
    proposed: ProposedState, handovers: Handovers, request: AlterReassignmentsRequest
) -> tuple[list[Record], AlterReassignmentsResponse]:
    """Alter each partition separately, so that one rejected change does not block the others."""
    records: list[Record] = []
    results = []
    times = Counter((p.topic, p.partition) for p in request.partitions)
    topics = proposed.image.topics_by_name
    for p in request.partitions:
        code, message = 0, None
        try:
            topic = topics.get(p.topic)
            if topic is None or not 0 <= p.partition < len(topic.partitions):
                code, message = (
                    ErrorCode.UNKNOWN_TOPIC_OR_PARTITION,
                    (f"There is no partition {p.topic}-{p.partition}."),
                )
            elif times[p.topic, p.partition] > 1:
                code, message = ErrorCode.INVALID_REQUEST, "The partition is named more than once."
            else:
                records += alter(
                    proposed,
                    handovers,
                    (topic.topic_id, p.partition),
                    p.replicas,
                    allow_replication_factor_change=request.allow_replication_factor_change,
                )
        except TopicError as error:
            code, message = error.code, error.message
        results.append(ReassignmentResult(p.topic, p.partition, code, message))
    return records, AlterReassignmentsResponse(tuple(results))


def check_target(proposed: ProposedState, old: PartitionState, target: Sequence[int]) -> None:
    """Check that a partition may be reassigned to ``target``. Raises `TopicError`."""
    brokers = proposed.brokers
    message = ""
    if not target:
        message = "A partition needs at least one replica."
    elif len(set(target)) != len(target):
        twice = next(r for r in target if target.count(r) > 1)
        message = f"The replicas name broker {twice} more than once."
    elif unknown := [r for r in target if r not in brokers]:
        message = f"There is no broker {unknown[0]}; the brokers are {_names(brokers)}."
    elif dead := [r for r in target if r not in old.replicas and not brokers[r].eligible]:
        live = [i for i, b in brokers.items() if b.eligible and i not in old.replicas]
        able = (
            f"live brokers without a replica are {_names(live)}"
            if live
            else ("no live broker is without a replica")
        )
        state = "fenced" if brokers[dead[0]].fenced else "shutting down"
        message = f"Broker {dead[0]} is {state} and cannot take a new replica; {able}."
    if message:
        raise TopicError(ErrorCode.INVALID_REPLICA_ASSIGNMENT, message)


def _names(brokers: Iterable[int]) -> str:
    return ", ".join(map(str, sorted(brokers)))


def _start(
    key: PartitionKey,
    old: PartitionState,
    target: tuple[int, ...],
    reason: Reason,
    stand_ins: tuple[int, ...],
) -> PartitionChangeRecord:
    original = old.original or old.replicas
    leaving = tuple(r for r in old.replicas if r not in target)
    adding = tuple(r for r in target if r not in original)
    if not leaving and not adding:
        # Only the order of the replicas changes, so no reassignment is recorded as in progress.
        original = ()
    new = replace(
        old,
        replicas=target + leaving,
        adding=adding,
        removing=leaving,
        original=original,
        reason=reason,
        stand_ins=stand_ins,
    )
    return change_to(*key, old, new)


def _cancel(
    proposed: ProposedState, key: PartitionKey, old: PartitionState
) -> PartitionChangeRecord:
    if not set(old.original) & set(last_holders(old)):
        name = proposed.image.topics_by_id[key[0]].name
        message = (
            f"The move of {name}-{key[1]} cannot be cancelled without an unclean election: "
            f"{_why_not(old)}."
        )
        raise TopicError(ErrorCode.INVALID_REPLICA_ASSIGNMENT, message)
    keeps_leader = old.leader in old.original and not proposed.is_damaged(key, old.leader)
    if old.leader == NO_LEADER or keeps_leader:
        return _settle(proposed, key, old, old.original, Reason.REASSIGNMENT_CANCELLED)
    # A leader that is being removed must resign first, and a damaged one may need a repair.
    leaving = tuple(r for r in old.replicas if r not in old.original)
    new = replace(
        old,
        replicas=old.original + leaving,
        adding=(),
        removing=leaving,
        reason=Reason.REASSIGNMENT_CANCELLED,
        stand_ins=(),
    )
    return change_to(*key, old, new)


def _why_not(old: PartitionState) -> str:
    """Return why a reassignment cannot be cancelled now, and what can be done instead."""
    wait = f"cancel when one of {_names(old.original)} has caught up"
    if old.isr:
        return f"the ISR is only {_names(old.isr)}; {wait}"
    holders = last_holders(old)
    if not holders:
        return f"no replica is known to have all acknowledged records; {ELECT_UNCLEANLY}"
    return (
        f"only {_names(holders)} may have all acknowledged records, and cannot lead now; restart "
        f"it and {wait}, or accept the loss of these records: {ELECT_UNCLEANLY}"
    )


def advance(proposed: ProposedState, handovers: Handovers, key: PartitionKey) -> list[Record]:
    """Take the next step of a reassignment if possible, and apply it to ``proposed``."""
    old = proposed.partition(key)
    if not old.reassigning or old.leader == NO_LEADER:
        return []
    target, in_sync = old.target, {r for r in old.isr if proposed.eligible(r)}
    cancelled = target == old.original
    if not (_has_caught_up(proposed, key, in_sync) or (cancelled and in_sync & set(target))):
        return []
    intact = {r for r in in_sync if not proposed.is_damaged(key, r)}
    if intact and intact.isdisjoint(target):
        return []  # The repair needs one of the replicas that would be deleted.
    if old.leader in old.removing:
        handovers.ask(key, old.leader_epoch)
        return []
    change = _settle(
        proposed, key, old, target, Reason.REASSIGNMENT_CANCELLED if cancelled else Reason.MOVED
    )
    proposed.apply([change])
    return [change]


def _has_caught_up(proposed: ProposedState, key: PartitionKey, in_sync: set[int]) -> bool:
    """Whether the replicas outside a reassignment's target can be removed.

    A move does not wait for a replica that it neither adds nor removes, provided that the ISR ends
    up no smaller than without the move, and large enough for acks=all (KAFKA-19975).
    """
    state = proposed.partition(key)
    target, adding = set(state.target), set(state.adding)
    min_isr, _ = proposed.policy(key[0])
    enough = min(max(len(in_sync - adding), min_isr), len(target))
    return adding <= in_sync and len(in_sync & target) >= enough


def advance_all(proposed: ProposedState, handovers: Handovers) -> list[Record]:
    """Call ``advance`` for every reassignment in progress, and return all the records."""
    return [record for key in list(proposed.moving) for record in advance(proposed, handovers, key)]


def _settle(
    proposed: ProposedState,
    key: PartitionKey,
    old: PartitionState,
    replicas: tuple[int, ...],
    reason: Reason,
) -> PartitionChangeRecord:
    """Return the record that ends a reassignment, leaving the partition with ``replicas``.

    Each remaining replica stays in the ISR if it was there before.
    """
    isr = tuple(r for r in replicas if r in old.isr)
    min_isr, _ = proposed.policy(key[0])
    enough = len(isr) >= needed_in_sync(min_isr, len(replicas))
    new = replace(
        old,
        replicas=replicas,
        adding=(),
        removing=(),
        original=(),
        isr=isr,
        elr=() if enough else tuple(r for r in old.elr if r in replicas),
        last_known_elr=tuple(r for r in old.last_known_elr if r in replicas),
        reason=reason,
        stand_ins=old.stand_ins if reason == Reason.MOVED else (),
    )
    return change_to(*key, old, new)
