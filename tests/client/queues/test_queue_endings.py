"""However a loop over a queue ends, its job is accepted only on evidence that it was done."""

from __future__ import annotations

import asyncio
import gc
import inspect
from collections.abc import AsyncIterator, Callable
from contextlib import asynccontextmanager, closing, suppress
from itertools import islice
from typing import Any

import pytest

import pegel
from dev.support.fake_broker import FakeCluster
from tests.client.queues.fake_shares import ACCEPT, REJECT, RELEASE, FakeShares

Program = Callable[[Any], Any]
ENDINGS: list[tuple[Program, int]] = []


def ends_with(outcome: int) -> Callable[[Program], Program]:
    """A program that gets a client, and what the broker must hear last of its first job."""

    def register(program: Program) -> Program:
        ENDINGS.append((program, outcome))
        return program

    return register


def fail(_job: pegel.Job) -> None:
    raise ZeroDivisionError


@ends_with(ACCEPT)
def comes_back(client: pegel.Client) -> None:
    with client.queue("t", group="g") as queue:
        for _ in islice(queue, 2):
            pass


@ends_with(ACCEPT)
def accepts_and_breaks(client: pegel.Client) -> None:
    with client.queue("t", group="g") as queue:
        for job in queue:
            job.accept()
            break


@ends_with(ACCEPT)
def takes_the_next_by_hand(client: pegel.Client) -> None:
    with client.queue("t", group="g") as queue:
        next(queue)
        next(queue)


@ends_with(RELEASE)
def breaks(client: pegel.Client) -> None:
    with client.queue("t", group="g") as queue:
        for _ in enumerate(queue):
            break


@ends_with(RELEASE)
def returns_without_a_block(client: pegel.Client) -> int | None:
    for job in client.queue("t", group="g"):
        return job.offset
    return None


@ends_with(RELEASE)
def takes_a_slice(client: pegel.Client) -> None:
    with client.queue("t", group="g") as queue:
        for _ in islice(queue, 1):
            pass


@ends_with(RELEASE)
def takes_a_slice_as_a_list(client: pegel.Client) -> None:
    with client.queue("t", group="g") as queue:
        list(islice(queue, 1))


@ends_with(RELEASE)
def takes_one_by_hand(client: pegel.Client) -> None:
    with closing(client.queue("t", group="g")) as queue:
        next(iter(queue))


@ends_with(RELEASE)
def raises_without_a_block(client: pegel.Client) -> None:
    for job in client.queue("t", group="g"):
        fail(job)


@ends_with(RELEASE)
def catches_inside_the_block(client: pegel.Client) -> None:
    with client.queue("t", group="g") as queue, suppress(ZeroDivisionError):
        for job in queue:
            fail(job)


@ends_with(RELEASE)
def catches_ctrl_c_inside_the_block(client: pegel.Client) -> None:
    with client.queue("t", group="g") as queue, suppress(KeyboardInterrupt):
        for _ in queue:
            raise KeyboardInterrupt


@ends_with(RELEASE)
def starts_the_loop_again(client: pegel.Client) -> None:
    with client.queue("t", group="g", prefetch=2) as queue:
        with suppress(ZeroDivisionError):
            for job in queue:
                fail(job)
        for _ in queue:
            break


@ends_with(RELEASE)
def fails_behind_a_generator(client: pegel.Client) -> None:
    with client.queue("t", group="g") as queue, suppress(ZeroDivisionError):
        for job in (job for job in queue):
            fail(job)


@ends_with(RELEASE)
def fails_in_map(client: pegel.Client) -> None:
    with client.queue("t", group="g") as queue, suppress(ZeroDivisionError):
        for _ in map(fail, queue):
            pass


@ends_with(RELEASE)
def fails_in_map_without_a_loop(client: pegel.Client) -> None:
    with client.queue("t", group="g") as queue, suppress(ZeroDivisionError):
        list(map(fail, queue))


@ends_with(RELEASE)
def lets_zip_drop_the_job(client: pegel.Client) -> None:
    with client.queue("t", group="g") as queue:
        for _ in zip(queue, range(0), strict=False):
            pass


@ends_with(RELEASE)
def starts_the_loop_again_with_its_iterator(client: pegel.Client) -> None:
    with client.queue("t", group="g", prefetch=2) as queue:
        jobs = iter(queue)
        with suppress(ZeroDivisionError):
            for job in jobs:
                fail(job)
        for _ in jobs:
            break


@ends_with(RELEASE)
def closes_on_the_way_out(client: pegel.Client) -> None:
    with closing(client.queue("t", group="g")) as queue:
        fail(next(queue))


@ends_with(RELEASE)
def leaves_it_to_the_client(client: pegel.Client) -> object:
    queue = client.queue("t", group="g")
    next(queue)
    client.close()
    return queue


@ends_with(REJECT)
def rejects_after_the_loop(client: pegel.Client) -> None:
    with client.queue("t", group="g") as queue:
        try:
            for job in queue:
                fail(job)
        except ZeroDivisionError:
            job.reject()


@ends_with(RELEASE)
async def breaks_in_a_task(client: pegel.AsyncClient) -> None:
    async with client.queue("t", group="g") as queue:
        async for _ in queue:
            await asyncio.sleep(0)
            break


@ends_with(RELEASE)
async def raises_in_a_task(client: pegel.AsyncClient) -> None:
    async for job in client.queue("t", group="g"):
        fail(job)


async def _working(queue: pegel.AsyncQueue) -> asyncio.Task[None]:
    """A task in the middle of the first job."""
    begun = asyncio.Event()

    async def work() -> None:
        async for _ in queue:
            begun.set()
            await asyncio.Event().wait()

    task = asyncio.create_task(work())
    await begun.wait()
    return task


@ends_with(RELEASE)
async def is_cancelled(client: pegel.AsyncClient) -> None:
    async with client.queue("t", group="g") as queue:
        task = await _working(queue)
        task.cancel()
        await asyncio.wait([task])


@ends_with(RELEASE)
async def is_closed_by_another_task(client: pegel.AsyncClient) -> None:
    async with client.queue("t", group="g") as queue:
        task = await _working(queue)
    task.cancel()


@asynccontextmanager
async def fake_queue(monkeypatch: pytest.MonkeyPatch) -> AsyncIterator[tuple[str, FakeShares]]:
    shares = FakeShares(monkeypatch, jobs=2)
    async with asyncio.timeout(60), FakeCluster() as cluster:
        cluster.add_topic("t")
        yield cluster.bootstrap, shares


@pytest.mark.parametrize(("program", "outcome"), ENDINGS, ids=[p.__name__ for p, _ in ENDINGS])
async def test_ending(monkeypatch: pytest.MonkeyPatch, program: Program, outcome: int) -> None:
    def in_a_thread(bootstrap: str) -> None:
        with suppress(ZeroDivisionError), pegel.Client(bootstrap) as client:
            program(client)

    async with fake_queue(monkeypatch) as (bootstrap, shares):
        if inspect.iscoroutinefunction(program):
            with suppress(ZeroDivisionError):
                async with pegel.AsyncClient(bootstrap) as client:
                    await program(client)
        else:
            await asyncio.to_thread(in_a_thread, bootstrap)
        assert shares.told[0, 0][-1] == outcome


async def test_a_forgotten_queue_gives_its_job_back_and_says_so(
    monkeypatch: pytest.MonkeyPatch, caplog: pytest.LogCaptureFixture
) -> None:
    async with (
        fake_queue(monkeypatch) as (bootstrap, shares),
        pegel.AsyncClient(bootstrap) as client,
    ):
        await anext(client.queue("t", group="g"))
        gc.collect(1)
        await shares.hears(0, 0, RELEASE)
    assert "t-0@0 is released: the loop ended before it asked for the next job" in caplog.text


async def test_a_release_that_comes_too_late_says_so(
    monkeypatch: pytest.MonkeyPatch, caplog: pytest.LogCaptureFixture
) -> None:
    async with (
        fake_queue(monkeypatch) as (bootstrap, _),
        pegel.AsyncClient(bootstrap) as client,
        client.queue("t", group="g") as queue,
    ):
        first = await anext(queue)
        await anext(queue)
        first.release()
    assert "release() comes too late for the job t-0@0" in caplog.text
