"""What stops a node, and what does not."""

from __future__ import annotations

import asyncio
import random
from types import SimpleNamespace
from typing import Any, cast

import pytest

from dev.support.disk_queue import LoopDiskQueues
from dev.support.logs import FixedClock
from dev.support.memory_disk import MemoryDisk
from dev.support.node import free_port, running_node
from pegel.runtime import World
from pegel.runtime.clock import RealClock
from pegel.runtime.networks.network import RealNetwork
from pegel_broker.config.node_config import ROLE_BROKER, NodeConfig
from pegel_broker.membership.cluster_clock import ClusterClock
from pegel_broker.membership.known_controllers import read_controllers
from pegel_broker.node import data_directory
from pegel_broker.node.last_run import BOOT_ID_FILE, BOOT_ID_PATH, current_run, read_last_run
from pegel_broker.node.log_maintenance import LogMaintenance
from pegel_broker.node.node import Node
from pegel_broker.replication.partition.pending_replicas import FEW

TIMEOUT = 20.0


async def test_metadata_that_cannot_be_applied_stops_the_node(
    monkeypatch: pytest.MonkeyPatch,
) -> None:
    """A change may be half applied: as a leader, it would use the wrong state."""
    async with running_node() as under_test:
        node = under_test.node
        replicas, session = node.replicas, node.session
        assert replicas is not None
        assert session is not None

        def apply(*_: object) -> None:
            raise KeyError("no such replica")

        monkeypatch.setattr(replicas, "apply", apply)
        asking = asyncio.ensure_future(under_test.create("t"))
        async with asyncio.timeout(TIMEOUT):
            error = await node.failed
        assert str(error) == "the task metadata of this broker failed: KeyError: 'no such replica'"
        assert not replicas.authority.holds_lease(node.world.clock.monotonic())
        await asyncio.gather(*session._tasks, return_exceptions=True)  # it sends no more heartbeats
        asking.cancel()
        await asyncio.gather(asking, return_exceptions=True)


async def test_a_single_replica_that_cannot_be_updated_stops_the_node(
    monkeypatch: pytest.MonkeyPatch,
) -> None:
    """Replicas are updated in later iterations of the event loop, with the same rule."""
    async with running_node() as under_test:
        node = under_test.node
        replicas = node.replicas
        assert replicas is not None

        def take(*_: object, **__: object) -> None:
            raise KeyError("no such replica")

        monkeypatch.setattr(replicas._metadata_applier, "_update_replica", take)
        asking = asyncio.ensure_future(under_test.create("t", partitions=FEW + 1))
        async with asyncio.timeout(TIMEOUT):
            error = await node.failed
        assert "cannot apply the metadata: KeyError: 'no such replica'" in str(error)
        assert not replicas.authority.holds_lease(node.world.clock.monotonic())
        asking.cancel()
        await asyncio.gather(asking, return_exceptions=True)


async def test_failing_to_save_the_list_of_controllers_stops_nothing(
    monkeypatch: pytest.MonkeyPatch, caplog: pytest.LogCaptureFixture
) -> None:
    """The list only helps the next start; and writing it is retried."""
    async with running_node() as under_test:
        node = under_test.node
        joined = {2: ("127.0.0.1", 9)}

        def full(*_: object) -> None:
            raise OSError(28, "No space left on device", "/node/controllers.json")

        with monkeypatch.context() as patched:
            patched.setattr(data_directory, "write_controllers", full)
            node._on_controllers(joined)
        assert "/node/controllers.json: No space left on device" in caplog.text
        node._on_controllers(joined)
        assert read_controllers(node.world.disk, "/node") == joined


async def test_a_start_that_is_cancelled_while_no_controller_responds_leaves_no_task() -> None:
    world = World(RealClock(), RealNetwork(), MemoryDisk(), LoopDiskQueues(), random.Random(1))
    config = NodeConfig(
        node_id=2,
        data_dir="/node",
        controllers={1: ("127.0.0.1", free_port())},
        roles=frozenset({ROLE_BROKER}),
        listen=("127.0.0.1", 0),
    )
    node = Node(world, config)
    starting = asyncio.create_task(node.start())
    await asyncio.sleep(0)  # nothing waits before the search for a controller
    assert node.channel is not None
    starting.cancel()
    await asyncio.wait({starting})
    assert asyncio.all_tasks() == {asyncio.current_task()}


async def test_a_broker_finds_a_controller_that_has_moved() -> None:
    async with running_node() as under_test:
        first = under_test.node
        world = World(RealClock(), RealNetwork(), MemoryDisk(), LoopDiskQueues(), random.Random(1))
        config = NodeConfig(
            node_id=2,
            data_dir="/node",
            controllers={first.config.node_id: ("127.0.0.1", free_port())},
            roles=frozenset({ROLE_BROKER}),
            listen=("127.0.0.1", 0),
        )
        node = Node(world, config)
        starting = asyncio.create_task(node.start())
        await asyncio.sleep(0)
        node.move_controller(first.config.node_id, first.addresses.controller)
        async with asyncio.timeout(TIMEOUT):
            await starting
            await node.ready.wait()
        assert first.broker.image.brokers.keys() == {first.config.node_id, 2}
        await node.stop(controlled=False)


async def test_no_records_are_deleted_before_the_topics_settings_are_known() -> None:
    """With the default retention, a node that finds no controller would delete records that must
    be kept."""
    looked = asyncio.Event()
    caught_up = asyncio.Event()
    logs = SimpleNamespace(retention=lambda *_: looked.set())
    replicas = SimpleNamespace(
        logs=logs,
        tombstones=SimpleNamespace(may_expire=None),
        topic_stats={},
        repairs=SimpleNamespace(journal=None),
    )
    context: Any = SimpleNamespace(
        config=SimpleNamespace(number_at_start=lambda _key: 0),
        world=SimpleNamespace(clock=SimpleNamespace(wall_ms=lambda: 0, monotonic=float)),
    )
    broker = SimpleNamespace(
        world=context.world,
        replicas=replicas,
        coordinators=SimpleNamespace(is_loading=bool),
        number_now=int,
    )
    storage: Any = SimpleNamespace(logs=logs, clock=ClusterClock(FixedClock(), int), last_time=None)
    maintenance = LogMaintenance(context, cast(Any, broker), storage)
    retention = asyncio.ensure_future(maintenance._apply_retention(caught_up))
    for _ in range(20):
        await asyncio.sleep(0)
    assert not looked.is_set()
    caught_up.set()
    async with asyncio.timeout(TIMEOUT):
        await looked.wait()
    retention.cancel()


@pytest.mark.parametrize(
    ("now", "before", "expected"),
    [
        ("one", "one 1 ", True),
        ("one", "one 2 ", False),
        ("one", "one", False),
        ("one", None, False),
        ("two", "one 1 ", False),
        (None, "", False),
        (None, None, False),
    ],
)
def test_only_the_same_boot_and_mount_have_kept_the_page_cache(
    now: str | None, before: str | None, expected: bool
) -> None:
    """Outside Linux, the remains of a write after a power failure would count as corruption."""
    disk = MemoryDisk()
    for path, content in ((BOOT_ID_PATH, now), (f"/data/{BOOT_ID_FILE}", before)):
        if content is not None:
            disk.make_directories(path.rpartition("/")[0])
            disk.write_file(path, content.encode())
    last_run = read_last_run(disk, f"/data/{BOOT_ID_FILE}")
    assert current_run(disk, "/data").is_same_mount(last_run) == expected
