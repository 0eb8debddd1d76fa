"""Processes that end, or fork, with a client that nobody closed: real ones."""

from __future__ import annotations

import asyncio
import re
import sys

import pytest

from dev.support.fake_broker import FakeCluster, Fault
from pegel.protocol.api_keys import ApiKey

pytestmark = pytest.mark.process

# How long the end of the process waits for what is not acknowledged.
_PATIENCE = """
from pegel.producer import unclosed
unclosed.EXIT_TIMEOUT = {seconds}
"""

_SYNC = """
import pegel, sys
client = pegel.Client(sys.argv[1])
producer = client.producer(linger_ms=60_000)
producer.send_soon("t", b"never flushed")
"""
_MANY = """
import pegel, sys
client = pegel.Client(sys.argv[1])
producer = client.producer(batch_bytes=16384)
producer.send("t", b"")
for _ in range(900):
    producer.send_soon("t", bytes(1000))
"""
# C functions still run when the interpreter is gone, the last first: here the process closes its
# standard output, and waits for the end of its input.
_LATE = """
import ctypes, pegel, sys
libc = ctypes.CDLL(None)
libc.__cxa_atexit(libc.getchar, None, None)
libc.__cxa_atexit(libc.close, 1, None)
pegel.Client(sys.argv[1]).producer().send("t", b"1")
"""
_LOGGING = """
import logging, sys
class Topic(logging.Handler):
    def emit(self, record):
        producer.send_soon("t", record.getMessage().encode())
    def close(self):
        for _ in range(20):
            producer.send_soon("t", bytes(100_000))
        producer.send("t", b"last")
        client.close()
        print("closed")
logging.getLogger().addHandler(Topic())
import pegel
client = pegel.Client(sys.argv[1])
producer = client.producer(batch_bytes=16384)
logging.warning("first")
"""
_BYE = """
import atexit, sys
atexit.register(lambda: producer.send_soon("t", b"bye"))
atexit.register(lambda: producer.send_many_soon("t", [b"good"]))
import pegel
client = pegel.Client(sys.argv[1])
producer = client.producer()
producer.send("t", b"first")
"""
_CALLBACK = """
import logging, sys
class Topic(logging.Handler):
    def close(self):
        producer.send_soon("t", b"", on_delivery=send_more)
        client.close()
def send_more(error, metadata):
    for _ in range(1200):
        producer.send_soon("t", bytes(1000))
logging.getLogger().addHandler(Topic())
import pegel
client = pegel.Client(sys.argv[1])
producer = client.producer()
producer.send("t", b"first")
"""
_ASYNC = """
import asyncio, pegel, sys
async def main():
    client = pegel.AsyncClient(sys.argv[1])
    producer = client.producer(linger_ms=60_000)
    await producer.send_soon("t", b"never flushed")
asyncio.run(main())
"""
_FORK = """
import os, pegel, sys
with pegel.Client(sys.argv[1]) as client:
    client.send("t", b"parent")
    child = os.fork()
    if child == 0:
        for call in (lambda: client.send("t", b"child"), client.producer, client.admin.list_topics):
            try:
                call()
            except pegel.ClosedError as error:
                print(error)
        client.close()
        sys.exit(0)
    print("child left with", os.waitpid(child, 0)[1])
    client.send("t", b"parent again")
    client.producer(linger_ms=0).close()
"""
_CHILD = """
import multiprocessing, pegel, sys, threading
def work():
    producer = pegel.Client(sys.argv[1]).producer(linger_ms=60_000)
    producer.send_soon("t", b"function")
    def outlive_it():
        threading.main_thread().join()
        producer.send_soon("t", b"thread")
    threading.Thread(target=outlive_it).start()
child = multiprocessing.get_context("fork").Process(target=work)
child.start()
child.join()
"""
_UNCLOSED_CONSUMER = """
import atexit, sys
atexit.register(lambda: print([one.offset for one in consumer.committed().values()]))
import pegel
client = pegel.Client(sys.argv[1])
client.send_many("t", [b"1"] * 10)
consumer = client.consumer("t", group="g", offset_reset="earliest")
for _ in range(5):
    next(consumer)
"""
_CONSUMER_IN_A_FUNCTION = """
import atexit, sys
atexit.register(lambda: print([one.offset for one in client.admin.group_offsets("g").values()]))
import pegel
client = pegel.Client(sys.argv[1])
client.send_many("t", [b"1"] * 10)
def main():
    consumer = client.consumer("t", group="g", offset_reset="earliest")
    for _ in range(5):
        next(consumer)
main()
"""
_BEFORE_ANY_CONNECTION = """
import asyncio, pegel, sys
async def main():
    producer = pegel.AsyncClient(sys.argv[1]).producer()
    for _ in range(3000):
        await producer.send_soon("t", b"lost")
asyncio.run(main())
"""
_DROPPED = """
import gc, pegel, sys
client = pegel.Client(sys.argv[1])
client.producer(linger_ms=60_000).send_soon("t", b"dropped")
client.admin.list_topics()
gc.collect()
"""
_INTERRUPTED_CLOSE = """
import pegel, signal, sys, threading
from pegel.producer.sender import Sender
signal.signal(signal.SIGINT, signal.default_int_handler)
flush = Sender.flush
async def interrupted(self):
    Sender.flush = flush
    signal.pthread_kill(threading.main_thread().ident, signal.SIGINT)
    await flush(self)
try:
    with pegel.Client(sys.argv[1]) as client, client.producer(linger_ms=60_000) as producer:
        producer.send_soon("t", b"in doubt")
        Sender.flush = interrupted
except KeyboardInterrupt:
    print("interrupted")
"""
_CANCELLED_CLOSE = """
import asyncio, pegel, sys
async def main():
    client = pegel.AsyncClient(sys.argv[1])
    producer = client.producer(linger_ms=60_000)
    await producer.send_soon("t", b"in doubt")
    try:
        async with asyncio.timeout(0.05):
            await client.close()
    except TimeoutError:
        print("interrupted")
asyncio.run(main())
"""
_GEVENT = """
from gevent import monkey
monkey.patch_all(thread={thread})
import pegel, sys
try:
    with pegel.Client(sys.argv[1]) as client:
        client.send("t", b"1")
except RuntimeError as error:
    print(error)
"""


def _run(
    script: str, *options: str, silent: bool = False, late: bool = False
) -> tuple[str, str, list[bytes | None]]:
    """Standard output and error of a process, and what the topic holds in the end."""

    async def main() -> tuple[str, str, list[bytes | None]]:
        async with FakeCluster() as cluster:
            topic = cluster.add_topic("t")
            if silent:
                cluster.script(ApiKey.PRODUCE, *[Fault.SILENCE] * 100)
            # Where the script imports Pegel: exit functions run in the reverse order of imports.
            patience = _PATIENCE.format(seconds=0.5 if silent else 60)
            program = re.sub(r"(?m)^import .*pegel.*$", lambda line: line[0] + patience, script)
            process = await asyncio.create_subprocess_exec(
                sys.executable,
                *options,
                "-c",
                program,
                cluster.bootstrap,
                stdin=asyncio.subprocess.PIPE,
                stdout=asyncio.subprocess.PIPE,
                stderr=asyncio.subprocess.PIPE,
            )
            async with asyncio.timeout(240):
                if late:  # close the connections once the interpreter is gone
                    assert process.stdout is not None
                    await process.stdout.read()
                    cluster.brokers[1].stop()
                    await asyncio.sleep(0.1)
                out, err = await process.communicate(b"")
            is_lost = b"not acknowledged when" in err or b"that nobody awaited" in err
            assert process.returncode in ((0, 120) if is_lost else (0,)), err.decode()
            return out.decode(), err.decode(), topic.partitions[0].values()

    return asyncio.run(main())


def test_the_synchronous_client_sends_what_it_holds_at_the_end() -> None:
    _, err, values = _run(_SYNC)
    assert values == [b"never flushed"]
    assert "were not acknowledged" not in err


@pytest.mark.ci
@pytest.mark.parametrize("end", ["", "client.close()"], ids=["exit", "close"])
def test_it_also_sends_what_is_still_being_handed_over(end: str) -> None:
    _, err, values = _run(_MANY + end)
    assert len(values) == 901
    assert "not acknowledged" not in err


@pytest.mark.ci
def test_its_thread_does_not_outlive_the_interpreter() -> None:
    _, _, values = _run(_LATE, late=True)
    assert values == [b"1"]


@pytest.mark.ci
def test_log_handlers_that_are_closed_after_all_else_still_use_it() -> None:
    out, err, values = _run(_LOGGING)
    assert out == "closed\n"
    assert (values[0], len(values), values[-1]) == (b"first", 22, b"last")
    assert "not acknowledged" not in err


@pytest.mark.ci
def test_what_is_sent_after_all_else_arrives_without_being_awaited() -> None:
    _, err, values = _run(_BYE)
    assert (values, err) == ([b"first", b"good", b"bye"], "")


@pytest.mark.ci
def test_callbacks_still_send_more_than_there_is_room_for_without_waiting() -> None:
    _, _, values = _run(_CALLBACK)
    assert len(values) == 1202


@pytest.mark.ci
def test_the_synchronous_client_says_what_it_could_not_send() -> None:
    _, err, _ = _run(_SYNC, silent=True)
    assert "1 record not acknowledged" in err


@pytest.mark.ci
def test_the_end_reports_a_failure_that_nobody_asked_for() -> None:
    script = _SYNC.replace("linger_ms=60_000", "delivery_timeout=0.2")
    _, err, _ = _run(f"{script}import time; time.sleep(1)", silent=True)
    assert "1 record that nobody awaited" in err


@pytest.mark.ci
@pytest.mark.parametrize(
    "script", [_UNCLOSED_CONSUMER, _CONSUMER_IN_A_FUNCTION], ids=["kept", "dropped"]
)
def test_the_end_commits_what_an_unclosed_consumer_has_processed(script: str) -> None:
    out, err, _ = _run(script)
    assert (out, err) == ("[4]\n", "")


@pytest.mark.ci
def test_a_loop_that_ends_during_a_connection_attempt_prints_no_traceback() -> None:
    _, err, _ = _run(_BEFORE_ANY_CONNECTION)
    assert "records not acknowledged" in err
    assert "Traceback" not in err


@pytest.mark.ci
def test_a_loop_that_ends_with_unsent_records_says_so() -> None:
    _, err, values = _run(_ASYNC)
    assert values == []
    assert "1 record not acknowledged when the event loop ended, and maybe lost" in err
    assert "ResourceWarning" not in err


@pytest.mark.ci
@pytest.mark.parametrize("script", [_SYNC, _ASYNC])
def test_what_was_not_closed_is_a_resource_warning(script: str) -> None:
    _, err, _ = _run(script, "-W", "always")
    assert "ResourceWarning: a producer was not closed" in err
    assert "ResourceWarning: a client of 127.0.0.1:" in err


@pytest.mark.ci
def test_a_child_is_told_to_make_a_client_of_its_own() -> None:
    out, err, values = _run(_FORK, "-W", "ignore::DeprecationWarning")
    told, left = out.splitlines()[:3], out.splitlines()[3:]
    assert all("cannot be used in its child" in line for line in told), out
    assert all("make a client in each process" in line for line in told)
    assert left == ["child left with 0"]
    assert err == ""
    assert values == [b"parent", b"parent again"]


@pytest.mark.ci
def test_a_child_of_multiprocessing_sends_what_it_and_its_threads_hold() -> None:
    _, err, values = _run(_CHILD)
    assert (values, err) == ([b"function", b"thread"], "")
    assert "not acknowledged" in _run(_CHILD, silent=True)[1]


@pytest.mark.ci
@pytest.mark.parametrize("end", ["del client; gc.collect()", "client.close()"])
def test_records_outlive_a_producer_that_is_garbage_collected(end: str) -> None:
    _, err, values = _run(_DROPPED + end)
    assert (values, err) == ([b"dropped"], "")


@pytest.mark.ci
@pytest.mark.parametrize("script", [_INTERRUPTED_CLOSE, _CANCELLED_CLOSE], ids=["Ctrl-C", "cancel"])
def test_an_interrupted_close_says_what_may_be_lost(script: str) -> None:
    out, err, _ = _run(script, silent=True)
    assert out == "interrupted\n"
    assert "1 record not acknowledged" in err


@pytest.mark.ci
def test_under_gevent_the_client_works_or_says_why_not() -> None:
    out, _, values = _run(_GEVENT.format(thread=True))
    assert ("gevent" in out, values) == (True, [])
    out, _, values = _run(_GEVENT.format(thread=False))
    assert (out, values) == ("", [b"1"])
