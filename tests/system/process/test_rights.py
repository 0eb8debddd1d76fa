"""A cluster with ACLs: brokers work together as before, and administrators grant rights."""

from __future__ import annotations

import json
import os
import re
import shlex
import subprocess
import sys
import threading
from collections.abc import Iterator
from contextlib import suppress
from pathlib import Path

import pytest

import pegel
from dev.support.losses import offsets_if_any
from dev.support.processes import PATIENT, WAIT
from dev.support.waiting import wait_until
from pegel.testing import LocalCluster

pytestmark = [pytest.mark.process, pytest.mark.ci]


@pytest.fixture(scope="module")
def cluster() -> Iterator[LocalCluster]:
    with LocalCluster(brokers=2, rights=True, settings=PATIENT) as cluster:
        with pegel.Client(cluster.bootstrap, credentials=cluster.credentials) as admin:
            admin.create_topic("orders", partitions=2, replication=2)
            admin.admin.set_user("alice", "a secret")
        yield cluster


def command(cluster: LocalCluster, *arguments: str) -> str:
    """The output of `pegel` for the administrator."""
    own = cluster.credentials
    return command_of(own.user, own.password, cluster, *arguments)[1]


def command_of(user: str, password: str, cluster: LocalCluster, *arguments: str) -> tuple[int, str]:
    """The exit code and the whole output of `pegel` for a user."""
    login = {"PEGEL_USER": user, "PEGEL_PASSWORD": password}
    done = subprocess.run(
        [sys.executable, "-m", "pegel", *arguments],
        text=True,
        check=False,
        env={**os.environ, **login, "PEGEL_BOOTSTRAP": cluster.bootstrap},
        stdout=subprocess.PIPE,
        stderr=subprocess.STDOUT,
    )
    return done.returncode, done.stdout


def test_a_user_can_write_and_read_what_is_allowed(cluster: LocalCluster) -> None:
    alice = pegel.Scram512("alice", "a secret")
    with pegel.Client(cluster.bootstrap, credentials=alice) as client:
        with pytest.raises(pegel.AuthorizationError):
            client.send("orders", b"10 euros")
        told = command(cluster, "rights", "allow", "alice", "write", "ord*")
        assert told == "alice may write to the topics that begin with 'ord'\n"
        client.send("orders", b"10 euros")  # with a producer id, and on all replicas
        with (
            pytest.raises(pegel.AuthorizationError),
            client.consumer("orders", group="billing", offset_reset="earliest") as consumer,
        ):
            consumer.next_batch(timeout=WAIT)
        told = command(cluster, "rights", "allow", "alice", "read", "orders", "--group", "billing")
        assert told == "alice may read topic orders\nalice may read group billing\n"
        with client.consumer("orders", group="billing", offset_reset="earliest") as consumer:
            batch = consumer.next_batch(timeout=WAIT)
            assert [bytes(value) for value in batch.values] == [b"10 euros"]
            consumer.commit()


def test_an_empty_topic_is_an_authorization_error_without_read_rights(
    cluster: LocalCluster,
) -> None:
    with pegel.Client(cluster.bootstrap, credentials=cluster.credentials) as admin:
        admin.create_topic("empty", partitions=2)
        admin.admin.set_user("carol", "a secret")
    consume = ("carol", "a secret", cluster, "consume", "empty", "--exit-at-end")
    command(cluster, "rights", "allow", "carol", "describe", "empty")
    for more in ((), ("--from-beginning",)):
        code, said = command_of(*consume, *more)
        assert code == 1
        assert "`pegel rights allow carol read empty`" in said
    command(cluster, "rights", "allow", "carol", "read", "empty")
    assert command_of(*consume) == (0, "")


def test_errors_lead_to_the_rights_that_are_missing(cluster: LocalCluster) -> None:
    """An administrator runs the command in each error, until it works."""
    with pegel.Client(cluster.bootstrap, credentials=cluster.credentials) as admin:
        admin.create_topic("guided", partitions=1)
        admin.admin.set_user("frank", "a secret")

    def rights_for(*arguments: str) -> list[str]:
        granted: list[str] = []
        while True:
            code, said = command_of("frank", "a secret", cluster, *arguments)
            if code == 0:
                return granted
            (right,) = re.findall(r"`pegel rights allow frank (.*)`", said)
            assert right not in granted
            command(cluster, "rights", "allow", "frank", *shlex.split(right))
            granted.append(right)

    assert rights_for("consume", "guided", "--group", "my group", "--exit-at-end") == [
        "read guided",
        "read --group 'my group'",
    ]
    assert rights_for("topics", "configs", "guided") == ["describe-configs guided"]
    assert rights_for("quotas", "list") == ["describe-configs --cluster"]
    assert rights_for("cluster", "describe") == ["describe --cluster"]


def test_commands_show_who_is_allowed_to_do_what_and_why(cluster: LocalCluster) -> None:
    command(cluster, "rights", "deny", "*", "delete", "*", "--from", "10.0.0.0/8")
    command(cluster, "rights", "allow", "bob", "all", "orders")
    listed = command(cluster, "rights", "list", "--topic", "orders")
    assert "* may not delete topic * 10.0.0.0/8 " in " ".join(listed.split())
    why = command(cluster, "rights", "explain", "bob", "delete", "orders")
    assert why == "topic orders: yes, bob may do everything with topic orders\n"
    why = command(cluster, "rights", "explain", "bob", "delete", "orders", "--from", "10.1.1.1")
    assert why == "topic orders: no, everybody may not delete all topics, from 10.0.0.0/8\n"
    assert "super user" in command(cluster, "rights", "explain", "admin", "delete", "orders")
    command(cluster, "rights", "allow", "dora", "all", "--cluster")
    why = command(cluster, "rights", "explain", "dora", "delete", "orders")
    assert why == "topic orders: yes, dora may do everything with the cluster\n"
    assert "is not an IP address" in command(
        cluster, "rights", "allow", "bob", "read", "orders", "--from", "bobs.example.com"
    )
    document = json.loads(command(cluster, "rights", "explain", "eve", "read", "x", "--json"))
    assert document["decisions"][0]["allowed"] is False
    assert "did you mean 'write'" in command(cluster, "rights", "allow", "bob", "wriet", "orders")
    assert "does not apply to a group" in command(
        cluster, "rights", "allow", "bob", "write", "--group", "g"
    )
    assert "this would remove all rules" in command(cluster, "rights", "remove")
    gone = command(cluster, "rights", "remove", "bob")
    assert gone == "removed: bob may do everything with topic orders\n"
    assert "no such rule" in command(cluster, "rights", "list", "bob")
    assert "delete" in command(cluster, "rights", "remove", "*", "delete")


def test_without_an_authorizer_the_command_says_how_to_enable_it() -> None:
    with LocalCluster(brokers=1, sasl=True) as open_cluster:
        assert "`pegel up --rights`" in command(open_cluster, "rights", "list")


def test_the_acls_in_the_manual_are_sufficient_for_applications(cluster: LocalCluster) -> None:
    with pegel.Client(cluster.bootstrap, credentials=cluster.credentials) as admin:
        for user in ("copier", "watcher"):
            admin.admin.set_user(user, "a secret")
        admin.send("orders", b"1 euro")
    command(cluster, "rights", "allow", "copier", "write", "orders", "--transaction", "copy")
    command(cluster, "rights", "allow", "copier", "read", "orders", "--group", "copiers")
    command(cluster, "rights", "allow", "watcher", "describe", "*", "--group", "*", "--cluster")
    copier = pegel.Scram512("copier", "a secret")
    with (
        pegel.Client(cluster.bootstrap, credentials=copier) as client,
        client.consumer("orders", group="copiers", offset_reset="earliest") as consumer,
        client.producer(transactional_id="copy") as producer,
    ):
        assert consumer.next_batch(timeout=WAIT)
        with producer.transaction(consumer):
            producer.send("orders", b"a copy")
    watcher = pegel.Scram512("watcher", "a secret")
    with pegel.Client(cluster.bootstrap, credentials=watcher) as client:
        assert client.admin.describe_cluster().brokers
        wait_until(
            lambda: bool(offsets_if_any(client, "copiers") and client.admin.group_lag("copiers")),
            "the committed offsets are visible",
        )
        with pytest.raises(pegel.AuthorizationError):
            client.send("orders", b"no")


@pytest.mark.nightly
def test_a_cluster_without_acls_can_be_migrated(tmp_path: Path) -> None:
    """The steps in the manual, on one node: no client is denied before the last one."""
    everybody = {"allow.everyone.if.no.acl.found": "true"}
    with (
        LocalCluster(brokers=1, data_dir=tmp_path / "c", sasl=True) as cluster,
        pegel.Client(cluster.bootstrap, credentials=cluster.credentials) as admin,
    ):
        admin.create_topic("t", partitions=1, replication=1)
        admin.admin.set_user("alice", "a secret")
    for settings in (everybody, None):
        with (
            LocalCluster(
                brokers=1, data_dir=tmp_path / "c", rights=True, settings=settings
            ) as cluster,
            pegel.Client(
                cluster.bootstrap, credentials=pegel.Scram512("alice", "a secret")
            ) as alice,
        ):
            alice.send("t", b"1")
            if settings is None:
                command(cluster, "rights", "remove", "*", "all")
                with pytest.raises(pegel.AuthorizationError):
                    alice.send("t", b"3")
            else:
                all_ = ("*", "all", "*", "--group", "*", "--transaction", "*", "--cluster")
                told = command(cluster, "rights", "allow", *all_)
                assert "everybody may do everything with all topics" in told
                alice.send("t", b"2")


def test_a_worker_that_may_only_read_begins_with_the_oldest_job(cluster: LocalCluster) -> None:
    with pegel.Client(cluster.bootstrap, credentials=cluster.credentials) as admin:
        admin.create_topic("jobs", partitions=1)
        admin.send("jobs", b"early")
        admin.admin.set_user("walter", "a secret")
    command(cluster, "rights", "allow", "walter", "read", "jobs", "--group", "workers")
    done = threading.Event()

    def works() -> bool:
        """Not every broker may know the user and the rights yet."""
        login = pegel.Scram512("walter", "a secret")
        with (
            suppress(pegel.AuthenticationError, pegel.AuthorizationError),
            pegel.Client(cluster.bootstrap, credentials=login) as client,
        ):
            client.work("jobs", lambda _job: done.set(), group="workers", stop=done)
        return done.is_set()

    wait_until(works, "the job is done")


def test_errors_of_jobs_are_shown_only_to_those_who_may_read_them(cluster: LocalCluster) -> None:
    def last_error(client: pegel.Client) -> str | None:
        """None while a broker does not know the user, the rights or the rejection yet."""
        with suppress(
            pegel.AuthenticationError, pegel.AuthorizationError, pegel.GroupNotFoundError
        ):
            for lag in client.admin.group_lag("payers"):
                if lag.progress is not None and lag.progress.rejected:
                    return "" if lag.progress.last_error is None else lag.progress.last_error.text
        return None

    with pegel.Client(cluster.bootstrap, credentials=cluster.credentials) as admin:
        admin.admin.set_user("vera", "a secret")
        command(cluster, "rights", "allow", "vera", "describe", "payments", "--group", "payers")
        admin.create_topic("payments", partitions=1)
        admin.send("payments", b"card 4711")
        stop = threading.Event()
        admin.work(
            "payments", lambda job: (job.reject("card 4711"), stop.set()), group="payers", stop=stop
        )
        assert last_error(admin) == "card 4711"
    with pegel.Client(cluster.bootstrap, credentials=pegel.Scram512("vera", "a secret")) as vera:
        wait_until(lambda: last_error(vera) is not None, "the user sees the group")
        assert last_error(vera) == ""


def test_a_broker_with_hidden_topics_is_neither_called_empty_nor_removed() -> None:
    with LocalCluster(brokers=3, rights=True, settings=PATIENT) as own:
        with pegel.Client(own.bootstrap, credentials=own.credentials) as client:
            client.admin.create_topic("secret", assignment={0: [1, 3]})
            client.send("secret", b"x")
            client.admin.set_user("ops", "a secret")
        command(own, "rights", "allow", "ops", "alter", "--cluster")

        def as_operator(*arguments: str) -> tuple[int, str]:
            code, output = command_of("ops", "a secret", own, "cluster", *arguments)
            return code, " ".join(output.split())

        def is_refused(*arguments: str) -> bool:
            code, output = as_operator(*arguments)
            return code == 1 and "cannot see, such as secret" in output

        wait_until(lambda: as_operator("drain", "2")[0] == 0, "an empty broker to be drained", WAIT)
        own.terminate(2)
        own.restart(2)  # so that it takes replicas again
        wait_until(lambda: is_refused("drain", "3"), "the drain to be refused", WAIT)
        own.terminate(3)
        wait_until(lambda: is_refused("remove", "3"), "the removal to be refused", WAIT)
        replacing = "replace", "3", "--voter", "4@127.0.0.1:1", "--dry-run"
        wait_until(lambda: is_refused(*replacing), "the replacement to be refused", WAIT)
        command(own, "rights", "allow", "ops", "describe", "secret")
        wait_until(lambda: as_operator("drain", "3")[0] == 0, "the broker to be drained", WAIT)
