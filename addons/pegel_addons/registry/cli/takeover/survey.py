"""Finds what this registry would treat differently in the topic of another one. Pure."""

from __future__ import annotations

import json
from collections.abc import Iterable, Iterator, Mapping
from contextlib import suppress
from typing import Any, NamedTuple

from pegel_addons.registry.server.core import config as settings
from pegel_addons.registry.server.core.decisions import Policy
from pegel_addons.registry.server.core.errors import RegistryError
from pegel_addons.registry.server.core.inquiry import Parser, inquire
from pegel_addons.registry.server.core.model import AVRO, MODES, Version
from pegel_addons.registry.server.core.records import (
    CONTEXT_PREFIX,
    UnreadableRecordError,
    decode,
)
from pegel_addons.registry.server.core.state import State
from pegel_addons.registry.server.formats.limits import InvalidSchemaError
from pegel_addons.registry.server.formats.parsed import ParsedSchema
from pegel_addons.registry.server.formats.schemas import (
    LEVELS,
    TOO_COMPLEX,
    first_incompatibilities,
)
from pegel_addons.registry.server.rest.call import checked_subject

# A record of the type CONTEXT only names a context, whose subjects are reported.
_KNOWN_TYPES = ("SCHEMA", "CONFIG", "MODE", "DELETE_SUBJECT", "CLEAR_SUBJECT", "NOOP", "CONTEXT")
_KNOWN_FIELDS = ("guid", "md5", "metadata", "ruleSet")
_WHOLE = "the whole registry"
# Malformed records that are listed. A wrong topic has nothing else, and may be of any size.
_MALFORMED_MAX = 10


class Difference(NamedTuple):
    """``text`` says what would happen, and what to do about it."""

    where: str
    text: str


class SkippedRecords:
    """Collects the records that a registry's state leaves out, as compaction would keep them."""

    def __init__(self) -> None:
        self._found: dict[bytes | int, Difference] = {}
        self._malformed: dict[bytes | int, Difference] = {}
        self._unlisted = 0

    def look_at(self, offset: int, key: bytes | None, value: bytes | None) -> None:
        self._found.pop(key or offset, None)
        self._malformed.pop(key or offset, None)
        try:
            if value is not None and decode(key, value) is None and (found := _skipped(key)):
                self._found[key or offset] = found
        except UnreadableRecordError as error:
            if len(self._malformed) >= _MALFORMED_MAX:
                self._unlisted += 1
                return
            text = f"The record is malformed and is skipped: {error}."
            self._malformed[key or offset] = Difference(f"offset {offset}", text)

    def differences(self) -> list[Difference]:
        found = [*dict.fromkeys(self._found.values()), *self._malformed.values()]
        if self._unlisted:
            text = f"Malformed records that are skipped as well: {self._unlisted:,}."
            found.append(Difference("further offsets", text))
        return found


def _skipped(key: bytes | None) -> Difference | None:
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


def of_subject(state: State, subject: str, policy: Policy) -> Iterator[Difference]:
    """Its name and its size."""
    try:
        checked_subject(subject)
    except RegistryError as error:
        yield Difference(_place(subject), f"Its schemas are served only by id. {error}")
    if (count := len(state.versions(subject, deleted=True))) >= policy.subject_versions_max:
        text = f"It has {count:,} versions, so no new one fits. Delete some permanently."
        yield Difference(_place(subject), text)


def of_version(
    state: State, version: Version, policy: Policy, parser: Parser
) -> Iterator[Difference]:
    """Parses the version, which takes a run of protoc for Protobuf."""
    for text in *_stored(state, version), *_as_parsed(state, version, policy, parser):
        yield Difference(_version_place(version), text)


def _version_place(version: Version) -> str:
    return f"subject {version.subject}, version {version.number} (id {version.id})"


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


def _parsed(state: State, version: Version, parser: Parser) -> ParsedSchema:
    """Raises InvalidSchemaError and RegistryError."""
    return parser.parse(version.schema, inquire(state, version.schema, normalize=False).referenced)


def _as_parsed(state: State, version: Version, policy: Policy, parser: Parser) -> Iterator[str]:
    try:
        parsed = _parsed(state, version, parser)
    except (InvalidSchemaError, RegistryError) as error:
        yield (
            f"Pegel cannot parse it: {str(error).removesuffix('.')}. It is served as text, and "
            "found by exactly that text, but new versions cannot be compared with it."
        )
        return
    if parsed.shifted and version.foreign is not None:
        yield (
            "Pegel gives messages that are declared after a map another position: "
            f"{', '.join(parsed.shifted):.200}. If a whole record has such a type, clients that "
            "ask for format=serialized, as Pegel's and confluent-kafka do, can read it as another "
            "message. Fields of these types are not affected."
        )
    validates = policy.rules_of(state, version.subject).validates
    if parsed.flaw and validates and state.versions(version.subject)[-1:] == [version]:
        yield (
            f"It keeps working, but a new version with the same flaw is refused: {parsed.flaw}, "
            "or set validateNewSchemas to false."
        )


def compared_with(state: State, version: Version, policy: Policy) -> list[Version]:
    """The versions against which this one would be checked at today's level, the newest first.

    Deleted ones are left out: they may have been deleted before this version was registered.
    """
    level = policy.level_of(state, version.subject)
    if level == "NONE" or level not in LEVELS:
        return []
    earlier = [each for each in state.versions(version.subject) if each.number < version.number]
    if not level.endswith("_TRANSITIVE"):
        earlier = earlier[-1:]
    # No registry allows a change of the type, so the level was NONE at that time.
    return [each for each in reversed(earlier) if each.schema.type == version.schema.type]


def of_change(
    state: State, version: Version, policy: Policy, parser: Parser
) -> Iterator[Difference]:
    """Whether Pegel would have refused the version. Takes as long as its registration would."""

    def parsable(versions: Iterable[Version]) -> Iterator[tuple[str, ParsedSchema]]:
        for each in versions:
            with suppress(InvalidSchemaError, RegistryError):  # ``of_version`` reports these
                yield f"version {each.number}", _parsed(state, each, parser)

    level, _, lenient = policy.rules_of(state, version.subject)
    earlier = compared_with(state, version, policy)
    for _name, new in parsable([version] if earlier else []):
        problems = first_incompatibilities(level, new, parsable(earlier), lenient=lenient)
        # Both registries have Java's rules for Avro, so any other refusal means another level.
        if problems and (version.schema.type != AVRO or problems == [TOO_COMPLEX]):
            yield Difference(
                _version_place(version),
                f"It keeps working, but at the level {level}, Pegel would refuse a change like "
                f"the one that led to it: {problems[0]}. The old registry may have had a weaker "
                "level at that time.",
            )


def untried(subject: str, count: int, seconds: float) -> Difference:
    return Difference(
        _place(subject),
        f"Its changes were checked for {seconds:.0f} seconds, the newest first. Pegel might "
        f"refuse older ones, which were not checked: {count:,}.",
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
    yield (
        "Stored changes were checked against the current compatibility level of their subject, "
        "except for changes from a deleted version. The topic does not show which schemas the old "
        "registry has refused, nor the settings in its configuration file."
    )
