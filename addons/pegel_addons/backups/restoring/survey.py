"""Asks a cluster what a restore has to know beforehand. Changes nothing."""

from __future__ import annotations

from collections.abc import Collection, Sequence

from pegel.admin.types import ConfigResourceType, GroupDescription
from pegel.client import AsyncClient
from pegel.cluster.list_offsets import LATEST, list_offsets
from pegel.errors import AuthorizationError, BrokerError, PegelError, broker_error
from pegel.protocol.errors import ErrorCode
from pegel.protocol.messages.create_topics import (
    CreatableTopic,
    CreateTopicsRequest,
    CreateTopicsResponse,
)
from pegel.protocol.messages.incremental_alter_configs import (
    AlterableConfig,
    AlterConfigsResource,
    IncrementalAlterConfigsRequest,
    IncrementalAlterConfigsResponse,
)
from pegel.queues.offsets import share_positions
from pegel.types import TopicPartition
from pegel_addons.backups.creating import snapshot
from pegel_addons.backups.restoring.plan import (
    ExistingGroup,
    ExistingTopic,
    Plan,
    Survey,
    TopicPlan,
)
from pegel_addons.backups.shared_state import is_offered, values_of
from pegel_addons.backups.storage.format import Moment
from pegel_tools.balance.execution import cordoned_brokers
from pegel_tools.copying.asking import each
from pegel_tools.copying.settings import FENCING_LOCK, difference

_TOPIC = ConfigResourceType.TOPIC
_DELETE = 1  # the operation that resets a setting


async def survey_cluster(
    client: AsyncClient,
    moment: Moment,
    names: Sequence[str],
    *,
    same_offsets: bool,
    is_whole: bool,
    timeout: float,
) -> Survey:
    """What the cluster has of the topics with these names, and of the groups that use them."""
    cluster = await client.admin.describe_cluster(timeout=timeout)
    topics = await _topics(client, set(names), timeout)
    new = next((name for name in names if name not in topics), None)
    defaults = {} if new is None else await _defaults(client, new, timeout)
    has_locks = same_offsets and await is_offered(client, timeout)
    wanted = set(names)
    groups = [
        group
        for group, offsets in (*moment.groups.items(), *moment.share_groups.items())
        if any(offset.topic in wanted for offset in offsets)
    ]
    values = await values_of(client, timeout) if is_whole and moment.shared_state else ()
    return Survey(
        len(cluster.brokers) - len(await cordoned_brokers(client.admin, timeout)),
        same_offsets,
        can_fence=has_locks and bool(names) and await _may_alter(client, names[0], timeout),
        defaults=defaults,
        topics=topics,
        groups=await _groups(client, groups, timeout),
        values={one.key: one.value for one in values},
    )


async def _topics(
    client: AsyncClient, names: Collection[str], timeout: float
) -> dict[str, ExistingTopic]:
    topics = {t.description.name: t for t in await snapshot.topics_of(client, timeout, names)}
    partitions = {
        name: [TopicPartition(name, p.partition) for p in topic.description.partitions]
        for name, topic in topics.items()
    }
    wanted = {tp: LATEST for of_topic in partitions.values() for tp in of_topic}
    ends = await list_offsets(client._cluster, wanted, timeout=timeout)
    return {
        name: ExistingTopic(
            topic.description.replication,
            topic.settings,
            tuple(ends[tp].offset for tp in partitions[name]),
        )
        for name, topic in topics.items()
    }


async def _defaults(client: AsyncClient, name: str, timeout: float) -> dict[str, str]:
    """The settings that this topic would get (KIP-525); none if the brokers do not tell."""
    request = CreateTopicsRequest(
        topics=[CreatableTopic(name=name, num_partitions=1, replication_factor=1)],
        timeout_ms=int(timeout * 1000),
        validate_only=True,
    )
    response = await client.admin._ask_controller(request, CreateTopicsResponse, timeout=timeout)
    configs = (config for topic in response.topics for config in topic.configs or ())
    return {config.name: config.value for config in configs if config.value is not None}


async def _may_alter(client: AsyncClient, name: str, timeout: float) -> bool:
    """Whether this user could open a topic again; brokers check that before its existence.

    ``Admin.alter_config`` would wait seconds for a missing topic to appear.
    """
    unlock = AlterableConfig(name=FENCING_LOCK, config_operation=_DELETE, value=None)
    topic = AlterConfigsResource(resource_type=_TOPIC, resource_name=name, configs=[unlock])
    response = await client.admin._ask_controller(
        IncrementalAlterConfigsRequest(resources=[topic], validate_only=True),
        IncrementalAlterConfigsResponse,
        timeout=timeout,
    )
    for result in response.responses:
        if result.error_code:
            error = broker_error(result.error_code, f"topic {name!r}", result.error_message or None)
            if not _is_refusal(error):
                raise error
            return not isinstance(error, AuthorizationError)
    return True


async def _groups(
    client: AsyncClient, names: Sequence[str], timeout: float
) -> dict[str, ExistingGroup]:
    async def look(group: GroupDescription) -> ExistingGroup:
        is_share = group.type == "share"
        placed: Collection[TopicPartition]
        if is_share:
            placed = await share_positions(client._cluster, group.group, timeout)
        else:
            placed = await client.admin.group_offsets(group.group, missing_ok=True, timeout=timeout)
        return ExistingGroup(len(group.members), is_share, frozenset(placed))

    described = await client.admin.describe_groups(names, timeout=timeout)
    return dict(zip(described, await each(described.values(), look), strict=True))


async def refusals_of_brokers(client: AsyncClient, plan: Plan, timeout: float) -> list[str]:
    """What the brokers have against these topics: names, settings, or the rights of this user."""
    admin = client.admin

    async def ask(topic: TopicPlan) -> str:
        try:
            for settings in topic.settings, topic.meanwhile:
                if topic.existing is None:
                    await admin.create_topic(
                        topic.name,
                        partitions=len(topic.checked.partitions),
                        replication=topic.replication,
                        config=settings,
                        validate_only=True,
                        timeout=timeout,
                    )
                elif changes := difference(topic.existing.settings.own, settings):
                    await admin.alter_config(
                        _TOPIC, topic.name, changes, validate_only=True, timeout=timeout
                    )
        except PegelError as error:
            if not _is_refusal(error):
                raise
            if error.code is ErrorCode.INVALID_CONFIG:
                return f"{error} (--set and --unset change the settings of restored topics)"
            return str(error)
        return ""

    return [refusal for refusal in await each(plan.topics, ask) if refusal]


def _is_refusal(error: PegelError) -> bool:
    """Whether brokers have answered, and would answer the same again."""
    is_unknown = error.code is ErrorCode.UNKNOWN_TOPIC_OR_PARTITION
    return is_unknown or (isinstance(error, BrokerError) and not error.retriable)
