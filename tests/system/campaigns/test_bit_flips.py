"""Bits flip in the files of real brokers."""

import json
import subprocess
import sys

import pytest

import pegel
from dev.campaigns.bit_flips import campaign
from pegel.testing import LocalCluster

pytestmark = pytest.mark.process


@pytest.mark.nightly
def test_each_broker_repairs_its_replica_under_load(tmp_path) -> None:
    assert not campaign(tmp_path, records=2_000)


def test_the_command_names_the_damage_of_a_last_copy() -> None:
    with LocalCluster(1) as cluster, pegel.Client(cluster.bootstrap) as client:

        def check(*more: str) -> tuple[int, list[dict]]:
            words = ["topics", "check", "t", "--json", "--bootstrap", cluster.bootstrap, *more]
            done = subprocess.run(
                [sys.executable, "-m", "pegel", *words], capture_output=True, check=False
            )
            return done.returncode, json.loads(done.stdout)["replicas"]

        client.create_topic("t", partitions=2)
        client.send_many("t", [b"100 euros"], partition=1)
        assert check()[0] == 0
        (file,) = cluster.data_dir.rglob("t-1/*.log")
        file.write_bytes(file.read_bytes().replace(b"100", b"900"))
        assert check("--partition", "0")[0] == 0
        code, replicas = check()
        assert (code, [replica["state"] for replica in replicas]) == (1, ["intact", "damaged"])
        assert file.name in replicas[1]["detail"]
        client.send_many("t", [b"writes go on"], partition=1)
