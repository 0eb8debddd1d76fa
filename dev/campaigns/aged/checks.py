"""Checks that an aged cluster still has its history. Each check returns its findings."""

from __future__ import annotations

from collections.abc import Collection, Iterable, Iterator

import pegel
from dev.campaigns.aged import history as names
from dev.campaigns.aged.history import History
from pegel.admin.events import BROKER_FENCED, BROKER_REGISTERED, ClusterEvent
from pegel.errors import broker_error
from pegel.protocol.messages.offset_fetch import (
    OffsetFetchRequest,
    OffsetFetchRequestTopic,
    OffsetFetchResponse,
)
from pegel.protocol.record_batch.batch import iter_batches
from pegel.protocol.record_batch.decode import decode_batch
from pegel_bench.load.blocking_client import BlockingClient

_READ_WAIT = 60.0
_FETCH_BYTES = 8 << 20
_OFFSET_FETCH_VERSION = 5
# Of the table's batches and of the idle groups, one in so many is looked at closely.
_SAMPLE = 97


def committed_offset(client: BlockingClient, group: str, topic: str) -> int:
    """The group's offset for partition 0, or -1; without retries. Raises OSError, PegelError."""
    address = client.coordinators([group], 0.0)[group]
    wanted = OffsetFetchRequestTopic(name=topic, partition_indexes=[0])
    request = OffsetFetchRequest(group_id=group, topics=[wanted])
    response = client.ask(address, request, _OFFSET_FETCH_VERSION, OffsetFetchResponse)
    if code := response.error_code or response.topics[0].partitions[0].error_code:
        raise broker_error(code, f"group {group}")
    return response.topics[0].partitions[0].committed_offset


def idle_offsets(client: BlockingClient, history: History) -> dict[int, int]:
    """The committed offsets of some idle groups, by their number. Raises OSError, PegelError."""
    return {
        number: committed_offset(client, names.idle_group(number), names.WATCHED)
        for number in range(0, history.groups, min(_SAMPLE, max(1, history.groups // 10)))
    }


def check_transactions(client: pegel.Client, history: History) -> Iterator[str]:
    """``read_committed`` returns exactly the committed records."""
    place, end = (names.EVENTS, names.ABORTS), history.ends[names.ABORTS]
    visible: list[bytes | None] = []
    with client.consumer(
        partitions=[place], offset_reset="earliest", isolation="read_committed"
    ) as consumer:
        reached = 0
        # The last committed record is followed by its marker.
        while reached < end - 2 and (batch := consumer.next_batch(timeout=_READ_WAIT)):
            visible += (v for o, v in zip(batch.offsets, batch.values, strict=True) if o < end)
            reached = batch.offsets[-1]
    if visible != [names.COMMITTED] * history.aborts:
        yield (
            f"transactions: {visible.count(names.COMMITTED):,} of {history.aborts:,} committed "
            f"records are visible, and {visible.count(names.ABORTED):,} aborted ones"
        )


def check_times(client: pegel.Client, history: History) -> Iterator[str]:
    """Records are found by their time, in every partition."""
    wanted_ms = history.time_of(2, 3)
    for partition, end in history.ends.items():
        place = (names.EVENTS, partition)
        # The wanted record may be in an aborted transaction, which read_committed would skip.
        with client.consumer(partitions=[place], isolation="read_uncommitted") as consumer:
            consumer.seek_to_time(wanted_ms)
            batch = consumer.next_batch(timeout=_READ_WAIT)
        found = batch.offsets[0] if batch else -1
        if abs(found - end * 2 // 3) > 2:
            yield f"lookup by time: {names.EVENTS}-{partition} gives offset {found} of {end}"


def check_table(client: BlockingClient, history: History) -> Iterator[str]:
    """Compaction has left one record for each key, the newest."""
    offset = records = 0
    while offset < history.keys + history.updates:
        data = client.fetch(names.TABLE, 0, offset, _FETCH_BYTES)
        batches = list(iter_batches(data))
        if not batches:
            break
        records += sum(header.record_count for _, header in batches)
        offset = batches[-1][1].next_offset
        for position, _ in batches[::_SAMPLE]:
            columns = decode_batch(data, position)
            for key, value in zip(columns.keys, columns.values, strict=True):
                assert key is not None
                is_updated = names.is_updated(int(key.removeprefix(b"key-")))
                if value != (names.UPDATED if is_updated else names.LOADED):
                    yield f"compaction: {key!r} has the value {value!r:.20}"
                    return
    if records != history.keys:
        yield f"compaction: {records:,} records are left of {history.keys:,} keys"


def check_fencing(events: Iterable[ClusterEvent], killed: Collection[int]) -> Iterator[str]:
    """Only brokers that were killed are fenced, and only until they have registered again."""
    down = set(killed)
    for event in events:
        if event.kind == BROKER_REGISTERED:
            down.discard(event.broker)
        elif event.kind == BROKER_FENCED and event.broker not in down:
            yield f"fenced: broker {event.broker}, which was healthy: {event.reason}"
