"""Spans for producing, consuming and processing records, by OpenTelemetry's conventions for
Kafka."""

from __future__ import annotations

import asyncio
import subprocess
import sys
from itertools import islice

import pytest
from opentelemetry import baggage, context
from opentelemetry.sdk.trace import ReadableSpan, TracerProvider
from opentelemetry.sdk.trace.export import SimpleSpanProcessor
from opentelemetry.sdk.trace.export.in_memory_span_exporter import InMemorySpanExporter
from opentelemetry.trace import SpanKind, StatusCode

import pegel
from dev.support.fake_broker import FakeCluster
from pegel.protocol.api_keys import ApiKey
from pegel.protocol.errors import ErrorCode
from tests.client.sync.served import served


class Spans:
    """Telemetry, and the spans that it has exported."""

    def __init__(self) -> None:
        self.exporter = InMemorySpanExporter()
        self.provider = TracerProvider(shutdown_on_exit=False)
        self.provider.add_span_processor(SimpleSpanProcessor(self.exporter))
        self.telemetry = pegel.OpenTelemetry(self.provider)
        self.tracer = self.provider.get_tracer("the program")

    def take(self, name: str) -> list[ReadableSpan]:
        return [span for span in self.exporter.get_finished_spans() if span.name == name]


def _ids(span: ReadableSpan) -> tuple[int, int]:
    found = span.get_span_context()
    assert found is not None
    return found.trace_id, found.span_id


def _linked(span: ReadableSpan) -> list[tuple[int, int]]:
    return [(link.context.trace_id, link.context.span_id) for link in span.links]


def _parent(span: ReadableSpan) -> tuple[int, int] | None:
    return span.parent and (span.parent.trace_id, span.parent.span_id)


def test_a_trace_from_the_producer_to_the_processing_code() -> None:
    spans = Spans()
    with served() as cluster, pegel.Client(cluster.bootstrap) as client:
        host, port = cluster.bootstrap.split(":")
        client.create_topic("t")
        with (
            client.producer(interceptors=[spans.telemetry]) as producer,
            spans.tracer.start_as_current_span("request"),
        ):
            producer.send("t", b"1", key=b"k", headers=[("a", b"")])
            producer.send_soon("t", None, key=b"\xff", partition=0)
        with client.consumer(
            "t", group="g", offset_reset="earliest", interceptors=[spans.telemetry]
        ) as consumer:
            for record in islice(consumer, 2):
                assert record.headers[-1][0] == "traceparent"
                with spans.telemetry.process(record):
                    spans.tracer.start_span("work").end()
            consumer.commit()

    [request] = spans.take("request")
    sent = spans.take("send t")
    common = {
        "messaging.system": "kafka",
        "messaging.destination.name": "t",
        "messaging.destination.partition.id": "0",
        "messaging.client.id": "pegel",
        "messaging.kafka.cluster.id": "fake",
        "server.address": host,
        "server.port": int(port),
    }
    as_sent = common | {"messaging.operation.name": "send", "messaging.operation.type": "send"}
    assert [dict(span.attributes or {}) for span in sent] == [
        as_sent | {"messaging.kafka.message.key": "k", "messaging.kafka.offset": 0},
        as_sent | {"messaging.kafka.message.tombstone": True, "messaging.kafka.offset": 1},
    ]
    assert {span.kind for span in sent} == {SpanKind.PRODUCER}
    assert {_parent(span) for span in sent} == {_ids(request)}
    assert {span.status.status_code for span in sent} == {StatusCode.UNSET}

    received = spans.take("poll t")
    of_group = common | {"messaging.consumer.group.name": "g"}
    as_received = of_group | {
        "messaging.operation.name": "poll",
        "messaging.operation.type": "receive",
    }
    assert [dict(span.attributes or {}) for span in received] == [
        as_received | {"messaging.kafka.message.key": "k", "messaging.kafka.offset": 0},
        as_received | {"messaging.kafka.message.tombstone": True, "messaging.kafka.offset": 1},
    ]
    assert {span.kind for span in received} == {SpanKind.CLIENT}
    assert [_linked(span) for span in received] == [[_ids(span)] for span in sent]

    processed = spans.take("process t")
    as_processed = of_group | {
        "messaging.operation.name": "process",
        "messaging.operation.type": "process",
    }
    assert [dict(span.attributes or {}) for span in processed] == [
        as_processed | {"messaging.kafka.message.key": "k", "messaging.kafka.offset": 0},
        as_processed | {"messaging.kafka.message.tombstone": True, "messaging.kafka.offset": 1},
    ]
    assert {span.kind for span in processed} == {SpanKind.CONSUMER}
    assert [_parent(span) for span in processed] == [_ids(span) for span in sent]
    assert [_linked(span) for span in processed] == [[_ids(span)] for span in sent]
    assert [_parent(span) for span in spans.take("work")] == [_ids(span) for span in processed]

    committed = spans.take("commit t")[-1]
    assert committed.kind is SpanKind.CLIENT
    assert dict(committed.attributes or {}) == of_group | {
        "messaging.operation.name": "commit",
        "messaging.operation.type": "settle",
    }


async def test_a_batch_has_a_link_for_each_record() -> None:
    spans = Spans()
    async with FakeCluster() as cluster, pegel.AsyncClient(cluster.bootstrap) as client:
        await client.create_topic("t")
        async with client.producer(interceptors=[spans.telemetry]) as producer:
            await producer.send_many("t", [b"0", b"1"], keys=[b"a", b"b"])
        await client.send("t", b"not traced")
        async with client.consumer(
            "t", offset_reset="earliest", interceptors=[spans.telemetry]
        ) as consumer:
            batch = await consumer.next_batch()
            assert batch is not None
            assert len(batch) == 2
            with spans.tracer.start_as_current_span("job"), spans.telemetry.process(batch):
                pass
            assert len(await consumer.next_batch() or ()) == 1
    sent = [_ids(span) for span in spans.take("send t")]
    received, untraced = spans.take("poll t")
    [processed] = spans.take("process t")
    assert _linked(untraced) == []
    for span in (received, processed):
        assert _linked(span) == sent
        assert [dict(link.attributes or {}) for link in span.links] == [
            {"messaging.kafka.offset": 0, "messaging.kafka.message.key": "a"},
            {"messaging.kafka.offset": 1, "messaging.kafka.message.key": "b"},
        ]
        assert (span.attributes or {})["messaging.batch.message_count"] == 2
    assert _parent(processed) == _ids(spans.take("job")[0])


def test_an_existing_context_of_a_record_is_kept() -> None:
    spans = Spans()
    with served() as cluster, pegel.Client(cluster.bootstrap) as client:
        client.create_topic("t")
        given = ("traceparent", b"00-" + b"1" * 32 + b"-" + b"2" * 16 + b"-01")
        with client.producer(interceptors=[spans.telemetry]) as producer:
            producer.send("t", b"", headers=[given])
            producer.send("t", b"", headers=[("traceparent", b"\xff invalid")])
        with client.consumer("t", offset_reset="earliest") as consumer:
            first, second = islice(consumer, 2)
        sent, repaired = spans.take("send t")
        assert first.headers == (given,)
        assert (sent.kind, _linked(sent)) == (
            SpanKind.CLIENT,
            [(int("1" * 32, 16), int("2" * 16, 16))],
        )
        assert (repaired.kind, _linked(repaired)) == (SpanKind.PRODUCER, [])
        assert [name for name, _ in second.headers] == ["traceparent"]
        # The processing code gets the record's context, with its baggage.
        with client.producer(interceptors=[spans.telemetry]) as producer:
            token = context.attach(baggage.set_baggage("customer", "7"))
            producer.send("t", b"")
            context.detach(token)
        with client.consumer(partitions=[("t", 0)]) as consumer:
            consumer.seek(("t", 0), 2)
            with spans.telemetry.process(next(consumer)):
                assert baggage.get_baggage("customer") == "7"


def test_errors() -> None:
    spans = Spans()
    with served() as cluster, pegel.Client(cluster.bootstrap) as client:
        client.create_topic("t")
        client.send("t", b"")
        with client.producer(interceptors=[spans.telemetry]) as producer:
            cluster.script(ApiKey.PRODUCE, ErrorCode.TOPIC_AUTHORIZATION_FAILED)
            with pytest.raises(pegel.AuthorizationError):
                producer.send("t", b"")
        with client.consumer("t", offset_reset="earliest") as consumer:
            record = next(consumer)
        with pytest.raises(asyncio.QueueEmpty), spans.telemetry.process(record):
            raise asyncio.QueueEmpty("nothing")
        with pytest.raises(pegel.DeserializationError), spans.telemetry.process(record):
            raise pegel.DeserializationError("unreadable")
    [sent], [processed, unreadable] = spans.take("send t"), spans.take("process t")
    assert (unreadable.attributes or {})["error.type"] == "pegel.errors.DeserializationError"
    assert (sent.attributes or {})["error.type"] == "TOPIC_AUTHORIZATION_FAILED"
    assert (processed.attributes or {})["error.type"] == "asyncio.queues.QueueEmpty"
    assert processed.status.description == "nothing"
    assert {sent.status.status_code, processed.status.status_code} == {StatusCode.ERROR}


def test_one_interceptor_per_group() -> None:
    telemetry = pegel.OpenTelemetry()
    with pegel.Client("localhost:1") as client, pegel.Client("localhost:2") as other:
        client.consumer("t", group="a", interceptors=[telemetry])
        client.consumer("t", group="a", interceptors=[telemetry])
        client.producer(interceptors=[telemetry])
        with pytest.raises(ValueError, match="belongs to the group 'a'"):
            client.consumer("t", group="b", interceptors=[telemetry])
        with pytest.raises(ValueError, match="belongs to one cluster"):
            other.producer(interceptors=[telemetry])


@pytest.mark.process
def test_without_the_package() -> None:
    """Everything else works, and creating the interceptor names the missing package."""
    code = (
        "import sys; sys.modules['opentelemetry'] = None\n"
        "import pegel; pegel.Client('localhost:1').close()\n"
        "try: pegel.OpenTelemetry()\n"
        "except ImportError as error: print(error.__notes__)"
    )
    found = subprocess.run(
        [sys.executable, "-c", code], capture_output=True, text=True, check=True
    ).stdout
    assert "pip install opentelemetry-api" in found
