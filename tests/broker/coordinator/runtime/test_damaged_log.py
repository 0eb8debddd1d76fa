"""A replica whose coordinator log is damaged goes offline, so that another one takes over."""

from types import SimpleNamespace

import pytest

from dev.support.logs import NOW, TOPIC_ID, Harness, config, settle
from pegel.protocol.record_batch.compression import CorruptBatchError
from pegel.protocol.record_batch.encode import encode_batch
from pegel_broker.coordinator.runtime.replica_log import LocalReplicaLog
from pegel_broker.coordinator.runtime.standby import Standby


async def test_only_a_wrong_checksum_takes_the_replica_offline(monkeypatch):
    harness = Harness()
    log = (await harness.manager(config())).create("t", 0, TOPIC_ID)
    batch = encode_batch([b"value"], keys=[b"key"], timestamps=NOW)
    log.append_as_leader(batch, 0, NOW)
    await settle(log)
    local = LocalReplicaLog(SimpleNamespace(log=log, core=SimpleNamespace(high_watermark=1)))
    assert not local.fail_if_damaged([memoryview(batch)])
    assert log.offline is None

    async def read_damaged(_offset, _max_bytes):
        return [memoryview(bytes(batch).replace(b"value", b"valve"))], 1

    monkeypatch.setattr(local, "read", read_damaged)
    with pytest.raises(CorruptBatchError):
        await Standby(local, harness.world.clock, object).step(1)
    assert "the checksum of the batch at offset 0 is wrong" in log.offline
