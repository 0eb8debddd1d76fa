"""What the metadata remembers about the default replicas and minimum of topics.

All of it is stored as configs, because every release keeps those. A topic's notes are configs of
the topic that no client sees, so they are deleted with the topic.
"""

from __future__ import annotations

import json
from collections.abc import Mapping
from uuid import UUID

from pegel_controller.metadata.image import MetadataImage
from pegel_controller.metadata.records import ConfigRecord

MIN_ISR = "min.insync.replicas"
DEFAULT_MIN_ISR = "default.min.insync.replicas"
DEFAULT_REPLICAS = "default.replication.factor"
# The settings for the replicas of each internal topic, and for its minimum if it has its own.
INTERNAL_SETTINGS: Mapping[str, tuple[str, str | None]] = {
    "__consumer_offsets": ("offsets.topic.replication.factor", None),
    "__share_group_state": (
        "share.coordinator.state.topic.replication.factor",
        "share.coordinator.state.topic.min.isr",
    ),
    "__transaction_state": (
        "transaction.state.log.replication.factor",
        "transaction.state.log.min.isr",
    ),
}
# The controller decides with these settings, so brokers declare their values to it.
_DECLARED = frozenset(
    (
        MIN_ISR,
        DEFAULT_MIN_ISR,
        DEFAULT_REPLICAS,
        *(s for both in INTERNAL_SETTINGS.values() for s in both if s),
    )
)

# The note of a topic whose minimum nobody has chosen. Its value is the minimum that the controller
# has given the topic, or ``NO_MINIMUM``. A controller of 0.8.0 left the note as it was when an
# operator set a minimum; the two values then differ, and the note no longer counts. An internal
# topic has ``CHOSEN`` once an operator has set its minimum.
MINIMUM_NOTE = "pegel.default.minimum"
NO_MINIMUM = "none"
# The note of a topic whose number of replicas ``FOLLOWS`` the cluster's brokers. An internal topic
# does so without a note, until an operator has ``CHOSEN`` its number. Release 0.9.0 has the first
# value only for topics that are short of replicas.
REPLICAS_NOTE = "pegel.default.replicas"
FOLLOWS, CHOSEN = "short", "chosen"
NOTES = (MINIMUM_NOTE, REPLICAS_NOTE)

# This resource has what each broker has declared, under the broker's id. It also has ``MIN_ISR``
# once somebody has chosen the cluster's minimum: every cluster has one, so 1 alone proves nothing.
RESOURCE_DECLARED = 103
# With a broker's id, this is the key of the incarnation that an operator has cordoned.
_CORDONED = "cordoned."


def has_default_minimum(configs: Mapping[str, str]) -> bool:
    """Whether the topic with these configs leaves its min.insync.replicas to the controller."""
    return configs.get(MINIMUM_NOTE) == configs.get(MIN_ISR, NO_MINIMUM)


def to_declare(settings: Mapping[str, str]) -> tuple[tuple[str, str], ...]:
    """The settings in a broker's properties file that it declares to the controller."""
    return tuple((key, settings[key].strip()) for key in sorted(_DECLARED & settings.keys()))


def declared_by(image: MetadataImage, broker: int) -> Mapping[str, str] | None:
    """The settings that the broker has declared; None if it has not yet."""
    text = image.configs.get((RESOURCE_DECLARED, ""), {}).get(str(broker))
    return None if text is None else dict(json.loads(text))


def declaration(broker: int, settings: Mapping[str, str] | None) -> ConfigRecord:
    text = None if settings is None else json.dumps(settings, sort_keys=True)
    return ConfigRecord(RESOURCE_DECLARED, "", str(broker), text)


def cordoned(image: MetadataImage) -> list[int]:
    """The brokers that are being drained. They get no new replicas until they are restarted."""
    notes = image.configs.get((RESOURCE_DECLARED, ""), {})
    return [
        node_id
        for node_id, broker in sorted(image.brokers.items())
        if (noted := notes.get(f"{_CORDONED}{node_id}")) and noted == broker.incarnation.hex
    ]


def cordon(broker: int, incarnation: UUID | None) -> ConfigRecord:
    """The record that cordons this process of a broker, or removes the note."""
    value = None if incarnation is None else incarnation.hex
    return ConfigRecord(RESOURCE_DECLARED, "", f"{_CORDONED}{broker}", value)


def members(image: MetadataImage) -> list[int]:
    """The brokers that count for a default number of replicas, whether they are live or not."""
    return sorted(image.brokers.keys() - cordoned(image))


def is_minimum_chosen(image: MetadataImage) -> bool:
    """Whether somebody has set the cluster's min.insync.replicas."""
    return MIN_ISR in image.configs.get((RESOURCE_DECLARED, ""), {})


MINIMUM_IS_CHOSEN = ConfigRecord(RESOURCE_DECLARED, "", MIN_ISR, CHOSEN)
