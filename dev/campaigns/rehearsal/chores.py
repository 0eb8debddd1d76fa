"""What an operator does according to the page about changes of a site."""

from __future__ import annotations

import json
import shutil
import ssl
import urllib.request
from functools import partial

import pegel
from dev.campaigns.rehearsal.hosts import TIMEOUT, until
from dev.campaigns.rehearsal.steps import ADDED, FIRST, Operator, install_a_new_cluster
from pegel_bench.chaos.lan import host_name

ARBITER, NEW_ARBITER = 5, 6
STOP, RETIRE = "systemctl stop pegel", "systemctl disable --now pegel"
RESET = "install -o pegel -m 600 /dev/stdin /var/lib/pegel/reset-users && systemctl restart pegel"


def _on_host(operator: Operator, host: int, script: str, data: bytes = b"") -> None:
    code, said = operator.hosts.run(host, script, data)
    assert code == 0, said


def _rename(operator: Operator, host: int, name: str) -> None:
    (operator.folder / operator.name(host)).rename(operator.folder / name)
    operator.names[host] = name


def _forget(operator: Operator, host: int) -> None:
    shutil.rmtree(operator.folder / operator.name(host))


def _voters(operator: Operator) -> dict[int, str]:
    found = json.loads(operator.do("cluster", "quorum", "--json"))
    return {voter["id"]: voter["address"] for voter in found["voters"]}


def _lose_the_added_host(operator: Operator, *, keep: str = "") -> None:
    operator.hosts.replace(ADDED, keep=keep)
    until(
        lambda: "partitions of scratch" in operator.pegel("cluster", "replace").stderr,
        "the command names the topic",
    )


def _write_to_scratch(operator: Operator) -> list[int]:
    """Writes a record to each partition, and returns their offsets."""
    with pegel.Client(operator.bootstrap, **operator.login) as client:
        send = partial(client.send, "scratch", b"record", timeout=TIMEOUT)
        return [send(partition=partition).offset for partition in range(4)]


def lose_the_only_replica_and_move_its_disk(operator: Operator) -> None:
    operator.plan(*map(operator.name, (*FIRST, ADDED)))
    operator.hosts.boot(ADDED)
    operator.install(ADDED)
    operator.do("topics", "create", "scratch", "--partitions=4", "--replication=1")
    assert _write_to_scratch(operator) == [0, 0, 0, 0]
    _lose_the_added_host(operator, keep="var/lib/pegel")
    operator.install(ADDED)
    assert _write_to_scratch(operator) == [1, 1, 1, 1]


def lose_the_only_replica_and_keep_the_topic(operator: Operator) -> None:
    _lose_the_added_host(operator)
    operator.install(ADDED)
    assert sorted(_write_to_scratch(operator)) == [0, 2, 2, 2]


def lose_the_only_replica_and_give_the_topic_up(operator: Operator) -> None:
    _lose_the_added_host(operator)
    operator.do("topics", "delete", "scratch")
    operator.do("cluster", "replace")
    operator.hosts.cut_power(ADDED)
    _forget(operator, ADDED)
    operator.plan(*map(operator.name, FIRST))


def rename_one_host(operator: Operator) -> None:
    operator.do("cluster", "quorum", "remove", "3")
    _on_host(operator, 3, STOP)
    _rename(operator, 3, operator.hosts.address(3))
    operator.plan()
    assert "waits for a vote" in operator.install(3)
    operator.do("cluster", "quorum", "add", f"3@{operator.name(3)}:9093")
    operator.install(1, 2)


def rename_all_hosts(operator: Operator) -> None:
    for host in FIRST:
        _on_host(operator, host, STOP)
    for host in 1, 2:
        _rename(operator, host, operator.hosts.address(host))
    _rename(operator, 3, host_name(3))  # it has joined with `quorum add` by now
    operator.plan()
    operator.install(*FIRST)
    # The address with which it has joined still leads to the host, and so stays in use.
    operator.do("cluster", "quorum", "remove", "3")
    operator.do("cluster", "quorum", "add", f"3@{operator.name(3)}:9093")
    moved = {host: f"{operator.name(host)}:9093" for host in FIRST}
    until(lambda: _voters(operator) == moved, "the voters have their new addresses")


def lose_the_password_of_admin(operator: Operator) -> None:
    assert "last administrator" in operator.pegel("users", "delete", "admin").stderr
    (operator.folder / "admin.password").write_text("a new password\n")
    assert operator.pegel("users", "list").returncode
    trust = ssl.create_default_context(cafile=operator.folder / "authority.pem")
    opener = urllib.request.build_opener(
        urllib.request.ProxyHandler({}), urllib.request.HTTPSHandler(context=trust)
    )
    for host in FIRST:
        opener.open(f"https://{operator.name(host)}:9644/readyz?replicas=in-sync").close()
    _on_host(operator, 1, RESET, b"admin:a new password\n")
    until(lambda: operator.pegel("users", "list").returncode == 0, "admin can log in")
    _on_host(operator, 1, "test ! -e /var/lib/pegel/reset-users")
    operator.plan()


def shrink_to_two_brokers_and_an_arbiter(operator: Operator) -> None:
    operator.do("cluster", "configs", "--set", "min.insync.replicas=1")
    topics = "orders", "__consumer_offsets"
    operator.do("topics", "alter", *topics, "--replication=2", "--set", "min.insync.replicas=1")
    operator.do("cluster", "drain", "3")
    _forget(operator, 3)
    operator.plan(operator.name(1), operator.name(2), f"--arbiter={operator.name(ARBITER)}")
    operator.hosts.boot(ARBITER)
    assert "waits for a vote" in operator.install(ARBITER)
    operator.do("cluster", "quorum", "add", f"{ARBITER}@{operator.name(ARBITER)}:9093")
    operator.do("cluster", "quorum", "remove", "3")
    _on_host(operator, 3, RETIRE)
    operator.do("cluster", "remove", "3")
    operator.hosts.cut_power(3)
    operator.install(1, 2)


def replace_the_arbiter(operator: Operator) -> None:
    operator.hosts.cut_power(ARBITER)
    _forget(operator, ARBITER)
    operator.plan(operator.name(1), operator.name(2), f"--arbiter={operator.name(NEW_ARBITER)}")
    operator.hosts.boot(NEW_ARBITER)
    assert "waits for a vote" in operator.install(NEW_ARBITER)
    operator.do("cluster", "replace", f"--voter={NEW_ARBITER}@{operator.name(NEW_ARBITER)}:9093")
    operator.install(1, 2)
    assert set(_voters(operator)) == {1, 2, NEW_ARBITER}
    assert f"node-{NEW_ARBITER}" in operator.do("certificates")


CHORES = (
    install_a_new_cluster,
    rename_one_host,
    rename_all_hosts,
    lose_the_only_replica_and_move_its_disk,
    lose_the_only_replica_and_keep_the_topic,
    lose_the_only_replica_and_give_the_topic_up,
    lose_the_password_of_admin,
    shrink_to_two_brokers_and_an_arbiter,
    replace_the_arbiter,
)
