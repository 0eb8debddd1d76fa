"""The time, the network and the machines on which one or several simulated clusters run."""

from __future__ import annotations

from collections.abc import Callable, Coroutine
from random import Random
from typing import Any

from dev.simulation.cluster.kernel import Scheduler, SimLoop, Trace, bury
from dev.simulation.cluster.machine import Machine, NodeMachine
from dev.simulation.cluster.network import Network
from pegel_broker.config.node_config import NodeConfig


class Stage:
    """Creates machines, advances their time, and ends them. All randomness comes from ``seed``."""

    def __init__(self, seed: int, trace: Trace | None = None) -> None:
        self.seed = seed
        self.trace = trace or Trace()
        self.scheduler = Scheduler(self.trace)
        self.network = Network(self.scheduler, Random(f"{seed}-network"))
        # Called after each step while ``complete`` advances the time.
        self.look: Callable[[set[SimLoop]], None] | None = None
        self._machines: list[Machine] = []

    @property
    def now(self) -> float:
        return self.scheduler.now

    def note(self, text: str) -> None:
        self.trace.add(self.now, text)

    def new_machine(self, name: str) -> Machine:
        machine = Machine(self.scheduler, self.network, name, self.seed)
        self._machines.append(machine)
        return machine

    def new_node(self, config: NodeConfig, name: str = "") -> NodeMachine:
        machine = NodeMachine(self.scheduler, self.network, config, self.seed, self.note, name)
        self._machines.append(machine)
        return machine

    def advance(self, seconds: float) -> None:
        """Advance the time without checking any invariant."""
        self.scheduler.run_until(self.now + seconds)

    def reaches(self, goal: Callable[[], object], step: Callable[[], None], within: float) -> bool:
        """Take steps until ``goal`` holds; return False after ``within`` simulated seconds."""
        end = self.now + within
        while not goal():
            if self.now >= end:
                return False
            step()
        return True

    def complete(self, loop: SimLoop, work: Coroutine[Any, Any, Any], within: float) -> Any:
        """Advance the time until ``work`` is done, and return its result.

        Raises:
            TimeoutError: it is not done after ``within`` simulated seconds.
        """
        task = loop.start(work)
        end = self.now + within
        while not task.done():
            if self.now >= end:
                raise TimeoutError(f"not done within {within:g} simulated seconds")
            self.scheduler.run_until(self.now + 0.02, self.look)
        return task.result()

    def problems(self) -> list[str]:
        """Unhandled exceptions in any process."""
        return [problem for machine in self._machines for problem in machine.problems()]

    def close(self) -> None:
        bury(loop for machine in self._machines for loop in machine.graveyard)
        self.scheduler.close()
