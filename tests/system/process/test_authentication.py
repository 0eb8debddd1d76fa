"""A cluster with authentication, in real processes."""

from __future__ import annotations

import asyncio
import json
import os
import subprocess
import sys
import urllib.error
from collections.abc import Iterator
from pathlib import Path

import pytest

import pegel
from dev.support.asking import ask_page
from dev.support.load import Load
from dev.support.processes import PATIENT, until_in_sync
from dev.support.waiting import wait_until
from pegel.admin.types import ConfigResourceType
from pegel.testing import LocalCluster

pytestmark = pytest.mark.process
PATIENCE = 180.0
OPTIONS = pegel.ClientOptions(request_timeout=PATIENCE)


@pytest.fixture(scope="module")
def cluster() -> Iterator[LocalCluster]:
    with LocalCluster(brokers=3, sasl=True, settings=PATIENT) as cluster:
        yield cluster


def connect(cluster: LocalCluster, who: object = None) -> pegel.Client:
    credentials = cluster.credentials if who is None else who
    return pegel.Client(cluster.bootstrap, credentials=credentials, options=OPTIONS)  # type: ignore[arg-type]


@pytest.mark.ci
def test_replication_and_groups_work(cluster: LocalCluster) -> None:
    """All internal traffic of the cluster, and a client with all its connections."""
    with connect(cluster) as client:
        client.create_topic("t", partitions=3, replication=3, config={"min.insync.replicas": 3})
        client.send_many("t", [b"%d" % i for i in range(300)])  # three in sync: the followers fetch
        with client.consumer("t", group="g", offset_reset="earliest") as consumer:
            seen = 0
            while seen < 300:
                batch = consumer.next_batch(timeout=PATIENCE)
                assert batch is not None
                seen += len(batch)
    for kind in (pegel.Plain, pegel.Scram256, pegel.Scram512):
        own = cluster.credentials
        with connect(cluster, kind(own.user, own.password)) as client:
            assert client.admin.describe_topic("t").partitions


@pytest.mark.ci
def test_only_the_first_user_can_use_the_fault_page(cluster: LocalCluster) -> None:
    own = cluster.credentials
    for login in ("", f"{own.user}:hunter2", f"nobody:{own.password}"):
        with pytest.raises(urllib.error.HTTPError) as refused:
            ask_page(cluster.page, "workshop", login=login)
        assert refused.value.code == 401
        assert "Basic" in refused.value.headers["www-authenticate"]
    login = f"{own.user}:{own.password}"
    assert ask_page(cluster.page, "load", {"on": True}, login) == {"on": True}  # brokers accept it
    assert ask_page(cluster.page, "load", {}, login) == {"on": False}
    assert set(ask_page(cluster.page, "workshop", login=login)["nodes"].values()) == {"running"}


@pytest.mark.ci
@pytest.mark.parametrize("kind", [pegel.Plain, pegel.Scram256, pegel.Scram512])
@pytest.mark.parametrize(("user", "password"), [("admin", "hunter2"), ("nobody", "hunter2")])
def test_wrong_credentials_fail_every_call_at_once(
    cluster: LocalCluster, kind: type, user: str, password: str
) -> None:
    """Well within the timeout of an hour, with one line that says where, who and how."""
    options = pegel.ClientOptions(request_timeout=3600, connect_timeout=3600)
    with pegel.Client(
        cluster.bootstrap, credentials=kind(user, password), options=options
    ) as client:
        calls = [
            client.admin.list_topics,
            lambda: client.send("t", b"x"),
            lambda: client.send_many("t", [b"x"]),
            lambda: client.consumer("t", offset_reset="earliest").next_batch(timeout=3600),
            lambda: client.consumer("t", group="h").next_batch(timeout=3600),
            lambda: client.admin.describe_groups(["g"]),
            client.admin.describe_users,
        ]
        for call in calls:
            with pytest.raises(pegel.AuthenticationError) as raised:
                call()
            text = str(raised.value)
            assert not raised.value.retriable
            assert raised.value.code is pegel.ErrorCode.SASL_AUTHENTICATION_FAILED
            assert any(address in text for address in cluster.bootstrap.split(","))
            assert f"user {user!r} ({kind.mechanism})" in text  # type: ignore[attr-defined]
            assert "check the user and the password" in text
            assert password not in text
    assert password not in repr(kind(user, password))


@pytest.mark.ci
def test_without_credentials_calls_fail_within_the_timeout_and_say_what_is_missing(
    cluster: LocalCluster,
) -> None:
    options = pegel.ClientOptions(request_timeout=0.5)
    with pegel.Client(cluster.bootstrap, options=options) as client:

        def refused() -> str:
            with pytest.raises(pegel.ConnectionFailedError) as raised:
                client.admin.list_topics()
            return str(raised.value)

        # Not if half a second passes before a broker does anything.
        wait_until(
            lambda: "if it requires authentication, give" in refused(), "it says what is missing"
        )


@pytest.mark.ci
async def test_the_secret_of_the_brokers_is_replaced_under_load(cluster: LocalCluster) -> None:
    """Followers continue, all three stay in sync, and no client notices."""
    own = cluster.credentials
    async with pegel.AsyncClient(cluster.bootstrap, credentials=own) as client:
        config = {"min.insync.replicas": 3}
        await client.create_topic("renewed", partitions=3, replication=3, config=config)
        async with Load(client, "renewed", 3) as load:
            for _ in range(2):
                command = ["cluster", "new-secret", "-b", cluster.bootstrap, "--user", own.user]
                told = await asyncio.to_thread(
                    subprocess.run,
                    [sys.executable, "-m", "pegel", *command],
                    text=True,
                    env={**os.environ, "PEGEL_PASSWORD": own.password},
                    capture_output=True,
                )
                assert "no longer works" in told.stdout, told.stderr
                await load.more(300)


@pytest.mark.ci
def test_credentials_can_be_changed_while_the_cluster_runs(cluster: LocalCluster) -> None:
    """A confirmed change applies on every broker."""
    with connect(cluster) as admin:
        admin.admin.set_user("alice", "first")
        with connect(cluster, pegel.Scram256("alice", "first")) as client:
            client.admin.list_topics()
        admin.admin.set_user("alice", "second", iterations=8192)
        for address in cluster.bootstrap.split(","):
            with pegel.Client(address, credentials=pegel.Plain("alice", "second")) as client:
                client.admin.list_topics()
            with (
                pegel.Client(address, credentials=pegel.Scram512("alice", "first")) as client,
                pytest.raises(pegel.AuthenticationError),
            ):
                client.admin.list_topics()
        users = {u.name: u.credentials for u in admin.admin.describe_users()}
        assert [c.iterations for c in users["alice"]] == [8192, 8192]
        admin.admin.delete_user("alice")
        with pytest.raises(pegel.BrokerError, match="there is no such user"):
            admin.admin.delete_user("alice")
        with pytest.raises(ValueError, match="the password is empty"):
            admin.admin.set_user("alice", "")
        unusual = "zoë,=₹", "\ufb01 ₹ 🔑\ufe0f א1"  # SASLprep would change or refuse these
        admin.admin.set_user(*unusual)
        for way in pegel.Plain, pegel.Scram256, pegel.Scram512:
            with connect(cluster, way(*unusual)) as client:
                client.admin.list_topics()
        with (
            connect(cluster, pegel.Scram512("alice", "second")) as gone,
            pytest.raises(pegel.AuthenticationError),
        ):
            gone.admin.list_topics()


@pytest.mark.ci
def test_a_producer_of_a_deleted_user_gets_an_error_when_it_reconnects(
    cluster: LocalCluster,
) -> None:
    """Not only after a delivery timeout of two minutes."""
    with connect(cluster) as admin:
        admin.create_topic("u", partitions=1, replication=3)
        admin.admin.set_user("leaver", "first")
        with connect(cluster, pegel.Scram256("leaver", "first")) as leaver:
            leaver.send("u", b"1")
            admin.admin.delete_user("leaver")
            leader = cluster.leader_of("u", 0)
            cluster.kill(leader)
            with pytest.raises(pegel.AuthenticationError):
                leaver.send("u", b"2", timeout=PATIENCE)
        cluster.restart(leader)


def open_to_others(path: Path) -> bool:
    try:
        return bool(path.stat().st_mode & 0o077)
    except FileNotFoundError:  # a running node writes new files under temporary names
        return False


@pytest.mark.nightly
def test_credentials_survive_the_controller_and_every_node(tmp_path: Path) -> None:
    """A failover, then all nodes killed at once: users and the brokers' secret are in the
    metadata."""
    with LocalCluster(brokers=3, data_dir=tmp_path / "c", sasl=True) as cluster:
        with connect(cluster) as client:
            client.create_topic("t", replication=3, config={"min.insync.replicas": 2})
            client.admin.set_user("alice", "first")
            client.admin.delete_user("admin")  # must not be created from the file again
        alice = pegel.Scram512("alice", "first")
        active = cluster.active_controller()
        cluster.kill(active)
        with connect(cluster, alice) as client:
            client.send("t", b"one")
        cluster.restart(active)
        cluster.kill_all()
        cluster.restart(1, 2, 3)
        with connect(cluster, alice) as client:
            assert [u.name for u in client.admin.describe_users()] == ["alice"]
            client.send("t", b"two")
        with connect(cluster) as admin, pytest.raises(pegel.AuthenticationError):
            admin.admin.list_topics()
        secrets = [
            p for p in (tmp_path / "c").rglob("*") if p.is_file() and p.parent.name == "raft"
        ]
        assert secrets
        assert not any(map(open_to_others, secrets))


@pytest.mark.ci
def test_only_the_user_of_a_node_can_read_its_files(tmp_path: Path) -> None:
    """Arbiters have no users, but the secret of the brokers; and older files may contain secrets
    too."""

    def open_files() -> list[Path]:
        found = []
        for node in (1, 2):
            home = tmp_path / "c" / f"node-{node}"
            found += [*home.glob("*"), *home.glob("*/**/*")]
        assert {p.name for p in found if p.parent.name == "raft"}
        own = {"node.log", "server.properties"}  # created by `pegel up`: no secrets
        return [p for p in found if p.name not in own and open_to_others(p)]

    def start() -> LocalCluster:
        return LocalCluster(brokers=1, arbiters=1, data_dir=tmp_path / "c", sasl=True)

    before = os.umask(0o022)
    try:
        with start() as cluster:
            with connect(cluster) as client:
                client.create_topic("t")
                client.send("t", b"x")
            assert open_files() == []
        for path in (tmp_path / "c").glob("node-*/raft/**/*"):
            path.chmod(0o755 if path.is_dir() else 0o644)
        assert open_files()
        with start() as cluster, connect(cluster):
            assert open_files() == []
    finally:
        os.umask(before)


@pytest.mark.nightly
def test_commands_authenticate(cluster: LocalCluster, tmp_path: Path) -> None:
    def pegel_command(*arguments: str, stdin: str = "", **variables: str) -> tuple[int, str, str]:
        done = subprocess.run(
            [sys.executable, "-m", "pegel", *arguments],
            input=stdin,
            capture_output=True,
            text=True,
            timeout=PATIENCE,
            check=False,
            env={"PATH": os.environ["PATH"], "PEGEL_BOOTSTRAP": cluster.bootstrap, **variables},
        )
        return done.returncode, done.stdout, done.stderr

    own = cluster.credentials
    admin = {"PEGEL_USER": own.user, "PEGEL_PASSWORD": own.password}
    assert pegel_command("users", "add", "carol", stdin="pass word\n", **admin) == (
        0,
        "user carol can log in\n",
        "",
    )
    code, out, _ = pegel_command("users", "list", "--json", **admin)
    assert code == 0
    assert "carol" in [user["user"] for user in json.loads(out)["users"]]
    (tmp_path / "right").write_text("pass word\nand more\n")
    (tmp_path / "wrong").write_text("hunter2\n")
    (tmp_path / "empty").write_text("\n")
    for more in ([], ["--mechanism", "plain"], ["--mechanism", "SCRAM-SHA-256"]):
        code, _, err = pegel_command(
            "topics",
            "list",
            "--user",
            "carol",
            "--password-file",
            str(tmp_path / "right"),
            *more,
            PEGEL_PASSWORD="of somebody else",
        )
        assert (code, err) == (0, "")
    code, _, err = pegel_command(
        "topics", "list", "--user", "carol", "--password-file", str(tmp_path / "wrong")
    )
    assert code == 1
    assert err.count("\n") == 1
    assert "refused user 'carol' (SCRAM-SHA-512)" in err
    assert "hunter2" not in err
    code, _, err = pegel_command("topics", "list", "--user", "carol")
    assert code == 2
    assert "--password-file" in err
    code, _, err = pegel_command("topics", "list", "--password-file", str(tmp_path / "right"))
    assert (code, "--user" in err) == (2, True)
    code, _, err = pegel_command(
        "topics", "list", "--user", "carol", "--password-file", str(tmp_path / "empty")
    )
    assert (code, "is empty" in err) == (2, True)
    assert pegel_command("users", "delete", "carol", **admin) == (0, "deleted user carol\n", "")
    code, _, err = pegel_command("users", "delete", "carol", **admin)
    assert (code, "there is no such user" in err) == (1, True)


@pytest.mark.nightly
def test_authentication_can_be_enabled_broker_by_broker(tmp_path: Path) -> None:
    """No follower is out of the ISR for longer than its own restart."""
    users = tmp_path / "users"
    users.write_text("alice:first\n")
    with LocalCluster(brokers=3, data_dir=tmp_path / "c") as cluster:
        with pegel.Client(cluster.bootstrap) as client:
            client.create_topic("t", replication=3, config={"min.insync.replicas": 2})
            client.send("t", b"0")
        for node_id in cluster.nodes:
            properties = cluster.nodes[node_id].data_dir / "server.properties"
            text = properties.read_text().replace("listeners=PLAINTEXT", "listeners=SASL_PLAINTEXT")
            text += "http.authentication=none\n"  # the test asks the pages who is in sync
            properties.write_text(f"{text}sasl.bootstrap.users.file={users}\n")
            cluster.terminate(node_id)
            cluster.restart(node_id)
            until_in_sync(cluster, "t")
        with connect(cluster, pegel.Scram256("alice", "first")) as client:
            client.admin.alter_config(ConfigResourceType.TOPIC, "t", {"min.insync.replicas": 3})
            client.send("t", b"1")
            with client.consumer("t", offset_reset="earliest") as consumer:
                found = [next(consumer).value for _ in range(2)]
            assert found == [b"0", b"1"]
