"""Keeps each topic's min.insync.replicas in step with its replicas and with the nodes' settings.

Each function applies its records to ``proposed``, with the partition changes that a new minimum
needs (``adopt_minimum``). Topics of 0.8.0 have no note about their minimum, so they keep it.
"""

from collections.abc import Iterable, Mapping

from pegel_controller.control.configs import DELETE
from pegel_controller.control.defaults import Defaults
from pegel_controller.control.elections import adopt_minimum
from pegel_controller.control.proposed_state import ProposedState
from pegel_controller.metadata.image import (
    RESOURCE_BROKER,
    RESOURCE_TOPIC,
    MetadataImage,
    TopicState,
)
from pegel_controller.metadata.records import ConfigRecord, Record
from pegel_controller.metadata.replication_defaults import (
    CHOSEN,
    INTERNAL_SETTINGS,
    MIN_ISR,
    MINIMUM_IS_CHOSEN,
    MINIMUM_NOTE,
    NO_MINIMUM,
    declaration,
    declared_by,
    has_default_minimum,
)
from pegel_controller.rpc.messages import ConfigResource


def configs_of(image: MetadataImage, topic: str) -> Mapping[str, str]:
    return image.configs.get((RESOURCE_TOPIC, topic), {})


def replicas_for_minimum(topic: TopicState, *, has_minimum: bool) -> int:
    """The number of replicas from which a topic's default minimum follows.

    The minimum rises once every partition has enough replicas, and falls once none has.
    """
    factors = (partition.replication_factor for partition in topic.partitions)
    return max(factors) if has_minimum else min(factors)


def configure(
    proposed: ProposedState, configs: Iterable[Record], topics: Iterable[str] = ()
) -> list[Record]:
    """Apply these config records, and then give ``topics`` the default minimum where it is due."""
    before, records = proposed.image, list(configs)
    proposed.apply(records)
    defaults, image = Defaults.of(proposed), proposed.image
    due: list[Record] = []
    for name in topics:
        own = configs_of(image, name)
        if has_default_minimum(own):
            had_minimum = int(configs_of(before, name).get(MIN_ISR, 1)) > 1
            replicas = replicas_for_minimum(image.topics_by_name[name], has_minimum=had_minimum)
            wanted = defaults.minimum_configs(replicas)
            due += [
                ConfigRecord(RESOURCE_TOPIC, name, key, wanted.get(key))
                for key in (MIN_ISR, MINIMUM_NOTE)
                if own.get(key) != wanted.get(key)
            ]
    proposed.apply(due)
    records += due
    return [*records, *adopt_minimum(proposed, before, records)]


def on_altered(
    proposed: ProposedState, resource: ConfigResource, made: list[Record], *, full: bool
) -> list[Record]:
    """Apply ``made``, the records of an operator's change to this resource.

    ``full``: the request lists all configs of the resource, also those that it leaves as they are.
    """
    name = resource.resource_name
    is_changed = any(isinstance(r, ConfigRecord) and r.key == MIN_ISR for r in made)
    is_set = any(o.key == MIN_ISR and (full or o.operation != DELETE) for o in resource.operations)
    if resource.resource_type == RESOURCE_BROKER and (is_changed or (is_set and not full)):
        return configure(proposed, [*made, MINIMUM_IS_CHOSEN], proposed.image.topics_by_name)
    if resource.resource_type == RESOURCE_TOPIC and (is_changed or is_set):
        # A topic that loses its own minimum gets the default one, not a single copy.
        chosen = CHOSEN if name in INTERNAL_SETTINGS else None
        note = ConfigRecord(RESOURCE_TOPIC, name, MINIMUM_NOTE, chosen if is_set else NO_MINIMUM)
        return configure(proposed, [*made, note], [name])
    return configure(proposed, made)


def on_declared(proposed: ProposedState, broker: int, settings: Mapping[str, str]) -> list[Record]:
    """Record a broker's settings if they are new, and make its minimum count for the cluster.

    Only a change of the broker's file changes the cluster's minimum, so a restart does not undo
    what an operator has set since. A broker that is new to the cluster never lowers the minimum.
    """
    before = declared_by(proposed.image, broker)
    if before == settings:
        return []
    records = configure(proposed, [declaration(broker, settings)])
    defaults = Defaults.of(proposed)
    old, new = defaults.cluster_minimum, defaults.configured(MIN_ISR)
    configs: list[Record] = []
    is_changed = settings.get(MIN_ISR) != (before or {}).get(MIN_ISR)
    if is_changed and new is not None and (new > old or (new < old and before is not None)):
        if before is None:
            configs += _keep_minimum(proposed.image, old)
        configs.append(ConfigRecord(RESOURCE_BROKER, "", MIN_ISR, str(new)))
    return records + configure(proposed, configs, proposed.image.topics_by_name)


def _keep_minimum(image: MetadataImage, minimum: int) -> list[Record]:
    """Let the topics of 0.8.0 keep the cluster's present minimum.

    That release ignored a broker's own value, and an upgrade must not stop writes that it accepted.
    """
    return [
        ConfigRecord(RESOURCE_TOPIC, name, MIN_ISR, str(minimum))
        for name in image.topics_by_name
        if configs_of(image, name).keys().isdisjoint((MIN_ISR, MINIMUM_NOTE))
    ]
