"""Lets a new group catch up beside an application's load, and splits that load's latencies."""

from __future__ import annotations

import asyncio
import contextlib
import json
import math
from collections import defaultdict
from dataclasses import replace
from typing import Any

from pegel.errors import PegelError
from pegel.runtime.processes.own_programs import module_command
from pegel.runtime.scheduling.timeouts import end_tasks
from pegel_bench.load.latencies import Latencies, percentiles_ms
from pegel_bench.load.spec import ConsumeLoad, EndToEndLoad, LoadResult

_FOR_A_P99 = 100  # latencies
# With this share of a core, the group hardly ever waits for a broker.
_BUSY = 0.9


class CatchUp:
    """Reads in a separate process, so that decoding the backlog does not delay the writes."""

    def __init__(self, spec: EndToEndLoad) -> None:
        self._spec = replace(
            ConsumeLoad.like(spec),
            driver="pegel",
            group=f"{spec.topic}-backlog",
            warm_up=0.0,
            seconds=math.inf,
        )
        self._is_wanted = asyncio.Event()
        self._began_at = math.inf
        self._latencies: defaultdict[str, Latencies] = defaultdict(Latencies)
        self._reading: asyncio.Task[LoadResult]

    async def prepare(self, stack: contextlib.AsyncExitStack) -> None:
        """Start the process, which reads nothing yet, and ends with ``stack``.

        Raises:
            OSError, PegelError.
        """
        pipe = asyncio.subprocess.PIPE
        command = module_command("pegel_bench.load.worker")
        process = await asyncio.create_subprocess_exec(*command, stdin=pipe, stdout=pipe)
        stack.push_async_callback(_end, process)
        assert process.stdin is not None
        process.stdin.write(json.dumps(self._spec.to_json()).encode() + b"\n")
        await _next_event(process)
        self._reading = asyncio.create_task(self._read(process))
        stack.push_async_callback(end_tasks, [self._reading])

    def is_over(self) -> bool:
        """Whether the group has caught up, or has failed. The first call lets it begin."""
        self._is_wanted.set()
        return self._reading.done()

    async def _read(self, process: asyncio.subprocess.Process) -> LoadResult:
        await self._is_wanted.wait()
        assert process.stdin is not None
        process.stdin.write(b"go\n")
        while (event := await _next_event(process)).pop("event") != "result":
            self._began_at = min(self._began_at, event["at"])
        return LoadResult(**event)

    def add(self, kind: str, due: float, now: float) -> None:
        """Count a latency of the load; ``kind`` precedes the percentile in its figure's name."""
        self._latencies[f"{'before' if due < self._began_at else 'during'}_{kind}"].add(now - due)

    def add_figures(self, result: LoadResult) -> None:
        """Raises PegelError: the group has failed, or has not caught up."""
        if self._reading.cancelled():
            raise PegelError(
                "the load has used up its budget before the new group caught up: lower --rate or "
                "--backlog, or raise --budget"
            )
        read = self._reading.result()
        result.lost, result.doubled = result.lost + read.lost, result.doubled + read.doubled
        result.figures["catch_up_s"] = read.seconds
        result.figures["catch_up_mb_per_s"] = read.bytes / read.seconds / 1e6
        if read.cpu_seconds > _BUSY * read.seconds:
            result.notes.append(
                "the new group used a whole core to decode its records, so the client limits the "
                "time to catch up: larger --record-bytes show more of the brokers"
            )
        for prefix, latencies in self._latencies.items():
            found = percentiles_ms(latencies.histogram)
            result.figures |= {f"{prefix}{name}_ms": value for name, value in found.items()}
        if (count := self._latencies["during_consumed_"].histogram.count) < _FOR_A_P99:
            result.notes.append(
                f"only {count:,} latencies were measured while the group caught up: raise "
                "--backlog or --rate"
            )


async def _next_event(process: asyncio.subprocess.Process) -> dict[str, Any]:
    assert process.stdout is not None
    event: dict[str, Any] = json.loads(await process.stdout.readline() or "{}")
    if event.get("event", "failed") == "failed":
        raise PegelError(event.get("message", "the new group's process ended without a result"))
    return event


async def _end(process: asyncio.subprocess.Process) -> None:
    with contextlib.suppress(ProcessLookupError):
        process.kill()
    await process.communicate()
