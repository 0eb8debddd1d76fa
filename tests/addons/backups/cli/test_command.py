"""The commands of ``pegel backup``, on a node."""

from __future__ import annotations

import asyncio
import json
import signal
import stat
import sys
from pathlib import Path

import pytest

import pegel
from dev.support.node import running_node
from pegel_tools.copying.pace import Pace


@pytest.mark.process
async def test_the_commands(tmp_path: Path) -> None:
    place = tmp_path / "backup"
    async with running_node() as node:
        assert node.node.addresses.client is not None
        bootstrap = "{}:{}".format(*node.node.addresses.client)

        async def backup(command: str, *arguments: str) -> tuple[int, str]:
            at = ["-b", bootstrap, "--timeout", "60"] if command in {"create", "restore"} else []
            process = await asyncio.create_subprocess_exec(
                sys.executable,
                "-m",
                "pegel",
                "backup",
                command,
                str(place),
                *arguments,
                *at,
                stdout=asyncio.subprocess.PIPE,
                stderr=asyncio.subprocess.STDOUT,
            )
            out, _ = await process.communicate()
            assert process.returncode is not None
            return process.returncode, out.decode()

        nothing = 1, f"pegel: there is no backup in {place}\n"
        assert await backup("list") == nothing
        assert await backup("prune", "--before-time", "0s", "--execute") == nothing
        assert not place.exists()
        async with pegel.AsyncClient(bootstrap) as client:
            await client.create_topic("orders")
            await client.create_topic("other")
            await client.send_many("orders", [b"x"] * 10)
            for topics in ("2 topics", "2 topics"):
                code, out = await backup("create", "--limit", "100MB/s")
                assert (code, out.startswith(f"backed up {topics} as of ")) == (0, True), out
            code, out = await backup("create", "--without-topics")
            assert (code, "this backup has topics" in out) == (1, True), out
            for path in place.rglob("*"):
                assert not path.stat().st_mode & (stat.S_IRWXG | stat.S_IRWXO)
            code, out = await backup("list", "--json")
            assert [one["topics"] for one in json.loads(out)["moments"]] == [2, 2]
            assert len((await backup("list"))[1].splitlines()) == 3
            assert (await backup("verify"))[1].startswith("2 backups can be restored")
            assert (await backup("prune", "--before-time", "0s"))[1].startswith(
                "would remove 1 backup"
            )
            assert (await backup("prune", "--before-time", "0s", "--execute"))[0] == 0
            assert (await backup("verify"))[1].startswith("1 backup can be restored")

            await client.delete_topic("orders")
            await client.delete_topic("other")
            code, out = await backup("restore", "--topic", "nothing")
            assert (code, out) == (1, "pegel: topic 'nothing' is not in this backup\n")
            code, out = await backup("restore", "--dry-run", "--json")
            assert [topic["action"] for topic in json.loads(out)["topics"]] == ["create"] * 2
            code, out = await backup("restore", "--dry-run", "--topic", "orders", "--as", "copy")
            assert (code, out.splitlines()[1].split()[:2]) == (0, ["copy", "create"]), out
            assert (await backup("restore", "--as", "copy"))[0] == 2
            code, out = await backup("restore", "--set", "retention.ms=long")
            assert (code, out.endswith("the cluster is unchanged\n")) == (1, True), out
            assert await client.admin.list_topics() == []
            code, out = await backup("restore", "--topic", "orders", "--set", "retention.ms=-1")
            assert (code, out.startswith("restored 1 topic ")) == (0, True), out
            assert [topic.name for topic in await client.admin.list_topics()] == ["orders"]
            found = await client.admin.topic_settings("retention.ms", ["orders"])
            assert found == {"orders": "-1"}

            (place / "data" / "000000001.batches").write_bytes(b"")
            code, out = await backup("verify")
            assert (code, "1 problem" in out) == (1, True), out


def test_the_rate_limit_applies_on_average() -> None:
    pace = Pace(100.0)
    assert pace.pause(10.0, 50) == 0.5
    assert pace.pause(10.5, 50) == 0.5
    assert pace.pause(10.6, 10) == 0.5  # 0.4 left from before / unused capacity does not accumulate
    assert pace.pause(20.0, 100) == 1.0  # what was not used is not saved up
    assert Pace(None).pause(0.0, 10**9) == 0.0


@pytest.mark.ci
@pytest.mark.process
async def test_an_interrupted_backup_says_how_to_continue(tmp_path: Path) -> None:
    connected = asyncio.Event()

    async def stay_silent(reader: asyncio.StreamReader, writer: asyncio.StreamWriter) -> None:
        connected.set()
        await reader.read()
        writer.close()

    async with await asyncio.start_server(stay_silent, "127.0.0.1") as server:
        bootstrap = "{}:{}".format(*server.sockets[0].getsockname())
        command = "-m", "pegel", "backup", "create", str(tmp_path), "-b", bootstrap
        process = await asyncio.create_subprocess_exec(
            sys.executable, *command, stderr=asyncio.subprocess.PIPE
        )
        await connected.wait()
        process.send_signal(signal.SIGTERM)
        _, err = await process.communicate()
    assert process.returncode == 1
    assert b"interrupted: this backup is unfinished; the same command continues it" in err
