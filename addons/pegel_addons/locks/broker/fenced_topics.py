"""Fenced topics: with ``fencing.lock``, records need the fencing token of a lock's owner.

So a program that was paused, and has lost the lock meanwhile, cannot write any more, whichever
client it uses: the token is an ordinary header of each record.
"""

from __future__ import annotations

from collections.abc import Sequence

from pegel.protocol.record_batch.compression import CorruptBatchError
from pegel.protocol.record_batch.decode import decode_batch
from pegel.protocol.shared_state import FENCED
from pegel_addons.locks.broker.lock_owners import LockOwners
from pegel_broker.log.config import LogConfig
from pegel_broker.log.errors import LogError, RejectedRecordsError
from pegel_broker.log.results import Buffer
from pegel_broker.replication.partition.metadata_cache import MetadataCache

FENCING_TOKEN = "fencing-token"

# The header's value in each record; None if there is no such header.
Tokens = Sequence[bytes | None]


class FencedRecordsError(RejectedRecordsError):
    """Records without the token of a lock's current owner, in a topic that demands it.

    Without ``records``, the message is about all records in the batch. That is the usual case, and
    a producer that goes on for a while gets short responses.
    """

    def __init__(self, reason: str, records: list[tuple[int, str]]) -> None:
        super().__init__(records or [(0, reason)])
        self.records = records
        if not records:
            self.message = reason


class FencedTopics:
    """The ``AppendCheck`` of topics with ``fencing.lock``. ``rejected`` counts batches."""

    def __init__(self, metadata: MetadataCache) -> None:
        self.rejected = 0
        self._owners = LockOwners(metadata)

    def covers(self, config: LogConfig) -> bool:
        return bool(config.fencing_lock)

    def read(self, batch: Buffer) -> Tokens:
        """The token of each record; of several in one record, the last one counts."""
        try:
            headers = decode_batch(batch, check=False).headers
        except CorruptBatchError as error:
            raise LogError(error.code, error.message) from error
        return [dict(each).get(FENCING_TOKEN) for each in headers]

    def decide(self, found: Tokens, config: LogConfig) -> None:
        lock = config.fencing_lock
        try:
            check_tokens(found, lock, self._owners.token(lock))
        except FencedRecordsError:
            self.rejected += 1
            raise


def check_tokens(tokens: Tokens, lock: str, current: int | None) -> None:
    """``current`` is the token of the lock's owner, None if it has none.

    Raises:
        FencedRecordsError: INVALID_RECORD for records with another token, or without one.
    """
    valid = None if current is None else b"%d" % current
    found = frozenset(tokens)
    reasons = {t: _why(t, lock, current) for t in found if t is None or t != valid}
    if reasons:
        rejected = [(n, reasons[t]) for n, t in enumerate(tokens) if t in reasons]
        raise FencedRecordsError(rejected[0][1], rejected if len(found) > 1 else [])


def _why(token: bytes | None, lock: str, current: int | None) -> str:
    if token is None:
        return f"This topic needs the header {FENCING_TOKEN} with the token of the lock '{lock}'."
    if not (token.isdigit() and len(token) < 20):
        return f"The header {FENCING_TOKEN} is not a decimal number."
    if current is None:
        return f"{FENCED}nobody has the lock '{lock}' now, so the token {int(token)} has ended."
    return f"{FENCED}the token {int(token)} is not that of the current owner of the lock '{lock}'."
