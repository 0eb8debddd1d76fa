"""Decodes data written with a schema registry to JSON, and caches the schemas."""

from __future__ import annotations

import asyncio
import json
from collections import OrderedDict
from collections.abc import Callable, Iterable, Mapping
from typing import NamedTuple, TypeVar

from pegel.errors import SchemaRegistryError
from pegel.runtime import Clock
from pegel.runtime.processes.threads import in_thread
from pegel.schemas.extra import INSTALL_COMMAND
from pegel.schemas.framing import Framed
from pegel.schemas.reading import Reading
from pegel.schemas.registry import (
    PROTOBUF,
    Registry,
    SilentRegistryError,
    Source,
)

# Seconds for everything decoded in one call: a person is waiting.
SECONDS_MAX = 4.0
# Maximum size of a key or value: decoding more takes too long.
DATA_MAX = 1 << 20
# Maximum total length of the cached schemas; each counts as longer, for its compiled form.
_KEPT_MAX, _KEPT_EACH = 16 << 20, 4096
# Seconds until retrying, if the registry did not respond or did not know a schema.
_ASK_AGAIN = 10.0
_INSTALL = f"decoding it needs more packages: {INSTALL_COMMAND}"

T = TypeVar("T")
Read = Callable[[bytes], tuple[str, object]]


class _Kept(NamedTuple):
    read: Read | None
    remark: str
    size: int
    until: float | None


class Schemas:
    """Decodes records, requesting each schema when data written with it is first seen."""

    def __init__(self, registry: Registry, clock: Clock) -> None:
        self._registry, self._clock = registry, clock
        self._kept: OrderedDict[int | str, _Kept] = OrderedDict()
        self._size = 0
        self._silent_until, self._silence = 0.0, ""
        self._turn = asyncio.Lock()  # so that waiting callers do not occupy threads
        self._question_turn = asyncio.Lock()  # so that questions do not delay decoding

    @property
    def silence(self) -> str:
        """Why requests to the registry are suspended, worded as a remark; "" if they are not."""
        return self._silence if self._clock.monotonic() < self._silent_until else ""

    async def read(
        self, data: Iterable[Framed | None], seconds: float = SECONDS_MAX
    ) -> Mapping[Framed, Reading]:
        """Decode everything that was written with a registry."""
        wanted = {each for each in data if each is not None}
        if not wanted:
            return {}
        async with self._turn:
            return await in_thread(self._read_all, wanted, seconds)

    async def ask(self, question: Callable[[Registry], T]) -> T:
        """Call the registry from a thread. Raises SchemaRegistryError."""
        async with self._question_turn:
            return await in_thread(question, self._registry)

    def _read_all(self, wanted: Iterable[Framed], seconds: float) -> Mapping[Framed, Reading]:
        until = self._clock.monotonic() + seconds
        return {each: self._read(each, until) for each in wanted}

    def _read(self, found: Framed, until: float) -> Reading:
        if self._clock.monotonic() > until:
            return Reading(found.schema, remark="not decoded: too much data at once")
        if len(found.body) > DATA_MAX:
            return Reading(found.schema, remark="too large to be decoded here")
        kept = self._schema(found.schema)
        if kept.read is None:
            return Reading(found.schema, remark=kept.remark)
        try:
            name, value = kept.read(found.body)
            text = json.dumps(value, ensure_ascii=False)
        except ImportError:
            return Reading(found.schema, remark=_INSTALL)
        except Exception as error:  # libraries raise anything for data that does not fit
            return Reading(found.schema, remark=f"the schema does not match: {_short(error)}")
        return Reading(found.schema, name, text, kept.remark)

    def _schema(self, number: int | str) -> _Kept:
        now = self._clock.monotonic()
        kept = self._kept.get(number)
        if kept is not None and (kept.until is None or now < kept.until):
            self._kept.move_to_end(number)
            return kept
        if now < self._silent_until:
            return _Kept(None, self._silence, 0, None)
        try:
            source = self._registry.schema(number)
            kept = _kept(source)
        except SilentRegistryError as error:
            self._silent_until = self._clock.monotonic() + _ASK_AGAIN
            self._silence = str(error)
            return _Kept(None, self._silence, 0, None)
        except SchemaRegistryError as error:
            kept = _Kept(None, str(error), _KEPT_EACH, self._clock.monotonic() + _ASK_AGAIN)
        before = self._kept.pop(number, None)
        self._size += kept.size - (before.size if before else 0)
        self._kept[number] = kept
        while self._size > _KEPT_MAX and len(self._kept) > 1:
            _, oldest = self._kept.popitem(last=False)
            self._size -= oldest.size
        return kept


def _kept(source: Source) -> _Kept:
    size = source.size + _KEPT_EACH
    try:
        read, remark = _reader(source)
    except ImportError:
        return _Kept(None, _INSTALL, size, None)
    except Exception as error:  # as above, for invalid schemas
        return _Kept(None, f"the schema cannot be used: {_short(error)}", size, None)
    return _Kept(read, remark, size, None)


def _reader(source: Source) -> tuple[Read, str]:
    """Return a schema's decoder and a remark. Raises ImportError, or any error of a library."""
    if source.kind == "AVRO":
        from pegel.schemas.avro_data import avro_reader

        name, read = avro_reader(source.text, source.references)
        return lambda body: (name, read(body)), ""
    if source.kind == PROTOBUF:
        from pegel.schemas.protobuf_data import protobuf_reader, read_unnamed

        if source.serialized:
            return protobuf_reader(source.text, source.references), ""
        remark = "fields are shown by number: this registry does not provide their names"
        return lambda body: ("", read_unnamed(body)), remark
    if source.kind == "JSON":
        schema = json.loads(source.text)
        title = str(schema.get("title", "")) if isinstance(schema, dict) else ""
        return lambda body: (title, json.loads(body)), ""
    raise ValueError(f"unknown type {source.kind:.40}")


def _short(error: Exception) -> str:
    text = " ".join(str(error).split())
    return f"{text[:200]}…" if len(text) > 200 else text or type(error).__name__
