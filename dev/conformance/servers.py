"""The two clusters: a running one (usually Apache Kafka), and Pegel in this process."""

from __future__ import annotations

import asyncio
import itertools
import random
from collections.abc import AsyncIterator, Iterator, Mapping
from contextlib import asynccontextmanager, contextmanager
from dataclasses import dataclass, field

from dev.conformance.connection import Connections
from dev.conformance.script import OLD_KAFKA
from dev.support import kafka_jars
from dev.support.node import running_node
from dev.support.processes import PATIENT
from pegel.protocol.errors import ErrorCode
from pegel.protocol.messages.api_versions import ApiVersionsRequest, ApiVersionsResponse
from pegel.protocol.messages.create_topics import CreatableTopic, CreateTopicsRequest
from pegel.protocol.messages.delete_topics import DeleteTopicsRequest, DeleteTopicState
from pegel.protocol.messages.describe_configs import (
    DescribeConfigsRequest,
    DescribeConfigsResource,
    DescribeConfigsResponse,
)
from pegel.protocol.messages.find_coordinator import (
    FindCoordinatorRequest,
    FindCoordinatorResponse,
)
from pegel.protocol.messages.incremental_alter_configs import (
    AlterableConfig,
    AlterConfigsResource,
    IncrementalAlterConfigsRequest,
)
from pegel.protocol.messages.init_producer_id import InitProducerIdRequest, InitProducerIdResponse
from pegel.protocol.messages.list_groups import ListGroupsRequest, ListGroupsResponse
from pegel.protocol.messages.metadata import MetadataRequest, MetadataResponse
from pegel.protocol.schema import Message
from pegel.testing import ClusterError, LocalCluster
from pegel_bench.systems.kafka import KafkaCluster
from pegel_broker.membership import removed_brokers_file

_TOPIC, _BROKER = 2, 4
_OF_A_BROKER, _OF_ALL_BROKERS = 2, 3  # where a setting comes from
_GROUP, _TRANSACTION = 0, 1
_NOT_YET = ErrorCode.COORDINATOR_NOT_AVAILABLE
# By metadata.version.
RELEASES = {21: "3.9", 25: "4.0", 27: "4.1", 29: "4.2", 30: "4.3", 33: "4.4"}
# What both are started with. Who names a running Apache Kafka gives it these.
SETTINGS = {
    "group.initial.rebalance.delay.ms": "0",
    "offsets.topic.num.partitions": "3",
    "transaction.state.log.num.partitions": "3",
    # To make the effects of retention and compaction observable.
    "log.retention.check.interval.ms": "500",
    "log.cleaner.backoff.ms": "500",
}
# Everything is allowed without an ACL: a conversation can add ACLs for its own names.
RIGHTS = {
    "authorizer.class.name": "org.apache.kafka.metadata.authorizer.StandardAuthorizer",
    "allow.everyone.if.no.acl.found": "true",
}
_KAFKAS = {
    "log.initial.task.delay.ms": "500",
    "transaction.state.log.replication.factor": "1",
    "transaction.state.log.min.isr": "1",
    "share.coordinator.state.topic.replication.factor": "1",
    "share.coordinator.state.topic.min.isr": "1",
}
# One of several brokers may be killed; a busy machine must not cause failures.
_OF_SEVERAL = {
    "broker.session.timeout.ms": "5000",
    "unclean.leader.election.interval.ms": "500",
}
READY_TIMEOUT = 60.0


@dataclass
class Cluster:
    """Brokers by id, in order. ``prompt``: all of them know every confirmed change.

    ``nodes`` are their processes, if this program may kill them.
    """

    name: str
    addresses: list[tuple[str, int]]
    brokers: list[int]
    prompt: bool
    nodes: KafkaCluster | LocalCluster | None = None
    connections: Connections = field(default_factory=Connections)
    run: str = field(default_factory=lambda: f"cf{random.randrange(16**4):04x}")  # see Names
    _numbers: itertools.count[int] = field(default_factory=lambda: itertools.count(1))
    _settling: asyncio.Lock = field(default_factory=asyncio.Lock)
    _next: asyncio.Future[None] | None = None
    _gone: set[int] = field(default_factory=set)  # places

    async def kill(self, place: int) -> None:
        """Kills any broker except the first, which is asked about the cluster's state."""
        assert self.nodes is not None
        assert place
        self._gone.add(place)
        await asyncio.to_thread(self.nodes.kill, self.brokers[place])

    async def restart(self, place: int) -> None:
        """Restarts a broker that was killed, and waits until it serves."""
        assert self.nodes is not None
        # In the folder of `pegel up`, an unregistered broker would read this and stay away. On a
        # host of its own it registers again, like Kafka's.
        for file in self.nodes.data_dir.glob(f"node-*/{removed_brokers_file.FILE}"):
            file.unlink()
        await asyncio.to_thread(self.nodes.restart, self.brokers[place])
        self._gone.discard(place)

    async def crash(self) -> None:
        """Kills all brokers at once, restarts them, and waits until they serve."""
        assert self.nodes is not None
        await asyncio.to_thread(self.nodes.kill_all)
        await asyncio.to_thread(self.nodes.restart, *self.brokers)
        await self.settled()
        await self.groups_loaded()

    async def groups_loaded(self) -> None:
        """Waits until no coordinator is loading its groups: until then it accepts any heartbeat."""
        async with asyncio.timeout(READY_TIMEOUT):
            while await self._loads_groups():
                await asyncio.sleep(0.05)

    async def _loads_groups(self) -> bool:
        answer = await self.ask(ListGroupsRequest(), 4)
        assert isinstance(answer, ListGroupsResponse)
        return bool(answer.error_code)

    async def failover(self) -> None:
        """There is no other broker: clients must not notice the difference."""

    async def ask(self, message: Message, version: int, broker: int = 0) -> Message:
        address = self.addresses[broker]
        connection = await self.connections.take(address)
        try:
            answer = await connection.ask(message, version)
        except BaseException:
            connection.close()
            raise
        self.connections.give_back(address, connection)
        return answer

    async def settled(self) -> None:
        """Waits until every broker has applied all confirmed changes."""
        if self.prompt:
            return
        if self._next is None:  # else who waits already has not begun, and will see this too
            self._next = asyncio.ensure_future(self._settle())
        await self._next

    async def _settle(self) -> None:
        """A broker applies changes in order, so a visible later change proves that the earlier
        ones are applied. Two are necessary: the first can be visible while the rest of its batch
        is still being applied."""
        async with self._settling:
            self._next = None
            for _ in range(2):
                wanted = str(next(self._numbers))
                config = AlterableConfig(name="retention.ms", value=wanted)
                resource = AlterConfigsResource(
                    resource_type=_TOPIC, resource_name=self.marker, configs=[config]
                )
                await self.ask(IncrementalAlterConfigsRequest(resources=[resource]), 1)
                for broker in set(range(len(self.addresses))) - self._gone:
                    while await self._marked(broker) != wanted:
                        await asyncio.sleep(0.005)

    @property
    def marker(self) -> str:
        return f"{self.run}-marker"

    async def _marked(self, broker: int) -> str | None:
        resource = DescribeConfigsResource(
            resource_type=_TOPIC, resource_name=self.marker, configuration_keys=["retention.ms"]
        )
        answer = await self.ask(DescribeConfigsRequest(resources=[resource]), 4, broker)
        assert isinstance(answer, DescribeConfigsResponse)
        configs = answer.results[0].configs
        return configs[0].value if configs else None

    async def prepare(self) -> None:
        """Creates the coordinators' topics, and a setting with which to observe changes."""
        marker = CreatableTopic(name=self.marker, num_partitions=1, replication_factor=1)
        await self.ask(CreateTopicsRequest(topics=[marker], timeout_ms=10_000), 7)
        await self.settled()
        for kind in (_GROUP, _TRANSACTION):
            asked = FindCoordinatorRequest(key_type=kind, coordinator_keys=["any"])
            try:
                async with asyncio.timeout(READY_TIMEOUT):
                    while await self._coordinator_error(asked) == _NOT_YET:
                        await asyncio.sleep(0.05)
            except TimeoutError:
                topic = "__transaction_state" if kind else "__consumer_offsets"
                raise ClusterError(
                    f"{self.name} has no {topic} after {READY_TIMEOUT:g} s; does it ask for "
                    "more replicas than there are brokers?"
                ) from None
        # Producer id 0 would look like none: defaults are omitted from responses.
        async with asyncio.timeout(READY_TIMEOUT):
            while not await self._gives_producer_ids():
                await asyncio.sleep(0.05)

    async def _gives_producer_ids(self) -> bool:
        answer = await self.ask(InitProducerIdRequest(transactional_id=None), 4)
        assert isinstance(answer, InitProducerIdResponse)
        return not answer.error_code

    async def changed_settings(self) -> set[str]:
        """The settings of brokers that were changed since their start, with their values."""
        found = set()
        for place, broker in enumerate(self.brokers):
            for name, source in (("", _OF_ALL_BROKERS), (str(broker), _OF_A_BROKER)):
                resource = DescribeConfigsResource(
                    resource_type=_BROKER, resource_name=name, configuration_keys=None
                )
                answer = await self.ask(DescribeConfigsRequest(resources=[resource]), 4, place)
                assert isinstance(answer, DescribeConfigsResponse)
                whose = f"broker {broker}" if name else "all brokers"
                found |= {
                    f"{config.name}={config.value} of {whose}"
                    for config in answer.results[0].configs
                    if config.config_source == source
                }
        return found

    async def _coordinator_error(self, asked: FindCoordinatorRequest) -> int:
        found = await self.ask(asked, 4)
        assert isinstance(found, FindCoordinatorResponse)
        return found.coordinators[0].error_code

    async def release(self) -> str:
        """The release of Apache Kafka by its newest ``metadata.version``, which is the only
        indication."""
        name = ApiVersionsRequest(client_software_name="conformance", client_software_version="1")
        answer = await self.ask(name, 4)
        assert isinstance(answer, ApiVersionsResponse)
        level = {f.name: f.max_version for f in answer.supported_features}.get("metadata.version")
        return RELEASES.get(level or 0, f"with metadata.version {level}")

    async def tidy(self) -> None:
        """Deletes the topics of this run."""
        known = await self.ask(MetadataRequest(topics=None), 12)
        assert isinstance(known, MetadataResponse)
        ours = [t.name for t in known.topics if t.name and t.name.startswith(self.run)]
        states = [DeleteTopicState(name=name) for name in ours]
        await self.ask(DeleteTopicsRequest(topics=states, timeout_ms=10_000), 6)


@contextmanager
def kafka(
    bootstrap: str,
    brokers: int,
    heap: str = "256m",
    more: Mapping[str, str] | None = None,
    *,
    old: bool = False,
) -> Iterator[tuple[str, KafkaCluster | None]]:
    """The address of the given Apache Kafka, or of one that is started here, with ``more``
    settings. ``old``: start the release ``OLD_KAFKA``."""
    if bootstrap:
        yield bootstrap, None
        return
    settings = {**SETTINGS, **_KAFKAS, **(_OF_SEVERAL if brokers > 1 else {}), **(more or {})}
    if old:
        cluster = KafkaCluster(brokers, settings, heap, version=OLD_KAFKA)
    else:
        kafka_jars.fetch()
        cluster = KafkaCluster(brokers, settings, heap, kafka_jars.CLASSPATH)
    try:
        cluster.start()
        yield cluster.bootstrap, cluster
    finally:
        cluster.stop()


async def connected(
    name: str,
    bootstrap: str,
    *,
    prompt: bool,
    nodes: KafkaCluster | LocalCluster | None = None,
) -> Cluster:
    """The brokers of a running cluster by id, as soon as it knows as many as are given."""
    named = bootstrap.split(",")
    host, _, port = named[0].rpartition(":")
    first = Cluster(name, [(host, int(port))], [0], prompt)
    async with asyncio.timeout(READY_TIMEOUT):
        while True:
            known = await first.ask(MetadataRequest(topics=[]), 12)
            assert isinstance(known, MetadataResponse)
            if len(known.brokers) >= len(named):
                break
            await asyncio.sleep(0.05)
    brokers = sorted((b.node_id, b.host, b.port) for b in known.brokers)
    addresses = [(host, port) for _, host, port in brokers]
    return Cluster(name, addresses, [broker for broker, _, _ in brokers], prompt, nodes)


@asynccontextmanager
async def pegel(brokers: int = 1, *, authorizer: bool = False) -> AsyncIterator[Cluster]:
    """A broker in this process with an in-memory disk; for several brokers, separate processes."""
    own = {**SETTINGS, **(RIGHTS if authorizer else {})}
    if brokers > 1:
        settings = {**own, **PATIENT, **_OF_SEVERAL}
        with LocalCluster(brokers=brokers, settings=settings) as processes:
            yield await connected("Pegel", processes.bootstrap, prompt=True, nodes=processes)
        return
    async with running_node(**{k.replace(".", "_"): v for k, v in own.items()}) as node:
        assert node.node.addresses.client is not None
        host, port = node.node.addresses.client
        yield await connected("Pegel", f"{host}:{port}", prompt=True)
