"""The GUIDs by which records name their schema in a header.

Each version has two. ``Version.guid`` is the one that every release of this registry knows.
Confluent's registry computes another one, which is in the records that were written before a
takeover.
"""

from __future__ import annotations

import hashlib
from collections.abc import Iterable, Iterator, Mapping
from typing import Any
from uuid import UUID, uuid5

from pegel_addons.registry.server.core.model import Schema, Version

_RULE_LISTS = ("migrationRules", "domainRules", "encodingRules")


def all_guids(version: Version) -> set[str]:
    """Every GUID under which the version is found."""
    computed = confluent_guid(version.schema, version.foreign or {})
    return {version.guid, version.source_guid, computed} - {""}


def guid_for_clients(version: Version) -> str:
    """Confluent's GUID if the version has metadata or rules, since only that one covers them.

    Otherwise, a consumer could get the same text with other rules than its producer applied.
    """
    fields = version.foreign or {}
    if not version.contract or "md5" in fields:
        return version.guid
    return confluent_guid(version.schema, fields) or version.guid


def with_second_guid(version: Version) -> Version:
    """For a plain version whose text another version has with metadata or rules.

    Release 0.2.0 gave producers the GUID of the text for that other version, so their records need
    it to keep its meaning. Every release takes a GUID in the record as it is.
    """
    guid = str(uuid5(UUID(version.guid), "plain"))
    return version._replace(guid=guid, foreign={"guid": guid})


def confluent_guid(schema: Schema, fields: Mapping[str, Any]) -> str:
    """The MD5 of the text, references, metadata and rules; "" if these are malformed.

    ``fields`` are those of the version's record.
    """
    digest = hashlib.md5(usedforsecurity=False)
    try:
        for part in _parts(schema, fields):
            digest.update(part if isinstance(part, bytes) else part.encode(errors="replace"))
    except (AttributeError, TypeError, OverflowError):
        return ""
    return str(UUID(bytes=digest.digest()))


def _parts(schema: Schema, fields: Mapping[str, Any]) -> Iterator[str | bytes]:
    yield schema.text
    for name, subject, number in schema.references:
        yield from (name, subject, number.to_bytes(4, signed=True))
    if (metadata := fields.get("metadata")) is not None:
        yield b"\1"
        tags = metadata.get("tags") or {}
        for path in _sorted(tags):
            yield from (path, *_sorted(tags[path]))
        yield from _entries(metadata.get("properties"))
        yield from _sorted(metadata.get("sensitive"))
    if (rule_set := fields.get("ruleSet")) is not None:
        yield b"\1"
        for name in _RULE_LISTS:
            for rule in rule_set.get(name) or ():
                yield from (part or "" for part in _rule_parts(rule))
        yield rule_set.get("enableAt") or ""


def _rule_parts(rule: Mapping[str, Any]) -> Iterator[str | bytes | None]:
    yield from (rule.get("name"), rule.get("doc"))
    yield from (rule.get("kind") or "TRANSFORM", rule.get("mode") or "WRITEREAD", rule.get("type"))
    yield from _sorted(rule.get("tags"))
    yield from _entries(rule.get("params"))
    yield from (rule.get("expr"), rule.get("onSuccess"), rule.get("onFailure"))
    if rule.get("disabled"):
        yield b"\1"


def _entries(entries: Mapping[str, str] | None) -> Iterator[str]:
    for key in _sorted(entries):
        yield from (key, (entries or {})[key])


def _sorted(texts: Iterable[str] | None) -> list[str]:
    """In the order of Java's strings, which compare by UTF-16."""
    return sorted(texts or (), key=lambda text: text.encode("utf-16-be", errors="replace"))
