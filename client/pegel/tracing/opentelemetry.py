"""Traces records with OpenTelemetry, from the producer to the code that processes them.

Follows the semantic conventions for Kafka 1.44:
https://opentelemetry.io/docs/specs/semconv/messaging/kafka/
"""

from __future__ import annotations

from collections.abc import Iterable, Iterator, Mapping
from contextlib import contextmanager, suppress
from dataclasses import dataclass, field
from typing import Any

from pegel.cluster.client_info import ClientInfo
from pegel.consumer.interceptors import ConsumerInterceptor
from pegel.errors import DeserializationError, PegelError
from pegel.producer.interceptors import ProducerInterceptor
from pegel.protocol.errors import ErrorCode
from pegel.runtime.version import NUMBER
from pegel.types import (
    CommittedOffset,
    ConsumerBatch,
    ConsumerRecord,
    Headers,
    ProducerRecord,
    RecordMetadata,
    TopicPartition,
)

with suppress(ImportError):  # then creating an ``OpenTelemetry`` says what is missing
    from opentelemetry import propagate, trace
    from opentelemetry.context import Context, attach, detach, get_current
    from opentelemetry.trace import Link, Span, SpanContext, SpanKind, Status, StatusCode

_CONVENTIONS = "https://opentelemetry.io/schemas/1.44.0"
_TOPIC, _PARTITION = "messaging.destination.name", "messaging.destination.partition.id"
_GROUP, _CLUSTER = "messaging.consumer.group.name", "messaging.kafka.cluster.id"
_KEY, _OFFSET = "messaging.kafka.message.key", "messaging.kafka.offset"
_TOMBSTONE, _COUNT = "messaging.kafka.message.tombstone", "messaging.batch.message_count"

_Attributes = dict[str, str | int | bool]


class OpenTelemetry(ProducerInterceptor[Any, Any], ConsumerInterceptor[Any, Any]):
    """An interceptor that creates spans, and passes their context on in the records' headers.

    ::

        telemetry = pegel.OpenTelemetry()
        client.producer(interceptors=[telemetry])
        client.consumer("orders", group="billing", interceptors=[telemetry])

    A record that is sent gets the span ``send orders``, which ends when it is acknowledged. Reading
    creates the span ``poll orders``, with a link to the span of each record, and a commit creates
    ``commit orders``. Use ``process`` to create a span for your own code.

    Consumers of different groups, and clients of different clusters, need one object each.
    """

    def __init__(self, tracer_provider: trace.TracerProvider | None = None) -> None:
        """Create the interceptor; by default, it uses the global tracer provider.

        Raises ImportError if the package opentelemetry-api is not installed.
        """
        try:
            from opentelemetry import trace as found
        except ImportError as error:
            error.add_note("it comes with: pip install opentelemetry-api")
            raise
        self._tracer = found.get_tracer("pegel", NUMBER, tracer_provider, _CONVENTIONS)
        self._client: ClientInfo | None = None
        self._group: str | None = None

    def configure(self, client: ClientInfo) -> None:
        """Attach to a client; raise ValueError if already used for another group or cluster."""
        if self._client is not None and self._client.bootstrap != client.bootstrap:
            raise ValueError("an OpenTelemetry() belongs to one cluster: create one for each")
        if self._group is not None and client.group not in {None, self._group}:
            raise ValueError(
                f"this OpenTelemetry() belongs to the group {self._group!r}: create another one "
                f"for {client.group!r}"
            )
        self._client, self._group = client, self._group or client.group

    # -- what is sent

    def on_send(self, record: ProducerRecord[Any, Any]) -> ProducerRecord[Any, Any]:
        attributes = self._attributes("send", "send", record.topic, record.partition)
        attributes |= _of_record(record.key, record.value)
        # A context that the record already has is kept, and the span only refers to it.
        given = _creation(record.headers)
        span = self._tracer.start_span(
            f"send {record.topic}",
            kind=SpanKind.PRODUCER if given is None else SpanKind.CLIENT,
            attributes=attributes,
            links=() if given is None else [Link(given)],
        )
        headers = record.headers
        if given is None:
            added: dict[str, str] = {}
            propagate.inject(added, trace.set_span_in_context(span))
            headers = [
                *(header for header in record.headers if header[0] not in added),
                *((name, text.encode()) for name, text in added.items()),
            ]
        return _Traced(
            record.topic,
            record.value,
            record.key,
            record.partition,
            headers,
            record.timestamp,
            span=span,
        )

    def on_acknowledgement(
        self,
        record: ProducerRecord[Any, Any],
        metadata: RecordMetadata | None,
        error: Exception | None,
    ) -> None:
        if not isinstance(record, _Traced):
            return
        span = record.span
        if metadata is not None:
            span.set_attribute(_PARTITION, str(metadata.partition))
            if metadata.offset >= 0:
                span.set_attribute(_OFFSET, metadata.offset)
        if error is not None:
            _fail(span, error)
        if self._client is not None and self._client.cluster_id:  # unknown to the first records
            span.set_attribute(_CLUSTER, self._client.cluster_id)
        span.end()

    # -- what is read

    def on_consume(self, batch: ConsumerBatch[Any, Any]) -> None:
        attributes = self._attributes("poll", "receive", batch.topic, batch.partition)
        if len(batch) == 1:
            columns = batch.columns
            attributes |= _of_record(columns.keys[0], columns.values[0])
            attributes[_OFFSET] = columns.offsets[0]
        else:
            attributes[_COUNT] = len(batch)
        links = _links(batch)
        self._tracer.start_span(
            f"poll {batch.topic}", kind=SpanKind.CLIENT, attributes=attributes, links=links
        ).end()

    def on_commit(self, offsets: Mapping[TopicPartition, CommittedOffset]) -> None:
        topics = {tp.topic for tp in offsets}
        topic = topics.pop() if len(topics) == 1 else None
        partition = next(iter(offsets)).partition if len(offsets) == 1 else None
        attributes = self._attributes("commit", "settle", topic, partition)
        name = "commit" if topic is None else f"commit {topic}"
        self._tracer.start_span(name, kind=SpanKind.CLIENT, attributes=attributes).end()

    @contextmanager
    def process(self, what: ConsumerRecord[Any, Any] | ConsumerBatch[Any, Any]) -> Iterator[Span]:
        """A block that processes a record or batch, as a span that other spans can belong to::

            for record in consumer:
                with telemetry.process(record):
                    ...

        The span has a link to the span that sent each record. Its parent is the current span or, if
        there is none and a single record is processed, the span that sent the record.
        """
        attributes = self._attributes("process", "process", what.topic, what.partition)
        surroundings = get_current()
        if isinstance(what, ConsumerBatch):
            attributes[_COUNT] = len(what)
            links = _links(what)
        else:
            with suppress(DeserializationError):
                attributes |= _of_record(what.key, what.value)
            attributes[_OFFSET] = what.offset
            creation = _creation(what.headers)
            links = [] if creation is None else [Link(creation)]
            if not trace.get_current_span().get_span_context().is_valid:
                surroundings = propagate.extract(_texts(what.headers))
        token = attach(surroundings)  # with the record's baggage
        try:
            with self._tracer.start_as_current_span(
                f"process {what.topic}",
                None,
                SpanKind.CONSUMER,
                attributes,
                links,
                set_status_on_exception=False,
            ) as span:
                try:
                    yield span
                except Exception as error:
                    _fail(span, error)
                    raise
        finally:
            detach(token)

    def _attributes(
        self, name: str, kind: str, topic: str | None, partition: int | None
    ) -> _Attributes:
        """Return the attributes that are known when the span begins, which samplers may use."""
        found: _Attributes = {
            "messaging.system": "kafka",
            "messaging.operation.name": name,
            "messaging.operation.type": kind,
        }
        if topic is not None:
            found[_TOPIC] = topic
        if partition is not None:
            found[_PARTITION] = str(partition)
        if self._client is not None:
            host, port = self._client.bootstrap[0]
            found |= {
                "messaging.client.id": self._client.client_id,
                "server.address": host,
                "server.port": port,
            }
            if self._client.cluster_id:
                found[_CLUSTER] = self._client.cluster_id
        if self._group is not None and kind != "send":
            found[_GROUP] = self._group
        return found


@dataclass(frozen=True, slots=True)
class _Traced(ProducerRecord[Any, Any]):
    span: Span = field(kw_only=True)


def _of_record(key: object, value: object) -> _Attributes:
    """Attributes of a single record."""
    found: _Attributes = {}
    if isinstance(key, bytes):
        with suppress(UnicodeDecodeError):
            found[_KEY] = key.decode()
    elif isinstance(key, str | int):
        found[_KEY] = str(key)
    if value is None:
        found[_TOMBSTONE] = True
    return found


def _links(batch: ConsumerBatch[Any, Any]) -> list[Link]:
    """One link for each record that has a context, with what differs between the records."""
    links: list[Link] = []
    if any(batch.headers):
        columns = batch.columns
        for offset, key, value, headers in zip(
            columns.offsets, columns.keys, columns.values, columns.headers, strict=True
        ):
            creation = _creation(headers)
            if creation is not None:
                links.append(Link(creation, {_OFFSET: offset, **_of_record(key, value)}))
    return links


def _creation(headers: Headers) -> SpanContext | None:
    """The context in which a record was created."""
    if not headers:
        return None
    found = trace.get_current_span(propagate.extract(_texts(headers), Context()))
    context = found.get_span_context()
    return context if context.is_valid else None


def _texts(headers: Iterable[tuple[str, bytes | None]]) -> dict[str, str]:
    """Headers as propagators expect them."""
    return {name: (data or b"").decode(errors="replace") for name, data in headers}


def _fail(span: Span, error: Exception) -> None:
    kind = type(error)
    name = (
        kind.__qualname__
        if kind.__module__ == "builtins"
        else f"{kind.__module__}.{kind.__qualname__}"
    )
    if isinstance(error, PegelError) and error.code is not ErrorCode.UNKNOWN_SERVER_ERROR:
        name = error.code.name
    span.set_attribute("error.type", name)
    span.set_status(Status(StatusCode.ERROR, str(error)))
