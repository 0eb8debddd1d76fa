"""AlterConfigs and IncrementalAlterConfigs: validates changes as Kafka does and plans the records.

Each resource is changed as a whole or not at all, independently of the others in the request.
"""

from collections import Counter
from collections.abc import Callable, Mapping, Sequence
from functools import partial

from pegel.protocol import dead_letters
from pegel.protocol.errors import ErrorCode
from pegel_controller.config import (
    BROKER_CONFIGS,
    GROUP_CONFIGS,
    TOPIC_CONFIGS,
    ConfigKey,
    ConfigType,
    InvalidConfigError,
    group_configs,
    group_overrides,
    validate_broker_configs,
    validate_group_configs,
    validate_topic_configs,
)
from pegel_controller.config.group_keys import limits
from pegel_controller.config.kinds import trim
from pegel_controller.control.async_brokers import why_not_changed
from pegel_controller.control.proposed_state import ProposedState
from pegel_controller.control.topics import TopicError, check_fencing, check_name
from pegel_controller.metadata.features import SHARE_GROUPS, level_of
from pegel_controller.metadata.group_configs import record_of
from pegel_controller.metadata.image import RESOURCE_BROKER, RESOURCE_GROUP, RESOURCE_TOPIC
from pegel_controller.metadata.records import ConfigRecord, Record
from pegel_controller.metadata.replication_defaults import MIN_ISR, NOTES
from pegel_controller.rpc.messages import ConfigOperation, ConfigResource

UNCLEAN = "unclean.leader.election.enable"
SET, DELETE, APPEND, SUBTRACT = range(4)
RESOURCE_CLIENT_METRICS = 16
# Some types of resources have settings in Kafka but none in Pegel. This maps each such type to its
# error message.
_NOTHING_TO_SET = {
    RESOURCE_CLIENT_METRICS: "Clients are not asked for their metrics, so there is nothing to "
    "subscribe to.",
}


def named_twice(resources: Sequence[ConfigResource]) -> frozenset[tuple[int, str]]:
    """Return the resources that a request names twice.

    Such resources are rejected, because the intent is unclear.
    """
    counts = Counter((r.resource_type, r.resource_name) for r in resources)
    return frozenset(resource for resource, count in counts.items() if count > 1)


def plan_configs(
    proposed: ProposedState,
    resource: ConfigResource,
    full: bool,
    twice: frozenset[tuple[int, str]] = frozenset(),
) -> list[Record]:
    """Return the records that change one resource's configs. Raises ``TopicError``."""
    kind, name = resource.resource_type, resource.resource_name
    if (kind, name) in twice:
        raise _refused("The request names this resource twice.")
    _check_operations(resource.operations, full)
    if kind == RESOURCE_TOPIC:
        return _plan(proposed, resource, full, TOPIC_CONFIGS, _check_topic)
    if kind == RESOURCE_BROKER:
        _check_broker_name(proposed, name)
        if name and any(operation.key == MIN_ISR for operation in resource.operations):
            # The minimum cannot differ between brokers, because the ELR depends on a value that all
            # brokers and controllers share (KIP-966).
            message = f"Set {MIN_ISR} for the cluster or for a topic, not for one broker."
            raise _refused(message, ErrorCode.INVALID_CONFIG)
        return _plan(proposed, resource, full, BROKER_CONFIGS, _check_broker)
    if kind == RESOURCE_GROUP:
        return _plan(proposed, resource, full, GROUP_CONFIGS, _check_group)
    raise _refused(_NOTHING_TO_SET.get(kind, f"Unknown resource type {kind}"))


def _refused(message: str, code: ErrorCode = ErrorCode.INVALID_REQUEST) -> TopicError:
    return TopicError(code, message)


def _check_operations(operations: Sequence[ConfigOperation], full: bool) -> None:
    if len({operation.key for operation in operations}) < len(operations):
        raise _refused("The request names a setting twice")
    empty = [o.key for o in operations if o.value is None and (full or o.operation != DELETE)]
    if empty:
        raise _refused(f"Give a value for {', '.join(empty)}")
    unknown = [
        o.operation for o in operations if o.operation not in (SET, DELETE, APPEND, SUBTRACT)
    ]
    if unknown and not full:
        raise _refused(f"Unknown operation type {unknown[0]}")


def _check_broker_name(proposed: ProposedState, name: str) -> None:
    if not name:
        return
    if not (name.isascii() and name.isdecimal()):
        raise _refused(f"The name of a broker must be its id, a number, not {name!r}")
    if int(name) not in proposed.image.brokers:
        raise _refused(f"There is no broker with the id {name}")


_Check = Callable[[ProposedState, str, Mapping[str, str], Mapping[str, str]], None]


def _plan(
    proposed: ProposedState,
    resource: ConfigResource,
    full: bool,
    table: Mapping[str, ConfigKey],
    check: _Check,
) -> list[Record]:
    kind, name = resource.resource_type, resource.resource_name
    image, is_group = proposed.image, kind == RESOURCE_GROUP
    old = group_overrides(image, name) if is_group else image.configs.get((kind, name), {})
    new = {key: old[key] for key in NOTES if key in old} if full else dict(old)
    for operation in resource.operations:
        _operate(table.get(operation.key), new, operation, SET if full else operation.operation)
    check(proposed, name, old, new)
    record = partial(record_of, name) if is_group else partial(ConfigRecord, kind, name)
    records: list[Record] = [
        record(key, new.get(key)) for key in sorted({*old, *new}) if old.get(key) != new.get(key)
    ]
    if why := why_not_changed(proposed, records):
        raise _refused(why, ErrorCode.INVALID_CONFIG)
    return records


def _changed(old: Mapping[str, str], new: Mapping[str, str]) -> dict[str, str]:
    """Return the changed values.

    Only changed values are validated, because an existing value may predate a validation rule.
    """
    return {key: value for key, value in new.items() if old.get(key) != value}


def _check_topic(
    proposed: ProposedState, name: str, old: Mapping[str, str], new: Mapping[str, str]
) -> None:
    if not name:
        raise _refused("Name a topic: the defaults of all topics are settings of the brokers.")
    check_name(name)
    try:
        validate_topic_configs(_changed(old, new), new)
    except InvalidConfigError as error:
        raise _refused(str(error), ErrorCode.INVALID_CONFIG) from None
    check_fencing(proposed, _changed(old, new))
    if name not in proposed.image.topics_by_name:
        code = ErrorCode.UNKNOWN_TOPIC_OR_PARTITION
        raise _refused(f"There is no topic '{name}'.", code)


def _check_broker(
    proposed: ProposedState, name: str, old: Mapping[str, str], new: Mapping[str, str]
) -> None:
    try:
        validate_broker_configs(_changed(old, new), of_all=not name)
    except InvalidConfigError as error:
        raise _refused(str(error)) from None
    if not name and MIN_ISR in old and MIN_ISR not in new:
        message = (
            f"Elections depend on the cluster's {MIN_ISR}: change its value instead of removing it."
        )
        raise _refused(message, ErrorCode.INVALID_CONFIG)


def _check_group(
    proposed: ProposedState, name: str, old: Mapping[str, str], new: Mapping[str, str]
) -> None:
    if not name:
        raise _refused("Name a group: the defaults of all groups are settings of the brokers.")
    _check_dead_letters(proposed, _changed(old, new).get(dead_letters.TOPIC_SETTING, ""))
    brokers = {limit: proposed.value_now(limit) for key in GROUP_CONFIGS for limit in limits(key)}
    every = group_configs(proposed.image, new, proposed.static)
    try:
        validate_group_configs(_changed(old, new), every, brokers)
    except InvalidConfigError as error:
        raise _refused(str(error), ErrorCode.INVALID_CONFIG) from None


def _check_dead_letters(proposed: ProposedState, topic: str) -> None:
    """Refuse a dead-letter topic until all brokers support dead letters.

    Kafka differs: it accepts the setting at any feature level. If the level is too low, Kafka
    discards undeliverable records instead of writing them to the dead-letter topic.
    """
    if topic and level_of(proposed.image, SHARE_GROUPS) < dead_letters.SHARE_VERSION:
        raise _refused(
            f"Dead letters need {SHARE_GROUPS} {dead_letters.SHARE_VERSION}. Once all brokers "
            f"support it: `pegel cluster features upgrade {SHARE_GROUPS}`",
            ErrorCode.INVALID_CONFIG,
        )


def _operate(
    key: ConfigKey | None, values: dict[str, str], operation: ConfigOperation, mode: int
) -> None:
    """Apply one operation to ``values``. An unknown key can only be deleted."""
    if mode == DELETE:
        values.pop(operation.key, None)
        return
    assert operation.value is not None
    if mode == SET:
        values[operation.key] = operation.value
        return
    if key is None or key.type is not ConfigType.LIST:
        verb = "APPEND" if mode == APPEND else "SUBTRACT"
        message = f"{verb} works only on lists: use SET for {operation.key}."
        raise _refused(message, ErrorCode.INVALID_CONFIG)
    items = [trim(i) for i in values.get(operation.key, key.default or "").split(",") if trim(i)]
    given = [trim(i) for i in operation.value.split(",")]
    if mode == APPEND:
        items += [i for i in dict.fromkeys(given) if i not in items]
    else:
        items = [i for i in items if i not in given]
    values[operation.key] = ",".join(items)
