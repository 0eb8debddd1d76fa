"""How many replicas a topic gets, and how many of them acks=all needs, if it does not say.

By default, that is three replicas and a minimum of two. With fewer brokers, a topic gets a replica
on each, and a minimum that lets one of them fail. The module ``growth`` keeps that number in step
with the cluster.
"""

from __future__ import annotations

from collections.abc import Mapping
from dataclasses import dataclass

from pegel_controller.config.broker_keys import BROKER_CONFIGS
from pegel_controller.config.keys import default_value, recover
from pegel_controller.control.proposed_state import ProposedState
from pegel_controller.metadata.replication_defaults import (
    DEFAULT_MIN_ISR,
    DEFAULT_REPLICAS,
    INTERNAL_SETTINGS,
    MIN_ISR,
    MINIMUM_NOTE,
    NO_MINIMUM,
    declared_by,
    is_minimum_chosen,
)

_USUAL_REPLICAS = int(BROKER_CONFIGS[DEFAULT_REPLICAS].default or 1)


@dataclass(frozen=True, slots=True)
class Defaults:
    """The replication settings that are in effect for the whole cluster.

    ``files`` has those in the properties files of this controller and of the registered brokers.
    Where they differ, the highest value counts, because that is the safest.
    """

    files: tuple[Mapping[str, str], ...]
    cluster_minimum: int
    is_minimum_chosen: bool

    @classmethod
    def of(cls, proposed: ProposedState) -> Defaults:
        image = proposed.image
        declared = (declared_by(image, broker) or {} for broker in image.brokers)
        files = (proposed.static, *filter(None, declared))
        is_chosen = is_minimum_chosen(image) or any(MIN_ISR in file for file in files)
        return cls(files, proposed.number_now(MIN_ISR), is_chosen)

    def configured(self, name: str) -> int | None:
        """The value of a setting, if any node has set it."""
        values = (recover(BROKER_CONFIGS[name], file[name]) for file in self.files if name in file)
        return max((value for value in values if isinstance(value, int)), default=None)

    def number(self, name: str) -> int:
        value = self.configured(name) or default_value(BROKER_CONFIGS[name])
        assert isinstance(value, int)
        return value

    def wanted_replicas(self, topic: str, brokers: int) -> int:
        """The replicas of a topic that follows a cluster with so many brokers.

        A higher default.replication.factor applies only to the topics that are created with it.
        """
        if topic in INTERNAL_SETTINGS:
            return min(self.number(INTERNAL_SETTINGS[topic][0]), brokers)
        return min(self.number(DEFAULT_REPLICAS), _USUAL_REPLICAS, brokers)

    def may_shrink(self, topic: str) -> bool:
        """Whether no node's settings ask for a number of replicas for such a topic."""
        is_internal = topic in INTERNAL_SETTINGS
        setting = INTERNAL_SETTINGS[topic][0] if is_internal else DEFAULT_REPLICAS
        return self.configured(setting) is None

    def first_replicas(self, brokers: int) -> int:
        """The replicas of a new topic. As in Kafka, a configured number is never lowered."""
        usual = min(self.number(DEFAULT_REPLICAS), max(1, brokers))
        return self.configured(DEFAULT_REPLICAS) or usual

    def minimum_configs(self, replicas: int) -> dict[str, str]:
        """The configs of a topic with so many replicas whose minimum nobody has chosen.

        The minimum is stored with the topic, because leaders and controllers must agree on it
        (KIP-966), and the cluster's value cannot depend on the number of replicas.
        """
        minimum = self.number(DEFAULT_MIN_ISR)
        yields = self.is_minimum_chosen and self.configured(DEFAULT_MIN_ISR) is None
        if 1 < minimum < replicas and self.cluster_minimum == 1 and not yields:
            return {MIN_ISR: str(minimum), MINIMUM_NOTE: str(minimum)}
        return {MINIMUM_NOTE: NO_MINIMUM}

    def internal_minimum(self, setting: str, replicas: int) -> int:
        """The minimum of an internal topic that has this ``setting`` for it."""
        spares_one = max(min(self.number(setting), replicas - 1), self.cluster_minimum)
        return min(self.configured(setting) or spares_one, replicas)
