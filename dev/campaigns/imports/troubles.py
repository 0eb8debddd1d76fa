"""Runs the imports beside one kind of trouble, and judges how each of them has ended."""

from __future__ import annotations

import signal
import subprocess
import time
from collections.abc import Sequence
from contextlib import ExitStack
from pathlib import Path
from typing import NamedTuple

import pegel
from dev.campaigns.imports.program import (
    CLIENTS,
    CLOSED,
    ENDING,
    READY,
    UNCLOSED,
    VALUE_BYTES,
    WAYS,
    Import,
)
from dev.campaigns.runner import TIMEOUT, Program, say, until
from pegel.producer.unclosed import EXIT_TIMEOUT
from pegel.testing import LocalCluster

# "interrupted" is a dead cluster, and Ctrl-C during the wait for it.
TROUBLES = ("quota", "pause", "dead", "interrupted")
# Seconds that the last records take under the quota, and after which Ctrl-C comes.
_QUOTA_SECONDS, _INTERRUPT_AFTER = 40, 2.0
# A wait of so many seconds has to be explained in the log.
_LONG_WAIT = 12.0


class Plan(NamedTuple):
    """``prompt``: seconds within which Ctrl-C has to end a program."""

    records: int = 500_000
    pause: float = 15.0
    delivery_timeout: float = 120.0
    prompt: float = 3.0
    ways: Sequence[str] = WAYS


class End(NamedTuple):
    """``seconds`` count from the program's last record, or from Ctrl-C."""

    code: int
    seconds: float
    output: str
    stored: int = 0


def run(folder: Path, trouble: str, plan: Plan) -> list[str]:
    """Return what went wrong."""
    ways = [way for way in plan.ways if trouble != "interrupted" or way in (*CLOSED, UNCLOSED)]
    with LocalCluster(brokers=1) as cluster, ExitStack() as stack:
        programs = {}
        for client in CLIENTS:
            for way in ways:
                job = Import(cluster.bootstrap, client, way, plan.records, plan.delivery_timeout)
                log = folder / f"{trouble}-{job.name}.log"
                programs[job] = stack.enter_context(_start(job, log))
                _wait_for(programs[job], READY)
        ends = _end_in_trouble(cluster, trouble, programs, plan)
        with pegel.Client(cluster.bootstrap) as reader:
            ends = {job: end._replace(stored=_stored(reader, job)) for job, end in ends.items()}
    findings = []
    for job, end in ends.items():
        what = f"{trouble}, {job.name}"
        say(f"{what}: exit code {end.code} after {end.seconds:.1f} s, {end.stored:,} stored")
        findings += [f"{what}: {finding}" for finding in judge(trouble, job, end, plan)]
    return findings


def judge(trouble: str, job: Import, end: End, plan: Plan) -> list[str]:
    is_complete, is_alive = end.stored == job.records, trouble in {"quota", "pause"}
    # An event loop that has ended can send nothing more.
    must_deliver = job.way in CLOSED or (job.way, job.client) == (UNCLOSED, "sync")
    # The end of the interpreter may give up, and the pause includes the time to queue the records.
    may_give_up = (job.way, trouble) == (UNCLOSED, "pause") and end.seconds >= EXIT_TIMEOUT - 1
    findings = []
    if is_alive and must_deliver and not may_give_up and (end.code or not is_complete):
        findings.append(f"{end.stored:,} records are stored, and the exit code is {end.code}")
    if not is_complete and "not acknowledged" not in end.output:
        findings.append("records are missing, and the program has not said so")
    if not is_complete and job.way in CLOSED and end.code == 0:
        findings.append("records are missing, and the exit code is 0")
    if trouble == "interrupted":
        if end.seconds > plan.prompt:
            findings.append(f"it ended only {end.seconds:.1f} s after Ctrl-C")
    elif must_deliver and end.seconds > _LONG_WAIT and "closing waits" not in end.output:
        findings.append("it has not explained its wait")
    return findings


def _start(job: Import, log: Path) -> Program:
    with pegel.Client(job.bootstrap) as client:
        client.create_topic(job.name, partitions=1)
    return Program(job.command, log, stdin=subprocess.PIPE)


def _wait_for(program: Program, line: str) -> None:
    def has_printed() -> bool:
        has_exited = program.has_exited()
        if line in program.output().splitlines():
            return True
        if has_exited:
            program.check_running()
        return False

    until(has_printed, f"{program} prints {line!r}")


def _end_in_trouble(
    cluster: LocalCluster, trouble: str, programs: dict[Import, Program], plan: Plan
) -> dict[Import, End]:
    (node,) = cluster.nodes
    if trouble == "quota":
        _set_quotas(cluster, list(programs))
    elif trouble == "pause":
        cluster.pause(node)
    else:
        cluster.kill(node)
    began: dict[Import, float] = {}
    ends: dict[Import, End] = {}

    def have_ended() -> bool:
        for job in began.keys() - ends.keys():
            if programs[job].has_exited():
                seconds = time.monotonic() - began[job]
                ends[job] = End(programs[job].wait(), seconds, programs[job].output())
        return len(ends) == len(began)

    for job, program in programs.items():
        assert program.process.stdin is not None
        program.process.stdin.close()
        _wait_for(program, ENDING)
        began[job] = time.monotonic()
        if trouble == "interrupted":
            time.sleep(_INTERRUPT_AFTER)
            program.process.send_signal(signal.SIGINT)
            began[job] = time.monotonic()
            until(have_ended, f"{program} ends")
        have_ended()
    if trouble == "pause":
        resumes = time.monotonic() + plan.pause
        until(lambda: have_ended() or time.monotonic() > resumes, "the pause ends")
        cluster.resume(node)
    until(have_ended, "all programs end", timeout=plan.delivery_timeout + TIMEOUT)
    if trouble in {"dead", "interrupted"}:
        cluster.restart(node)
    return {job: ends[job] for job in programs}


def _set_quotas(cluster: LocalCluster, jobs: Sequence[Import]) -> None:
    with pegel.Client(cluster.bootstrap) as client:
        for job in jobs:
            rate = max(1, job.last_records * VALUE_BYTES // _QUOTA_SECONDS)
            client.admin.set_quota({"producer_byte_rate": rate}, client_id=job.name)


def _stored(client: pegel.Client, job: Import) -> int:
    """The producer is idempotent, so the end offset counts each record once."""
    where = pegel.TopicPartition(job.name, 0)
    with client.consumer(partitions=[where]) as consumer:
        return consumer.end_offsets()[where]
