"""Three replicas of a compacted partition with a random history, and consumers that read them.

Each replica has its own disk, segments and compaction passes. Everything written is kept in a plain
list, which determines what a consumer has to find.
"""

from __future__ import annotations

import asyncio
import random
from dataclasses import dataclass, field

from dev.support.logs import (
    NOW,
    PATH,
    TOPIC_ID,
    FixedClock,
    Harness,
    admit,
    config,
    drain,
    read,
    read_all,
    settle,
)
from pegel.protocol.record_batch.batch import iter_batches, set_base_offset, set_leader_epoch
from pegel.protocol.record_batch.compression import Codec
from pegel.protocol.record_batch.control import EndMarker, encode_marker
from pegel.protocol.record_batch.decode import decode_batch
from pegel.protocol.record_batch.encode import encode_batch
from pegel_broker.log import LogManager, PartitionLog
from pegel_broker.log.compaction.cleaner import Cleaner

KEYS = [b"key-%d" % n for n in range(7)]
RETENTION_MS = 1_000
SETTINGS = config(
    {
        "cleanup.policy": "compact",
        "segment.bytes": 500,
        "index.interval.bytes": 100,
        "min.cleanable.dirty.ratio": 0,
        "delete.retention.ms": RETENTION_MS,
    }
)
Table = dict[bytes, bytes]


class SteadyClock(FixedClock):
    """Time passes only in the steps of the history."""

    def monotonic(self) -> float:
        return 0.0


@dataclass
class Written:
    """One record, or a transaction marker (``key`` is None, ``value`` tells how it ended)."""

    offset: int
    key: bytes | None
    value: bytes | None
    producer: int = -1
    transactional: bool = False
    epoch: int = -1


def table_of(records: list[Written]) -> Table:
    """The newest value of each key for a read_committed consumer, after ``records``."""
    found: dict[bytes, tuple[int, bytes | None]] = {}
    waiting: dict[int, list[Written]] = {}

    def take(record: Written) -> None:
        assert record.key is not None
        if record.offset > found.get(record.key, (-1, None))[0]:
            found[record.key] = record.offset, record.value

    for record in records:
        if record.key is None:
            ended = waiting.pop(record.producer, [])
            for one in ended if record.value == b"commit" else []:
                take(one)
        elif record.transactional:
            waiting.setdefault(record.producer, []).append(record)
        else:
            take(record)
    return {key: value for key, (_, value) in found.items() if value is not None}


def marker(offset: int, epoch: int, producer: int, *, commit: bool) -> bytearray:
    """The control batch that ends a transaction."""
    batch = encode_marker(EndMarker(producer, 0, commit, 0), NOW)
    set_base_offset(batch, 0, offset)
    set_leader_epoch(batch, 0, epoch)
    return batch


def records_of(data: bytes) -> list[Written]:
    """All records in some batches."""
    found = []
    for position, header in iter_batches(data):
        columns = decode_batch(data, position)
        for offset, key, value in zip(columns.offsets, columns.keys, columns.values, strict=True):
            if header.is_control:
                how = b"commit" if key == b"\0\0\0\1" else b"abort"
                found.append(Written(offset, None, how, header.producer_id))
            else:
                one = Written(offset, key, value, header.producer_id, header.is_transactional)
                found.append(one)
    return found


@dataclass
class Reader:
    """Reads one replica from ``position`` on; it must reach the end within the tombstone
    retention."""

    since_ms: int
    position: int = 0
    records: list[Written] = field(default_factory=list)


class Replica:
    """One log, and what its broker does with it."""

    def __init__(self, clock: FixedClock, table_bytes: int) -> None:
        self.harness = Harness(clock=clock)
        self.table_bytes = table_bytes
        self.all_in_sync = True
        self.reader = Reader(clock.now_ms)
        self.manager: LogManager
        self.log: PartitionLog
        self.cleaner: Cleaner

    async def start(self, *, page_cache_lost: bool = False) -> None:
        self.manager = await self.harness.manager(SETTINGS, page_cache_lost=page_cache_lost)
        self.log = self.manager.create("t", 0, TOPIC_ID)
        self.cleaner = Cleaner(
            self.harness.world,
            self.manager,
            lambda *_: self.all_in_sync,
            table_bytes=lambda: self.table_bytes,
        )
        await settle(self.log)
        assert self.log.offline is None, self.log.offline

    async def crash(self, how: str, r: random.Random) -> None:
        """Kills the process, whatever it is doing, and starts the next one."""
        if how == "stop":
            await self.manager.close()
        elif how == "kill":
            self.harness.kill()
        else:
            self.harness.lose_power(r.randrange(2**32))
        disk = self.harness.disk
        if r.random() < 0.3:  # producers are known from the batches alone
            for name in disk.list_directory(f"{PATH}/t-0") if disk.exists(f"{PATH}/t-0") else ():
                if name.endswith(".snapshot"):
                    disk.remove(f"{PATH}/t-0/{name}")
        await self.start(page_cache_lost=how == "power")


class History:
    """``step`` does something at random and checks the invariants."""

    def __init__(self, seed: int) -> None:
        self.random = random.Random(seed)
        self.clock = SteadyClock()
        self.replicas = [
            Replica(self.clock, self.random.choice([60, 120, 4_000])) for _ in range(3)
        ]
        self.in_sync = {0, 1, 2}
        self.away: set[int] = set()
        self.leader = 0
        self.epoch = self.epoch_start = 0
        self.fetched: dict[int, int] = {}  # what each follower has by this leader's knowledge
        self.ever: list[Written] = []
        self.written: list[Written] = []  # what the leader has of it, or had before a pass
        self.batches: list[tuple[int, int, int, int]] = []  # producer, last offset, sequence, epoch
        self.open: set[int] = set()  # producers in a transaction
        self.committed = 0
        self.count = 0

    async def run(self, steps: int) -> None:
        for replica in self.replicas:
            await replica.start()
        self.replicas[0].log.assign_epoch(0)
        actions = [
            (30, self.write),
            (6, self.end_transaction),
            (30, self.fetch),
            (15, self.compact),
            (5, self.compact_and_crash),
            (8, self.pass_time),
            (4, self.leave),
            (4, self.elect),
            (3, self.come_back),
            (4, self.crash),
            (15, self.read_on),
            (1, self.replace),
        ]
        weights = [weight for weight, _ in actions]
        for _ in range(steps):
            (_, action) = self.random.choices(actions, weights)[0]
            await action()
        for _ in range(3):  # until the last tombstones are gone as well
            await self.catch_up()
            self.clock.now_ms += 2 * RETENTION_MS
            for _ in range(6):
                await self.write()
        for replica in self.replicas:
            await replica.manager.close()

    async def catch_up(self) -> None:
        """Everything written is on every replica, and compacted."""
        for number in range(3):
            while number != self.leader and not await self.copy(number, 1 << 20):
                pass
        self.advance()
        for number, replica in enumerate(self.replicas):
            if number != self.leader:
                await self.copy(number, 1)  # it learns the high watermark
            await drain(30)
            clean = replica.log.cleaned_offset
            while await replica.cleaner.clean_dirtiest():
                pass
            await self.check(replica)
            if replica.log.cleaned_offset > clean:
                await self.check_tombstones(replica, clean)

    # --- what happens ---

    @property
    def led(self) -> PartitionLog:
        return self.replicas[self.leader].log

    async def write(self) -> None:
        r, log = self.random, self.led
        producer = r.choice([-1, -1, 1, 2, 3, 4])
        transactional = producer >= 3
        known = log.producers.describe().get(producer)
        sequence = -1 if producer < 0 else 0
        if known is not None and known[1]:
            sequence = known[1][-1].last_sequence + 1
        records = []
        for _ in range(r.randint(1, 3)):
            self.count += 1
            value = None if r.random() < 0.3 else b"value-%d" % self.count
            records.append((r.choice(KEYS), value))
        batch = encode_batch(
            [value for _, value in records],
            keys=[key for key, _ in records],
            timestamps=self.clock.now_ms,
            codec=r.choice([Codec.NONE, Codec.NONE, Codec.GZIP]),
            producer_id=producer,
            producer_epoch=0 if producer >= 0 else -1,
            base_sequence=sequence,
            transactional=transactional,
        )
        if transactional:
            admit(log, producer)
        done = log.append_as_leader(batch, self.epoch, self.clock.now_ms)
        if transactional:
            self.open.add(producer)
        for number, (key, value) in enumerate(records):
            offset = done.first_offset + number
            self.note(Written(offset, key, value, producer, transactional, self.epoch))
        if producer >= 0:
            last = sequence + len(records) - 1
            self.batches.append((producer, done.last_offset, last, self.epoch))
        await settle(log)
        self.advance()

    def note(self, record: Written) -> None:
        self.ever.append(record)
        self.written.append(record)

    async def end_transaction(self) -> None:
        if not self.open:
            return
        producer = self.random.choice(sorted(self.open))
        self.open.remove(producer)
        commit = self.random.random() < 0.6
        offset = self.led.log_end_offset
        self.led.append_as_follower(marker(offset, self.epoch, producer, commit=commit))
        how = b"commit" if commit else b"abort"
        self.note(Written(offset, None, how, producer, epoch=self.epoch))
        await settle(self.led)
        self.advance()

    async def fetch(self) -> None:
        here = [n for n in range(3) if n != self.leader and n not in self.away]
        if here:
            await self.copy(self.random.choice(here), self.random.choice([100, 1_000]))
            self.advance()

    async def copy(self, number: int, size: int) -> bool:
        """A follower's next fetch; returns whether it now has everything that its leader has."""
        leader, log = self.led, self.replicas[number].log
        if log.log_end_offset and log.latest_epoch >= 0:
            epoch, end = leader.end_offset_for_epoch(log.latest_epoch)
            assert epoch >= 0, "the leader does not know its epoch"
            if epoch < log.latest_epoch or end < log.log_end_offset:
                _, own_end = log.end_offset_for_epoch(epoch)
                await log.truncate_to(min(end, own_end if own_end >= 0 else end))
                return False
        if log.log_end_offset < leader.log_end_offset:
            got = await read(leader, log.log_end_offset, size)
            log.append_as_follower(b"".join(bytes(piece) for piece in got.records))
            await settle(log)
        self.fetched[number] = log.log_end_offset
        log.high_watermark = max(log.high_watermark, min(leader.high_watermark, log.log_end_offset))
        if log.log_end_offset >= max(leader.high_watermark, self.epoch_start):
            self.in_sync.add(number)
        return log.log_end_offset == leader.log_end_offset

    def advance(self) -> None:
        """Advances the high watermark, and what everybody knows about the replicas."""
        ends = [self.fetched.get(n, -1) for n in self.in_sync if n != self.leader]
        committed = min([self.led.log_end_offset, *ends])
        self.led.high_watermark = max(self.led.high_watermark, committed)
        self.committed = max(self.committed, self.led.high_watermark)
        for replica in self.replicas:
            replica.all_in_sync = len(self.in_sync) == 3

    async def compact(self) -> None:
        replica = self.random.choice(self.replicas)
        await drain(30)
        before, cleaned = replica.log.cleaned_offset, await replica.cleaner.clean_dirtiest()
        await self.check(replica)
        if cleaned and replica.log.cleaned_offset == replica.log.segments[-1].base_offset:
            await self.check_tombstones(replica, before)

    async def compact_and_crash(self) -> None:
        number = self.random.randrange(3)
        replica = self.replicas[number]
        await drain(30)
        cleaning = asyncio.ensure_future(replica.cleaner.clean_dirtiest())
        await drain(self.random.randrange(40))
        await self.restart(number, cleaning)
        await self.check(replica)

    async def crash(self) -> None:
        number = self.random.randrange(3)
        await drain(self.random.choice([0, 50]))
        await self.restart(number)
        await self.check(self.replicas[number])

    async def restart(self, number: int, cleaning: asyncio.Future[bool] | None = None) -> None:
        how = self.random.choice(["kill", "stop", "power"])
        if how == "power" and number == self.leader:
            how = "kill"
        if how == "power":
            self.in_sync.discard(number)
            self.advance()
        replica = self.replicas[number]
        if how != "stop":
            replica.harness.queues.drop()
        if cleaning is not None:
            cleaning.cancel()
            await asyncio.gather(cleaning, return_exceptions=True)
        await replica.crash(how, self.random)
        if replica.reader.position > replica.log.high_watermark:
            replica.reader = Reader(self.clock.now_ms)
        if number == self.leader:
            await self.elect()

    async def pass_time(self) -> None:
        self.clock.now_ms += self.random.choice([10, RETENTION_MS // 2, 2 * RETENTION_MS])

    async def leave(self) -> None:
        """A follower is cut off for a while."""
        number = self.random.choice([n for n in range(3) if n != self.leader])
        self.away.add(number)
        self.in_sync.discard(number)
        self.advance()

    async def come_back(self) -> None:
        self.away.clear()

    async def elect(self) -> None:
        """Elects another leader; the previous one may have records that nobody else has."""
        self.leader = self.random.choice(sorted(self.in_sync))
        self.epoch += 1
        log = self.led
        log.assign_epoch(self.epoch)
        self.epoch_start = log.log_end_offset
        self.fetched.clear()
        self.written = sorted(
            (record for record in self.ever if self.has(record.offset, record.epoch)),
            key=lambda record: record.offset,
        )
        ended = {r.producer: r.offset for r in self.written if r.key is None}
        self.open = {
            r.producer
            for r in self.written
            if r.transactional and r.offset > ended.get(r.producer, -1)
        }
        self.advance()

    def has(self, offset: int, epoch: int) -> bool:
        """Returns whether the leader's log has the record of that offset and epoch."""
        return offset < self.led.log_end_offset and self.led.epoch_for_offset(offset) == epoch

    async def replace(self) -> None:
        """Creates a replica anew, from the others' records."""
        number = self.random.choice([n for n in range(3) if n != self.leader])
        await self.replicas[number].manager.close()
        self.replicas[number] = fresh = Replica(self.clock, self.replicas[number].table_bytes)
        self.in_sync.discard(number)
        self.advance()
        await fresh.start()

    # --- what has to hold ---

    async def read_on(self) -> None:
        """A consumer that always reads within the retention has the right table at the end."""
        replica = self.random.choice(self.replicas)
        reader, log = replica.reader, replica.log
        if self.clock.now_ms - reader.since_ms >= RETENTION_MS:
            reader = replica.reader = Reader(self.clock.now_ms)
        for _ in range(self.random.choice([1, 3, 1_000])):
            if reader.position >= log.high_watermark:
                break
            got = await read(log, reader.position, 1, limit_offset=log.high_watermark)
            found = records_of(b"".join(bytes(piece) for piece in got.records))
            reader.records += [r for r in found if r.offset >= reader.position]
            reader.position = got.next_offset
        else:
            return
        self.check_table(reader.records, reader.position, "a reader")
        reader.since_ms = self.clock.now_ms

    async def check(self, replica: Replica) -> None:
        log = replica.log
        assert log.offline is None, log.offline
        found = [r for r in records_of(await read_all(log)) if r.offset < log.high_watermark]
        self.check_table(found, log.high_watermark, "the log")
        if log.high_watermark < self.committed:
            return
        last = {
            producer: (offset, sequence)
            for producer, offset, sequence, epoch in sorted(self.batches, key=lambda b: b[1])
            if offset < log.high_watermark and self.has(offset, epoch)
        }
        known = {
            producer: max((b.last_offset, b.last_sequence) for b in batches)
            for producer, (_, batches, _) in log.producers.describe().items()
            if batches
        }
        for producer, batch in last.items():  # or it is known by one that is not committed
            newest = known.get(producer, (-1, -1))
            assert newest == batch or newest[0] > batch[0], f"producer {producer} was forgotten"

    def check_table(self, found: list[Written], end: int, whose: str) -> None:
        if end < self.committed:
            return  # a copy of what is compacted is whole at its end
        expected = table_of([record for record in self.written if record.offset < end])
        assert table_of(found) == expected, f"{whose} up to {end}"

    async def check_tombstones(self, replica: Replica, clean_before: int) -> None:
        """None remains that was due for removal in a pass that has just covered the whole log."""
        if not replica.all_in_sync:
            return
        data = await read_all(replica.log)
        for position, header in iter_batches(data):
            if header.next_offset > clean_before or header.is_transactional:
                continue
            values = decode_batch(data, position).values
            if header.has_delete_horizon and header.base_timestamp <= self.clock.now_ms:
                assert None not in values, f"a tombstone at {header.base_offset} is left"
            assert None not in values or header.has_delete_horizon
