"""Looks at a topic after its load: which batches the clients really formed, and who copied them."""

from __future__ import annotations

import contextlib

from pegel.errors import PegelError
from pegel.protocol.record_batch.batch import HEADER_SIZE, iter_batches
from pegel.protocol.record_batch.compression import Codec, CorruptBatchError
from pegel.protocol.record_batch.decode import decode_batch, records_section
from pegel_bench.load.blocking_client import BlockingClient
from pegel_bench.results.result import Row

_SAMPLE_BYTES = 256 * 1024
# Real traffic has some equal values too. Below this share, the repeats decide the ratio.
_DIFFERENT_SHARE_MIN = 0.8


def describe_topic(row: Row, bootstrap: str, topic: str, partitions: int) -> None:
    """Add figures and notes to the row. A topic that cannot be read gives only a note."""
    with contextlib.closing(BlockingClient(bootstrap)) as client:
        try:
            row.notes += [
                f"broker {broker} was down or not in sync, so it did not copy all records"
                for broker in client.out_of_sync(topic)
            ]
            ends = client.end_offsets(topic, range(partitions))
            largest = max(ends, key=ends.__getitem__)
            # The first batches are those of the warm-up, and the last one is not full.
            middle = (client.start_offset(topic, largest) + ends[largest]) // 2
            describe_batches(row, client.fetch(topic, largest, middle, _SAMPLE_BYTES))
        except (OSError, PegelError, CorruptBatchError) as error:
            row.notes.append(f"the size and the compression of the batches are unknown: {error}")


def describe_batches(row: Row, batches: memoryview) -> None:
    """Add what these stored batches show to the row. Raises CorruptBatchError."""
    count = records = different = stored_bytes = plain_bytes = 0
    for position, header in iter_batches(batches):
        if header.is_control:
            continue
        count += 1
        records += header.record_count
        stored_bytes += header.size
        if header.codec is Codec.NONE:
            plain_bytes += header.size
            different += header.record_count
        else:
            row.compression = header.codec.name.lower()
            plain_bytes += HEADER_SIZE + len(records_section(batches, position, header))
            different += len(set(decode_batch(batches, position).values))
    if not count:
        return
    row.compression = row.compression or "none"
    row.figures["bytes_per_batch"] = plain_bytes / count
    row.figures["records_per_batch"] = records / count
    row.figures["compression_ratio"] = ratio = plain_bytes / stored_bytes
    if different < _DIFFERENT_SHARE_MIN * records:
        row.notes.append(
            f"a batch of {records / count:,.0f} records has only {different / count:,.0f} "
            f"different values, so it compresses {ratio:,.1f} times, which real traffic may not: "
            "give a --payload-file with more different lines than a batch has records"
        )
