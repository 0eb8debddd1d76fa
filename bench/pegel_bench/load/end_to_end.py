"""Latency from when a record was due to be sent until a consumer has it."""

from __future__ import annotations

import contextlib
import selectors
import time
from collections.abc import Iterator

from pegel.errors import PegelError, error_name
from pegel.protocol.codec import decode_response
from pegel.protocol.errors import ErrorCode
from pegel.protocol.messages.fetch import FetchResponse
from pegel.protocol.record_batch.batch import iter_batches
from pegel_bench.load import application
from pegel_bench.load.blocking_client import Address, records_of
from pegel_bench.load.control import Control
from pegel_bench.load.latencies import Latencies
from pegel_bench.load.link import Link
from pegel_bench.load.raw_produce import RawProduce
from pegel_bench.load.rejected_requests import Attempt
from pegel_bench.load.spec import FETCH_BYTES, EndToEndLoad, LoadResult
from pegel_bench.load.wire import FETCH_VERSION, fetch_frame, is_retriable

_FETCH_WAIT_MS = 500


def run(spec: EndToEndLoad, control: Control) -> LoadResult:
    """``histogram``: until the acknowledgement; ``second_histogram``: until it was consumed.

    Raises:
        OSError, PegelError.
    """
    if spec.driver == "pegel":
        return application.run(spec, control)
    return _RawEndToEnd(spec, control).run()


class _FetchLink(Link):
    """A connection for consuming, which shares the selector with those for producing."""

    def __init__(self, address: Address, key: tuple[Address, int]) -> None:
        super().__init__(address)
        self.key = key
        self.offsets: dict[int, int] = {}
        self.asked = False


class _RawEndToEnd(RawProduce):
    """The raw producer, plus one consumer for each leader or for each partition.

    Consumed batches are identified by the offset in their acknowledgement, because a batch that was
    rejected and sent again comes after later ones.
    """

    def __init__(self, spec: EndToEndLoad, control: Control) -> None:
        super().__init__(spec, control, more_sockets=spec.partitions if spec.reader_each else 0)
        self._reader_each = spec.reader_each
        self._consumed = Latencies()
        # (partition, offset) → due time, and whether it is measured. ``_early`` has the time of
        # consumption, if that comes before the acknowledgement.
        self._acknowledged: dict[tuple[int, int], tuple[float, bool]] = {}
        self._early: dict[tuple[int, int], float] = {}
        self._fetchers: dict[tuple[Address, int], _FetchLink] = {}
        # Partition → next offset, for partitions that are currently not being fetched.
        self._unread: dict[int, int] = dict.fromkeys(spec.own_partitions, 0)
        self._starts: dict[int, int] = {}  # where retention has overtaken a consumer

    def _connect(self) -> None:
        super()._connect()
        self._consume_from(self._client.leaders(self.spec.topic, self.spec.partitions))

    def _on_leaders(self, leaders: list[Address]) -> None:
        super()._on_leaders(leaders)
        for fetcher in self._fetchers.values():
            if not fetcher.asked:  # its fetch was rejected; the others continue
                self._unread |= fetcher.offsets
                fetcher.offsets = {}
        self._consume_from(leaders)

    def _consume_from(self, leaders: list[Address]) -> None:
        """Start to fetch unread partitions from their leaders, if those can be reached."""
        for partition, offset in list(self._unread.items()):
            address = leaders[partition]
            key = (address, partition if self._reader_each else 0)
            if key not in self._fetchers:
                try:
                    fetcher = _FetchLink(address, key)
                except OSError:
                    self._refused.doubt(partition, "no connection")
                    continue
                self._fetchers[key] = fetcher
                self._selector.register(fetcher.socket, selectors.EVENT_READ, fetcher)
            self._fetchers[key].offsets[partition] = offset
            del self._unread[partition]
        self._ask_on()

    def _ask_on(self) -> None:
        for fetcher in self._fetchers.values():
            if fetcher.offsets and not fetcher.asked:
                self._ask(fetcher)

    def _ask(self, fetcher: _FetchLink) -> None:
        frame = fetch_frame(
            self.spec.topic,
            fetcher.offsets,
            max_wait_ms=_FETCH_WAIT_MS,
            partition_max_bytes=FETCH_BYTES,
        )
        with contextlib.suppress(ConnectionError):  # the next read reports it too
            fetcher.socket.send(frame)
        fetcher.asked = True

    def _on_acknowledged(self, attempt: Attempt, offset: int) -> None:
        due, request, measured = attempt
        consumed_at = self._early.pop((request.partition, offset), None)
        if consumed_at is None:
            self._acknowledged[request.partition, offset] = (due, measured)
        elif measured:
            self._consumed.add(consumed_at - due)
        if request.partition in self._refused:  # the leader is back: resume fetching
            self._ask_on()

    def _give_up(self, attempt: Attempt, reason: str) -> None:
        super()._give_up(attempt, reason)
        if attempt[2]:
            self._consumed.give_up(attempt[0])

    def _receive(self, link: Link) -> None:
        if not isinstance(link, _FetchLink):
            super()._receive(link)
            for partition in self._unread:  # keep looking for their leaders
                self._refused.doubt(partition, "no connection")
            return
        frames = link.receiver.receive(link.socket)
        if frames is None:
            self._selector.unregister(link.socket)
            link.socket.close()
            del self._fetchers[link.key]
            self._unread |= link.offsets
            for partition in link.offsets:
                self._refused.doubt(partition, "connection closed")
            return
        now = time.perf_counter()
        for frame in frames:
            response = decode_response(FetchResponse, FETCH_VERSION, frame)
            self.result.is_throttled |= response.throttle_time_ms > 0
            link.asked = False
            refused = False
            for data in response.responses[0].partitions if response.responses else ():
                is_out_of_range = data.error_code == ErrorCode.OFFSET_OUT_OF_RANGE
                if is_out_of_range and self._skip_deleted(link, data.partition_index):
                    continue
                if data.error_code:
                    if not is_retriable(data.error_code):
                        raise PegelError(f"a broker refused a fetch: {error_name(data.error_code)}")
                    refused = True
                    self._refused.doubt(data.partition_index, error_name(data.error_code))
                    continue
                for _, header in iter_batches(records_of(data)):
                    link.offsets[data.partition_index] = header.next_offset
                    self._on_consumed((data.partition_index, header.base_offset), now)
            if not refused:  # otherwise wait until the new leaders are known
                self._ask(link)

    def _skip_deleted(self, link: _FetchLink, partition: int) -> bool:
        """Continue after the records that retention has deleted; False if there are none."""
        self._client.leaders(self.spec.topic, partition + 1)
        start = self._client.start_offset(self.spec.topic, partition)
        if start <= link.offsets[partition]:
            return False
        link.offsets[partition] = self._starts[partition] = start
        return True

    def _awaited(self) -> Iterator[tuple[int, int]]:
        """The acknowledged batches that a consumer can still get."""
        return ((p, offset) for p, offset in self._acknowledged if offset >= self._starts.get(p, 0))

    def _on_consumed(self, where: tuple[int, int], now: float) -> None:
        known = self._acknowledged.pop(where, None)
        if known is None:
            self._early[where] = now
        elif known[1]:
            self._consumed.add(now - known[0])

    def _more(self) -> dict[str, object]:
        return {
            "end_to_end_buckets": self._consumed.buckets,
            "end_to_end_sum": self._consumed.total,
        }

    def _drain(self) -> None:
        super()._drain()
        deadline = time.perf_counter() + self.spec.drain
        while any(self._awaited()) and time.perf_counter() < deadline:
            self._poll(0.05, None)
            self._tick(time.perf_counter())
        if not self.control.stopped:
            self.result.unread = len(list(self._awaited())) * self.spec.batch_records

    def _finish(self) -> None:
        for fetcher in self._fetchers.values():
            self._selector.unregister(fetcher.socket)
            fetcher.socket.close()
        self._consumed.close(time.perf_counter())
        super()._finish()
        self.result.unread = max(0, self.result.unread - self.result.lost - self.result.unarrived)
        self.result.second_histogram = self._consumed.encode()
