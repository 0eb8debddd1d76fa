"""Admin calls to look up offsets and to delete records."""

from __future__ import annotations

import asyncio
from collections.abc import Mapping

from pegel.admin.base import AdminBase
from pegel.cluster.list_offsets import OffsetAndTime, list_offsets
from pegel.cluster.network.pool import Endpoint
from pegel.cluster.request_splitting import in_portions
from pegel.errors import PegelError, TopicNotFoundError, broker_error, to_error_code
from pegel.protocol.messages.delete_records import (
    DeleteRecordsPartition,
    DeleteRecordsRequest,
    DeleteRecordsResponse,
    DeleteRecordsTopic,
)
from pegel.text.parsing.times import refuse_finer
from pegel.text.plurals import no_partition
from pegel.types import TopicPartition, as_partition


class RecordAdmin(AdminBase):
    """The part of ``Admin`` for the records in partitions."""

    async def list_offsets(
        self, times: Mapping[TopicPartition, int], *, timeout: float | None = None
    ) -> dict[TopicPartition, OffsetAndTime]:
        """The first offset at or after each time (ms since 1970); -1 if no record is that recent.

        A time of -1 means the end of the partition, -2 its beginning, -3 its record with the latest
        timestamp.

        Raises:
            TopicNotFoundError, BrokerError: for the first partition that has no result.
            ValueError: a time is in microseconds or nanoseconds.
        """
        for time in times.values():
            refuse_finer(time)
        times = {as_partition(tp): time for tp, time in times.items()}
        return await list_offsets(self._cluster, times, timeout=self._timeout(timeout))

    async def delete_records(
        self,
        before: Mapping[TopicPartition, int],
        *,
        timeout: float | None = None,
    ) -> dict[TopicPartition, int]:
        """Delete records before these offsets (-1: all); returns new log start offsets (KIP-107).

        If a leader changes, the call retries until the time-out. Repeating the deletion does no
        harm.

        Raises:
            OffsetOutOfRangeError: an offset beyond the high watermark.
            TopicNotFoundError, BrokerError: for the first partition that failed.
        """
        wait = self._timeout(timeout)
        clock, metadata = self._cluster.clock, self._cluster.metadata
        deadline = clock.monotonic() + wait
        missing = {TopicPartition(*tp): offset for tp, offset in before.items()}
        done: dict[TopicPartition, int] = {}
        attempts = 0
        while missing:
            left = max(0.001, deadline - clock.monotonic())
            by_leader: dict[Endpoint, dict[TopicPartition, int]] = {}
            errors: list[PegelError] = []
            metadata.want(tp.topic for tp in missing)
            for tp, offset in missing.items():
                topic = await metadata.topic(
                    tp.topic, timeout=left, needs="delete", partition=tp.partition
                )
                if not 0 <= tp.partition < len(topic.partitions):
                    count = len(topic.partitions)
                    raise TopicNotFoundError(no_partition(tp.topic, count, tp.partition))
                leader = metadata.view.leader(*tp)
                if leader is None:
                    errors.append(broker_error(5, str(tp)))
                else:
                    by_leader.setdefault(leader, {})[tp] = offset
            for answer in await asyncio.gather(
                *(
                    self._delete(leader, dict(portion), left)
                    for leader, wanted in by_leader.items()
                    for portion in in_portions(wanted.items())
                )
            ):
                for tp, result in answer.items():
                    if isinstance(result, PegelError):
                        errors.append(result)
                    else:
                        done[tp] = result
                        del missing[tp]
            if errors:
                final = next((e for e in errors if not e.retriable), None)
                left = deadline - clock.monotonic()
                if final is not None or left <= 0:
                    raise final or errors[0]
                metadata.request_refresh()
                await asyncio.sleep(min(left, self._cluster.retry_pause(attempts)))
                attempts += 1
        return done

    async def _delete(
        self, leader: Endpoint, before: Mapping[TopicPartition, int], wait: float
    ) -> dict[TopicPartition, int | PegelError]:
        topics: dict[str, DeleteRecordsTopic] = {}
        for tp, offset in before.items():
            topic = topics.setdefault(tp.topic, DeleteRecordsTopic(name=tp.topic))
            topic.partitions.append(
                DeleteRecordsPartition(partition_index=tp.partition, offset=offset)
            )
        request = DeleteRecordsRequest(topics=list(topics.values()), timeout_ms=int(wait * 1000))
        asking = self._cluster.pool.ask(leader, request, DeleteRecordsResponse, timeout=wait)
        try:
            response = await self._cluster.while_leading(leader, before, asking)
        except PegelError as error:
            return dict.fromkeys(before, error)
        found: dict[TopicPartition, int | PegelError] = {
            tp: broker_error(13, str(tp), "the broker returned no result for it") for tp in before
        }
        for answer in response.topics:
            for p in answer.partitions:
                tp = TopicPartition(answer.name, p.partition_index)
                code = to_error_code(p.error_code)
                found[tp] = (
                    broker_error(p.error_code, str(tp), needs="delete", name=tp.topic)
                    if code
                    else p.low_watermark
                )
        return found
