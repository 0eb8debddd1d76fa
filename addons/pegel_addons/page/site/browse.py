"""The browser's requests for records: one page of a topic, or the whole content of a record."""

from __future__ import annotations

import asyncio
from collections.abc import Mapping, Sequence
from datetime import UTC, datetime
from itertools import chain

from pegel.admin.types import TopicDescription
from pegel.client import AsyncClient
from pegel.cluster.list_offsets import EARLIEST, find_stable_ends
from pegel.metrics.http_types import Page
from pegel.schemas.reader import Schemas
from pegel.text.plurals import no_partition
from pegel.types import TopicPartition
from pegel_addons.page.site.arguments import ArgumentError, Arguments
from pegel_addons.page.site.contents import DecodedRecord, document, parts_of
from pegel_addons.page.site.search import Cursor, search
from pegel_addons.page.site.search_filter import SearchFilter
from pegel_tools.dry_run.leaders import require_leaders

TIMEOUT = 10.0
RECORDS_MAX = 200


async def records(
    schemas: Schemas | None, client: AsyncClient, given: Arguments
) -> Mapping[str, object]:
    """``cursor`` continues after the previous page; otherwise, ``at`` says where to start.

    Partitions ``without_leader`` are left out. They keep their place in the cursor, so a later page
    has their records once they have a leader again.
    """
    topic, limit = given.text("topic"), min(given.number("limit", 50, least=1), RECORDS_MAX)
    known = await client.admin.describe_topic(topic, timeout=TIMEOUT)
    partitions, without_leader = _choose(known, given)
    starts, (stable, held) = await asyncio.gather(
        _offsets(client, partitions, EARLIEST),
        find_stable_ends(client._cluster, partitions, TIMEOUT),
    )
    ends = {tp.partition: end for tp, end in stable.items()}
    if starts == ends:
        await _ask_to_read(client, partitions[0])
    at = given.text("at", "newest")
    cursor = given.offsets("cursor") if given.has("cursor") else {}
    if not cursor.keys() >= ends.keys():
        cursor = {**await _begin(client, partitions, at, given, starts, ends), **cursor}
    decoding = None if known.is_internal else schemas
    wanted = SearchFilter(
        given.text("key", "").encode(),
        given.text("text", "").encode(),
        given.text("field", ""),
        decodes=decoding is not None,
    )
    found = await search(
        client,
        topic,
        starts if at == "newest" else ends,
        cursor={p: min(max(cursor[p], starts[p]), end) for p, end in ends.items()},
        limit=limit,
        wanted=wanted,
        schemas=decoding,
        backwards=at == "newest",
    )
    # Brokers' internal records only look as if they had been written with a schema registry.
    written = [
        DecodedRecord() if known.is_internal else parts_of(record) for record in found.records
    ]
    readings = {} if schemas is None else await schemas.read(chain(*written))
    return {
        "records": [document(*each, readings) for each in zip(found.records, written, strict=True)],
        "cursor": cursor | found.cursor,
        "ends": ends,
        "scanned": found.scanned,
        "at_end": found.at_end,
        "left": found.left,
        "held_back": [tp.partition for tp in held],
        "without_leader": without_leader,
    }


def _choose(topic: TopicDescription, given: Arguments) -> tuple[list[TopicPartition], list[int]]:
    """Return the wanted partitions that have a leader, and the numbers of the others.

    Raises:
        PegelError: none has a leader.
    """
    only = given.partition() if given.has("partition") else None
    wanted = [p for p in topic.partitions if only in {None, p.partition}]
    if not wanted:
        raise ArgumentError(no_partition(topic.name, len(topic.partitions), only))
    led = [TopicPartition(topic.name, p.partition) for p in wanted if p.leader >= 0]
    if not led:
        require_leaders(topic.name, wanted)
    return led, [p.partition for p in wanted if p.leader < 0]


async def _ask_to_read(client: AsyncClient, partition: TopicPartition) -> None:
    """Fetch once, as brokers check authorization on a fetch, which an empty range never makes.

    Raises:
        PegelError: why the partition cannot be read.
    """
    async with client.consumer(partitions=[partition], max_wait=0.0) as consumer:
        ends = asyncio.get_running_loop().time() + TIMEOUT / 2
        while consumer.lag(partition) is None and asyncio.get_running_loop().time() < ends:
            await consumer.next_batch(timeout=0.02)


async def _offsets(
    client: AsyncClient, partitions: Sequence[TopicPartition], time: int
) -> dict[int, int]:
    found = await client.admin.list_offsets(dict.fromkeys(partitions, time), timeout=TIMEOUT)
    return {tp.partition: place.offset for tp, place in found.items()}


async def _begin(
    client: AsyncClient,
    partitions: Sequence[TopicPartition],
    at: str,
    given: Arguments,
    starts: Cursor,
    ends: Cursor,
) -> Cursor:
    match at:
        case "newest":
            return ends
        case "oldest":
            return starts
        case "offset":
            return dict.fromkeys(starts, max(0, given.number("value")))
        case "time":
            found = await _offsets(client, partitions, given.time("value", datetime.now(UTC)))
            return {p: ends[p] if offset < 0 else offset for p, offset in found.items()}
    raise ArgumentError(f"at must be newest, oldest, offset or time, not {at!r:.40}")


async def content(client: AsyncClient, given: Arguments) -> Page:
    """A whole key, value or header of one record, to be saved as a file."""
    topic, partition, offset = (
        given.text("topic"),
        given.partition(),
        given.number("offset", least=0),
    )
    part = given.text("part", "value")
    tp = TopicPartition(topic, partition)
    stable, _ = await find_stable_ends(client._cluster, [tp], TIMEOUT)
    begin, end = {partition: min(offset, stable[tp])}, {partition: min(offset + 1, stable[tp])}
    read = await search(client, topic, end, begin, 1, SearchFilter(), None, backwards=False)
    if not read.records:
        raise ArgumentError(f"there is no record {offset} in {tp} any more")
    (record,) = read.records
    found = {"key": record.key, "value": record.value}
    if part not in found:
        raise ArgumentError(f"part must be key or value, not {part!r:.40}")
    saved = f'attachment; filename="{topic}-{partition}-{offset}.{part}"'
    headers = (("content-disposition", saved),)
    return Page(200, "application/octet-stream", found[part] or b"", headers)
