"""Admin calls: topics, configs, the cluster, log directories, leader elections.

Requests that need the controller go through ``_ask_controller``, others to any broker. Each call
raises the broker's error, with the broker's message.
"""

from __future__ import annotations

import asyncio
import math
import uuid
from collections.abc import Mapping, Sequence
from contextlib import suppress
from dataclasses import replace
from functools import partial
from typing import Protocol, SupportsIndex, TypeVar

from pegel.admin.base import brokers_share_ms, only_in_pegel, soon_known
from pegel.admin.events import EventAdmin
from pegel.admin.features import FeatureAdmin
from pegel.admin.groups import GroupAdmin
from pegel.admin.levels import PartitionLevel, levels_of
from pegel.admin.listings import ask_live_brokers, despite_moves
from pegel.admin.quorum import QuorumAdmin
from pegel.admin.quotas import QuotaAdmin
from pegel.admin.reassignments import ReassignmentAdmin
from pegel.admin.records import RecordAdmin
from pegel.admin.replica_checks import ReplicaCheckAdmin
from pegel.admin.rights import RightsAdmin
from pegel.admin.transactions import TransactionAdmin
from pegel.admin.types import (
    CONFIG_RESOURCES,
    BrokerDescription,
    ClusterDescription,
    ConfigEntry,
    ConfigResource,
    ConfigResourceType,
    ConfigSource,
    DamagedReplica,
    ElectionResult,
    LogDir,
    LogDirReplica,
    NodeDescription,
    PartitionDescription,
    PlacementDescription,
    TopicDescription,
    TopicList,
)
from pegel.admin.users import UserAdmin
from pegel.arguments.checks import check_names, check_text
from pegel.cluster.list_offsets import EARLIEST, LATEST, list_offsets
from pegel.cluster.network.pool import Endpoint
from pegel.cluster.request_splitting import by_key, in_portions
from pegel.cluster.unanswered import needing_controller
from pegel.errors import (
    PegelError,
    TopicExistsError,
    TopicNotFoundError,
    UnsupportedVersionError,
    broker_error,
    check_result,
    error_name,
    left_out,
    meaning,
)
from pegel.protocol.errors import ErrorCode
from pegel.protocol.messages.create_partitions import (
    CreatePartitionsRequest,
    CreatePartitionsResponse,
    CreatePartitionsTopic,
)
from pegel.protocol.messages.create_topics import (
    CreatableReplicaAssignment,
    CreatableTopic,
    CreatableTopicConfig,
    CreateTopicsRequest,
    CreateTopicsResponse,
)
from pegel.protocol.messages.delete_topics import (
    DeleteTopicsRequest,
    DeleteTopicsResponse,
    DeleteTopicState,
)
from pegel.protocol.messages.describe_cluster import DescribeClusterRequest, DescribeClusterResponse
from pegel.protocol.messages.describe_configs import (
    DescribeConfigsRequest,
    DescribeConfigsResource,
    DescribeConfigsResponse,
)
from pegel.protocol.messages.describe_levels import DescribeLevelsRequest, DescribeLevelsResponse
from pegel.protocol.messages.describe_log_dirs import (
    DescribeLogDirsRequest,
    DescribeLogDirsResponse,
)
from pegel.protocol.messages.describe_nodes import DescribeNodesRequest, DescribeNodesResponse
from pegel.protocol.messages.elect_leaders import (
    ElectLeadersRequest,
    ElectLeadersResponse,
    TopicPartitions,
)
from pegel.protocol.messages.incremental_alter_configs import (
    AlterableConfig,
    AlterConfigsResource,
    IncrementalAlterConfigsRequest,
    IncrementalAlterConfigsResponse,
)
from pegel.protocol.messages.metadata import MetadataResponseTopic
from pegel.text.parsing.settings import is_retention_in_seconds
from pegel.text.plurals import span
from pegel.types import TopicPartition

_SET, _DELETE = 0, 1
_TOPICS_AT_ONCE = 500  # per request for the configs of many topics


class _TopicResult(Protocol):
    @property
    def name(self) -> str | None: ...
    @property
    def error_code(self) -> int: ...
    @property
    def error_message(self) -> str | None: ...


R = TypeVar("R", bound=_TopicResult)


class Admin(
    EventAdmin,
    FeatureAdmin,
    GroupAdmin,
    QuorumAdmin,
    QuotaAdmin,
    ReassignmentAdmin,
    RecordAdmin,
    ReplicaCheckAdmin,
    RightsAdmin,
    TransactionAdmin,
    UserAdmin,
):
    """Admin calls of one client; each takes a ``timeout`` in seconds."""

    async def create_topic(
        self,
        name: str,
        *,
        partitions: int = -1,
        replication: int = -1,
        config: Mapping[str, str | int | float | bool] | None = None,
        assignment: Mapping[int, Sequence[int]] | None = None,
        validate_only: bool = False,
        exist_ok: bool = False,
        timeout: float | None = None,
    ) -> uuid.UUID:
        """Create a topic and return its id.

        For ``partitions`` and ``replication``, -1 uses the broker's default.

        Args:
            assignment: broker ids for each partition, instead of ``partitions`` and
                ``replication``.
            exist_ok: if the topic exists, leave it as it is, whatever its partitions and settings
                are, and return its id.

        Raises:
            TopicExistsError: the topic exists, and ``exist_ok`` is not set. Also raised if a broker
                dies after it has forwarded the request: another broker is then asked, which cannot
                tell this from a second request.
            InvalidTopicError, BrokerError: the topic was not created.
        """
        wait = self._timeout(timeout)
        if not assignment:
            _check_count("partitions", partitions)
            _check_count("replication", replication)
        topic = CreatableTopic(
            name=name,
            num_partitions=-1 if assignment else partitions,
            replication_factor=-1 if assignment else replication,
            assignments=[
                CreatableReplicaAssignment(partition_index=p, broker_ids=list(b))
                for p, b in sorted((assignment or {}).items())
            ],
            configs=[
                CreatableTopicConfig(name=k, value=_checked_text(k, v))
                for k, v in (config or {}).items()
            ],
        )
        request = CreateTopicsRequest(
            topics=[topic], timeout_ms=brokers_share_ms(wait), validate_only=validate_only
        )
        # Kafka before 2.4 has no defaults (KIP-464).
        defaults = not assignment and -1 in {partitions, replication}
        try:
            response = await self._ask_controller(
                request, CreateTopicsResponse, timeout=wait, min_version=4 if defaults else 0
            )
        except UnsupportedVersionError:
            if not defaults:
                raise
            raise UnsupportedVersionError(
                f"topic {name!r}: specify partitions=… and replication=…, because these brokers "
                "are too old for default values"
            ) from None
        try:
            topic_id = _of_topic(name, response.topics, needs="create").topic_id
        except TopicExistsError:
            if not exist_ok:
                raise
            topic_id = (await self.describe_topic(name, timeout=timeout)).topic_id
        view = self._cluster.metadata.view
        if name in view.topics and view.topics[name].topic_id != topic_id and not validate_only:
            view.forget(name)  # another client has deleted the topic that this client knew
        return topic_id

    async def delete_topic(self, name: str, *, timeout: float | None = None) -> None:
        """Delete a topic and its records.

        Raises:
            TopicNotFoundError, BrokerError.
        """
        wait = self._timeout(timeout)
        request = DeleteTopicsRequest(
            topics=[DeleteTopicState(name=name)],
            topic_names=[name],
            timeout_ms=brokers_share_ms(wait),
        )
        response = await self._ask_controller(request, DeleteTopicsResponse, timeout=wait)
        _of_topic(name, response.responses, needs="delete")
        self._cluster.metadata.view.forget(name)

    @soon_known
    async def grow_topic(
        self,
        name: str,
        partitions: int,
        *,
        validate_only: bool = False,
        timeout: float | None = None,
    ) -> None:
        """Increase the number of partitions to ``partitions``; keys then map differently.

        With ``validate_only``, the cluster only checks the change.

        Raises:
            TopicNotFoundError, BrokerError.
        """
        wait = self._timeout(timeout)
        request = CreatePartitionsRequest(
            topics=[CreatePartitionsTopic(name=name, count=partitions, assignments=None)],
            validate_only=validate_only,
            timeout_ms=brokers_share_ms(wait),
        )
        response = await self._ask_controller(request, CreatePartitionsResponse, timeout=wait)
        _of_topic(name, response.results, needs="alter")
        self._cluster.metadata.request_refresh()

    async def list_topics(
        self, *, internal: bool = False, timeout: float | None = None
    ) -> list[TopicDescription]:
        """Return all topics, sorted by name; internal topics only if ``internal`` is set.

        ``"orders" in topics`` tells whether the result has a topic of that name.
        """
        wait = self._timeout(timeout)
        response = await self._cluster.metadata.fetch(None, timeout=wait, wants_async=True)
        topics = [_describe(t) for t in response.topics if internal or not t.is_internal]
        return TopicList(sorted(topics, key=lambda t: t.name))

    @soon_known
    async def describe_topic(
        self, name: str, *, offsets: bool = False, timeout: float | None = None
    ) -> TopicDescription:
        """Return a topic's leaders, replicas and ISR; ``offsets`` adds start and end offsets.

        Raises:
            TopicNotFoundError, BrokerError.
        """
        wait = self._timeout(timeout)
        response = await self._cluster.metadata.fetch([name], timeout=wait, wants_async=True)
        for topic in response.topics:
            if topic.error_code:
                raise _topic_failed(name, topic.error_code, needs="describe")
            description = _describe(topic)
            return await self._with_offsets(description, wait) if offsets else description
        raise _topic_failed(name, ErrorCode.UNKNOWN_TOPIC_OR_PARTITION, needs="describe")

    async def _with_offsets(self, topic: TopicDescription, wait: float) -> TopicDescription:
        led = [TopicPartition(topic.name, p.partition) for p in topic.partitions if p.leader >= 0]
        starts, ends = await asyncio.gather(
            list_offsets(self._cluster, dict.fromkeys(led, EARLIEST), timeout=wait),
            list_offsets(self._cluster, dict.fromkeys(led, LATEST), timeout=wait),
        )
        partitions = {p.partition: p for p in topic.partitions}
        for tp in led:
            one, start, end = partitions[tp.partition], starts[tp].offset, ends[tp].offset
            partitions[tp.partition] = replace(one, start_offset=start, end_offset=end)
        return replace(topic, partitions=tuple(partitions.values()))

    @soon_known
    async def describe_config(
        self,
        resource: ConfigResource,
        name: str,
        *,
        documentation: bool = False,
        timeout: float | None = None,
    ) -> list[ConfigEntry]:
        """Return the value and source of each config of a "topic", "group" or "broker".

        A broker's ``name`` is its id, or "" for the configs that are set for all brokers. The
        resource "broker-logger", with a broker's id, returns that broker's log levels.

        Raises:
            TopicNotFoundError, BrokerError.
        """
        kind, broker = _config_owner(resource, name)
        request = DescribeConfigsRequest(
            resources=[
                DescribeConfigsResource(
                    resource_type=kind, resource_name=name, configuration_keys=None
                )
            ],
            include_documentation=documentation,
        )
        wait = self._timeout(timeout)
        response = await self._ask_broker(broker, request, DescribeConfigsResponse, wait)
        if not response.results:
            raise left_out(_whose(kind, name))
        entries: list[ConfigEntry] = []
        for result in response.results:
            check_result(result, _whose(kind, name), needs="describe-configs", name=name)
            entries += [
                ConfigEntry(
                    c.name,
                    c.value,
                    _source(c.config_source),
                    c.read_only,
                    c.is_sensitive,
                    c.documentation,
                )
                for c in result.configs
            ]
        return sorted(entries, key=lambda entry: entry.name)

    @soon_known
    async def alter_config(
        self,
        resource: ConfigResource,
        name: str,
        changes: Mapping[str, str | int | float | bool | None],
        *,
        validate_only: bool = False,
        timeout: float | None = None,
    ) -> None:
        """Set configs, or reset those whose new value is ``None``; others are not changed.

        ``resource`` and ``name`` are as for ``describe_config``; a group need not exist yet.

        Raises:
            TopicNotFoundError, BrokerError.
        """
        kind, broker = _config_owner(resource, name)
        configs = [
            AlterableConfig(
                name=key,
                config_operation=_DELETE if value is None else _SET,
                value=None if value is None else _checked_text(key, value),
            )
            for key, value in changes.items()
        ]
        request = IncrementalAlterConfigsRequest(
            resources=[
                AlterConfigsResource(resource_type=kind, resource_name=name, configs=configs)
            ],
            validate_only=validate_only,
        )
        wait = self._timeout(timeout)
        with needing_controller(self._cluster, is_change=not validate_only, node_id=broker):
            response = await self._ask_broker(
                broker, request, IncrementalAlterConfigsResponse, wait
            )
        if not response.responses:
            raise left_out(_whose(kind, name))
        for result in response.responses:
            check_result(result, _whose(kind, name), needs="alter-configs", name=name)

    async def describe_cluster(self, *, timeout: float | None = None) -> ClusterDescription:
        """The cluster's id, controller and brokers, including fenced ones if reported."""
        wait = self._timeout(timeout)
        response: DescribeClusterResponse | None = None
        for fenced in (True, False):
            with suppress(UnsupportedVersionError):
                request = DescribeClusterRequest(include_fenced_brokers=fenced)
                response = await self._ask_broker(None, request, DescribeClusterResponse, wait)
                break
        if response is None:  # Kafka before 2.8
            return await self._describe_by_metadata(wait)
        check_result(response, "cluster")
        brokers = [
            BrokerDescription(b.broker_id, b.host, b.port, b.rack, b.is_fenced)
            for b in sorted(response.brokers, key=lambda b: b.broker_id)
        ]
        self._cluster.metadata.remember(
            Endpoint(b.node_id, b.host, b.port) for b in brokers if not b.fenced
        )
        return ClusterDescription(response.cluster_id, response.controller_id, tuple(brokers))

    async def _describe_by_metadata(self, wait: float) -> ClusterDescription:
        known = await self._cluster.metadata.fetch([], timeout=wait)
        brokers = [
            BrokerDescription(b.node_id, b.host, b.port, b.rack, False)
            for b in sorted(known.brokers, key=lambda b: b.node_id)
        ]
        return ClusterDescription(known.cluster_id or "", known.controller_id, tuple(brokers))

    async def describe_log_dirs(
        self, *, brokers: Sequence[int] | None = None, timeout: float | None = None
    ) -> list[LogDir]:
        """Return the log directories and replicas of ``brokers``, by default all live brokers.

        Raises:
            PegelError: one of the brokers does not respond.
        """
        wait = self._timeout(timeout)
        request, kind = DescribeLogDirsRequest(topics=None), DescribeLogDirsResponse
        if brokers is None:
            ask_all = partial(ask_live_brokers, self._cluster, request, kind)
            answers = await despite_moves(self._cluster, ask_all, wait)
        else:
            asked = (self._ask_broker(n, request, kind, wait) for n in brokers)
            answers = dict(zip(brokers, await asyncio.gather(*asked), strict=True))
        found: list[LogDir] = []
        for node_id, answer in answers.items():
            check_result(answer, f"log directories of broker {node_id}", needs="describe")
            for result in answer.results:
                replicas = tuple(
                    LogDirReplica(t.name, p.partition_index, p.partition_size, p.offset_lag)
                    for t in sorted(result.topics, key=lambda t: t.name)
                    for p in sorted(t.partitions, key=lambda p: p.partition_index)
                )
                error = error_name(result.error_code) if result.error_code else None
                found.append(
                    LogDir(
                        node_id,
                        result.log_dir,
                        error,
                        result.total_bytes,
                        result.usable_bytes,
                        replicas,
                    )
                )
        return found

    async def elect_leaders(
        self,
        partitions: Sequence[TopicPartition] | None = None,
        *,
        unclean: bool = False,
        timeout: float | None = None,
    ) -> list[ElectionResult]:
        """Elect preferred leaders, for all partitions or for the given ones.

        If the preferred replica leads already, the partition counts as not elected. This can also
        happen when the active controller is replaced after the election but before it responds.

        Args:
            unclean: for partitions without a leader, elect any live replica. This LOSES records
                that only the missing replicas have.
        """
        wait = self._timeout(timeout)
        topics = by_key(partitions or ())
        request = ElectLeadersRequest(
            election_type=int(unclean),
            topic_partitions=None
            if partitions is None
            else [TopicPartitions(topic=t, partitions=p) for t, p in sorted(topics.items())],
            timeout_ms=brokers_share_ms(wait),
        )
        response = await self._ask_controller(request, ElectLeadersResponse, timeout=wait)
        check_result(response, "election", needs="alter")
        results: list[ElectionResult] = []
        for topic_result in response.replica_election_results:
            for p in topic_result.partition_result:
                needless = p.error_code == ErrorCode.ELECTION_NOT_NEEDED
                error = None
                if p.error_code and not needless:
                    error = p.error_message or meaning(p.error_code)
                elected = p.error_code == 0
                results.append(ElectionResult(topic_result.topic, p.partition_id, error, elected))
        return results

    async def levels(self, broker: int, *, timeout: float | None = None) -> list[PartitionLevel]:
        """Log end offsets and high watermarks of the partitions that a broker leads.

        The result also has the log end offset of each follower.

        Raises:
            UnsupportedFeatureError: not a Pegel broker, or one that is too old.
            PegelError: the broker does not respond.
        """
        response = await self._describe_levels(broker, DescribeLevelsRequest(), timeout)
        return list(levels_of(broker, response))

    async def writable_partitions(
        self, broker: int, *, timeout: float | None = None
    ) -> set[TopicPartition]:
        """The partitions that a broker leads, and for which it accepts writes now.

        While no controller leads, a broker may accept writes for only some of its partitions.

        Raises:
            UnsupportedFeatureError: not a Pegel broker, or one that is too old.
            PegelError: the broker does not respond.
        """
        request = DescribeLevelsRequest(with_writable=True)
        response = await self._describe_levels(broker, request, timeout)
        found = zip(levels_of(broker, response), response.writable, strict=False)
        return {TopicPartition(one.topic, one.partition) for one, writable in found if writable}

    async def _describe_levels(
        self, broker: int, request: DescribeLevelsRequest, timeout: float | None
    ) -> DescribeLevelsResponse:
        with only_in_pegel(f"broker {broker} does not report the progress of its followers"):
            response = await self._ask_broker(
                broker, request, DescribeLevelsResponse, self._timeout(timeout)
            )
        check_result(response, f"levels of broker {broker}", needs="describe")
        return response

    async def describe_nodes(self, *, timeout: float | None = None) -> list[NodeDescription]:
        """Versions, broken links and clock differences of all live nodes, as each reports them.

        Raises:
            UnsupportedFeatureError: not a Pegel cluster, or one that is too old.
            BrokerError: the active controller does not respond.
        """
        asked_ms = self._cluster.clock.wall_ms()
        response = await self._ask_about_nodes(timeout)
        return [
            NodeDescription(
                node.node_id,
                node.clock_ahead_ms,
                tuple(node.unreachable),
                node.version,
                node.set_aside_count,
                tuple(node.set_aside),
                node.second_process,
                node.slow,
                node.disk_full,
                node.expiry_held_back_ms,
                node.correction_count,
                tuple(node.corrections),
                max(asked_ms - node.wall_ms, 0) if node.wall_ms >= 0 else 0,
                overloaded=node.overloaded,
                replicas_max=node.replicas_max,
                is_cordoned=node.node_id in response.cordoned,
                ahead_of_client_ms=max(node.wall_ms - self._cluster.clock.wall_ms(), 0),
                damaged=tuple(
                    DamagedReplica(d.topic, d.partition, d.finding, d.obstacle, d.advice)
                    for d in node.damaged
                ),
            )
            for node in response.nodes
        ]

    async def rebuild_countdowns(self, *, timeout: float | None = None) -> dict[int, float]:
        """Seconds until the controller rebuilds the replicas of each broker that is down.

        The value is 0 once that is due, and ``math.inf`` if ``replica.replacement.timeout.ms`` is
        -1. Brokers without replicas are left out.

        Raises:
            UnsupportedFeatureError: not a Pegel cluster, or one that is too old.
            BrokerError: the active controller does not respond.
        """
        return {
            one.node_id: math.inf if one.left_ms < 0 else one.left_ms / 1000
            for one in (await self._ask_about_nodes(timeout)).countdowns
        }

    async def describe_placement(self, *, timeout: float | None = None) -> PlacementDescription:
        """The limits within which the controller places replicas.

        Raises:
            UnsupportedFeatureError: not a Pegel cluster, or one that is too old.
            BrokerError: the active controller does not respond.
        """
        response = await self._ask_about_nodes(timeout, with_topics=True)
        return PlacementDescription(
            {node.node_id: node.replicas_max for node in response.nodes if node.replicas_max >= 0},
            frozenset(response.cordoned),
            frozenset(response.shrinkable_topics),
        )

    async def _ask_about_nodes(
        self, timeout: float | None, *, with_topics: bool = False
    ) -> DescribeNodesResponse:
        request, wait = DescribeNodesRequest(with_topics=with_topics), self._timeout(timeout)
        with only_in_pegel("these brokers do not report on their links and clocks"):
            response = await self._ask_broker(None, request, DescribeNodesResponse, wait)
        check_result(response, "nodes")
        return response

    async def topic_settings(
        self, key: str, topics: Sequence[str], *, timeout: float | None = None
    ) -> dict[str, str]:
        """Return one config of many topics; omit topics that do not exist or lack the config.

        Raises:
            BrokerError: for the first topic that fails for any other reason.
        """
        check_names("topics", topics)
        found: dict[str, str] = {}
        wait = self._timeout(timeout)
        for some in in_portions(topics, _TOPICS_AT_ONCE):
            request = DescribeConfigsRequest(
                resources=[
                    DescribeConfigsResource(
                        resource_type=ConfigResourceType.TOPIC,
                        resource_name=name,
                        configuration_keys=[key],
                    )
                    for name in some
                ]
            )
            response = await self._ask_broker(None, request, DescribeConfigsResponse, wait)
            for result in response.results:
                if result.error_code == ErrorCode.UNKNOWN_TOPIC_OR_PARTITION:
                    continue
                what = f"topic {result.resource_name!r}"
                check_result(result, what, needs="describe-configs", name=result.resource_name)
                for entry in result.configs:
                    if entry.value is not None:
                        found[result.resource_name] = entry.value
        return found


def _check_count(name: str, value: object) -> None:
    """Raise ValueError, as encoding the request would, but with the name of the argument."""
    if not isinstance(value, SupportsIndex):
        raise ValueError(
            f"{name} must be a whole number, not {type(value).__name__}: {value!r:.200}"
        )


def _of_topic(name: str, results: Sequence[R], *, needs: str) -> R:
    """The result for one topic in a response; raises its error."""
    for result in results:
        if result.name == name:
            if result.error_code:
                raise _topic_failed(name, result.error_code, result.error_message, needs=needs)
            return result
    raise left_out(f"topic {name!r}")


def _config_owner(resource: ConfigResource, name: str) -> tuple[ConfigResourceType, int | None]:
    """Return the resource type and the broker to ask, or None if any broker will do.

    Raises:
        TypeError, ValueError: there is no such resource.
    """
    kind = CONFIG_RESOURCES.get(resource)
    if kind is None:
        raise ValueError(
            f'resource must be "topic", "broker", "broker-logger" or "group", not {resource!r:.200}'
        )
    check_text("name", name)
    if kind not in {ConfigResourceType.BROKER, ConfigResourceType.BROKER_LOGGER} or not name:
        return kind, None
    try:
        return kind, int(name)
    except ValueError:
        raise ValueError(
            f'a broker must be "1", its id, or "" for all brokers, not {name!r}'
        ) from None


def _whose(kind: ConfigResourceType, name: str) -> str:
    what = kind.name.lower().replace("_", " ")
    return f"{what} {name!r}" if name else f"all {what}s"


def config_text(value: str | float | bool) -> str:
    """A config value as brokers write it."""
    if isinstance(value, bool):
        return "true" if value else "false"
    return str(value)


def _checked_text(key: str, value: str | float | bool) -> str:
    """As ``config_text``. Raises ValueError if a number for a retention seems to be in seconds."""
    whole = str(value).removesuffix(".0")
    if not isinstance(value, str) and is_retention_in_seconds(key, whole):
        raise ValueError(
            f"{key}={value} would delete records after {span(int(whole) / 1000)}: if you mean "
            f'seconds, pass {whole}000; if you mean milliseconds, pass the text "{whole}"'
        )
    return config_text(value)


def _source(number: int) -> ConfigSource:
    try:
        return ConfigSource(number)
    except ValueError:
        return ConfigSource.UNKNOWN


def _topic_failed(name: str, code: int, detail: str | None = None, *, needs: str) -> PegelError:
    if code == ErrorCode.UNKNOWN_TOPIC_OR_PARTITION:
        return TopicNotFoundError(
            f"there is no topic {name!r}; `pegel topics list` shows those that exist"
        )
    return broker_error(code, f"topic {name!r}", detail, needs=needs, name=name)


def _describe(topic: MetadataResponseTopic) -> TopicDescription:
    partitions = tuple(
        PartitionDescription(
            p.partition_index,
            p.leader_id,
            p.leader_epoch,
            tuple(p.replica_nodes),
            tuple(p.isr_nodes),
            tuple(p.offline_replicas),
            async_replicas=tuple(p.async_replicas),
        )
        for p in sorted(topic.partitions, key=lambda p: p.partition_index)
    )
    return TopicDescription(
        topic.name or "", topic.topic_id, topic.is_internal, partitions, tuple(topic.async_brokers)
    )
