"""The metadata of one transactional id, and every legal change to it. Pure.

The rules are those of Apache Kafka's TransactionMetadata (KIP-98, KIP-360, KIP-890). The code is
pure: each change returns a new value, which takes effect once its record is committed.
"""

from __future__ import annotations

from collections.abc import Collection
from typing import Any, NamedTuple

from pegel.types import TopicPartition
from pegel_broker.coordinator.transaction.states import (
    BEFORE,
    IDLE,
    PREPARED,
    State,
)

NO_ID = -1
NO_EPOCH = -1
# No producer is given the highest epoch. That epoch is reserved for fencing, because fencing a
# producer raises the producer's epoch.
LAST_EPOCH = 32_767
# From this transaction version on, each transaction has its own epoch.
EPOCH_PER_TRANSACTION = 2
# Transactions that wait for an external coordinator (KIP-939) never time out.
NO_TIMEOUT_MS = 2**31 - 1


def is_used_up(epoch: int) -> bool:
    """Whether this epoch is the last usable one, so that the producer needs a new id next."""
    return epoch >= LAST_EPOCH - 1


class TransactionMetadata(NamedTuple):
    """The producer and the current transaction of a transactional id.

    Times are in ms since the epoch.

    Attributes:
        previous_id: the producer id as it was before the latest change to this metadata.
        next_id: the producer id to be used once the markers are written.
        version: the ``transaction.version`` of the producer that last changed this metadata.
        last_epoch: the previous producer epoch, which is still accepted in a retried request. It is
            not stored in the log.
    """

    producer_id: int
    producer_epoch: int = NO_EPOCH
    state: State = State.EMPTY
    timeout_ms: int = 0
    partitions: frozenset[TopicPartition] = frozenset()
    started_ms: int = -1
    updated_ms: int = -1
    previous_id: int = NO_ID
    next_id: int = NO_ID
    version: int = 0
    last_epoch: int = NO_EPOCH

    @property
    def needs_id(self) -> bool:
        return is_used_up(self.producer_epoch)

    @property
    def ends_ms(self) -> int | None:
        """Return when the open transaction times out; None if none is open or it has no timeout."""
        if self.state is not State.ONGOING or self.timeout_ms == NO_TIMEOUT_MS:
            return None
        return self.started_ms + self.timeout_ms

    def _change(self, state: State, now_ms: int, **changes: Any) -> TransactionMetadata:
        assert self.state in BEFORE[state], f"{self.state.name} is not followed by {state.name}"
        changed = self._replace(
            state=state, previous_id=self.producer_id, updated_ms=now_ms, **changes
        )
        assert changed.producer_id >= 0
        assert changed.producer_epoch >= 0
        return changed

    def initialized(
        self, timeout_ms: int, expected_epoch: int | None, fresh_id: int | None, now_ms: int
    ) -> TransactionMetadata | None:
        """Return the state after a producer starts or recovers (KIP-360).

        Returns None if the producer is fenced.

        If the property ``needs_id`` is true, ``fresh_id`` must be an unused producer id.
        ``expected_epoch`` is None for a new producer.
        """
        assert self.state in IDLE
        is_new = expected_epoch is None or self.producer_epoch == NO_EPOCH
        if not is_new and expected_epoch != self.producer_epoch:
            # The producer is fenced, with one exception: it may retry with its previous epoch,
            # because the response with the current epoch may have been lost.
            return self._began(timeout_ms, now_ms) if expected_epoch == self.last_epoch else None
        last_epoch = NO_EPOCH if expected_epoch is None else self.producer_epoch
        if not self.needs_id:
            epoch = self.producer_epoch + 1
            return self._began(timeout_ms, now_ms, producer_epoch=epoch, last_epoch=last_epoch)
        assert fresh_id is not None
        return self._began(
            timeout_ms, now_ms, producer_id=fresh_id, producer_epoch=0, last_epoch=last_epoch
        )

    def _began(self, timeout_ms: int, now_ms: int, **changes: Any) -> TransactionMetadata:
        return self._change(
            State.EMPTY,
            now_ms,
            timeout_ms=timeout_ms,
            partitions=frozenset(),
            started_ms=-1,
            **changes,
        )

    def joined(
        self, partitions: Collection[TopicPartition], version: int, now_ms: int
    ) -> TransactionMetadata:
        """Add partitions to the open transaction, or begin a transaction with them."""
        return self._change(
            State.ONGOING,
            now_ms,
            partitions=self.partitions.union(partitions),
            started_ms=self.started_ms if self.state is State.ONGOING else now_ms,
            version=version,
        )

    def prepared(
        self, state: State, version: int, fresh_id: int | None, now_ms: int, *, fence: bool = False
    ) -> TransactionMetadata:
        """Return the state after the decision to commit or abort.

        If ``fence`` is true, the producer is fenced as well.
        """
        assert state in PREPARED
        changes: dict[str, object] = {}
        if version < EPOCH_PER_TRANSACTION:
            version = 0
        if version:
            changes["last_epoch"] = self.producer_epoch
            changes["next_id"] = NO_ID if fresh_id is None else fresh_id
            assert not self.needs_id or fresh_id is not None
        elif fence:
            changes["last_epoch"] = NO_EPOCH
        if version or fence:
            changes["producer_epoch"] = min(self.producer_epoch + 1, LAST_EPOCH)
        if self.state is not State.ONGOING:
            changes["started_ms"] = now_ms
        return self._change(state, now_ms, version=version, **changes)

    def completed(self, now_ms: int) -> TransactionMetadata:
        """Return the state after the markers have been written to all partitions."""
        committed = self.state is State.PREPARE_COMMIT
        changes: dict[str, object] = {}
        if self.version >= EPOCH_PER_TRANSACTION and self.next_id != NO_ID:
            changes = {"producer_id": self.next_id, "producer_epoch": 0}
        return self._change(
            State.COMPLETE_COMMIT if committed else State.COMPLETE_ABORT,
            now_ms,
            partitions=frozenset(),
            next_id=NO_ID,
            **changes,
        )
