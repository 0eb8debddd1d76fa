"""The Raft shell: three runners in one event loop, with real files and an in-memory network."""

from __future__ import annotations

import asyncio
import contextlib
import errno
import sys
from collections.abc import AsyncIterator, Iterator
from contextlib import asynccontextmanager
from functools import partial
from itertools import chain, pairwise
from pathlib import Path

import pytest

from dev.support.disk_queue import LoopDiskQueue, LoopDiskQueues
from dev.support.waiting import until
from dev.support.world import real_world
from pegel.runtime.clock import RealClock
from pegel.runtime.disks.disk import RealDisk
from pegel.runtime.disks.reserved_space import RESERVED_SPACE_FILE
from pegel_controller.raft import outbox
from pegel_controller.raft.errors import NotLeaderError, RaftClosedError
from pegel_controller.raft.options import RaftOptions
from pegel_controller.raft.runner import RaftRunner
from pegel_controller.raft.storage import SNAPSHOT_MARGIN
from tests.controller.raft.runners import Machine

VOTERS = {1: ("localhost", 1), 2: ("localhost", 2), 3: ("localhost", 3)}
# No election and no transfer times out, however slow the disk is.
PATIENT = RaftOptions(election_timeout_min=30, election_timeout_max=60)


class Cluster:
    """Three runners; ``cut`` names nodes whose messages are lost both ways."""

    def __init__(self, path: Path, options: RaftOptions | None = None) -> None:
        self.path, self.options = path, options or RaftOptions()
        self.runners: dict[int, RaftRunner] = {}
        self.machines: dict[int, Machine] = {}
        self.cut: set[int] = set()

    async def start(self, node_id: int) -> RaftRunner:
        cluster = self

        class Link:
            def send(self, peer_id: int, payload: bytes) -> None:
                if not cluster.cut & {node_id, peer_id}:
                    loop = asyncio.get_running_loop()
                    loop.call_soon(cluster._deliver, node_id, peer_id, payload)

        world = real_world(node_id)
        machine = self.machines[node_id] = Machine()
        runner = RaftRunner(
            world, node_id, str(self.path / str(node_id)), VOTERS, Link(), self.options, machine
        )
        self.runners[node_id] = runner
        await runner.start()
        return runner

    def _deliver(self, sender: int, to: int, payload: bytes) -> None:
        if to in self.runners:
            self.runners[to].on_message(sender, payload)

    async def stop(self, node_id: int) -> None:
        await self.runners.pop(node_id).close()

    async def leader(self) -> RaftRunner:
        for machine in self.machines.values():
            machine.changed.set()
        async with asyncio.timeout(120):
            while True:
                for runner in self.runners.values():
                    if runner.is_leader and runner.node_id not in self.cut:
                        return runner
                waits = [asyncio.ensure_future(m.changed.wait()) for m in self.machines.values()]
                _, pending = await asyncio.wait(waits, return_when=asyncio.FIRST_COMPLETED)
                for task in pending:
                    task.cancel()
                for machine in self.machines.values():
                    machine.changed.clear()


@asynccontextmanager
async def running_cluster(
    path: Path, options: RaftOptions | None = None, nodes: tuple[int, ...] = (1, 2, 3)
) -> AsyncIterator[Cluster]:
    cluster = Cluster(path, options)
    for node_id in nodes:
        await cluster.start(node_id)
    try:
        yield cluster
    finally:
        for node_id in list(cluster.runners):
            await cluster.stop(node_id)


async def test_proposals_are_committed_in_order_on_every_node(tmp_path: Path) -> None:
    async with running_cluster(tmp_path) as cluster:
        leader = await cluster.leader()
        commands = [b"%d" % i for i in range(200)]
        indexes = await asyncio.gather(*(leader.propose(c) for c in commands))
        assert indexes == list(range(indexes[0], indexes[0] + 200))
        for machine in cluster.machines.values():
            await machine.watch_until(lambda m=machine: len(m.commands) == 200)  # type: ignore[misc]
            assert machine.commands == commands
        await leader.read_barrier()


def test_a_restarted_cluster_has_all_entries(tmp_path: Path) -> None:
    async def first() -> None:
        async with running_cluster(tmp_path) as cluster:
            leader = await cluster.leader()
            for i in range(20):
                await leader.propose(b"%d" % i)

    async def second() -> None:
        async with running_cluster(tmp_path) as cluster:
            leader = await cluster.leader()
            assert cluster.machines[leader.node_id].commands == [b"%d" % i for i in range(20)]
            await leader.propose(b"more")

    asyncio.run(first())
    asyncio.run(second())


def test_a_long_log_is_applied_in_steps_after_a_restart(tmp_path, monkeypatch):
    commands = [b"%d" % i for i in range(100)]

    async def first() -> None:
        async with running_cluster(tmp_path, nodes=(1,)) as cluster:
            leader = await cluster.leader()
            await asyncio.gather(*map(leader.propose, commands))

    async def second() -> None:
        async with running_cluster(tmp_path, nodes=()) as cluster:
            await cluster.start(1)
            applied, counts = cluster.machines[1].commands, [0]
            async with asyncio.timeout(120):
                while len(applied) < len(commands):
                    await asyncio.sleep(0)
                    counts.append(len(applied))
            assert applied == commands
            # The timer and a finished sync can each add a step to an iteration of the event loop.
            assert max(after - before for before, after in pairwise(counts)) <= 3 * 10

    monkeypatch.setattr(outbox, "COMMITTED_MAX", 10)
    monkeypatch.setattr(sys.modules[__name__], "VOTERS", {1: VOTERS[1]})
    asyncio.run(first())
    asyncio.run(second())


async def test_an_isolated_leader_is_replaced_and_its_proposals_fail(tmp_path: Path) -> None:
    async with running_cluster(tmp_path) as cluster:
        old = await cluster.leader()
        await old.propose(b"kept")
        cluster.cut.add(old.node_id)
        lost = asyncio.ensure_future(old.propose(b"lost"))
        new = await cluster.leader()
        assert new is not old
        await new.propose(b"new")
        with pytest.raises(NotLeaderError):
            await lost
        assert not old.lease_valid(RealClock().monotonic())
        cluster.cut.clear()
        machine = cluster.machines[old.node_id]
        await machine.watch_until(lambda: machine.commands == [b"kept", b"new"])


async def test_a_dead_leader_is_replaced_before_the_election_timeout(tmp_path: Path) -> None:
    async with running_cluster(tmp_path, PATIENT) as cluster:
        old = await cluster.leader()
        await old.propose(b"kept")
        await until(lambda: not any(old.follower_lag().values()), "both followers can vote")
        await cluster.stop(old.node_id)
        for runner in cluster.runners.values():
            runner.on_peer_lost(old.node_id)
        new = await cluster.leader()  # within 20 s: nobody waited for the timeout of 30
        assert cluster.machines[new.node_id].commands == [b"kept"]


async def test_snapshots_compact_the_log_and_bring_a_lagging_node_up_to_date(
    tmp_path: Path,
) -> None:
    options = RaftOptions(snapshot_after_entries=50, segment_bytes=2_000)
    async with running_cluster(tmp_path, options) as cluster:
        await cluster.leader()
        await cluster.stop(3)
        leader = await cluster.leader()
        for i in range(180):
            await leader.propose(b"%d" % i)
        await until(lambda: leader.status().snapshot_index >= 150, "the last snapshot is saved")
        late = await cluster.start(3)
        machine = cluster.machines[3]
        await machine.watch_until(lambda: len(machine.commands) == 180)
        assert machine.restored == 1
        await cluster.stop(3)
        assert late.is_leader is False
        await cluster.start(3)
        machine = cluster.machines[3]
        await machine.watch_until(lambda: len(machine.commands) == 180)


async def test_a_voter_uses_little_disk_space_however_much_is_written(
    tmp_path: Path, monkeypatch: pytest.MonkeyPatch
) -> None:
    """All files of an arbiter: the log since the last snapshot, and at most two snapshots. (And
    the reserved space, which has a fixed size.)"""
    after, segment, entry, at_a_time = 100_000, 50_000, 2_000, 20
    options = RaftOptions(snapshot_after_bytes=after, segment_bytes=segment)
    state_bytes = 10 * entry  # a state of constant size, like that of a cluster whose leaders move
    monkeypatch.setattr(Machine, "snapshot_pieces", lambda self: [b",".join(self.commands[-10:])])
    # The log up to a snapshot, the entries that arrive until it is written, and segments that end
    # later.
    bound = after + 4 * at_a_time * entry + 2 * segment + 3 * state_bytes

    def held(node_id: int) -> int:
        total = 0
        for file in (tmp_path / str(node_id)).iterdir():
            if file.name == RESERVED_SPACE_FILE:
                continue
            with contextlib.suppress(FileNotFoundError):  # a segment that is deleted meanwhile
                total += file.stat().st_size
        return total

    def ends_with(machine: Machine, command: bytes) -> bool:
        return machine.commands[-1:] == [command]

    async with running_cluster(tmp_path, options) as cluster:
        leader = await cluster.leader()
        peak = 0
        for i in range(50):
            numbers = range(i * at_a_time, (i + 1) * at_a_time)
            commands = [(b"%d" % number).rjust(entry, b"0") for number in numbers]
            async with asyncio.TaskGroup() as group:
                for command in commands:
                    group.create_task(leader.propose(command))
            # All together: a node whose disk hangs for a moment would write the rest in one go.
            for machine in cluster.machines.values():
                await machine.watch_until(partial(ends_with, machine, commands[-1]))
            peak = max(peak, *(held(n) for n in (1, 2, 3)))
        assert after < peak < bound, "of 2,000,000 bytes written"


async def test_leadership_can_be_transferred(tmp_path: Path) -> None:
    async with running_cluster(tmp_path, PATIENT) as cluster:
        old = await cluster.leader()
        await old.propose(b"x")
        await until(lambda: not any(old.follower_lag().values()), "both followers have answered")
        target = 1 + old.node_id % 3
        await old.transfer_leadership(target)
        new = await cluster.leader()
        assert new.node_id == target


async def test_a_single_voter_leads_at_once(tmp_path: Path) -> None:
    world = real_world(1)
    machine = Machine()

    class Nowhere:
        def send(self, peer_id: int, payload: bytes) -> None:
            raise AssertionError("there is nobody to send to")

    runner = RaftRunner(world, 1, str(tmp_path), {1: ("h", 1)}, Nowhere(), RaftOptions(), machine)
    await runner.start()
    await machine.watch_until(lambda: runner.is_leader)
    assert await runner.propose(b"a") > 1
    await runner.close()
    await runner.close()
    with pytest.raises(RaftClosedError):
        await runner.propose(b"b")


async def test_a_failed_disk_stops_the_node(tmp_path: Path) -> None:
    async with running_cluster(tmp_path) as cluster:
        leader = await cluster.leader()
        await leader.propose(b"kept")
        failures: list[Exception] = []
        leader.on_fatal = failures.append

        def broken(*_: object, **__: object) -> None:
            raise OSError(errno.EIO, "Input/output error")

        leader._storage._wal.append = broken  # type: ignore[method-assign]
        with pytest.raises(RaftClosedError, match="Input/output error"):
            await leader.propose(b"lost")
        assert len(failures) == 1
        assert not leader.is_leader
        cluster.cut.add(leader.node_id)
        new = await cluster.leader()
        # The followers may have received the entry before the leader's own disk failed.
        assert cluster.machines[new.node_id].commands[0] == b"kept"
        # The node is closed with a broken disk: that must not raise.


async def test_a_follower_whose_disk_hangs_still_applies_what_is_committed(tmp_path: Path) -> None:
    async with running_cluster(tmp_path) as cluster:
        leader = await cluster.leader()
        await leader.propose(b"0")
        slow = next(r for r in cluster.runners.values() if r is not leader)
        machine = cluster.machines[slow.node_id]
        await machine.watch_until(lambda: machine.commands == [b"0"])
        slow._storage.save = lambda _batch, _done: None
        commands = [b"%d" % i for i in range(5)]
        for command in commands[1:]:
            await leader.propose(command)
        await machine.watch_until(lambda: len(machine.commands) >= len(commands))
        assert machine.commands == commands


async def test_a_leader_whose_disk_fails_sends_nothing_more(tmp_path: Path) -> None:
    async with running_cluster(tmp_path) as cluster:
        leader = await cluster.leader()
        machine, send, late = cluster.machines[leader.node_id], leader._transport.send, list[bool]()

        def note(peer_id: int, payload: bytes) -> None:
            late.append(leader._closed)
            send(peer_id, payload)

        leader._transport.send = note
        machine.apply = lambda *_: leader._die(OSError("disk"))  # while it applies a commit
        with pytest.raises(RaftClosedError):
            await leader.propose(b"x")
        for _ in range(3):
            await asyncio.sleep(0)
        assert not any(late)


@pytest.mark.parametrize("slow", ["encoding", "writing"])
async def test_entries_are_committed_while_a_snapshot_is_taken(
    tmp_path: Path, monkeypatch: pytest.MonkeyPatch, slow: str
) -> None:
    may_end, held, new_queue = asyncio.Event(), [], LoopDiskQueues.__call__

    def pieces(machine: Machine) -> Iterator[bytes]:
        return chain([b",".join(machine.commands)], iter(lambda: may_end.is_set() or b"", True))

    def slow_for_snapshots(queues: LoopDiskQueues, name: str) -> LoopDiskQueue:
        queue = new_queue(queues, name)
        if "snapshot" in name and not may_end.is_set():
            queue.hold()
            held.append(queue)
        return queue

    if slow == "encoding":
        monkeypatch.setattr(Machine, "snapshot_pieces", pieces)
    else:
        monkeypatch.setattr(LoopDiskQueues, "__call__", slow_for_snapshots)

    async with running_cluster(tmp_path, RaftOptions(snapshot_after_entries=10)) as cluster:
        leader, commands = await cluster.leader(), [b"%d" % i for i in range(15)]
        for command in commands:
            await leader.propose(command)
        assert leader.status().snapshot_index == 0
        may_end.set()
        for queue in held:
            queue.release()
        await until(lambda: leader.status().snapshot_index > 0, "the snapshot is saved")
        await cluster.stop(leader.node_id)
        await cluster.start(leader.node_id)
        machine = cluster.machines[leader.node_id]
        await machine.watch_until(lambda: len(machine.commands) >= len(commands))
        assert (machine.restored, machine.commands) == (1, commands)


async def test_a_snapshot_that_is_wanted_is_taken_before_a_node_stops(
    tmp_path: Path, monkeypatch: pytest.MonkeyPatch
) -> None:
    monkeypatch.setattr("pegel_controller.raft.snapshots.PAUSE", 600)
    monkeypatch.setattr(Machine, "snapshot_pieces", lambda self: [b"", b",".join(self.commands)])

    async with running_cluster(tmp_path) as cluster:
        leader = await cluster.leader()
        leader.snapshot_soon(await leader.propose(b"unknown to older releases"))
        index = await leader.propose(b"last")
        await cluster.stop(leader.node_id)
        assert (await cluster.start(leader.node_id)).status().snapshot_index == index


async def test_an_older_snapshot_of_its_own_does_not_replace_that_of_the_leader(
    tmp_path: Path,
) -> None:
    async with running_cluster(tmp_path, RaftOptions(snapshot_after_entries=10)) as cluster:
        leader = await cluster.leader()
        late, may_end = next(n for n in VOTERS if n != leader.node_id), asyncio.Event()
        machine, runner = cluster.machines[late], cluster.runners[late]
        waiting = iter(lambda: may_end.is_set() or b"", True)
        machine.snapshot_pieces = lambda: chain([b",".join(machine.commands)], waiting)
        for number in range(15):
            await leader.propose(b"%d" % number)
        await machine.watch_until(lambda: len(machine.commands) == 15)
        cluster.cut.add(late)
        for number in range(15, 50):
            await leader.propose(b"%d" % number)
        await until(lambda: leader.status().snapshot_index > 30, "the leader has compacted")
        cluster.cut.clear()
        await machine.watch_until(lambda: len(machine.commands) == 50)
        may_end.set()
        await until(lambda: runner._snapshots._task is None, "its own one is saved")
        await cluster.stop(late)
        assert (await cluster.start(late)).status().snapshot_index > 30
        await cluster.machines[late].watch_until(lambda: len(cluster.machines[late].commands) == 50)
        assert cluster.machines[late].commands == machine.commands


async def test_a_large_snapshot_that_would_fill_the_disk_is_not_even_tried(
    tmp_path: Path, monkeypatch: pytest.MonkeyPatch, caplog: pytest.LogCaptureFixture
) -> None:
    monkeypatch.setattr(Machine, "snapshot_pieces", lambda _: [bytes(2 * SNAPSHOT_MARGIN)])
    monkeypatch.setattr(RealDisk, "usage", lambda _disk, _path: (1 << 40, 2 * SNAPSHOT_MARGIN))

    async with running_cluster(tmp_path, RaftOptions(snapshot_after_entries=2)) as cluster:
        leader = await cluster.leader()
        await leader.propose(b"first")
        await until(lambda: "is postponed" in caplog.text, "it has found no room")
        await leader.propose(b"second")
        assert not [*tmp_path.glob("*/*.snapshot*")]


async def test_pauses_add_up_until_the_controller_asks_for_them(tmp_path: Path) -> None:
    async with running_cluster(tmp_path, PATIENT, nodes=(1,)) as cluster:
        runner, now = cluster.runners[1], RealClock().monotonic()
        for later in 1000, 2000:
            runner._note_pause(now + later)
        assert runner.take_pause(now + 2000) > 1500
        assert runner.take_pause(now + 2000) == 0
