"""Lives of targets, each in its own process, and how a failure is repeated.

So memory kept by one life is not attributed to the next, and a life that crashes its process, or
hangs outside of Python, is a failure like any other.
"""

from __future__ import annotations

import multiprocessing
import time
from collections.abc import Iterator
from dataclasses import dataclass
from multiprocessing.connection import Connection, wait
from multiprocessing.process import BaseProcess

from dev.fuzz.campaign import FRAMES_OF_A_LIFE, Figures, FuzzError, run_life, shrink
from dev.support.command import ignore_interrupts

# By the clock: a life takes 3 s of CPU time, and a failure is repeated up to seven times.
LIFE_SECONDS_MAX = 600.0
# A fork has everything that was imported.
_CONTEXT = multiprocessing.get_context("fork")


@dataclass(frozen=True, slots=True)
class Turn:
    """One life. ``fed``: only these frames are sent to the target."""

    target: str
    seed: int
    fed: range | None = None


@dataclass(frozen=True, slots=True)
class Lived:
    """Its results, or the error and how to repeat it."""

    turn: Turn
    figures: Figures | None
    failure: str = ""


def again(target: str, seed: int, fed: range | None = None) -> str:
    """The command that repeats a life, or the necessary part of it."""
    command = f"python -m dev.fuzz --target {target} --seed {seed} --lives 1"
    return command if fed is None else f"{command} --frames {fed.start}-{fed.stop - 1}"


def life(turn: Turn) -> Lived:
    """Runs a life in this process. For a failure, it searches for the fewest frames that fail."""
    target, seed, fed = turn.target, turn.seed, turn.fed
    try:
        frames = FRAMES_OF_A_LIFE if fed is None else fed.stop
        return Lived(turn, run_life(target, seed, frames, fed))
    except Exception as error:
        failure = error if isinstance(error, FuzzError) else FuzzError(str(error))
        fewest = shrink(target, seed, failure) if fed is None else fed
        text = f"{type(error).__name__}: {error}\n  {len(fewest):,} frames are enough"
        return Lived(turn, None, f"{text}\n  repeat: {again(target, seed, fewest)}")


def lives(turns: Iterator[Turn], processes: int) -> Iterator[Lived]:
    """Runs several lives at once; yields them in the order in which they end."""
    running: dict[Connection, tuple[Turn, BaseProcess, float]] = {}
    try:
        while True:
            while len(running) < processes and (turn := next(turns, None)) is not None:
                answer, process = _begin(turn)
                running[answer] = turn, process, time.monotonic() + LIFE_SECONDS_MAX
            if not running:
                return
            first = min(deadline for _, _, deadline in running.values())
            wait(list(running), max(0.0, first - time.monotonic()))
            for answer, (turn, process, deadline) in list(running.items()):
                if answer.poll() or time.monotonic() >= deadline:
                    del running[answer]
                    yield _end(turn, process, answer)
    finally:
        for _, process, _ in running.values():
            process.kill()
            process.join()


def _begin(turn: Turn) -> tuple[Connection, BaseProcess]:
    answer, sender = _CONTEXT.Pipe(duplex=False)
    process = _CONTEXT.Process(target=_live, args=(turn, sender))
    process.start()
    sender.close()
    return answer, process


def _live(turn: Turn, sender: Connection) -> None:
    ignore_interrupts()
    sender.send(life(turn))


def _end(turn: Turn, process: BaseProcess, answer: Connection) -> Lived:
    """Its output, or that there was none before its end or the timeout."""
    repeat = f"\n  repeat: {again(turn.target, turn.seed, turn.fed)}"
    try:
        if answer.poll():
            found: Lived = answer.recv()
            return found
        return Lived(turn, None, f"hung: no end within {LIFE_SECONDS_MAX:g} s{repeat}")
    except EOFError:
        process.join()
        return Lived(turn, None, f"its process ended with {process.exitcode}{repeat}")
    finally:
        process.kill()
        process.join()
        answer.close()
