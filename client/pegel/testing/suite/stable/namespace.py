"""Everything under the prefix of the kept clients, which one fixture after another takes over."""

from __future__ import annotations

import dataclasses
import itertools
from collections.abc import Callable
from typing import Any

from pegel.admin.types import ConfigResourceType, TopicDescription
from pegel.client import AsyncClient
from pegel.errors import PegelError
from pegel.protocol.api_keys import ApiKey
from pegel.protocol.errors import ErrorCode
from pegel.testing.suite.messages.clients import Member, Peer
from pegel.testing.suite.messages.names import Names
from pegel.testing.suite.messages.origins import Origins
from pegel.testing.suite.messages.state_names import FENCING_LOCK
from pegel.testing.suite.proxy.logins import delete_users
from pegel.testing.suite.proxy.proxy import Proxy
from pegel.testing.suite.stable.groups import Groups
from pegel.testing.suite.stable.topics import Shape, Topics
from pegel.testing.suite.state.contents import own_transactions, replicated, transactions_ended
from pegel.testing.suite.state.leaders import newest_epochs
from pegel.testing.suite.state.snapshots import State, put_back, take
from pegel.testing.suite.state.values import delete_values
from pegel.types import TopicPartition


class Namespace:
    """Begins with the data of ``proxy``, and is a proxy's ``Keeper``. Methods raise PegelError.

    Args:
        on_partitions: called with each topic that is new, or has another number of partitions.
        warn: shows a warning to the author of the tests.
    """

    def __init__(
        self,
        client: AsyncClient,
        proxy: Proxy,
        on_partitions: Callable[[str], None],
        warn: Callable[[str], None],
    ) -> None:
        self.names = Names(proxy.names.prefix)
        self.clients = proxy.clients
        self.topics = Topics(client, self.names.prefix, proxy.clients, proxy.origins, warn)
        self.is_in_test = False
        self.to_rebalance: set[Member] = set()  # with their next heartbeat
        self._groups = Groups(client, self.names.prefix, proxy.clients, proxy.origins)
        self._client = client
        self._on_partitions = on_partitions
        self._warn = warn
        self._counts: dict[str, int] = {}  # of each topic's partitions
        self._created: set[str] = set()  # through the stable address
        self._claims: dict[tuple[Peer, str], TopicDescription | PegelError] = {}
        self._written: dict[TopicPartition, int] = {}

    def is_needed(self) -> bool:
        """Whether the next fixture has to continue here, instead of under a new prefix."""
        return bool(self.topics.of_application) or any(p.is_lasting for p in self.clients.peers)

    async def adopt_topics(self) -> None:
        """Keep the topics that the application has created before the fixture that now begins."""
        while self._created:
            await self.topics.adopt(self._created.pop())

    async def clear(self) -> None:
        """Remove all that a fixture has left, as an operator could while the kept clients run."""
        client, names = self._client, self.names
        self.clients.carry_over()
        for transactional_id in await own_transactions(client, names, ["Ongoing"]):
            await client.admin.abort_transaction(transactional_id)
        await transactions_ended(client, names)
        written, self._written = self._written, {}
        if written:
            places = await newest_epochs(client, {place.topic for place in written})
            await replicated(client, places, written)
        await self._groups.clear(after_test=self.is_in_test)
        await self.topics.clear(self._counts)
        await delete_values(client, names)
        await delete_users(client, names)
        self._counts = {t: count for t, count in self._counts.items() if t in self.topics.unclaimed}
        self._created.clear()

    async def take(self) -> State:
        """Return the fixture's state, without the empty topics that it has only inherited."""
        state = await take(self._client, self.names)
        topics = {
            name: topic
            for name, topic in state.topics.items()
            if name not in self.topics.unclaimed or any(part.values for part in topic.partitions)
        }
        offsets = {
            group: {place: offset for place, offset in at.items() if place[0] in topics}
            for group, at in state.offsets.items()
        }
        return dataclasses.replace(state, topics=topics, offsets=offsets)

    async def fill(self, state: State) -> None:
        """Append a state's records to the cleared topics, and move the groups to its offsets."""
        for name, topic in state.topics.items():
            config = {key: value for key, value in topic.config.items() if key != FENCING_LOCK}
            await self.topics.claim(name, Shape(len(topic.partitions), topic.replication, config))
        kept = {member.group for member in self.clients.members}
        offsets = {
            group: {place: self.topics.origins.get(place, 0) + n for place, n in at.items()}
            for group, at in state.offsets.items()
            if group not in kept or any(at.values())
        }
        async with self._groups.closed(offsets):
            await put_back(self._client, self.names, dataclasses.replace(state, offsets=offsets))
        for name, topic in state.topics.items():
            self.on_topic(name, len(topic.partitions))

    def on_topic(self, topic: str, partitions: int) -> None:
        if partitions and self._counts.get(topic) != partitions:
            self._counts[topic] = partitions
            self._on_partitions(topic)

    def origins_of(self, peer: Peer) -> Origins:
        return self.topics.readers_origins.get(peer.identity, self.topics.origins)

    def port_set_for(self, client_id: str) -> int:
        """Send a new client to other ports than the kept consumers that have the same id."""
        back = {number or 0 for name, number in self.clients.expected_back() if name == client_id}
        if len(back) > 1:
            self._warn(
                f"consumers from several tests have the client.id {client_id!r}, and may get each "
                "other's offsets when they reconnect: close them, or give each its own client.id"
            )
        free = (n for n in itertools.count() if (client_id, n) not in self.topics.readers_origins)
        return max(back, default=next(free))

    async def admit(self, peer: Peer, member: Member | None, request: Any) -> bool:
        if member is not None:
            return await self._groups.admit(member)
        if request.api_key == ApiKey.CREATE_TOPICS and not request.validate_only:
            await self._claim(peer, request)
        return True

    def on_response(self, peer: Peer, member: Member | None, request: Any, response: Any) -> None:
        match response.api_key:
            case ApiKey.PRODUCE:
                for topic in response.responses:
                    self._on_written(self.clients.name_of(topic), topic.partition_responses)
            case ApiKey.FETCH:
                self.topics.on_fetched(peer, request, response)
            case ApiKey.LIST_OFFSETS:
                self.topics.reset_to_origins(peer, response)
            case ApiKey.METADATA:
                hidden = () if request.topics else self.topics.hidden_from(peer)
                response.topics = [one for one in response.topics if one.name not in hidden]
                for topic in response.topics:
                    self.on_topic(topic.name, len(topic.partitions))
            case ApiKey.HEARTBEAT if member in self.to_rebalance:
                self.to_rebalance -= {member}
                response.error_code = response.error_code or ErrorCode.REBALANCE_IN_PROGRESS
            case ApiKey.OFFSET_FETCH:
                self._groups.start_at_origins(request, response, is_in_test=self.is_in_test)
            case ApiKey.OFFSET_COMMIT | ApiKey.TXN_OFFSET_COMMIT if member is not None:
                self._groups.on_commit(member, request)
            case ApiKey.CREATE_TOPICS if not request.validate_only:
                for topic in response.topics:
                    self._on_created(peer, topic)
            case ApiKey.DELETE_TOPICS:
                for topic in response.responses:
                    if not topic.error_code:
                        self._on_deleted(topic.name)
            case ApiKey.ALTER_CONFIGS | ApiKey.INCREMENTAL_ALTER_CONFIGS:
                for one in response.responses:
                    if one.resource_type == ConfigResourceType.TOPIC:
                        self.topics.unclaimed.discard(one.resource_name)
                    elif not one.error_code:
                        self._groups.configured.add(one.resource_name)

    def _on_written(self, topic: str, results: Any) -> None:
        if not self.is_in_test:
            self._warn(
                f"records for {topic!r} were written while no kafka fixture was active, so no test "
                "sees them: let the test or fixture that writes them use kafka or module_kafka"
            )
        for one in results:
            place = TopicPartition(self.names.prefix + topic, one.index)
            self._written[place] = one.base_offset + 1

    def _on_deleted(self, topic: str) -> None:
        self.topics.on_deleted(topic)
        if not self.is_in_test:
            self.topics.of_application.pop(topic, None)

    async def _claim(self, peer: Peer, request: Any) -> None:
        for topic in request.topics:
            name = self.names.stripped(topic.name)
            config = {one.name: one.value for one in topic.configs}
            count = len(topic.assignments) or topic.num_partitions
            try:
                if await self.topics.claim(name, Shape(count, topic.replication_factor, config)):
                    self._claims[peer, name] = await self._client.admin.describe_topic(topic.name)
            except PegelError as error:
                self._claims[peer, name] = error

    def _on_created(self, peer: Peer, result: Any) -> None:
        """Replace the broker's "exists already" with the outcome of the claim."""
        outcome = self._claims.pop((peer, result.name), None)
        if isinstance(outcome, PegelError):
            result.error_code = outcome.code or ErrorCode.REQUEST_TIMED_OUT
            result.error_message = str(outcome).replace(self.names.prefix, "")
        elif outcome is not None:
            result.error_code, result.error_message = ErrorCode.NONE, None
            result.topic_id, result.num_partitions = outcome.topic_id, len(outcome.partitions)
            result.replication_factor = outcome.replication
        if not result.error_code:
            self.on_topic(result.name, result.num_partitions)
            if peer.is_lasting:
                self._created.add(result.name)
