"""Translates a test's names for topics, groups, transactions and users to the cluster's. Pure.

The schema says which fields are names (``Field.names``). In requests each gets a prefix, in
responses the prefix is removed, and names without it belong to somebody else and are omitted.
Requests that a prefix cannot isolate are rejected with an explanation, never passed through.
"""

from __future__ import annotations

import re
import struct
from collections.abc import Callable
from functools import cache
from typing import Any, NamedTuple

from pegel.protocol.api_keys import APIS, ApiKey
from pegel.protocol.messages.api_versions import ApiVersionsResponse
from pegel.protocol.schema import Message, Struct, StructType
from pegel.testing.suite.messages.state_names import StateNames

# Maps the advertised host and port of a broker to where a client can reach it.
ListenerAddress = Callable[[str, int], tuple[str, int]]

_TOPIC, _BROKER, _GROUP = 2, 4, 32  # types of config resources
_READS_SETTINGS = {ApiKey.DESCRIBE_CONFIGS, ApiKey.LIST_CONFIG_RESOURCES}
_EVERYBODYS = "it changes the cluster for the other tests as well"
_NO_TOKENS = "the fixture's cluster does not support delegation tokens"
_NO_RIGHTS = "ACLs would apply to the other tests as well"
REFUSED = {
    ApiKey.CREATE_DELEGATION_TOKEN: _NO_TOKENS,
    ApiKey.RENEW_DELEGATION_TOKEN: _NO_TOKENS,
    ApiKey.EXPIRE_DELEGATION_TOKEN: _NO_TOKENS,
    ApiKey.DESCRIBE_DELEGATION_TOKEN: _NO_TOKENS,
    ApiKey.DESCRIBE_ACLS: _NO_RIGHTS,
    ApiKey.CREATE_ACLS: _NO_RIGHTS,
    ApiKey.DELETE_ACLS: _NO_RIGHTS,
    ApiKey.DESCRIBE_CLIENT_QUOTAS: _EVERYBODYS,
    ApiKey.ALTER_CLIENT_QUOTAS: _EVERYBODYS,
    ApiKey.ALTER_REPLICA_LOG_DIRS: _EVERYBODYS,
    ApiKey.UPDATE_FEATURES: _EVERYBODYS,
    ApiKey.UNREGISTER_BROKER: _EVERYBODYS,
    ApiKey.UNREGISTER_CONTROLLER: _EVERYBODYS,
    ApiKey.ADD_RAFT_VOTER: _EVERYBODYS,
    ApiKey.REMOVE_RAFT_VOTER: _EVERYBODYS,
    ApiKey.WRITE_TXN_MARKERS: "only brokers send it",
    ApiKey.CONFIRM_STORED: "only brokers send it",
    ApiKey.DESCRIBE_EVENTS: "it would show the history of other tests' topics",
    ApiKey.CHECK_REPLICA: "it would show the files of the shared cluster",
    ApiKey.DESCRIBE_LEVELS: "it would show other tests' topics",
    ApiKey.DESCRIBE_THROTTLED: "it would show other tests' clients",
}
_GROUPS = "group.version"
# The only topic that it concerns belongs to nobody.
_AS_IT_IS = {ApiKey.DESCRIBE_QUORUM}


class RefusedError(Exception):
    """A request that would reach beyond the test; the message explains that to the client."""


class _Plan(NamedTuple):
    """What to do with a struct: its fields that are names or text, and its nested structs."""

    named: tuple[tuple[str, str], ...]
    nested: tuple[tuple[str, bool], ...]  # name, whether it is an array


@cache
def _plan(cls: StructType) -> _Plan:
    named, nested = [], []
    for field in cls.fields:
        if field.names:
            named.append((field.name, field.names))
        elif field.kind == "string" and field.name.endswith("error_message"):
            named.append((field.name, "text"))
        elif field.element is not None and any(_plan(field.element)):
            nested.append((field.name, field.is_array))
    return _Plan(tuple(named), tuple(nested))


def why_not(api_key: int) -> str:
    """Why tests may not send this request; empty if they may."""
    if api_key not in APIS:
        return "the fixture does not know this request"
    return REFUSED.get(ApiKey(api_key), "")


class Names:
    """The names of one test. Messages are modified in place."""

    def __init__(self, prefix: str) -> None:
        self.prefix = prefix

    @property
    def state(self) -> StateNames:
        return StateNames(self.prefix)

    # -- requests

    def inward(self, message: Message) -> None:
        """Add the prefix to all names. Raises RefusedError."""
        api_key = message.api_key
        if reason := why_not(api_key):
            raise RefusedError(f"{APIS[api_key].name} is refused in a test: {reason}")
        if api_key not in _AS_IT_IS:
            self._enter(message, api_key)
            self.state.inward(message)

    def _enter(self, part: Struct, api_key: ApiKey) -> None:
        named, nested = _plan(type(part))
        for name, kind in named:
            value = getattr(part, name)
            if not value:  # absent, or not in this version
                continue
            if isinstance(value, list):
                setattr(part, name, [self._entered(part, kind, one, api_key) for one in value])
            else:
                setattr(part, name, self._entered(part, kind, value, api_key))
        for name, is_array in nested:
            value = getattr(part, name)
            for inner in (value if is_array else [value]) or ():
                self._enter(inner, api_key)

    def _entered(self, part: Any, kind: str, value: Any, api_key: ApiKey) -> Any:
        if kind in {"subscription", "assignment"}:
            return rename_topics(value, kind, self.prefix.__add__)
        if kind in {"topics", "transactions"}:
            return self._pattern(value)
        if kind == "resource" and part.resource_type not in {_TOPIC, _GROUP}:
            if part.resource_type == _BROKER and api_key in _READS_SETTINGS:
                return value
            raise RefusedError(f"settings of resources other than topics and groups: {_EVERYBODYS}")
        return value if kind in {"host", "text"} else self.prefix + value

    def _pattern(self, pattern: str) -> str:
        """Make a regular expression match the whole prefixed name, as brokers evaluate it."""
        # librdkafka joins its patterns as (^one)|(^another).
        inner = re.sub(r"(^\(?|\)\|\()\^", r"\1", pattern)
        if re.search(r"(?<![\\\[])\^", inner):
            raise RefusedError(
                f"the fixture supports ^ only at the start of a pattern, unlike in {pattern!r}"
            )
        return f"{re.escape(self.prefix)}(?:{inner})"

    # -- responses

    def outward(self, message: Message, listener_address: ListenerAddress) -> None:
        """Remove the prefix, and everything without it; replace brokers by their listeners."""
        if isinstance(message, ApiVersionsResponse):
            _offer(message)
        elif message.api_key not in _AS_IT_IS:
            self._leave(message, listener_address)
            self.state.outward(message)

    def _leave(self, part: Any, listener_address: ListenerAddress) -> bool:
        """Whether it belongs to the test."""
        cls: Any = type(part)
        named, nested = _plan(cls)
        for name, kind in named:
            value = getattr(part, name)
            if not value:
                continue
            if kind == "host":
                if part.port > 0:
                    part.host, part.port = listener_address(value, part.port)
            elif kind == "text":
                setattr(part, name, self.state.stripped(value).replace(self.prefix, ""))
            elif kind in {"subscription", "assignment"}:
                setattr(part, name, rename_topics(value, kind, self.stripped))
            elif kind in {"topics", "transactions"}:
                setattr(part, name, self._own_pattern(value))
            elif isinstance(value, list):
                own = [one.removeprefix(self.prefix) for one in value if self.is_own(one)]
                setattr(part, name, own)
            elif kind != "resource" or part.resource_type in {_TOPIC, _GROUP}:
                if not self.is_own(value):
                    return False
                setattr(part, name, value.removeprefix(self.prefix))
        for name, is_array in nested:
            value = getattr(part, name)
            if is_array and value:
                setattr(
                    part, name, [inner for inner in value if self._leave(inner, listener_address)]
                )
            elif value is not None and not is_array:
                self._leave(value, listener_address)
        return True

    def is_own(self, name: str) -> bool:
        return name.startswith(self.prefix)

    def stripped(self, name: str) -> str:
        return name.removeprefix(self.prefix)

    def _own_pattern(self, pattern: str) -> str:
        head = f"{re.escape(self.prefix)}(?:"
        return pattern.removeprefix(head)[:-1] if pattern.startswith(head) else pattern


def _offer(message: ApiVersionsResponse) -> None:
    """Advertise only what can be translated. The oldest versions stay: some clients need them.
    The newest are those of Pegel's client, in which offsets have the names of their topics.

    A client that chooses its group protocol by the cluster's features gets the classic one: a
    member of the other one cannot be made to rebalance without losing its partitions. Clients that
    are told to use the consumer protocol can.
    """
    message.finalized_features = [f for f in message.finalized_features if f.name != _GROUPS]
    offered = [one for one in message.api_keys if not why_not(one.api_key)]
    for one in offered:
        one.max_version = min(one.max_version, APIS[one.api_key].client_version)
    message.api_keys = [one for one in offered if one.max_version >= APIS[one.api_key].min_version]


_INT16, _INT32 = struct.Struct(">h"), struct.Struct(">i")


def rename_topics(data: bytes, kind: str, new_name: Callable[[str], str]) -> bytes:
    """Rename the topics in a member's subscription or assignment.

    Everything else is left unchanged, including bytes in other formats (other kinds of groups have
    their own).
    """
    out = bytearray(data[:2])
    try:
        at = 2
        if kind == "subscription":
            at = _rename_list(data, at, out, new_name, with_partitions=False)
            size = max(0, _INT32.unpack_from(data, at)[0])  # data added by the assignor
            out += data[at : at + 4 + size]
            at += 4 + size
            if _INT16.unpack_from(data)[0] < 1 or at >= len(data):
                return bytes(out + data[at:])
        at = _rename_list(data, at, out, new_name, with_partitions=True)
    except (struct.error, UnicodeDecodeError, ValueError):
        return data
    return bytes(out + data[at:])


def _rename_list(
    data: bytes, at: int, out: bytearray, new_name: Callable[[str], str], *, with_partitions: bool
) -> int:
    """Rename one list of topics, with or without partitions; returns where it ends."""
    count = _INT32.unpack_from(data, at)[0]
    if not 0 <= count <= len(data):
        raise ValueError("no list")
    out += data[at : at + 4]
    at += 4
    for _ in range(count):
        size = _INT16.unpack_from(data, at)[0]
        if not 0 <= size <= len(data) - at - 2:
            raise ValueError("no name")
        name = new_name(str(data[at + 2 : at + 2 + size], "utf-8")).encode()
        out += _INT16.pack(len(name)) + name
        at += 2 + size
        if with_partitions:
            size = 4 + 4 * _INT32.unpack_from(data, at)[0]
            if not 4 <= size <= len(data) - at:
                raise ValueError("no partitions")
            out += data[at : at + size]
            at += size
    return at
