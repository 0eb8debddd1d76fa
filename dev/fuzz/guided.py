"""Coverage-guided fuzzing with Atheris (libFuzzer): inputs that reach new code are kept and varied.

``python -m dev.fuzz.guided broker --seconds 60`` instruments Pegel's code as it is imported,
including the codecs that are compiled at run time. One input is one frame, without its length, sent
to a node that lives for a few thousand of them. Useful inputs are kept in ``dev/fuzz/guided/``,
one per line in hexadecimal; ``test_guided.py`` replays them without Atheris. ``--keep FOLDER``
saves what a run finds, and the input that failed (``failed-…``).
"""

from __future__ import annotations

import argparse
import asyncio
import contextlib
import importlib.util
import logging
import math
import os
import random
import re
import shlex
import shutil
import subprocess
import sys
import tempfile
import time
from collections.abc import Iterator, Sequence
from dataclasses import dataclass
from pathlib import Path
from typing import TYPE_CHECKING

from dev.support.command import Interruptible

if TYPE_CHECKING:
    from dev.fuzz.inputs import Player

TARGETS = ("broker", "controller", "client", "http")
CORPUS = Path(__file__).parent / "guided"
INPUT_BYTES_MAX = 4096
EXAMPLES_MAX = 200
COVERED = b"INITED"  # libFuzzer's message after it has run the initial inputs
BEGUN = b"pegel: everything is instrumented"
# For one run, including its start: instrumenting the code takes 4 to 10 s, and three times that on
# a busy machine.
SECONDS_MIN = 30.0
INPUT_SECONDS_MAX = 20
# After its time: to notice an input that hangs, and to report the end.
ENDS_WITHIN = INPUT_SECONDS_MAX + 20.0
MEMORY_MIB_MAX = 2048
# The node is replaced then: what it has received would slow it down.
INPUTS_OF_A_LIFE = 5_000
_STATUS = re.compile(rb"#(\d+)\s+(\w+)\s+cov: (\d+) ft: (\d+)")


def is_there() -> bool:
    """Whether Atheris is installed: it has wheels only for Linux and some versions of Python."""
    return importlib.util.find_spec("atheris") is not None


@dataclass(frozen=True, slots=True)
class Guided:
    """The results of one run. ``covered`` counts edges, ``features`` edges by how often they
    ran."""

    target: str
    executions: int
    covered_at_start: int
    covered: int
    features: int
    failure: str

    def __str__(self) -> str:
        if not self.executions and not self.failure:
            return f"{self.target}, guided: its start took all of its time, it needs more --seconds"
        return (
            f"{self.target}, guided: {self.executions:,} inputs, {self.covered_at_start:,} edges "
            f"with the inputs it began with, {self.covered:,} at the end, "
            f"{self.features:,} features{self.failure and ': ' + self.failure}"
        )


def run_some(targets: Sequence[str], seconds: float) -> Iterator[Guided]:
    """Fuzzes as many targets as there is time for, each for at least ``SECONDS_MIN``; a random
    choice if not all fit."""
    side_by_side = min(os.cpu_count() or 1, len(targets))
    rounds = min(math.ceil(len(targets) / side_by_side), int(seconds // SECONDS_MIN))
    chosen = random.sample(targets, min(len(targets), rounds * side_by_side))
    for at in range(0, len(chosen), side_by_side):
        yield from run(chosen[at : at + side_by_side], seconds / rounds)


def run(targets: Sequence[str], seconds: float, keep: Path | None = None) -> list[Guided]:
    """Fuzzes several targets at once, each in its own process; ``seconds`` includes their start.

    ``keep``: directory for inputs that found something.
    """
    deadline = time.time() + seconds
    with contextlib.ExitStack() as stack:
        begun = [stack.enter_context(_Run(target, deadline, keep)) for target in targets]
        return [one.result() for one in begun]


class _Run:
    """The process of one target, which ends with the ``with`` block."""

    def __init__(self, target: str, deadline: float, keep: Path | None) -> None:
        self._target, self._deadline, self._keep = target, deadline, keep

    def __enter__(self) -> _Run:
        self._folder = tempfile.TemporaryDirectory(prefix="pegel-fuzz-")
        work = Path(self._folder.name)
        self._found, self._log = self._keep or work / "found", work / "log"
        for folder in (self._found, work / "seeds"):
            folder.mkdir(exist_ok=True)
        for number, data in enumerate(kept(self._target)):
            (work / "seeds" / f"kept-{number}").write_bytes(data)
        with self._log.open("wb") as log:
            self._process = subprocess.Popen(
                [
                    sys.executable,
                    "-m",
                    "dev.fuzz.guided",
                    self._target,
                    "--worker",
                    str(self._deadline),
                    str(self._found),
                    str(work / "seeds"),
                ],
                stdin=subprocess.DEVNULL,
                stdout=log,
                stderr=subprocess.STDOUT,
            )
        return self

    def __exit__(self, *_error: object) -> None:
        self._process.kill()
        self._process.wait()
        self._folder.cleanup()

    def result(self) -> Guided:
        """Waits for its end; if the time is up before its start was complete, that is the end."""
        failure = ""
        try:
            self._process.wait(max(0.0, self._deadline - time.time()))
        except subprocess.TimeoutExpired:
            if BEGUN not in self._log.read_bytes():
                return Guided(self._target, 0, 0, 0, 0, "")
            try:
                self._process.wait(ENDS_WITHIN)
            except subprocess.TimeoutExpired:
                failure = f"no end within {ENDS_WITHIN:g} s after its time"
        return _figures(self._target, self._log.read_bytes(), failure or self._failure())

    def _failure(self) -> str:
        if not self._process.returncode:
            return ""
        lines = self._log.read_text(errors="replace").splitlines()
        told = [line for line in lines if re.search(r"Error|ERROR|input: ", line)]
        failure = " | ".join(told[:3]) or f"exit code {self._process.returncode}: {lines[-3:]}"
        return failure + _kept_failure(self._target, self._found)


def _figures(target: str, log: bytes, failure: str) -> Guided:
    statuses = [
        (word, (int(number), int(covered), int(features)))
        for number, word, covered, features in _STATUS.findall(log)
    ]
    begun = next((numbers for word, numbers in statuses if word == COVERED), (0, 0, 0))
    last = statuses[-1][1] if statuses else (0, 0, 0)
    return Guided(target, last[0], begun[1], last[1], last[2], failure)


def _kept_failure(target: str, found: Path) -> str:
    """The inputs that failed, where they are stored, and the command that plays the first of
    them."""
    failed = sorted(found.glob("failed-*"))
    if not failed:
        return ""
    folder = Path(tempfile.mkdtemp(prefix=f"pegel-fuzz-{target}-"))
    for file in failed:
        shutil.copy(file, folder)
    played = shlex.quote(str(folder / failed[0].name))
    return f"\n  repeat: python -m dev.fuzz.guided {target} --play {played}"


def play(target: str, files: list[Path]) -> str:
    """Plays inputs to a new target, without Atheris; returns the error, if any."""
    from dev.fuzz import inputs

    async def work() -> str:
        player = inputs.Player(target, INPUTS_OF_A_LIFE)
        await player.start()
        try:
            for file in files:
                await player.play(file.read_bytes())
            await player.target.check()
        except Exception as error:
            return f"{type(error).__name__}: {error}"
        finally:
            await player.target.stop()
            player.close()
        return ""

    return asyncio.run(work())


def kept(target: str) -> Iterator[bytes]:
    """The committed inputs."""
    file = CORPUS / f"{target}.txt"
    for line in file.read_text().splitlines() if file.exists() else []:
        yield bytes.fromhex(line)


def worker(target: str, deadline: float, found: str, seeds: str) -> None:
    """Never returns: libFuzzer ends the process. ``deadline`` is compared with ``time.time``."""
    import atheris

    logging.disable(logging.WARNING)
    with atheris.instrument_imports(
        include=["pegel", "pegel_broker", "pegel_controller", "pegel_addons"]
    ):
        from dev.fuzz import inputs
        from pegel.protocol import compiler

    def instrumented(source: str, scope: dict[str, object]) -> None:
        code = compile(source, "<compiled codec>", "exec")
        exec(atheris.patch_code(code, True, nested=True), scope)

    compiler.exec = instrumented  # type: ignore[attr-defined]
    loop = asyncio.new_event_loop()
    player: Player = inputs.Player(target, INPUTS_OF_A_LIFE)
    loop.run_until_complete(player.start())
    examples = list(player.examples(random.Random(0)))
    # All of them run before the first new one: a short run must not use its time for them.
    chosen = random.Random(deadline).sample(examples, min(len(examples), EXAMPLES_MAX))
    for number, data in enumerate(chosen):
        Path(seeds, f"example-{number}").write_bytes(data[:INPUT_BYTES_MAX])

    def one(data: bytes) -> None:
        loop.run_until_complete(player.play(data))

    print(BEGUN.decode(), flush=True)
    seconds = max(1, int(deadline - time.time()))  # 0 would mean for ever
    arguments = [
        sys.argv[0],
        found,
        seeds,
        f"-max_total_time={seconds}",
        f"-max_len={INPUT_BYTES_MAX}",
        f"-timeout={INPUT_SECONDS_MAX}",
        f"-rss_limit_mb={MEMORY_MIB_MAX}",
        "-len_control=0",
        f"-artifact_prefix={found}/failed-",
        "-print_final_stats=1",
    ]
    atheris.Setup(arguments, one)
    atheris.Fuzz()


def main() -> int:
    parser = argparse.ArgumentParser(description=__doc__)
    parser.add_argument("target", choices=TARGETS)
    parser.add_argument("--seconds", type=float, default=60.0)
    parser.add_argument("--keep", type=Path, help="directory for inputs that found something")
    parser.add_argument("--play", type=Path, nargs="+", help="replay only these inputs")
    parser.add_argument("--worker", nargs=3, help=argparse.SUPPRESS)
    options = parser.parse_args()
    if options.worker:
        deadline, found, seeds = options.worker
        worker(options.target, float(deadline), found, seeds)
    if options.play:
        failure = play(options.target, options.play)
        print(failure or f"{len(options.play)} inputs played, no failure")
        return 1 if failure else 0
    if not is_there():
        print("Atheris is not installed: pip install --group fuzz (Linux, wheels for some Pythons)")
        return 2
    with Interruptible() as work:
        (figures,) = run([options.target], options.seconds, options.keep)
        print(figures)
        return 1 if figures.failure else 0
    return work.exit_code(0)


if __name__ == "__main__":
    sys.exit(main())
