"""``client.work``: a job is done when its function has returned, and at no other time."""

from __future__ import annotations

import asyncio
import functools
import gc
import random
import sys
import threading
import uuid
import weakref
from collections import Counter
from collections.abc import AsyncIterator
from concurrent.futures import ThreadPoolExecutor
from contextlib import asynccontextmanager, suppress
from typing import Any

import pytest

import pegel
from dev.support.processes import WAIT
from dev.support.tiers import marked, quick_first
from dev.support.waiting import until
from pegel.queues import supply, worker
from pegel.queues.calls import in_process
from pegel.queues.calls.handler import Handler
from pegel.queues.offsets import set_start_offsets
from pegel.queues.work_options import WorkOptions
from pegel.runtime.scheduling.timeouts import end_tasks
from pegel.types import TopicPartition
from tests.client.queues.real_queue import RealQueue, crash, real_queue

AT_ONCE, NEVER = (0.0, 0.0), (3600.0, 3600.0)


class TookTooLong(BaseException):
    pass


@pytest.fixture(autouse=True)
def short_polls(monkeypatch: pytest.MonkeyPatch) -> None:
    monkeypatch.setattr(worker, "_LOOK", 0.01)
    monkeypatch.setattr(supply, "_WAIT", 0.05)


@asynccontextmanager
async def working(real: RealQueue, handler: Any, **options: Any) -> AsyncIterator[asyncio.Event]:
    """A worker that is stopped after the block, or earlier with the event."""
    stop = asyncio.Event()
    options = {"group": "g", "dead_letters": "failed", "stop": stop} | options
    async with asyncio.TaskGroup() as tasks:
        tasks.create_task(real.client.work("jobs", handler, **options))
        yield stop
        stop.set()


async def drained(real: RealQueue) -> None:
    """Wait until the group has begun, and has nothing left."""
    while not await real.client.admin.group_offsets("g", missing_ok=True) or await real.left():
        await asyncio.sleep(0.01)


async def errors_of(real: RealQueue) -> dict[bytes | None, tuple[int, str]]:
    return {
        value: (int(headers["pegel.attempts"]), headers["__dlq.errors.message"].decode())
        for value, headers in await real.letters()
    }


async def test_every_way_in_which_a_function_can_fail() -> None:
    """There are more attempts than deliveries, and the jobs are older than the group."""
    calls: Counter[str] = Counter()

    async def handle(job: pegel.Job[str]) -> None:
        calls[job.value] += 1
        assert job.deliveries == calls[job.value]
        match job.value:
            case "raises":
                raise KeyError("x")
            case "recovers" if job.deliveries < 7:
                raise ConnectionError
            case "exits":
                sys.exit(0)
            case "escapes":
                raise TookTooLong("1 s")
            case "interrupts":
                raise KeyboardInterrupt
            case "explains":
                job.reject("no such customer")
            case "cancels":
                raise asyncio.CancelledError
            case "releases":
                job.release()
            case "rejects":
                job.reject()

    async with real_queue() as real:
        names = ["good", "raises", "recovers", "exits", "cancels", "releases", "rejects"]
        names += ["escapes", "interrupts", "explains"]
        await real.client.send_many("jobs", [*map(pegel.to_json, names), b"{"])
        options = {"attempts": 7, "backoff": AT_ONCE, "value_deserializer": pegel.from_json}
        async with working(real, handle, concurrency=3, **options):
            await drained(real)
        found = await errors_of(real)
        attempts, error = found.pop(b"{")
        assert (attempts, error.split(":")[0]) == (1, "its value cannot be deserialized")
        assert found == {
            b'"raises"': (7, "KeyError: 'x'"),
            b'"exits"': (7, "SystemExit: 0"),
            b'"escapes"': (7, "TookTooLong: 1 s"),
            b'"interrupts"': (7, "KeyboardInterrupt"),
            b'"explains"': (1, "no such customer"),
            b'"cancels"': (7, "CancelledError"),
            b'"releases"': (7, "the worker released it"),
            b'"rejects"': (1, "the worker rejected it"),
        }
    assert (calls["good"], calls["recovers"], calls["raises"]) == (1, 7, 7)


async def test_a_future_that_the_function_returns_is_waited_for(
    caplog: pytest.LogCaptureFixture,
) -> None:
    def fail(job: pegel.Job) -> None:
        raise ValueError(job.value.decode())

    with ThreadPoolExecutor() as pool:
        async with real_queue() as real:
            await real.write(b"\x1b[2J")
            async with working(
                real, lambda job: pool.submit(fail, job), attempts=2, backoff=AT_ONCE
            ):
                await drained(real)
            assert await errors_of(real) == {b"\x1b[2J": (2, "ValueError: \x1b[2J")}
    logged = [record.getMessage() for record in caplog.records if record.name == "pegel.worker"]
    assert [text.rpartition(": ")[2] for text in logged] == [r"\x1b[2J"] * 2


@pytest.mark.parametrize(
    "kind",
    marked(
        ["thread", "task", "task that hides it", "lambda"],
        pytest.mark.ci,
        except_for=["thread", "task"],
    ),
)
async def test_a_function_that_hangs_has_failed(kind: str) -> None:
    over = threading.Event()

    async def hang(_job: pegel.Job) -> None:
        try:
            await asyncio.Event().wait()
        except asyncio.CancelledError:
            if kind != "task that hides it":
                raise

    def block(job: pegel.Job) -> None:
        threads.append(job.deliveries)
        over.wait()

    threads: list[int] = []
    handlers = {"thread": block, "lambda": lambda job: hang(job)}  # noqa: PLW0108

    try:
        async with real_queue() as real:
            await real.write(b"job")
            handler = handlers.get(kind, hang)
            async with working(real, handler, attempts=2, backoff=AT_ONCE, timeout=0.1):
                await drained(real)
            ((attempts, error),) = (await errors_of(real)).values()
            assert (attempts, error.split(":")[0]) == (2, "TimeoutError")
            if kind == "thread":
                assert (threads, "has not returned" in error) == ([1], True)
    finally:
        over.set()


async def test_jobs_whose_threads_end_every_worker_become_dead_letters(monkeypatch) -> None:
    monkeypatch.setattr(worker, "STUCK_MAX", 2)
    over = threading.Event()

    try:
        async with real_queue() as real:
            await real.client.admin.alter_config("group", "g", {"share.delivery.count.limit": 3})
            await real.write(b"1", b"2")
            options = {"group": "g", "dead_letters": "failed", "backoff": NEVER, "timeout": 0.01}
            for _ in range(2):
                with pytest.raises(pegel.PegelError, match=r"2 calls .* are still running"):
                    await real.client.work("jobs", lambda _: over.wait(), **options)
            async with working(real, lambda _: over.wait(), **options):
                await drained(real)
            assert (await errors_of(real)).keys() == {b"1", b"2"}
    finally:
        over.set()


async def test_a_thread_that_succeeds_after_its_timeout_has_done_the_job(caplog) -> None:
    over, calls = threading.Event(), []

    def handle(job: pegel.Job) -> None:
        calls.append(job.deliveries)
        over.wait()

    async with real_queue() as real:
        await real.write(b"job")
        async with working(real, handle, attempts=100_000, backoff=(0.01, 0.01), timeout=0.01):
            await until(lambda: "has not returned" in caplog.text)
            over.set()
            await drained(real)
        assert (calls, await real.letters()) == ([1], [])


async def test_a_task_that_ignores_its_cancellation_does_not_keep_its_job(monkeypatch) -> None:
    monkeypatch.setattr(in_process, "_CLEAN_UP", 0.0)
    async with real_queue() as real:
        over = asyncio.Event()

        async def handle(_job: pegel.Job) -> None:
            while not over.is_set():
                with suppress(asyncio.CancelledError):
                    await over.wait()

        await real.write(b"job")
        async with working(real, handle, attempts=2, backoff=AT_ONCE, timeout=0.01):
            await drained(real)
            over.set()
        assert (await errors_of(real))[b"job"][0] == 2


@pytest.mark.parametrize(("concurrency", "logged"), [(2, "still running"), (1, "it is done")])
async def test_a_job_that_is_delivered_again_does_not_run_again(
    caplog, concurrency, logged
) -> None:
    caplog.set_level("INFO", "pegel.worker")
    calls = []

    async with real_queue() as real:

        async def handle(job: pegel.Job) -> None:
            calls.append(job.deliveries)
            crash(real.client)
            await until(lambda: concurrency == 1 or logged in caplog.text)

        await real.write(b"job")
        async with working(real, handle, concurrency=concurrency):
            await drained(real)
        assert (calls, await real.letters(), logged in caplog.text) == ([1], [], True)


async def test_a_job_runs_again_after_a_reset_that_its_worker_has_missed() -> None:
    calls = []
    async with real_queue() as real:
        await real.write(b"job")
        async with working(real, lambda job: calls.append(job.value)):
            await drained(real)
            (running,) = real.client._other_members
            member = running._supply._member
            await member.close()  # to the coordinator, its session has timed out
            await set_start_offsets(real.client._cluster, "g", {TopicPartition("jobs", 0): 0}, WAIT)
            crash(real.client)
            member._beating, member._epoch, member._is_unsure = None, 0, True
            member._leaving.clear()
            await drained(real)
    assert calls == [b"job", b"job"]


async def test_a_job_that_ends_the_event_loop_uses_up_its_deliveries() -> None:
    """``SystemExit`` in any task ends ``asyncio.run``, even if the task is awaited."""
    deliveries = []

    async def step() -> None:
        sys.exit(0)

    async def handle(job: pegel.Job) -> None:
        deliveries.append(job.deliveries)
        await asyncio.gather(step())

    async def live(bootstrap: str) -> None:
        async with pegel.AsyncClient(bootstrap) as client:
            await client.work("jobs", handle, group="g", dead_letters="failed")

    def live_and_die(bootstrap: str) -> None:
        with pytest.raises(SystemExit):
            asyncio.run(live(bootstrap))

    async with real_queue() as real:
        await real.client.admin.alter_config("group", "g", {"share.delivery.count.limit": 3})
        await real.write(b"job")
        for _ in range(2):
            await asyncio.to_thread(live_and_die, real.bootstrap)
        assert deliveries == [1, 2]
        async with working(real, handle):
            await drained(real)
        assert (await errors_of(real)).keys() == {b"job"}


@pytest.mark.filterwarnings("ignore:coroutine .* was never awaited")
@pytest.mark.parametrize(
    "decorator", marked(["drops", "drops in a task", "runs"], pytest.mark.ci, except_for=["drops"])
)
async def test_a_coroutine_that_a_decorator_drops_has_not_done_its_job(decorator: str) -> None:
    async def send(job: pegel.Job) -> None:
        done.append(job.value)

    @functools.wraps(send)
    def drops(job: pegel.Job) -> None:
        send(job)

    async def drops_in_a_task(*arguments: Any) -> None:
        send(*arguments)

    @functools.wraps(send)
    def runs(job: pegel.Job) -> None:
        asyncio.run(send(job))

    done: list[bytes | None] = []
    async with real_queue() as real:
        await real.write(b"1", b"2")
        handler = {"drops": drops, "drops in a task": drops_in_a_task, "runs": runs}[decorator]
        async with working(real, handler, attempts=1):
            await drained(real)
        errors = [error for _, error in (await errors_of(real)).values()]
        assert (len(done), len(errors)) == ((2, 0) if decorator == "runs" else (0, 2))
        assert all("never awaited" in error for error in errors)


@pytest.mark.parametrize("kind", ["thread", "task"])
def test_a_job_that_has_failed_is_freed_without_the_garbage_collector(kind: str) -> None:
    """The collector counts objects and not bytes, so large jobs would pile up before it runs."""

    class Value:
        def __init__(self, _data: bytes) -> None:
            values.add(self)

    def fail(job: pegel.Job) -> None:
        try:
            raise OSError
        except OSError as error:
            raise ConnectionError from error

    async def fail_in_a_task(job: pegel.Job) -> None:
        fail(job)

    async def main() -> None:
        handler = Handler(fail if kind == "thread" else fail_in_a_task, Value)
        caller = in_process.InProcess(handler, None)
        failure = await caller.attempt(pegel.Job("t", uuid.UUID(int=1), 0, 0, 0, None, b"", (), 1))
        assert (failure.text, len(values)) == ("ConnectionError", 1)
        del failure
        await caller.close()
        async with asyncio.timeout(WAIT):
            await until(lambda: not values)

    values: weakref.WeakSet[Value] = weakref.WeakSet()
    gc.disable()
    try:
        asyncio.run(main())
    finally:
        gc.enable()


def test_the_id_of_a_job_differs_when_its_topic_is_created_again() -> None:
    first, second = (pegel.Job("t", uuid.UUID(int=n), 0, 0, 0, None, b"", (), 1) for n in (1, 2))
    assert (first.origin == second.origin, first.id == second.id) == (True, False)


async def test_a_job_that_waits_holds_up_no_other_and_outlasts_deployments() -> None:
    seen: list[tuple[bytes | None, int]] = []

    def handle(job: pegel.Job) -> None:
        seen.append((job.value, job.deliveries))
        if job.value == b"fails":
            raise ConnectionError

    async with real_queue() as real:
        await real.client.admin.alter_config("group", "g", {"share.delivery.count.limit": 3})
        await real.write(b"fails", b"good")
        for life in range(4):
            async with working(real, handle, backoff=NEVER):
                await until(lambda: len(seen) == 2 + life)  # noqa: B023
        assert (await real.left(), await real.letters()) == (1, [])
    assert seen == [(b"fails", 1), (b"good", 1), *[(b"fails", 1)] * 3]


async def test_a_worker_that_is_stopped_finishes_its_jobs_and_gives_back_the_others() -> None:
    begun: list[bytes | None] = []
    async with real_queue() as real:
        go_on = asyncio.Event()

        async def handle(job: pegel.Job) -> None:
            begun.append(job.value)
            await go_on.wait()

        await real.write(b"1", b"2", b"3")
        async with working(real, handle, concurrency=2, prefetch=3) as stop:
            await until(lambda: len(begun) == 2)
            stop.set()
            async with real.client.queue("jobs", group="g") as queue:
                job = await anext(queue)
                assert (job.value, job.deliveries) == (b"3", 1)
                job.accept()
            go_on.set()
        assert await real.left() == 0
    assert begun == [b"1", b"2"]


@pytest.mark.parametrize("end", ["cancel", "close"])
async def test_a_worker_that_is_ended_gives_back_its_jobs(end: str) -> None:
    async with real_queue() as real:
        begun = asyncio.Event()

        async def handle(_job: pegel.Job) -> None:
            begun.set()
            try:
                await asyncio.Event().wait()
            except asyncio.CancelledError:
                return

        await real.write(b"job")
        async with pegel.AsyncClient(real.bootstrap) as client:
            task = asyncio.create_task(client.work("jobs", handle, group="g"))
            await begun.wait()
            if end == "cancel":
                task.cancel()
        with pytest.raises(asyncio.CancelledError if end == "cancel" else pegel.ClosedError):
            await task
        async with real.client.queue("jobs", group="g") as queue:
            assert (await anext(queue)).deliveries == 1


async def test_a_job_that_runs_beside_one_that_kills_workers_is_no_dead_letter() -> None:
    async with real_queue() as real:

        async def live_once() -> None:
            """Until the worker dies, or no job is left."""
            has_died = asyncio.Event()

            async def handle(job: pegel.Job) -> None:
                if job.value == b"poison":
                    crash(real.client)
                    has_died.set()
                if job.value == b"poison" or job.deliveries < 3:  # in the last one, it is alone
                    await asyncio.Event().wait()

            options = {"group": "g", "dead_letters": "failed", "concurrency": 2, "attempts": 3}
            life = asyncio.create_task(real.client.work("jobs", handle, **options))
            ends = [asyncio.create_task(has_died.wait()), asyncio.create_task(drained(real))]
            await asyncio.wait(ends, return_when=asyncio.FIRST_COMPLETED)
            await end_tasks([life, *ends])

        await real.write(b"bystander", b"poison")
        for _ in range(4):
            await live_once()
        assert ((await errors_of(real)).keys(), await real.left()) == ({b"poison"}, 0)


async def test_a_group_that_is_meant_to_begin_at_the_end_does() -> None:
    done: list[bytes | None] = []
    async with real_queue() as real:
        await real.client.admin.alter_config("group", "g", {"share.auto.offset.reset": "latest"})
        await real.client.send("jobs", b"early")
        async with working(real, lambda job: done.append(job.value)):
            while not done:
                await real.client.send("jobs", b"late")
                await asyncio.sleep(0.05)
    assert b"early" not in done


@pytest.mark.parametrize("seed", quick_first(range(5), quick=2))
def test_pauses_grow_from_the_first_to_the_last(seed: int) -> None:
    rng = random.Random(seed)
    pauses = [WorkOptions(1, 5, (1, 60), None, 1).pause(failures, rng) for failures in (1, 2, 3, 4)]
    assert pauses == pytest.approx([1, 3.9, 15.3, 60], rel=0.11)
    assert (min(pauses) >= 1, max(pauses) <= 60, sum(pauses) > 70) == (True, True, True)


def generator(_job: pegel.Job) -> Any:
    yield


@pytest.mark.parametrize(
    ("wrong", "says"),
    [
        ({"handler": None}, "handler must be a function"),
        ({"handler": generator}, "cannot be a generator"),
        ({"handler": lambda: None}, "must take one argument"),
        ({"value_deserializer": lambda: None}, "must take one argument, the bytes"),
        ({"value_deserializer": asyncio.sleep}, "cannot be an `async def`"),
        ({"topics": []}, "give a topic"),
        ({"concurrency": 0}, "concurrency must be 1 or more"),
        ({"processes": 0}, "processes must be 1 or more"),
        ({"processes": 2, "concurrency": 8}, "either processes or concurrency"),
        ({"processes": 2, "handler": lambda _job: None}, "at the top level of a module"),
        ({"backoff": 5}, r"such as \(1, 60\)"),
        ({"backoff": (60, 1)}, "the last pause of backoff must be 60 to"),
        ({"timeout": float("nan")}, "timeout must be"),
        ({"dead_letters": "jobs"}, "a topic of the queue itself"),
    ],
)
def test_wrong_arguments_are_refused_at_once(wrong: dict[str, Any], says: str) -> None:
    with pegel.Client("localhost:1") as client, pytest.raises((TypeError, ValueError), match=says):
        client.work(**{"topics": "jobs", "handler": print, "group": "g"} | wrong)
