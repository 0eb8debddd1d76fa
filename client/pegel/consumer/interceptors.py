"""The user's code that sees what a consumer reads and commits."""

from __future__ import annotations

import logging
from collections.abc import Callable, Iterator, Mapping, Sequence
from functools import partial
from typing import Any, Generic

from pegel.cluster.client_info import ClientInfo
from pegel.cluster.coordinator import Coordinator
from pegel.consumer.commits.offsets import commit_offsets
from pegel.consumer.consumer import Consumer
from pegel.consumer.reading.progress import Progress
from pegel.consumer.subscription import Subscription
from pegel.types import CommittedOffset, ConsumerBatch, ConsumerRecord, K, TopicPartition, V

_log = logging.getLogger("pegel.consumer")


class ConsumerInterceptor(Generic[K, V]):
    """A hook that sees what a consumer reads and commits.

    Override the methods that you need. An exception from ``on_consume`` or ``on_commit`` is logged,
    and has no effect on the consumer.

    The methods run inside the calls of the consumer, so they must neither block nor call the
    client.
    """

    def configure(self, client: ClientInfo) -> None:
        """Called once for each consumer with this interceptor; an error here fails its creation."""

    def on_consume(self, batch: ConsumerBatch[K, V]) -> None:
        """Called with each batch before it is returned; a single record comes as a batch of one.

        Records that are returned again because a loop ended early are also passed here again.
        """

    def on_commit(self, offsets: Mapping[TopicPartition, CommittedOffset]) -> None:
        """Called when offsets have been committed, automatically or by ``commit``.

        Offsets that a transaction commits are not included.
        """


class _ShownProgress(Progress):
    """Passes records that are read one at a time to the interceptors."""

    def __init__(
        self,
        subscription: Subscription,
        show: Callable[[ConsumerBatch[Any, Any]], None],
    ) -> None:
        super().__init__(subscription)
        self._show = show

    def _singly(self, batch: ConsumerBatch[Any, Any]) -> Iterator[ConsumerRecord[Any, Any]]:
        for index, record in enumerate(batch):
            self._show(batch.part(index, index + 1))
            yield record


class InterceptedConsumer(Consumer[K, V]):
    """A consumer with interceptors."""

    def __init__(
        self,
        *,
        interceptors: Sequence[ConsumerInterceptor[K, V]],
        info: ClientInfo,
        **settings: Any,
    ) -> None:
        """Configure each interceptor; raise TypeError if one is not a ``ConsumerInterceptor``."""
        self._interceptors = tuple(interceptors)
        for one in self._interceptors:
            if not isinstance(one, ConsumerInterceptor):
                raise TypeError(
                    f"interceptors of a consumer must be ConsumerInterceptors, not {one!r}"
                )
            one.configure(info)
        super().__init__(**settings)
        self._progress = _ShownProgress(self._subscription, self._show)
        self._keep = partial(_commit_and_tell, self._interceptors)

    async def _read(self, timeout: float | None, reader: object) -> ConsumerBatch[K, V] | None:
        batch = await super()._read(timeout, reader)
        if batch is not None:
            self._show(batch)
        return batch

    async def next_batches(
        self, timeout: float | None = None, *, max_records: int | None = None
    ) -> list[ConsumerBatch[K, V]]:
        batches = await super().next_batches(timeout, max_records=max_records)
        for batch in batches:
            self._show(batch)
        return batches

    def _next_of_run(self, reader: object, size: int) -> ConsumerBatch[K, V] | None:
        batch = super()._next_of_run(reader, size)
        if batch is not None:
            self._show(batch)
        return batch

    def _show(self, batch: ConsumerBatch[Any, Any]) -> None:
        for one in self._interceptors:
            try:
                one.on_consume(batch)
            except Exception:
                _log.exception("on_consume of %r failed", one)


async def _commit_and_tell(
    interceptors: Sequence[ConsumerInterceptor[Any, Any]],
    coordinator: Coordinator,
    offsets: Mapping[TopicPartition, CommittedOffset],
    *others: Any,
) -> None:
    """Like ``commit_offsets``; afterwards, the interceptors see the offsets."""
    await commit_offsets(coordinator, offsets, *others)
    for one in interceptors:
        try:
            one.on_commit(dict(offsets))
        except Exception:
            _log.exception("on_commit of %r failed", one)
