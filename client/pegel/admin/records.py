"""Admin calls to look up offsets and to delete records."""

from __future__ import annotations

from collections.abc import Mapping

from pegel.admin.base import AdminBase
from pegel.cluster.list_offsets import OffsetAndTime, ask_leaders, list_offsets
from pegel.cluster.network.pool import Endpoint
from pegel.errors import PegelError, broker_error
from pegel.protocol.messages.delete_records import (
    DeleteRecordsPartition,
    DeleteRecordsRequest,
    DeleteRecordsResponse,
    DeleteRecordsTopic,
)
from pegel.text.parsing.times import refuse_finer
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
        wanted = {TopicPartition(*tp): offset for tp, offset in before.items()}
        return await ask_leaders(self._cluster, wanted, self._delete, timeout=wait, needs="delete")

    async def _delete(
        self, leader: Endpoint, before: Mapping[TopicPartition, int], *, timeout: float
    ) -> tuple[dict[TopicPartition, int], dict[TopicPartition, PegelError]]:
        topics: dict[str, DeleteRecordsTopic] = {}
        for tp, offset in before.items():
            topic = topics.setdefault(tp.topic, DeleteRecordsTopic(name=tp.topic))
            topic.partitions.append(
                DeleteRecordsPartition(partition_index=tp.partition, offset=offset)
            )
        request = DeleteRecordsRequest(topics=list(topics.values()), timeout_ms=int(timeout * 1000))
        asking = self._cluster.pool.ask(leader, request, DeleteRecordsResponse, timeout=timeout)
        try:
            response = await self._cluster.while_leading(leader, before, asking)
        except PegelError as error:
            return {}, dict.fromkeys(before, error)
        found: dict[TopicPartition, int] = {}
        errors: dict[TopicPartition, PegelError] = {}
        for answer in response.topics:
            for p in answer.partitions:
                tp = TopicPartition(answer.name, p.partition_index)
                if p.error_code:
                    errors[tp] = broker_error(p.error_code, str(tp), needs="delete", name=tp.topic)
                else:
                    found[tp] = p.low_watermark
        return found, errors
