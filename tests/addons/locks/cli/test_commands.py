"""``pegel locks`` and ``pegel state`` at a real cluster."""

from __future__ import annotations

import asyncio
import json
from collections.abc import Iterator

import pytest

import pegel
from dev.support.processes import PATIENT
from pegel.testing import LocalCluster
from tests.tools.cli import harness

pytestmark = pytest.mark.process
# The commands in between may take long on a busy machine. The first owner learns that its session
# was ended when it renews it.
LONG, SHORT = 120.0, 20.0


@pytest.fixture(scope="module")
def cluster() -> Iterator[LocalCluster]:
    with LocalCluster(brokers=1, settings=PATIENT) as cluster:
        yield cluster


def run(cluster: LocalCluster, *arguments: str, stdin: bytes = b"") -> tuple[int, str, str]:
    return asyncio.run(harness.pegel(cluster, *arguments, stdin=stdin))


def test_who_has_which_lock_and_who_waits(cluster: LocalCluster) -> None:
    async def main() -> None:
        async with (
            pegel.AsyncClient(cluster.bootstrap) as one,
            pegel.AsyncClient(cluster.bootstrap) as two,
        ):
            lock = await one.lock("nightly\x1b[2J", ttl=SHORT).acquire()
            leader = await two.election("scheduler", me="host-1", ttl=LONG).campaign()
            waiting = asyncio.create_task(two.lock("nightly\x1b[2J", ttl=LONG).acquire())
            while True:
                code, out, _ = await harness.pegel(cluster, "locks", "list")
                assert code == 0
                if "waits" in out:
                    break
            head, owner, waits, elected = out.splitlines()
            assert head.split() == ["NAME", "KIND", "PLACE", "WHO", "FOR", "TOKEN", "SESSION"]
            assert "\x1b" not in out
            assert owner.startswith(r"nightly\x1b[2J  lock")
            assert f"{lock.token}" in owner
            assert "waits, 1." in waits
            assert "host-1" in elected
            _, out, _ = await harness.pegel(cluster, "locks", "list", "--json")
            found = {each["name"]: each for each in json.loads(out)["locks"]}
            assert found["scheduler"]["kind"] == "election"
            assert found["scheduler"]["queue"][0]["token"] == leader.token
            session = found["nightly\x1b[2J"]["queue"][0]["session"]
            _, out, _ = await harness.pegel(cluster, "locks", "end", session)
            assert "add --execute" in out
            lock.check()
            code, _, _ = await harness.pegel(cluster, "locks", "end", session, "--execute")
            assert code == 0
            assert (await waiting).token > lock.token
            assert await lock.lost.wait()

    asyncio.run(main())
    code, _, error = run(cluster, "locks", "end", "ff")
    assert code == 1
    assert "pegel locks list" in error
    assert run(cluster, "locks", "end", "x")[0] == 2


def test_values(cluster: LocalCluster) -> None:
    assert run(cluster, "state", "put", "feature/x", "on\x1b") == (0, "", "")
    assert run(cluster, "state", "get", "feature/x") == (0, "on\x1b", "")  # exactly, for pipes
    assert run(cluster, "state", "put", "raw", stdin=b"\xff\n")[0] == 0
    code, out, _ = run(cluster, "state", "list")
    assert code == 0
    assert [line.split()[:2] for line in out.splitlines()] == [
        ["KEY", "VALUE"],
        ["feature/x", r"on\x1b"],
        ["raw", r"\xff\n"],
    ]
    document = json.loads(run(cluster, "state", "list", "--json")[1])
    assert [e.get("value_base64") for e in document["entries"]] == [None, "/wo="]
    assert "exists" in run(cluster, "state", "put", "--new", "raw", "2")[2]
    assert run(cluster, "state", "delete", "raw", "feature/x")[0] == 0
    assert "no 'raw'" in run(cluster, "state", "get", "raw")[2]
    assert "belongs to a lock" in run(cluster, "state", "delete", "locks/x/1")[2]


async def test_a_watch_shows_changes(cluster: LocalCluster) -> None:
    async with pegel.AsyncClient(cluster.bootstrap) as client:
        await client.state.put("w/1", b"a")
        entry = await client.state.get("w/1")
        assert entry is not None
        first = str(entry.revision)
        watching = await harness.start(cluster, "state", "watch", "w/", "--from-revision", first)
        assert watching.stdout is not None
        assert await watching.stdout.readline() == f"{first}  w/1 = a\n".encode()
        await client.state.delete("w/1")
        assert (await watching.stdout.readline()).endswith(b"w/1 deleted\n")
        watching.kill()
        await watching.wait()
