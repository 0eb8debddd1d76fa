"""The records of ``_schemas`` in Confluent's format: JSON keys and values.

Compaction compares keys as bytes. So keys have Confluent's order of fields, no spaces, and no
escapes for letters outside ASCII: otherwise a tombstone would not remove what Confluent wrote.
"""

from __future__ import annotations

import base64
import json
import sys
from typing import Any, NamedTuple, TypeVar
from uuid import UUID

from pegel_addons.registry.server.core.model import (
    AVRO,
    Change,
    ConfigSet,
    IdRetired,
    ModeSet,
    Reference,
    Replayed,
    Schema,
    SubjectCleared,
    SubjectDeleted,
    Version,
    VersionRemoved,
)

T = TypeVar("T")

# Subjects of other contexts begin with this. Each context counts its ids separately.
CONTEXT_PREFIX = ":."
# The fields of a version that are written anew each time, or describe its place in the log.
_OWN_FIELDS = frozenset(
    {"subject", "version", "id", "schemaType", "references", "schema", "deleted", "offset", "ts"}
)


class Record(NamedTuple):
    key: bytes
    value: bytes | None


class UnreadableRecordError(ValueError):
    """The record is not in Confluent's format."""


def _json(document: object) -> bytes:
    return json.dumps(document, separators=(",", ":"), ensure_ascii=False).encode()


# Changes nothing. A writer sends it to learn where the log ends.
NOOP = Record(_json({"keytype": "NOOP", "magic": 0}), None)


def encode(change: Change) -> Record:
    match change:
        case Version():
            return Record(_version_key(change.subject, change.number), _version_value(change))
        case VersionRemoved(subject, number):
            return Record(_version_key(subject, number), None)
        case IdRetired(schema_id, guid):
            # The format has no record for this. As a NOOP, it means nothing to other registries.
            key = _json({"keytype": "NOOP", "magic": 0, "retiredId": schema_id})
            return Record(key, _json({"guid": guid}))
        case ConfigSet(subject, config):
            key = _json({"keytype": "CONFIG", "subject": subject, "magic": 0})
            return Record(key, None if config is None else _json(_about(subject) | dict(config)))
        case ModeSet(subject, mode):
            key = _json({"keytype": "MODE", "subject": subject, "magic": 0})
            return Record(key, None if mode is None else _json(_about(subject) | {"mode": mode}))


def _about(subject: str | None) -> dict[str, Any]:
    return {} if subject is None else {"subject": subject}


def _version_key(subject: str, number: int) -> bytes:
    return _json({"keytype": "SCHEMA", "subject": subject, "version": number, "magic": 1})


def _version_value(version: Version) -> bytes:
    schema = version.schema
    value: dict[str, Any] = {
        "subject": version.subject,
        "version": version.number,
        "id": version.id,
    }
    if schema.type != AVRO:
        value["schemaType"] = schema.type
    if schema.references:
        value["references"] = [reference._asdict() for reference in schema.references]
    value |= {"guid": version.guid} if version.foreign is None else version.foreign
    if version.source_guid:
        value["sourceGuid"] = version.source_guid
    return _json(value | {"schema": schema.text, "deleted": version.deleted})


def decode(key: bytes | None, value: bytes | None) -> Replayed | None:
    """None for a record that changes nothing here, such as those of other contexts.

    Raises:
        UnreadableRecordError: it is not in Confluent's format.
    """
    if key == NOOP.key:  # every other record
        return None
    try:
        fields = None if value is None else _a(dict, json.loads(value.decode()))
        return _decode(_a(dict, json.loads((key or b"").decode())), fields)
    except (ValueError, LookupError, TypeError, RecursionError) as error:
        raise UnreadableRecordError(f"{type(error).__name__}: {error}") from None


def _decode(key: dict[str, Any], value: dict[str, Any] | None) -> Replayed | None:
    subject = None if key.get("subject") is None else sys.intern(_a(str, key["subject"]))
    if subject is not None and subject.startswith(CONTEXT_PREFIX):
        return None
    match key["keytype"], value:
        case "SCHEMA", None:
            return VersionRemoved(_a(str, subject), _a(int, key["version"]))
        case "SCHEMA", dict(fields):
            return _version(_a(str, subject), _a(int, key["version"]), fields)
        case "CONFIG", None:
            return ConfigSet(subject, None)
        case "CONFIG", dict(fields):
            given = {name: field for name, field in fields.items() if field is not None}
            given.pop("subject", None)
            return ConfigSet(subject, given)
        case "MODE", _:
            return ModeSet(subject, None if value is None else _a(str, value["mode"]))
        case "DELETE_SUBJECT", dict(fields):
            return SubjectDeleted(_a(str, subject), _a(int, fields["version"]))
        case "CLEAR_SUBJECT", dict():
            return SubjectCleared(subject)
        case "NOOP", dict(fields) if "retiredId" in key:
            return IdRetired(_a(int, key["retiredId"]), _a(str, fields["guid"]))
    return None


def _version(subject: str, number: int, value: dict[str, Any]) -> Version:
    references = tuple(
        Reference(_a(str, each["name"]), _a(str, each["subject"]), _a(int, each["version"]))
        for each in value.get("references") or ()
    )
    schema_type = sys.intern(_a(str, value.get("schemaType") or AVRO))
    schema = Schema(schema_type, _a(str, value["schema"]), references)
    guid, foreign = schema.guid, None
    if value.get("guid") != guid:
        guid = _a(str, value.get("guid") or _guid_of_digest(value.get("md5")) or guid)
        foreign = {k: v for k, v in value.items() if k not in _OWN_FIELDS and v is not None}
    deleted = bool(value.get("deleted"))
    source = value.get("sourceGuid")
    source_guid = source if isinstance(source, str) else ""
    return Version(
        subject, number, _a(int, value["id"]), schema, guid, deleted, foreign, source_guid
    )


def _guid_of_digest(md5: object) -> str:
    """Confluent stores the digest only if it has encrypted metadata; "" if there is none."""
    if not isinstance(md5, str):
        return ""
    try:
        return str(UUID(md5) if len(md5) >= 32 else UUID(bytes=base64.b64decode(md5)))
    except ValueError:
        return ""


def _a(kind: type[T], value: object) -> T:
    if not isinstance(value, kind):
        raise TypeError(f"expected {kind.__name__}, not {value!r:.50}")
    return value
