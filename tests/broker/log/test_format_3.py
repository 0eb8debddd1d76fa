"""The previous release opens a log that was killed between two saves, and the other way round."""

from __future__ import annotations

import os
import subprocess
import sys

import pytest

from pegel_bench.chaos.releases import RELEASES, Release, missing

# Runs in both releases: prints what the log knows, appends to it, prints that again, and is killed.
# Its appends are too large for the journal, which the earlier release would refuse.
PROGRAM = """
import asyncio, os, sys, uuid
from pegel.protocol.record_batch.control import EndMarker
from pegel.protocol.record_batch.encode import encode_batch
from pegel_broker.log import LogManager
from pegel_broker.node.run import real_world

def show(log):
    state = log.state
    print(log.offline, log.log_end_offset, log.producers.describe(), state.aborted.hex(),
          log.epochs.entries(), log.segments[-1].max_timestamp, flush=True)

async def main(path, first):
    manager = LogManager(real_world(), [path])
    await manager.start("cluster", 1)
    log = manager.create("t", 0, uuid.UUID(int=1))
    show(log)
    for number in range(first, first + 60):
        producer, sequence = number % 3, number // 3
        asked = log.producers.begin_verification(producer, 0, sequence, 0, has_own_epoch=False)
        if asked is not None:
            asked.grant(0)
        batch = encode_batch([b"x" * 5000], timestamps=1000 + number, producer_id=producer,
                             producer_epoch=0, base_sequence=sequence, transactional=True)
        log.append_as_leader(batch, number // 5, 1000)
        if number % 4 == 0:
            log.append_marker(EndMarker(producer, 0, False, 0), number // 5, 1000)
        if number % 25 == 24 and hasattr(log._writer, "saver"):
            log._writer.saver.save()
    await log.flush()
    written = asyncio.get_running_loop().create_future()
    log.checkpoints.write_checkpoints(written.set_result)
    await written
    show(log)
    os._exit(0)

asyncio.run(main(sys.argv[1], int(sys.argv[2])))
"""


@pytest.mark.long
def test_both_releases_know_the_same_after_the_other_was_killed(tmp_path):
    commit = RELEASES["format-3"]
    if reason := missing(commit):
        pytest.skip(reason)
    previous = Release(commit, tmp_path / "release").environment()
    left = None
    for turn, environment in enumerate((os.environ, previous, os.environ, previous)):
        command = [sys.executable, "-c", PROGRAM, str(tmp_path / "log"), str(60 * turn)]
        done = subprocess.run(command, env=environment, capture_output=True, text=True, check=False)
        assert done.returncode == 0, done.stderr
        found, next_left = done.stdout.splitlines()
        assert found.startswith("None "), "the log is online"
        assert left in (None, found)
        left = next_left
    assert len(list((tmp_path / "log" / "t-0").glob("*.snapshot"))) >= 1
