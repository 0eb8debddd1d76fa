"""The shortest useful runs of the bench's loads and the demo. Later tiers have longer ones."""

import pytest

from dev.support.in_process import output_of
from dev.support.processes import PATIENT, WAIT
from pegel.testing import LocalCluster
from pegel_bench import cli
from pegel_bench.demo.__main__ import demo
from tests.bench.running import row_of

pytestmark = pytest.mark.process

BRIEFLY = "--seconds 0.5 --warm-up 0"
LOADS = {
    "throughput": f"--acks all --partitions 1 --client pegel --batch-bytes 1000 {BRIEFLY}",
    "latency": f"--mode open --acks all --rate 20 {BRIEFLY}",
    "consume": f"--megabytes 1 {BRIEFLY}",
    "end-to-end": "--acks all --records 20 --groups 1",
    "transactions": f"--records 2 --producers 1 --megabytes 0 {BRIEFLY}",
    "rebalance": f"--protocol consumer --members 1 --partitions 2 --rate 20 {BRIEFLY}",
    "queue": f"--workers 2 --jobs 1000 --warm-up 0 --seconds {WAIT}",  # ends with the last job
    "clients": "--client pegel --doing send_many --records 20000",
    "crowd": f"--groups 2 --rate 10 {BRIEFLY}",
    "sweep": f"--values 2 --rate 20 {BRIEFLY}",
    "pressure": f"--programs 0 --rate 20 {BRIEFLY}",
}


@pytest.fixture(scope="module")
def cluster():
    internal = "offsets.topic", "transaction.state.log", "share.coordinator.state.topic"
    small = {f"{topic}.num.partitions": "1" for topic in internal}
    with LocalCluster(brokers=1, settings=PATIENT | small) as running:
        yield running


def measure(command: str, options: str) -> dict:
    return row_of(output_of(cli.bench, *f"{command} {options} --prometheus 0 --json".split()))


def assert_verified(command: str, options: str, *figures: str) -> None:
    """A pause of the machine can use up so short a run. Only such a run is repeated, not a loss."""
    for _ in range(5):
        row = measure(command, options)
        if row["verified"] and all(row["figures"].get(name) for name in figures):
            return
    pytest.fail(f"no run was verified and had the figures {figures}; the last one: {row}")


@pytest.mark.parametrize("command", LOADS)
def test_a_load_is_measured_and_verified(cluster, command):
    assert_verified(command, f"{LOADS[command]} -b {cluster.bootstrap}", "acknowledged")


def test_a_load_is_verified_after_a_failover():
    assert_verified("failover", "--client pegel --rate 20 --seconds 3", "acknowledged", "gap_ms")


def test_a_load_is_verified_without_a_majority():
    assert_verified("impaired", f"--fault no-majority --rate 20 {BRIEFLY}", "acknowledged")


def test_the_demo_loses_nothing():
    said = output_of(demo, "--lines", "10000")
    assert "the leader of partition 0, with SIGKILL" in said
    assert "Nothing lost, nothing doubled, nothing out of order." in said
