"""The states of a transactional id and the legal transitions, as in Apache Kafka. Pure."""

from __future__ import annotations

from collections.abc import Mapping
from enum import IntEnum


class State(IntEnum):
    """The state of a transactional id, numbered as in the records of ``__transaction_state``."""

    EMPTY = 0
    ONGOING = 1
    PREPARE_COMMIT = 2
    PREPARE_ABORT = 3
    COMPLETE_COMMIT = 4
    COMPLETE_ABORT = 5
    DEAD = 6
    PREPARE_EPOCH_FENCE = 7


# The names of the states, as Kafka's tools show them.
NAMES: Mapping[State, str] = {
    State.EMPTY: "Empty",
    State.ONGOING: "Ongoing",
    State.PREPARE_COMMIT: "PrepareCommit",
    State.PREPARE_ABORT: "PrepareAbort",
    State.COMPLETE_COMMIT: "CompleteCommit",
    State.COMPLETE_ABORT: "CompleteAbort",
    State.DEAD: "Dead",
    State.PREPARE_EPOCH_FENCE: "PrepareEpochFence",
}
BY_NAME: Mapping[str, State] = {name: state for state, name in NAMES.items()}

# In these states no transaction is open. The transactional id may begin a transaction, get a new
# epoch, or expire.
IDLE = frozenset({State.EMPTY, State.COMPLETE_COMMIT, State.COMPLETE_ABORT})
# In these states the outcome is decided, but some partitions do not have their marker yet.
PREPARED = frozenset({State.PREPARE_COMMIT, State.PREPARE_ABORT})

# This maps each state to the states that may precede it. Kafka's other states are never written
# here: an expired id is simply deleted, and a producer is fenced in the same step that ends its
# transaction.
BEFORE: Mapping[State, frozenset[State]] = {
    State.EMPTY: IDLE,
    State.ONGOING: IDLE | {State.ONGOING},
    State.PREPARE_COMMIT: frozenset({State.ONGOING}),
    # If each transaction has its own epoch, a producer may abort without knowing whether its
    # transaction has begun.
    State.PREPARE_ABORT: IDLE | {State.ONGOING},
    State.COMPLETE_COMMIT: frozenset({State.PREPARE_COMMIT}),
    State.COMPLETE_ABORT: frozenset({State.PREPARE_ABORT}),
}
