"""How a coordinator reads its partition."""

from __future__ import annotations

import errno
from types import SimpleNamespace
from typing import Any

import pytest

from dev.support.logs import TOPIC_ID, Harness, batch, config, settle
from dev.support.replicas import Replicas
from pegel.protocol.errors import ErrorCode
from pegel_broker.coordinator.runtime import replica_log


async def test_a_read_that_fails_temporarily_is_retried(monkeypatch) -> None:  # type: ignore[no-untyped-def]
    """Otherwise the partition has no coordinator until another broker leads."""
    monkeypatch.setattr(replica_log, "READ_RETRY", 0.001)

    async with Replicas(1) as replicas:
        replicas.create(1)
        replicas.tell()
        await replicas.produce(1, b"a")
        member = replicas.members[1]
        member.log._tail.clear()
        failed = []

        def fault(call: str, path: str) -> None:
            if call == "open" and path.endswith(".log") and len(failed) < 3:
                failed.append(path)
                raise OSError(errno.EMFILE, "Too many open files", path)

        member.disk.fault = fault
        log = replica_log.ReplicaLog(member.manager, member.replica())
        pieces, offset = await log.read(0, 1000)
        assert (len(pieces), offset, len(failed)) == (1, 1, 3)


@pytest.mark.parametrize(("leaders", "stays"), [((1,), True), ((2, 1), False), ((2,), False)])
async def test_a_log_stays_valid_only_if_nobody_else_has_led(
    leaders: tuple[int], stays: bool
) -> None:
    async with Replicas(2) as replicas:
        replicas.create(1, 2)
        replicas.tell()
        await replicas.produce(1, b"a")
        member = replicas.members[1]
        log = replica_log.ReplicaLog(member.manager, member.replica())
        for leader in leaders:
            replicas.elect(leader)
        replicas.tell()
        log.follow_epoch()
        assert (log.may_act, log.epoch, log.epoch_start_offset) == (stays, 0, 0)
        error, _ = log.append(bytearray(batch()))
        assert error is (ErrorCode.NONE if stays else ErrorCode.NOT_LEADER_OR_FOLLOWER)


async def test_a_read_passes_a_high_watermark_among_offsets_that_compaction_has_removed() -> None:
    """A broker that was killed starts with an older one; its standby gave up for a minute."""
    manager = await Harness().manager(config(cleanup_policy="compact"))
    log = manager.create("t", 0, TOPIC_ID)
    await settle(log)
    for offset in (0, 8):
        log.append_as_follower(batch(base_offset=offset))
    await settle(log)
    log._tail.clear()
    replica: Any = SimpleNamespace(log=log, core=SimpleNamespace(high_watermark=5))
    local = replica_log.LocalReplicaLog(replica)
    assert await local.read(1, 1000) == ([], 5)
    replica.core.high_watermark = 9
    pieces, offset = await local.read(5, 1000)
    assert (len(pieces), offset) == (1, 9)
    await manager.close()
