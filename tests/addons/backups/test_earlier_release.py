"""Today's commands and those of an earlier release work on the same backups."""

from __future__ import annotations

import asyncio
import sys
from pathlib import Path
from random import Random

import pytest

from pegel_addons.backups.storage.stores import DirectoryStore
from pegel_addons.backups.upkeep.prune import prune
from pegel_bench.chaos.releases import COMMITS, Release, missing
from tests.addons.backups.cluster import (
    InterruptedStore,
    back_up,
    new_cluster,
    records_of,
    restored,
)

# The last release that neither rewrote data files nor checked for lost ones.
COMMIT = COMMITS["0.4.0.dev1"]
PROGRAM = """
import sys
from pegel_tools.addons.backups import command
assert command.__file__.startswith(sys.argv[1])
command.backup(sys.argv[2:])
"""


@pytest.mark.long
@pytest.mark.skipif(bool(missing(COMMIT)), reason="needs the project's history")
async def test_each_release_restores_and_continues_the_backups_of_the_other(tmp_path: Path) -> None:
    place, release = tmp_path / "backup", Release(COMMIT, tmp_path / "release")

    async def run_old(command: str, client) -> None:
        (broker,) = (await client.admin.describe_cluster()).brokers
        words = [command, place, f"-b{broker.host}:{broker.port}", "--timeout=120"]
        process = await asyncio.create_subprocess_exec(
            sys.executable, "-c", PROGRAM, tmp_path, *words, env=release.environment()
        )
        assert await process.wait() == 0

    async def write(hour: int) -> None:
        await client.send("readings", Random(hour).randbytes(10_000))
        await client.admin.delete_records({("readings", 0): hour})
        await client.send("settings", b"%d" % hour, key=b"pump", partition=hour % 2)

    async with new_cluster() as client:
        await client.create_topic("readings", partitions=1)
        await client.create_topic("settings", partitions=2)
        for hour in range(3):
            await write(hour)
            await run_old("create", client)
        store = DirectoryStore(str(place))
        assert await restored(store) == await records_of(client)

        await write(3)
        assert (await back_up(client, place)).again == {}
        with pytest.raises(InterruptedError):  # the rewritten records are now in two files
            prune(InterruptedStore(place, changes=5), 2**60, execute=True)
        assert prune(store, 2**60, execute=True)[1] > 30_000
        assert await restored(store) == await records_of(client)
        async with new_cluster() as other:
            await run_old("restore", other)
            assert await records_of(other) == await records_of(client)

        await write(4)
        await run_old("create", client)
        assert await restored(store) == await records_of(client)
