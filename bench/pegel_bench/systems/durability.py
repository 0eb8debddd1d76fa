"""Says when the brokers of a target sync the bench's topics."""

from __future__ import annotations

from collections.abc import Mapping

from pegel.errors import PegelError
from pegel_bench.systems.targets import Target, administer

UNKNOWN = "syncs are as the cluster has configured them"
# A topic's configs, and the settings of a broker that give their defaults.
_LIMITS = {"flush.messages": "log.flush.interval.messages", "flush.ms": "log.flush.interval.ms"}
_NEVER = (None, "", str(2**63 - 1))
_SYNCED = "every acknowledged batch is synced"
_SYNCED_WITH_ALL = "every batch that is acknowledged with acks=all is synced"


def planned(target: Target, topic_config: Mapping[str, str]) -> dict[str, str]:
    """The report's entries on a target, as far as the options of the run decide them."""
    config = {name: target.settings.get(setting) for name, setting in _LIMITS.items()}
    if target.is_pegel and target.cluster is not None:
        config["write.caching"] = target.settings.get("write.caching", "false")
    config |= {**target.topic_config, **topic_config}
    return _entries(target, config, is_whole=target.cluster is not None)


def observed(target: Target, topic: str) -> dict[str, str]:
    """The same entries from the configs of a topic; none if the cluster does not show them."""
    try:
        found = administer(target, lambda client: client.admin.describe_config("topic", topic))
    except PegelError:
        return {}
    return _entries(target, {entry.name: entry.value for entry in found}, is_whole=True)


def waits_for_disk(entries: Mapping[str, str]) -> bool:
    """Whether a target with these entries acknowledges acks=all only after a sync."""
    return entries["durability"] in (_SYNCED, _SYNCED_WITH_ALL)


def _entries(target: Target, config: Mapping[str, str | None], *, is_whole: bool) -> dict[str, str]:
    if config.get("flush.messages") == "1":
        return {"durability": _SYNCED, "syncs": "each write is synced"}
    # Kafka does not have this config, and Redpanda also knows the value "disabled".
    if (config.get("write.caching") or "true").strip().lower() != "true":
        return {"durability": _SYNCED_WITH_ALL, "syncs": "acks=all waits for the disks"}
    durability = "page cache and replication"
    if target.cluster is None:
        durability = "as configured in the cluster; the topic does not require a sync"
    syncs = "writes are not synced" if is_whole else UNKNOWN
    if limits := [f"{name}={config[name]}" for name in _LIMITS if config.get(name) not in _NEVER]:
        syncs = f"writes are synced by {' and '.join(limits)}"
    return {"durability": durability, "syncs": syncs}
