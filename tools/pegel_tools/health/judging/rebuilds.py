"""What becomes of the replicas of a broker that is down: when they are rebuilt, or why not.

Pure. Health, ``explain``, ``balance`` and the live page all use these words.
"""

from __future__ import annotations

import math
from collections.abc import Iterable, Mapping, Sequence, Set
from dataclasses import asdict, dataclass

from pegel.admin.types import ClusterDescription, LogDir, Reassignment, TopicDescription
from pegel.text.plurals import counted
from pegel_tools.health.judging.problem import Health, Problem
from pegel_tools.sizes import size_text


@dataclass(slots=True)
class Rebuild:
    """The replicas that one fenced broker still has, by what can happen to them.

    Attributes:
        seconds_left: until the controller starts; ``math.inf`` if it never does, and None if the
            cluster does not say.
        moving: replicas whose replacements are being copied.
        waiting: replicas that a live broker could take.
        without_spare: replicas of partitions that every live broker with room has already.
        without_leader: replicas of partitions that have no leader to copy from.
        bytes_left: what remains to be copied for ``moving`` and ``waiting``.
    """

    broker: int
    seconds_left: float | None = None
    moving: int = 0
    waiting: int = 0
    without_spare: int = 0
    without_leader: int = 0
    bytes_left: int = 0

    @property
    def replicas(self) -> int:
        return self.moving + self.waiting + self.without_spare + self.without_leader

    @property
    def is_under_way(self) -> bool:
        return bool(self.moving or (self.waiting and self.seconds_left == 0))

    def steps(self) -> list[Problem]:
        """What happens next. At most one of the steps has a command, which speeds that up."""
        found = [self._progress()] if self.moving or self.waiting else []
        if self.without_spare:
            text = (
                f"{self._share(self.without_spare)} cannot be rebuilt, as there is no spare "
                "broker: add a broker to the cluster"
            )
            found.append(self._step("no spare", text, n=self.without_spare))
        if self.without_leader:
            text = (
                f"{self._share(self.without_leader)} cannot be rebuilt, as there is no leader to "
                "copy from"
            )
            found.append(self._step("no source", text, n=self.without_leader))
        remove = f"pegel cluster remove {self.broker}"
        return found or [self._step("rebuilt", "it has no replicas left to rebuild", remove)]

    def _progress(self) -> Problem:
        count, left = self.moving + self.waiting, self.seconds_left
        if self.is_under_way:
            text = (
                f"its replicas are being rebuilt on other brokers: {count:,} to go, with "
                f"{size_text(self.bytes_left)} left to copy"
            )
            return self._step("rebuilding", text, n=count, bytes=self.bytes_left)
        drain, which = f"pegel cluster drain {self.broker}", self._share(count)
        if left is None:
            return self._step(
                "rebuild possible", f"{which} can be rebuilt on other brokers", drain, n=count
            )
        if math.isinf(left):
            text = f"{which} will not be rebuilt, as replica.replacement.timeout.ms is -1"
            return self._step("rebuild off", text, drain, n=count)
        seconds = _rounded_up(left)
        when = f"{seconds} s" if seconds < 120 else f"{seconds // 60:,} min"
        text = f"{which} will be rebuilt on other brokers in {when}"
        return self._step("rebuild countdown", text, drain, n=count, seconds=seconds)

    def _share(self, count: int) -> str:
        whole = f"its {counted(self.replicas, 'replica')}"
        return whole if count == self.replicas else f"{count:,} of {whole}"

    def _step(self, kind: str, text: str, command: str = "", **about: int) -> Problem:
        return Problem(Health.DEGRADED, text, command, kind, {"broker": self.broker, **about})

    def lines(self) -> list[str]:
        """The same for commands that have not said yet that the broker is down."""
        steps = self.steps()
        told = [f"broker {self.broker} is down: {'; '.join(step.text for step in steps)}"]
        return told + [f"{purpose_of(step)}: {step.command}" for step in steps if step.command]

    def document(self) -> dict[str, object]:
        """The JSON form; ``seconds_left`` is null unless the controller will start by itself."""
        left = None if self.seconds_left == math.inf else self.seconds_left
        return {**asdict(self), "replicas": self.replicas, "seconds_left": left}


def purpose_of(step: Problem) -> str:
    """What the command of one of ``Rebuild.steps`` is for."""
    return "if it is gone for good" if step.kind == "rebuilt" else "to rebuild them now"


def _rounded_up(seconds: float) -> int:
    """Coarse enough for the live page, which announces each change to screen readers."""
    step = 5 if seconds <= 115 else 60
    return math.ceil(seconds / step) * step


def find_rebuilds(
    cluster: ClusterDescription,
    topics: Iterable[TopicDescription],
    moves: Sequence[Reassignment],
    log_dirs: Sequence[LogDir],
    countdowns: Mapping[int, float],
    full: Set[int] = frozenset(),
) -> dict[int, Rebuild]:
    """By fenced broker. ``topics`` include the replicas that ``moves`` are adding.

    The brokers in ``full`` get no more replicas, because they are cordoned or lack the memory.
    """
    found = {
        b.node_id: Rebuild(b.node_id, countdowns.get(b.node_id))
        for b in cluster.brokers
        if b.fenced
    }
    if not found:
        return {}
    live = {b.node_id for b in cluster.brokers if not b.fenced}
    sizes = {(r.topic, r.partition, d.node_id): r.size_bytes for d in log_dirs for r in d.replicas}
    moving = {tuple(move.partition): move for move in moves}
    for topic in topics:
        for p in topic.partitions:
            key = topic.name, p.partition
            move, size = moving.get(key), sizes.get((*key, p.leader), 0)
            spares = len(live.difference(p.replicas, full))
            receivers = [b for b in move.adding if b in live] if move else []
            for broker in filter(found.__contains__, p.replicas):
                rebuild = found[broker]
                if p.leader < 0:
                    rebuild.without_leader += 1
                elif move is not None and broker in move.removing:
                    rebuild.moving += 1
                    if receivers:
                        rebuild.bytes_left += max(0, size - sizes.get((*key, receivers.pop()), 0))
                elif spares:
                    spares -= 1
                    rebuild.waiting += 1
                    rebuild.bytes_left += size
                else:
                    rebuild.without_spare += 1
    return found
