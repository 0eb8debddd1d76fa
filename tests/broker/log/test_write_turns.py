"""A write for very many logs is divided, so that no turn has to acknowledge all of them."""

from __future__ import annotations

import pytest

from dev.support.logs import TOPIC_ID, Harness, batch, config, settle
from pegel_broker.log.directory import log_directory


@pytest.mark.interpreted
async def test_logs_that_were_left_out_come_before_a_busy_one(monkeypatch):
    manager = await Harness().manager(config())
    logs = [manager.create("t", number, TOPIC_ID) for number in range(7)]
    for log in logs:
        log.append_as_follower(batch())
        await settle(log)
    writes, tell = [], log_directory.LogDirectory._tell_written

    def told(directory, batches, *times):
        if not writes:
            logs[0].append_as_follower(batch(base_offset=2))
        writes.append([one.log._state.partition for one in batches])
        tell(directory, batches, *times)

    monkeypatch.setattr(log_directory, "LOGS_PER_WRITE", 3)
    monkeypatch.setattr(log_directory.LogDirectory, "_tell_written", told)
    for log in logs:
        log.append_as_follower(batch(base_offset=1))
    for log in reversed(logs):
        await settle(log)
    assert writes == [[0, 1, 2], [3, 4, 5], [6, 0]]
    assert [log.state.durability.written_offset for log in logs] == [3, 2, 2, 2, 2, 2, 2]
