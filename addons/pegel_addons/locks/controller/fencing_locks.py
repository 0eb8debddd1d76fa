"""The locks that topics name in ``fencing.lock``. Pure."""

from __future__ import annotations

from collections.abc import Mapping

from pegel_controller.config.kinds import trim
from pegel_controller.config.topic_keys import FENCING_LOCK
from pegel_controller.metadata.image import RESOURCE_TOPIC, ConfigKeyPair

Configs = Mapping[ConfigKeyPair, Mapping[str, str]]


class FencingLocks:
    """A cache of their names. Each hand-over of a lock needs them, and configs seldom change."""

    def __init__(self) -> None:
        self._configs: Configs = {}
        self._names: frozenset[str] = frozenset()

    def among(self, configs: Configs) -> frozenset[str]:
        """The names of the locks."""
        if self._configs is not configs:
            self._configs = configs
            self._names = frozenset(
                trim(values[FENCING_LOCK])  # as brokers read it
                for (kind, _), values in configs.items()
                if kind == RESOURCE_TOPIC and FENCING_LOCK in values
            )
        return self._names
