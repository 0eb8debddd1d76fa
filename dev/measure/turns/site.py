"""What the cases work with: a user's connection to a node, and the size of everything on it."""

from __future__ import annotations

import asyncio
import base64
import json
import time
from collections.abc import Callable, Iterable, Mapping
from contextlib import AbstractContextManager, closing
from typing import Any
from uuid import UUID

from dev.support.node import RawClient
from pegel.protocol.api_keys import APIS
from pegel.protocol.errors import ErrorCode
from pegel.protocol.messages import REQUESTS, RESPONSES
from pegel.protocol.record_batch.encode import encode_batch
from pegel.protocol.schema import StructType
from pegel_broker.network.error_codes import count_errors

USER, PASSWORD = "alice", "secret"  # no super user, so every request is authorized in full
USERS = f"{USER}:{PASSWORD}\n"
SETTINGS = {
    "sasl.enabled.mechanisms": "PLAIN,SCRAM-SHA-256",
    "authorizer.class.name": "org.apache.kafka.metadata.authorizer.StandardAuthorizer",
    "allow.everyone.if.no.acl.found": "true",
    "super.users": "User:admin",
    "http.authentication": "basic",
    "page.access": "change",
    "broker.session.timeout.ms": "600000",
    "group.initial.rebalance.delay.ms": "1000",
}
PARTITIONS = 10  # of each topic
WAIT_MS = 600_000
_BY_NAME = {info.name: info for info in APIS.values()}

Fields = Mapping[str, Any]
# Takes the name of an API or the path of a route, and a few words about the case.
Measuring = Callable[[str, str], AbstractContextManager[None]]


class CaseError(Exception):
    """The node did not do the work that a case was meant to measure."""


class Site:
    """``scale`` is 1 for the usual size. The topics have ids once they have been created."""

    def __init__(
        self,
        client: RawClient,
        http: tuple[str, int],
        scale: float,
        measuring: Measuring,
    ) -> None:
        self._client = client
        self._http = http
        self._scale = scale
        self.measuring = measuring
        # At ten times the size, a request for all partitions just fits into 10,000 elements.
        self.topics = self.names("topic", 90)
        self.some_topics = self.names("topic", 10)
        self.topic_ids: dict[str, UUID] = {}

    def count(self, usual: int) -> int:
        return max(1, round(usual * self._scale))

    def names(self, prefix: str, usual: int) -> list[str]:
        return [f"{prefix}-{number}" for number in range(self.count(usual))]

    def partitions(self, topics: Iterable[str] | None = None, **fields: Any) -> list[Any]:
        """All partitions of these topics or of all, in the form of whichever request gets them."""
        return [_Topic(name, self.topic_ids[name], fields) for name in topics or self.topics]

    async def ask(self, api: str, *, expect: int = 0, **fields: Any) -> Any:
        """Send a request without measuring it. ``expect``: an error that is part of the case."""
        return (await self.ask_all(api, [fields], expect=expect))[0]

    async def ask_all(self, api: str, requests: list[Fields], *, expect: int = 0) -> list[Any]:
        """Send all requests in the newest version, and only then read their responses."""
        info, responses = _BY_NAME[api], []
        for fields in requests:
            await self._client.send(_build(REQUESTS[info.key], fields), info.max_version)
        errors: dict[int, int] = {}
        for _ in requests:
            responses.append((await self._client.receive(RESPONSES[info.key], info.max_version))[1])
            count_errors(responses[-1], errors)
        if names := [ErrorCode(code).name for code in errors if code != expect]:
            raise CaseError(f"{api} returned {', '.join(names)}: {responses[-1]!r:.400}")
        return responses

    async def measure(self, api: str, case: str = "", **fields: Any) -> Any:
        with self.measuring(api, case):
            return await self.ask(api, **fields)

    async def visit(self, target: str, body: Fields | None = None, *, until: bytes = b"") -> bytes:
        """Measure an HTTP request. A stream is read ``until`` these bytes have arrived."""
        content = "" if body is None else json.dumps(body)
        head = [
            f"{'GET' if body is None else 'POST'} {target} HTTP/1.0",
            f"Host: {self._http[0]}:{self._http[1]}",
            f"Authorization: Basic {encoded(f'{USER}:{PASSWORD}')}",
            "X-Pegel-Page: 1",
            f"Content-Length: {len(content)}",
        ]
        with self.measuring(target.partition("?")[0], ""):
            reader, writer = await asyncio.open_connection(*self._http, limit=1 << 30)
            with closing(writer):
                writer.write("\r\n".join([*head, "", content]).encode())
                status = await reader.readline()
                if b" 200 " not in status:
                    raise CaseError(f"{target} returned {status!r}: {await reader.read(400)!r}")
                return await (reader.readuntil(until) if until else reader.read())


def batch(records: int = 1, base_offset: int = 0) -> bytearray:
    return encode_batch(
        [b"x"] * records,
        keys=[b"k"] * records,
        timestamps=int(time.time() * 1000),
        base_offset=base_offset,
    )


def encoded(text: str) -> str:
    return base64.b64encode(text.encode()).decode()


class _Topic:
    """APIs have different names for a topic's fields, but the same types."""

    def __init__(self, name: str, topic_id: UUID, of_partitions: Fields) -> None:
        self._by_kind = {"string": name, "uuid": topic_id, "int32": list(range(PARTITIONS))}
        self._of_partitions = of_partitions

    def fields_for(self, cls: StructType) -> Fields:
        fields: dict[str, Any] = {}
        for field in cls.fields:
            if field.element is None:
                fields[field.name] = self._by_kind[field.kind]
            else:
                index = field.element.fields[0].name
                fields[field.name] = [{index: n, **self._of_partitions} for n in range(PARTITIONS)]
        return fields


def _build(cls: StructType, given: Fields | _Topic) -> Any:
    fields = dict(given.fields_for(cls) if isinstance(given, _Topic) else given)
    for field in cls.fields:
        if field.element is not None and fields.get(field.name):
            fields[field.name] = [_build(field.element, one) for one in fields[field.name]]
    return cls(**fields)
