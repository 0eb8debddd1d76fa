"""Creates the objects of records without calling their constructor, which takes too long."""

from __future__ import annotations

from typing import Any, Final

from pegel.protocol.mypyc_support import mypyc_attr

IS_COMPILED: Final = not __file__.endswith(".py")


@mypyc_attr(allow_interpreted_subclasses=True)
class RecordFields:
    """Where a record keeps its fields. Compiled, setting one takes a single instruction."""

    __slots__ = ("headers", "key", "offset", "partition", "timestamp", "topic", "value")

    topic: Any
    partition: Any
    offset: Any
    timestamp: Any
    key: Any
    value: Any
    headers: Any


class RecordFactory:
    """Makes the records of one partition.

    Args:
        frozen: their class, derived from ``RecordFields``.
        thawed: a subclass of that whose fields can be set. Python fills one and changes its class,
            in a quarter of the time of setting frozen fields; compiled code needs no such detour.
    """

    __slots__ = ("_frozen", "_new", "_thawed", "partition", "topic")

    def __init__(self, frozen: Any, thawed: Any, topic: Any, partition: Any) -> None:
        self._frozen, self._thawed, self._new = frozen, thawed, frozen.__new__
        self.topic, self.partition = topic, partition

    def make(self, offset: Any, timestamp: Any, key: Any, value: Any, headers: Any) -> Any:
        new = self._new
        record: RecordFields = new(self._frozen) if IS_COMPILED else self._thawed()
        record.topic = self.topic
        record.partition = self.partition
        record.offset = offset
        record.timestamp = timestamp
        record.key = key
        record.value = value
        record.headers = headers
        if not IS_COMPILED:
            record.__class__ = self._frozen
        return record
