"""Create, grow and delete topics: validates requests and plans the records."""

import re
from collections import Counter
from collections.abc import Callable, Mapping, Sequence
from itertools import chain
from random import Random
from uuid import UUID

from pegel.protocol.errors import ErrorCode
from pegel.runtime.scheduling.steps import Steps
from pegel_controller.config import (
    InvalidConfigError,
    async_brokers_with,
    validate_topic_configs,
)
from pegel_controller.config.topic_keys import FENCING_LOCK
from pegel_controller.control.async_brokers import why_not_created
from pegel_controller.control.defaults import Defaults
from pegel_controller.control.drafts import Draft
from pegel_controller.control.options import ControllerOptions
from pegel_controller.control.placement import fits, place, place_within
from pegel_controller.control.proposed_state import ProposedState
from pegel_controller.metadata.extension import SHARED_STATE
from pegel_controller.metadata.features import level_of
from pegel_controller.metadata.image import RESOURCE_TOPIC, MetadataImage, TopicState, first_choice
from pegel_controller.metadata.records import (
    ConfigRecord,
    PartitionRecord,
    Record,
    TopicRecord,
    TopicRemovedRecord,
)
from pegel_controller.metadata.replication_defaults import (
    DEFAULT_REPLICAS,
    FOLLOWS,
    MIN_ISR,
    REPLICAS_NOTE,
    cordoned,
)
from pegel_controller.rpc.messages import (
    CreatableTopic,
    CreatePartitionsTopic,
    CreateTopicResult,
    CreateTopicsRequest,
    DeletableTopic,
    DeleteTopicResult,
)

NAME_LENGTH_MAX = 249
DUPLICATE_NAME = "Duplicate topic name."
_LEGAL = re.compile(r"[a-zA-Z0-9._-]+")
# The topic in which Kafka's controllers keep their log.
_CONTROLLERS_LOG = "__cluster_metadata"
# This says what each internal topic stores, for use in error messages. Internal topics cannot get
# more partitions, because keys are assigned to partitions by hash, and existing keys would no
# longer be found.
_HOLDS = {
    "__consumer_offsets": "the offsets of consumer groups",
    "__share_group_state": "the progress of share groups",
    "__transaction_state": "the state of transactions",
}


class TopicError(Exception):
    """The error for a rejected topic, with the ``code`` and ``message`` for the response."""

    def __init__(self, code: ErrorCode, message: str) -> None:
        super().__init__(message)
        self.code = code
        self.message = message


def check_name(name: str) -> None:
    """Check a topic's name as Kafka's Topic.validate does. Raises ``TopicError``."""
    why = ""
    if not name:
        why = "it is empty"
    elif name in (".", ".."):
        why = f"'{name}' is not allowed"
    elif len(name) > NAME_LENGTH_MAX:
        why = f"'{name}' must have at most {NAME_LENGTH_MAX} characters"
    elif not _LEGAL.fullmatch(name):
        why = f"'{name}' must consist of a-z, A-Z, 0-9, '.', '_' and '-'"
    if why:
        raise TopicError(ErrorCode.INVALID_TOPIC_EXCEPTION, f"Choose another topic name: {why}")


def check_fencing(proposed: ProposedState, configs: Mapping[str, str]) -> None:
    """Raise ``TopicError`` if a fencing lock is configured but not all brokers support locks."""
    if configs.get(FENCING_LOCK) and level_of(proposed.image, SHARED_STATE) <= 0:
        message = (
            f"{FENCING_LOCK} needs locks: `pegel cluster features upgrade {SHARED_STATE}` enables "
            "them."
        )
        raise TopicError(ErrorCode.INVALID_CONFIG, message)


def deletion_enabled(proposed: ProposedState) -> bool:
    return proposed.value_now("delete.topic.enable") is True


def folded(name: str) -> str:
    """Return the name in the form of Kafka's metric names, where "." and "_" are the same."""
    return name.replace(".", "_")


def by_folded_name(image: MetadataImage) -> dict[str, str]:
    """Return all topic names, keyed by their form in metric names, which must be unique."""
    return {folded(name): name for name in image.topics_by_name}


# The result of each topic in a request, with the records that would create the topic.
TopicsDraft = Draft[list[tuple[CreateTopicResult, list[Record]]]]


def draft_topics(
    proposed: ProposedState,
    request: CreateTopicsRequest,
    random: Random,
    options: ControllerOptions,
) -> Steps[TopicsDraft]:
    draft: TopicsDraft = Draft(proposed.image, [])
    room = options.partitions_per_request_max
    named = Counter(topic.name for topic in request.topics)
    taken = by_folded_name(proposed.image)
    planned = Counter[int]()
    for topic in request.topics:
        if named[topic.name] > 1:
            continue
        records: list[Record] = []
        try:
            topic_id, count, factor, records = plan_topic(
                proposed, topic, taken, room, planned, random, options
            )
        except TopicError as error:
            result = CreateTopicResult(topic.name, error=error.code, message=error.message)
        else:
            room -= count
            if fits(placed := _placed(records), proposed.room(planned)):  # else it will be refused
                planned.update(chain.from_iterable(placed))
            configs = tuple((r.key, r.value or "") for r in records if isinstance(r, ConfigRecord))
            previewed = configs if request.validate_only else ()
            result = CreateTopicResult(topic.name, topic_id, 0, None, count, factor, previewed)
            if not request.validate_only:
                taken[folded(topic.name)] = topic.name
        draft.plan.append((result, records))
        yield 1 + len(records)
    draft.plan.extend(
        (CreateTopicResult(name, error=ErrorCode.INVALID_REQUEST, message=DUPLICATE_NAME), [])
        for name, times in named.items()
        if times > 1
    )
    return draft


def _placed(records: Sequence[Record]) -> list[tuple[int, ...]]:
    return [record.replicas for record in records if isinstance(record, PartitionRecord)]


def plan_topic(
    proposed: ProposedState,
    topic: CreatableTopic,
    taken: Mapping[str, str],
    room: int,
    planned: Mapping[int, int],
    random: Random,
    options: ControllerOptions,
) -> tuple[UUID, int, int, list[Record]]:
    """Return the id, partition count, replication factor and records of a new topic.

    Raises ``TopicError``.

    The argument ``taken`` holds the names of all existing topics, as returned by
    ``by_folded_name``. ``planned`` counts, by broker, the replicas of the request's earlier topics.
    """
    check_name(topic.name)
    if topic.name == _CONTROLLERS_LOG:
        message = f"The name {topic.name} is reserved for the cluster itself."
        raise TopicError(ErrorCode.INVALID_REQUEST, message)
    if topic.name in proposed.image.topics_by_name:
        raise TopicError(ErrorCode.TOPIC_ALREADY_EXISTS, f"Topic '{topic.name}' already exists.")
    if (other := taken.get(folded(topic.name))) is not None:
        message = (
            f"'{topic.name}' collides with the topic {other}, as '.' and '_' count as the same"
        )
        raise TopicError(ErrorCode.INVALID_TOPIC_EXCEPTION, message)
    empty = [key for key, value in topic.configs if value is None]
    if empty:
        message = f"Give a value for {', '.join(empty)}"
        raise TopicError(ErrorCode.INVALID_CONFIG, message)
    configs = {key: value for key, value in topic.configs if value is not None}
    try:
        validate_topic_configs(configs)
    except InvalidConfigError as error:
        raise TopicError(ErrorCode.INVALID_CONFIG, str(error)) from None
    check_fencing(proposed, configs)
    defaults, given = Defaults.of(proposed), list(configs)
    async_brokers = async_brokers_with(proposed.image, configs, proposed.static)
    if topic.assignments:
        placed = _manual(proposed, topic)
    else:
        placed = _automatic(
            proposed, topic, defaults, room, planned, random, options, async_brokers
        )
    if len(placed) > room:
        message = f"This request has room for only {room} partitions: create fewer at a time"
        raise TopicError(ErrorCode.POLICY_VIOLATION, message)
    if MIN_ISR not in configs:
        configs |= defaults.minimum_configs(len(placed[0]))
    takes_default = topic.replication_factor == -1 and not topic.assignments
    if takes_default and defaults.configured(DEFAULT_REPLICAS) is None:
        configs[REPLICAS_NOTE] = FOLLOWS
    topic_id = UUID(int=random.getrandbits(128) or 1, version=4)
    records: list[Record] = [TopicRecord(topic.name, topic_id)]
    records += [
        ConfigRecord(RESOURCE_TOPIC, topic.name, key, configs[key]) for key in sorted(configs)
    ]
    records += new_partitions(proposed, topic_id, 0, placed, async_brokers)
    if why := why_not_created(proposed, topic.name, given, records):
        raise TopicError(ErrorCode.INVALID_CONFIG, why)
    return topic_id, len(placed), len(placed[0]), records


def _automatic(
    proposed: ProposedState,
    topic: CreatableTopic,
    defaults: Defaults,
    room: int,
    planned: Mapping[int, int],
    random: Random,
    options: ControllerOptions,
    async_brokers: frozenset[int],
) -> list[tuple[int, ...]]:
    count, factor = topic.num_partitions, topic.replication_factor
    if count != -1 and count <= 0:
        message = "A topic needs at least one partition; -1 takes num.partitions."
        raise TopicError(ErrorCode.INVALID_PARTITIONS, message)
    if factor != -1 and factor <= 0:
        message = "A topic needs at least one replica; -1 takes default.replication.factor."
        raise TopicError(ErrorCode.INVALID_REPLICATION_FACTOR, message)
    count = proposed.number_now("num.partitions") if count == -1 else count
    factor = defaults.first_replicas(len(proposed.members)) if factor == -1 else factor
    if count > room:
        message = f"This request has room for only {room} partitions: create fewer at a time"
        raise TopicError(ErrorCode.POLICY_VIOLATION, message)
    if count > options.partitions_per_topic_max:
        message = f"A topic may have at most {options.partitions_per_topic_max} partitions."
        raise TopicError(ErrorCode.INVALID_PARTITIONS, message)
    return place_checked(proposed, count, factor, planned, random, async_brokers)


def place_checked(
    proposed: ProposedState,
    count: int,
    factor: int,
    planned: Mapping[int, int],
    random: Random,
    async_brokers: frozenset[int],
) -> list[tuple[int, ...]]:
    """Place the replicas within the brokers' bounds, if they fit there; see ``check_room``."""
    brokers = [proposed.brokers[node_id] for node_id in proposed.members]
    prefix = f"The replication factor cannot be {factor}: "
    if factor > len(brokers):
        message = f"each replica needs its own broker, and the cluster has only {len(brokers)}."
        if drained := cordoned(proposed.image):
            message += f" Broker {drained[0]} is being drained, and counts again after a restart."
        raise TopicError(ErrorCode.INVALID_REPLICATION_FACTOR, prefix + message)
    if not any(b.eligible for b in brokers):
        message = prefix + "no broker is live."
        raise TopicError(ErrorCode.INVALID_REPLICATION_FACTOR, message)
    placed, room = place(brokers, count, factor, random, async_brokers), proposed.room(planned)
    if fits(placed, room):
        return placed
    return place_within(brokers, count, factor, room, async_brokers) or placed


def check_replicas(proposed: ProposedState, replicas: tuple[int, ...], factor: int) -> None:
    """Check one manual assignment. Raises `TopicError`."""
    message = ""
    if not replicas:
        message = "A partition needs at least one replica."
    elif len(set(replicas)) != len(replicas):
        message = (
            f"The replicas name broker {next(r for r in replicas if replicas.count(r) > 1)} "
            "more than once."
        )
    elif len(replicas) != factor:
        message = (
            f"All partitions must have the same number of replicas: {factor}, not {len(replicas)}."
        )
    else:
        for broker in replicas:
            if broker not in proposed.image.brokers:
                message = f"There is no broker {broker} to put a replica on."
                break
        else:
            if not any(proposed.eligible(r) for r in replicas):
                message = "At least one replica of each partition must be on a live broker."
    if message:
        raise TopicError(ErrorCode.INVALID_REPLICA_ASSIGNMENT, message)


def _manual(proposed: ProposedState, topic: CreatableTopic) -> list[tuple[int, ...]]:
    if topic.num_partitions != -1 or topic.replication_factor != -1:
        which = "a number of partitions" if topic.num_partitions != -1 else "a replication factor"
        message = f"Give either lists of replicas or {which}, not both."
        raise TopicError(ErrorCode.INVALID_REQUEST, message)
    assignments = dict(topic.assignments)
    if sorted(assignments) != list(range(len(topic.assignments))):
        message = "Number the partitions from 0 on, without gaps"
        raise TopicError(ErrorCode.INVALID_REPLICA_ASSIGNMENT, message)
    placed = [assignments[number] for number in sorted(assignments)]
    for replicas in placed:
        check_replicas(proposed, replicas, len(placed[0]))
    return placed


def new_partitions(
    proposed: ProposedState,
    topic_id: UUID,
    first: int,
    placed: list[tuple[int, ...]],
    async_brokers: frozenset[int],
) -> list[Record]:
    """Return the records of new partitions.

    Only eligible replicas start in the ISR, and the first of them leads. One of the
    ``async_brokers`` leads only if no other can.
    """
    eligible = {b for b in proposed.image.brokers if proposed.eligible(b)}
    in_sync = {replicas: tuple(r for r in replicas if r in eligible) for replicas in set(placed)}
    leaders = {replicas: first_choice(isr, async_brokers) for replicas, isr in in_sync.items()}
    return [
        PartitionRecord(topic_id, number, replicas, in_sync[replicas], leaders[replicas])
        for number, replicas in enumerate(placed, first)
    ]


def plan_growth(
    proposed: ProposedState,
    topic: CreatePartitionsTopic,
    room: int,
    planned: Mapping[int, int],
    random: Random,
) -> list[Record]:
    """Return the records that add partitions to one topic. Raises ``TopicError``."""
    state = proposed.image.topics_by_name.get(topic.name)
    if state is None:
        code = ErrorCode.UNKNOWN_TOPIC_OR_PARTITION
        raise TopicError(code, code.message)
    have = len(state.partitions)
    if topic.count == have:
        message = f"Topic already has {have} partition(s)."
        raise TopicError(ErrorCode.INVALID_PARTITIONS, message)
    if topic.count < have:
        message = (
            f"The number of partitions can only be increased: {topic.name} has {have}, so "
            f"{topic.count} is too few."
        )
        raise TopicError(ErrorCode.INVALID_PARTITIONS, message)
    if topic.name in _HOLDS:
        message = (
            f"{topic.name} cannot have more partitions: it stores {_HOLDS[topic.name]}, and the "
            "number of partitions determines where to find them."
        )
        raise TopicError(ErrorCode.INVALID_TOPIC_EXCEPTION, message)
    added = topic.count - have
    if added > room:
        message = f"This request has room for only {room} partitions: create fewer at a time"
        raise TopicError(ErrorCode.POLICY_VIOLATION, message)
    factor, async_brokers = len(state.partitions[0].target), proposed.async_brokers(state.topic_id)
    if topic.assignments is None:
        if proposed.image.configs.get((RESOURCE_TOPIC, topic.name), {}).get(REPLICAS_NOTE):
            factor = min(factor, max(1, len(proposed.members)))  # The topic may be shrinking.
        placed = place_checked(proposed, added, factor, planned, random, async_brokers)
    else:
        if len(topic.assignments) != added:
            message = (
                f"Give one list of replicas for each new partition: {added}, not "
                f"{len(topic.assignments)}."
            )
            raise TopicError(ErrorCode.INVALID_REPLICA_ASSIGNMENT, message)
        placed = list(topic.assignments)
        for replicas in placed:
            check_replicas(proposed, replicas, factor)
    return new_partitions(proposed, state.topic_id, have, placed, async_brokers)


def plan_deletions(
    image: MetadataImage, wanted: Sequence[DeletableTopic], allow: Callable[[int], None]
) -> tuple[list[Record], list[DeleteTopicResult]]:
    """Return the records for a DeleteTopics request, and a result for each requested topic.

    Deletion cannot be undone, so a topic is not deleted if the request is ambiguous. That is the
    case if an entry has both a name and an id, or if a topic appears twice, whether by name or by
    id.

    The function ``allow`` is called with each topic's number of partitions. It raises `TopicError`
    if the topic must not be deleted.
    """
    named = Counter((item.name, item.topic_id) for item in wanted)
    by_name = [image.topics_by_name.get(item.name) for item in wanted if item.name is not None]
    ids_of_names = {topic.topic_id for topic in by_name if topic is not None}
    ids = {item.topic_id for item in wanted if item.name is None}
    named_both_ways = ids_of_names & ids
    records: list[Record] = []
    results = []
    for (name, topic_id), times in named.items():
        if name is not None:
            topic = image.topics_by_name.get(name)
            missing = ErrorCode.UNKNOWN_TOPIC_OR_PARTITION
        else:
            topic = image.topics_by_id.get(topic_id)
            missing = ErrorCode.UNKNOWN_TOPIC_ID
        code, message = ErrorCode.INVALID_REQUEST, ""
        if name is not None and topic_id.int:
            message = "Give either the topic's name or its id, not both."
        elif name is None and not topic_id.int:
            message = "Give the topic's name or its id."
        elif times > 1:
            message = DUPLICATE_NAME if name is not None else "Duplicate topic id."
        elif topic is None:
            code, message = missing, missing.message
        elif topic.topic_id in named_both_ways and name is None:
            continue  # Skip this entry, because the topic's result is reported under its name.
        elif topic.topic_id in named_both_ways:
            message = "The request has this topic twice: by name and by id."
            results.append(DeleteTopicResult(name, topic.topic_id, code, message))
            continue
        if message:
            results.append(DeleteTopicResult(name, topic_id, code, message))
            continue
        assert topic is not None
        try:
            _check_deletable(topic)
            allow(len(topic.partitions))
        except TopicError as error:
            results.append(DeleteTopicResult(name, topic_id, error.code, error.message))
            continue
        records.append(TopicRemovedRecord(topic.topic_id))
        results.append(DeleteTopicResult(topic.name, topic.topic_id))
    return records, results


def _check_deletable(topic: TopicState) -> None:
    """Refuse to delete an internal topic unless it is already broken. Raises ``TopicError``.

    A topic counts as broken while one of its partitions has no leader, because the groups or
    transactions in that partition cannot work. If the partition's replicas are lost for good,
    recreating the topic is the only way out.
    """
    if topic.name in _HOLDS and all(p.leader >= 0 for p in topic.partitions):
        message = (
            f"{topic.name} stores {_HOLDS[topic.name]}, and can only be deleted while one of its "
            "partitions has no leader."
        )
        raise TopicError(ErrorCode.INVALID_TOPIC_EXCEPTION, message)
