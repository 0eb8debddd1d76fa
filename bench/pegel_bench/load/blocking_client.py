"""Single requests over blocking sockets: leaders, end offsets, and the contents of a log."""

from __future__ import annotations

import selectors
import socket
import time
from collections.abc import Iterable, Sequence
from typing import TypeVar

from pegel.cluster.network.connection import CLIENT_NAME
from pegel.config import parse_bootstrap
from pegel.errors import ConnectionFailedError, PegelError, broker_error, error_name
from pegel.protocol.api_keys import FIRST_OWN_KEY
from pegel.protocol.codec import decode_response, encode_request
from pegel.protocol.messages.api_versions import ApiVersionsRequest, ApiVersionsResponse
from pegel.protocol.messages.fetch import FetchResponse, PartitionData
from pegel.protocol.messages.find_coordinator import (
    FindCoordinatorRequest,
    FindCoordinatorResponse,
)
from pegel.protocol.messages.list_offsets import (
    ListOffsetsPartition,
    ListOffsetsRequest,
    ListOffsetsResponse,
    ListOffsetsTopic,
)
from pegel.protocol.messages.metadata import (
    MetadataRequest,
    MetadataRequestTopic,
    MetadataResponse,
)
from pegel.protocol.schema import Message
from pegel_bench.load.access import entered, receive_frame
from pegel_bench.load.wire import (
    CLIENT_ID,
    FETCH_VERSION,
    fetch_frame,
    is_retriable,
)

M = TypeVar("M", bound=Message)
Address = tuple[str, int]

_METADATA_VERSION = 9
_API_VERSIONS_VERSION = 3
_LIST_OFFSETS_VERSION = 6
_FIND_COORDINATOR_VERSION = 4
_LATEST, _EARLIEST = -1, -2
# Replica ids. A debugging client also sees what is not committed yet.
_CONSUMER, _DEBUGGING = -1, -2
_TIMEOUT = 10.0
_PAUSE = 0.1


class BlockingClient:
    """Sends requests to the brokers of one cluster, one at a time. Times in seconds."""

    def __init__(self, bootstrap: str, timeout: float = _TIMEOUT) -> None:
        self._bootstrap = parse_bootstrap(bootstrap)
        self._timeout = timeout
        self._links: dict[Address, socket.socket] = {}
        self._leaders: dict[tuple[str, int], Address] = {}

    def leaders(self, topic: str, partitions: int, wait: float = 30.0) -> list[Address]:
        """The address of each partition's leader, once all partitions have one.

        Raises:
            ConnectionFailedError: no broker responds.
            PegelError: some partitions have no leader for longer than ``wait``.
        """
        deadline = time.monotonic() + wait
        problem = "no partition is known"
        while True:
            response = self._metadata(topic)
            brokers = {b.node_id: (b.host, b.port) for b in response.brokers}
            found: dict[int, Address] = {}
            for entry in response.topics:
                for p in entry.partitions:
                    if not p.error_code and p.leader_id in brokers:
                        found[p.partition_index] = brokers[p.leader_id]
            if all(n in found for n in range(partitions)):
                self._leaders |= {(topic, n): address for n, address in found.items()}
                return [found[n] for n in range(partitions)]
            problem = f"{partitions - len(found)} of {partitions} partitions have no leader"
            if time.monotonic() > deadline:
                raise PegelError(f"topic {topic}: {problem} after {wait:g} s")
            time.sleep(0.02)

    def metadata_seconds(self, topic: str) -> float:
        """How long the first broker takes to describe the topic. Raises OSError, PegelError."""
        frame = b"".join(encode_request(_about(topic), _METADATA_VERSION, 1, CLIENT_ID))
        began = time.perf_counter()
        self._exchange(self._bootstrap[0], frame)
        return time.perf_counter() - began

    def broker_count(self) -> int:
        """Number of brokers known to the first one that responds. Raises ConnectionFailedError."""
        return len(self._metadata(None).brokers)

    def addresses(self) -> list[Address]:
        """The address of each broker. Raises ConnectionFailedError."""
        return sorted((b.host, b.port) for b in self._metadata(None).brokers)

    def in_sync(self, topic: str) -> bool:
        """Whether all replicas of the topic are in sync, according to one broker."""
        try:
            topics = self._metadata(topic).topics
        except PegelError:
            return False
        return bool(topics) and all(
            len(p.isr_nodes) == len(p.replica_nodes) for t in topics for p in t.partitions
        )

    def out_of_sync(self, topic: str) -> list[int]:
        """The brokers that have a replica which is not in sync. Raises ConnectionFailedError."""
        partitions = (p for found in self._metadata(topic).topics for p in found.partitions)
        return sorted({n for p in partitions for n in p.replica_nodes if n not in p.isr_nodes})

    def all_in_sync(self) -> bool:
        """Like ``in_sync``, for all existing topics. Raises ConnectionFailedError."""
        request = MetadataRequest(topics=None, allow_auto_topic_creation=False)
        answer = self._ask_any(request, _METADATA_VERSION, MetadataResponse)
        return all(
            len(p.isr_nodes) == len(p.replica_nodes) for t in answer.topics for p in t.partitions
        )

    def _metadata(self, topic: str | None) -> MetadataResponse:
        return self._ask_any(_about(topic), _METADATA_VERSION, MetadataResponse)

    def software(self) -> str:
        """The software and version of the brokers, if recognizable. Raises ConnectionFailedError.

        The protocol does not name the server: Pegel is recognized by its own APIs, a Kafka release
        by its metadata version.
        """
        request = ApiVersionsRequest(
            client_software_name=CLIENT_NAME, client_software_version="bench"
        )
        answer = self._ask_any(request, _API_VERSIONS_VERSION, ApiVersionsResponse)
        if any(spoken.api_key >= FIRST_OWN_KEY for spoken in answer.api_keys):
            return "Pegel"
        levels = {f.name: f.max_version_level for f in answer.finalized_features}
        if "metadata.version" in levels:
            return f"Kafka protocol, metadata.version {levels['metadata.version']}"
        return f"Kafka protocol, {len(answer.api_keys)} APIs"

    def _ask_any(self, request: Message, version: int, response_type: type[M]) -> M:
        last: Exception | None = None
        for address in self._bootstrap:
            try:
                return self.ask(address, request, version, response_type)
            except (OSError, PegelError) as error:
                last = error
        where = ", ".join(f"{h}:{p}" for h, p in self._bootstrap)
        raise ConnectionFailedError(f"no broker answers at {where}: {last}")

    def coordinators(self, groups: Sequence[str], wait: float) -> dict[str, Address]:
        """The coordinator of each group.

        Raises:
            ConnectionFailedError: no broker responds.
            PegelError: some groups have none for longer than ``wait``, or will have none.
        """
        deadline = time.monotonic() + wait
        request = FindCoordinatorRequest(key_type=0, coordinator_keys=list(groups))
        while True:
            answer = self._ask_any(request, _FIND_COORDINATOR_VERSION, FindCoordinatorResponse)
            errors = {found.error_code for found in answer.coordinators if found.error_code}
            if not errors:
                return {found.key: (found.host, found.port) for found in answer.coordinators}
            if time.monotonic() > deadline or not all(map(is_retriable, errors)):
                raise PegelError(f"no coordinator: {', '.join(map(error_name, sorted(errors)))}")
            time.sleep(_PAUSE)

    def end_offset(self, topic: str, partition: int) -> int:
        """The high watermark. Raises OSError, PegelError."""
        return self._offsets(topic, [partition], _LATEST)[partition]

    def end_offsets(self, topic: str, partitions: Iterable[int]) -> dict[int, int]:
        """The high watermarks, with one request to each leader. Raises OSError, PegelError."""
        return self._offsets(topic, partitions, _LATEST)

    def log_end_offset(self, topic: str, partition: int) -> int:
        """The end of the leader's log, replicated or not. Raises OSError, PegelError."""
        return self._offsets(topic, [partition], _LATEST, _DEBUGGING)[partition]

    def start_offset(self, topic: str, partition: int) -> int:
        """The first offset that has not been deleted. Raises OSError, PegelError."""
        return self._offsets(topic, [partition], _EARLIEST)[partition]

    def _offsets(
        self, topic: str, partitions: Iterable[int], which: int, replica: int = _CONSUMER
    ) -> dict[int, int]:
        by_leader: dict[Address, list[ListOffsetsPartition]] = {}
        for partition in partitions:
            wanted = ListOffsetsPartition(partition_index=partition, timestamp=which)
            by_leader.setdefault(self._leader(topic, partition), []).append(wanted)
        offsets = {}
        for address, of_leader in by_leader.items():
            request = ListOffsetsRequest(
                replica_id=replica, topics=[ListOffsetsTopic(name=topic, partitions=of_leader)]
            )
            response = self.ask(address, request, _LIST_OFFSETS_VERSION, ListOffsetsResponse)
            for found in response.topics[0].partitions:
                if found.error_code:
                    raise broker_error(found.error_code, f"{topic}-{found.partition_index}")
                offsets[found.partition_index] = found.offset
        return offsets

    def fetch(self, topic: str, partition: int, offset: int, max_bytes: int) -> memoryview:
        """Record batches from ``offset`` on; empty if there are none within 100 ms.

        Raises:
            OSError, PegelError.
        """
        frame = fetch_frame(
            topic, {partition: offset}, max_wait_ms=100, partition_max_bytes=max_bytes
        )
        answer = self._exchange(self._leader(topic, partition), frame)
        response = decode_response(FetchResponse, FETCH_VERSION, answer)
        if response.error_code:
            raise broker_error(response.error_code, f"{topic}-{partition}")
        data = response.responses[0].partitions[0]
        if data.error_code:
            self._leaders.pop((topic, partition), None)
            raise broker_error(data.error_code, f"{topic}-{partition} at offset {offset}")
        return records_of(data)

    def _leader(self, topic: str, partition: int) -> Address:
        if (topic, partition) not in self._leaders:
            self.leaders(topic, partition + 1)
        return self._leaders[topic, partition]

    def ask(self, address: Address, request: Message, version: int, response_type: type[M]) -> M:
        """Send one request and return its response. Raises OSError, PegelError."""
        frame = b"".join(encode_request(request, version, 1, CLIENT_ID))
        return decode_response(response_type, version, self._exchange(address, frame))

    def _exchange(self, address: Address, frame: bytes) -> memoryview:
        if address in self._links and _is_closed_by_broker(self._links[address]):
            self._links.pop(address).close()
        link = self._links.get(address)
        try:
            if link is None:
                link = socket.create_connection(address, timeout=self._timeout)
                link.setsockopt(socket.IPPROTO_TCP, socket.TCP_NODELAY, 1)
                self._links[address] = link = entered(link, address[0])
            link.sendall(frame)
            return receive_frame(link)
        except OSError:
            self._links.pop(address, None)
            if link is not None:
                link.close()
            raise

    def close(self) -> None:
        for link in self._links.values():
            link.close()
        self._links.clear()


def _is_closed_by_broker(link: socket.socket) -> bool:
    """Brokers send nothing unasked, so an idle connection is readable only once it has ended."""
    with selectors.DefaultSelector() as selector:
        selector.register(link, selectors.EVENT_READ)
        return bool(selector.select(0))


def _about(topic: str | None) -> MetadataRequest:
    """Without a topic, it only asks for the brokers."""
    return MetadataRequest(
        topics=[] if topic is None else [MetadataRequestTopic(name=topic)],
        allow_auto_topic_creation=False,
    )


def records_of(data: PartitionData) -> memoryview:
    """The record batches of one partition in a fetch response."""
    records = data.records
    assert records is None or isinstance(records, bytes | memoryview)
    return memoryview(records or b"")
