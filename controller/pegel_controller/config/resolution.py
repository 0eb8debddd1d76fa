"""Which value of a config applies: topic, broker, all brokers, properties file or default."""

from __future__ import annotations

from collections.abc import Mapping, Sequence
from dataclasses import dataclass, replace
from enum import IntEnum

from pegel.text.secret_settings import holds_secret
from pegel_controller.config.broker_keys import BROKER_CONFIGS
from pegel_controller.config.group_keys import GROUP_CONFIGS, limits
from pegel_controller.config.keys import ConfigKey, Effect, default_value, recover
from pegel_controller.config.kinds import ConfigType, Value, write
from pegel_controller.config.listener_keys import broker_key, own_name
from pegel_controller.config.topic_keys import (
    ASYNC_BROKERS,
    TOPIC_CONFIGS,
    is_refused_by_kafka,
    syncs_each_write,
)
from pegel_controller.metadata.features import REPLICATION, level_of
from pegel_controller.metadata.group_configs import configs_of
from pegel_controller.metadata.image import RESOURCE_BROKER, RESOURCE_TOPIC, MetadataImage
from pegel_controller.metadata.replication_defaults import (
    DEFAULT_REPLICAS,
    MIN_ISR,
    has_default_minimum,
    members,
)

_NO_BROKERS: frozenset[int] = frozenset()


class ConfigSource(IntEnum):
    """The numbers are those in DescribeConfigs responses."""

    DYNAMIC_TOPIC_CONFIG = 1
    DYNAMIC_BROKER_CONFIG = 2
    DYNAMIC_DEFAULT_BROKER_CONFIG = 3
    STATIC_BROKER_CONFIG = 4
    DEFAULT_CONFIG = 5
    DYNAMIC_BROKER_LOGGER_CONFIG = 6
    GROUP_CONFIG = 8


@dataclass(frozen=True, slots=True)
class ConfigSynonym:
    """`value` None: it is secret."""

    name: str
    value: str | None
    source: ConfigSource


@dataclass(frozen=True, slots=True)
class ConfigEntry:
    """One config in a DescribeConfigs response; synonyms in order of precedence."""

    key: ConfigKey
    value: str | None
    source: ConfigSource
    synonyms: tuple[ConfigSynonym, ...]
    read_only: bool = False
    sensitive: bool = False


# -- layers


_Places = Sequence[tuple[Mapping[str, str], ConfigSource]]


def _places(image: MetadataImage, static: Mapping[str, str], broker_id: int | None) -> _Places:
    """Where broker configs are set, in order of precedence."""
    found = []
    if broker_id is not None and (own := image.configs.get((RESOURCE_BROKER, str(broker_id)))):
        found.append((own, ConfigSource.DYNAMIC_BROKER_CONFIG))
    if common := image.configs.get((RESOURCE_BROKER, "")):
        found.append((common, ConfigSource.DYNAMIC_DEFAULT_BROKER_CONFIG))
    if static:
        found.append((static, ConfigSource.STATIC_BROKER_CONFIG))
    return found


def _set_in(values: Mapping[str, str], key: ConfigKey) -> Value | None:
    """The value that one place sets, in the config's own unit; None if unset or meaningless."""
    if key.name in values:
        value = recover(key, values[key.name])
        if value is not None:
            return value
    for name, factor in key.coarser:
        if name in values:
            units = recover(BROKER_CONFIGS[name], values[name])
            if isinstance(units, int):
                return units * factor if units >= 0 else -1
    return None


def _default(key: ConfigKey) -> Value:
    if key.default is None and key.coarser:
        declared = ((name, BROKER_CONFIGS[name].default) for name, _ in key.coarser)
        found = _set_in({name: text for name, text in declared if text is not None}, key)
        assert found is not None
        return found
    return default_value(key)


_DEFAULTS = {
    name: _default(key)
    for table in (TOPIC_CONFIGS, GROUP_CONFIGS, BROKER_CONFIGS)
    for name, key in table.items()
}


def _broker_value(places: _Places, key: ConfigKey) -> Value:
    for values, _ in places:
        found = _set_in(values, key)
        if found is not None:
            return found
    return _DEFAULTS[key.name] if key.name in _DEFAULTS else default_value(key)


def _own_value(places: _Places, overrides: Mapping[str, str], key: ConfigKey) -> Value:
    if key.name in overrides:
        value = recover(key, overrides[key.name])
        if value is not None:
            return value
    if places and key.broker_synonym:
        return _broker_value(places, BROKER_CONFIGS[key.broker_synonym])
    return _DEFAULTS[key.name]


def value_now(
    image: MetadataImage,
    static: Mapping[str, str],
    name: str,
    *,
    broker_id: int | None = None,
    listener: str = "",
) -> Value:
    """A broker config's current value: set for the broker, for all brokers, static, default.

    Without ``broker_id``, the value that applies to the cluster. With ``listener``, its own value
    if it has one. Ask again each time the value is used, because a dynamic config may change.
    """
    places = _places(image, static, broker_id)
    key = BROKER_CONFIGS[name]
    if listener:
        own = own_name(listener, name)
        if any(own in values for values, _ in places):
            key = broker_key(own) or key
    if name == DEFAULT_REPLICAS and not any(name in values for values, _ in places):
        return _usual_replicas(image)
    return _broker_value(places, key)


def _usual_replicas(image: MetadataImage) -> int:
    """The default of default.replication.factor, as far as the cluster has brokers for it."""
    most = _DEFAULTS[DEFAULT_REPLICAS]
    assert isinstance(most, int)
    return max(1, min(most, len(members(image))))


def topic_value(image: MetadataImage, topic: str, name: str, static: Mapping[str, str]) -> Value:
    """One effective value; the controller needs it for every partition it elects a leader for."""
    overrides = image.configs.get((RESOURCE_TOPIC, topic), {})
    return _own_value(_places(image, static, None), overrides, TOPIC_CONFIGS[name])


def is_synced_topic(image: MetadataImage, topic: str, static: Mapping[str, str]) -> bool:
    """Whether the topic has every committed record on its replicas' disks."""
    values = (topic_value(image, topic, n, static) for n in ("write.caching", "flush.messages"))
    return syncs_each_write(*values)


def async_brokers_of(image: MetadataImage, topic: str, static: Mapping[str, str]) -> frozenset[int]:
    """The brokers that the topic's writes should not wait for; for "", the cluster's default."""
    return async_brokers_with(image, image.configs.get((RESOURCE_TOPIC, topic), {}), static)


def async_brokers_with(
    image: MetadataImage, overrides: Mapping[str, str], static: Mapping[str, str]
) -> frozenset[int]:
    """Like ``async_brokers_of``, for a topic that has these configs of its own.

    A value in a properties file has no effect until all nodes know the setting.
    """
    named = _own_value(_places(image, static, None), overrides, TOPIC_CONFIGS[ASYNC_BROKERS])
    assert isinstance(named, list)
    if not named or level_of(image, REPLICATION) <= 0:
        return _NO_BROKERS
    # Earlier releases stored any text under a broker setting that they did not know.
    return frozenset(int(broker) for broker in named if broker.isdecimal())


def effective_topic_config(
    image: MetadataImage, topic: str, static: Mapping[str, str], broker_id: int | None = None
) -> dict[str, Value]:
    """The effective, typed values of all configs of `topic`."""
    overrides = image.configs.get((RESOURCE_TOPIC, topic), {})
    places = _places(image, static, broker_id)
    return {name: _own_value(places, overrides, key) for name, key in TOPIC_CONFIGS.items()}


def group_overrides(image: MetadataImage, group: str) -> dict[str, str]:
    """The configs that the group has of its own."""
    return configs_of(image, group, GROUP_CONFIGS)


def group_configs(
    image: MetadataImage,
    overrides: Mapping[str, str],
    static: Mapping[str, str],
    broker_id: int | None = None,
) -> dict[str, Value]:
    """The values that apply to a group, within the limits that the brokers have now."""
    places = _places(image, static, broker_id)
    found = {name: _own_value(places, overrides, key) for name, key in GROUP_CONFIGS.items()}
    for name in overrides.keys() & found.keys():
        if bounds := [_broker_value(places, BROKER_CONFIGS[limit]) for limit in limits(name)]:
            least, most = bounds
            found[name] = max(least, min(found[name], most))
    return found


# -- DescribeConfigs


def _names(name: str) -> tuple[str, ...]:
    key = BROKER_CONFIGS.get(name)
    return (name, *(coarser for coarser, _ in key.coarser)) if key else (name,)


def _by_default(name: str) -> tuple[ConfigSynonym, ...]:
    return tuple(
        ConfigSynonym(each, BROKER_CONFIGS[each].default, ConfigSource.DEFAULT_CONFIG)
        for each in _names(name)
        if BROKER_CONFIGS[each].default is not None
    )


_BY_DEFAULT = {name: _by_default(name) for name, key in BROKER_CONFIGS.items() if key.listed}


def _synonyms(places: _Places, name: str) -> list[ConfigSynonym]:
    """Where a broker config is set and to what, in order of precedence.

    Kafka leaves out whatever comes before the first place that sets the name itself, so
    milliseconds derived from hours have no synonyms and count as a default.
    """
    found = [
        ConfigSynonym(each, values[each], source)
        for values, source in places
        for each in _names(name)
        if each in values
    ]
    found += _BY_DEFAULT.get(name, ())
    while found and found[0].name != name:
        del found[0]
    return found


def describe_topic_config(
    image: MetadataImage, topic: str, static: Mapping[str, str], broker_id: int | None = None
) -> dict[str, ConfigEntry]:
    """Every topic config: override → dynamic broker → dynamic default → static → default."""
    overrides = image.configs.get((RESOURCE_TOPIC, topic), {})
    places = _places(image, static, broker_id)
    entries = _described(places, overrides, TOPIC_CONFIGS, ConfigSource.DYNAMIC_TOPIC_CONFIG)
    if MIN_ISR in overrides and has_default_minimum(overrides):
        # Tools that manage topics would keep deleting a config that their user has not set.
        entries[MIN_ISR] = _as_default(entries[MIN_ISR], overrides[MIN_ISR])
    for name, entry in entries.items():
        # MirrorMaker 2 leaves read-only configs out. Otherwise Kafka would refuse the others too.
        if is_refused_by_kafka(name, entry.value):
            entries[name] = replace(entry, read_only=True)
    return entries


def _as_default(entry: ConfigEntry, value: str) -> ConfigEntry:
    source = ConfigSource.DEFAULT_CONFIG
    synonyms = (ConfigSynonym(entry.key.name, value, source),)
    return replace(entry, value=value, source=source, synonyms=synonyms)


def describe_group_config(
    image: MetadataImage, group: str, static: Mapping[str, str], broker_id: int | None = None
) -> dict[str, ConfigEntry]:
    """Every config of a group, like those of a topic. The group need not exist."""
    overrides = group_overrides(image, group)
    places = _places(image, static, broker_id)
    return _described(places, overrides, GROUP_CONFIGS, ConfigSource.GROUP_CONFIG)


def _described(
    places: _Places, overrides: Mapping[str, str], table: Mapping[str, ConfigKey], own: ConfigSource
) -> dict[str, ConfigEntry]:
    entries = {}
    for name, key in table.items():
        if not key.listed and name not in overrides:
            continue
        text = write(_own_value(places, overrides, key))
        layers = _synonyms(places, key.broker_synonym) if key.broker_synonym else []
        if name in overrides:
            layers.insert(0, ConfigSynonym(name, text, own))
        source = layers[0].source if layers else ConfigSource.DEFAULT_CONFIG
        entries[name] = ConfigEntry(key, text, source, tuple(layers))
    return entries


def _unknown(name: str) -> ConfigKey:
    """A config that a plug-in of Kafka might read. Its value is hidden: it may be a secret."""
    return ConfigKey(name, ConfigType.UNKNOWN, None, "Unknown, and has no effect.")


def _secret(key: ConfigKey) -> bool:
    return key.type is ConfigType.UNKNOWN or holds_secret(key.name)


def is_secret(name: str) -> bool:
    """Whether the value of a broker config must be hidden."""
    return _secret(broker_key(name) or _unknown(name))


def _hide(layers: list[ConfigSynonym]) -> list[ConfigSynonym]:
    return [ConfigSynonym(layer.name, None, layer.source) for layer in layers]


def describe_broker_config(
    image: MetadataImage, broker_id: int, static: Mapping[str, str]
) -> dict[str, ConfigEntry]:
    """Every config that has an effect here, and all others that are set."""
    places = _places(image, static, broker_id)
    given = {name for values, _ in places for name in values}
    names = [n for n, key in BROKER_CONFIGS.items() if key.effect is Effect.WORKS and key.listed]
    names += sorted(given - set(names))
    entries = {}
    for name in names:
        key = broker_key(name) or _unknown(name)
        layers = _synonyms(places, name)
        source = layers[0].source if layers else ConfigSource.DEFAULT_CONFIG
        text = None
        if _secret(key):
            layers = _hide(layers)
        elif layers:
            text = write(_broker_value(places, key))
        entries[name] = ConfigEntry(key, text, source, tuple(layers), not key.dynamic, _secret(key))
    if DEFAULT_REPLICAS not in given:  # Some clients read it, and then ask for so many replicas.
        usual = str(_usual_replicas(image))
        entries[DEFAULT_REPLICAS] = _as_default(entries[DEFAULT_REPLICAS], usual)
    return entries


def describe_cluster_config(image: MetadataImage) -> dict[str, ConfigEntry]:
    """What is set for all brokers, as written: no defaults, no values of single brokers."""
    entries = {}
    source = ConfigSource.DYNAMIC_DEFAULT_BROKER_CONFIG
    for name, text in image.configs.get((RESOURCE_BROKER, ""), {}).items():
        key = broker_key(name) or _unknown(name)
        shown = None if _secret(key) else text
        entries[name] = ConfigEntry(
            key, shown, source, (ConfigSynonym(name, shown, source),), not key.dynamic, _secret(key)
        )
    return entries
