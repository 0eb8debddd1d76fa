"""AlterPartition, ElectLeaders, preferred leader balancing, and replicas whose log failed."""

from collections.abc import Mapping, Sequence, Set
from dataclasses import replace
from itertools import chain, repeat

from pegel.monitoring.reasons import Reason
from pegel.protocol.errors import ErrorCode
from pegel_controller.config import topic_value
from pegel_controller.control import reassignment
from pegel_controller.control.configs import UNCLEAN
from pegel_controller.control.handover import Handovers
from pegel_controller.control.partitions import (
    DETAIL_LENGTH_MAX,
    change_to,
    needed_in_sync,
    next_partition,
)
from pegel_controller.control.proposed_state import PartitionKey, ProposedState
from pegel_controller.control.recovery import Recoveries
from pegel_controller.control.successors import NO_HANDICAPS, Handicaps, Replica
from pegel_controller.metadata.image import (
    NO_LEADER,
    BrokerState,
    MetadataImage,
    PartitionState,
)
from pegel_controller.metadata.records import (
    BrokerOfflineDirsRecord,
    ConfigRecord,
    PartitionChangeRecord,
    Record,
)
from pegel_controller.metadata.replication_defaults import MIN_ISR
from pegel_controller.rpc import messages as m

# A broker's explanation of why a replica failed is cut off after this many characters.
FAILURE_LENGTH_MAX = 500


def alter_partitions(
    proposed: ProposedState, request: m.AlterPartitionRequest, handovers: Handovers
) -> tuple[list[Record], list[m.AlterPartitionResult]]:
    """Apply the accepted ISR changes to the proposed state, and return one result per item."""
    records: list[Record] = []
    results = []
    topics, brokers = proposed.image.topics_by_id, proposed.image.brokers
    for item in request.partitions:
        key = (item.topic_id, item.partition)
        old = proposed.find(key)
        if old is None:
            code = (
                ErrorCode.UNKNOWN_TOPIC_OR_PARTITION
                if item.topic_id in topics
                else ErrorCode.UNKNOWN_TOPIC_ID
            )
            results.append(m.AlterPartitionResult(item.topic_id, item.partition, code))
            continue
        error = _check(brokers, request.broker_id, item, old)
        if error:
            results.append(m.AlterPartitionResult(item.topic_id, item.partition, error))
            continue
        wanted = {member.broker_id for member in item.new_isr}
        isr = tuple(x for x in old.replicas if x in wanted)
        min_isr, unclean = proposed.policy(item.topic_id)
        change = next_partition(
            *key,
            old,
            isr,
            proposed.eligible_for(key),
            min_isr=min_isr,
            unclean=unclean,
            reason=_why_altered(old, isr, item.async_replicas),
            recovery_state=item.leader_recovery_state,
            async_replicas=item.async_replicas,
        )
        if change is not None:
            if item.detail:
                change = replace(change, detail=item.detail[:DETAIL_LENGTH_MAX])
            proposed.apply([change])
            records += [change, *reassignment.advance(proposed, handovers, key)]
        new = proposed.partition(key)
        error = 0 if new.leader == request.broker_id else ErrorCode.NEW_LEADER_ELECTED
        results.append(
            m.AlterPartitionResult(
                topic_id=item.topic_id,
                partition=item.partition,
                error=error,
                leader=new.leader,
                leader_epoch=new.leader_epoch,
                isr=new.isr,
                leader_recovery_state=new.leader_recovery_state,
                partition_epoch=new.partition_epoch,
                async_replicas=new.async_replicas,
            )
        )
    return records, results


def _why_altered(
    old: PartitionState, isr: tuple[int, ...], async_replicas: tuple[int, ...]
) -> Reason:
    before, after = set(old.keeping_up), {*isr, *async_replicas}
    if before == after and isr != old.isr:
        return Reason.STEPPED_BACK if set(isr) <= set(old.isr) else Reason.STEPPED_IN
    return Reason.TOO_SLOW if len(after) < len(before) else Reason.CAUGHT_UP


def _check(
    brokers: Mapping[int, BrokerState],
    broker_id: int,
    item: m.AlterPartitionItem,
    old: PartitionState,
) -> int:
    """Validate one AlterPartition item, and return an error code or 0.

    The checks run in Kafka's order. Members of the new ISR must be eligible (KIP-841) and must not
    have a stale broker epoch (KIP-903).
    """
    if item.leader_epoch > old.leader_epoch or item.partition_epoch > old.partition_epoch:
        return ErrorCode.NOT_CONTROLLER
    if item.leader_epoch < old.leader_epoch:
        return ErrorCode.FENCED_LEADER_EPOCH
    if broker_id != old.leader:
        return ErrorCode.INVALID_REQUEST
    if item.partition_epoch < old.partition_epoch:
        return ErrorCode.INVALID_UPDATE_VERSION
    members = [member.broker_id for member in item.new_isr]
    if broker_id not in members or len(set(members)) != len(members):
        return ErrorCode.INVALID_REQUEST
    if not set(members) <= set(old.replicas) or item.leader_recovery_state not in (0, 1):
        return ErrorCode.INVALID_REQUEST
    if item.leader_recovery_state == 1 and (len(members) > 1 or old.leader_recovery_state == 0):
        return ErrorCode.INVALID_REQUEST
    for member in item.new_isr:
        broker = brokers.get(member.broker_id)
        if broker is None or not broker.eligible_for((item.topic_id, item.partition)):
            return ErrorCode.INELIGIBLE_REPLICA
        if member.broker_epoch not in (-1, broker.broker_epoch):
            return ErrorCode.INELIGIBLE_REPLICA
    return 0


def elect_leaders(
    proposed: ProposedState,
    request: m.ElectLeadersRequest,
    handovers: Handovers,
    recoveries: Recoveries,
) -> tuple[list[Record], m.ElectLeadersResponse]:
    """Hold preferred (0) or unclean (1) elections.

    As in Kafka, a request for all partitions gets results only for the partitions that changed.

    If a partition has a live leader, that leader is first asked to hand over the partition, and the
    response lists the partition in its field ``awaited``. An unclean election is held at once,
    based on the log end offsets that the replicas have reported so far.
    """
    if request.election_type not in (0, 1):
        wrong, message = ErrorCode.INVALID_REQUEST, f"Unknown election type {request.election_type}"
        refused = [m.ElectLeaderResult(*p, wrong, message) for p in request.partitions or ()]
        return [], m.ElectLeadersResponse(tuple(refused), wrong, message)
    every, topics = request.partitions is None, proposed.image.topics_by_name
    wanted = tuple(dict.fromkeys(request.partitions or ()))
    if every:
        wanted = tuple(
            (name, n)
            for name, topic in sorted(topics.items())
            for n in range(len(topic.partitions))
        )
    records: list[Record] = []
    results = []
    awaited: list[tuple[str, int]] = []
    for name, number in wanted:
        topic = topics.get(name)
        old = None if topic is None else proposed.find((topic.topic_id, number))
        if topic is None or old is None:
            missing = ErrorCode.UNKNOWN_TOPIC_OR_PARTITION
            message = f"There is no partition {name}-{number}"
            results.append(m.ElectLeaderResult(name, number, missing, message))
            continue
        key = (topic.topic_id, number)
        change, code, why = _elect_one(proposed, key, old, request.election_type, recoveries)
        if change is not None:
            if old.leader == NO_LEADER:
                proposed.apply([change])
                records.append(change)
            else:
                handovers.ask(key, old.leader_epoch)
                awaited.append((name, number))
        if not (every and code == ErrorCode.ELECTION_NOT_NEEDED):
            results.append(m.ElectLeaderResult(name, number, code, why))
    return records, m.ElectLeadersResponse(tuple(results), awaited=tuple(awaited))


def _elect_one(
    proposed: ProposedState,
    key: PartitionKey,
    old: PartitionState,
    election_type: int,
    recoveries: Recoveries,
) -> tuple[PartitionChangeRecord | None, ErrorCode, str | None]:
    preferred = proposed.preferred_leader(key)
    if old.leader == preferred or (election_type == 1 and old.leader != -1):
        code = ErrorCode.ELECTION_NOT_NEEDED
        return None, code, "The partition already has the leader that this election would choose."
    eligible = proposed.eligible_for(key)
    if election_type == 0 and not (preferred in old.isr and eligible(preferred)):
        code = ErrorCode.PREFERRED_LEADER_NOT_AVAILABLE
        why = "is not in sync yet" if eligible(preferred) else "is down or has a failed replica"
        return None, code, f"The preferred leader, broker {preferred}, {why}."
    min_isr, unclean = proposed.policy(key[0])
    change = next_partition(
        *key,
        old,
        old.isr,
        eligible,
        min_isr=min_isr,
        unclean=unclean or election_type == 1,
        ranking=recoveries.ranking(proposed, key),
        prefer=preferred if election_type == 0 else -1,
        reason=Reason.PREFERRED if election_type == 0 else Reason.ORDERED_UNCLEAN,
    )
    if change is None or change.leader == -1:
        code = ErrorCode.ELIGIBLE_LEADERS_NOT_AVAILABLE
        return None, code, "No replica can lead now: start a broker that has one."
    return recoveries.with_unused_epoch(proposed, change), ErrorCode.NONE, None


def adopt_minimum(
    proposed: ProposedState, before: MetadataImage, configs: Sequence[Record]
) -> list[Record]:
    """Adjust partitions to a new min.insync.replicas, and apply the changes to ``proposed``.

    The argument ``before`` is the metadata as it was before the config records (``configs``) were
    applied.

    If the minimum was raised, the partition epoch is bumped. This makes the controller reject ISR
    changes from a leader that has not applied the new value. Otherwise that leader could shrink the
    ISR and keep acknowledging writes under the old minimum. The controller, using the new minimum,
    would put the removed replicas in the ELR, although they lack those writes.

    If the minimum was lowered so far that the current ISR is sufficient, the ELR is emptied. The
    leader now carries on without the replicas that have left the ISR, so those replicas may lack
    acknowledged records (KIP-966).

    The partition changes go into the same Raft entry as the config change, so no broker sees one
    without the other.
    """
    changes: list[Record] = []
    topics = proposed.image.topics_by_name
    for name in _topics_with(MIN_ISR, proposed, configs):
        topic_id = topics[name].topic_id
        old_min, new_min = (
            topic_value(image, name, MIN_ISR, proposed.static) for image in (before, proposed.image)
        )
        assert isinstance(old_min, int)
        assert isinstance(new_min, int)
        for number, old in enumerate(topics[name].partitions):
            factor = old.replication_factor
            needed = needed_in_sync(new_min, factor)
            if old.leader != NO_LEADER and needed > needed_in_sync(old_min, factor):
                new = replace(old, reason=Reason.MORE_ARE_NEEDED)
            elif (old.elr or old.last_known_elr) and len(old.isr) >= needed:
                new = replace(old, elr=(), last_known_elr=(), reason=Reason.FEWER_ARE_ENOUGH)
            else:
                continue
            changes.append(change_to(topic_id, number, old, new))
    proposed.apply(changes)
    return changes


def elect_where_allowed(
    proposed: ProposedState, configs: Sequence[Record], recoveries: Recoveries
) -> list[Record]:
    """Elect leaders for the leaderless partitions in which unclean elections are now allowed.

    The best live replica is chosen at once, and the changes are applied to ``proposed``. Kafka
    waits for its next periodic check (unclean.leader.election.interval.ms, five minutes), but an
    operator who allows unclean elections for an offline partition wants a leader now.
    """
    changes: list[Record] = []
    topics = proposed.image.topics_by_name
    for name in _topics_with(UNCLEAN, proposed, configs):
        topic_id = topics[name].topic_id
        min_isr, unclean = proposed.policy(topic_id)
        for number, old in enumerate(topics[name].partitions if unclean else ()):
            if old.leader == NO_LEADER:
                change = next_partition(
                    topic_id,
                    number,
                    old,
                    old.isr,
                    proposed.eligible,
                    min_isr=min_isr,
                    unclean=True,
                    reason=Reason.UNCLEAN_ALLOWED,
                    ranking=recoveries.ranking(proposed, (topic_id, number)),
                )
                if change is not None:
                    changes.append(recoveries.with_unused_epoch(proposed, change))
    proposed.apply(changes)
    return changes


def _topics_with(key: str, proposed: ProposedState, configs: Sequence[Record]) -> list[str]:
    """Return the topics whose config ``key`` has changed.

    If the cluster-wide default has changed, all topics are returned.
    """
    names = {c.resource_name for c in configs if isinstance(c, ConfigRecord) and c.key == key}
    topics = proposed.image.topics_by_name
    return sorted(topics if "" in names else names & topics.keys())


def balances(proposed: ProposedState) -> bool:
    """Whether leadership returns to preferred leaders automatically."""
    return proposed.value_now("auto.leader.rebalance.enable") is True


def relieve(
    proposed: ProposedState,
    limit: int,
    handovers: Handovers,
    handicaps: Handicaps,
    unfit: Set[int] = frozenset(),
) -> None:
    """Ask leaders that are slow, full or asynchronous to hand over to a better replica.

    A leader that is only asynchronous can wait until its successor is ready, as in ``balance``.
    """
    impaired, asked = handicaps.impaired, 0
    for topic_id, topic in proposed.image.topics_by_id.items():
        async_brokers = proposed.async_brokers(topic_id)
        brokers = impaired | async_brokers
        for number, old in enumerate(topic.partitions if brokers else ()):
            if old.leader not in brokers:
                continue
            key, own = (topic_id, number), handicaps.impairment(old.leader, async_brokers)
            better = [
                r
                for r in old.target
                if r in old.isr and handicaps.impairment(r, async_brokers) < own
            ]
            if old.leader not in impaired:
                better = [r for r in better if r not in unfit and (key, r) not in handicaps.loading]
            if any(map(proposed.eligible_for(key), better)):
                handovers.ask(key, old.leader_epoch)
                asked += 1
                if asked >= limit:
                    return


def balance(
    proposed: ProposedState,
    limit: int,
    handovers: Handovers,
    unfit: Set[int] = frozenset(),
    loading: Set[Replica] = frozenset(),
) -> None:
    """Ask leaders to hand over partitions to the preferred replicas, where those are eligible.

    At most ``limit`` handovers are requested. A broker does not get its partitions back while it is
    unfit to lead (``unfit``), for example because it is slow or has just restarted. Replicas that
    are still loading a coordinator's state (``loading``) are skipped too, because clients would
    have to wait for them.
    """
    asked = 0
    for topic_id, topic in proposed.image.topics_by_id.items():
        async_brokers = proposed.async_brokers(topic_id)
        for number, old in enumerate(topic.partitions):
            preferred = old.preferred_leader(async_brokers)
            if old.leader in (preferred, NO_LEADER) or preferred not in old.isr:
                continue
            if preferred in unfit or ((topic_id, number), preferred) in loading:
                continue
            if proposed.eligible_for((topic_id, number))(preferred):
                handovers.ask((topic_id, number), old.leader_epoch)
                asked += 1
                if asked >= limit:
                    return


def offline_replicas(
    proposed: ProposedState, request: m.UpdateOfflineReplicasRequest
) -> list[Record]:
    """Process a broker's list of failed replicas. Newly failed ones leave the ISR and ELR.

    The list is valid until the broker registers again. A listed replica can neither lead nor join
    an ISR, even if it was the only remaining in-sync replica. The changes are applied to
    ``proposed``.
    """
    broker_id, topics = request.broker_id, proposed.image.topics_by_id
    known = proposed.image.brokers[broker_id]
    reasons = dict(zip(request.partitions, chain(request.reasons, repeat("")), strict=False))
    reasons = {
        (topic_id, number): reasons[topic_id, number][:FAILURE_LENGTH_MAX]
        for topic_id, number in sorted(reasons)
        if topic_id in topics and 0 <= number < len(topics[topic_id].partitions)
    }
    failed = tuple(reasons)
    dirs = request.offline_log_dirs
    if (failed, dirs) == (known.offline_replicas, known.offline_log_dirs):
        return []
    records: list[Record] = [
        BrokerOfflineDirsRecord(
            broker_id, request.broker_epoch, dirs, failed, tuple(reasons.values())
        )
    ]
    proposed.apply(records)
    changes: list[Record] = []
    for key in failed:
        old = proposed.partition(key)
        if broker_id not in (*old.keeping_up, *old.elr, old.leader):
            continue
        min_isr, unclean = proposed.policy(key[0])
        isr = tuple(x for x in old.isr if x != broker_id)
        successors = proposed.successors(key) if old.leader == broker_id else []
        change = next_partition(
            *key,
            old,
            isr,
            proposed.eligible_for(key),
            min_isr=min_isr,
            unclean=unclean,
            lost=broker_id,
            prefer=NO_HANDICAPS.best(key, successors, proposed.async_brokers(key[0])),
            reason=Reason.REPLICA_FAILED if reasons[key] else Reason.LOG_DIRECTORY_FAILED,
        )
        if change is not None:
            changes.append(replace(change, detail=reasons[key]))
    proposed.apply(changes)
    return records + changes
