"""Backs up shared state: values, but not what belongs to a session, such as locks."""

from __future__ import annotations

import base64
from collections.abc import Iterable, Iterator, Sequence

from pegel.client import AsyncClient
from pegel.errors import BrokerError, UnsupportedFeatureError
from pegel.locks.requests import StateRequests, state_error
from pegel.protocol.errors import ErrorCode
from pegel.protocol.messages.state_transaction import (
    StateEntryData,
    StateOperation,
    StateTransactionRequest,
    StateTransactionResponse,
)
from pegel.protocol.messages.watch_state import (
    StateRange,
    WatchStateRequest,
    WatchStateResponse,
)
from pegel.protocol.shared_state import EVERYTHING, LAST_BACKUP, MIN_REVISION_MAX, OperationKind
from pegel_addons.backups.storage.format import ValueBackup

# Of one request: entries that are read, and entries and bytes that are written.
_READ_AT_ONCE = 200
_WRITTEN_AT_ONCE, _BYTES_AT_ONCE = 100, 256 * 1024
# For a broker that does not know of the last changes yet.
_WAIT_MS = 100
# More changes than a cluster makes between a backup and its loss.
_REVISION_GAP = 10**12
_RESTORE_KEY = "pegel/restore"


async def values_of(client: AsyncClient, timeout: float) -> tuple[ValueBackup, ...]:
    """All values that the client may see, as they were at one moment.

    There are none if the cluster does not offer shared state.
    """
    found: dict[str, StateEntryData] = {}
    start, began = "", None
    while True:
        operation = StateOperation(
            kind=OperationKind.GET, key=start, range_end=EVERYTHING, limit=_READ_AT_ONCE
        )
        response = await _ask(client, [operation], timeout)
        if response is None:
            return ()
        began = response.revision if began is None else began
        entries = response.results[0].entries
        found |= {entry.key: entry for entry in entries}
        if len(entries) < _READ_AT_ONCE:
            break
        start = f"{entries[-1].key}\0"
    if not await _catch_up(client, found, began, response.revision, timeout):
        return await values_of(client, timeout)
    return tuple(
        ValueBackup(key, base64.b64encode(entry.value).decode())
        for key, entry in sorted(found.items())
        if not entry.session_id and key not in (LAST_BACKUP, _RESTORE_KEY)
    )


async def _catch_up(
    client: AsyncClient, found: dict[str, StateEntryData], seen: int, until: int, timeout: float
) -> bool:
    """Apply what has changed after the revision ``seen``; False: that is no longer known."""
    while seen < until:
        request = WatchStateRequest(
            ranges=[StateRange(range_end=EVERYTHING)], from_revision=seen + 1, max_wait_ms=_WAIT_MS
        )
        response = await client._cluster.ask_any(request, WatchStateResponse, timeout=timeout)
        if response.error_code == ErrorCode.OFFSET_OUT_OF_RANGE:
            return False
        if response.error_code:
            raise state_error(response.error_code, "shared state", response.error_message)
        for event in response.events:
            if event.entry is None:
                found.pop(event.key, None)
            else:
                found[event.key] = event.entry
        seen = response.revision
    return True


async def restore_values(client: AsyncClient, values: Sequence[ValueBackup], timeout: float) -> int:
    """Returns how many were left out, because the cluster does not offer shared state."""
    for portion in _portions(values):
        if await _ask(client, portion, timeout) is None:
            return len(values)
    return 0


async def revision_of(client: AsyncClient, timeout: float) -> int:
    """The current revision, which no fencing token exceeds; 0 if there is no shared state."""
    operation = StateOperation(kind=OperationKind.GET, range_end=EVERYTHING, limit=1)
    response = await _ask(client, [operation], timeout)
    return 0 if response is None else response.revision


async def count_hidden_values(client: AsyncClient, timeout: float) -> int:
    """How many values the client may not see. Releases up to 0.8.0 do not tell."""
    operation = StateOperation(kind=OperationKind.GET, range_end=EVERYTHING, limit=1)
    response = await _ask(client, [operation], timeout, count_hidden=True)
    return 0 if response is None else response.hidden


async def continue_revisions(client: AsyncClient, backed_up: int, timeout: float) -> bool:
    """Make all later revisions and fencing tokens higher than those of the backup's cluster.

    That cluster went on after the backup, and earlier releases did not save the revision at all. So
    revisions continue at the time in microseconds, which is also above those of an earlier restore.
    Returns False if the cluster has shared state, but cannot raise its revision.
    """
    now = client._cluster.clock.wall_ms() * 1000
    least = min(max(backed_up + _REVISION_GAP, now), MIN_REVISION_MAX)
    # Only a change has a revision.
    put = StateOperation(kind=OperationKind.PUT, key=_RESTORE_KEY, keys_only=True)
    response = await _ask(client, [put], timeout, min_revision=least)
    if response is None:
        return True
    delete = StateOperation(kind=OperationKind.DELETE, key=_RESTORE_KEY, keys_only=True)
    await _ask(client, [delete], timeout)
    return response.revision >= least


async def is_offered(client: AsyncClient, timeout: float) -> bool:
    """Whether the cluster has shared state, and so locks."""
    operation = StateOperation(kind=OperationKind.GET, range_end=EVERYTHING, limit=1)
    return await _ask(client, [operation], timeout) is not None


async def note_backup(
    client: AsyncClient, began_ms: int, timeout: float, *, only_first: bool = False
) -> None:
    """Tell the cluster the time of its last backup, for its metric; Apache Kafka has none.

    Args:
        only_first: unless it knows of one already.
    """
    if only_first:
        found = await _ask(
            client, [StateOperation(kind=OperationKind.GET, key=LAST_BACKUP)], timeout
        )
        if found is None or found.results[0].entries:
            return
    value = str(began_ms).encode()
    put = StateOperation(kind=OperationKind.PUT, key=LAST_BACKUP, value=value, keys_only=True)
    await _ask(client, [put], timeout)


def _portions(values: Iterable[ValueBackup]) -> Iterator[list[StateOperation]]:
    portion: list[StateOperation] = []
    size = 0
    for one in values:
        value = base64.b64decode(one.value)
        if portion and (len(portion) == _WRITTEN_AT_ONCE or size + len(value) > _BYTES_AT_ONCE):
            yield portion
            portion, size = [], 0
        portion.append(
            StateOperation(kind=OperationKind.PUT, key=one.key, value=value, keys_only=True)
        )
        size += len(value)
    if portion:
        yield portion


async def _ask(
    client: AsyncClient,
    operations: list[StateOperation],
    timeout: float,
    *,
    min_revision: int = 0,
    count_hidden: bool = False,
) -> StateTransactionResponse | None:
    """None if there is no shared state."""
    requests = StateRequests(client._cluster)
    try:
        return await requests.transact(
            StateTransactionRequest(
                success=operations, min_revision=min_revision, count_hidden=count_hidden
            ),
            "shared state",
            timeout,
        )
    except UnsupportedFeatureError:
        return None
    except BrokerError as error:
        if error.code == ErrorCode.UNSUPPORTED_VERSION:
            return None
        raise
