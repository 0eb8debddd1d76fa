"""The file of ``pegel topics export`` and ``apply``: TOML, or the same keys in JSON. Pure."""

from __future__ import annotations

import json
import re
import tomllib
from collections.abc import Iterable, Iterator, Mapping
from difflib import get_close_matches
from typing import Any

from pegel.admin.admin import config_text
from pegel.text.parsing.settings import is_retention_in_seconds
from pegel.text.untrusted_text import decode_text
from pegel_tools.cli.shared.setting_values import brokers_value
from pegel_tools.many_topics import Definition

BYTES_MAX = 64 << 20
_KEYS = ("name", "partitions", "replication", "settings")
# The words of other commands and tools.
_ALIASES = {
    "topic": "name",
    "replicas": "replication",
    "replication_factor": "replication",
    "config": "settings",
    "configs": "settings",
}
_PARTITIONS_MAX, _REPLICAS_MAX = 2**31 - 1, 2**15 - 1
_NAME = re.compile(r"[A-Za-z0-9._-]{1,249}")
_FORM = 'each topic needs a section [[topics]] with a line such as name = "orders"'


def document_of(topics: Mapping[str, Definition]) -> dict[str, list[dict[str, Any]]]:
    return {
        "topics": [
            {
                "name": name,
                "partitions": topic.partitions,
                "replication": topic.replication,
                "settings": {
                    # Without its unit, the value would be refused as one that is meant in seconds.
                    key: f"{value}ms" if is_retention_in_seconds(key, value) else value
                    for key, value in sorted(topic.settings.items())
                },
            }
            for name, topic in topics.items()
        ]
    }


def toml_lines(topics: Mapping[str, Definition]) -> Iterator[str]:
    if not topics:
        yield "topics = []"
    for number, topic in enumerate(document_of(topics)["topics"]):
        settings = topic.pop("settings")
        if number:
            yield ""
        yield "[[topics]]"
        yield from (f"{key} = {json.dumps(value)}" for key, value in topic.items())
        if settings:
            yield "[topics.settings]"
        yield from (f"{json.dumps(key)} = {json.dumps(value)}" for key, value in settings.items())


def read_definitions(data: bytes) -> dict[str, Definition]:
    """Raises ValueError, with a message for the file's author."""
    if len(data) > BYTES_MAX:
        raise ValueError(f"it is larger than {BYTES_MAX >> 20} MiB")
    try:
        return _topics(_parse(decode_text(data, "it")))
    except RecursionError:
        raise ValueError("it is nested too deeply") from None


def _parse(text: str) -> dict[str, Any]:
    text = re.sub(r"\r\n?", "\n", text)
    is_json = text.lstrip().startswith("{")
    try:
        return json.loads(text, object_pairs_hook=_once_each) if is_json else tomllib.loads(text)
    except (json.JSONDecodeError, tomllib.TOMLDecodeError) as error:
        if re.search("[“”‘’]", text):
            hint = "replace its curly quotes by straight ones"
        elif "\xa0" in text:
            hint = "replace its no-break spaces by plain ones"
        elif re.search(r"(?m)^[^#\n]*=\s*([0-9.]+ ?[a-zA-Z]|(?!true|false)[a-zA-Z])", text):
            hint = 'put names and values with units in quotes, as in "7d"'
        else:
            hint = "`pegel topics export` shows the format"
        raise ValueError(
            f"it is not valid {'JSON' if is_json else 'TOML'}: {error}; {hint}"
        ) from None


def _once_each(pairs: Iterable[tuple[str, Any]]) -> dict[str, Any]:
    found = {}
    for key, value in pairs:
        if key in found:
            raise ValueError(f"{key!r:.80} is given twice")
        found[key] = value
    return found


def _topics(document: Mapping[str, Any]) -> dict[str, Definition]:
    document = _once_each((key.lower(), value) for key, value in document.items())
    if unknown := sorted(document.keys() - {"topics"}):
        raise ValueError(f"it has the unknown key {unknown[0]!r:.80}; {_FORM}")
    if not isinstance(sections := document.get("topics"), list):
        raise ValueError(_FORM)
    topics: dict[str, Definition] = {}
    for number, section in enumerate(sections, 1):
        where = f"topic number {number}"
        try:
            keys = _keys(section)
            name = _name(keys.get("name"))
            where = f"topic {name}"
            if name in topics:
                raise ValueError("it is defined twice")
            topics[name] = _definition(keys)
        except ValueError as error:
            raise ValueError(f"{where}: {error}") from None
    return topics


def _keys(section: object) -> dict[str, Any]:
    if not isinstance(section, dict):
        raise ValueError(_FORM)
    spelt = ((key.lower().replace("-", "_"), value) for key, value in section.items())
    return _once_each((_ALIASES.get(key, key), value) for key, value in spelt)


def _name(name: object) -> str:
    if not isinstance(name, str):
        raise ValueError(_FORM)
    if not _NAME.fullmatch(name.strip()):
        raise ValueError(f"{name!r:.80} must be up to 249 letters, digits, '.', '_' and '-'")
    return name.strip()


def _definition(keys: Mapping[str, Any]) -> Definition:
    if unknown := sorted(keys.keys() - _KEYS):
        near = get_close_matches(unknown[0], _KEYS, n=1, cutoff=0.75)
        advice = f"did you mean {near[0]}?" if near else "settings go below [topics.settings]"
        raise ValueError(f"it has the unknown key {unknown[0]!r:.80}; {advice}")
    if not isinstance(settings := keys.get("settings", {}), dict):
        raise ValueError("its settings go below [topics.settings], one on each line")
    return Definition(
        _count(keys, "partitions", _PARTITIONS_MAX),
        _count(keys, "replication", _REPLICAS_MAX),
        _once_each(_settings(settings)),
    )


def _count(keys: Mapping[str, Any], key: str, maximum: int) -> int | None:
    if (value := keys.get(key)) is None:
        return None
    digits = re.fullmatch(r"([0-9]{1,10})(\.0)?", str(value).strip())
    if digits is None or not 1 <= int(digits[1]) <= maximum:
        raise ValueError(f"{key} must be a whole number from 1 to {maximum}, not {value!r:.80}")
    return int(digits[1])


def _settings(table: Mapping[str, Any], prefix: str = "") -> Iterator[tuple[str, str]]:
    """In TOML, a key with dots that is not in quotes stands for tables within tables."""
    for part, value in table.items():
        key = prefix + part.strip().lower()
        if isinstance(value, dict):
            yield from _settings(value, f"{key}.")
            continue
        if key in _KEYS:
            raise ValueError(f"{key} goes above [topics.settings]")
        values = value if isinstance(value, list) else [value]
        if not all(isinstance(one, str | int | float) for one in values):
            raise ValueError(f"{key} must be a text or a number; for its default, leave it out")
        yield key, brokers_value(key, ",".join(map(config_text, values)).strip())
