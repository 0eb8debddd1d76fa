"""The user's code that sees each record before it is sent, and its outcome."""

from __future__ import annotations

import logging
from collections.abc import Sequence
from dataclasses import replace
from typing import Any, Generic

from pegel.arguments.integers import as_int
from pegel.cluster.client_info import ClientInfo
from pegel.errors import PegelError
from pegel.producer.batch import DeliveryWatcher, OnDelivery, call_back
from pegel.producer.checks import as_headers, check_timestamp, record_size
from pegel.types import K, ProducerRecord, RecordMetadata, V

_log = logging.getLogger("pegel.producer")


class ProducerInterceptor(Generic[K, V]):
    """A hook that sees each record before it is sent, and its outcome.

    Override the methods that you need. An exception from ``on_send`` or ``on_acknowledgement`` is
    logged, and has no effect on the record.

    The methods run inside the calls of the producer, so they must neither block nor call the
    client. With the synchronous client, they run in different threads.
    """

    def configure(self, client: ClientInfo) -> None:
        """Called once for each producer with this interceptor; an error here fails its creation."""

    def on_send(self, record: ProducerRecord[K, V]) -> ProducerRecord[K, V]:
        """Called before a record is serialized; returns the record to send in its place.

        The returned record must have the same topic. Use ``dataclasses.replace`` to change the
        other fields.
        """
        return record

    def on_acknowledgement(
        self,
        record: ProducerRecord[K, V],
        metadata: RecordMetadata | None,
        error: Exception | None,
    ) -> None:
        """Called with the outcome of each record: where it was written, or why it was not.

        Args:
            record: what ``on_send`` of this interceptor returned.
        """


class Interceptors(Generic[K, V]):
    """All interceptors of one producer, in their order."""

    def __init__(self, each: Sequence[ProducerInterceptor[K, V]], client: ClientInfo) -> None:
        """Configure each interceptor; raise TypeError if one is not a ``ProducerInterceptor``."""
        self._each = tuple(each)
        for one in self._each:
            if not isinstance(one, ProducerInterceptor):
                raise TypeError(
                    f"interceptors of a producer must be ProducerInterceptors, not {one!r}"
                )
            one.configure(client)

    def on_send(
        self, record: ProducerRecord[K, V], on_delivery: OnDelivery | None = None
    ) -> Intercepted[K, V]:
        """Pass the record through all interceptors; ``on_delivery`` is the user's callback."""
        seen: list[ProducerRecord[K, V]] = []
        for one in self._each:
            try:
                record = _checked(one.on_send(record), record)
            except Exception:
                _log.exception("on_send of %r failed; the record is sent without its changes", one)
            seen.append(record)
        return Intercepted(record, self._each, seen, on_delivery)


def given_record(
    topic: str, value: V | None, key: K | None, partition: Any, headers: Any, timestamp: Any
) -> ProducerRecord[K, V]:
    """Return the arguments of ``send`` as interceptors see them."""
    pairs = as_headers(headers)
    return ProducerRecord(topic, value, key, as_int(partition), pairs, as_int(timestamp))


def _checked(new: ProducerRecord[K, V], old: ProducerRecord[K, V]) -> ProducerRecord[K, V]:
    """Return ``new``, or raise an error if it cannot be sent in place of ``old``."""
    if not isinstance(new, ProducerRecord):
        raise TypeError(f"on_send must return a ProducerRecord, not {new!r:.100}")
    if new.topic != old.topic:
        raise ValueError(f"on_send cannot send a record for {old.topic} to {new.topic}")
    if new.headers is not old.headers:
        new = replace(new, headers=as_headers(new.headers))
        record_size(None, None, new.headers)
    if new.timestamp is not None and new.timestamp != old.timestamp:
        check_timestamp(new.timestamp)
    return new


class Intercepted(DeliveryWatcher, Generic[K, V]):
    """A record on its way; a call, or an error in its ``with`` block, reports the outcome."""

    __slots__ = ("_each", "_on_delivery", "_seen", "record")

    def __init__(
        self,
        record: ProducerRecord[K, V],
        each: Sequence[ProducerInterceptor[K, V]],
        seen: Sequence[ProducerRecord[K, V]],
        on_delivery: OnDelivery | None,
    ) -> None:
        self.record, self._each, self._seen, self._on_delivery = record, each, seen, on_delivery
        self.takes_errors = on_delivery is not None

    def arguments(self) -> dict[str, Any]:
        """The arguments of ``send`` for the record that the interceptors have made."""
        names = "value", "key", "partition", "headers", "timestamp"
        return {name: getattr(self.record, name) for name in names}

    def __enter__(self) -> Intercepted[K, V]:
        return self

    def __exit__(self, _kind: object, error: BaseException | None, _traceback: object) -> None:
        if error is not None:
            self.refused(error)

    def __call__(self, error: Exception | None, metadata: RecordMetadata | None) -> None:
        self._tell(error, metadata)
        if self._on_delivery is not None:
            call_back(self._on_delivery, error, metadata)

    def refused(self, error: BaseException) -> None:
        """Tell the interceptors that the send raised ``error``; ``on_delivery`` is not called."""
        reason: Any = error
        if not isinstance(error, Exception):
            reason = PegelError(f"interrupted by {error!r}; the record may still be written")
            reason.may_be_written = True
        self._tell(reason, None)

    def _tell(self, error: Exception | None, metadata: RecordMetadata | None) -> None:
        each, self._each = self._each, ()  # a record of an interrupted call may have two outcomes
        for one, record in zip(each, self._seen, strict=False):
            try:
                one.on_acknowledgement(record, metadata, error)
            except Exception:
                _log.exception("on_acknowledgement of %r failed", one)
