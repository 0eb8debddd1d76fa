"""Hooks surround all the work of a job, wherever its handler runs."""

from __future__ import annotations

import asyncio
import re
import uuid
from contextlib import asynccontextmanager
from pathlib import Path
from unittest.mock import Mock

import pytest

import pegel
from dev.support.waiting import until
from pegel.queues.calls import django_hooks
from pegel.queues.calls.handler import Handler
from pegel.queues.calls.in_process import InProcess
from pegel.queues.calls.processes import Processes
from tests.client.queues import hooked_handlers as hooked

GUIDE = Path(__file__).resolve().parents[3] / "docs/guides/worker-hooks.md"
everywhere = pytest.mark.parametrize(
    "in_child", [False, pytest.param(True, marks=[pytest.mark.process, pytest.mark.long])]
)


def job(value):
    return pegel.Job("t", uuid.UUID(int=1), 0, 0, 0, None, value, (), 1)


@asynccontextmanager
async def started(function, around_worker, around_job, in_child=False, timeout=None):
    handler = Handler(function, None, around_worker, around_job)
    caller = Processes(handler, 1, timeout) if in_child else InProcess(handler, timeout)
    try:
        await caller.start()
        yield caller
    finally:
        await caller.close()


@everywhere
@pytest.mark.parametrize(
    "parts",
    [
        (hooked.plain, hooked.pool, hooked.transaction),
        (hooked.returns_coroutine, hooked.async_pool, hooked.transaction),
        (hooked.coroutine, hooked.pool, hooked.transaction),
        (hooked.coroutine, hooked.async_pool, hooked.async_transaction),
    ],
)
async def test_a_job_is_done_only_if_handler_and_hook_succeed(parts, in_child, caplog):
    async with started(*parts, in_child) as caller:
        assert await caller.attempt(job(b"works")) is None
        assert (await caller.attempt(job(b"fails"))).text == "KeyError: 'no customer'"
        assert (await caller.attempt(job(b"conflicts"))).text == "OSError: no commit"
    assert " ".join(caplog.messages) == "open handled commit handled rollback handled close"


@pytest.mark.parametrize("function", [hooked.coroutine, hooked.returns_coroutine])
async def test_a_cancellation_reaches_the_hook(function, caplog, monkeypatch):
    begun = asyncio.Event()

    async def hang(_seconds):
        begun.set()
        await asyncio.Event().wait()

    async with started(function, None, hooked.transaction) as caller:
        with monkeypatch.context() as patch:
            patch.setattr(asyncio, "sleep", hang)
            attempt = asyncio.create_task(caller.attempt(job(b"works")))
            await begun.wait()
        attempt.cancel()
        await until(lambda: attempt.done() and caplog.messages == ["rollback"])


async def test_a_hook_cannot_suppress_a_timeout(caplog):
    async with started(hooked.coroutine, None, hooked.transaction, timeout=0.01) as caller:
        assert "TimeoutError" in (await caller.attempt(job(b"hangs"))).text
    assert caplog.messages == ["rollback"]


@everywhere
@pytest.mark.parametrize(
    ("around_worker", "around_job", "why"),
    [
        (hooked.no_pool, None, "OSError: no database"),
        (dict, None, "around_worker has to return a context manager"),
        (None, hooked.pool, "around_job must take one argument"),
        (None, hooked.async_transaction, "make the handler an `async def`"),
        (None, hooked.transaction.__wrapped__, "add @contextmanager"),
    ],
)
async def test_a_wrong_hook_stops_the_start(around_worker, around_job, why, in_child):
    with pytest.raises((TypeError, pegel.PegelError), match=why):
        async with started(hooked.plain, around_worker, around_job, in_child):
            pass


@pytest.mark.long
@pytest.mark.parametrize("is_returned", [False, True])
async def test_the_guides_sessions_keep_concurrent_jobs_apart(is_returned, tmp_path, monkeypatch):
    from sqlalchemy import Column, LargeBinary, orm

    class Row(orm.declarative_base()):
        __tablename__ = "rows"
        value = Column(LargeBinary, primary_key=True)

    monkeypatch.chdir(tmp_path)
    guide, both = {}, asyncio.Barrier(2)
    exec(re.search(r"```python\n(.*?)```", GUIDE.read_text(), re.S)[1], guide)
    Row.metadata.create_all(guide["engine"])

    async def store(job):
        guide["session"].get().add(Row(value=job.value))
        await both.wait()
        assert job.value == b"good"

    function = (lambda job: store(job)) if is_returned else store  # noqa: PLW0108
    async with started(function, guide["database"], guide["transaction"]) as caller:
        good, bad = await asyncio.gather(*(caller.attempt(job(v)) for v in (b"good", b"bad")))
        with orm.Session(guide["engine"]) as session:
            assert [row.value for row in session.query(Row)] == [b"good"]
    assert good is None
    assert bad is not None


async def test_a_job_is_done_although_django_cannot_close_a_connection(monkeypatch, caplog):
    django = Mock(close_old_connections=Mock(side_effect=OSError("connection reset")))
    monkeypatch.setattr(django_hooks, "is_used", lambda: True)
    monkeypatch.setattr(django_hooks, "import_module", lambda _name: django)
    done = []
    async with started(done.append, None, None) as caller:
        assert await caller.attempt(job(b"1")) is None
    assert len(done) == 1
    assert "connection reset" in caplog.text
