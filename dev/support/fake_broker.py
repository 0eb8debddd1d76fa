"""Scriptable brokers in this process, over loopback, for tests of the client.

They keep real logs and check sequence numbers, so a test can inject faults and then verify what was
written. ``script`` queues faults for the next requests of an API.
"""

from __future__ import annotations

import asyncio
from collections import defaultdict, deque
from collections.abc import Callable
from enum import Enum
from types import TracebackType
from typing import Any

from dev.support.fake_apis import CONTROLLER_ONLY, HANDLERS
from dev.support.fake_state import ClusterState
from pegel.protocol.api_keys import APIS, ApiKey
from pegel.protocol.codec import decode_request, encode_response, read_request_header
from pegel.protocol.errors import ErrorCode
from pegel.protocol.framing import FrameProtocol
from pegel.protocol.messages.api_versions import (
    ApiVersion,
    ApiVersionsResponse,
    FinalizedFeatureKey,
)
from pegel.protocol.messages.metadata import MetadataResponse
from pegel.protocol.schema import Message
from pegel.runtime.networks.free_ports import Ports
from pegel.runtime.networks.network import Listener, Network, RealNetwork

# Empty fetches are answered after this delay, instead of the long one that clients request.
_EMPTY_FETCH_WAIT = 0.01


class Fault(Enum):
    """What happens to one request instead of a normal response."""

    DROP = "the connection closes, nothing is done"
    DROP_AFTER = "it is done, then the connection closes"
    SILENCE = "nothing is done, no answer comes"
    SILENCE_AFTER = "it is done, no answer comes"


Script = Fault | ErrorCode | Message | Callable[["FakeBroker", Message, int], Message | None]
# The fake coordinators know topics only by name.
_BY_NAME: dict[int, int] = {ApiKey.OFFSET_COMMIT: 9, ApiKey.TXN_OFFSET_COMMIT: 5}


class FakeCluster(ClusterState):
    """Brokers 1 … n and their topics; use it with ``async with``.

    Attributes:
        log: every request as (node id, message), in order of arrival.
        versions: the highest advertised version of an API; -1: it is not advertised.
        forwards: brokers forward requests for the controller, as all except those with ZooKeeper
            do.
    """

    def __init__(self, brokers: int = 1, network: Network | None = None) -> None:
        super().__init__()
        self.network = network or RealNetwork()
        self.ports = Ports()  # of stopped brokers
        self.brokers: dict[int, FakeBroker] = {
            n: FakeBroker(self, n) for n in range(1, brokers + 1)
        }
        self.log: list[tuple[int, Message]] = []
        self.versions: dict[int, int] = {}
        self.forwards = True
        self.transaction_version = 2
        self.group_version = 0  # 1: brokers offer the consumer protocol
        self._scripts: dict[ApiKey, deque[Script]] = defaultdict(deque)

    async def __aenter__(self) -> FakeCluster:
        for broker in self.brokers.values():
            await broker.start()
        return self

    async def __aexit__(
        self,
        kind: type[BaseException] | None,
        error: BaseException | None,
        traceback: TracebackType | None,
    ) -> None:
        for broker in self.brokers.values():
            broker.stop()
        for group in self.groups.values():
            group.stop()
        self.ports.close()

    @property
    def bootstrap(self) -> str:
        return ",".join(f"127.0.0.1:{b.port}" for b in self.brokers.values())

    def script(self, api: ApiKey, *faults: Script) -> None:
        """Apply these to the next requests of ``api``, in order."""
        self._scripts[api].extend(faults)

    def clear_scripts(self) -> None:
        """Respond normally from now on."""
        self._scripts.clear()

    def next_script(self, api: ApiKey) -> Script | None:
        return self._scripts[api].popleft() if self._scripts[api] else None

    def requests(self, kind: type[Message]) -> list[Message]:
        return [message for _, message in self.log if isinstance(message, kind)]


class FakeBroker:
    """One listener; while ``hung``, it answers nothing."""

    def __init__(self, cluster: FakeCluster, node_id: int) -> None:
        self.cluster, self.node_id = cluster, node_id
        self.port = 0
        self.hung = False
        self.connections: dict[_Connection, None] = {}
        self._listener: Listener | None = None

    async def start(self) -> None:
        """Listen, on the same port as before if there was one."""
        self._listener = await self.cluster.network.listen(
            lambda: _Connection(self), "127.0.0.1", self.port
        )
        self.port = self._listener.address[1]

    def stop(self) -> None:
        """Stop as if killed. Meanwhile, no other test gets the port."""
        if self._listener is not None:
            self._listener.close()
            self._listener = None
            self.cluster.ports.hold(self.port)
        for connection in list(self.connections):
            connection.abort()

    @property
    def alive(self) -> bool:
        return self._listener is not None

    def answer(self, message: Message, version: int) -> Any:
        """A working broker's response, possibly a future; ``None`` for no response."""
        api, cluster = ApiKey(message.api_key), self.cluster
        if (
            api in CONTROLLER_ONLY
            and not cluster.forwards
            and cluster.controller_id != self.node_id
        ):
            return HANDLERS[api](
                cluster, self.node_id, message, version, error=ErrorCode.NOT_CONTROLLER
            )
        return HANDLERS[api](cluster, self.node_id, message, version)


class _Connection(FrameProtocol):
    def __init__(self, broker: FakeBroker) -> None:
        super().__init__()
        self._broker = broker

    def on_connected(self) -> None:
        self._broker.connections[self] = None

    def on_disconnected(self, exc: Exception | None) -> None:
        self._broker.connections.pop(self, None)

    def on_frame(self, frame: memoryview) -> None:
        broker, cluster = self._broker, self._broker.cluster
        if broker.hung:
            return
        header = read_request_header(frame)
        api, version = ApiKey(header.api_key), header.api_version
        script = cluster.next_script(api)
        if api is ApiKey.API_VERSIONS and script is None:
            self._answer_versions(version, header.correlation_id)
            return
        message = decode_request(header, frame)
        cluster.log.append((broker.node_id, message))
        if script is Fault.DROP:
            self.abort()
            return
        if script is Fault.SILENCE:
            return
        response: Message | asyncio.Future[Message] | None
        if isinstance(script, Message):
            response = script
        elif isinstance(script, ErrorCode):
            response = HANDLERS[api](cluster, broker.node_id, message, version, error=script)
        elif callable(script) and not isinstance(script, Fault):
            response = script(broker, message, version)
        else:
            response = broker.answer(message, version)
        if script is Fault.DROP_AFTER:
            self.abort()
        elif isinstance(response, asyncio.Future):  # a group member waits for the others
            response.add_done_callback(
                lambda done: self._respond(api, done.result(), version, header.correlation_id)
            )
        elif response is not None and script is not Fault.SILENCE_AFTER:
            self._respond(api, response, version, header.correlation_id)

    def _respond(self, api: ApiKey, response: Message, version: int, correlation_id: int) -> None:
        buffers = encode_response(response, version, correlation_id)
        if api is ApiKey.FETCH and sum(map(len, buffers)) < 200:
            asyncio.get_running_loop().call_later(_EMPTY_FETCH_WAIT, self.write, buffers)
        else:
            self.write(buffers)

    def _answer_versions(self, version: int, correlation_id: int) -> None:
        cluster = self._broker.cluster
        keys = [
            ApiVersion(
                api_key=key,
                min_version=APIS[key].min_version,
                max_version=cluster.versions.get(key, _BY_NAME.get(key, APIS[key].max_version)),
            )
            for key in sorted({*HANDLERS, ApiKey.API_VERSIONS, *cluster.versions})
            if cluster.versions.get(key, 0) >= 0
        ]
        highest = cluster.versions.get(ApiKey.API_VERSIONS, APIS[ApiKey.API_VERSIONS].max_version)
        error = 0
        if version > highest:
            version, error = 0, ErrorCode.UNSUPPORTED_VERSION
        levels = {
            "transaction.version": cluster.transaction_version,
            "group.version": cluster.group_version,
        }
        response = ApiVersionsResponse(
            error_code=error,
            api_keys=keys,
            finalized_features_epoch=1,
            finalized_features=[
                FinalizedFeatureKey(name=name, max_version_level=level)
                for name, level in levels.items()
            ],
        )
        self.write(encode_response(response, version, correlation_id))


def stale_metadata(broker: FakeBroker, message: Message, version: int) -> Message | None:
    """A response with all leader epochs one too low, as from a broker with stale metadata."""
    response = broker.answer(message, version)
    assert isinstance(response, MetadataResponse)
    for topic in response.topics:
        for partition in topic.partitions:
            partition.leader_epoch -= 1
            partition.leader_id = 1
    return response
