"""Measures with Apache Kafka's own load tools, at their default settings."""

from __future__ import annotations

import random
import re
import tempfile
from collections.abc import Callable

import pegel
from pegel.errors import PegelError
from pegel_bench.load.values import json_values
from pegel_bench.results.result import Row
from pegel_bench.run.bench import Bench
from pegel_bench.shared.processes import run_to_end, total_cpu_seconds
from pegel_bench.systems.kafka import classpath
from pegel_bench.systems.targets import Target

PARTITIONS = 24
_PAYLOADS = 10_000


def kafka_tools(bench: Bench, records: int, record_bytes: int) -> None:
    """In each turn, write so many records and read them back. Raises PegelError."""
    with tempfile.NamedTemporaryFile() as payloads:
        values = json_values(random.Random(bench.seed), _PAYLOADS, record_bytes)
        payloads.write(b"\n".join(values))
        payloads.flush()
        for number, target, partitions in bench.turns([PARTITIONS]):
            bench.watcher.update(f"{target.name}, Kafka's load tools", "measure", [])
            with bench.topic(target, partitions) as topic:
                written = _write(target, topic, records, payloads.name)
                read = _read(target, topic, records)
            for tool, figures in (("producer-perf-test", written), ("consumer-perf-test", read)):
                figures["mb_per_s"] = figures["records_per_s"] * record_bytes / 1e6
                case = {"tool": tool}
                bench.add(
                    Row(target=target.name, workload=tool, case=case, round=number, figures=figures)
                )


def _write(target: Target, topic: str, records: int, payloads: str) -> dict[str, float]:
    before = total_cpu_seconds(target.pids().values())
    options = {"num-records": str(records), "throughput": "-1", "payload-file": payloads}
    rate = _run("ProducerPerformance", target, topic, options, producer_rate, records)
    used = total_cpu_seconds(target.pids().values()) - before
    with pegel.Client(target.bootstrap) as client:
        partitions = client.admin.describe_topic(topic, offsets=True).partitions
    if (stored := sum(partition.end_offset or 0 for partition in partitions)) != records:
        raise PegelError(f"{target.name} has {stored:,} of {records:,} acknowledged records")
    return {"records_per_s": rate, "cpu_us_per_record": used / records * 1e6}


def _read(target: Target, topic: str, records: int) -> dict[str, float]:
    options = {"num-records": str(records)}
    rate = _run("ConsumerPerformance", target, topic, options, consumer_rate, records)
    return {"records_per_s": rate}


def _run(
    tool: str,
    target: Target,
    topic: str,
    options: dict[str, str],
    rate_in: Callable[[str, int], float | None],
    records: int,
) -> float:
    # The heap is that of the tools' own start scripts.
    command = ["java", "-Xmx512m", "-cp", classpath(), f"org.apache.kafka.tools.{tool}"]
    for name, value in ({"bootstrap-server": target.bootstrap, "topic": topic} | options).items():
        command += [f"--{name}", value]
    done = run_to_end(command)
    rate = None if done.returncode else rate_in(done.stdout, records)
    if rate is None:
        said = (done.stdout + done.stderr).strip()[-500:]
        raise PegelError(f"{tool} did not finish on {target.name}; it said: {said}")
    return rate


def producer_rate(output: str, records: int) -> float | None:
    """Records per second in the summary; None unless the summary covers all records."""
    found = re.search(rf"^{records} records sent, ([\d.]+) records/sec.* 99th", output, re.M)
    return float(found[1]) if found else None


def consumer_rate(output: str, records: int) -> float | None:
    """Records per second once the group was joined; None unless all records were read."""
    lines = [line.split(", ") for line in output.splitlines() if line.count(", ") > 5]
    if len(lines) < 2:
        return None
    summary = dict(zip(lines[0], lines[-1], strict=False))
    is_complete = summary.get("data.consumed.in.nMsg") == str(records)
    return float(summary["fetch.nMsg.sec"]) if is_complete else None
