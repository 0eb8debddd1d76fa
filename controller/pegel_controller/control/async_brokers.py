"""Decides whether async.brokers may be set, and finds out whether the cluster depends on it.

When a follower fails, the controller removes it from the ISR, and an asynchronous replica needs a
moment to take its place. With min.insync.replicas=1, the leader would acknowledge records alone
in the meantime. So leaders ignore the setting for such a topic, and operators are told beforehand.
"""

from collections.abc import Sequence

from pegel_controller.config import async_brokers_of, topic_value
from pegel_controller.config.topic_keys import ASYNC_BROKERS
from pegel_controller.control.defaults import Defaults
from pegel_controller.control.proposed_state import ProposedState
from pegel_controller.metadata.features import REPLICATION, level_of
from pegel_controller.metadata.image import RESOURCE_BROKER, RESOURCE_TOPIC, MetadataImage
from pegel_controller.metadata.records import ConfigRecord, Record
from pegel_controller.metadata.replication_defaults import INTERNAL_SETTINGS, MIN_ISR

# Writes always wait for this many replicas, so a partition with no more has none to leave out.
AWAITED_MIN = 2
_ONE_DISK = f"{ASYNC_BROKERS} needs {MIN_ISR}=2 or more, or a record could be on one disk only"


def why_not_changed(proposed: ProposedState, records: Sequence[Record]) -> str:
    """Return why these records, which change one resource's configs, are refused; else ""."""
    changes = {r.key: r for r in records if isinstance(r, ConfigRecord)}
    named, minimum = changes.get(ASYNC_BROKERS), changes.get(MIN_ISR)
    change = named or minimum
    if change is None or change.resource_type not in (RESOURCE_BROKER, RESOURCE_TOPIC):
        return ""
    is_topic, name = change.resource_type == RESOURCE_TOPIC, change.resource_name
    if named is not None and named.value is not None and name and not is_topic:
        return f"Set {ASYNC_BROKERS} for the cluster or for a topic, not for one broker."
    if named is not None and (why := _why_not_named(proposed, named.value or "")):
        return why
    after = proposed.image.apply(records, proposed.image.index)
    if is_topic:
        if minimum is not None and minimum.value is None:
            return ""  # The topic is about to get the default minimum.
        return _why_unsafe(proposed, after, name)
    for topic in sorted(after.topics_by_name):
        if why := _why_unsafe(proposed, after, topic):
            return why
    if not async_brokers_of(after, "", proposed.static):
        return ""
    is_one = _minimum(proposed, after, "") < AWAITED_MIN
    if is_one and (minimum or MIN_ISR not in Defaults.of(proposed).minimum_configs(3)):
        return f"{_ONE_DISK}: raise the cluster's {MIN_ISR}, which new topics get."
    return ""


def why_not_created(
    proposed: ProposedState, topic: str, given: Sequence[str], records: Sequence[Record]
) -> str:
    """Return why the topic of these ``records`` is refused; else "".

    ``given`` has the names of the configs in the request.
    """
    named = next(
        (r.value for r in records if isinstance(r, ConfigRecord) and r.key == ASYNC_BROKERS), None
    )
    if named is None:
        # Nobody could repair the request that creates an internal topic.
        is_chosen = MIN_ISR in given and topic not in INTERNAL_SETTINGS
        if not is_chosen or not async_brokers_of(proposed.image, "", proposed.static):
            return ""
    elif why := _why_not_named(proposed, named):
        return why
    return _why_unsafe(proposed, proposed.image.apply(records, proposed.image.index), topic)


def _why_not_named(proposed: ProposedState, value: str) -> str:
    """Return why this valid list of ids cannot take effect; else ""."""
    if not value.strip():
        return ""
    if level_of(proposed.image, REPLICATION) <= 0:
        return (
            f"{ASYNC_BROKERS} needs {REPLICATION} 1, which every broker and controller must "
            f"support: upgrade them all, and if need be, run "
            f"`pegel cluster features upgrade {REPLICATION}`."
        )
    known = sorted(proposed.image.brokers)
    for broker in map(int, value.split(",")):
        if broker not in known:
            ids = ", ".join(map(str, known))
            return f"{ASYNC_BROKERS} names broker {broker}, but the brokers are {ids}."
    return ""


def _why_unsafe(proposed: ProposedState, image: MetadataImage, topic: str) -> str:
    if (
        not async_brokers_of(image, topic, proposed.static)
        or _minimum(proposed, image, topic) >= AWAITED_MIN
        or all(len(p.target) <= AWAITED_MIN for p in image.topics_by_name[topic].partitions)
    ):
        return ""
    return f"{_ONE_DISK}: raise it for {topic}, or give that topic an empty {ASYNC_BROKERS}."


def _minimum(proposed: ProposedState, image: MetadataImage, topic: str) -> int:
    minimum = topic_value(image, topic, MIN_ISR, proposed.static)
    assert isinstance(minimum, int)
    return minimum


def what_uses_async_brokers(proposed: ProposedState) -> str:
    """Name something that depends on the setting, as the start of a sentence; else return ""."""
    image = proposed.image
    if async_brokers_of(image, "", proposed.static):
        return "The cluster's default"
    for name, topic in sorted(image.topics_by_name.items()):
        own = image.configs.get((RESOURCE_TOPIC, name), {})
        if own.get(ASYNC_BROKERS) or any(p.async_replicas for p in topic.partitions):
            return f"The topic {name}"
    return ""
