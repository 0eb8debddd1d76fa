"""Decodes data with the schemas of a registry."""

from __future__ import annotations

import asyncio

from dev.support.schema_registry import SchemaRegistry
from pegel.runtime.clock import RealClock
from pegel.schemas.framing import Framed, framed
from pegel.schemas.reader import Reading, Schemas
from pegel.schemas.registry import Registry


def read(registry: SchemaRegistry, *data: bytes, user_info: str = "") -> list[Reading]:
    schemas = Schemas(Registry(registry.url, user_info), RealClock())
    return read_framed(schemas, *map(framed, data))


def read_framed(schemas: Schemas, *data: Framed | None) -> list[Reading]:
    found = asyncio.run(schemas.read(data))
    return [found[each] for each in data if each is not None]
