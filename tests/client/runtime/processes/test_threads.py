"""A thread that cannot start delays its work, and no work is lost or done twice."""

import asyncio
import errno
import multiprocessing
import random
import socket
import sys
import threading
from concurrent.futures import ThreadPoolExecutor
from unittest.mock import AsyncMock, Mock

import pytest

from dev.support.waiting import until, wait_until
from pegel.cluster.keep_alive import HeartbeatThread
from pegel.producer import unclosed
from pegel.queues.calls.threads import Threads
from pegel.runtime.disks import sync_threads
from pegel.runtime.disks.disk import RealDisk, ThreadDiskQueue
from pegel.runtime.networks.name_lookup import look_up
from pegel.runtime.processes.threads import in_thread, try_start
from pegel.security.password_hashing import HashingLimiter


class Limit:
    """Lets only so many of the threads that the test starts be alive."""

    def __init__(self):
        self.most, self.refused, self.started = 0, 0, []

    def alive(self):
        return sum(thread.is_alive() for thread in self.started)

    async def lift_after_refusals(self):
        await until(lambda: self.refused >= 2)
        self.most = 100


@pytest.fixture
def limit(monkeypatch):
    found, real_start = Limit(), threading.Thread.start

    def start(thread):
        if found.alive() >= found.most:
            found.refused += 1
            raise RuntimeError("can't start new thread")
        real_start(thread)
        found.started.append(thread)

    monkeypatch.setattr(threading.Thread, "start", start)
    yield found
    found.most = 1000


async def test_a_disk_queue_keeps_its_calls_in_order_until_it_has_a_thread(limit):
    queue, done = ThreadDiskQueue("disk"), []
    calls = [queue.submit(lambda n=n: done.append(n)) for n in range(3)]
    await limit.lift_after_refusals()
    await asyncio.gather(*calls)
    queue.close()
    assert done == [0, 1, 2]


async def test_a_disk_queue_that_never_had_a_thread_does_its_calls_when_it_closes(limit):
    queue = ThreadDiskQueue("disk")
    call = queue.submit(lambda: "saved")
    queue.close()
    assert await call == "saved"


async def test_a_refused_call_of_the_pool_runs_once(limit):
    call = Mock(return_value=7)
    running = in_thread(call, "argument")
    await limit.lift_after_refusals()
    assert await running == 7
    call.assert_called_once_with("argument")


async def test_a_busy_thread_of_the_pool_does_the_call_if_no_other_can_start(limit):
    limit.most, may_end = 1, threading.Event()
    first, second = in_thread(may_end.wait), in_thread(int, "no number")
    may_end.set()
    await first
    with pytest.raises(ValueError, match="no number"):
        await second
    limit.most = 100


async def test_a_closed_pool_is_no_passing_condition():
    pool = ThreadPoolExecutor()
    pool.shutdown()
    asyncio.get_running_loop().set_default_executor(pool)
    with pytest.raises(RuntimeError, match="shutdown"):
        in_thread(print)


async def test_a_password_check_keeps_no_place_for_ever(limit):
    limiter = HashingLimiter(1)
    checks = asyncio.gather(limiter.run(lambda: True), limiter.run(lambda: False))
    await limit.lift_after_refusals()
    assert await checks == [True, False]


async def test_a_look_up_fails_like_a_name_server_and_the_next_one_works(limit):
    with pytest.raises(OSError, match="no thread"):
        await look_up("127.0.0.1", 9092, socket.AI_NUMERICHOST)
    limit.most = 100
    assert await look_up("127.0.0.1", 9092, socket.AI_NUMERICHOST)


async def test_a_job_waits_for_its_thread_instead_of_failing(limit):
    threads = Threads()
    job = asyncio.ensure_future(threads.call(lambda: "done"))
    await limit.lift_after_refusals()
    assert await job == "done"
    threads.close()


@pytest.mark.parametrize("has_descriptors", [True, False])
async def test_heartbeats_begin_once_their_thread_can_start(limit, monkeypatch, has_descriptors):
    if not has_descriptors:
        new_loop, errors = asyncio.SelectorEventLoop, [OSError(errno.EMFILE, "too many")]

        def fail_once():
            if errors:
                raise errors.pop()
            return new_loop()

        monkeypatch.setattr(asyncio, "SelectorEventLoop", fail_once)
    hearts = HeartbeatThread(lambda _: AsyncMock(), random.Random(1))
    kept, removed = AsyncMock(), AsyncMock()
    hearts.keep("removed", removed)
    hearts.keep("kept", kept)
    hearts.remove("removed")
    await limit.lift_after_refusals()
    await until(lambda: kept.await_count)
    await hearts.close()
    assert not removed.called


def test_a_child_without_a_free_thread_flushes_after_its_other_threads(limit, monkeypatch):
    monkeypatch.setitem(sys.modules, "multiprocessing", multiprocessing)  # as in any child
    limit.most, may_end, was_alive = 1, threading.Event(), []
    sender = try_start(may_end.wait, "sender", daemon=False)

    def flush():
        was_alive.append(sender.is_alive())
        if limit.refused:
            may_end.set()

    monkeypatch.setattr(threading, "enumerate", lambda: [sender] if sender.is_alive() else [])
    monkeypatch.setattr(unclosed, "flush_or_report", flush)
    unclosed._at_end_of_child()
    wait_until(lambda: was_alive[-1] is False)


def test_syncs_leave_half_of_the_threads_to_others_and_grow_again_later(limit, monkeypatch):
    monkeypatch.setattr(sync_threads, "SYNCS_AT_ONCE", 16)
    monkeypatch.setattr(sync_threads, "ROUNDS_HELD_BACK", 3)
    limit.most, disk, sync = 8, RealDisk(), Mock()
    for _ in range(4):
        assert disk.sync_together([sync] * 50) == [None] * 50
        wait_until(lambda: limit.alive() == 4)
    assert limit.refused == 1
    limit.most = 100
    disk.sync_together([sync] * 50)
    assert limit.alive() >= 15


def test_syncs_that_have_just_fitted_give_threads_back_for_other_work(limit):
    limit.most, pool = 4, sync_threads.SyncThreads()
    pool.run([Mock()] * 5)
    assert (limit.alive(), limit.refused) == (4, 0)

    def starts_between_syncs():
        wait_until(lambda: pool._idle == pool._threads)  # so the pool itself is never refused
        assert pool.run([Mock()] * 5) == [None] * 5
        return try_start(Mock(), "other")

    wait_until(starts_between_syncs, "other work has its thread")
