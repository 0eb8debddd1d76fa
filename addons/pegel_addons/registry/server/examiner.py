"""Parses and compares schemas on threads, so that a slow check delays no other request."""

from __future__ import annotations

import asyncio
import threading
from collections.abc import Hashable
from concurrent.futures import ThreadPoolExecutor

from pegel_addons.registry.server.core.errors import Code, RegistryError
from pegel_addons.registry.server.core.inquiry import Finding, Inquiry, Referenced, examine
from pegel_addons.registry.server.core.model import Schema, Version
from pegel_addons.registry.server.formats.limits import InvalidSchemaError, SchemaTooLargeError
from pegel_addons.registry.server.formats.parsed import Fingerprint, ParsedSchema
from pegel_addons.registry.server.formats.schemas import parse

# Checks at a time. They share the interpreter with the event loop, which more would slow down.
THREADS = 4
# Characters of text whose parsed schemas are kept; these take some twenty times the memory.
CACHE_SIZE = 2_000_000
# Counted for each schema on top of its text.
_CACHE_OVERHEAD = 500
# Versions whose fingerprints are kept, so that a long history is parsed only once.
FINGERPRINTS_MAX = 100_000

# A schema, and the ids of the versions that it refers to: their numbers can be given out again.
_Key = tuple[Schema, tuple[int, ...]]


class CachingParser:
    """Keeps the schemas that were used last. Threads can share it."""

    def __init__(self) -> None:
        self._lock = threading.Lock()
        self._parsed: dict[_Key, ParsedSchema] = {}  # the least recently used first
        self._size = 0
        self._fingerprints: dict[Hashable, Fingerprint | None] = {}

    def parse(self, schema: Schema, referenced: Referenced) -> ParsedSchema:
        """Raises InvalidSchemaError."""
        try:
            return self._parse(schema, referenced, {})
        except RecursionError:
            raise SchemaTooLargeError("its references are nested too deeply") from None

    def fingerprint(
        self, version: Version, referenced: Referenced, *, normalize: bool
    ) -> Fingerprint | None:
        """None if the version cannot be parsed."""
        direct = (referenced.get(each[1:]) for each in version.schema.references)
        key = version.guid, normalize, *(None if each is None else each.id for each in direct)
        with self._lock:
            if key in self._fingerprints:
                return self._fingerprints[key]
        try:
            found = self.parse(version.schema, referenced).fingerprint(normalize=normalize)
        except SchemaTooLargeError:
            return None  # not kept: protoc may only have been killed
        except InvalidSchemaError:
            found = None
        with self._lock:
            if len(self._fingerprints) >= FINGERPRINTS_MAX:
                self._fingerprints.clear()
            self._fingerprints[key] = found
        return found

    def _parse(
        self, schema: Schema, referenced: Referenced, done: dict[_Key, ParsedSchema]
    ) -> ParsedSchema:
        """``done`` has what this call has parsed, which the cache may be too small for."""
        direct = {}
        for name, subject, number in schema.references:
            if (subject, number) not in referenced:
                raise InvalidSchemaError(
                    f"it refers to version {number} of '{subject}', which does not exist"
                )
            direct[name] = referenced[subject, number]
        key = schema, tuple(version.id for version in direct.values())
        parsed = done.get(key) or self._parsed.get(key)
        if parsed is None:
            references = {
                name: self._parse(version.schema, referenced, done)
                for name, version in direct.items()
            }
            parsed = parse(schema.type, schema.text, references)
        done[key] = parsed
        self._keep(key, parsed)
        return parsed

    def _keep(self, key: _Key, parsed: ParsedSchema) -> None:
        with self._lock:
            if self._parsed.pop(key, None) is None:
                self._size += len(key[0].text) + _CACHE_OVERHEAD
            self._parsed[key] = parsed
            while self._size > CACHE_SIZE:
                oldest = next(iter(self._parsed))
                del self._parsed[oldest]
                self._size -= len(oldest[0].text) + _CACHE_OVERHEAD


class Examiner:
    def __init__(self) -> None:
        self._parser = CachingParser()
        self._threads = ThreadPoolExecutor(THREADS, thread_name_prefix="registry")

    async def examine(self, inquiry: Inquiry) -> Finding:
        """Raises RegistryError if the schema is invalid."""
        return await asyncio.wrap_future(self._threads.submit(examine, inquiry, self._parser))

    async def formatted(self, schema: Schema, referenced: Referenced, name: str) -> str:
        """A stored schema as ``format=name`` asks for it. Raises RegistryError."""

        def work() -> str:
            return self._parser.parse(schema, referenced).formatted(name)

        try:
            return await asyncio.wrap_future(self._threads.submit(work))
        except (InvalidSchemaError, RecursionError) as error:
            raise RegistryError(
                Code.INVALID_SCHEMA, f"The stored schema is invalid: {error}"
            ) from None

    def close(self) -> None:
        self._threads.shutdown(wait=False, cancel_futures=True)
