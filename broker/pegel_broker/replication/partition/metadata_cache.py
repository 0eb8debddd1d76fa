"""The latest committed metadata that this broker has received, and effective configs. Pure."""

from __future__ import annotations

from collections.abc import Callable, Mapping
from dataclasses import replace

from pegel_broker.log.config import BROKER_SETTINGS, LogConfig
from pegel_controller.config import (
    Value,
    async_brokers_of,
    effective_topic_config,
    is_synced_topic,
    value_now,
)
from pegel_controller.metadata import MetadataImage
from pegel_controller.metadata.image import RESOURCE_TOPIC

_TRANSACTION_STATE = "__transaction_state"
# The internal topics with parts of transactions. Their configs depend on those of other topics.
TRANSACTION_LOGS = frozenset({_TRANSACTION_STATE, "__consumer_offsets"})


class MetadataCache:
    """The metadata as the replicas see it.

    ``image`` is immutable. Only ``ReplicaManager`` replaces it.

    ``broker_epoch`` returns the epoch of the current registration. ``static_configs`` come from the
    node's own configuration.
    """

    def __init__(
        self, node_id: int, broker_epoch: Callable[[], int], static_configs: Mapping[str, str]
    ) -> None:
        self.node_id = node_id
        self.broker_epoch = broker_epoch
        self.image = MetadataImage()
        self._static = static_configs
        # Topics with the same overrides share one computed config. This cache stays valid as long
        # as ``image.configs`` is the same object as ``_known``.
        self._known = self.image.configs
        self._found: dict[frozenset[tuple[str, str]], tuple[Mapping[str, Value], LogConfig]] = {}
        self._has_synced_topics: bool | None = None  # None until it is looked up

    def topic_config(self, topic: str) -> tuple[Mapping[str, Value], LogConfig]:
        """Return the topic's effective config in two forms.

        The first is a mapping that is keyed by Kafka's config names, and the second is a
        ``LogConfig``.
        """
        image = self.image
        if image.configs is not self._known:  # images share this dict until a config changes
            self._known = image.configs
            self._found.clear()
            self._has_synced_topics = None
        overrides = frozenset(image.configs.get((RESOURCE_TOPIC, topic), {}).items())
        found = self._found.get(overrides)
        if found is None:
            values = effective_topic_config(image, topic, self._static, self.node_id)
            values.update({name: self.value_now(name) for name in BROKER_SETTINGS})
            found = self._found[overrides] = (values, LogConfig.from_values(values))
        if topic in TRANSACTION_LOGS and found[1].write_caching and self._syncs_transactions():
            if topic == _TRANSACTION_STATE:
                return found[0], replace(found[1], write_caching=False)
            return found[0], replace(found[1], flush_transactions=True)
        return found

    def _syncs_transactions(self) -> bool:
        """Whether some topic syncs every write, although the brokers' default is not to.

        The decisions and the offsets of that topic's transactions then have to survive as well.
        """
        if self._has_synced_topics is None:
            self._has_synced_topics = any(
                kind == RESOURCE_TOPIC and is_synced_topic(self.image, name, self._static)
                for kind, name in self.image.configs
            )
        return self._has_synced_topics

    def min_insync_replicas(self, topic: str) -> int:
        found = self.topic_config(topic)[0]["min.insync.replicas"]
        assert isinstance(found, int)
        return found

    def async_brokers(self, topic: str) -> frozenset[int]:
        """Return the brokers that the topic's writes should not wait for."""
        return async_brokers_of(self.image, topic, self._static)

    def value_now(self, name: str) -> Value:
        """This node's current value of a broker config."""
        return value_now(self.image, self._static, name, broker_id=self.node_id)

    def number_now(self, name: str) -> int:
        """Return this node's current value of an integer broker config."""
        value = self.value_now(name)
        assert isinstance(value, int)
        return value
