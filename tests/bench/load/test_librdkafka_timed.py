"""librdkafka's requests are timed, in each mode, and its records are checked."""

import json

import pytest

from pegel.testing import LocalCluster
from tests.bench.running import bench, finished

pytest.importorskip("confluent_kafka")
pytestmark = [pytest.mark.ci, pytest.mark.process]


@pytest.fixture(scope="module")
def bootstrap():
    with LocalCluster(1) as cluster:
        yield cluster.bootstrap


async def measured(bootstrap, options):
    line = f"latency --client librdkafka -b {bootstrap} --json --warm-up 0.1 {options}"
    code, out, _ = await finished(await bench(*line.split()))
    return code, json.loads(out)["rows"]


async def test_each_mode_has_latencies(bootstrap):
    code, rows = await measured(bootstrap, "--acks all --seconds 0.3")
    assert (code, len(rows)) == (0, 3)
    for row in rows:
        assert (row["client"], row["verified"]) == ("librdkafka", True)
        assert row["figures"]["acknowledged"] == row["figures"]["sent"] > 0
        assert row["figures"]["p50_ms"] > 0


async def test_with_acks_0_a_consumer_times_the_requests(bootstrap):
    code, rows = await measured(bootstrap, "--acks 0,1 --rate 50 --batch-records 3 --records 20")
    assert code == 0
    assert ["p50_ms" in row["figures"] for row in rows] == [False, True]
    for row in rows:
        assert row["verified"]
        assert (row["figures"]["sent"], row["figures"]["requests"]) == (20, 7)
        assert row["figures"]["consumed_p50_ms"] > 0


async def test_records_that_librdkafka_refuses_fail_the_run(bootstrap):
    load = "--acks 1 --mode open --rate 5 --records 2 --record-bytes 2MB"
    code, (row,) = await measured(bootstrap, load)
    assert (code, row["unacknowledged"], row["errors"]) == (1, 2, {"MSG_SIZE_TOO_LARGE": 2})
