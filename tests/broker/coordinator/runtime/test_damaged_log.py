"""A replica whose coordinator log is damaged goes offline, so that another one takes over."""

from types import SimpleNamespace

import pytest

from dev.support.logs import NOW, TOPIC_ID, Harness, config, reopen
from pegel.protocol.record_batch.encode import encode_batch
from pegel_broker.coordinator.runtime.replica_log import LocalReplicaLog
from pegel_broker.coordinator.runtime.standby import Standby
from pegel_broker.log import CorruptLogError


async def test_a_wrong_checksum_takes_the_replica_offline():
    harness = Harness()
    manager = await harness.manager(config())
    batch = encode_batch([b"value"], keys=[b"key"], timestamps=NOW)
    manager.create("t", 0, TOPIC_ID).append_as_leader(batch, 0, NOW)
    await manager.close()
    _, log = await reopen(harness.disk)
    local = LocalReplicaLog(SimpleNamespace(log=log, core=SimpleNamespace(high_watermark=1)))
    assert await local.read(0, 1000) == ([batch], 1)

    harness.disk.files[log.segments[0].path()].data[-2] ^= 1
    with pytest.raises(CorruptLogError):
        await Standby(local, harness.world.clock, object).step(1)
    assert log.segments[0].path() in log.offline
