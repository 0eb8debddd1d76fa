"""Commands with which an operator changes a site, against real nodes."""

import json
import os
import socket
import subprocess
import sys
from subprocess import PIPE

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

        table = run(cluster, "certificates", tls)
        assert (table.returncode, max(map(len, table.stdout.splitlines())) <= 100) == (0, True)
        cluster.terminate(3)
        table = run(cluster, "certificates", tls)
        assert (table.returncode, "of node 3 cannot be read" in table.stdout) == (1, True)

        preview = "cluster", "replace", "--dry-run", tls
        wait_until(lambda: "is a voter, so" in run(cluster, *preview).stderr, "node 3 is missed")
        with socket.socket() as port:
            port.bind(("127.0.0.1", 0))
            voter = f"--voter=4@127.0.0.1:{port.getsockname()[1]}"
            assert "cannot be reached from here" in run(cluster, *preview, voter).stderr
            port.listen()
            assert "would get its vote" in run(cluster, *preview, voter).stdout


@pytest.mark.parametrize("sasl", [False, True])
def test_a_file_with_new_passwords_in_the_wrong_place_is_reported(tmp_path, sasl):
    files = [tmp_path / name / "reset-users" for name in ("", "node-1", "node-2")]
    for file in files:
        file.parent.mkdir(exist_ok=True)
        file.write_text("alice:secret\n")
    words = "up", "--brokers=1", "--arbiters=1", "--base-port=0", "--until-eof", *["--sasl"] * sasl
    command = [sys.executable, "-m", "pegel", *words, f"--data-dir={tmp_path}"]
    with subprocess.Popen(command, stdin=PIPE, stdout=PIPE, stderr=PIPE, text=True) as up:
        logs = [file.with_name("node.log") for file in files[1:]]
        wait_until(lambda: logs[0].exists() and "serves" in logs[0].read_text(), "node 1 serves")
        said = up.communicate()[1]
    assert [f"{file} is ignored" in said for file in files] == [True, not sasl, True]
    assert ["reset-users is ignored" in log.read_text() for log in logs] == [not sasl, True]
    assert files[1].exists() != sasl


@pytest.mark.nightly
@pytest.mark.parametrize(("observers", "fault"), [(0, "disk"), (1, "disk"), (1, "links")])
def test_a_fenced_broker_is_replaced_only_once_it_is_dead(observers, fault):
    with (
        BreakableCluster(brokers=4 - observers, observers=observers) as cluster,
        pegel.Client(cluster.bootstrap) as client,
    ):
        node = max({1, 2, 3, 4} - {cluster.active_controller(30)})
        client.create_topic("t", partitions=4, replication=3)
        if fault == "links":
            for voter in 1, 2, 3:
                cluster.cut(node, voter)
        else:
            cluster.hang_disk(node)
            with client.producer(acks=0) as producer:
                for partition in range(4):
                    producer.send("t", b"record", partition=partition)
        wait_until(
            lambda: any(broker.fenced for broker in client.admin.describe_cluster().brokers),
            "the broker is fenced",
        )
        assert "no node is down" in run(cluster, "cluster", "replace").stderr
        health = json.loads(run(cluster, "cluster", "health", "--json").stdout)
        assert [one["running"] for one in health["spare"]] == [True] * 4
        cluster.kill(node)
        assert f"removed node {node}" in run(cluster, "cluster", "replace").stdout
