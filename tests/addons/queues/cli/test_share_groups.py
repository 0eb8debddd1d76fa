"""``pegel groups`` and ``pegel explain`` with share groups, on a real node."""

from __future__ import annotations

import asyncio
import json
from types import SimpleNamespace

import pytest

import pegel
from dev.support.node import running_node
from pegel.admin.types import ConfigResourceType
from tests.addons.queues.broker.share_group_requests import beat, coordinator
from tests.client.queues.real_queue import real_queue
from tests.tools.cli.harness import pegel as command

pytestmark = pytest.mark.process


async def test_a_share_group_is_treated_like_the_others() -> None:
    async def body(client: pegel.AsyncClient, system: SimpleNamespace) -> None:
        await client.create_topic("jobs", partitions=1)
        beginning = {"share.auto.offset.reset": "earliest"}
        await client.admin.alter_config(ConfigResourceType.GROUP, "workers", beginning)
        await client.send_many("jobs", [b"%d" % i for i in range(10)])
        async with client.queue("jobs", group="workers") as queue:
            for _ in range(3):
                (await anext(queue)).accept()
            (lag,) = await client.admin.group_lag("workers")
            assert lag.progress is not None
            assert (lag.records, lag.progress.in_progress) == (8, 1)
            code, out, _ = await command(system, "groups", "list", "--json")
            (listed,) = json.loads(out)["groups"]
            assert (code, listed["type"].lower(), listed["members"]) == (0, "share", 1)
            code, out, _ = await command(system, "groups", "describe", "workers")
            lines = out.splitlines()
            assert "1 member" in lines[0]
            assert lines[0].endswith("8 jobs left")
            assert lines[2].split()[:5] == ["jobs", "0", "2", "10", "8"]
            assert (lines[4].split()[0], lines[4].split()[-1]) == ("worker@host-3", "1")
            reset = ("groups", "reset-offsets", "workers", "--to-latest")
            code, _, err = await command(system, *reset, "--execute")
            assert (code, "has members; stop them" in err) == (1, True)
        code, out, _ = await command(system, "explain", "--group", "workers")
        assert (code, "No worker is running" in out) == (0, True)
        code, out, _ = await command(system, *reset, "--execute")
        assert (code, "will continue there" in out) == (0, True)
        code, out, _ = await command(system, "groups", "describe", "workers", "--json")
        (partition,) = json.loads(out)["partitions"]
        assert (partition["committed"], partition["lag"], partition["in_progress"]) == (10, 0, 0)
        assert (await command(system, "groups", "delete", "workers"))[0] == 0
        await client.admin.update_feature("share.version", 0, downgrade=True)
        code, _, err = await command(system, "explain", "--group", "workers")
        assert (code, "share.version is 0" in err) == (1, True)

    async with running_node() as node:
        assert node.node.addresses.client is not None
        host, port = node.node.addresses.client
        system = SimpleNamespace(bootstrap=f"{host}:{port}")
        options = pegel.ClientOptions(client_id="worker@host-3")
        async with pegel.AsyncClient(system.bootstrap, options=options) as client:
            await body(client, system)


async def test_a_worker_that_was_killed_is_no_member_like_others() -> None:
    async with running_node() as node:
        assert node.node.addresses.client is not None
        system = SimpleNamespace(bootstrap="{}:{}".format(*node.node.addresses.client))
        await node.create("jobs")
        worker = await coordinator(node)
        await beat(worker, 0, topics=["jobs"])
        code, out, _ = await command(system, "explain", "--group", "workers")
        assert (code, "othing holds the group up" in out) == (0, True)
        worker.close()
        while "othing holds the group up" in out:
            code, out, _ = await command(system, "explain", "--group", "workers")
        assert (code, "No worker is alive: worker raw at 127.0.0.1 was killed" in out) == (
            0,
            True,
        )
        code, _, err = await command(system, "explain", "--group", "none")
        assert (code, "No member has ever joined it" in err) == (1, True)


async def test_dead_letters_of_a_group_without_workers_keep_the_feature_level():
    async with running_node() as node:
        system = SimpleNamespace(bootstrap="{}:{}".format(*node.node.addresses.client))
        allowed = "errors.deadletterqueue.group.enable=true"
        named = "errors.deadletterqueue.topic.name=dlq.jobs"
        for arguments in (
            ("topics", "create", "dlq.jobs", "--config", allowed),
            ("groups", "configs", "workers", "--set", named),
        ):
            assert (await command(system, *arguments))[0] == 0
        lower = ("cluster", "features", "downgrade", "share.version", "1")
        code, _, err = await command(system, *lower)
        assert (code, "dead letters for 1 group, 'workers'" in err) == (1, True)


async def test_waiting_taken_and_failed_jobs_are_told_apart():
    async with real_queue() as real:
        stop, is_busy = asyncio.Event(), asyncio.Event()

        async def handle(job):
            if job.value == b"rejects":
                job.reject("no such customer")
            elif job.value == b"fails":
                raise ConnectionError("the mail service is down")
            else:
                is_busy.set()
                await stop.wait()

        await real.write(b"rejects", b"fails", b"runs", b"waits", b"waits")
        options = {"group": "g", "dead_letters": "failed", "backoff": (600, 600), "stop": stop}
        working = asyncio.create_task(real.client.work("jobs", handle, **options))
        await is_busy.wait()
        while await real.left() != 4:
            await asyncio.sleep(0.01)
        _, out, _ = await command(real, "groups", "describe", "g")
        stop.set()
        await working
        header, row = out.splitlines()[1:3]
        assert header.split()[4:9] == ["LEFT", "WAITING", "TAKEN", "RETRYING", "GIVEN"]
        assert row.split()[4:9] == ["4", "2", "1", "1", "1"]
        assert "ago, in jobs-0@" in out
        assert "`pegel topics dead-letters failed`" in out


@pytest.mark.parametrize(
    ("reset", "left"), [("earliest", 3), ("by_duration:PT1H", 3), ("latest", 0)]
)
async def test_jobs_that_no_worker_has_asked_for_are_counted(reset, left):
    async with running_node() as node:
        bootstrap = "{}:{}".format(*node.node.addresses.client)
        async with pegel.AsyncClient(bootstrap) as client:
            await client.create_topic("jobs", partitions=1)
            await client.send_many("jobs", [b"job"] * 3)
            await client.admin.alter_config("group", "workers", {"share.auto.offset.reset": reset})
            await beat(await coordinator(node), 0, topics=["jobs"])
            assert [lag.records for lag in await client.admin.group_lag("workers")] == [left]
