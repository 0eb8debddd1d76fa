"""What share groups need of the brokers that lead partitions: sessions and share partitions."""

from __future__ import annotations

import asyncio
from collections import Counter
from collections.abc import Callable, Iterable, Mapping, Sequence
from dataclasses import replace
from functools import partial
from typing import NamedTuple

from pegel.protocol.errors import ErrorCode
from pegel.runtime.scheduling.steps import ELEMENTS_PER_TURN, Steps
from pegel_addons.queues.broker.feature import dead_letters_offered
from pegel_addons.queues.broker.leader.batch_cache import CacheMemory
from pegel_addons.queues.broker.leader.dead_letters import DeadLetterWriter
from pegel_addons.queues.broker.leader.fetch import Delivery, ShareFetch
from pegel_addons.queues.broker.leader.leader import ShareLeader
from pegel_addons.queues.broker.leader.options import ShareOptions
from pegel_addons.queues.broker.leader.partition import (
    AcknowledgeError,
    Acknowledgement,
    Failures,
    HeldRecords,
    ShareCounters,
    ShareLimits,
)
from pegel_addons.queues.broker.leader.persister import Persister
from pegel_addons.queues.broker.leader.sessions import ClosedSession, Owner, Place, ShareSessions
from pegel_addons.queues.broker.state.records import SharePartitionKey
from pegel_broker.coordinator.lost_ends.corrections import Corrections
from pegel_broker.replication.manager import ReplicaManager
from pegel_broker.replication.partition.partition import Leader
from pegel_broker.replication.partition.replica import LocalReplica
from pegel_broker.replication.partition.standing import REFUSE
from pegel_controller.config import Value

# Groups whose settings are kept in the form that leaders need.
_OPTIONS_MAX = 1_000
# The weight of a partition in a fetch's ``Steps``. The partition's state may have to be loaded.
_ELEMENTS_PER_PARTITION = 20
# The partitions of an ended session that are released in one turn of the event loop.
RELEASED_PER_TURN = 200
# Share partitions without members of which it is known what has failed.
_FAILURES_MAX = 1_000
_NOTHING = 0, Failures()


class PartitionProgress(NamedTuple):
    """What the members of a group do in one partition.

    ``in_flight`` records were delivered and are not complete; ``limits`` has how many may be.

    Attributes:
        held: what each member works on.
        acquired_at: when a member last got a record, in seconds; None: not since this broker leads.
        most_failed: the record in flight that was delivered in vain most often, and how often.
        held_back: records that members get only once a transaction has ended.
        archiving: records that wait for their dead letters; ``archiving_problem``: why, or "".
        retrying: held records that have failed, and wait for another attempt.
        failed_in_a_row: attempts that have failed since a record was last accepted.
    """

    limits: ShareLimits
    failures: Failures
    held_back: int
    in_flight: int = 0
    held: Mapping[str, HeldRecords] = {}
    acquired_at: float | None = None
    most_failed: tuple[int, int] = (-1, 0)
    archiving: int = 0
    archiving_problem: str = ""
    retrying: int = 0
    failed_in_a_row: int = 0


class ShareGroups:
    """The share sessions and share partitions of one broker.

    ``configs(group_id)`` returns the current values of the group's configs.
    """

    def __init__(
        self,
        replicas: ReplicaManager,
        persister: Persister,
        dead_letters: DeadLetterWriter,
        configs: Callable[[str], Mapping[str, Value]],
        corrections: Corrections,
    ) -> None:
        self.sessions = ShareSessions()
        self._unreleased: dict[Owner, tuple[Place, ...]] = {}
        self.counters = ShareCounters()
        self._replicas = replicas
        self.persister = persister
        self._dead_letters = dead_letters
        self._configs = configs
        self._corrections = corrections
        self._memory = CacheMemory()
        # By group: the values of its configs, whether there are dead letters, and what follows.
        self._options: dict[str, tuple[Mapping[str, Value], bool, ShareOptions]] = {}
        self._leaders: dict[SharePartitionKey, ShareLeader] = {}
        # Of leaders that are gone, because nobody needed them or they were not leaders any more;
        # with the epoch of the state in which it counts.
        self._failures: dict[SharePartitionKey, tuple[int, Failures]] = {}
        # By group: where its members say that they write dead letters.
        self._members_letter_topics: dict[str, str] = {}
        # The groups whose members have asked for committed records, the latest last.
        self._read_committed: dict[str, None] = {}

    def options(self, group_id: str) -> ShareOptions:
        configs, offered = self._configs(group_id), dead_letters_offered(self._replicas.image)
        known = self._options.get(group_id)
        if known is None or known[0] is not configs or known[1] != offered:
            if len(self._options) >= _OPTIONS_MAX:
                self._options.clear()
            options = ShareOptions.of(configs, dead_letters_offered=offered)
            if group_id in self._read_committed:
                options = replace(options, read_committed=True)
            known = self._options[group_id] = configs, offered, options
        return known[2]

    def in_flight(self) -> Counter[str]:
        """Records that were delivered and are not complete, by group."""
        found: Counter[str] = Counter()
        for leader in self.leaders():
            if leader.core is not None:
                found[leader.key.group_id] += leader.core.in_flight
        return found

    def retrying(self) -> Counter[str]:
        """Records that have failed and wait in a member for another attempt, by group."""
        found: Counter[str] = Counter()
        for leader in self.leaders():
            if (core := leader.core) is not None:
                found[leader.key.group_id] += core.retrying
        return found

    def on_members_letter_topic(self, group_id: str, topic: str) -> None:
        """A member writes the group's dead letters to this topic; tools point there."""
        known = self._members_letter_topics
        if topic in self._replicas.image.topics_by_name:
            known.pop(group_id, None)
            known[group_id] = topic
            if len(known) > _OPTIONS_MAX:
                del known[next(iter(known))]

    def on_members_isolation(self, group_id: str, *, read_committed: bool) -> None:
        """A member asks for committed records, or leaves that to the group's settings again."""
        known = self._read_committed
        if (group_id in known) != read_committed:
            self._options.pop(group_id, None)
        known.pop(group_id, None)
        if read_committed:
            known[group_id] = None
            if len(known) > _OPTIONS_MAX:
                del known[next(iter(known))]

    def members_letter_topic(self, group_id: str) -> str:
        return self._members_letter_topics.get(group_id, "")

    def archiving(self) -> int:
        """Records that wait for their dead letters."""
        return sum(core.archiving for leader in self.leaders() if (core := leader.core) is not None)

    def progress(self, key: SharePartitionKey) -> PartitionProgress:
        leader = self._leaders.get(key)
        core = None if leader is None else leader.core
        found = PartitionProgress(
            self.options(key.group_id).limits, self._failures_in(key, leader), self._held_back(key)
        )
        if leader is None or core is None:
            return found
        return found._replace(
            in_flight=core.in_flight,
            held=core.held(),
            acquired_at=core.acquired_at,
            most_failed=core.most_failed(),
            archiving=core.archiving,
            archiving_problem=leader.archiver.problem,
            retrying=core.retrying,
            failed_in_a_row=core.failed_in_a_row,
        )

    def _held_back(self, key: SharePartitionKey) -> int:
        replica = self._replica(key)
        if isinstance(replica, ErrorCode) or not self.options(key.group_id).read_committed:
            return 0
        limit = replica.core.high_watermark
        return limit - replica.log.last_stable_offset(limit)

    def _failures_in(self, key: SharePartitionKey, leader: ShareLeader | None) -> Failures:
        """Since the group was last made to begin elsewhere."""
        epoch, before = self._failures.get(key, _NOTHING)
        if leader is None or leader.core is None:
            return before
        if leader.is_first or leader.state_epoch != epoch:
            before = Failures()
        return before.plus(leader.core.failures)

    async def check_failures(self, key: SharePartitionKey) -> None:
        """Forget what has failed if the group has been made to begin elsewhere since then."""
        leader = self._leaders.get(key)
        if self._failures_in(key, leader) == Failures():
            return
        is_start_stored = leader is None or leader.is_start_stored
        found = await self.persister.summary(key)
        if found.error or leader is not self._leaders.get(key):
            return
        if leader is None:
            epoch, _ = self._failures.get(key, _NOTHING)  # another request may have forgotten it
        elif leader.core is None:  # it reads the state
            return
        else:
            epoch = leader.state_epoch
        if (found.start < 0 and is_start_stored) or found.state_epoch != epoch:
            if leader is not None:
                leader.core = None
                leader.end(ErrorCode.NOT_LEADER_OR_FOLLOWER)
            self._failures.pop(key, None)

    def leaders(self) -> list[ShareLeader]:
        """An atomic snapshot, for readers on other threads."""
        return list(self._leaders.values())

    def fetch(
        self,
        group_id: str,
        member: str,
        places: Iterable[Place],
        *,
        max_records: int,
        max_bytes: int,
        max_wait: float,
        whole: bool,
        waiting_from: int = 0,
    ) -> Steps[tuple[asyncio.Future[dict[SharePartitionKey, Delivery]], dict[Place, ErrorCode]]]:
        """Records for a member, as soon as there are any, and why some partitions have none."""
        fetch = ShareFetch(
            self._replicas.purgatory,
            self._replicas.clock.monotonic() + max_wait,
            member,
            max_records=max_records,
            max_bytes=max_bytes,
            whole=whole,
            waiting_from=waiting_from,
        )
        errors, session = {}, self.sessions.get((group_id, member))
        try:
            # Releasing an earlier session later would take this session's records away.
            while self._release_some((group_id, member)):
                yield ELEMENTS_PER_TURN
            for place in places:
                if self.sessions.get((group_id, member)) is not session:
                    break  # The session has ended, and nothing would release further partitions.
                if error := self._join(fetch, SharePartitionKey(group_id, *place)):
                    errors[place] = error
                yield _ELEMENTS_PER_PARTITION
        except GeneratorExit:  # The client has disconnected.
            fetch.finish()
            raise
        if errors:  # the member should learn of them now
            fetch.deadline = 0.0
        fetch.started()
        return fetch.future, errors

    def _join(self, fetch: ShareFetch, key: SharePartitionKey) -> ErrorCode:
        # Also if the fetch is full: a new group begins where the partition ends now.
        leader = self._leader(key)
        if isinstance(leader, ShareLeader) and leader.may_be_outdated(fetch.member):
            leader = self._read_again(leader)
        if isinstance(leader, ErrorCode):
            return leader
        leader.members.add(fetch.member)
        if fetch.takes_more:
            leader.fetch(fetch)
        return ErrorCode.NONE

    def acknowledge(
        self, key: SharePartitionKey, member: str, acknowledgements: Sequence[Acknowledgement]
    ) -> asyncio.Future[ErrorCode]:
        """The future completes when the next leader will know it.

        Raises:
            AcknowledgeError: it is refused, and nothing has changed.
        """
        leader = self._leader(key)
        if isinstance(leader, ErrorCode):
            raise AcknowledgeError(leader, leader.message)
        return leader.acknowledge(member, acknowledgements)

    def _leader(self, key: SharePartitionKey) -> ShareLeader | ErrorCode:
        known = self._leaders.get(key)
        if known is not None:
            if known.is_current:
                return known
            known.end(ErrorCode.NOT_LEADER_OR_FOLLOWER)
        replica = self._replica(key)
        if isinstance(replica, ErrorCode):
            return replica
        leader = self._leaders[key] = ShareLeader(
            key=key,
            replica=replica,
            replicas=self._replicas,
            persister=self.persister,
            dead_letters=self._dead_letters,
            options=partial(self.options, key.group_id),
            counters=self.counters,
            corrections=self._corrections,
            memory=self._memory,
            on_gone=lambda: self._forget(key),
        )
        return leader

    def _read_again(self, leader: ShareLeader) -> ShareLeader | ErrorCode:
        """For the same members, or each of them would be new to the next leader."""
        leader.end(ErrorCode.NOT_LEADER_OR_FOLLOWER)
        found = self._leader(leader.key)
        if isinstance(found, ShareLeader):
            found.members |= leader.members
        return found

    def _forget(self, key: SharePartitionKey) -> None:
        leader = self._leaders.pop(key, None)
        if leader is None or leader.core is None:
            return
        failures = self._failures_in(key, leader)
        self._failures.pop(key, None)
        if failures != Failures():
            if len(self._failures) >= _FAILURES_MAX:
                del self._failures[next(iter(self._failures))]
            self._failures[key] = leader.state_epoch, failures

    def _replica(self, key: SharePartitionKey) -> LocalReplica | ErrorCode:
        topic = self._replicas.image.topics_by_id.get(key.topic_id)
        if topic is None:
            return ErrorCode.UNKNOWN_TOPIC_ID
        replica = self._replicas.replica(topic.name, key.partition)
        if replica is None:
            return self._replicas.missing_replica_error(topic.name, key.partition)
        if replica.log.offline is not None:
            return ErrorCode.KAFKA_STORAGE_ERROR
        if (
            not isinstance(replica.core.state, Leader)
            or self._replicas.standing(replica).at_end is REFUSE
        ):
            return ErrorCode.NOT_LEADER_OR_FOLLOWER
        return replica

    # -- the end of sessions

    def release(self, ended: ClosedSession) -> None:
        """What the member holds is available to others."""
        owner, places = ended
        self._unreleased[owner] = self._unreleased.get(owner, ()) + places
        self._keep_releasing(owner)

    def _keep_releasing(self, owner: Owner) -> None:
        if self._release_some(owner):
            self._replicas.purgatory.loop.call_soon(self._keep_releasing, owner)

    def _release_some(self, owner: Owner) -> bool:
        """Release partitions of the member's ended sessions; return whether more are left."""
        (group_id, member), places = owner, self._unreleased.pop(owner, ())
        for place in places[:RELEASED_PER_TURN]:
            leader = self._leaders.get(SharePartitionKey(group_id, *place))
            if leader is not None:
                leader.release(member)
        if rest := places[RELEASED_PER_TURN:]:
            self._unreleased[owner] = rest
        return bool(rest)

    def on_disconnected(self, peer: str) -> None:
        for ended in self.sessions.on_disconnected(peer):
            self.release(ended)

    async def close(self) -> None:
        for leader in list(self._leaders.values()):
            leader.end(ErrorCode.NOT_LEADER_OR_FOLLOWER)
        await self.persister.close()
