"""Records that are handed over: without waiting, in order, complete, and bounded."""

from __future__ import annotations

import os
import signal
import threading
import time
from collections.abc import Iterator
from contextlib import contextmanager, suppress

import pytest

from dev.support.fake_broker import FakeCluster, Fault
from pegel import (
    BrokerError,
    BufferFullError,
    Client,
    ClosedError,
    PegelError,
    RecordMetadata,
    RecordTooLargeError,
    RequestTimeoutError,
    SendResult,
    TopicNotFoundError,
)
from pegel.cluster.owners import thread_owner
from pegel.producer.producer import Producer as AsyncProducer
from pegel.producer.record_chunk import RecordChunk
from pegel.protocol.api_keys import ApiKey
from pegel.protocol.errors import ErrorCode
from pegel.sync import send_buffer
from pegel.sync.open_chunks import OpenChunks
from pegel.sync.portal import Pending, Portal
from pegel.sync.producer import Producer
from tests.client.sync.served import served


@contextmanager
def _busy(producer: Producer) -> Iterator[None]:
    """The client's thread is occupied, so whatever waits for it never returns."""
    started, go_on = threading.Event(), threading.Event()

    def occupy() -> None:
        started.set()
        go_on.wait()

    producer._portal._portal.soon(occupy)
    started.wait()
    try:
        yield
    finally:
        go_on.set()


def test_it_does_not_wait_for_the_other_thread() -> None:
    with served() as cluster, Client(cluster.bootstrap) as client:
        client.create_topic("t")
        with client.producer() as producer:
            producer.send("t", b"first")
            with _busy(producer):
                pending = [producer.send_soon("t", b"%d" % i) for i in range(1000)]
                assert not any(p.done for p in pending)
            assert [p.result(timeout=60).offset for p in pending] == list(range(1, 1001))
            assert all(p.done for p in pending)


def test_the_order_of_all_kinds_of_calls() -> None:
    with served() as cluster, Client(cluster.bootstrap) as client:
        client.create_topic("t")
        numbers = iter(range(1000))

        def value() -> bytes:
            return b"%d" % next(numbers)

        with client.producer(linger_ms=1) as producer:
            for _ in range(5):
                for _ in range(7):
                    producer.send_soon("t", value())
                producer.send_soon("t", value(), partition=0)
                producer.send_many_soon("t", [value(), value()])
                producer.send_soon("t", value(), key=b"k")
                producer.send("t", value())
        with client.consumer("t", offset_reset="earliest") as consumer:
            found: list[bytes | None] = []
            while len(found) < 60:
                batch = consumer.next_batch(timeout=60)
                assert batch is not None
                found += batch.values
        assert found == [b"%d" % i for i in range(60)]


def test_every_part_of_a_record_arrives() -> None:
    with served() as cluster, Client(cluster.bootstrap) as client:
        client.create_topic("t", partitions=3)
        with client.producer() as producer:
            producer.send("t", b"", partition=0)
            with _busy(producer):  # so that they share a chunk
                producer.send_soon("t", b"plain", key=b"k1")
                chosen = producer.send_soon("t", b"chosen", partition=2)
                producer.send_soon("t", None, key=b"k1", headers=[("h", b"1")], timestamp=77_000)
                producer.send_soon("t", b"last", key=b"k1", timestamp=88_000)
            assert chosen.result(timeout=60).partition == 2
            where = producer.send("t", b"", key=b"k1").partition
        with client.consumer(partitions=[("t", where)], offset_reset="earliest") as consumer:
            records = [r for r in (next(consumer) for _ in range(4)) if r.key and r.value != b""]
        assert [r.value for r in records][:3] == [b"plain", None, b"last"]
        assert [r.headers for r in records][:3] == [(), (("h", b"1"),), ()]
        assert [r.timestamp for r in records][1:3] == [77_000, 88_000]


@pytest.mark.ci
def test_mistakes_are_errors_of_the_call_itself() -> None:
    with served() as cluster, Client(cluster.bootstrap) as client:
        client.create_topic("t")
        producer = client.producer()
        with producer:
            producer.send("t", b"")
            with pytest.raises(TypeError, match="bytes or text, not float"):
                producer.send_soon("t", 1.5)  # type: ignore[arg-type]
            with pytest.raises(TypeError, match="key must be bytes"):
                producer.send_soon("t", b"", key=1)  # type: ignore[arg-type]
            with pytest.raises(ValueError, match="partition"):
                producer.send_soon("t", b"", partition=3)
            with pytest.raises(TopicNotFoundError):
                producer.send_soon("unknown", b"")
        with pytest.raises(ClosedError):
            producer.send_soon("t", b"")


def test_a_failure_that_nobody_looks_at_is_raised_by_flush() -> None:
    with served() as cluster, Client(cluster.bootstrap) as client:
        client.create_topic("t")
        with client.producer() as producer:
            producer.send("t", b"")
            cluster.script(ApiKey.PRODUCE, ErrorCode.INVALID_RECORD)
            seen = producer.send_soon("t", b"1")
            with pytest.raises(PegelError):
                seen.result(timeout=60)
            producer.flush()  # it has been seen
            cluster.script(ApiKey.PRODUCE, ErrorCode.INVALID_RECORD)
            producer.send_soon("t", b"2")
            with pytest.raises(PegelError) as caught:
                producer.flush()
            assert "1 record that nobody awaited" in caught.value.__notes__[-1]


def test_a_program_may_use_its_list_of_headers_again() -> None:
    """Altogether, these are more bytes than may wait for the producer."""
    with served() as cluster, Client(cluster.bootstrap) as client:
        client.create_topic("t")
        headers: list[tuple[str, bytes]] = []
        with client.producer(delivery_timeout=60) as producer:
            for i in range(30):
                headers.append(("h", b"%d" % i + bytes(50_000)))
                producer.send_soon("t", b"", headers=headers)
                headers.clear()
        with client.consumer("t", offset_reset="earliest") as consumer:
            found = [next(consumer).headers[0][1] for _ in range(30)]
        assert [int((value or b"").rstrip(b"\0")) for value in found] == list(range(30))


def test_a_key_may_be_what_makes_a_record_too_large(monkeypatch: pytest.MonkeyPatch) -> None:
    monkeypatch.setattr(send_buffer, "_CHUNK_SECONDS", 60.0)
    with served() as cluster, Client(cluster.bootstrap) as client:
        client.create_topic("t")
        with client.producer() as producer:
            producer.send("t", b"")
            with _busy(producer):
                producer.send_soon("t", b"", key=b"")
                with pytest.raises(RecordTooLargeError):
                    producer.send_soon("t", b"", key=bytes(100 << 20))


# An interrupt that comes while garbage is collected is lost.
@pytest.mark.filterwarnings("ignore::pytest.PytestUnraisableExceptionWarning")
def test_an_interrupt_at_any_point_leaves_a_producer_that_works() -> None:
    """As Ctrl-C does; whatever a call has returned for is written once, and in order."""

    def interrupt(*_: object) -> None:
        raise KeyboardInterrupt

    sent: list[int] = []
    before = signal.signal(signal.SIGVTALRM, interrupt)
    try:
        with served() as cluster, Client(cluster.bootstrap) as client:
            client.create_topic("t")
            with client.producer() as producer:
                producer.send("t", b"0")
                number = 0
                for _ in range(30):
                    with suppress(KeyboardInterrupt):  # all threads use up the time until it comes
                        signal.setitimer(signal.ITIMER_VIRTUAL, 0.001)  # of time on the processor
                        for _ in range(10_000):
                            number += 1
                            value = b"%d" % number
                            producer.send_soon("t", value, key=value if number % 3 else None)
                            sent.append(number)
                        signal.setitimer(signal.ITIMER_VIRTUAL, 0)  # it was lost, or is too late
                    assert producer._portal._lock.acquire(timeout=60)
                    producer._portal._lock.release()
            with client.consumer("t", offset_reset="earliest") as consumer:
                found: list[int] = []
                while not found or found[-1] < sent[-1]:
                    for record in consumer.next_batch() or ():
                        found.append(int(record.value or b""))
                        assert record.key == (record.value if found[-1] % 3 else None)
    finally:
        signal.signal(signal.SIGVTALRM, before)
    assert found == sorted(set(found))
    assert set(sent) <= set(found)


@pytest.mark.parametrize("is_quick", [True, False])
def test_what_an_interrupted_call_leaves_in_a_chunk_is_ignored(is_quick: bool) -> None:
    chunk = RecordChunk("t", 2, 7, thread_owner())
    chunks = OpenChunks(Portal.__new__(Portal), lambda: 0.0, 1000)
    chunks.chunks["t"], chunk.ends = chunk, 1.0
    for value, key in ((b"0", b"0"), (b"1", None), (b"2", b"2")):
        if is_quick:
            assert chunks.put("t", value, key, None, (), None) is not None
        else:
            chunk.add(value, key, None, (), None, None, 30)
        chunk.add(b"", b"of a record without a value", 1, [("h", b"")], 8, None, 99)
        chunk.values.pop()
    chunk.close()
    assert (chunk.values, chunk.keys) == ([b"0", b"1", b"2"], [b"0", None, b"2"])
    assert (chunk.partitions, chunk.headers, chunk.timestamps) == ([None] * 3, [()] * 3, [7] * 3)
    assert len(chunk.sizes) == 3
    assert 99 not in chunk.sizes


def test_an_interrupt_before_the_other_thread_is_told(monkeypatch: pytest.MonkeyPatch) -> None:
    def interrupt(*_: object) -> None:
        raise KeyboardInterrupt

    with served() as cluster, Client(cluster.bootstrap) as client:
        client.create_topic("t")
        with client.producer() as producer:
            producer.send("t", b"")
            with monkeypatch.context() as patch:
                patch.setattr(Portal, "soon", interrupt)
                with pytest.raises(KeyboardInterrupt):
                    producer.send_soon("t", b"")
            assert producer.send_soon("t", b"").result(timeout=60).offset == 1


def test_what_waits_to_be_taken_is_bounded(monkeypatch: pytest.MonkeyPatch) -> None:
    with served() as cluster, Client(cluster.bootstrap) as client:
        client.create_topic("t")
        with client.producer() as producer:
            producer.send("t", b"")
            monkeypatch.setattr(AsyncProducer, "_delivery_timeout", 0.2)
            with _busy(producer):
                for _ in range(11):  # more than a megabyte
                    producer.send_soon("t", bytes(100_000))
                with pytest.raises(BufferFullError, match="stayed full"):
                    producer.send_soon("t", b"")


def test_a_callback_for_each_record() -> None:
    """It may send more, as one that repeats what failed."""
    with served() as cluster, Client(cluster.bootstrap) as client:
        client.create_topic("t")
        told: list[tuple[Exception | None, RecordMetadata | None]] = []
        with client.producer() as producer:
            producer.send("t", b"")

            def again(error: Exception | None, where: RecordMetadata | None) -> None:
                told.append((error, where))
                if error is not None:
                    producer.send_soon("t", b"again", on_delivery=again)

            cluster.script(ApiKey.PRODUCE, ErrorCode.INVALID_RECORD)
            producer.send_soon("t", b"1", on_delivery=again)
            producer.flush()  # the callback has the error, so it is not raised here
            producer.flush()
        assert [type(error) for error, _ in told] == [BrokerError, type(None)]
        assert [where and where.offset for _, where in told] == [None, 1]


def test_a_callback_that_exits_does_not_keep_the_others_from_being_called() -> None:
    offsets: list[int] = []
    done = threading.Event()

    def on_delivery(_error, where):
        offsets.append(where.offset)
        if where.offset == 3:
            raise SystemExit
        if where.offset == 9:
            done.set()

    with served() as cluster, Client(cluster.bootstrap) as client:
        client.create_topic("t")
        with client.producer(linger_ms=60_000) as producer:
            for _ in range(10):
                producer.send_soon("t", b"", on_delivery=on_delivery)
        assert done.wait(60)
    assert offsets == list(range(10))


@pytest.mark.ci
def test_a_callback_sends_to_a_topic_that_is_new_to_the_client() -> None:
    """Such as one for records that could not be written."""
    with served() as cluster, Client(cluster.bootstrap) as client:
        for topic in ("t", "failed"):
            client.create_topic(topic, partitions=2)
        with client.producer() as producer:

            def keep(_error: Exception | None, _where: RecordMetadata | None) -> None:
                kept.append(producer.send_soon("failed", b"1", key=b"k"))
                kept.append(producer.send_soon("failed", b"2", key=b"k"))
                producer.send_soon("missing", b"3", on_delivery=lambda e, _: lost.append(e))

            kept: list[Pending[RecordMetadata]] = []
            lost: list[Exception | None] = []
            producer.send_soon("t", b"1", on_delivery=keep)
            producer.flush()
            producer.flush()
            assert [one.result(timeout=60).offset for one in kept] == [0, 1]
            assert [type(error) for error in lost] == [TopicNotFoundError]


def test_a_callback_names_a_partition_while_a_long_call_has_the_turn() -> None:
    async def in_a_turn():
        async with producer._inner._lookups.turn("t", 60):
            return producer.send_soon("t", b"again", partition=0)

    with served() as cluster, Client(cluster.bootstrap) as client:
        client.create_topic("t")
        with client.producer() as producer:
            producer.send("t", b"first")
            assert producer._portal.call(in_a_turn()).result(timeout=60).offset == 1


def test_a_callback_that_would_wait_for_its_own_thread() -> None:
    with served() as cluster, Client(cluster.bootstrap) as client:
        client.create_topic("t")
        found: list[Exception] = []
        with client.producer() as producer:
            producer.send("t", b"")

            def wait(_error: Exception | None, _where: RecordMetadata | None) -> None:
                producer.send_soon("t", b"2")
                try:
                    producer.flush()
                except RuntimeError as error:
                    found.append(error)

            producer.send_soon("t", b"1", on_delivery=wait)
            producer.flush()
        assert "own thread" in str(found[0])


@pytest.mark.process
def test_a_forked_child_does_not_add_to_a_chunk_that_nobody_takes(
    monkeypatch: pytest.MonkeyPatch,
) -> None:
    monkeypatch.setattr(send_buffer, "_CHUNK_SECONDS", 60.0)
    with served() as cluster, Client(cluster.bootstrap) as client:
        client.create_topic("t")
        with client.producer() as producer:
            producer.send("t", b"")
            with _busy(producer):
                producer.send_soon("t", b"1")
                child = os.fork()
                if child == 0:
                    try:
                        producer.send_soon("t", b"2")
                    except ClosedError:
                        os._exit(0)
                    finally:
                        os._exit(1)
                assert os.waitpid(child, 0)[1] == 0


@contextmanager
def _stuck(
    cluster: FakeCluster, client: Client, timeout: float
) -> Iterator[tuple[Producer, Pending[SendResult]]]:
    """A producer whose buffer is full, so that a chunk cannot be taken before ``timeout``; and what
    it sent before."""
    producer = client.producer(delivery_timeout=timeout, buffer_bytes=100_000, batch_bytes=50_000)
    producer.send("t", b"")
    cluster.script(ApiKey.PRODUCE, *[Fault.SILENCE] * 20)
    earlier = producer.send_many_soon("t", [b""])
    for _ in range(5):
        producer.send_soon("t", bytes(40_000))
    try:
        yield producer, earlier
    finally:
        with suppress(PegelError):
            producer.close(timeout=0)


@pytest.mark.ci
def test_calls_end_in_time_while_the_buffer_is_full() -> None:
    with served() as cluster, Client(cluster.bootstrap) as client:
        client.create_topic("t")
        with _stuck(cluster, client, timeout=100) as (producer, earlier):
            began = time.monotonic()
            assert isinstance(producer.obstacle(), str)  # to ask what is wrong takes no time
            with pytest.raises(RequestTimeoutError, match=r"0\.2 s"):
                producer.flush(timeout=0.2)
            for send in producer.send, producer.send_many:
                with pytest.raises(RequestTimeoutError):
                    send("t", [] if send == producer.send_many else b"", timeout=0.2)
            with pytest.raises(RequestTimeoutError):
                earlier.result(timeout=0.2)
            assert time.monotonic() - began < 50


def test_a_thread_that_goes_on_to_send_does_not_keep_a_producer_from_closing() -> None:
    errors: list[PegelError] = []
    with served() as cluster, Client(cluster.bootstrap) as client:
        client.create_topic("t")
        with _stuck(cluster, client, timeout=100) as (producer, _):

            def send() -> None:
                try:
                    while True:
                        producer.send_soon("t", bytes(1000))
                except PegelError as error:
                    errors.append(error)

            threads = [threading.Thread(target=send) for _ in range(2)]
            for thread in threads:
                thread.start()
            with pytest.raises(ClosedError):
                producer.close(timeout=0)
            for thread in threads:
                thread.join()
    assert [type(error) for error in errors] == [ClosedError] * 2


def test_buffered_records_belong_to_the_transaction_in_which_they_were_sent() -> None:
    with served() as cluster, Client(cluster.bootstrap) as client:
        client.create_topic("t")
        with client.producer(transactional_id="x") as producer:
            for value in b"first", b"aborted", b"last":
                producer.begin_transaction()
                for _ in range(3):
                    producer.send_soon("t", value)
                if value == b"aborted":
                    producer.flush()
                    producer.abort_transaction()
                else:
                    producer.commit_transaction()
        committed = cluster.topics["t"].partitions[0].committed_values()
        assert committed == [b"first"] * 3 + [b"last"] * 3


def test_an_error_of_the_users_partitioner_concerns_one_record() -> None:
    def choose(key: bytes, _partitions: int) -> int:
        return {b"a": 1, b"b": 2, b"c": 7}[key]

    with served() as cluster, Client(cluster.bootstrap) as client:
        client.create_topic("t", partitions=3)
        with client.producer(partitioner=choose) as producer:
            for _ in range(2):  # the first time, the topic has to be looked up
                with pytest.raises(KeyError):
                    producer.send_soon("t", b"", key=b"unknown")
                with pytest.raises(ValueError, match="not one of 3 partitions"):
                    producer.send_soon("t", b"", key=b"c")
                good = [producer.send_soon("t", b"", key=key) for key in (b"a", b"b")]
                good.append(producer.send_soon("t", b"", key=b"unknown", partition=0))
                assert [each.result(timeout=60).partition for each in good] == [1, 2, 0]


def test_chunks_are_taken_whatever_happens_to_one(monkeypatch: pytest.MonkeyPatch) -> None:
    with served() as cluster, Client(cluster.bootstrap) as client:
        client.create_topic("t")
        with client.producer() as producer:
            producer.send("t", b"")
            with monkeypatch.context() as patch:
                patch.setattr(AsyncProducer, "_put_chunk", lambda *_: 1 / 0)
                lost = producer.send_soon("t", b"")
                with pytest.raises(PegelError, match="ZeroDivisionError"):
                    lost.result(timeout=60)
            assert producer.send_soon("t", b"").result(timeout=60).offset == 1
