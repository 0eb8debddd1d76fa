"""Commands with which an operator changes a site, against real nodes."""

import json
import os
import subprocess
import sys

import pytest

import pegel
from dev.support.waiting import wait_until
from pegel.testing import LocalCluster
from pegel.testing.breakable import BreakableCluster

pytestmark = [pytest.mark.process, pytest.mark.ci]


def run(cluster, *words):
    environment = {k: v for k, v in os.environ.items() if not k.startswith("PEGEL_")}
    command = [sys.executable, "-m", "pegel", *words, "-b", cluster.bootstrap, "--timeout=60"]
    return subprocess.run(command, capture_output=True, text=True, check=False, env=environment)


@pytest.mark.parametrize("rights", [False, True])
def test_the_last_administrator_stays_and_has_a_way_back(tmp_path, rights):
    with LocalCluster(1, data_dir=tmp_path / "c", sasl=True, rights=rights) as cluster:

        def login(credentials):
            return pegel.Client(cluster.bootstrap, credentials=credentials)

        def restart():
            cluster.terminate(1)
            cluster.restart(1)

        with login(cluster.credentials) as client:
            with pytest.raises(pegel.PegelError, match="last administrator"):
                client.admin.delete_user("admin")
            assert len(client.admin.describe_users()[0].credentials) == 2
            client.admin.set_user("alice", "secret")
            if rights:  # she is no super user
                with pytest.raises(pegel.PegelError, match="last administrator"):
                    client.admin.delete_user("admin")
                client.admin.delete_user("alice")
            else:
                client.admin.delete_user("admin")

        file = tmp_path / "c/node-1/reset-users"
        file.write_text("a line without a password\n")
        restart()
        assert file.exists()
        file.write_text("admin:reset\n")
        restart()
        with login(pegel.Scram512("admin", "reset")) as client:
            client.admin.set_user("admin", "changed")
        assert not file.exists()
        log = (file.parent / "node.log").read_text()
        assert ("'admin' was reset" if rights else "'admin' did not exist, and was created") in log
        restart()
        with login(pegel.Scram512("admin", "changed")) as client:
            assert client.admin.describe_users()


def test_a_site_with_an_arbiter_is_told_what_it_cannot_spare():
    with LocalCluster(2, arbiters=1, tls=True) as cluster:
        tls = f"--tls-ca={cluster.authority}"
        shown = json.loads(run(cluster, "certificates", "--json", tls).stdout)["certificates"]
        assert [(one["broker"], one["subject"]) for one in shown] == [
            (1, "node-1"),
            (2, "node-2"),
            (None, "node-3"),
        ]
        run(cluster, "topics", "create", "t", "--replication=2", tls)
        alter = "topics", "alter", "t", "--replication=2", tls
        assert "min.insync.replicas" not in run(cluster, *alter).stderr
        run(cluster, "topics", "alter", "t", "--set=min.insync.replicas=2", tls)
        assert "--set min.insync.replicas=1" in run(cluster, *alter).stderr

        def spared():
            health = json.loads(run(cluster, "cluster", "health", "--json", tls).stdout)
            return [one["node"] for one in health["spare"] or () if one["can_spare"]]

        wait_until(lambda: spared() == [3], "only the arbiter can be spared")


@pytest.mark.nightly
def test_a_broker_with_a_stalled_disk_is_replaced_only_once_it_is_dead():
    with BreakableCluster(brokers=4) as cluster, pegel.Client(cluster.bootstrap) as client:
        node = max({1, 2, 3, 4} - {cluster.active_controller(30)})
        client.create_topic("t", partitions=4, replication=3)
        cluster.hang_disk(node)
        with client.producer(acks=0) as producer:
            for partition in range(4):
                producer.send("t", b"record", partition=partition)
        wait_until(
            lambda: any(broker.fenced for broker in client.admin.describe_cluster().brokers),
            "the broker is fenced",
        )
        assert "no node is down" in run(cluster, "cluster", "replace").stderr
        cluster.kill(node)
        assert f"removed node {node}" in run(cluster, "cluster", "replace").stdout
