"""Random transactions, truncations, deletions and restarts, compared with a list of batches."""

from __future__ import annotations

import random
from dataclasses import dataclass, field

import pytest

from dev.support.logs import NOW, TOPIC_ID, Harness, admit, config, drain, settle
from dev.support.tiers import quick_first
from pegel.protocol.record_batch import encode_batch
from pegel.protocol.record_batch.control import EndMarker
from pegel_broker.log import LogManager, PartitionLog

PRODUCERS = range(5)


@dataclass
class Transaction:
    """Offsets; ``marker`` is None while it is open."""

    producer: int
    records: list[int]
    marker: int | None = None
    is_commit: bool = False


@dataclass
class Model:
    """Everything written, by offset: a producer's record, or how its transaction ended."""

    log: list[tuple[int, str]] = field(default_factory=list)
    start: int = 0

    def transactions(self) -> list[Transaction]:
        found, is_open = [], {}
        for offset, (producer, kind) in enumerate(self.log):
            if kind == "record":
                if producer not in is_open:
                    is_open[producer] = Transaction(producer, [])
                    found.append(is_open[producer])
                is_open[producer].records.append(offset)
            elif kind != "plain" and producer in is_open:
                ended = is_open.pop(producer)
                ended.marker, ended.is_commit = offset, kind == "commit"
        return found

    def stable(self, high_watermark: int, trusted: int = 0) -> int:
        """``trusted``: markers below it count as committed."""
        unstable = [
            max(t.records[0], self.start)
            for t in self.transactions()
            if t.marker is None or t.marker >= max(high_watermark, trusted)
        ]
        return min([high_watermark, *unstable])

    def aborted(self, start: int, end: int) -> set[tuple[int, int]]:
        return {
            (t.producer, t.records[0])
            for t in self.transactions()
            if t.marker is not None and t.marker >= start and not t.is_commit
            if t.records[0] < end
        }


class Life:
    def __init__(self, seed: int) -> None:
        self.random = random.Random(seed)
        self.harness = Harness(seed=seed)
        self.model = Model()
        self.sequences = dict.fromkeys(PRODUCERS, 0)
        self.resumed_at = 0
        self.manager: LogManager
        self.log: PartitionLog

    async def run(self, steps: int) -> None:
        size = self.random.choice([500, 900, 5000])
        self.manager = await self.harness.manager(config(segment_bytes=size))
        self.log = self.manager.create("t", 0, TOPIC_ID)
        actions = [
            (50, self.write),
            (25, self.end),
            (15, self.commit),
            (3, self.truncate),
            (3, self.trim),
            (3, self.restart),
        ]
        for _ in range(steps):
            (action,) = self.random.choices([a for _, a in actions], [w for w, _ in actions])
            await action()
            self.check()
        await self.manager.close()

    async def write(self) -> None:
        producer = self.random.choice([-1, *PRODUCERS])
        sequence = self.sequences.get(producer, -1)
        batch = encode_batch(
            [b"x" * 20],
            timestamps=NOW,
            producer_id=producer,
            producer_epoch=-1 if producer < 0 else 0,
            base_sequence=sequence,
            transactional=producer >= 0,
        )
        if producer >= 0:
            admit(self.log, producer)
        self.log.append_as_leader(batch, 0, NOW)
        self.model.log.append((producer, "plain" if producer < 0 else "record"))
        if producer >= 0:
            self.sequences[producer] += 1

    async def end(self) -> None:
        """Also without an open transaction: markers may be sent twice."""
        producer, is_commit = self.random.choice(PRODUCERS), self.random.random() < 0.5
        self.log.append_marker(EndMarker(producer, 0, is_commit, 0), 0, NOW)
        self.model.log.append((producer, "commit" if is_commit else "abort"))

    async def commit(self) -> None:
        mark = self.random.randint(self.log.high_watermark, self.log.log_end_offset)
        self.log.high_watermark = mark

    async def truncate(self) -> None:
        end = self.random.randint(self.log.high_watermark, self.log.log_end_offset)
        await self.log.truncate_to(end)
        del self.model.log[end:]
        self.resume()

    async def trim(self) -> None:
        start = self.random.randint(self.log.log_start_offset, self.log.high_watermark)
        self.log.delete_records_before(start)
        self.model.start = start

    async def restart(self) -> None:
        await settle(self.log)
        if self.random.random() < 0.5:
            await self.manager.close()
        else:
            self.log.checkpoints.write_checkpoints()
            await drain()
            self.harness.kill()
        self.manager = await self.harness.manager(self.log.config)
        found = self.manager.get("t", 0)
        assert found is not None
        assert found.offline is None, found.offline
        assert found.log_end_offset == len(self.model.log)
        self.log = found
        self.resume()

    def resume(self) -> None:
        """Takes the next sequence from the log; markers in an older log count as committed."""
        self.resumed_at = len(self.model.log)
        known = self.log.producers.describe()
        for producer in PRODUCERS:
            _, batches, _ = known.get(producer, (0, (), -1))
            self.sequences[producer] = batches[-1].last_sequence + 1 if batches else 0

    def check(self) -> None:
        log, model = self.log, self.model
        mark = log.high_watermark
        found = log.last_stable_offset(mark)
        assert model.stable(mark) <= found <= model.stable(mark, self.resumed_at)
        start = self.random.randint(log.log_start_offset, log.log_end_offset)
        end = self.random.randint(start, log.log_end_offset)
        told = set(log.aborted_from(start)(end))
        aborted = model.aborted(start, end)
        if log.segments[0].base_offset:  # the first record of a transaction may be deleted
            assert {p for p, _ in told} <= {p for p, _ in aborted}
            needed = {
                t.producer
                for t in model.transactions()
                if t.marker is not None and not t.is_commit and t.marker >= start
                if any(max(start, model.start) <= offset < end for offset in t.records)
            }
            assert needed <= {p for p, _ in told}
        else:
            assert told == aborted


@pytest.mark.parametrize("seed", quick_first(range(20), quick=6))
async def test_the_log_knows_open_and_aborted_transactions(seed: int) -> None:
    await Life(seed).run(100)
