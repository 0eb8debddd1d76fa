"""Converts messages to plain data and back: the format of conversations and recorded responses.

Both directions share one idea: a list whose members have a name (a topic, a partition, a setting)
is a mapping by that name. So ``topics: {$a: {partitions: {0: {}}}}`` can be a request or a
response, and two responses differ in fields, never in positions. Fields with their declared default
are omitted.
"""

from __future__ import annotations

import itertools
import uuid
from collections.abc import Mapping, Sequence
from functools import cache
from typing import Any

from dev.conformance.names import Names, large
from dev.conformance.records import build_records, show_records
from pegel.consumer.members.group_protocol import MemberSubscription, encode_subscription
from pegel.protocol.api_keys import ApiKey
from pegel.protocol.errors import ErrorCode
from pegel.protocol.schema import Field, Struct, StructType

# The field that names the members of a list: the first one with a value in this version.
_KEYS = (
    "resource_name", "name", "topic", "topic_name", "topic_id", "group_id", "transactional_id",
    "key", "member_id", "partition_index", "partition", "partition_id", "index", "user", "api_key",
    "node_id", "broker_id", "replica_id", "mechanism", "log_dir", "batch_index", "producer_id",
)  # fmt: skip
# The one thing that is said of a member in short: ``configs: {retention.ms: 1}``.
_SHORT = ("value", "timestamp", "fetch_offset", "committed_offset", "records", "leader_epoch")
# Lists without a meaningful order.
_SETS = {
    "isr_nodes",
    "offline_replicas",
    "eligible_leader_replicas",
    "last_known_elr",
    "partitions",
}
RESOURCES = {2: "topic", 4: "broker", 8: "broker logger", 16: "client metrics", 32: "group"}
_RESOURCE_NUMBERS = {name: number for number, name in RESOURCES.items()}


# -- data → message


def build(cls: StructType, data: Mapping[str, Any], version: int, names: Names) -> Any:
    """Creates a struct from its data. ``ValueError`` names a field that no version has."""
    fields = _fields(cls)
    if not data.keys() <= fields.keys():
        unknown = sorted(data.keys() - fields.keys())
        raise ValueError(f"{cls.__name__} has no {unknown}, but {sorted(fields)}")
    said = {**names.ordinary.get(cls.__name__, {}), **data}
    made = cls(
        **{
            name: _value(fields[name], value, version, names)
            for name, value in said.items()
            if _can_say(fields[name], value, version)
        }
    )
    if _has(fields, "topic_id", version) and "topic_id" not in data:
        topic = said.get("name") or said.get("topic")
        if topic and not _has(fields, "name", version) and not _has(fields, "topic", version):
            made.topic_id = names.topic_id(names.real(topic))
    return made


@cache
def _fields(cls: StructType) -> Mapping[str, Field]:
    return {field.name: field for field in cls.fields}


@cache
def _fields_in(cls: StructType, version: int) -> Mapping[str, Field]:
    return {field.name: field for field in cls.fields if field.in_version(version)}


def _can_say(field: Field, value: Any, version: int) -> bool:
    """Omits what a version cannot express, as its clients do."""
    return field.in_version(version) and (
        value is not None or field.nullable_in(version) or field.default is None
    )


def _has(fields: Mapping[str, Field], name: str, version: int) -> bool:
    return name in fields and fields[name].in_version(version)


def _value(field: Field, data: Any, version: int, names: Names) -> Any:
    if data is None:
        return None
    if not field.is_array:
        return _one(field, data, version, names)
    if field.kind != "struct":
        return [_one(field, each, version, names) for each in data]
    assert field.element is not None
    if isinstance(data, Mapping):
        return [_member(field.element, key, each, version, names) for key, each in data.items()]
    return [
        build(field.element, each, version, names)
        if isinstance(each, Mapping)
        else _member(field.element, each, {}, version, names)
        for each in data
    ]


def _member(cls: StructType, key: Any, data: Any, version: int, names: Names) -> Any:
    """One member of a list by its name; a value that is not a mapping is its only field."""
    declared = [field.name for field in cls.fields]
    own = next(name for name in _KEYS if name in declared)
    named: dict[str, Any] = {own: key}
    if own == "resource_name":
        kind, _, rest = str(key).partition(" ")
        named = {"resource_type": _RESOURCE_NUMBERS.get(kind) or int(kind), own: rest}
    if not isinstance(data, Mapping):
        others = [name for name in declared if name not in named and name != "topic_id"]
        data = {next((name for name in _SHORT if name in others), others[0]): data}
    return build(cls, {**named, **data}, version, names)


def _one(field: Field, data: Any, version: int, names: Names) -> Any:
    said, data = data, names.real(data)
    if field.kind == "struct":
        assert field.element is not None
        return build(field.element, data, version, names)
    if field.kind == "records":
        return build_records(data, names)
    if field.kind == "string":
        return large(str(data).lower() if isinstance(data, bool) else str(data))
    if field.kind == "bytes":
        if isinstance(data, Mapping):  # what a consumer tells the other members of its group
            topics = tuple(names.real(topic) for topic in data["subscribed"])
            return encode_subscription(MemberSubscription(topics))
        return data if isinstance(data, bytes) else large(str(data)).encode()
    if field.kind == "uuid":
        return data if isinstance(data, uuid.UUID) else uuid.UUID(int=int(data))
    if "timestamp" in field.name and isinstance(data, str):
        return names.clock.real(data)
    return names.number(said)


# -- message → data


def show(message: Struct, version: int, names: Names) -> dict[str, Any]:
    """The fields of a message, in its version, that differ from their defaults."""
    said: dict[str, Any] = {}
    for name, field in _fields_in(type(message), version).items():
        value = getattr(message, name)
        if name == "throttle_time_ms" or _is_default(field, value):
            continue
        shown = _shown(field, value, version, names)
        if shown != {} or not field.is_array:  # otherwise all of it belongs to other conversations
            said[name] = shown
    return said


def _is_default(field: Field, value: Any) -> bool:
    if field.default == ():
        return value == [] if field.is_array else value == field.element()  # type: ignore[misc]
    return bool(value == field.default)


def _shown(field: Field, value: Any, version: int, names: Names) -> Any:
    if value is None:
        return None
    if field.is_array and field.kind == "struct":
        members = _by_name(value, version, names)
        # Quotas have no single name, and Kafka returns them in the order of a hash table.
        return sorted(members, key=str) if field.name == "entries" else members
    if field.is_array:
        shown = [_shown_one(field, each, version, names) for each in value]
        return sorted(shown, key=str) if field.name in _SETS else shown
    return _shown_one(field, value, version, names)


def _shown_one(field: Field, value: Any, version: int, names: Names) -> Any:
    if isinstance(value, Struct):
        return show(value, version, names)
    if field.kind == "records":
        return show_records(value, names)
    if field.name.endswith("error_code"):
        return ErrorCode(value).name
    return names.shown(field.name, value)


def _by_name(members: list[Struct], version: int, names: Names) -> Any:
    """A mapping by name, sorted by name; a list if the members have none."""
    shown: dict[Any, Any] = {}
    for member in members:
        names.learn(member)
        own = _key_of(member, version)
        if own is None:
            return [show(each, version, names) for each in members]
        rest = show(member, version, names)
        rest.pop(own.name, None)
        key = _shown_one(own, getattr(member, own.name), version, names)
        if names.of_others(key):
            continue
        if own.name == "topic_id":
            key = key.removesuffix(".id")  # a topic has the same name in all versions
        elif own.name == "api_key":
            key = ApiKey(key).name if key in set(ApiKey) else key
        elif own.name == "resource_name":
            key = _resource(rest.pop("resource_type", 0), key, names)
        shown[_not_in(shown, key)] = rest
    return {key: shown[key] for key in sorted(shown, key=lambda k: (isinstance(k, str), k))}


@cache
def _keys_in(cls: StructType, version: int) -> Sequence[Field]:
    fields = _fields_in(cls, version)
    return [fields[name] for name in _KEYS if name in fields]


def _key_of(member: Struct, version: int) -> Field | None:
    there = _keys_in(type(member), version)
    telling = [field for field in there if getattr(member, field.name) not in {None, ""}]
    return next(iter(telling or there), None)


def _resource(kind: int, name: str, names: Names) -> str:
    word = RESOURCES.get(kind, str(kind))
    if word.startswith("broker") and name.isdigit():
        name = names.shown("broker_id", int(name))
    return f"{word} {name}"


def _not_in(shown: Mapping[Any, Any], key: Any) -> Any:
    """``key``, or ``key (2)`` if it already exists, and so on."""
    if key not in shown:
        return key
    return next(k for time in itertools.count(2) if (k := f"{key} ({time})") not in shown)
