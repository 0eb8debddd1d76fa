"""The configs of single groups (KIP-848, KIP-932), with the broker configs that give defaults.

The brokers' ``group.….min.…`` and ``….max.…`` limit what a group can have.
"""

from __future__ import annotations

from collections.abc import Mapping

from pegel.text.parsing.iso_duration import duration_ms
from pegel_controller.config.keys import ConfigKey, Effect, InvalidConfigError, parse, table
from pegel_controller.config.kinds import ConfigType, Value

_T = ConfigType


def _group(name: str, default: int, doc: str, low: int) -> ConfigKey:
    return ConfigKey(
        name, _T.INT, str(default), doc, "group", f"group.{name}", dynamic=True, minimum=low
    )


# Where a share group begins.
EARLIEST, LATEST, BY_DURATION = "earliest", "latest", "by_duration:"


def _wrong_beginning(value: Value) -> str:
    text = str(value)
    if text in (EARLIEST, LATEST):
        return ""
    if not text.startswith(BY_DURATION):
        return "it must be earliest, latest or by_duration:<ISO 8601 duration>"
    try:
        duration_ms(text.removeprefix(BY_DURATION))
    except ValueError as error:
        return str(error)
    return ""


def _wrong_dead_letter_topic(value: Value) -> str:
    return (
        "names that begin with '__' are reserved for internal topics"
        if str(value).startswith("__")
        else ""
    )


def _offload(kind: str) -> ConfigKey:
    return ConfigKey(
        f"{kind}.assignor.offload.enable",
        _T.BOOLEAN,
        "true",
        "Whether partitions are assigned on a thread of their own.",
        "group",
        dynamic=True,
        listed=False,
        effect=Effect.IDLE,
        why="the coordinator assigns partitions itself",
    )


GROUP_CONFIGS = table([
    _group("consumer.assignment.interval.ms", 1_000,
           "Minimum time between assignments of the group's partitions.", 0),
    _offload("consumer"),
    _group("consumer.heartbeat.interval.ms", 5_000,
           "How often the group's members send heartbeats.", 1),
    _group("consumer.session.timeout.ms", 45_000,
           "A member that sends no heartbeat for this long loses its partitions.", 1),
    ConfigKey("errors.deadletterqueue.copy.record.enable", _T.BOOLEAN, "false",
              "Whether a dead letter has the key and value of its record, or only says where that "
              "is.", "group", dynamic=True),
    ConfigKey("errors.deadletterqueue.topic.name", _T.STRING, "",
              "The topic to which brokers write a dead letter for each record that the share group "
              "rejects or gives up.", "group", dynamic=True, check=_wrong_dead_letter_topic),
    ConfigKey("share.assignment.interval.ms", _T.INT, "1000",
              "Minimum time between assignments of the share group's partitions.", "group",
              "group.share.assignment.interval.ms", dynamic=True, minimum=0, effect=Effect.IDLE,
              why="members of share groups get their partitions at once"),
    _offload("share"),
    ConfigKey("share.auto.offset.reset", _T.STRING, LATEST,
              "Where a share group begins in a partition: earliest, latest, or, for example, one "
              "hour ago (by_duration:PT1H).", "group", dynamic=True, check=_wrong_beginning),
    _group("share.delivery.count.limit", 5,
           "How often a record is delivered before it is given up.", 2),
    _group("share.heartbeat.interval.ms", 5_000,
           "How often members of the share group send heartbeats.", 1),
    ConfigKey("share.isolation.level", _T.STRING, "read_uncommitted",
              "read_committed: the share group gets no records of aborted transactions.", "group",
              dynamic=True, choices=("read_committed", "read_uncommitted")),
    _group("share.partition.max.record.locks", 2_000,
           "Records of a partition that the group may have received and not completed.", 100),
    _group("share.record.lock.duration.ms", 30_000,
           "How long a member may work on a record before others get it.", 1_000),
    ConfigKey("share.renew.acknowledge.enable", _T.BOOLEAN, "true",
              "Whether members may renew the locks of their records.", "group", dynamic=True),
    _group("share.session.timeout.ms", 45_000,
           "A member of the share group that sends no heartbeat for this long is removed.", 1),
])  # fmt: skip


def limits(name: str) -> tuple[str, ...]:
    """The broker configs with the least and the greatest value of a group's config, if any."""
    if GROUP_CONFIGS[name].type is not _T.INT:
        return ()
    kind, _, rest = name.partition(".")
    return f"group.{kind}.min.{rest}", f"group.{kind}.max.{rest}"


def validate_group_configs(
    configs: Mapping[str, str], every: Mapping[str, Value], brokers: Mapping[str, Value]
) -> None:
    """``every``: all values that the group would have; ``brokers``: present values of brokers.

    Raises `InvalidConfigError` for the first key (sorted) that is unknown or has an invalid value.
    """
    for name in sorted(configs):
        key = GROUP_CONFIGS.get(name)
        if key is None:
            raise InvalidConfigError(f"Groups have no setting {name}")
        value = parse(key, configs[name])
        for limit, word in zip(limits(name), ("greater", "less"), strict=False):
            bound = brokers[limit]
            wrong = value < bound if word == "greater" else value > bound  # type: ignore[operator]
            if wrong:
                raise InvalidConfigError(
                    f"{name} must be {word} than or equal to {limit} ({bound})"
                )
    for kind in ("consumer", "share"):
        session, heartbeat = f"{kind}.session.timeout.ms", f"{kind}.heartbeat.interval.ms"
        if every[session] <= every[heartbeat]:  # type: ignore[operator]
            raise InvalidConfigError(f"{session} must be greater than {heartbeat}")
