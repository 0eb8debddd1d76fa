"""Settings of brokers and of single groups, as consumer groups and share groups get them."""

from __future__ import annotations

import pytest

from pegel_addons.queues.broker.group.options import ShareGroupOptions
from pegel_addons.queues.broker.leader.options import EARLIEST, LATEST, ShareOptions
from pegel_addons.queues.broker.leader.partition import ShareLimits
from pegel_addons.queues.broker.service import share_group_options
from pegel_broker.coordinator.group.consumer.options import ConsumerOptions
from pegel_broker.coordinator.group_settings import GroupSettings
from pegel_broker.coordinator.manager import internal_topic
from pegel_controller.config import value_now
from pegel_controller.metadata import MetadataImage
from pegel_controller.metadata.group_configs import record_of

# The settings with the least and the greatest value of a group's own.
LIMITS = {
    "consumer.assignment.interval.ms": (
        "group.consumer.min.assignment.interval.ms", "group.consumer.max.assignment.interval.ms",
    ),
    "consumer.heartbeat.interval.ms": (
        "group.consumer.min.heartbeat.interval.ms", "group.consumer.max.heartbeat.interval.ms",
    ),
    "consumer.session.timeout.ms": (
        "group.consumer.min.session.timeout.ms", "group.consumer.max.session.timeout.ms",
    ),
    "share.delivery.count.limit": (
        "group.share.min.delivery.count.limit", "group.share.max.delivery.count.limit",
    ),
    "share.heartbeat.interval.ms": (
        "group.share.min.heartbeat.interval.ms", "group.share.max.heartbeat.interval.ms",
    ),
    "share.partition.max.record.locks": (
        "group.share.min.partition.max.record.locks", "group.share.max.partition.max.record.locks",
    ),
    "share.record.lock.duration.ms": (
        "group.share.min.record.lock.duration.ms", "group.share.max.record.lock.duration.ms",
    ),
    "share.session.timeout.ms": (
        "group.share.min.session.timeout.ms", "group.share.max.session.timeout.ms",
    ),
}  # fmt: skip


def settings(static: dict[str, str], **own: str) -> GroupSettings:
    """Of brokers, and of the group ``g``."""
    records = [record_of("g", name.replace("_", "."), value) for name, value in own.items()]
    image = MetadataImage().apply(records, 1)
    return GroupSettings(lambda: image, static, 1)


def test_settings_of_brokers_apply_to_consumer_groups() -> None:
    found = settings(
        {
            "group.consumer.session.timeout.ms": "50000",
            "group.consumer.heartbeat.interval.ms": "6000",
            "group.consumer.assignment.interval.ms": "7",
            "group.consumer.regex.refresh.interval.ms": "20000",
            "group.consumer.max.size": "8",
            "group.consumer.assignors": "range",
            "group.consumer.migration.policy": "upgrade",
            "group.max.size": "9",
        }
    ).consumer("another")
    assert found == ConsumerOptions(
        50_000,
        6_000,
        7,
        20_000,
        8,
        ("range",),
        may_upgrade=True,
        may_downgrade=False,
        max_classic_size=9,
    )


def test_settings_of_brokers_apply_to_share_groups() -> None:
    found = settings(
        {
            "group.share.session.timeout.ms": "50000",
            "group.share.heartbeat.interval.ms": "6000",
            "group.share.max.size": "7",
            "group.share.delivery.count.limit": "3",
            "group.share.record.lock.duration.ms": "20000",
            "group.share.partition.max.record.locks": "300",
        }
    )
    assert share_group_options(found, "another") == ShareGroupOptions(50_000, 6_000, 7)
    own = found.of("another").own
    assert ShareOptions.of(own) == ShareOptions(
        ShareLimits(3, 20.0, 300), LATEST, session_seconds=50.0
    )


@pytest.mark.parametrize("name", LIMITS)
def test_brokers_limit_the_settings_of_groups(name: str) -> None:
    static = dict(zip(LIMITS[name], ("2500", "2600"), strict=True))
    if name == "share.delivery.count.limit":
        static = dict(zip(LIMITS[name], ("3", "6"), strict=True))
    least, most = map(int, static.values())
    assert settings(static, **{name: "1"}).of("g").own[name] == least
    assert settings(static, **{name: "9999999"}).of("g").own[name] == most


@pytest.mark.parametrize(
    ("begin", "begin_ms"),
    [("earliest", EARLIEST), ("latest", LATEST), ("by_duration:P1DT2H3M4.5S", 93_784_500)],
)
def test_where_a_share_group_begins(begin: str, begin_ms: int) -> None:
    own = settings({}, share_auto_offset_reset=begin, share_isolation_level="read_committed")
    found = ShareOptions.of(own.of("g").own)
    assert (found.begin_ms, found.read_committed) == (begin_ms, True)


def test_the_topic_of_the_persister() -> None:
    static = {
        "share.coordinator.state.topic.num.partitions": "3",
        "share.coordinator.state.topic.replication.factor": "2",
        "share.coordinator.state.topic.segment.bytes": "1000000",
        "share.coordinator.state.topic.min.isr": "2",
    }
    topic = internal_topic(
        "__share_group_state",
        5,
        lambda name: int(value_now(MetadataImage(), static, name)),  # type: ignore[arg-type]
    )
    assert topic is not None
    assert (topic.num_partitions, topic.replication_factor) == (3, 2)
    assert dict(topic.configs) == {
        "cleanup.policy": "delete",
        "retention.ms": "-1",
        "segment.bytes": "1000000",
        "min.insync.replicas": "2",
        "compression.type": "producer",
    }
