"""The state of queues on one broker, and share groups as a kind of group."""

from __future__ import annotations

import math
from collections.abc import Mapping
from uuid import UUID

from pegel_addons.queues.broker.group.groups import ShareGroupMembers
from pegel_addons.queues.broker.group.options import ShareGroupOptions
from pegel_addons.queues.broker.leader.dead_letters import DeadLetterWriter
from pegel_addons.queues.broker.leader.groups import ShareGroups
from pegel_addons.queues.broker.leader.persister import Persister
from pegel_addons.queues.broker.state.shard import ShareStateShard
from pegel_broker.coordinator.group.addon_groups import ShardState
from pegel_broker.coordinator.group_settings import GroupSettings
from pegel_broker.coordinator.runtime.effects import Effects
from pegel_broker.coordinator.runtime.kinds import SHARE_STATES
from pegel_broker.handlers.context import Broker
from pegel_broker.handlers.services import BrokerService


class Queues(BrokerService):
    """A broker's two roles for share groups, besides coordinating their members.

    Attributes:
        groups: hands out the records of the partitions that this broker leads.
        states: the coordinator that stores the progress of groups in ``__share_group_state``.
    """

    def __init__(self, broker: Broker) -> None:
        self._coordinators = coordinators = broker.coordinators
        updates = broker.number_now("share.coordinator.snapshot.update.records.per.snapshot")
        self.states = coordinators.add(
            SHARE_STATES,
            lambda _partition: ShareStateShard(lambda: updates),
            # Whoever asks gives up by itself; what is in the log may still be committed.
            commit_timeout=math.inf,
            forget_topics=self._forget_topics,
        )
        self.groups = ShareGroups(
            broker.replicas,
            Persister(coordinators, broker.peers),
            DeadLetterWriter(
                broker.node_id,
                broker.static_configs,
                broker.replicas,
                broker.peers,
                broker.controllers.call,
            ),
            lambda group_id: coordinators.group_settings.of(group_id).own,
            corrections=broker.coordinators.corrections,
        )

    def _forget_topics(self, shard: ShareStateShard, deleted: Mapping[UUID, str] | None) -> Effects:
        return shard.forget_topics(
            lambda topic_id: topic_id in self._coordinators.image.topics_by_id, deleted
        )

    def on_disconnected(self, peer: str) -> None:
        self.groups.on_disconnected(peer)

    async def close(self) -> None:
        await self.groups.close()


def share_group_options(settings: GroupSettings, group_id: str) -> ShareGroupOptions:
    """The settings that apply to the members of this group now."""
    own = settings.of(group_id).own
    return ShareGroupOptions(
        session_timeout_ms=int(own["share.session.timeout.ms"]),  # type: ignore[arg-type]
        heartbeat_interval_ms=int(own["share.heartbeat.interval.ms"]),  # type: ignore[arg-type]
        max_size=settings.number("group.share.max.size"),
    )


def new_share_groups(settings: GroupSettings, shard: ShardState) -> ShareGroupMembers:
    """The share groups of one partition of ``__consumer_offsets``."""
    return ShareGroupMembers(shard, lambda group_id: share_group_options(settings, group_id))
