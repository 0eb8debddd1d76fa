"""A node in a process of its own, which reports how much processor time its loop's turns take."""

from __future__ import annotations

import asyncio
import gc
import logging
import multiprocessing
import signal
import threading
import time
import traceback
from collections import Counter
from multiprocessing.connection import Connection
from pathlib import Path
from types import FrameType
from typing import NamedTuple

import psutil

from dev.measure.turns.site import SETTINGS, USERS
from dev.support.node import free_port
from pegel_broker.config.node_config import NodeConfig
from pegel_broker.node.node import Node
from pegel_broker.node.run import run_node

_TICK_SECONDS, _SAMPLE_SECONDS = 0.001, 0.005
# The node has finished what a request began once it uses less than a fifth of a core for this long.
_QUIET_SECONDS, _QUIET_CHECKS_MAX = 0.15, 200


class Turn(NamedTuple):
    """``functions``: those that were running for at least a fifth of the turn, with their share."""

    ms: float = 0.0
    collector_ms: float = 0.0
    functions: tuple[str, ...] = ()


class _Probe:
    """Runs in the node. A timer fires at most once in each turn, so its gaps are the turns."""

    def __init__(self, pipe: Connection) -> None:
        self._pipe = pipe
        self._longest = Turn()
        self._began = self._collector_seconds = 0.0
        self._samples: list[list[str]] = []

    def start(self, node: Node) -> None:
        gc.callbacks.append(self._on_collection)
        signal.signal(signal.SIGPROF, self._sample)
        signal.setitimer(signal.ITIMER_PROF, _SAMPLE_SECONDS, _SAMPLE_SECONDS)
        asyncio.get_running_loop().add_reader(self._pipe.fileno(), self._report)
        self._began = time.thread_time()
        self._tick()
        self._pipe.send((node.addresses.client, node.addresses.http))

    def _on_collection(self, phase: str, _info: object) -> None:
        if threading.current_thread() is threading.main_thread():
            self._collector_seconds += time.thread_time() * (1 if phase == "stop" else -1)

    def _sample(self, _signal: int, frame: FrameType | None) -> None:
        stack = [one.f_code.co_qualname for one, _ in traceback.walk_stack(frame)]
        if "Runner.run" in stack:
            self._samples.append(stack[: stack.index("Runner.run")][::-1])

    def _tick(self) -> None:
        ms = (time.thread_time() - self._began) * 1000
        samples, self._samples = self._samples, []
        if ms > self._longest.ms:
            counts = Counter(name for stack in samples for name in dict.fromkeys(stack))
            shares = {name: count / len(samples) for name, count in counts.items()}
            functions = tuple(
                f"{name} {share:.0%}" for name, share in shares.items() if share >= 0.2
            )
            self._longest = Turn(ms, self._collector_seconds * 1000, functions)
        self._began, self._collector_seconds = time.thread_time(), 0.0
        asyncio.get_running_loop().call_later(_TICK_SECONDS, self._tick)

    def _report(self) -> None:
        self._pipe.recv()
        self._pipe.send(self._longest)
        self._longest = Turn()


def _serve(config: NodeConfig, pipe: Connection) -> None:
    parent = multiprocessing.parent_process()
    assert parent is not None
    logging.disable(logging.WARNING)  # many of these requests are logged as slow
    run_node(config, on_ready=_Probe(pipe).start, lifeline=parent.sentinel)


class ProbedNode:
    """A cluster of one node, so that the work of the broker and of the controller add up."""

    def __init__(self, directory: Path) -> None:
        (directory / "users").write_text(USERS)
        config = NodeConfig(
            node_id=1,
            data_dir=str(directory / "node"),
            controllers={1: ("127.0.0.1", free_port())},
            listen=("127.0.0.1", 0),
            http=("127.0.0.1", 0),
            settings=SETTINGS | {"sasl.bootstrap.users.file": str(directory / "users")},
            forming_wait=0.0,
        )
        context = multiprocessing.get_context("spawn")
        self._pipe, other_end = context.Pipe()
        self._process = context.Process(target=_serve, args=(config, other_end))
        self._process.start()
        other_end.close()
        self.client, self.http = self._pipe.recv()

    def longest_turn(self) -> Turn:
        """Wait until the node is quiet, and return its longest turn since the last call."""
        process = psutil.Process(self._process.pid)
        for _ in range(_QUIET_CHECKS_MAX):
            if process.cpu_percent(_QUIET_SECONDS) < 20:
                break
        self._pipe.send(None)
        turn: Turn = self._pipe.recv()
        return turn

    def close(self) -> None:
        self._process.kill()
        self._process.join()
