"""Validates changes to the configs of a topic, a broker or all brokers."""

from __future__ import annotations

import difflib
import re
from collections.abc import Mapping

from pegel_controller.config.broker_keys import BROKER_CONFIGS
from pegel_controller.config.group_keys import GROUP_CONFIGS
from pegel_controller.config.keys import Effect, InvalidConfigError, parse, recover
from pegel_controller.config.listener_keys import NOT_OF_A_LISTENER, PREFIX, broker_key
from pegel_controller.config.topic_keys import TOPIC_CONFIGS

# A broker's credentials, certificates and disks: Kafka accepts changes only for one broker at a
# time.
_OF_ONE_BROKER = (PREFIX, "sasl.", "ssl.", "principal.builder.class", "cordoned.log.dirs")
_LAGS = ("min.compaction.lag.ms", "max.compaction.lag.ms")
_OF_CLIENTS = {
    "acks",
    "auto.commit.interval.ms",
    "auto.offset.reset",
    "batch.size",
    "delivery.timeout.ms",
    "enable.auto.commit",
    "enable.idempotence",
    "isolation.level",
    "linger.ms",
    "max.poll.interval.ms",
    "max.poll.records",
    "max.request.size",
    "retries",
    "session.timeout.ms",
}
# Properties of a topic that people take for settings, and the option that changes each.
_OPTIONS = {
    **dict.fromkeys(("replication.factor", "default.replication.factor"), "--replication"),
    **dict.fromkeys(("partitions", "num.partitions"), "--partitions"),
}


def validate_topic_configs(
    configs: Mapping[str, str], kept: Mapping[str, str] | None = None
) -> None:
    """`kept`: what the topic already has and keeps; it is not validated again.

    Raises `InvalidConfigError` for the first key (sorted) that is unknown or has an invalid value.
    """
    for name in sorted(configs):
        key = TOPIC_CONFIGS.get(name)
        if key is None:
            raise InvalidConfigError(f"Topics have no setting {name}{_instead_of(name)}")
        parse(key, configs[name])
    every = {**(kept or {}), **configs}
    if any(name in configs for name in _LAGS) and all(name in every for name in _LAGS):
        _check_lags(every)


def _instead_of(name: str) -> str:
    if name in _OPTIONS:
        return f": give {_OPTIONS[name]} to `pegel topics create` or `pegel topics alter`"
    return meant_topic_setting(name)


def meant_topic_setting(name: str) -> str:
    """Return a hint for an unknown topic setting. It never suggests one that has no effect."""
    working = [key for key in TOPIC_CONFIGS.values() if key.effect is not Effect.IDLE]
    in_ms = re.sub(r"\.(hours|minutes)$", ".ms", name)
    for key in working:
        if in_ms and key.broker_synonym == in_ms != key.name:
            return f" (that is a broker's setting; for a topic, use {key.name})"
    close = difflib.get_close_matches(in_ms, [key.name for key in working], 1, 0.7)
    return f" (did you mean {close[0]}?)" if close else ""


def _check_lags(configs: Mapping[str, str]) -> None:
    """The minimum lag must not exceed the maximum: compaction must be allowed first."""
    least, most = (recover(TOPIC_CONFIGS[name], configs[name]) for name in _LAGS)
    if isinstance(least, int) and isinstance(most, int) and least > most:
        raise InvalidConfigError(
            f"min.compaction.lag.ms is {least}, and must not be more than max.compaction.lag.ms, "
            f"which is {most}"
        )


def validate_broker_configs(configs: Mapping[str, str], *, of_all: bool = False) -> None:
    """Unknown names are accepted, as in Kafka, where plug-ins keep their configs this way.
    The names of a topic's, a group's or a client's settings are refused, and so are typos.

    `of_all`: the configs are for all brokers.
    """
    known = {name: key for name in sorted(configs) if (key := broker_key(name)) is not None}
    fixed = [name for name, key in known.items() if not key.dynamic]
    if fixed:
        raise InvalidConfigError(
            f"These settings cannot change while a node runs: [{', '.join(fixed)}]; restart "
            "`pegel up` with --set, or for any other cluster, set them in "
            "the properties file of each node and restart it"
        )
    own = [name for name in known if name.startswith(_OF_ONE_BROKER)]
    if own and of_all:
        raise InvalidConfigError(
            f"These settings belong to a single broker, so give its id: [{', '.join(own)}]"
        )
    for name in sorted(configs):
        if name in known:
            parse(known[name], configs[name])
        elif name.startswith(PREFIX):
            raise InvalidConfigError(f"{name}: {NOT_OF_A_LISTENER}")
        elif advice := misplaced_setting(name):
            raise InvalidConfigError(f"Brokers have no setting {name}: {advice}")
        elif close := closest_broker_setting(name):
            raise InvalidConfigError(f"Brokers have no setting {name}: did you mean {close}?")


def closest_broker_setting(name: str) -> str:
    """Return the broker setting of which ``name`` looks like a typo, or "" if there is none."""
    return next(iter(difflib.get_close_matches(name, BROKER_CONFIGS, 1, 0.8)), "")


def misplaced_setting(name: str) -> str:
    """Say where a setting belongs that brokers do not have; "" if nothing else has it either."""
    for kind, table in (("topic", TOPIC_CONFIGS), ("group", GROUP_CONFIGS)):
        if (key := table.get(name)) is not None:
            for_all = f"; for all {kind}s, set {key.broker_synonym}" if key.broker_synonym else ""
            return f"set it for a {kind}, with `pegel {kind}s configs`{for_all}"
    return "set it in your producers or consumers" if name in _OF_CLIENTS else ""
