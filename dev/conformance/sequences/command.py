"""``make conformance SEQUENCES=N SEED=S``: seeds S to S+N-1, each with its own sequence."""

from __future__ import annotations

import contextlib
import sys
import time
from collections import Counter
from collections.abc import Callable

import psutil
import uvloop

from dev.conformance.compare import reasons
from dev.conformance.report import Told
from dev.conformance.sequences import keep
from dev.conformance.sequences.draw import STORIES, stories
from dev.conformance.sequences.lots import Lots
from dev.conformance.sequences.pair import Compared, Pair
from dev.conformance.sequences.search import LOTS, Found, search
from dev.conformance.sequences.simulated import Workers
from dev.conformance.servers import RIGHTS, connected, kafka
from pegel_bench.systems.kafka import KafkaCluster

# For thousands of short-lived topics, and transactions that time out. Periodic work grows with each
# of them: it runs rarely, and they are forgotten soon.
_OF_KAFKA = {
    "transaction.abort.timed.out.transaction.cleanup.interval.ms": "1000",
    "transaction.remove.expired.transaction.cleanup.interval.ms": "60000",
    "transactional.id.expiration.ms": "1200000",
    "file.delete.delay.ms": "1000",
    "log.index.size.max.bytes": "4096",
    "log.retention.check.interval.ms": "60000",
    "log.cleaner.backoff.ms": "15000",
    "log.cleaner.dedupe.buffer.size": "16777216",
    "num.network.threads": "1",
    "num.io.threads": "2",
    "background.threads": "2",
    **RIGHTS,
}
_HEAP = "512m"
# For differences that did not occur again, if all are to be reported.
_PASSING_SHOWN = 10
_SECONDS_BETWEEN_LINES = 10.0


def run(count: int, seed: int, only: str, bootstrap: str, *, record: bool, every: bool) -> int:
    """Prints the differences; returns the exit code. ``every``: including those that did not
    occur again."""
    among = stories(only)
    if not among:
        print(f"no story of sequences is called {only!r}: {', '.join(STORIES)}", file=sys.stderr)
        return 2
    if bootstrap:  # only processes started here may be killed
        among = [name for name in among if name != "crashes"]
    report = _Report(count, seed, "" if only == "*" else f" ONLY='{only}'")
    with kafka(bootstrap, 1, _HEAP, _OF_KAFKA) as (address, nodes):
        try:
            searched = _search((address, nodes), range(seed, seed + count), among, report)
            version = uvloop.run(searched)
        except KeyboardInterrupt:
            if every:
                report.tell_passing()
            print(f"interrupted: {report.figures()}")
            raise
    if every:
        report.tell_passing()
    found = report.found.differences
    if record and found:
        keep.keep(found, version)
        print(f"kept in {keep.PATH}, with the answers of Apache Kafka {version}")
    print(report.figures())
    return 1 if found else 0


async def _search(
    theirs: tuple[str, KafkaCluster | None], seeds: range, among: list[str], report: _Report
) -> str:
    """The release of Apache Kafka."""
    address, nodes = theirs
    apache = await connected("Apache Kafka", address, prompt=False, nodes=nodes)
    apache.connections.reuse = True
    await apache.prepare()
    pegel = Workers(apache.run, LOTS)
    report.processes = {"Pegel": lambda: pegel.pids}
    if nodes is not None:
        report.processes["Apache Kafka"] = lambda: [nodes.nodes[1].pid]
    try:
        pair = Pair(Lots(apache, apache.run), pegel, reasons())
        report.excused = pair.excused
        await search(pair, seeds, among, report.found, report.tell)
        return await apache.release()
    finally:
        pegel.close()
        with contextlib.suppress(OSError):  # it may be the cause of the exit
            await apache.tidy()


class _Report:
    """Reports each difference as soon as it is shrunk, and the progress now and then.

    ``only`` belongs to the command that repeats one.
    """

    def __init__(self, count: int, seed: int, only: str) -> None:
        self.found = Found()
        self._count, self._seed, self._only = count, seed, only
        self._told = Told()
        self._shown = self._noticed = 0
        self._last_line = time.monotonic()
        self.excused: Counter[str] = Counter()
        self.processes: dict[str, Callable[[], list[int]]] = {}  # ids by name

    def tell(self) -> None:
        for compared in self.found.unshrunk[self._noticed :]:
            first, conversation = compared.found[0], compared.conversation
            print(
                f"{conversation.name}, step {first.step} of {len(conversation.steps)}, "
                f"{first.where}: {first.kafka!s:.100} / {first.pegel!s:.100}",
                file=sys.stderr,
                flush=True,
            )
        self._noticed = len(self.found.unshrunk)
        differences = self.found.differences
        for compared in differences[self._shown :]:
            print(keep.text(compared.conversation))
            self._tell_one(compared)
        self._shown = len(differences)
        now = time.monotonic()
        if now - self._last_line > _SECONDS_BETWEEN_LINES:
            self._last_line = now
            line = f"{self.found.sequences} of {self._count} sequences, {self._processor_time()}"
            print(line, file=sys.stderr, flush=True)

    def _processor_time(self) -> str:
        """The CPU time of one sequence, by process."""
        used = {"here": time.process_time()}
        for name, pids in self.processes.items():
            with contextlib.suppress(psutil.Error):
                used[name] = sum(sum(psutil.Process(pid).cpu_times()[:2]) for pid in pids())
        each = 1000 / max(self.found.sequences, 1)
        return ", ".join(f"{name} {each * seconds:.0f} ms" for name, seconds in used.items())

    def tell_passing(self) -> None:
        for compared in self.found.passing[:_PASSING_SHOWN]:
            self._tell_one(compared)
        for title, times in self.excused.most_common():
            print(f"{times} differences have a reason that depends on what was said: {title}")

    def _tell_one(self, compared: Compared) -> None:
        seed = compared.conversation.title.removeprefix("seed ")
        again = f"make conformance SEQUENCES=1 SEED={seed}{self._only}"
        print("\n".join(self._told.blocks(compared.found, again)), end="\n\n", flush=True)

    def figures(self) -> str:
        found = self.found
        rate = 60 * found.sequences / max(found.seconds, 1e-9)
        text = (
            f"{found.sequences} sequences from seed {self._seed} on, {found.requests} requests, "
            f"{rate:.0f} sequences a minute: {sum(found.kinds.values())} different without a "
            f"reason, of {len(found.kinds)} kinds"
        )
        if found.passing:
            text += f"; {len(found.passing)} differed once and not again"
        return text
