"""Figures that a quota has limited say so."""

import json

import pytest

from dev.support.fake_broker import FakeCluster
from pegel.protocol.api_keys import ApiKey
from pegel_bench.run.bench import QUOTA_NOTE
from tests.bench.running import bench, finished

pytestmark = [pytest.mark.ci, pytest.mark.process]


def throttle(broker, message, version):
    response = broker.answer(message, version)
    response.throttle_time_ms = 1
    return response


@pytest.mark.parametrize("is_throttled", [False, True])
async def test_a_throttled_load_is_noted_and_measured_again_after_a_wait(is_throttled):
    async with FakeCluster() as cluster:
        cluster.script(ApiKey.PRODUCE, *[throttle] * (1000 * is_throttled))
        load = "--acks", "1", "--rate", "50", "--mode", "open", "--seconds", "0.2", "--warm-up", "0"
        code, out, err = await finished(
            await bench("latency", "-b", cluster.bootstrap, *load, "--json")
        )
    assert code == 0, err
    (row,) = json.loads(out)["rows"]
    assert (QUOTA_NOTE in row["notes"]) == is_throttled
    assert ("for the quota to recover" in err) == is_throttled
