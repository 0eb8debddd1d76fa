"""Generates the manual's page of settings from the tables: ``python -m …config.document``."""

from __future__ import annotations

import sys
from collections.abc import Iterable, Iterator

from pegel_controller.config.broker_keys import BROKER_CONFIGS
from pegel_controller.config.group_keys import GROUP_CONFIGS
from pegel_controller.config.keys import ConfigKey, Effect
from pegel_controller.config.kinds import INT_MAX, LONG_MAX, ConfigType
from pegel_controller.config.topic_keys import TOPIC_CONFIGS

_HEAD = """\
# Settings

Names and validation are those of Apache Kafka wherever both have a setting. So are the defaults,
apart from the few that [differences](differences.md#different-behaviour) names.
`make docs` generates this page from the tables that the brokers use.

## Where they are set

The first of these that has a value applies:

1. the topic or group: `pegel topics configs NAME --set KEY=VALUE` or
   `pegel groups configs NAME --set KEY=VALUE`; for a topic, also when it is created;
2. one broker: `pegel cluster configs ID --set KEY=VALUE`;
3. all brokers: `pegel cluster configs --set KEY=VALUE`;
4. the node's properties file (`pegel server --config FILE`, `--set KEY=VALUE`);
5. the default.

You can use 2 and 3 for the defaults of topics and for broker settings marked *dynamic*. The values
take effect at once. `--unset KEY` removes a value, and `--all` also shows defaults. Apache Kafka's
`kafka-configs.sh` works too, and in Python
`client.admin.alter_config("group", "billing", {"consumer.session.timeout.ms": 60_000})`.

A node also starts with a `server.properties` written for Apache Kafka. If the file asks for
anything that Pegel does not support, the node does not start, and reports all such settings
together. Data directories of Apache Kafka are not imported.

Log levels can be changed while a broker runs, and last until it stops:
`pegel cluster configs ID --loggers --set pegel.broker=DEBUG`.

## How values are read

As in Kafka: spaces around a value are ignored, `true` and `false` are case-insensitive, numbers
consist of an optional sign and digits (`1_000` and `0x10` are rejected), and list items are
separated by commas. Setting names must match exactly.

## Supported, idle and fixed settings

- **Supported** settings are in the tables for topics and brokers below.
- **Idle** settings tune a part of Kafka that does not exist here. They are accepted and shown but
  have no effect. The log says so once, when the node starts or the setting is changed.
- **Fixed** settings choose between alternatives of which Pegel has only one. That value is
  accepted, and any other is rejected with the reason.

If neither Pegel nor Kafka knows a setting, it can still be set with 2 and 3: it is stored, but its
value is never shown. Kafka does the same, because plug-ins may read such settings. But a name that
is very close to a known one is refused. In a properties file, all unknown settings are rejected,
because most are typos.
"""

_TOPICS = """
## Topics

The last column names the broker setting that provides the default.

| setting | value | default | meaning | broker setting |
|---|---|---|---|---|
"""

_GROUPS = """
## Groups

`consumer.…` applies to consumers with `group.protocol=consumer`, and `share.…` to
[share groups](../guides/queues.md). To change one, use `pegel groups configs NAME --set KEY=VALUE`.
Broker settings with `min` and `max` in their names limit these values.

| setting | value | default | meaning | broker setting |
|---|---|---|---|---|
"""

_BROKERS = """
## Brokers

Broker settings that only provide defaults for topics are in the table above.

| setting | value | default | meaning |
|---|---|---|---|
"""

_FIXED = """
## Fixed settings of Apache Kafka

| setting | accepted value | why |
|---|---|---|
"""

_IDLE = """
## Idle settings of Apache Kafka
"""


def _code(text: str) -> str:
    return f"`{text}`" if text else ""


def _shown(key: ConfigKey) -> str:
    """The default; the largest number means no limit."""
    if key.default in (str(LONG_MAX), str(INT_MAX)):
        return "no limit"
    return _code(key.default or "")


def _range(key: ConfigKey) -> str:
    """Which values it accepts."""
    if key.choices:
        text = ", ".join(_code(choice) or "empty" for choice in key.choices)
    else:
        text = key.type.name.lower()
        low, high = key.minimum, key.maximum
        if low is not None and high is not None and high < INT_MAX:
            text += f", {low} to {high}"
        elif low is not None:
            text += f", from {low}"
        text += "".join(f", or {number}" for number in key.also)
    if key.type is ConfigType.LIST and key.choices:
        text = f"list of {text}"
    return text + (", *dynamic*" if key.dynamic and key.scope == "broker" else "")


def _row(*cells: str) -> str:
    return "| " + " | ".join(cell.replace("|", "\\|") for cell in cells) + " |\n"


def _named(keys: Iterable[ConfigKey], effect: Effect) -> list[ConfigKey]:
    return sorted((k for k in keys if k.effect is effect), key=lambda k: k.name)


def _reasons(keys: Iterable[ConfigKey]) -> dict[str, list[ConfigKey]]:
    found: dict[str, list[ConfigKey]] = {}
    for key in keys:
        found.setdefault(key.why, []).append(key)
    return found


def _lines() -> Iterator[str]:
    yield _HEAD
    for head, table in ((_TOPICS, TOPIC_CONFIGS), (_GROUPS, GROUP_CONFIGS)):
        yield head
        for key in _named(table.values(), Effect.WORKS):
            synonym = _code(key.broker_synonym)
            yield _row(_code(key.name), _range(key), _shown(key), key.doc, synonym)
    yield _BROKERS
    defaults = {key.broker_synonym for key in TOPIC_CONFIGS.values()}
    for key in _named(BROKER_CONFIGS.values(), Effect.WORKS):
        if key.name not in defaults:
            yield _row(_code(key.name), _range(key), _shown(key), key.doc)
    every = [*TOPIC_CONFIGS.values(), *BROKER_CONFIGS.values()]
    yield _FIXED
    for key in _named(every, Effect.FIXED):
        allowed = [_code(text) for text in (key.default or "", *key.choices) if text]
        yield _row(_code(key.name), " or ".join(allowed) or "not set", key.why)
    yield _IDLE
    for why, keys in _reasons(_named(every, Effect.IDLE)).items():
        names = ", ".join(dict.fromkeys(_code(key.name) for key in keys))
        yield f"\n**{why[0].upper()}{why[1:]}:** {names}.\n"


def document() -> str:
    """The page as Markdown."""
    return "".join(_lines())


if __name__ == "__main__":
    sys.stdout.write(document())
