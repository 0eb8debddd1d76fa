"""The dynamic settings of groups, with the values that apply now."""

from __future__ import annotations

from collections.abc import Callable, Mapping
from typing import NamedTuple

from pegel_broker.coordinator.group.consumer.options import ConsumerOptions
from pegel_controller.config import Value, group_configs, group_overrides, value_now
from pegel_controller.metadata import MetadataImage
from pegel_controller.metadata.group_configs import groups_with_configs

# The cache key for all groups that have no settings of their own.
_COMMON = ""


class EffectiveSettings(NamedTuple):
    """The settings of one group of any kind.

    The attribute ``own`` maps the name of each group config to its value for this group.
    """

    consumer: ConsumerOptions
    own: Mapping[str, Value]
    offset_metadata_max_bytes: int
    initial_rebalance_delay: float


class GroupSettings:
    """The current settings of all groups, cached until any config changes.

    The argument ``static`` holds the properties with which this node was started.
    """

    def __init__(
        self, image: Callable[[], MetadataImage], static: Mapping[str, str], broker_id: int
    ) -> None:
        self._image = image
        self._static = static
        self._broker_id = broker_id
        self._seen: object = None
        # Groups that have settings of their own.
        self._special: frozenset[str] = frozenset()
        self._known: dict[str, EffectiveSettings] = {}

    def consumer(self, group_id: str) -> ConsumerOptions:
        return self.of(group_id).consumer

    def offset_metadata_max_bytes(self) -> int:
        """Return ``offset.metadata.max.bytes``, which is the same for all groups."""
        return self.of(_COMMON).offset_metadata_max_bytes

    def initial_rebalance_delay(self) -> float:
        """Return the initial rebalance delay in seconds, which is the same for all groups."""
        return self.of(_COMMON).initial_rebalance_delay

    def number(self, name: str) -> int:
        """Return the current value of an integer-valued broker config."""
        found = self._value(name)
        assert isinstance(found, int)
        return found

    def _value(self, name: str) -> Value:
        return value_now(self._image(), self._static, name, broker_id=self._broker_id)

    def of(self, group_id: str) -> EffectiveSettings:
        image = self._image()
        if image.configs is not self._seen:
            self._seen = image.configs
            self._special = frozenset(groups_with_configs(image))
            self._known.clear()
        name = group_id if group_id in self._special else _COMMON
        found = self._known.get(name)
        if found is None:
            found = self._known[name] = self._options(image, name)
        return found

    def _options(self, image: MetadataImage, group_id: str) -> EffectiveSettings:
        value, number = self._value, self.number
        own = group_configs(image, group_overrides(image, group_id), self._static, self._broker_id)
        policy = value("group.consumer.migration.policy")
        assignors = value("group.consumer.assignors")
        assert isinstance(assignors, list)
        consumer = ConsumerOptions(
            session_timeout_ms=int(own["consumer.session.timeout.ms"]),  # type: ignore[arg-type]
            heartbeat_interval_ms=int(own["consumer.heartbeat.interval.ms"]),  # type: ignore[arg-type]
            assignment_interval_ms=int(own["consumer.assignment.interval.ms"]),  # type: ignore[arg-type]
            regex_refresh_interval_ms=number("group.consumer.regex.refresh.interval.ms"),
            max_size=number("group.consumer.max.size"),
            assignors=tuple(assignors) or ("uniform",),
            may_upgrade=policy in ("bidirectional", "upgrade"),
            may_downgrade=policy in ("bidirectional", "downgrade"),
            max_classic_size=number("group.max.size"),
        )
        return EffectiveSettings(
            consumer,
            own,
            offset_metadata_max_bytes=number("offset.metadata.max.bytes"),
            initial_rebalance_delay=number("group.initial.rebalance.delay.ms") / 1000,
        )
