"""Generates the manual's page of settings from the tables: ``python -m …config.document``."""

from __future__ import annotations

import re
import sys
from collections.abc import Iterable, Iterator

from pegel_controller.config.broker_keys import BROKER_CONFIGS
from pegel_controller.config.group_keys import GROUP_CONFIGS
from pegel_controller.config.keys import ConfigKey, Effect
from pegel_controller.config.kinds import INT_MAX, LONG_MAX, ConfigType
from pegel_controller.config.topic_keys import TOPIC_CONFIGS

_INTERNAL_TOPIC = re.compile(r"\b__\w+")

_HEAD = """\
# Settings

Names and validation are those of Apache Kafka wherever both have a setting. So are the defaults,
apart from the few that [differences](differences.md#different-behaviour) names.
`make docs` generates this page from the tables that the brokers use.

## Where they are set

The first of these that has a value applies:

1. the topic or group: `pegel topics configs NAME --set KEY=VALUE`, or `pegel groups configs`;
2. one broker: `pegel cluster configs ID --set KEY=VALUE`;
3. all brokers: `pegel cluster configs --set KEY=VALUE`;
4. the node's properties file (`pegel server --config FILE`, `--set KEY=VALUE`);
5. the default.

You can use 2 and 3 for the defaults of topics and for broker settings marked *dynamic*. The values
take effect at once. Kafka's
`kafka-configs.sh` and [`admin.alter_config`](python-api.md#adminalter_config) work too.

A node also starts with a `server.properties` written for Apache Kafka. If the file asks for
anything that Pegel does not support, the node names those settings and stops.

To change a log level, run `pegel cluster configs ID --loggers --set pegel.broker=DEBUG`.

## How values are read

Values are read as in Kafka: `true` and `false` are case-insensitive, numbers are decimal (`1_000`
and `0x10` are rejected), and list items are separated by commas.

## Supported, idle and fixed settings

- **Idle** settings tune a part of Kafka that does not exist here. They are accepted and shown but
  have no effect. The log says so.
- **Fixed** settings choose between alternatives of which Pegel has only one. That value is
  accepted, and any other is rejected with the reason.

If neither Pegel nor Kafka knows a setting, it can still be set with 2 and 3: it is stored, but its
value is never shown. That is as in Kafka, except that a name very close to a known one is refused.
In a properties file, all unknown settings are rejected, because most are typos.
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
[share groups](../guides/queues.md). Broker settings [limit these values](#limits-of-groups).

| setting | value | default | meaning | broker setting |
|---|---|---|---|---|
"""

_GROUP_LIMITS = """
### Limits of groups

These broker settings give the lowest and the highest value that a group can have for the setting
of the same name. Each has its default, and the values that it accepts.

| lowest | highest |
|---|---|
"""

_BROKERS = """
## Brokers

Broker settings that only provide defaults or limits for topics and groups are in the tables above.

| setting | value | default | meaning |
|---|---|---|---|
"""

_FIXED = """
## Fixed settings of Apache Kafka

Leave these out, or give them the value that is shown here.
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


def _paragraph(why: str, settings: Iterable[str]) -> str:
    return f"\n**{why[0].upper()}{why[1:]}:** {', '.join(dict.fromkeys(settings))}.\n"


def _fixed(key: ConfigKey) -> str:
    allowed = " or ".join(_code(text) for text in (key.default or "", *key.choices) if text)
    return f"{_code(key.name)} ({allowed})" if allowed else _code(key.name)


def _synonym(key: ConfigKey) -> str:
    """The broker setting that provides a group's default, with its range if that is another."""
    if not key.broker_synonym:
        return ""
    synonym = BROKER_CONFIGS[key.broker_synonym]
    values = "" if _range(synonym) == _range(key) else f" ({_range(synonym)})"
    return _code(synonym.name) + values


def _group_limits() -> list[tuple[ConfigKey, ConfigKey]]:
    """Return the pairs of broker settings that give a group setting its minimum and maximum.

    For the group setting ``share.x``, they are ``group.share.min.x`` and ``group.share.max.x``.
    """
    pairs = []
    for key in _named(GROUP_CONFIGS.values(), Effect.WORKS):
        kind, _, rest = key.name.partition(".")
        low, high = (BROKER_CONFIGS.get(f"group.{kind}.{end}.{rest}") for end in ("min", "max"))
        if low and high:
            pairs.append((low, high))
    return pairs


def _meaning(key: ConfigKey, explained: dict[str, str]) -> str:
    """Refer to an earlier setting whose text differs only in the internal topic that it names."""
    topic = _INTERNAL_TOPIC.search(key.doc)
    if topic is None:
        return key.doc
    first = explained.setdefault(key.doc.replace(topic[0], ""), key.name)
    return key.doc if first == key.name else f"Like {_code(first)}, for {topic[0]}."


def _lines() -> Iterator[str]:
    yield _HEAD
    for head, table in ((_TOPICS, TOPIC_CONFIGS), (_GROUPS, GROUP_CONFIGS)):
        yield head
        for key in _named(table.values(), Effect.WORKS):
            synonym = _synonym(key) if table is GROUP_CONFIGS else _code(key.broker_synonym)
            yield _row(_code(key.name), _range(key), _shown(key), key.doc, synonym)
    limits = _group_limits()
    yield _GROUP_LIMITS
    for pair in limits:
        yield _row(*(f"{_code(key.name)}: {_shown(key)} ({_range(key)})" for key in pair))
    yield _BROKERS
    defaults = {key.broker_synonym for key in (*TOPIC_CONFIGS.values(), *GROUP_CONFIGS.values())}
    explained: dict[str, str] = {}
    for key in _named(BROKER_CONFIGS.values(), Effect.WORKS):
        if key.name not in defaults and not any(key in pair for pair in limits):
            yield _row(_code(key.name), _range(key), _shown(key), _meaning(key, explained))
    every = [*TOPIC_CONFIGS.values(), *BROKER_CONFIGS.values()]
    yield _FIXED
    for why, keys in _reasons(_named(every, Effect.FIXED)).items():
        yield _paragraph(why.removesuffix(": leave it out"), map(_fixed, keys))
    yield _IDLE
    for why, keys in _reasons(_named(every, Effect.IDLE)).items():
        yield _paragraph(why, (_code(key.name) for key in keys))


def document() -> str:
    """The page as Markdown."""
    return "".join(_lines())


if __name__ == "__main__":
    sys.stdout.write(document())
