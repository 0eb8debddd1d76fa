"""Random histories of writes, backups, outages, damage and interrupted prunes.

A backup that succeeds restores whole, unless stored records have changed since the last `verify`.
A prune changes nothing that a kept backup restores, and leaves a backup that can be restored.
"""

from __future__ import annotations

from collections.abc import Iterator
from contextlib import contextmanager, suppress
from itertools import count
from random import Random

import pytest

from pegel_addons.backups.restoring.source import find_topics
from pegel_addons.backups.storage.contents import moments
from pegel_addons.backups.storage.format import BackupError, DamagedFileError
from pegel_addons.backups.upkeep.prune import prune
from pegel_addons.backups.upkeep.verify import verify
from tests.addons.backups.simulated import Site

STEPS = 80
# The offset and the bytes of each batch, by partition.
Logs = list[list[tuple[int, bytes]]]


class KilledError(Exception):
    """The command was killed."""


class MemoryStore:
    def __init__(self, files: dict[str, bytes]) -> None:
        self.files = files
        self.operations = count()
        self._limit: int | None = None

    @contextmanager
    def killed_after(self, operations: int | None) -> Iterator[None]:
        self.operations, self._limit = count(), operations
        try:
            with suppress(KilledError):
                yield
        finally:
            self._limit = None

    def names(self, folder: str) -> list[str]:
        return sorted(self.sizes(folder))

    def sizes(self, folder: str) -> dict[str, int]:
        return {name: len(data) for name, data in self.files.items() if name.startswith(folder)}

    def read(self, name: str, start: int = 0, size: int | None = None) -> bytes:
        if name not in self.files:
            raise BackupError(f"{name} does not exist")
        return self.files[name][start:][:size]

    def create(self, name: str, data) -> None:
        self._count()
        assert name not in self.files
        self.files[name] = b"".join(data)

    def remove(self, name: str) -> None:
        self._count()
        del self.files[name]

    def _count(self) -> None:
        """Only changes count: a kill at a read leaves the same files as one at the next change."""
        if self._limit is not None and next(self.operations) >= self._limit:
            raise KilledError


def logs_in(store: MemoryStore, until_ms: int | None = None) -> Logs | None:
    """What a restore reads, or None if it fails."""
    try:
        _, (topic,) = find_topics(store, until_ms, only=["t"])
        return [
            [(batch.header.base_offset, bytes(batch.data)) for batch in partition.batches()]
            for partition in topic.partitions
        ]
    except BackupError:
        return None


def restorable(store: MemoryStore) -> dict[int, Logs]:
    """The backups that can be restored, by their times."""
    data = {name: store.files[name] for name in store.names("data")}
    return {
        moment.taken_ms: logs
        for moment in moments(store)
        if (logs := logs_in(MemoryStore(data | {moment.path: store.files[moment.path]})))
    }


class History:
    def __init__(self, seed: int) -> None:
        self.random, self.store = Random(seed), MemoryStore({})
        self.site = Site(self.store)
        self.keys, self.starts = [b"old"], [0, 0]
        self.unread_damage: set[str] = set()

    async def run(self) -> None:
        await self.site.start()
        weights = {
            self.produce: 6,
            self.back_up: 6,
            self.expire: 3,
            self.prune: 4,
            self.harm: 2,
            self.verify: 1,
            self.outage: 0.3,
        }
        for step in self.random.choices(list(weights), list(weights.values()), k=STEPS):
            await step()
        await self.verify()
        self.move_damaged_moments_away()
        await self.site.back_up()
        assert await self.site.restored() == [self.keys[start:] for start in self.starts]

    @property
    def has_unread_damage(self) -> bool:
        return not self.unread_damage.isdisjoint(self.store.files)

    async def produce(self) -> None:
        self.keys.append(b"key-%03d" % len(self.keys))
        await self.site.write(self.keys[-1], 0, 1)

    async def expire(self) -> None:
        number = self.random.choice([0, 0, 0, 1])
        self.starts[number] = self.random.randrange(self.starts[number], len(self.keys))
        async with self.site.client() as client:
            await client.admin.delete_records({("t", number): self.starts[number]})

    async def outage(self) -> None:
        await self.site.fail()
        await self.harm()
        await self.back_up()
        await self.site.repair()
        async with self.site.client() as client:
            topic = await client.admin.describe_topic("t", offsets=True)
        assert self.starts == [partition.start_offset for partition in topic.partitions]

    async def back_up(self) -> None:
        has_moment = any(moments(self.store, on_damage=lambda _: None))
        with self.store.killed_after(self.random.choice([None] * 12 + [0, 1, 2, 3, 4])):
            try:
                done = await self.site.back_up(file_bytes=self.random.choice([1, 9999, 9999]))
            except DamagedFileError:
                assert self.has_unread_damage
                return
            if (logs := logs_in(self.store)) is None:
                assert self.has_unread_damage
                return
            for number, extent in enumerate(done.moment.topics[0].partitions):
                if ("t", number) not in done.unavailable:
                    assert (extent.start, extent.end) == (self.starts[number], len(self.keys))
                # If no moment can be read, an unavailable partition's extent may include offsets
                # that were deleted before any backup could copy them.
                offsets = [offset for offset, _ in logs[number]]
                start = extent.start if has_moment else self.starts[number]
                span = range(extent.start, extent.end)
                assert offsets == [one for one in span if one >= start or one in offsets]
                assert all(self.keys[offset] in data for offset, data in logs[number])

    async def harm(self) -> None:
        if not self.store.files:
            return
        names = list(self.store.files)  # oldest first
        name = self.random.choice(self.random.choice([names, names[-3:]]))
        data = bytearray(self.store.files[name])
        how = self.random.choice(["lose", "truncate", "flip", "flip"])
        if how == "lose" or not data:
            del self.store.files[name]
            if name.endswith(".damaged"):
                self.unread_damage.add(name.replace(".damaged", ".batches"))
            return
        at = self.random.randrange(len(data))
        if how == "truncate":
            del data[at:]
        elif not data[:at].endswith((b'"format":', b'"format": ')):  # or it is of a later release
            data[at] ^= 1 << self.random.randrange(8)
            if name.endswith(".batches"):
                self.unread_damage.add(name)
        self.store.files[name] = bytes(data)

    async def verify(self) -> None:
        if verify(self.store).is_last_sound:
            assert logs_in(self.store)
        self.unread_damage.clear()

    async def prune(self) -> None:
        """Check an interruption at every change, and go on from one of them or from the end."""
        self.move_damaged_moments_away()
        times = [moment.taken_ms for moment in moments(self.store)]
        before_ms = self.random.choice(times[:3] or [0])
        before = restorable(self.store)
        to_keep = {time for time in before if time >= before_ms}
        if before and not self.has_unread_damage:
            to_keep.add(max(before))
            assert logs_in(self.store, until_ms=max(before))
        outcomes, is_finished = [], False
        while not is_finished:
            store = MemoryStore(dict(self.store.files))
            with store.killed_after(len(outcomes)):
                prune(store, before_ms, execute=True)
                is_finished = True
            after = restorable(store)
            assert [time for time in to_keep if after.get(time) != before[time]] == []
            outcomes.append(store.files)
        self.store.files = self.random.choice(outcomes[-4:] + outcomes)

    def move_damaged_moments_away(self) -> None:
        """Follow the advice with which `prune` refuses a damaged moment."""
        list(moments(self.store, on_damage=lambda error: self.store.remove(error.path)))


@pytest.mark.ci
@pytest.mark.parametrize("seed", range(6))
def test_backups_restore_whole_and_prunes_keep_them(seed: int) -> None:
    history = History(seed)
    history.site.world.run(history.run())
