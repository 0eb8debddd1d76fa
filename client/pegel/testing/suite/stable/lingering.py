"""Flushes this process's confluent-kafka producers, so that their records stay in their test.

The proxy cannot do that: it does not see lingering records, and when they arrive in the next test,
they look like new ones with an earlier event time.
"""

from __future__ import annotations

import gc
import sys
from collections.abc import Collection
from contextlib import suppress
from itertools import chain, compress, repeat, starmap, tee
from operator import is_
from typing import Any

_FLUSH_SECONDS = 1.0


def flush_producers(stuck: Collection[int]) -> set[int]:
    """Return the ``id`` of each producer that still has records; do not wait for ``stuck`` ones."""
    library = sys.modules.get("confluent_kafka.cimpl")
    left = set()
    for producer in _instances(library.Producer) if library else ():
        with suppress(Exception):  # It is closed, or a delivery callback has outlived its test.
            if producer.flush(0 if id(producer) in stuck else _FLUSH_SECONDS):
                left.add(id(producer))
    return left


def _instances(kind: type) -> list[Any]:
    # The whole search runs inside ``list``, without bytecode, so no other thread runs meanwhile.
    # A thread would get a SystemError if we held a tuple that it is still building.
    objects, same = tee(chain.from_iterable(starmap(gc.get_objects, [()])))
    return list(compress(objects, map(is_, map(type, same), repeat(kind))))
