"""Finds what this registry would treat differently in the topic of another one. Pure."""

from __future__ import annotations

import json
from collections.abc import Iterator, Mapping
from typing import Any, NamedTuple

from pegel_tools.addons.registry.core import config as settings
from pegel_tools.addons.registry.core.decisions import Policy
from pegel_tools.addons.registry.core.errors import RegistryError
from pegel_tools.addons.registry.core.inquiry import Parser, examine, inquire
from pegel_tools.addons.registry.core.model import MODES, PROTOBUF, Version
from pegel_tools.addons.registry.core.records import (
    CONTEXT_PREFIX,
    UnreadableRecordError,
    decode,
)
from pegel_tools.addons.registry.core.state import State
from pegel_tools.addons.registry.formats.limits import InvalidSchemaError
from pegel_tools.addons.registry.formats.schemas import LEVELS
from pegel_tools.addons.registry.rest.call import checked_subject

# A record of the type CONTEXT only names a context, whose subjects are reported.
_KNOWN_TYPES = ("SCHEMA", "CONFIG", "MODE", "DELETE_SUBJECT", "CLEAR_SUBJECT", "NOOP", "CONTEXT")
_KNOWN_FIELDS = ("guid", "md5", "metadata", "ruleSet")
_WHOLE = "the whole registry"


class Difference(NamedTuple):
    """``text`` says what would happen, and what to do about it."""

    where: str
    text: str


class SkippedRecords:
    """Collects the records that a registry's state leaves out, as compaction would keep them."""

    def __init__(self) -> None:
        self._found: dict[bytes | int, Difference] = {}

    def look_at(self, offset: int, key: bytes | None, value: bytes | None) -> None:
        self._found.pop(key or offset, None)
        if value is not None and (found := _skipped(offset, key, value)):
            self._found[key or offset] = found

    def differences(self) -> list[Difference]:
        return list(dict.fromkeys(self._found.values()))


def _skipped(offset: int, key: bytes | None, value: bytes) -> Difference | None:
    try:
        if decode(key, value) is not None:
            return None
    except UnreadableRecordError as error:
        return Difference(f"offset {offset}", f"The record is malformed and is skipped: {error}.")
    fields = json.loads(key or b"")
    subject, kind = fields.get("subject") or "", fields.get("keytype")
    if subject.startswith(CONTEXT_PREFIX):
        return Difference(
            f"subject {subject}",
            "Only the default context is served. These schemas and settings are left out, so "
            "records that use them cannot be read.",
        )
    if kind == "ASSOC":
        return Difference(
            "associations",
            "They are ignored, so serializers use the subjects TOPIC-key and TOPIC-value.",
        )
    if kind not in _KNOWN_TYPES:
        return Difference(f"records of the type {kind!s:.50}", "They are ignored.")
    return None


def of_settings(state: State, policy: Policy) -> Iterator[Difference]:
    """Configuration, modes, and the limits of the whole registry."""
    for subject in sorted(state.configs, key=lambda name: name or ""):
        for text in _config(state.configs[subject]):
            yield Difference(_place(subject), text)
    for subject in sorted(state.modes, key=lambda name: name or ""):
        if (mode := state.modes[subject]) not in MODES:
            text = f"The mode {mode:.50} is not supported, so changes are refused. Set another one."
            yield Difference(_place(subject), text)
    for used, limit, what, option in (
        (state.version_count, policy.versions_max, "versions", "--max-versions"),
        (state.text_size, policy.bytes_max, "bytes of schemas", "--max-bytes"),
    ):
        if used >= limit:
            text = f"It has {used:,} {what}, so no new version fits. Raise {option}."
            yield Difference(_WHOLE, text)


def _place(subject: str | None) -> str:
    return _WHOLE if subject is None else f"subject {subject}"


def _config(config: Mapping[str, Any]) -> Iterator[str]:
    applied = settings.effective(config)
    for name, value in config.items():
        if name == "compatibilityLevel" and value not in LEVELS:
            yield f"The level {value!s:.50} is unknown. Set another one."
        elif name in applied or not settings.has_content(value) or name in {"offset", "ts"}:
            continue
        elif name in settings.RULE_SETS:
            yield f"{name} is not supported, so new versions are refused until it is removed."
        elif name in settings.UNSUPPORTED:
            yield f"{name} is ignored: Pegel does not {settings.UNSUPPORTED[name]}."
        else:
            yield f"{name:.50}={value!s:.50} is ignored."


def of_subject(state: State, subject: str, policy: Policy, parser: Parser) -> Iterator[Difference]:
    """Parses every version, which takes a run of protoc for Protobuf."""
    versions, live = state.versions(subject, deleted=True), state.versions(subject)
    try:
        checked_subject(subject)
    except RegistryError as error:
        yield Difference(_place(subject), f"Its schemas are served only by id. {error}")
    if len(versions) >= policy.subject_versions_max:
        text = f"It has {len(versions):,} versions, so no new one fits. Delete some permanently."
        yield Difference(_place(subject), text)
    for version in versions:
        texts = [*_stored(state, version), *_unusable(state, version, parser)]
        if live and version is live[-1]:
            texts += _next_version(state, live, policy, parser)
        where = f"subject {subject}, version {version.number} (id {version.id})"
        yield from (Difference(where, text) for text in texts)


def _stored(state: State, version: Version) -> Iterator[str]:
    fields, first = version.foreign or {}, state.with_id(version.id)[0]
    if first.schema != version.schema:
        yield (
            f"Version {first.number} of {first.subject} has the same id and another schema, which "
            "is the one that is served for this id. Delete the wrong one permanently."
        )
    if "ruleSet" in version.contract:
        yield (
            "Its rules are served, but requests that contain rules are refused, and so is a new "
            "version after one with rules."
        )
    if "metadata" in version.contract:
        yield (
            "Its metadata is served, but not passed on to new versions, and requests that contain "
            "metadata are refused."
        )
        if "md5" in fields:
            yield "Its sensitive metadata is served in encrypted form."
    for name in fields:
        if name not in _KNOWN_FIELDS and settings.has_content(fields[name]):
            yield f"Its field {name:.50} is kept, but not served."


def _unusable(state: State, version: Version, parser: Parser) -> Iterator[str]:
    try:
        parser.parse(version.schema, inquire(state, version.schema, normalize=False).referenced)
    except (InvalidSchemaError, RegistryError) as error:
        yield (
            f"Pegel cannot parse it: {str(error).removesuffix('.')}. It is served as text, and "
            "found by exactly that text, but new versions cannot be compared with it."
        )


def _next_version(
    state: State, live: list[Version], policy: Policy, parser: Parser
) -> Iterator[str]:
    """What would stop the next version, judged by the latest one and the change that led to it."""
    latest = live[-1]
    rules = policy.rules_of(state, latest.subject)
    try:
        inquiry = inquire(state, latest.schema, normalize=False, earlier=live[-2:-1], rules=rules)
        for version in inquiry.earlier:
            parser.parse(version.schema, inquiry.referenced)
        flaw = parser.parse(latest.schema, inquiry.referenced).flaw
    except (InvalidSchemaError, RegistryError):
        return  # reported for that version
    if flaw and rules.validates:
        yield (
            f"It keeps working, but a new version with the same flaw is refused: {flaw}, or set "
            "validateNewSchemas to false."
        )
    # Only the rules for JSON Schema are stricter than Confluent's.
    elif (
        latest.schema.type == "JSON"
        and rules.level in LEVELS
        and (problems := examine(inquiry, parser).problems)
    ):
        yield (
            f"It keeps working, but at the level {rules.level}, Pegel would refuse a change like "
            f"the one that led to it: {problems[0]}."
        )


def notes(state: State, policy: Policy) -> Iterator[str]:
    """What the topic cannot tell, because it depends on the old server's settings or on clients."""
    if "compatibilityLevel" not in state.config(None):
        yield (
            f"The topic has no default level, so {policy.level} applies. If the old registry was "
            "started with another one, pass that as --compatibility."
        )
    yield (
        "Records with Confluent's GUIDs in their headers stay readable. Producers get Pegel's "
        "GUIDs, which Confluent's registry would not know if you went back to it."
    )
    if any(state.versions(name)[-1].schema.type == PROTOBUF for name in state.subjects()):
        yield (
            "If records are of a nested Protobuf message that is declared after a map, "
            "format=serialized gives that message another position than Confluent's registry."
        )
