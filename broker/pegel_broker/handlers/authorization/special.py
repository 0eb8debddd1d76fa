"""APIs whose authorization needs more than the table.

For example, lists that include only what the client may see, or a right that only some requests
need.
"""

from __future__ import annotations

from collections.abc import Callable, Mapping
from typing import Any

from pegel.protocol.api_keys import ApiKey
from pegel.protocol.errors import ErrorCode
from pegel.protocol.messages.add_partitions_to_txn import AddPartitionsToTxnResponse
from pegel.protocol.messages.describe_topic_partitions import (
    DescribeTopicPartitionsResponse,
    TopicRequest,
)
from pegel.protocol.messages.find_coordinator import Coordinator, FindCoordinatorResponse
from pegel.protocol.messages.offset_delete import OffsetDeleteResponse
from pegel.protocol.schema import Message
from pegel.security.acl.rules import Operation, Resource
from pegel_broker.coordinator.group.classic.states import join_refused
from pegel_broker.handlers.authorization.authorized_request import ERRORS, AuthorizedRequest, after
from pegel_broker.handlers.authorization.event_values import describe_events
from pegel_broker.handlers.produce import is_transactional
from pegel_broker.handlers.request import Answer
from pegel_broker.handlers.response_fields import OPERATIONS_NOT_ASKED, identity
from pegel_broker.handlers.transaction_requests import why_none_joins
from pegel_controller.metadata.image import INTERNAL_TOPICS

_O, _R = Operation, Resource
_TOPIC_REFUSED = ErrorCode.TOPIC_AUTHORIZATION_FAILED
Special = Callable[[AuthorizedRequest], Answer]


# -- metadata


def metadata(asking: AuthorizedRequest) -> Answer:
    """Omit topics that the client may not describe; requesting one reveals nothing about it."""
    message = asking.message
    wants_all = message.topics is None or (asking.version == 0 and not message.topics)
    refusals: list[Any] = []
    if not wants_all:
        refused = {id(t): t for t in message.topics if not _may_describe(asking, t)}
        missing = [
            t
            for t in message.topics
            if t.name and t.name not in asking.image.topics_by_name and id(t) not in refused
        ]
        if missing and _creates_topics(asking):
            refused |= {id(t): t for t in missing if not asking.may(_O.CREATE, _R.TOPIC, t.name)}
        refusals = asking.without("topics", refused.values(), _TOPIC_REFUSED)
        for topic in refusals:
            topic.name = topic.name or None  # a client that used the id does not learn the name
        if asking.version == 0 and not asking.message.topics:
            # In this version, an empty list would request all topics.
            asking.request = asking.request.with_message(asking.request.message, 1)
    with_cluster = message.include_cluster_authorized_operations

    def finish(answer: Any) -> Message:
        if wants_all:
            answer.topics = [
                t for t in answer.topics if asking.may(_O.DESCRIBE, _R.TOPIC, t.name, quietly=True)
            ]
        _limit_operations(asking, answer.topics)
        if with_cluster:
            answer.cluster_authorized_operations = _of_cluster(asking)
        answer.topics = [*answer.topics, *refusals]
        return answer  # type: ignore[no-any-return]

    return after(asking.go_on(), finish)


def _limit_operations(asking: AuthorizedRequest, topics: list[Any]) -> None:
    """To those of this client, where the response has any."""
    for topic in topics:
        if topic.topic_authorized_operations != OPERATIONS_NOT_ASKED:
            topic.topic_authorized_operations = asking.all_that_may(_R.TOPIC, topic.name)


def _may_describe(asking: AuthorizedRequest, topic: Any) -> bool:
    name = asking.name_of(topic)
    return name is None or asking.may(_O.DESCRIBE, _R.TOPIC, name)


def _creates_topics(asking: AuthorizedRequest) -> bool:
    allowed = asking.message.allow_auto_topic_creation
    return allowed and asking.request.broker.value_now("auto.create.topics.enable") is True


def _of_cluster(asking: AuthorizedRequest) -> int:
    seen = asking.may(_O.DESCRIBE, _R.CLUSTER, quietly=True)
    return asking.all_that_may(_R.CLUSTER) if seen else 0


def describe_cluster(asking: AuthorizedRequest) -> Answer:
    def finish(answer: Any) -> Message:
        if answer.cluster_authorized_operations != OPERATIONS_NOT_ASKED:
            answer.cluster_authorized_operations = _of_cluster(asking)
        return answer  # type: ignore[no-any-return]

    return after(asking.go_on(), finish)


def describe_topic_partitions(asking: AuthorizedRequest) -> Answer:
    message, refusals = asking.message, []
    if message.topics:
        refused = [t for t in message.topics if not _may_describe(asking, t)]
        refusals = asking.without("topics", refused, _TOPIC_REFUSED)
    else:
        first = "" if message.cursor is None else message.cursor.topic_name
        seen = [
            name
            for name in asking.image.topics_by_name
            if name >= first and asking.may(_O.DESCRIBE, _R.TOPIC, name, quietly=True)
        ]
        message.topics = [TopicRequest(name=name) for name in seen]
        if first not in seen:
            message.cursor = None  # that topic does not exist any more: continue with the next one
    if not asking.message.topics:
        return DescribeTopicPartitionsResponse(topics=refusals)

    def finish(answer: Any) -> Message:
        _limit_operations(asking, answer.topics)
        answer.topics = [*answer.topics, *refusals]
        return answer  # type: ignore[no-any-return]

    return after(asking.go_on(), finish)


def list_groups(asking: AuthorizedRequest) -> Answer:
    if asking.may(_O.DESCRIBE, _R.CLUSTER, quietly=True):
        return asking.go_on()

    def finish(answer: Any) -> Message:
        answer.groups = [
            group
            for group in answer.groups
            if asking.may(_O.DESCRIBE, _R.GROUP, group.group_id, quietly=True)
        ]
        return answer  # type: ignore[no-any-return]

    return after(asking.go_on(), finish)


def list_transactions(asking: AuthorizedRequest) -> Answer:
    message = asking.message
    # With any other filter, the hidden producers would reveal what the filter has matched.
    names_hidden = (
        message.wants_left_out
        and message.producer_id_filters
        and not (message.transactional_id_pattern or message.state_filters)
        and message.duration_filter < 0
    )

    def finish(answer: Any) -> Message:
        found, answer.transaction_states = answer.transaction_states, []
        for one in found:
            if asking.may(_O.DESCRIBE, _R.TRANSACTIONAL_ID, one.transactional_id, quietly=True):
                answer.transaction_states.append(one)
            elif names_hidden:
                # Otherwise the client would take this producer's transaction for a hanging one.
                answer.hidden = [*answer.hidden, one.producer_id]
        return answer  # type: ignore[no-any-return]

    return after(asking.go_on(), finish)


def describe_groups(asking: AuthorizedRequest) -> Answer:
    def finish(answer: Any) -> Message:
        for group in answer.groups:
            if group.authorized_operations != OPERATIONS_NOT_ASKED:
                group.authorized_operations = asking.all_that_may(_R.GROUP, group.group_id)
        return answer  # type: ignore[no-any-return]

    return after(asking.by_needs(), finish)


def describe_transactions(asking: AuthorizedRequest) -> Answer:
    def finish(answer: Any) -> Message:
        for state in answer.transaction_states:
            state.topics = [t for t in state.topics if asking.may(_O.DESCRIBE, _R.TOPIC, t.topic)]
        return answer  # type: ignore[no-any-return]

    return after(asking.by_needs(), finish)


# -- topics


def create_topics(asking: AuthorizedRequest) -> Answer:
    refused = [t for t in asking.message.topics if not asking.may(_O.CREATE, _R.TOPIC, t.name)]
    refusals = asking.without("topics", refused, _TOPIC_REFUSED)

    def finish(answer: Any) -> Message:
        for topic in answer.topics:
            if topic.error_code == 0 and not asking.may(
                _O.DESCRIBE_CONFIGS, _R.TOPIC, topic.name, quietly=True
            ):
                topic.topic_config_error_code = _TOPIC_REFUSED
                topic.configs, topic.num_partitions, topic.replication_factor = [], -1, -1
        return answer  # type: ignore[no-any-return]

    return after(asking.partly("topics", refusals), finish)


def delete_topics(asking: AuthorizedRequest) -> Answer:
    """A client that may not describe a topic does not learn whether it exists."""
    if asking.may(_O.DELETE, _R.CLUSTER, quietly=True):
        return asking.go_on()
    field = "topics" if asking.version >= 6 else "topic_names"
    refusals = []
    refused: dict[ErrorCode, list[Any]] = {}
    for topic in getattr(asking.message, field):
        if error := _undeletable(asking, topic):
            refused.setdefault(error, []).append(topic)
    for error, topics in refused.items():
        for topic in asking.without(field, topics, error):
            name = asking.name_of(topic) or ""
            if topic.topic_id.int and asking.may(_O.DESCRIBE, _R.TOPIC, name, quietly=True):
                topic.name = name
            refusals.append(topic)
    return asking.partly(field, refusals)


def _undeletable(asking: AuthorizedRequest, topic: Any) -> ErrorCode:
    """The error if the client is unauthorized.

    Also checked for topics unknown to this broker: the controller may already know them.
    """
    name = asking.name_of(topic)
    if name is None:
        return ErrorCode.UNKNOWN_TOPIC_ID
    missing = name not in asking.image.topics_by_name
    may_delete = asking.may(_O.DELETE, _R.TOPIC, name, quietly=missing)
    if (isinstance(topic, str) or topic.name) and not asking.may(
        _O.DESCRIBE, _R.TOPIC, name, quietly=not missing and not may_delete
    ):
        return _TOPIC_REFUSED
    if may_delete:
        return ErrorCode.NONE
    return ErrorCode.UNKNOWN_TOPIC_OR_PARTITION if missing else _TOPIC_REFUSED


def produce(asking: AuthorizedRequest) -> Answer:
    """The transactional id is only checked if there are transactional records."""
    message = asking.message
    if message.transactional_id is not None and not any(
        is_transactional(partition.records)
        for topic in message.topic_data
        for partition in topic.partition_data
    ):
        message.transactional_id = None
    return asking.by_needs()


# -- configs

# By resource type: topics, brokers, broker loggers, client metrics, groups.
_KINDS = {2: _R.TOPIC, 4: _R.CLUSTER, 8: _R.CLUSTER, 16: _R.CLUSTER, 32: _R.GROUP}


def configs(asking: AuthorizedRequest) -> Answer:
    reads = asking.api_key == ApiKey.DESCRIBE_CONFIGS
    operation = _O.DESCRIBE_CONFIGS if reads else _O.ALTER_CONFIGS
    refusals: list[Any] = []
    refused: dict[Resource, list[Any]] = {}
    for item in asking.message.resources:
        kind = _KINDS.get(item.resource_type)
        if kind is None:
            continue  # an invalid type, which the handler reports
        names = (item.resource_name,) if kind is not _R.CLUSTER else ()
        if not asking.may(operation, kind, *names):
            refused.setdefault(kind, []).append(item)
    for kind, items in refused.items():
        refusals += asking.without("resources", items, ERRORS[kind])
    return asking.partly("resources", refusals)


# -- groups and transactions


def join_group(asking: AuthorizedRequest) -> Answer:
    message = asking.message
    if not asking.may(_O.READ, _R.GROUP, message.group_id):
        return join_refused(ERRORS[_R.GROUP], message.member_id, asking.version)
    return asking.go_on()


def group_heartbeat(asking: AuthorizedRequest) -> Answer:
    """One topic that the client may not see is enough to refuse its subscription."""
    message = asking.message
    if not asking.may(_O.READ, _R.GROUP, message.group_id):
        return asking.refuse(_O.READ, _R.GROUP, message.group_id)
    for topic in message.subscribed_topic_names or ():
        if not asking.may(_O.DESCRIBE, _R.TOPIC, topic):
            return asking.refuse(_O.DESCRIBE, _R.TOPIC, topic)
    return asking.go_on()


def group_describe(asking: AuthorizedRequest) -> Answer:
    """A group that reads a topic which the client may not see is not described."""

    def is_seen(group: Any) -> bool:
        topics = {
            topic.topic_name
            for member in group.members
            for assignment in (member.assignment, getattr(member, "target_assignment", None))
            if assignment is not None
            for topic in assignment.topic_partitions
        }
        return all(asking.may(_O.DESCRIBE, _R.TOPIC, name) for name in sorted(topics))

    def finish(answer: Any) -> Message:
        for place, group in enumerate(answer.groups):
            if not is_seen(group):
                answer.groups[place] = type(group)(
                    group_id=group.group_id,
                    error_code=_TOPIC_REFUSED,
                    error_message="The group reads a topic that this user may not describe.",
                )
            elif group.authorized_operations != OPERATIONS_NOT_ASKED:
                group.authorized_operations = asking.all_that_may(_R.GROUP, group.group_id)
        return answer  # type: ignore[no-any-return]

    return after(asking.by_needs(), finish)


def offset_delete(asking: AuthorizedRequest) -> Answer:
    """An error of the group takes the place of those of its topics."""
    if not asking.may(_O.DELETE, _R.GROUP, asking.message.group_id):
        return OffsetDeleteResponse(error_code=ERRORS[_R.GROUP])
    refused = [t for t in asking.message.topics if not asking.may(_O.READ, _R.TOPIC, t.name)]
    refusals = asking.without("topics", refused, _TOPIC_REFUSED)

    def finish(answer: Any) -> Message:
        if not answer.error_code:
            answer.topics = [*answer.topics, *refusals]
        return answer  # type: ignore[no-any-return]

    return after(asking.go_on(), finish)


def find_coordinator(asking: AuthorizedRequest) -> Answer:
    message = asking.message
    kind = {0: _R.GROUP, 1: _R.TRANSACTIONAL_ID}.get(message.key_type)
    if kind is None:  # always refused, also the coordinators that only brokers use
        return asking.go_on()
    error = ERRORS[kind]
    if asking.version < 4:
        if asking.may(_O.DESCRIBE, kind, message.key):
            return asking.go_on()
        return FindCoordinatorResponse(
            error_code=error, error_message=error.message, node_id=-1, port=-1
        )
    keys = message.coordinator_keys
    refused = dict.fromkeys(key for key in keys if not asking.may(_O.DESCRIBE, kind, key))
    message.coordinator_keys = [key for key in keys if key not in refused]
    refusals = [
        Coordinator(key=key, node_id=-1, port=-1, error_code=error, error_message=error.message)
        for key in refused
    ]
    return asking.partly("coordinator_keys", refusals)


def offset_fetch(asking: AuthorizedRequest) -> Answer:
    message = asking.message
    if asking.version < 8:
        if not asking.may(_O.DESCRIBE, _R.GROUP, message.group_id):
            return asking.refuse(_O.DESCRIBE, _R.GROUP, message.group_id)
        finish = _offsets_of(asking, message)
        return after(asking.go_on(), finish)
    refused = [g for g in message.groups if not asking.may(_O.DESCRIBE, _R.GROUP, g.group_id)]
    refusals = asking.without("groups", refused, ErrorCode.GROUP_AUTHORIZATION_FAILED)
    for group in refusals:
        group.topics = []
    each = {g.group_id: _offsets_of(asking, g) for g in asking.message.groups}

    def finish_groups(answer: Any) -> Message:
        for group in answer.groups:
            if group.group_id in each:
                each[group.group_id](group)
        return answer  # type: ignore[no-any-return]

    return after(asking.partly("groups", refusals), finish_groups)


def _offsets_of(asking: AuthorizedRequest, group: Any) -> Callable[[Any], Any]:
    """Remove topics that the client may not describe; returns a function that adds their errors."""
    if group.topics is None:

        def only_seen(answer: Any) -> Any:
            answer.topics = [
                t for t in answer.topics if asking.may(_O.DESCRIBE, _R.TOPIC, t.name, quietly=True)
            ]
            return answer

        return only_seen
    seen: list[Any] = []
    refused: list[Any] = []
    for topic in group.topics:
        (seen if _may_describe(asking, topic) else refused).append(topic)
    group.topics = seen

    def with_refused(answer: Any) -> Any:
        fields = {f.name: f.element for f in type(answer).fields}
        topic_type: Any = fields["topics"]
        partition_type: Any = {f.name: f.element for f in topic_type.fields}["partitions"]
        for topic in refused:
            partitions = [
                partition_type(partition_index=p, committed_offset=-1, error_code=_TOPIC_REFUSED)
                for p in topic.partition_indexes
            ]
            answer.topics.append(topic_type(**identity(topic), partitions=partitions))
        return answer

    return with_refused


def init_producer_id(asking: AuthorizedRequest) -> Answer:
    name = asking.message.transactional_id
    if name is not None:
        if not asking.may(_O.WRITE, _R.TRANSACTIONAL_ID, name):
            return asking.refuse(_O.WRITE, _R.TRANSACTIONAL_ID, name)
    elif not asking.may(_O.IDEMPOTENT_WRITE, _R.CLUSTER):
        return asking.refuse(_O.IDEMPOTENT_WRITE, _R.CLUSTER)
    return asking.go_on()


def add_partitions_to_txn(asking: AuthorizedRequest) -> Answer:
    """All partitions are added or none: the authorized ones get OPERATION_NOT_ATTEMPTED."""
    message = asking.message
    if asking.version >= 4:
        if not asking.may(_O.CLUSTER_ACTION, _R.CLUSTER):
            return AddPartitionsToTxnResponse(error_code=ErrorCode.CLUSTER_AUTHORIZATION_FAILED)
        return asking.go_on()
    name = message.v3_and_below_transactional_id
    if not asking.may(_O.WRITE, _R.TRANSACTIONAL_ID, name):
        return asking.refuse(_O.WRITE, _R.TRANSACTIONAL_ID, name)
    topics = message.v3_and_below_topics
    refused = {t.name for t in topics if not asking.may(_O.WRITE, _R.TOPIC, t.name)}
    if not refused:
        return asking.go_on()
    refusals = why_none_joins(asking.image, topics, refused | INTERNAL_TOPICS)
    return AddPartitionsToTxnResponse(results_by_topic_v3_and_below=refusals)


# -- also used by brokers


def offset_for_leader_epoch(asking: AuthorizedRequest) -> Answer:
    if asking.may(_O.CLUSTER_ACTION, _R.CLUSTER, quietly=True):
        return asking.go_on()
    topics = asking.message.topics
    refused = [t for t in topics if not asking.may(_O.DESCRIBE, _R.TOPIC, t.topic)]
    return asking.partly("topics", asking.without("topics", refused, _TOPIC_REFUSED))


def shared_state(asking: AuthorizedRequest) -> Answer:
    """The handler checks each key: what a range contains is known only when it is read."""
    return asking.go_on()


def fetch(asking: AuthorizedRequest) -> Answer:
    """Only the fetch session knows the topics, so the handler asks ``read_error`` for each."""
    return asking.go_on()


def share_fetch(asking: AuthorizedRequest) -> Answer:
    """The topics are checked like those of Fetch."""
    group_id = asking.message.group_id or ""
    if not asking.may(_O.READ, _R.GROUP, group_id):
        return asking.refuse(_O.READ, _R.GROUP, group_id)
    return asking.go_on()


def describe_share_offsets(asking: AuthorizedRequest) -> Answer:
    """Of topics that the client did not name, it sees those that it may."""
    refused = [
        g for g in asking.message.groups if not asking.may(_O.DESCRIBE, _R.GROUP, g.group_id)
    ]
    refusals = asking.without("groups", refused, ErrorCode.GROUP_AUTHORIZATION_FAILED)
    for group in refusals:
        group.topics = []
    # A group may be listed twice, with and without topics.
    unnamed = {g.group_id for g in asking.message.groups if g.topics is None}

    def finish(answer: Any) -> Message:
        for group in answer.groups:
            quietly = group.group_id in unnamed
            seen, hidden = [], []
            for topic in group.topics:
                if asking.may(_O.DESCRIBE, _R.TOPIC, topic.topic_name, quietly=quietly):
                    seen.append(topic)
                elif not quietly:
                    hidden.append(_refused_share_offsets(topic))
            group.topics = seen + hidden
        return answer  # type: ignore[no-any-return]

    return after(asking.partly("groups", refusals), finish)


def _refused_share_offsets(topic: Any) -> Any:
    """Return an entry that does not tell whether the topic exists."""
    partitions = [
        type(partition)(
            partition_index=partition.partition_index,
            start_offset=-1,
            lag=-1,
            error_code=_TOPIC_REFUSED,
            error_message=_TOPIC_REFUSED.message,
        )
        for partition in topic.partitions
    ]
    return type(topic)(topic_name=topic.topic_name, partitions=partitions)


SPECIAL: Mapping[ApiKey, Special] = {
    ApiKey.ADD_PARTITIONS_TO_TXN: add_partitions_to_txn,
    ApiKey.ALTER_CONFIGS: configs,
    ApiKey.CONSUMER_GROUP_DESCRIBE: group_describe,
    ApiKey.CONSUMER_GROUP_HEARTBEAT: group_heartbeat,
    ApiKey.CREATE_TOPICS: create_topics,
    ApiKey.DELETE_TOPICS: delete_topics,
    ApiKey.DESCRIBE_CLUSTER: describe_cluster,
    ApiKey.DESCRIBE_CONFIGS: configs,
    ApiKey.DESCRIBE_EVENTS: describe_events,
    ApiKey.DESCRIBE_GROUPS: describe_groups,
    ApiKey.DESCRIBE_SHARE_GROUP_OFFSETS: describe_share_offsets,
    ApiKey.DESCRIBE_TOPIC_PARTITIONS: describe_topic_partitions,
    ApiKey.DESCRIBE_TRANSACTIONS: describe_transactions,
    ApiKey.FETCH: fetch,
    ApiKey.FIND_COORDINATOR: find_coordinator,
    ApiKey.INCREMENTAL_ALTER_CONFIGS: configs,
    ApiKey.INIT_PRODUCER_ID: init_producer_id,
    ApiKey.JOIN_GROUP: join_group,
    ApiKey.LIST_GROUPS: list_groups,
    ApiKey.LIST_TRANSACTIONS: list_transactions,
    ApiKey.METADATA: metadata,
    ApiKey.OFFSET_DELETE: offset_delete,
    ApiKey.OFFSET_FETCH: offset_fetch,
    ApiKey.OFFSET_FOR_LEADER_EPOCH: offset_for_leader_epoch,
    ApiKey.PRODUCE: produce,
    ApiKey.SHARE_ACKNOWLEDGE: share_fetch,
    ApiKey.SHARE_FETCH: share_fetch,
    ApiKey.SHARE_GROUP_DESCRIBE: group_describe,
    ApiKey.SHARE_GROUP_HEARTBEAT: group_heartbeat,
    ApiKey.STATE_SESSION: shared_state,
    ApiKey.STATE_TRANSACTION: shared_state,
    ApiKey.WATCH_STATE: shared_state,
}
