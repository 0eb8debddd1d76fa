"""What a worker knows about its jobs, without a broker and without a clock."""

from __future__ import annotations

import uuid
from collections import Counter
from dataclasses import dataclass
from random import Random

import pytest

from dev.support.tiers import quick_first
from pegel import Job
from pegel.queues import ledger as module
from pegel.queues.ledger import Ledger, Stage, Step
from pegel.queues.work_options import WorkOptions


@dataclass
class Delivery:
    job: Job
    is_lost: bool = False


def new_ledger(concurrency=2, attempts=3):
    return Ledger(WorkOptions(concurrency, attempts, (10, 10), None, 1), Random(0))


def deliver(ledger, offset, *, deliveries=1, size=0, is_last=False, used_up=""):
    job = Job("t", uuid.UUID(int=1), 0, offset, 0, None, bytes(size), (), deliveries)
    return ledger.on_delivery(Delivery(job), is_last=is_last, used_up=used_up)


def steps(ledger, now=0.0):
    return [(step, work.held.job.offset) for step, work in ledger.steps(now)]


def test_a_redelivery_joins_the_running_call_or_gets_its_result():
    ledger = new_ledger()
    work = deliver(ledger, 0)
    assert steps(ledger) == [(Step.CALL, 0)]
    assert deliver(ledger, 0, deliveries=5, used_up="lost") is work
    assert (steps(ledger), work.held.job.deliveries) == ([], 5)
    ledger.end(work, Stage.ACCEPTED)
    assert deliver(ledger, 0, deliveries=5, used_up="lost").stage is Stage.ACCEPTED
    assert steps(ledger) == []


def test_a_job_that_was_lost_keeps_its_failures_and_its_pause():
    ledger = new_ledger(attempts=2)
    work = deliver(ledger, 0)
    steps(ledger)
    ledger.on_failure(work, "down", 0)
    work.held.is_lost = True
    ledger.forget_lost()
    assert (work.stage, work.delivery, ledger.next_due()) == (Stage.LOST, None, None)
    deliver(ledger, 0)
    assert (steps(ledger, 9), steps(ledger, 10)) == ([], [(Step.CALL, 0)])
    ledger.on_failure(work, "still down", 10)
    ledger.end(work, Stage.LOST)
    deliver(ledger, 0)
    assert (steps(ledger, 10), work.error) == ([(Step.GIVE_UP, 0)], "still down")


def test_a_last_delivery_runs_alone_and_suspects_are_fetched_one_by_one():
    ledger = new_ledger(concurrency=8)
    assert ledger.wanted() == 1
    other = deliver(ledger, 0)
    steps(ledger)
    assert ledger.wanted() == 7
    suspect = deliver(ledger, 1, deliveries=4, is_last=True)
    assert (steps(ledger), ledger.wanted()) == ([], 0)
    ledger.end(other, Stage.ACCEPTED)
    assert (steps(ledger), ledger.wanted()) == ([(Step.CALL, 1)], 0)
    ledger.end(suspect, Stage.ACCEPTED)
    assert ledger.wanted() == 1


def test_no_attempt_runs_beside_a_call_that_hangs():
    ledger = new_ledger(attempts=3)
    work = deliver(ledger, 0)
    steps(ledger)
    ledger.on_overdue(work)
    ledger.on_failure(work, "timeout", 0)
    assert steps(ledger, 10) == [(Step.SKIP, 0)]
    ledger.on_failure(work, "timeout", 10)
    assert steps(ledger, 20) == [(Step.SKIP, 0)]


def test_a_job_is_not_forgotten_while_its_call_hangs(monkeypatch):
    monkeypatch.setattr(module, "REMEMBERED_MAX", 2)
    ledger = new_ledger()
    work = deliver(ledger, 0)
    steps(ledger)
    ledger.on_overdue(work)
    ledger.on_failure(work, "timeout", 0)
    ledger.end(work, Stage.LOST)
    for offset in range(1, 4):
        ledger.end(deliver(ledger, offset), Stage.ACCEPTED)
    deliver(ledger, 0)
    assert steps(ledger, 10) == [(Step.SKIP, 0)]


def test_another_record_at_the_same_offset_and_time_is_another_job():
    """The log was truncated, and producers may choose their timestamps."""
    ledger = new_ledger()
    ledger.end(deliver(ledger, 0, size=1), Stage.ACCEPTED)
    assert deliver(ledger, 0, size=2).stage is Stage.READY


@pytest.mark.parametrize(("size", "fit"), [(1_000, 5), (0, 20)])
def test_failed_jobs_are_bounded_in_bytes_and_in_number(monkeypatch, size, fit):
    monkeypatch.setattr(module, "FAILED_BYTES_MAX", 5_000)
    monkeypatch.setattr(module, "FAILED_MAX", 20)
    ledger, failed = new_ledger(), []
    while ledger.wanted():
        failed.append(deliver(ledger, len(failed), size=size))
        steps(ledger)
        ledger.on_failure(failed[-1], "down", 0)
    assert len(failed) == fit
    failed[0].held.is_lost = True
    ledger.forget_lost()
    assert ledger.wanted()


def test_only_the_latest_jobs_are_remembered(monkeypatch):
    monkeypatch.setattr(module, "REMEMBERED_MAX", 2)
    ledger = new_ledger()
    for offset in range(3):
        ledger.end(deliver(ledger, offset), Stage.ACCEPTED)
    assert [deliver(ledger, n).stage for n in range(2)] == [Stage.READY, Stage.ACCEPTED]


@pytest.mark.parametrize("seed", quick_first(range(20), quick=2))
def test_every_job_ends_whatever_is_lost_and_delivered_again(seed):
    rng, ledger = Random(seed), new_ledger(concurrency=3, attempts=4)
    left, busy, calls, now = set(range(12)), {}, Counter(), 0.0
    while left:
        now += rng.random() * 3
        offset = rng.choice(sorted(left))
        work = deliver(ledger, offset, size=10, is_last=rng.random() < 0.1)
        if work.stage in (Stage.ACCEPTED, Stage.REJECTED):
            left.remove(offset)
        elif rng.random() < 0.2:
            work.held.is_lost = True
            ledger.forget_lost()
        for step, work in ledger.steps(now):
            assert work not in busy
            busy[work] = step
            calls[work.key] += step is Step.CALL
        assert ledger.running <= 3
        if busy and rng.random() < 0.7:
            work = rng.choice(list(busy))
            if busy.pop(work) is Step.GIVE_UP:
                ledger.end(work, rng.choice([Stage.LOST, Stage.REJECTED]))
            elif rng.random() < 0.3:
                ledger.end(work, Stage.ACCEPTED)
            else:
                ledger.on_failure(work, "down", now)
                if work.stage is Stage.GIVING_UP:
                    busy[work] = Step.GIVE_UP
    assert (len(calls), max(calls.values()) <= 4) == (12, True)
    assert (ledger.idle(), ledger._failed, ledger._failed_bytes) == ([], 0, 0)
