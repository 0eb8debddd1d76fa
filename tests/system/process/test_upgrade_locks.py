"""Nodes and clients of the first release with locks work together with those of this one."""

from __future__ import annotations

import asyncio
import os
import sys
from asyncio.subprocess import PIPE, Process
from contextlib import AsyncExitStack, ExitStack
from pathlib import Path

import pytest

import pegel
from dev.support.load import PATIENCE
from dev.support.upgrades import ROOT, Nodes, sources_of
from pegel.protocol.shared_state import LOCKS
from pegel.runtime.free_ports import Ports
from pegel_bench.chaos.releases import PACKAGES, RELEASES
from tests.system.process.shared_value import share_a_value

pytestmark = [pytest.mark.process, pytest.mark.long]


class LockUser:
    """The program ``lock_user.py``."""

    def __init__(self, process: Process) -> None:
        self._process = process

    @classmethod
    async def start(cls, sources: Path, bootstrap: str) -> LockUser:
        program = Path(__file__).parent / "programs" / "lock_user.py"
        paths = os.pathsep.join(str(sources / package) for package in PACKAGES)
        environment = os.environ | {"PYTHONPATH": paths}
        return cls(
            await asyncio.create_subprocess_exec(
                sys.executable, program, bootstrap, stdin=PIPE, stdout=PIPE, env=environment
            )
        )

    async def ask(self, command: str) -> str:
        self._process.stdin.write(f"{command}\n".encode())
        answer = await asyncio.wait_for(self._process.stdout.readline(), PATIENCE)
        assert answer, f"it has ended at `{command}`"
        return answer.decode().strip()

    async def close(self) -> None:
        if self._process.returncode is None:
            self._process.kill()
        await self._process.wait()


class Scene:
    """Two programs, of which the first has the lock, and the tokens that they have had."""

    def __init__(self, nodes: Nodes, client: pegel.AsyncClient, users: list[LockUser]) -> None:
        self.nodes, self.client, self.users = nodes, client, users
        self.tokens: list[int] = []

    async def restart(self, n: int, sources: Path) -> None:
        await asyncio.to_thread(self.nodes.stop, n)
        self.nodes.start(n, sources)
        await asyncio.to_thread(self.nodes.ready, n)

    async def active(self) -> int:
        return (await self.client.admin.describe_quorum()).leader_id

    async def take_turns(self) -> None:
        """Each program waits for the lock, gets it, and writes a value that both of them see."""
        for owner, waiter in (self.users, self.users[::-1]):
            waiting = asyncio.create_task(waiter.ask("lock"))
            async with asyncio.timeout(PATIENCE):
                while len((await self.client.state.entries(LOCKS)).entries) < 2:
                    await asyncio.sleep(0.02)
            assert not waiting.done()
            await owner.ask("unlock")
            token = await waiting
            self.tokens.append(int(token))
            await waiter.ask(f"put {token}")
            assert [await user.ask("next") for user in self.users] == [token, token]


def test_locks_and_watches_last_through_an_upgrade_and_back(tmp_path: Path) -> None:
    async def main(nodes: Nodes, old: Path) -> None:
        for n in nodes.clients:
            nodes.start(n, old)
        for n in nodes.clients:
            await asyncio.to_thread(nodes.ready, n)
        await share_a_value(nodes)
        async with AsyncExitStack() as stack:
            options = pegel.ClientOptions(request_timeout=PATIENCE)
            client = pegel.AsyncClient(nodes.bootstrap, options=options)
            scene = Scene(nodes, await stack.enter_async_context(client), [])
            for sources in (old, ROOT):
                scene.users.append(await LockUser.start(sources, nodes.bootstrap))
                stack.push_async_callback(scene.users[-1].close)
            scene.tokens.append(int(await scene.users[0].ask("lock")))
            await scene.take_turns()
            active = await scene.active()
            first, second = (n for n in nodes.clients if n != active)
            for n, sources in (
                (first, ROOT),  # an old active controller, with a follower of each release
                (second, ROOT),
                (active, old),  # it hands over: a new active controller, with an old follower
                (active, ROOT),
                (first, old),  # the old release reads what the new one has written
            ):
                await scene.restart(n, sources)
                await scene.take_turns()
            assert scene.tokens == sorted(set(scene.tokens))

    with ExitStack() as stack:
        nodes = Nodes(tmp_path, stack.enter_context(Ports()))
        stack.callback(nodes.close)
        asyncio.run(main(nodes, sources_of(RELEASES["format-3"], tmp_path / "old")))
