"""Latency against load: the highest rate that each ack mode sustains within a limit on its p99.

Each step is an open loop on a new topic, with a consumer. The consumer shows whether the followers
keep up, which acks=0 and acks=1 do not wait for, and it gives acks=0 a latency.
"""

from __future__ import annotations

import math
from collections.abc import Sequence
from dataclasses import replace

from pegel_bench.load import budget
from pegel_bench.load.spec import EndToEndLoad, ProduceLoad
from pegel_bench.results.rate_search import Outcome, Step, highest_held, lowest_missed, next_rate
from pegel_bench.results.result import HIGHEST_RATE, RATE_STEPS, Row
from pegel_bench.run.bench import Bench
from pegel_bench.systems import delay
from pegel_bench.systems.targets import Target
from pegel_bench.workloads.throughput import ACKS

# A rate of 5 % more than the cluster can handle delays the median record by this share of the
# step's length. Unlike a high percentile, the median ignores a single stall.
_BACKLOG_SHARE = 0.025
_BACKLOG_MS_MIN = 50.0  # less may be the jitter of a busy machine
# Even without a backlog, a record may wait for the followers' fetches that are under way. That
# takes at most this many round trips, and no delivery is quicker than one.
_ROUND_TRIPS = 2
_GENERATOR_BUSY_PERCENT = 85.0
# The generator is the cause of a miss if its own lateness is this share of the p99.
_GENERATOR_LATE_SHARE = 0.5
_KEPT = ("p50_ms", "p99_ms", "consumed_p50_ms", "consumed_p99_ms", "limited_p99_ms")


def highest_rate(
    bench: Bench,
    spec: ProduceLoad,
    acks: Sequence[str],
    limit_ms: float,
    *,
    to_consumer: bool = False,
) -> None:
    """For each mode, a row for each step from ``spec.rate`` on, and one with the result.

    The limit applies to the acknowledgement. With acks=0 or ``to_consumer``, it applies to the time
    until a consumer has the record.

    Raises:
        PegelError.
    """
    spec = replace(EndToEndLoad.like(spec), driver=spec.driver)
    first = replace(ProduceLoad.like(spec), connections=spec.connections * spec.producers)
    for target in bench.targets:
        bench.warm(target, replace(first, bootstrap=target.bootstrap, payload_file=""))
    is_compacted = "compact" in bench.topic_config.get("cleanup.policy", "")
    for number, target, mode in bench.turns(acks):
        load = replace(spec, acks=ACKS[mode], is_compacted=is_compacted)
        figure = "consumed_p99_ms" if to_consumer or mode == "0" else "p99_ms"
        _Search(bench, target, load, mode, number, figure=figure, limit_ms=limit_ms).run()


class _Search:
    """The search for one mode, on one target, in one round."""

    def __init__(
        self,
        bench: Bench,
        target: Target,
        spec: EndToEndLoad,
        mode: str,
        number: int,
        *,
        figure: str,
        limit_ms: float,
    ) -> None:
        self._bench, self._target, self._mode, self._number = bench, target, mode, number
        self._spec = replace(spec, bootstrap=target.bootstrap)
        self._figure, self._limit_ms = figure, limit_ms
        self._steps: list[Step] = []
        self._rows: list[Row] = []
        self._latest_at: dict[float, Row] = {}  # by rate

    def run(self) -> None:
        while (rate := next_rate(self._steps, self._spec.rate)) and not self._bench.interrupt.asked:
            row = self._measure(rate)
            self._rows.append(row)
            # A step that was cut short, or that failed, says nothing about its rate.
            is_valid = row.ok and not row.interrupted and budget.NOTE not in row.notes
            if is_valid:
                self._steps.append(Step(rate, self._outcome(row)))
                self._latest_at[rate] = row
                row.figures["held"] = float(self._steps[-1].outcome is Outcome.HELD)
            self._bench.add(row)
            if not is_valid:
                break
        if self._rows:
            self._bench.add(self._result())

    def _measure(self, rate: float) -> Row:
        records = rate * self._spec.batch_records
        case = {"acks": self._mode, "rate": f"{records:,.10g}/s"}
        with self._bench.topic(self._target, self._spec.partitions) as topic:
            one = replace(self._spec, topic=topic, rate=rate)
            row = self._bench.measure(self._target, one, case, RATE_STEPS, self._number)
        if self._figure in row.figures:
            row.figures["limited_p99_ms"] = row.figures[self._figure]
        return row

    def _outcome(self, row: Row) -> Outcome:
        if not row.second_curve:  # retention or compaction was faster than the consumer
            return Outcome.BEHIND
        spec, quickest_ms = self._spec, row.second_curve[0][1]
        # This step's quickest delivery may already include the backlog of its warm-up.
        unloaded_ms = min(step.second_curve[0][1] for step in self._rows if step.second_curve)
        usual_ms = quickest_ms + _ROUND_TRIPS * unloaded_ms + spec.linger_ms
        allowed_ms = max(_BACKLOG_SHARE * spec.seconds * 1000, _BACKLOG_MS_MIN)
        if row.figures["consumed_p50_ms"] - usual_ms > allowed_ms:
            return Outcome.BEHIND
        return Outcome.HELD if row.figures[self._figure] <= self._limit_ms else Outcome.SLOW

    def _result(self) -> Row:
        last = self._rows[-1]
        row = Row(
            target=last.target,
            workload=HIGHEST_RATE,
            case={"acks": self._mode},
            client=last.client,
            round=self._number,
            ok=last.ok,
            verified=all(step.verified for step in self._rows),
            interrupted=self._bench.interrupt.asked,
        )
        if budget.NOTE in last.notes:
            row.notes.append(f"the search {budget.NOTE}")
        if not self._steps:
            return row
        held, missed = highest_held(self._steps), lowest_missed(self._steps)
        shown = self._latest_at[held or missed].figures
        row.figures = {name: shown[name] for name in _KEPT if name in shown}
        # The lines that were drawn from a payload file need not have the file's mean size.
        record_mb = self._spec.record_bytes / 1e6
        if self._spec.payload_file and shown.get("records_per_s"):
            record_mb = shown["mb_per_s"] / shown["records_per_s"]
        row.figures["records_per_s"] = shown["offered_per_s"] if held else 0.0
        row.figures["mb_per_s"] = row.figures["records_per_s"] * record_mb
        if not held:
            row.notes.append(
                f"no rate stayed within the latency limit, not even {shown['offered_per_s']:,.10g} "
                "records a second"
            )
        is_open = missed == math.inf or "held" not in last.figures
        if missed < math.inf and (cause := self._generators_fault(self._latest_at[missed])):
            row.notes.append(f"the load generator, not the cluster, was the bottleneck: {cause}")
            is_open = True
        elif missed < math.inf:
            row.notes += delay.notes(self._latest_at[missed].figures)
        if is_open:
            row.lower_bounds = ["records_per_s", "mb_per_s"]
        return row

    def _generators_fault(self, missed: Row) -> str:
        """Say how the generator caused this step's miss; "" if it did not."""
        figures = missed.figures
        if (percent := figures.get("generator_cpu_percent", 0.0)) >= _GENERATOR_BUSY_PERCENT:
            advice = "add --processes" if self._spec.driver == "raw" else "try --client raw"
            return f"it took {percent:.0f} % of a core; {advice}"
        late_ms = figures.get("generator_late_ms", 0.0)
        if late_ms >= _GENERATOR_LATE_SHARE * figures.get(self._figure, math.inf):
            return (
                f"it sent up to {late_ms:.1f} ms late; stop other programs, or run the bench and "
                "the brokers on separate machines"
            )
        return ""
