"""Complete Raft servers, including log files, whose disks lag behind what the quorum has.

Entries that a quorum has are applied, and may be in a snapshot, before a slow disk has them, and
here snapshots are taken constantly. Servers are killed and lose power, also during a disk call.
Each one must restart with exactly what all of them have applied. How far they get in the meantime
is left to chance; after the faults they must make progress.
"""

from __future__ import annotations

from functools import partial
from random import Random

import pytest

from dev.simulation.cluster.kernel import Scheduler, Trace, bury
from dev.simulation.cluster.machine import Machine
from dev.simulation.cluster.network import Network
from pegel_controller.raft.errors import RaftError
from pegel_controller.raft.options import RaftOptions
from pegel_controller.raft.runner import RaftRunner

VOTERS = {n: (f"r{n}", 1) for n in (1, 2, 3)}
TROUBLE = 20.0  # simulated seconds
HEALED_WITHIN = 20.0
GO_ON = 20  # commands after the faults
SEEDS = (*range(6), 61)  # with 61, a log had lost the record of what follows it


class Server:
    """One host, and the commands that its server has applied."""

    def __init__(self, world: Servers, n: int) -> None:
        self.world, self.n = world, n
        self.machine = Machine(world.scheduler, world.network, f"r{n}", world.seed)
        self.runner: RaftRunner | None = None
        self.commands: list[bytes] = []

    def start(self, _: None = None) -> None:
        if self.machine.loop is None:
            if not self.machine.powered:
                self.machine.boot()
            self.machine.disk.slow = self.world.random.choice((0.0, 0.3, 1.0, 4.0))
            self.commands = []
            self.machine.new_loop().start(self._run())

    async def _run(self) -> None:
        assert self.machine.loop is not None
        world = self.machine.new_world(self.machine.loop)
        runner = RaftRunner(world, self.n, "/raft", VOTERS, self, self.world.options, self)
        try:
            await runner.start()
        except RaftError as error:
            self.world.violations.append(f"server {self.n} does not start: {error}")
        else:
            self.runner = runner

    def end(self) -> None:
        if self.machine.loop is None:
            return
        self.runner = None
        if self.world.random.random() < 0.5:
            self.machine.end_process()
        else:
            self.machine.lose_power()
        self.world.scheduler.after(self.world.random.uniform(0.0, 2.0), self.start)

    def end_in_disk_call(self) -> None:
        self.machine.disk.on_crash = self.end
        self.machine.disk.crash_in = self.world.random.randint(1, 12)

    # -- RaftTransport

    def send(self, peer_id: int, payload: bytes) -> None:
        r = self.world.random
        if r.random() >= self.world.loss:
            there = partial(self.world.servers[peer_id].take, self.n, payload)
            self.world.scheduler.after(r.uniform(0.0005, 0.01), lambda _: there())

    def take(self, sender: int, payload: bytes) -> None:
        if self.runner is not None and self.machine.loop is not None:
            self.machine.loop.call_soon(self.runner.on_message, sender, payload)

    # -- RaftStateMachine

    def apply(self, index: int, term: int, data: bytes) -> None:
        known = self.world.log.setdefault(index, (term, data))
        if known != (term, data):
            self.world.violations.append(f"entry {index} is two")
        self.commands.append(data)
        self._check(index)

    def snapshot_pieces(self) -> list[bytes]:
        return [b"", b"", b",".join(self.commands)]  # with pauses, in which anything may happen

    def restore(self, index: int, term: int, data: bytes) -> None:
        self.commands = data.split(b",") if data else []
        self._check(index)

    def _check(self, index: int) -> None:
        if self.commands != [
            data for at, (_, data) in sorted(self.world.log.items()) if at <= index
        ]:
            self.world.violations.append(f"server {self.n} differs at {index}")

    def on_leader_change(self, leader_id: int | None, term: int, is_leader: bool) -> None: ...


class Servers:
    """One history; all its randomness comes from ``seed``."""

    def __init__(self, seed: int) -> None:
        self.seed = seed
        self.random = Random(f"servers {seed}")
        self.loss = self.random.choice((0.0, 0.05))
        self.options = RaftOptions(
            snapshot_after_entries=self.random.choice((1, 1, 3)),
            snapshot_chunk_bytes=500,
            segment_bytes=300,
        )
        self.scheduler = Scheduler(Trace(hashed=False))
        self.network = Network(self.scheduler, Random(f"{seed} network"))
        self.log: dict[int, tuple[int, bytes]] = {}
        self.violations: list[str] = []
        self.servers = {n: Server(self, n) for n in VOTERS}

    def propose(self, count: int) -> None:
        for server in self.servers.values():
            if server.runner is not None and server.runner.is_leader:
                assert server.machine.loop is not None
                for _ in range(count):
                    command = b"%d" % self.random.getrandbits(20)
                    server.machine.loop.call_soon(server.runner.propose_nowait, command)

    def run(self) -> None:
        r = self.random
        for server in self.servers.values():
            server.start()
        trouble_at = 2.0
        while self.scheduler.now < TROUBLE and not self.violations:
            self.scheduler.run_until(self.scheduler.now + r.uniform(0.01, 0.2))
            self.propose(r.randint(1, 4))
            if self.scheduler.now >= trouble_at:
                trouble_at += r.uniform(0.1, 3.0)
                victim = self.servers[r.choice(sorted(VOTERS))]
                r.choice((victim.end, victim.end_in_disk_call))()
        end, wanted = self.scheduler.now + HEALED_WITHIN, len(self.log) + GO_ON
        while not self.violations and not self._healed(wanted):
            if self.scheduler.now > end:
                self.violations.append("they do not go on together")
            for server in self.servers.values():
                server.machine.disk.slow, server.machine.disk.crash_in = 0.0, None
            if len(self.log) < wanted:
                self.propose(4)
            self.scheduler.run_until(self.scheduler.now + 0.1)

    def _healed(self, wanted: int) -> bool:
        counts = {len(s.commands) if s.runner is not None else -1 for s in self.servers.values()}
        return len(self.log) >= wanted and counts == {len(self.log)}

    def close(self) -> None:
        bury(loop for server in self.servers.values() for loop in server.machine.graveyard)
        self.scheduler.close()


@pytest.mark.parametrize("seed", SEEDS)
def test_every_server_restarts_with_the_entries_that_were_applied(seed: int) -> None:
    servers = Servers(seed)
    try:
        servers.run()
        assert not servers.violations
    finally:
        servers.close()
