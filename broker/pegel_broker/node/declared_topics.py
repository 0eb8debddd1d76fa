"""Creates the topics that a broker was started with, before it reports that it is ready.

Every broker may declare the same topics: the controller creates each for the first that asks. A
topic that exists is never changed.

A broker must not wait long for others, because they may be started only once it is ready (a
StatefulSet, ``depends_on`` in Compose). It then reports ready without the topics that need more
brokers, and creates them when these have come. The broker that completes the number has them before
it is ready.
"""

from __future__ import annotations

import asyncio
import logging
from collections.abc import Iterator

from pegel.protocol.errors import ErrorCode
from pegel.text.plurals import counted
from pegel_broker.config.node_config import ROLE_CONTROLLER, NodeConfig, NodeConfigError
from pegel_broker.config.topic_notation import DEFAULT
from pegel_broker.handlers.context import Broker
from pegel_controller.config import TOPIC_CONFIGS, parse, topic_value
from pegel_controller.config.kinds import write
from pegel_controller.metadata import MetadataImage
from pegel_controller.rpc.framing import RpcError
from pegel_controller.rpc.messages import CreatableTopic, CreateTopicsRequest, CreateTopicsResponse

_log = logging.getLogger("pegel.broker")

# Seconds to wait for brokers that start at about the same time. Without them, all partitions would
# be placed on the broker that happens to be first.
GATHERING_TIMEOUT = 5.0
_RPC_TIMEOUT = 10.0
# Seconds between two looks at the metadata: while the node starts, and afterwards.
_SHORT_INTERVAL = 0.02
_LONG_INTERVAL = 0.5


class DeclaredTopics:
    """The declared topics of a broker that has caught up with the metadata."""

    def __init__(self, config: NodeConfig, broker: Broker) -> None:
        self._config = config
        self._broker = broker
        self._waiting = [t for t in config.topics.values() if not self._exists(t)]

    async def create(self) -> None:
        """Create the missing topics for which there are enough brokers, and log what differs.

        Raises:
            NodeConfigError: the controller refuses a topic.
        """
        if self._waiting:
            await self._gather_brokers()
            await self._create_waiting()
        for sentence in differences(self._config, self._broker.image):
            _log.warning("%s", sentence)

    async def create_remaining(self) -> None:
        """Create the other topics as brokers join; returns when there are none left."""
        while self._waiting:
            await asyncio.sleep(_LONG_INTERVAL)
            if len(self._live_brokers()) >= min(map(self._replicas, self._waiting)):
                try:
                    await self._create_waiting()
                except NodeConfigError as error:  # no reason to stop a broker that has clients
                    _log.error("%s", error)

    async def _gather_brokers(self) -> None:
        config = self._config
        expected = config.starts_with
        if expected is None:  # where one controller is a broker, the others usually are
            expected = frozenset(config.controllers if ROLE_CONTROLLER in config.roles else ())
        needed = max(map(self._replicas, self._waiting))
        for _ in range(round(GATHERING_TIMEOUT / _SHORT_INTERVAL)):
            live = self._live_brokers()
            if (expected <= live and len(live) >= needed) or all(map(self._exists, self._waiting)):
                return
            await asyncio.sleep(_SHORT_INTERVAL)

    async def _create_waiting(self) -> None:
        for topic in list(self._waiting):
            self._waiting.remove(topic)
            if not await self._create(topic):
                self._waiting.append(topic)

    async def _create(self, topic: CreatableTopic) -> bool:
        """Returns True once this broker knows the topic, and False if there are too few brokers."""
        request = CreateTopicsRequest((topic,), False, int(_RPC_TIMEOUT * 1000))
        while not self._exists(topic):
            try:
                answer = await self._broker.controllers.call("create_topics", request, _RPC_TIMEOUT)
            except RpcError as error:
                _log.warning("cannot create topic %s yet: %s", topic.name, error)
                await asyncio.sleep(_LONG_INTERVAL)
                continue
            assert isinstance(answer, CreateTopicsResponse)
            (result,) = answer.topics
            if result.error == ErrorCode.INVALID_REPLICATION_FACTOR:
                return False
            if result.error not in (ErrorCode.NONE, ErrorCode.TOPIC_ALREADY_EXISTS):
                raise NodeConfigError(f"cannot create topic {topic.name}: {result.message}")
            if not result.error:
                _log.info("created topic %s", topic.name)
            if not self._exists(topic):
                await asyncio.sleep(_SHORT_INTERVAL)
        return True

    def _exists(self, topic: CreatableTopic) -> bool:
        return topic.name in self._broker.image.topics_by_name

    def _live_brokers(self) -> set[int]:
        return {i for i, broker in self._broker.image.brokers.items() if broker.eligible}

    def _replicas(self, topic: CreatableTopic) -> int:
        if topic.replication_factor == DEFAULT:
            return self._broker.number_now("default.replication.factor")
        return topic.replication_factor


def differences(config: NodeConfig, image: MetadataImage) -> Iterator[str]:
    """One sentence for each declared topic that is missing, or is not as it was declared."""
    for name, topic in config.topics.items():
        if name not in image.topics_by_name:
            yield (
                f"topic {name} does not exist yet: it has more replicas than the cluster has "
                f"brokers ({len(image.brokers)}), and is created when enough have joined"
            )
        elif found := list(_deviations(topic, config, image)):
            yield f"topic {name} exists and is left as it is, with {'; '.join(found)}"


def _deviations(topic: CreatableTopic, config: NodeConfig, image: MetadataImage) -> Iterator[str]:
    partitions = image.topics_by_name[topic.name].partitions
    for what, declared, actual in (
        ("partition", topic.num_partitions, len(partitions)),
        ("replica", topic.replication_factor, partitions[0].replication_factor),
    ):
        if declared not in (DEFAULT, actual):
            yield f"{counted(actual, what)} instead of {declared}"
    for key, text in topic.configs:
        value = topic_value(image, topic.name, key, config.settings)
        if value != parse(TOPIC_CONFIGS[key], text or ""):
            yield f"{key}={write(value)} instead of {text}"
