"""Decides what a broker does next with a damaged replica. Pure.

A repair has two steps. The replica is first *withdrawn*: it is reported as offline, so it neither
leads nor counts as in sync. That can be undone. Then it is *copied* again, which needs proof that
the leader's log is intact.
"""

from __future__ import annotations

from collections.abc import Mapping, Set
from dataclasses import dataclass
from enum import Enum

from pegel.protocol.messages.check_replica import Verdict
from pegel_controller.metadata.image import NO_LEADER, PartitionState

# A replica is copied at most this often within so many days.
REPAIRS_MAX, REPAIRS_WITHIN_DAYS = 3, 30


class Step(Enum):
    SERVE = "serve"  # stay in service, or return to it
    WITHDRAW = "withdraw"  # leave service, or stay out of it
    COPY = "copy"


class Obstacle(Enum):
    """Why a repair cannot go on, and what the operator can do about that."""

    NO_SOURCE = (
        "no other replica is in sync and known to be intact",
        (
            "start the partition's other brokers; if none has an intact replica, keep all files "
            "and see PegelLogCorruption in the runbook"
        ),
    )
    NEEDED_FOR_WRITES = (
        "too few replicas would be left for min.insync.replicas",
        "bring the partition's other replicas back in sync, or lower min.insync.replicas",
    )
    NO_ROOM = (
        "the disk has no room for a second copy",
        "free some space on that broker, or move the replica to another one",
    )
    RECURRING = (
        f"it was repaired {REPAIRS_MAX} times within {REPAIRS_WITHIN_DAYS} days",
        "test that broker's memory and replace its disk (PegelLogCorruption in the runbook)",
    )


@dataclass(frozen=True, slots=True)
class Situation:
    """What the broker ``node_id`` knows about its damaged replica.

    Attributes:
        needed: how many in-sync replicas a write with acks=all needs.
        live: the brokers that are not fenced.
        verdicts: what the other in-sync replicas have said about their logs, if they answered.
        is_withdrawn: whether the metadata lists the replica as offline.
        can_serve: false if the log has failed or is an unfinished copy, and so cannot return.
        recent_repairs: how often the replica was copied within ``REPAIRS_WITHIN_DAYS``.
    """

    node_id: int
    partition: PartitionState
    needed: int
    live: Set[int]
    verdicts: Mapping[int, Verdict]
    is_withdrawn: bool = False
    can_serve: bool = True
    has_room: bool = True
    recent_repairs: int = 0


def decide(now: Situation) -> tuple[Step, Obstacle | None]:
    """Return the next step, and the obstacle if the repair cannot finish as things are."""
    state, obstacle = now.partition, _obstacle(now)
    is_leader_intact = now.verdicts.get(state.leader) is Verdict.INTACT
    if _must_return(now):
        return Step.SERVE, obstacle or Obstacle.NEEDED_FOR_WRITES
    if now.is_withdrawn and is_leader_intact and obstacle is None:
        return Step.COPY, None
    if not now.can_serve:
        return Step.WITHDRAW, obstacle
    if state.leader == NO_LEADER:
        return Step.SERVE, obstacle
    if now.verdicts.get(state.leader) is Verdict.UNKNOWN:
        # The repair waits for the leader's upgrade, and that restart needs this replica in sync.
        return Step.SERVE, Obstacle.NO_SOURCE
    if state.leader == now.node_id and set(now.verdicts.values()) == {Verdict.INTACT}:
        return Step.WITHDRAW, obstacle  # If writes need the replica, it returns as a follower.
    can_be_spared = len(_staying(now)) >= now.needed
    if now.is_withdrawn or state.leader == now.node_id:
        # Consumers need another leader, even one that is unchecked, and even without a repair.
        if can_be_spared and any(v is not Verdict.DAMAGED for v in now.verdicts.values()):
            return Step.WITHDRAW, obstacle
        has_source = now.is_withdrawn or Verdict.INTACT in now.verdicts.values()
    else:
        has_source = is_leader_intact
    if obstacle is not None or not has_source:
        return Step.SERVE, obstacle
    if now.node_id in state.keeping_up and not can_be_spared and _may_be_spared_later(now):
        return Step.SERVE, Obstacle.NEEDED_FOR_WRITES
    return Step.WITHDRAW, None


def _obstacle(now: Situation) -> Obstacle | None:
    if not {Verdict.INTACT, Verdict.CHECKING} & set(now.verdicts.values()):
        return Obstacle.NO_SOURCE
    if now.recent_repairs >= REPAIRS_MAX:
        return Obstacle.RECURRING
    return None if now.has_room else Obstacle.NO_ROOM


def _must_return(now: Situation) -> bool:
    """Whether the replica is out of the ISR, and writes depend on it because a broker is down."""
    state = now.partition
    if not now.can_serve or now.node_id in state.isr:
        return False
    down = (set(state.replicas) - now.live) | (set(state.isr) - now.verdicts.keys())
    return bool(down) and len(set(state.keeping_up) - down - {now.node_id}) + 1 == now.needed


def _staying(now: Situation) -> set[int]:
    """Return the other in-sync replicas that answer.

    Of two damaged followers, the one with the lower id leaves first.
    """
    others = set(now.verdicts)
    if now.partition.leader == now.node_id or now.is_withdrawn:
        return others
    return {r for r in others if r > now.node_id or now.verdicts.get(r) is not Verdict.DAMAGED}


def _may_be_spared_later(now: Situation) -> bool:
    """Whether waiting for another replica may avoid a pause of the writes.

    A leader does not wait for live replicas, because its damage may be what holds them up.
    """
    missing = set(now.partition.replicas) - _staying(now) - {now.node_id}
    if now.partition.leader == now.node_id:
        return bool(missing - now.live)
    # If all replicas are needed, damaged followers still take turns.
    return bool(missing)
