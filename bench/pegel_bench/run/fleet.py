"""Starts worker processes together, follows their progress, and adds up their results."""

from __future__ import annotations

import contextlib
import json
import selectors
import signal
import subprocess
import tempfile
import time
from collections.abc import Callable, Iterator, Sequence
from typing import IO, Any

from pegel.errors import PegelError
from pegel.runtime.processes.own_programs import module_command
from pegel_bench.load.spec import Load, LoadResult, WriteLoad
from pegel_bench.run.high_watermarks import HighWatermarks
from pegel_bench.run.intervals import Progress, intervals
from pegel_bench.shared.processes import ending_signals

_STOP_WAIT = 10.0
Watch = Callable[[str, list[dict[str, Any]]], None]


class Interrupt:
    """Handles Ctrl-C and similar signals: the first asks for partial results, the second aborts.

    Either way, everything that was started is stopped: clusters must not outlive their benchmark.
    So signals are ignored once the run is already ending.
    """

    def __init__(self) -> None:
        self.asked = False
        self._at_once = self._ending = False

    def __enter__(self) -> Interrupt:
        self._before = {n: signal.signal(n, self._on_signal) for n in ending_signals()}
        return self

    def __exit__(self, *_: object) -> None:
        for number, handler in self._before.items():
            signal.signal(number, handler)

    @contextlib.contextmanager
    def at_once(self) -> Iterator[None]:
        """For steps without partial results, such as starting a cluster: the first signal aborts.

        Raises:
            KeyboardInterrupt: from whatever is waiting; immediately if a signal came earlier.
        """
        if self.asked:
            self._ending = True
            raise KeyboardInterrupt
        self._at_once = True
        try:
            yield
        finally:
            self._at_once = False

    def end(self) -> None:
        """Everything was measured, or given up: from now on, signals are ignored."""
        self._ending = True

    def _on_signal(self, number: int, _: object) -> None:
        if self._ending:
            return
        self._ending = self.asked or self._at_once
        self.asked = True
        if self._ending:
            raise KeyboardInterrupt


def run_workers(
    spec: Load,
    processes: int,
    interrupt: Interrupt,
    watch: Watch,
    *,
    follows_replicas: bool = False,
) -> LoadResult:
    """Run one load on ``processes`` processes that start together; returns their combined result.

    ``watch`` is given the phase and the latest figures of each worker, a few times a second. With
    ``follows_replicas``, the intervals count records when the replicas have them.

    Raises:
        PegelError: a worker failed; with its own message.
    """
    workers = [_Worker(spec.for_worker(n, processes)) for n in range(processes)]
    high_watermarks = HighWatermarks(spec)
    if follows_replicas:
        high_watermarks.start()
    try:
        results = _run(workers, interrupt, watch)
    finally:
        high_watermarks.stop()
    result = add_up(results)
    result.intervals = intervals(
        [(worker.progress, its) for worker, its in zip(workers, results, strict=True)],
        result.seconds_until_replicated,
        high_watermarks.samples() if follows_replicas else (),
    )
    return result


def run_together(specs: Sequence[Load], interrupt: Interrupt, watch: Watch) -> list[LoadResult]:
    """Run loads that start at the same moment, each in its own process. Raises PegelError."""
    return _run([_Worker(spec) for spec in specs], interrupt, watch)


def _run(workers: Sequence[_Worker], interrupt: Interrupt, watch: Watch) -> list[LoadResult]:
    try:
        return _follow(workers, interrupt, watch)
    finally:
        for worker in workers:
            worker.end()


def _follow(workers: Sequence[_Worker], interrupt: Interrupt, watch: Watch) -> list[LoadResult]:
    selector = selectors.DefaultSelector()
    for worker in workers:
        selector.register(worker.output, selectors.EVENT_READ, worker)
    going = stopped = False
    while any(w.result is None for w in workers):
        if interrupt.asked and not stopped:
            stopped = True
            for worker in workers:
                worker.say("stop" if going else "end")
        for key, _ in selector.select(0.2):
            worker = key.data
            if not worker.read():
                selector.unregister(worker.output)
                if worker.result is None:
                    raise PegelError(worker.failure())
        if not going and all(w.ready for w in workers):
            going = True
            for worker in workers:
                worker.say("go")
        phases = {w.phase for w in workers}
        watch(max(phases, default=""), [w.figures for w in workers])
    return [w.result for w in workers if w.result is not None]


class _Worker:
    """One worker process."""

    def __init__(self, spec: Load) -> None:
        self.ready = False
        self.phase = "start"
        self.figures: dict[str, Any] = {}
        self.progress = Progress(has_responses=not isinstance(spec, WriteLoad) or spec.acks != 0)
        self.result: LoadResult | None = None
        self._failed = ""
        # Nobody reads the clients' warnings during a load, so a pipe would fill up and block.
        self._stderr = tempfile.TemporaryFile()  # noqa: SIM115
        self._process = subprocess.Popen(
            module_command("pegel_bench.load.worker"),
            stdin=subprocess.PIPE,
            stdout=subprocess.PIPE,
            stderr=self._stderr,
            start_new_session=True,  # Ctrl-C is for the parent, which then asks for a result
        )
        assert self._process.stdout is not None
        self.output: IO[bytes] = self._process.stdout
        self.say(json.dumps(spec.to_json()))

    def say(self, line: str) -> None:
        assert self._process.stdin is not None
        with contextlib.suppress(BrokenPipeError):
            self._process.stdin.write(line.encode() + b"\n")
            self._process.stdin.flush()

    def read(self) -> bool:
        """Read one line; returns False at the end of the output."""
        line = self.output.readline()
        if not line:
            return False
        event = json.loads(line)
        match event.pop("event"):
            case "ready":
                self.ready = True
            case "progress":
                self.phase = event.pop("phase")
                self.figures = event
                if self.phase == "measure":
                    self.progress.add(event)
            case "failed":
                self._failed = event["message"]
            case "result":
                self.result = LoadResult(**event)
        return True

    def failure(self) -> str:
        if self._failed:
            return self._failed
        with contextlib.suppress(subprocess.TimeoutExpired):
            self._process.wait(_STOP_WAIT)
        self._stderr.seek(0)
        said = self._stderr.read().decode(errors="replace").strip().splitlines()
        return f"a load generator exited without a result: {said[-1] if said else 'no message'}"

    def end(self) -> None:
        process = self._process
        for stream in (process.stdin, process.stdout):
            if stream is not None:
                with contextlib.suppress(OSError):
                    stream.close()
        if process.poll() is None and self.result is None:
            process.kill()
        try:
            process.wait(_STOP_WAIT)
        except subprocess.TimeoutExpired:
            process.kill()
            process.wait()
        self._stderr.close()


def add_up(results: Sequence[LoadResult]) -> LoadResult:
    """Combine the results of loads that ran at the same time."""
    from pegel_bench.load.latencies import merge

    if len(results) == 1:
        return results[0]
    total = LoadResult(verified=all(r.verified for r in results))
    for name in (
        "requests",
        "sent",
        "acknowledged",
        "bytes",
        "failed",
        "lost",
        "doubled",
        "unread",
        "unreplicated",
        "unarrived",
        "sent_rate",
        "cpu_seconds",
    ):
        setattr(total, name, sum(getattr(r, name) for r in results))
    # All of them observed the same brokers.
    total.broker_cpu_seconds = max(r.broker_cpu_seconds for r in results)
    total.shortest_unacknowledged_ms = min(
        (r.shortest_unacknowledged_ms for r in results if r.shortest_unacknowledged_ms), default=0.0
    )
    total.seconds = max(r.seconds for r in results)
    total.idle_seconds = min(r.idle_seconds for r in results)
    total.behind_ms = max(r.behind_ms for r in results)
    total.busy_share = max(r.busy_share for r in results)
    total.replication_seconds = max(r.replication_seconds for r in results)
    total.interrupted = any(r.interrupted for r in results)
    total.is_throttled = any(r.is_throttled for r in results)
    total.histogram = merge([r.histogram for r in results]).encode()
    total.second_histogram = merge([r.second_histogram for r in results]).encode()
    total.notes = list(dict.fromkeys(note for r in results for note in r.notes))
    for result in results:
        for name, count in result.errors.items():
            total.errors[name] = total.errors.get(name, 0) + count
    return total


def settle(seconds: float, interrupt: Interrupt) -> None:
    """Wait, unless interrupted."""
    end = time.monotonic() + seconds
    while not interrupt.asked and (left := end - time.monotonic()) > 0:
        time.sleep(min(left, 0.1))
