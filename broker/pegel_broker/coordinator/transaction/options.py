"""Limits and timeouts of transactions, from the broker's configuration. Pure."""

from __future__ import annotations

from collections.abc import Callable
from dataclasses import dataclass

from pegel.protocol.errors import ErrorCode
from pegel_broker.coordinator.runtime.record_codec import is_too_long


@dataclass(frozen=True, slots=True)
class TransactionOptions:
    """Limits and timeouts of transactions. Times are in ms. Defaults are Kafka's."""

    max_timeout_ms: int = 900_000
    id_expiration_ms: int = 7 * 24 * 60 * 60_000
    id_expiration_check_interval_ms: int = 3_600_000

    @classmethod
    def from_numbers(cls, number: Callable[[str], int]) -> TransactionOptions:
        """Build the options from broker configs; ``number(name)`` returns a config's value."""
        return cls(
            max_timeout_ms=number("transaction.max.timeout.ms"),
            id_expiration_ms=number("transactional.id.expiration.ms"),
            id_expiration_check_interval_ms=number(
                "transaction.remove.expired.transaction.cleanup.interval.ms"
            ),
        )

    def refusal(self, transactional_id: str, timeout_ms: int) -> ErrorCode:
        """Return the error for an InitProducerId request that no coordinator would accept."""
        if not transactional_id or is_too_long(transactional_id):
            return ErrorCode.INVALID_REQUEST
        if not 0 < timeout_ms <= self.max_timeout_ms:
            return ErrorCode.INVALID_TRANSACTION_TIMEOUT
        return ErrorCode.NONE
