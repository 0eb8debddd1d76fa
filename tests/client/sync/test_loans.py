"""A thread that sends its records itself: whatever happens, each is written once, in order."""

from __future__ import annotations

import os
import random
import sys
import threading
from contextlib import contextmanager, suppress
from itertools import count

import pytest

from dev.support.fake_broker import Fault
from dev.support.seeds import quick_first
from pegel import BrokerError, Client, ClosedError, RequestTimeoutError
from pegel.producer import loan
from pegel.protocol.api_keys import ApiKey
from pegel.protocol.errors import ErrorCode
from pegel.protocol.messages.produce import ProduceRequest
from pegel.protocol.record_batch import decode_batch
from pegel.runtime.network import BlockingSocket
from tests.client.sync.served import served
from tests.client.sync.test_handover import _busy


@pytest.fixture(autouse=True)
def loans_without_limits(monkeypatch):
    """A loan after each ordinary ``send``, however slow the machine is."""
    for name, value in {"_IN_A_ROW": 1, "_QUICK": 3600, "_TERM": 10**9, "_WAIT": 60}.items():
        monkeypatch.setattr(loan, name, value)


@contextmanager
def lent(brokers=1, partitions=1, **options):
    """A producer that has written b"first" to each partition, and has lent its connections."""
    with served(brokers) as cluster, Client(cluster.bootstrap) as client:
        client.create_topic("t", partitions=partitions)
        with client.producer(**options) as producer:
            for partition in range(partitions):
                producer.send("t", b"first", partition=partition)
            yield cluster, client, producer


def written(cluster, partition=0):
    batches = cluster.topics["t"].partitions[partition].batches
    return [value for _, data in batches for value in decode_batch(data).values][1:]


def is_lent(producer):
    return producer._inner._sender.loan is not None


def borrow(producer):
    """Write empty records until there is a loan that nobody has recalled."""
    while producer.obstacle() or not is_lent(producer) or producer._portal._lender.is_wanted:
        producer.send("t", b"")


def test_it_needs_no_other_thread_and_chooses_the_same_partitions():
    with lent(brokers=3, partitions=3, compression="gzip") as found:
        _, client, producer = found
        keys = [b"%d" % n for n in range(12)]
        with _busy(producer):
            sent = [
                producer.send("t", b"x", key=k, headers=[("h", k)], timestamp=2**41) for k in keys
            ]
            sent.append(producer.send("t", None))
        assert [client.send("t", b"", key=key).partition for key in keys] == [
            one.partition for one in sent[:-1]
        ]
        with client.consumer("t", offset_reset="earliest") as consumer:
            read = {(r.partition, r.offset): r for _, r in zip(range(28), consumer, strict=False)}
        for key, one in zip(keys, sent, strict=False):
            record = read[one.partition, one.offset]
            assert (record.key, record.headers, record.timestamp) == (key, (("h", key),), 2**41)
        assert producer._inner._sender.stats.records == 16


@pytest.mark.parametrize(
    "options",
    [
        {"acks": 1},
        {"idempotent": False},
        {"linger_ms": 1},
        {"partitioner": lambda *_: 0},
        {"value_serializer": bytes},
    ],
    ids=lambda options: next(iter(options)),
)
def test_producers_that_lend_nothing(options):
    with lent(**options) as (_, _, producer):
        assert not is_lent(producer)


def test_there_is_no_loan_without_the_gil(monkeypatch):
    monkeypatch.setattr(sys, "_is_gil_enabled", lambda: False, raising=False)
    with lent() as (_, _, producer):
        assert not is_lent(producer)


def test_a_slow_broker_gets_no_loan(monkeypatch):
    monkeypatch.setattr(loan, "_QUICK", 0)
    with lent() as (_, _, producer):
        assert not is_lent(producer)


@pytest.mark.parametrize(
    "fault",
    [Fault.DROP, Fault.DROP_AFTER, ErrorCode.NOT_LEADER_OR_FOLLOWER, ErrorCode.UNKNOWN_PRODUCER_ID],
    ids=lambda fault: fault.name,
)
def test_the_event_loop_retries(fault):
    with lent() as (cluster, _, producer):
        assert producer.send("t", b"0").offset == 1
        cluster.script(ApiKey.PRODUCE, fault)
        assert [producer.send("t", b"%d" % n).offset for n in (1, 2, 3)] == [2, 3, 4]
        assert written(cluster) == [b"0", b"1", b"2", b"3"]
        assert is_lent(producer)
        assert producer._inner._sender.memory.used == 0


def test_a_refusal_is_raised_and_not_sent_again():
    with lent() as (cluster, _, producer):
        cluster.script(ApiKey.PRODUCE, ErrorCode.INVALID_RECORD)
        with pytest.raises(BrokerError) as caught:
            producer.send("t", b"refused")
        assert caught.value.code == ErrorCode.INVALID_RECORD
        producer.send("t", b"next")
        producer.flush()
        assert written(cluster) == [b"next"]


def test_the_event_loop_takes_a_late_response(monkeypatch):
    with lent() as (cluster, _, producer):

        def only_write(socket, data, _timeout):
            os.write(socket._descriptor, data)

        monkeypatch.setattr(BlockingSocket, "exchange", only_write)
        assert [producer.send("t", b"").offset for _ in range(4)] == [1, 2, 3, 4]
        assert len(cluster.requests(ProduceRequest)) == 5


def test_the_timeout_of_a_call(monkeypatch):
    monkeypatch.setattr(loan, "_WAIT", 0.001)
    with lent() as (cluster, _, producer):
        cluster.script(ApiKey.PRODUCE, Fault.SILENCE_AFTER)
        with pytest.raises(RequestTimeoutError, match="may still be written"):
            producer.send("t", b"", timeout=0.05)
        producer.close(timeout=0)
        with pytest.raises(ClosedError):
            producer.send("t", b"")


def test_another_producer_of_the_client_gets_a_connection_of_its_own():
    with lent() as (cluster, client, producer):
        for n in range(0, 6, 3):
            client.send("t", b"%d" % n)
            producer.send("t", b"%d" % (n + 1))
            producer.send_soon("t", b"%d" % (n + 2)).result()
            producer.send("t", b"")
        assert [value for value in written(cluster) if value] == [b"%d" % n for n in range(6)]


def test_a_loan_ends_by_itself_and_its_sockets_are_closed(monkeypatch):
    closed = threading.Event()

    class Watched(BlockingSocket):
        def __del__(self):
            closed.set()

    monkeypatch.setattr("pegel.cluster.network.connection.BlockingSocket", Watched)
    monkeypatch.setattr(loan, "_TERM", 0.05)
    with lent() as (_, _, producer):
        while not closed.is_set():
            producer.send("t", b"")


@contextmanager
def at_line(number, action):
    """Call ``action`` before this thread runs that line of ``loan.py``, counted as they run."""
    lines, happened = count(), []

    def trace(frame, event, _):
        if frame.f_code.co_filename != loan.__file__:
            return None
        if event == "line" and next(lines) == number:
            happened.append(True)
            action()
        return trace

    before = sys.gettrace()
    sys.settrace(trace)
    try:
        yield happened
    finally:
        sys.settrace(before)


def test_ctrl_c_at_any_line(monkeypatch):
    monkeypatch.setattr(loan, "_PATIENCE", 0.0)

    def interrupt():
        raise KeyboardInterrupt

    with lent() as (cluster, _, producer):
        for number in count():
            borrow(producer)
            with at_line(number, interrupt) as happened, suppress(KeyboardInterrupt):
                producer.send("t", b"%d" % (3 * number))
            for after in (1, 2):
                producer.send("t", b"%d" % (3 * number + after))
            if not happened:
                break
        found = [int(value) for value in written(cluster) if value]
    assert number > 30
    assert found == sorted(set(found))
    assert [n for n in found if n % 3] == [n for n in range(3 * number + 3) if n % 3]


def test_a_signal_handler_that_sends_at_any_line(monkeypatch):
    """The borrower stands still meanwhile, so the event loop ends the loan without it."""
    monkeypatch.setattr(loan, "_PATIENCE", 0.0)
    with lent() as (cluster, _, producer):
        offsets = {}

        def send():
            value = b"%d" % next(values)
            offsets[value] = producer.send("t", value).offset

        def handler():
            producer.send_soon("t", b"").result()
            send()

        values = count()
        for number in count():
            borrow(producer)
            with at_line(number, handler) as happened:
                send()
            if not happened:
                break
        found = [(value, n + 1) for n, value in enumerate(written(cluster)) if value]
    assert number > 30
    assert sorted(found) == sorted(offsets.items())


@pytest.mark.parametrize("seed", quick_first(range(20), 2))
def test_threads_take_turns_while_connections_break(seed, monkeypatch):
    monkeypatch.setattr(loan, "_WAIT", 0.001)
    monkeypatch.setattr(loan, "_TERM", 10**9 if seed % 2 else 0.02)
    with lent() as (cluster, _, producer):
        offsets = {}

        def work(name):
            rng = random.Random(f"{seed} {name}")
            for n in range(100):
                value = b"%d %d" % (name, n)
                if rng.random() < 0.02:
                    cluster.script(ApiKey.PRODUCE, rng.choice([Fault.DROP, Fault.DROP_AFTER]))
                if rng.random() < 0.1:
                    producer.send_soon("t", value)
                else:
                    offsets[value] = producer.send("t", value).offset
                threading.Event().wait(rng.choice([0, 0, 0, 0.005]))

        threads = [threading.Thread(target=work, args=(name,)) for name in range(3)]
        for thread in threads:
            thread.start()
        for thread in threads:
            thread.join()
        producer.flush()
        found = written(cluster)
    for name in range(3):
        mine = [value for value in found if value.startswith(b"%d " % name)]
        assert mine == [b"%d %d" % (name, n) for n in range(100)]
    assert all(found[offset - 1] == value for value, offset in offsets.items())
