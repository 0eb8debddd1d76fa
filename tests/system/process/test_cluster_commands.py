"""The commands that change a cluster's nodes, each used once on real nodes."""

import json
import subprocess
import sys

import pytest

import pegel
from dev.support.processes import PATIENT
from dev.support.waiting import wait_until
from pegel.testing import LocalCluster
from tests.system.process.command import pegel_command

pytestmark = pytest.mark.process


def run(cluster: LocalCluster, *arguments: str) -> str:
    code, out, err = pegel_command(cluster, "cluster", *arguments)
    assert code == 0, err
    return out


def test_kill_leader_kills_only_the_leader_and_names_its_successor():
    with LocalCluster(brokers=3, settings=PATIENT) as cluster:
        with pegel.Client(cluster.bootstrap) as client:
            client.admin.create_topic("t", assignment={0: [1, 2, 3], 1: [2, 3, 1]})
            client.send("t", b"1", partition=1)
        said = run(cluster, "kill-leader", "t", "1", f"--data-dir={cluster.data_dir}")
        killed, restart, elected = said.splitlines()
        assert killed == "killed broker 2, the leader of t-1"
        assert restart.endswith("node-2/server.properties")
        assert elected == "broker 3 leads t-1 now"
        events = map(json.loads, run(cluster, "events", "--json", "--topic=t").splitlines())
        moved = [one for one in events if one["old_leader"] == 2 and one["leader"] == 3]
        assert [one["reason"] for one in moved] == ["killed"], "a shutdown would hand over"
        assert all(cluster.view(bystander)["broker"] for bystander in (1, 3))


def test_a_node_is_added_gets_its_share_and_is_removed_again():
    def replicas():
        return sorted(list(one.replicas) for one in client.admin.describe_topic("t").partitions)

    def voters():
        return sorted(one["id"] for one in json.loads(run(cluster, "quorum", "--json"))["voters"])

    def refusal():
        return pegel_command(cluster, "cluster", "remove", "2")[2]

    with LocalCluster(1, settings=PATIENT) as cluster, pegel.Client(cluster.bootstrap) as client:
        client.create_topic("t", partitions=2, replication=1)
        add = [sys.executable, "-m", "pegel", "cluster", "add", "--controller", "--json"]
        add.append(f"--data-dir={cluster.data_dir}")
        pipe = subprocess.PIPE
        with subprocess.Popen(add, stdout=pipe, stderr=pipe, text=True) as added:
            try:
                controller = added.stderr.readline().split()[-1]
                assert json.loads(added.stdout.readline())["id"] == 2
                run(cluster, "quorum", "add", controller)
                assert voters() == [1, 2]

                assert "nothing was changed" in run(cluster, "balance")
                assert replicas() == [[1], [1]]
                run(cluster, "balance", "--execute")
                wait_until(lambda: replicas() == [[1], [2]], replicas)
                assert "run `pegel cluster drain 2` first" in refusal()

                run(cluster, "drain", "2")
                wait_until(lambda: replicas() == [[1], [1]], replicas)
                run(cluster, "quorum", "remove", "2")
                assert voters() == [1]
                assert "stop it first" in refusal()
            finally:
                added.terminate()
        assert run(cluster, "remove", "2").startswith("removed broker 2")
        assert [broker.node_id for broker in client.admin.describe_cluster().brokers] == [1]
