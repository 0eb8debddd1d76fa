"""Crash points of work that several logs do together: appends, rolls, truncations and the stop.

The syncs of a round end in a random order, and the power fails between any two.
"""

from __future__ import annotations

import asyncio
import errno
import itertools
from contextlib import suppress
from functools import partial
from random import Random

from dev.campaigns.crash_points.tally import POINTS, Tally, require
from dev.support.logs import NOW, TOPIC_ID, Harness, Listening, batch, config, drain, read_all
from pegel_broker.log import LogManager, PartitionLog
from pegel_broker.log.errors import LogError

SYNCED, UNSYNCED = "synced", "unsynced"
_SETTINGS = {"segment_bytes": 400, "index_interval_bytes": 100}
_CONFIGS = {SYNCED: config(**_SETTINGS), UNSYNCED: config(write_caching=True, **_SETTINGS)}
_PARTITIONS, _RECORDS, _TRUNCATED_AT = 2, 9, 3


def crash_between_syncs(stride: int = 1) -> Tally:
    """The host dies before each disk call."""

    async def main() -> Tally:
        tally = Tally("several logs, a power failure at each disk call")
        for stop in itertools.count(0, stride):
            history = _History(stop)
            if not await history.crashes():
                break
            history.harness.lose_power(stop if stop % 2 else None)
            if POINTS.wanted(where := f"power at {stop}"):
                tally.take(await history.check(where))
        return tally

    return asyncio.run(main())


class _History:
    """Runs until the disk call with the number ``stop``, which fails, like all later ones."""

    def __init__(self, stop: int) -> None:
        self.harness = Harness()
        self.harness.disk.random = Random(stop)
        self._calls_left = stop
        self._acknowledged: dict[tuple[str, int], int] = {}

    def _count(self, _call: str, path: str) -> None:
        self._calls_left -= 1
        if self._calls_left < 0:
            raise OSError(errno.EIO, "the crash", path)

    def _acknowledge(self, log: PartitionLog) -> None:
        if log.state.truncation is None:
            self._acknowledged[log.topic, log.partition] = log.stored_offset

    async def crashes(self) -> bool:
        manager = await self.harness.manager()
        self.harness.disk.fault = self._count
        with suppress(LogError):
            await self._write_and_stop(manager)
        return self._calls_left < 0

    async def _write_and_stop(self, manager: LogManager) -> None:
        keys = itertools.product(_CONFIGS, range(_PARTITIONS))
        logs = [manager.create(topic, number, TOPIC_ID, _CONFIGS[topic]) for topic, number in keys]
        for epoch in (1, 2):
            for log in logs:
                log.listen(Listening(stored=partial(self._acknowledge, log)))
            for offset in range(logs[0].log_end_offset, _RECORDS):
                for log in logs:
                    log.append_as_leader(batch(producer=(7, 0, offset)), epoch, NOW)
                await drain(3)  # The next appends overlap the syncs of these.
            await drain(50)
            if epoch == 1 and logs[0].offline is None:
                self._acknowledged = dict.fromkeys(self._acknowledged, _TRUNCATED_AT)
                await asyncio.gather(*(log.truncate_to(_TRUNCATED_AT) for log in logs))
        await manager.close()

    async def check(self, where: str) -> str:
        manager = await Harness(disk=self.harness.disk).manager(page_cache_lost=True)
        for log in manager.logs():
            require(log.offline is None, f"{where}: refused: {log.offline}")
            size = len(await read_all(log))
            require(size == log.log_end_offset * len(batch()), f"{where}: {log.folder} has a gap")
            is_saved = log.state.segments.saved_up_to(_RECORDS) == _RECORDS
            require(is_saved or not manager.was_clean, f"{where}: clean, but a log is not saved")
        for key, offset in self._acknowledged.items():
            found = manager.get(*key)
            end = 0 if found is None else found.log_end_offset
            if key[0] == SYNCED or manager.was_clean:
                require(end >= offset, f"{where}: {key} ends at {end} of {offset}")
        manager.directories[0].fail("the end")
        return "clean" if manager.was_clean else "recovered"
