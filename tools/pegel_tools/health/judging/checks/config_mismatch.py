"""Finds settings for retention and durability on which brokers disagree. Pure.

Each replica applies the defaults of its own broker. Which records are kept, and what an
acknowledgement means, would then depend on who happens to lead.
"""

from __future__ import annotations

from collections.abc import Mapping

from pegel_tools.health.judging.causes import name_brokers
from pegel_tools.health.judging.problem import Health, Problem

Settings = Mapping[str, str | None]

# Where these differ, the next leader may delete what the current one keeps.
_RETENTION = (
    "log.retention.ms",
    "log.retention.bytes",
    "log.cleanup.policy",
    "log.cleaner.delete.retention.ms",
    "log.cleaner.min.compaction.lag.ms",
)
# These are reported, but do not make the cluster degraded: they differ during every rolling restart
# that changes them, and whoever restarts waits for a healthy cluster after each node.
_DURABILITY = (
    "min.insync.replicas",
    "default.min.insync.replicas",
    "default.replication.factor",
    "unclean.leader.election.enable",
    "write.caching",
    "log.flush.interval.messages",
    "log.flush.interval.ms",
    "offsets.retention.minutes",
)
# Settings that apply if the first one is not set, in this order, with their units in milliseconds.
_SYNONYMS = {
    "log.retention.ms": {"log.retention.minutes": 60_000, "log.retention.hours": 3_600_000},
    "log.flush.interval.ms": {"log.flush.scheduler.interval.ms": 1},
}


def settings_problems(settings: Mapping[int, Settings]) -> list[Problem]:
    """One problem for each setting that differs; ``settings`` are by broker."""
    found = []
    for name in (*_RETENTION, *_DURABILITY):
        brokers: dict[str, list[int]] = {}
        written: dict[str, str] = {}
        for broker, own in sorted(settings.items()):
            if (effective := _in_effect(own, name)) is not None:
                value, line = effective
                brokers.setdefault(value, []).append(broker)
                written.setdefault(value, line)
        if len(brokers) > 1:
            found.append(_problem(name, {written[value]: ids for value, ids in brokers.items()}))
    return found


def _in_effect(settings: Settings, name: str) -> tuple[str, str] | None:
    """The value to compare, and the line that sets it. None if the broker does not report it."""
    for key, unit in {name: 1, **_SYNONYMS.get(name, {})}.items():
        value = settings.get(key)
        if value is None:
            continue
        if value.removeprefix("-").isdecimal():
            return str(max(-1, int(value) * unit)), f"{key}={value}"  # negative: no limit
        return ",".join(sorted(value.split(","))), f"{key}={value}"
    return None


def _problem(name: str, brokers: Mapping[str, list[int]]) -> Problem:
    values = "; ".join(f"{line} on {name_brokers(ids)}" for line, ids in brokers.items())
    about = {"setting": name, "values": dict(brokers)}
    if name in _RETENTION:
        text = f"brokers differ in retention, so some delete records that others keep ({values})"
        command = (
            "give all of them the same settings; to do so at once: "
            f"pegel cluster configs --set {name}=VALUE"
        )
        return Problem(Health.DEGRADED, text, command, "retention differs", about)
    text = f"brokers differ in a setting for durability ({values})"
    command = "give all of them the same settings (pegel cluster configs ID --all)"
    return Problem(Health.HEALTHY, text, command, "durability differs", about)
