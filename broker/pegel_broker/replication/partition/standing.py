"""The answers to "does this replica still lead?", and the operations that each answer allows.

``Authority.standing`` computes the answer. broker/README.md explains why the table is safe. This
module is pure.
"""

from __future__ import annotations

from collections.abc import Iterable
from enum import Enum, auto
from typing import Final, NamedTuple

from pegel_broker.replication.partition.partition import Leader
from pegel_broker.replication.partition.witnesses import Witnesses


class Rule(Enum):
    """What happens to an operation. A refused client looks for the leader again."""

    SERVE = auto()
    WAIT = auto()
    REFUSE = auto()


SERVE: Final = Rule.SERVE
WAIT: Final = Rule.WAIT
REFUSE: Final = Rule.REFUSE


class Standing(NamedTuple):
    """How sure a replica is that it has no successor, as a rule for each kind of operation.

    Committed records are served in every standing.

    Attributes:
        write: writes with acks=0 or acks=all, and requests to a coordinator.
        acks_one: writes with acks=1. To wait means to wait for the ISR, as acks=all does.
        final: operations that no follower can veto: DeleteRecords, and writes to fenced topics.
            Such a write does not wait here; its producer retries.
        timers: what a leader does unasked, such as applying retention or expiring members.
        offsets: ListOffsets. A request for the log's start does not wait.
        at_end: telling a consumer that there are no new records.
        beyond: telling a consumer that its position is beyond the log, which makes it reset.
    """

    name: str
    write: Rule
    acks_one: Rule
    final: Rule
    timers: Rule
    offsets: Rule
    at_end: Rule
    beyond: Rule


# fmt: off
#                                     write   acks_one final  timers offsets at_end  beyond
LEASED      = Standing("leased",      SERVE,  SERVE,  SERVE,  SERVE, SERVE,  SERVE,  SERVE)
DOUBTED     = Standing("doubted",     SERVE,  WAIT,   SERVE,  SERVE, SERVE,  SERVE,  REFUSE)
AT_MINIMUM  = Standing("at minimum",  SERVE,  SERVE,  SERVE,  SERVE, SERVE,  SERVE,  REFUSE)
CONFIRMED   = Standing("confirmed",   SERVE,  WAIT,   WAIT,   SERVE, SERVE,  SERVE,  SERVE)
UNCONFIRMED = Standing("unconfirmed", SERVE,  WAIT,   WAIT,   WAIT,  WAIT,   SERVE,  REFUSE)
UNDECIDED   = Standing("undecided",   REFUSE, REFUSE, WAIT,   WAIT,  WAIT,   SERVE,  REFUSE)
READ_ONLY   = Standing("read-only",   REFUSE, REFUSE, REFUSE, WAIT,  SERVE,  SERVE,  REFUSE)
SURVIVOR    = Standing("survivor",    REFUSE, REFUSE, REFUSE, WAIT,  SERVE,  REFUSE, REFUSE)
CUT_OFF     = Standing("cut off",     REFUSE, REFUSE, REFUSE, WAIT,  REFUSE, REFUSE, REFUSE)
# fmt: on


def witnessed_standing(
    leader: Leader,
    witnesses: Witnesses,
    live_others: Iterable[int],
    now: float,
    *,
    is_successor_in_sync: bool,
) -> Standing:
    """Return the standing of a leader whose lease has expired, from the other brokers' answers.

    ``is_successor_in_sync`` says whether only replicas in the maximal ISR can be elected. Writes
    wait for those replicas, so none is acknowledged after an election.
    """
    if is_successor_in_sync and not leader.resigned and not witnesses.doubt(leader.maximal_isr):
        is_recent = witnesses.have_confirmed_recently(leader.maximal_isr, now)
        return CONFIRMED if is_recent else UNCONFIRMED
    replicas = set(leader.replicas)
    if witnesses.doubt(replicas - witnesses.dead):
        return CUT_OFF
    rivals = replicas.intersection(live_others)
    if not witnesses.may_have_paused(now):
        rivals -= witnesses.silent  # All of these are dead.
    # After a hand-over, answers prove nothing: the successor still lists this broker as live.
    has_no_successor = (
        not rivals if leader.resigned else witnesses.have_confirmed_recently(rivals, now)
    )
    if witnesses.doubt(replicas):
        return SURVIVOR if has_no_successor else CUT_OFF
    return READ_ONLY if has_no_successor else UNDECIDED
