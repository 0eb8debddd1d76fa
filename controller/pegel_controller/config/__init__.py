"""Every topic and broker config, declared once, with Kafka's names and defaults.

`topic_keys`, `broker_keys` and `foreign_keys` are the tables. `kinds` parses values as Kafka does,
`keys` validates them, and `resolution` determines which value applies when a config is set in
several places. Validation of changes, DescribeConfigs, `pegel server --list-settings` and
docs/reference/settings.md are derived from them.
"""

from pegel_controller.config.broker_keys import BROKER_CONFIGS
from pegel_controller.config.changes import validate_broker_configs, validate_topic_configs
from pegel_controller.config.group_keys import GROUP_CONFIGS, validate_group_configs
from pegel_controller.config.keys import (
    ConfigKey,
    Effect,
    InvalidConfigError,
    default_value,
    parse,
)
from pegel_controller.config.kinds import INT_MAX, LONG_MAX, ConfigType, Value
from pegel_controller.config.listener_keys import broker_key
from pegel_controller.config.resolution import (
    ConfigEntry,
    ConfigSource,
    ConfigSynonym,
    async_brokers_of,
    async_brokers_with,
    describe_broker_config,
    describe_cluster_config,
    describe_group_config,
    describe_topic_config,
    effective_topic_config,
    group_configs,
    group_overrides,
    is_secret,
    is_synced_topic,
    topic_value,
    value_now,
)
from pegel_controller.config.topic_keys import TOPIC_CONFIGS, syncs_each_write

__all__ = [
    "BROKER_CONFIGS",
    "GROUP_CONFIGS",
    "INT_MAX",
    "LONG_MAX",
    "TOPIC_CONFIGS",
    "ConfigEntry",
    "ConfigKey",
    "ConfigSource",
    "ConfigSynonym",
    "ConfigType",
    "Effect",
    "InvalidConfigError",
    "Value",
    "async_brokers_of",
    "async_brokers_with",
    "broker_key",
    "default_value",
    "describe_broker_config",
    "describe_cluster_config",
    "describe_group_config",
    "describe_topic_config",
    "effective_topic_config",
    "group_configs",
    "group_overrides",
    "is_secret",
    "is_synced_topic",
    "parse",
    "syncs_each_write",
    "topic_value",
    "validate_broker_configs",
    "validate_group_configs",
    "validate_topic_configs",
    "value_now",
]
