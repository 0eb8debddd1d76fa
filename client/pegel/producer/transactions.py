"""The state machine of a transactional producer: what it may do, and which requests it needs next.

Pure: the shell (``transactor``) calls ``next_step``, carries it out and reports the result. The
rules are those of KIP-98 (transactions), KIP-360 (recovery with a new epoch) and KIP-890. The
second part of KIP-890 applies from level 2 of the feature ``transaction.version``: partitions join
the transaction when they are written to, and each transaction ends with a new epoch. Below that
level, partitions join by a request of their own.
"""

from __future__ import annotations

from collections.abc import Iterable
from dataclasses import dataclass
from enum import Enum

from pegel.cluster.request_splitting import by_key
from pegel.errors import (
    BrokerError,
    PegelError,
    TransactionAbortedError,
    TransactionError,
    broker_error,
    to_error_code,
)
from pegel.producer.idempotence import NO_IDENTITY, ProducerIdentity
from pegel.protocol.errors import ErrorCode
from pegel.protocol.messages.add_offsets_to_txn import AddOffsetsToTxnRequest
from pegel.protocol.messages.add_partitions_to_txn import (
    AddPartitionsToTxnRequest,
    AddPartitionsToTxnResponse,
    AddPartitionsToTxnTopic,
)
from pegel.protocol.messages.end_txn import EndTxnRequest, EndTxnResponse
from pegel.protocol.messages.init_producer_id import InitProducerIdRequest, InitProducerIdResponse

# From this level on, partitions join when written to, and each transaction has its own epoch.
JOINED_BY_WRITING = 2
# The highest request versions for transactions below that level.
OLD_PRODUCE = 11
OLD_OFFSET_COMMIT = 4
OLD_END = 4


class Phase(Enum):
    """The state of the producer; the value explains it."""

    NAMELESS = "it needs an identity from its coordinator"
    READY = "no transaction is open"
    OPEN = "records are taken"
    COMMITTING = "everything sent is waited for, then the transaction is committed"
    ABORTING = "nothing more is sent, then the transaction is aborted"
    OVER = "this producer can do nothing more"


_LEGAL = {
    Phase.NAMELESS: {Phase.READY, Phase.OVER},
    Phase.READY: {Phase.OPEN, Phase.OVER},
    Phase.OPEN: {Phase.COMMITTING, Phase.ABORTING, Phase.OVER},
    Phase.COMMITTING: {Phase.READY, Phase.ABORTING, Phase.OVER},
    Phase.ABORTING: {Phase.READY, Phase.NAMELESS, Phase.OVER},
    Phase.OVER: set(),
}


@dataclass(frozen=True, slots=True)
class Initialize:
    """Get an identity: this fences earlier producers with this id and aborts their transactions."""

    request: InitProducerIdRequest


@dataclass(frozen=True, slots=True)
class Join:
    """Add partitions, for which records are waiting, to the transaction."""

    request: AddPartitionsToTxnRequest
    partitions: tuple[tuple[str, int], ...]


@dataclass(frozen=True, slots=True)
class JoinGroup:
    """Add the offsets of a group to the transaction."""

    request: AddOffsetsToTxnRequest


@dataclass(frozen=True, slots=True)
class CommitOffsets:
    """Send the consumed offsets to the group's coordinator, in at most this version."""

    group: str
    identity: ProducerIdentity
    newest: int | None


@dataclass(frozen=True, slots=True)
class End:
    """Commit or abort the transaction."""

    request: EndTxnRequest
    newest: int | None


@dataclass(frozen=True, slots=True)
class Wait:
    """Nothing to do until something is reported."""


Step = Initialize | Join | JoinGroup | CommitOffsets | End | Wait

# Another producer now uses this transactional id, or the coordinator gave up on this one.
FENCED = {ErrorCode.INVALID_PRODUCER_EPOCH, ErrorCode.PRODUCER_FENCED}
# The coordinator has forgotten the producer id, which was not used for days.
_FORGOTTEN = {ErrorCode.INVALID_PRODUCER_ID_MAPPING, ErrorCode.UNKNOWN_PRODUCER_ID}
# Errors that a retry would hit again.
_LASTING = {
    ErrorCode.MESSAGE_TOO_LARGE, ErrorCode.RECORD_LIST_TOO_LARGE, ErrorCode.INVALID_RECORD,
    ErrorCode.INVALID_TIMESTAMP, ErrorCode.INVALID_TOPIC_EXCEPTION, ErrorCode.POLICY_VIOLATION,
    ErrorCode.UNSUPPORTED_VERSION, ErrorCode.UNSUPPORTED_FOR_MESSAGE_FORMAT,
    ErrorCode.TOPIC_AUTHORIZATION_FAILED, ErrorCode.GROUP_AUTHORIZATION_FAILED,
    ErrorCode.CLUSTER_AUTHORIZATION_FAILED, ErrorCode.SASL_AUTHENTICATION_FAILED,
}  # fmt: skip


class Transactions:
    """The successive transactions of one producer.

    Attributes:
        phase: changed only by ``_go``.
        identity: the producer id and epoch that batches are sent with.
        level: of ``transaction.version``, for the open transaction.
        failure: why the open transaction can only be aborted.
        over: why this producer can do nothing more.
        partitions: those that are part of the transaction.
        number: of the transaction, counted from 1.
    """

    def __init__(self, transactional_id: str, timeout_ms: int) -> None:
        self.transactional_id, self._timeout_ms = transactional_id, timeout_ms
        self.phase = Phase.NAMELESS
        self.identity = NO_IDENTITY
        self.level = 0
        self.failure: PegelError | None = None
        self.over: PegelError | None = None
        self.partitions: set[tuple[str, int]] = set()
        self.number = 0
        self._wanted: dict[tuple[str, int], None] = {}  # records are waiting for these to join
        self._known = False  # the coordinator has, or may have, a transaction to end
        self._group: str | None = None  # whose offsets are still to be committed
        self._group_joined = self._has_offsets = False
        self._settled = False  # everything that was sent has been answered
        self._needs_epoch = False  # a late batch may still be written, and use up a sequence

    # -- called by the user

    def begin(self, level: int) -> None:
        """Begin a transaction.

        Raises:
            TransactionError: one is already open. PegelError: this producer is over.
        """
        self._check_over()
        if self.phase is not Phase.READY:
            raise TransactionError(
                f"a transaction of {self.transactional_id!r} is open already: commit or abort it "
                "before the next begins"
            )
        self.level = level
        self.failure = None
        self.partitions.clear()
        self._wanted.clear()
        self._known = self._group_joined = self._has_offsets = self._settled = False
        self._group = None
        self.number += 1
        self._go(Phase.OPEN)

    def check_takes_records(self, number: int) -> None:
        """Check that the transaction with this ``number`` still accepts records.

        Raises:
            TransactionError: it is not open, or can only be aborted. PegelError: this producer is
                over.
        """
        self._check_over()
        if self.phase is not Phase.OPEN or number != self.number:
            raise TransactionError(
                f"a producer with a transactional id writes in transactions only, and none is "
                f"open{self._ending}: send inside a `producer.transaction()` block, or use a "
                "producer without transactional_id"
            )
        if self.failure is not None:
            raise self.aborted() from self.failure

    def commit(self, group: str | None) -> None:
        """Accept no more records; ``group``: whose offsets belong to the transaction.

        Raises:
            TransactionError: none is open. PegelError: this producer is over.
        """
        self._check_open("commit")
        self._group = group
        self._known |= group is not None
        self._go(Phase.COMMITTING)

    def abort(self) -> None:
        """Accept no more records, and discard those already written. Raises as ``commit``."""
        self._check_open("abort")
        self.turn_back()

    def turn_back(self) -> None:
        """Abort the transaction, even if it was about to be committed."""
        self._wanted.clear()
        self._settled = False
        self._go(Phase.ABORTING)

    def aborted(self) -> TransactionAbortedError:
        """The error for a transaction that can only be aborted."""
        why = "" if self.failure is None else f": {self.failure}"
        return TransactionAbortedError(
            f"the transaction of {self.transactional_id!r} is aborted, so none of its records "
            f"will be seen{why}",
            None if self.failure is None else self.failure.code,
            retriable=self.failure is None or self.failure.code not in _LASTING,
        )

    @property
    def abandoned(self) -> bool:
        """Whether nothing more should be sent, since the transaction will not be committed."""
        return self.phase in {Phase.ABORTING, Phase.OVER} or self.failure is not None

    # -- called by the sender

    def admits(self, partition: tuple[str, int]) -> bool:
        """Whether records may be sent to it; if not, ``next_step`` will request that it joins."""
        if partition in self.partitions:
            return True
        if self.abandoned or self.phase not in {Phase.OPEN, Phase.COMMITTING}:
            return False
        if self.level >= JOINED_BY_WRITING:
            self.partitions.add(partition)
            self._known = True
            return True
        self._wanted[partition] = None
        self._known = True
        return False

    def fail(self, error: PegelError, *, in_doubt: bool = False) -> None:
        """Records failed; ``in_doubt``: the broker may still write them."""
        self._needs_epoch |= in_doubt
        if self.failure is None and self.phase in {Phase.OPEN, Phase.COMMITTING}:
            self.failure = error
            self._wanted.clear()

    def on_settled(self) -> None:
        """Everything sent has been acknowledged or has failed."""
        self._settled = True
        if not self._known and self.phase is not Phase.OVER:
            self._end(self.identity)

    # -- requests

    @property
    def wants_partitions(self) -> bool:
        """Whether records are waiting for a ``Join``."""
        return bool(self._wanted)

    def next_step(self) -> Step:
        """What the shell must do now; it reports the result through an ``on_…`` method."""
        if self.phase is Phase.NAMELESS:
            return Initialize(
                InitProducerIdRequest(
                    transactional_id=self.transactional_id,
                    transaction_timeout_ms=self._timeout_ms,
                    producer_id=self.identity.producer_id,
                    producer_epoch=self.identity.epoch,
                )
            )
        if self.phase in {Phase.READY, Phase.OVER}:
            return Wait()
        if self.failure is not None and self.phase is not Phase.ABORTING:
            return Wait()  # until it is aborted
        if self._wanted:
            return self._join()
        producer_id, epoch = self.identity
        old = self.level < JOINED_BY_WRITING
        if self._group is not None and self.phase is Phase.COMMITTING:
            if old and not self._group_joined:
                return JoinGroup(
                    AddOffsetsToTxnRequest(
                        transactional_id=self.transactional_id,
                        producer_id=producer_id,
                        producer_epoch=epoch,
                        group_id=self._group,
                    )
                )
            return CommitOffsets(self._group, self.identity, OLD_OFFSET_COMMIT if old else None)
        if self.phase is Phase.OPEN or not self._settled:
            return Wait()
        return End(
            EndTxnRequest(
                transactional_id=self.transactional_id,
                producer_id=producer_id,
                producer_epoch=epoch,
                committed=self.phase is Phase.COMMITTING,
            ),
            OLD_END if old else None,
        )

    def _join(self) -> Join:
        request = join_request(self.transactional_id, *self.identity, self._wanted)
        return Join(request, tuple(self._wanted))

    # -- results

    def on_identity(self, response: InitProducerIdResponse) -> None:
        """The response to ``Initialize``.

        Raises:
            PegelError: there is no identity; a retry may succeed unless the producer is ``over``.
        """
        code = to_error_code(response.error_code)
        if code is ErrorCode.INVALID_TRANSACTION_TIMEOUT:
            raise BrokerError(
                f"transaction_timeout={self._timeout_ms / 1000:g} is more than the brokers allow "
                "(transaction.max.timeout.ms, 15 minutes unless they set it): give less",
                code,
            )
        if code is not ErrorCode.NONE:
            error = self._error(response.error_code)
            if code in FENCED:
                self.give_up(error)
            raise error
        self._renew(ProducerIdentity(response.producer_id, response.producer_epoch))
        self._go(Phase.READY)

    def on_joined(self, step: Join, response: AddPartitionsToTxnResponse) -> None:
        """The response to ``Join``: all partitions joined, or none."""
        refused = {
            (topic.name, p.partition_index): p.partition_error_code
            for topic in response.results_by_topic_v3_and_below
            for p in topic.results_by_partition
            if p.partition_error_code
        }
        if not refused:
            for partition in step.partitions:
                self._wanted.pop(partition, None)
            self.partitions.update(step.partitions)
            return
        blamed = {k: c for k, c in refused.items() if c != ErrorCode.OPERATION_NOT_ATTEMPTED}
        (topic, index), number = next(iter((blamed or refused).items()))
        error = broker_error(number, f"{topic}-{index}", needs="write", name=topic)
        self._on_refused(error)

    def on_group_joined(self, error_code: int) -> None:
        """The response to ``JoinGroup``."""
        if error_code:
            group = self._group or ""
            self._on_refused(broker_error(error_code, f"group {group!r}", needs="read", name=group))
        else:
            self._group_joined = True

    def on_offsets_committed(self, *, has_offsets: bool = True) -> None:
        """The offsets are part of the transaction, unless all belonged to deleted topics."""
        self._group, self._has_offsets = None, has_offsets

    def on_ended(self, response: EndTxnResponse) -> None:
        """The response to ``End``."""
        code = to_error_code(response.error_code)
        aborting = self.phase is Phase.ABORTING
        if code is ErrorCode.NONE:
            renewed = response.producer_id >= 0
            self._end(
                ProducerIdentity(response.producer_id, response.producer_epoch)
                if renewed
                else self.identity
            )
        elif aborting and code in _FORGOTTEN:
            self._forget()
        elif aborting and code is ErrorCode.INVALID_TXN_STATE and not self.partitions:
            self._end(self.identity)  # the request that would have begun it never arrived
        elif code is ErrorCode.INVALID_TXN_STATE and not (self.partitions or self._has_offsets):
            self._end(self.identity)  # nothing has begun it, so there is nothing to commit
        elif aborting:
            self.give_up(self._error(response.error_code))
        else:
            self._on_refused(self._error(response.error_code))

    def on_end_unknown(self, error: PegelError) -> None:
        """There was no response to ``End`` in time."""
        if self.phase is Phase.ABORTING:  # a new identity will end it, or its time-out
            self._needs_epoch = True
            self._end(self.identity)
            return
        self.give_up(
            TransactionError(
                f"it is not known whether the last transaction of {self.transactional_id!r} was "
                f"committed: {error}. Close this producer and go on with a new one",
                error.code,
            )
        )

    def give_up(self, error: PegelError) -> None:
        """Nothing more can be done with this identity."""
        self.over = error
        self._wanted.clear()
        self._go(Phase.OVER)

    # -- internal

    def _on_refused(self, error: BrokerError) -> None:
        """A step of the open transaction was rejected: decide whether the producer can continue."""
        if error.code is ErrorCode.TRANSACTIONAL_ID_AUTHORIZATION_FAILED:
            self.give_up(self._error(error.code))  # not about what was to join
        elif error.code in FENCED:
            self.give_up(error)
        else:
            self.fail(error)

    def _error(self, number: int) -> BrokerError:
        name = self.transactional_id
        return broker_error(number, f"transactional id {name!r}", needs="write", name=name)

    def _end(self, identity: ProducerIdentity) -> None:
        """The transaction has ended; the next one uses ``identity``."""
        if identity != self.identity:
            self._renew(identity)
        self._go(Phase.READY if not self._needs_epoch else Phase.NAMELESS)

    def _forget(self) -> None:
        """The coordinator knows neither transaction nor identity: start over as a new producer."""
        self.identity = NO_IDENTITY
        self._go(Phase.NAMELESS)

    def _renew(self, identity: ProducerIdentity) -> None:
        self.identity = identity
        self._needs_epoch = False

    @property
    def _ending(self) -> str:
        ending = self.phase in {Phase.COMMITTING, Phase.ABORTING}
        return " any more: the last one is being ended" if ending else ""

    def _check_open(self, what: str) -> None:
        self._check_over()
        if self.phase is not Phase.OPEN:
            raise TransactionError(
                f"there is no transaction to {what}: begin one with a "
                "`producer.transaction()` block or begin_transaction()"
            )

    def _check_over(self) -> None:
        if self.over is not None:
            raise self.over.with_traceback(None)

    def _go(self, phase: Phase) -> None:
        assert phase in _LEGAL[self.phase], f"{self.phase} -> {phase}"
        self.phase = phase


def join_request(
    transactional_id: str, producer_id: int, epoch: int, partitions: Iterable[tuple[str, int]]
) -> AddPartitionsToTxnRequest:
    """The request that adds partitions to a transaction, in the versions that clients send."""
    topics = by_key(partitions).items()
    return AddPartitionsToTxnRequest(
        v3_and_below_transactional_id=transactional_id,
        v3_and_below_producer_id=producer_id,
        v3_and_below_producer_epoch=epoch,
        v3_and_below_topics=[AddPartitionsToTxnTopic(name=t, partitions=p) for t, p in topics],
    )
