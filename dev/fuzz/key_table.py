"""Compares the kernel's table of keys with its reference; ``dev.fuzz.kernel`` runs this."""

from __future__ import annotations

import ctypes
from array import array
from collections.abc import Callable, Iterator
from contextlib import suppress
from random import Random
from types import ModuleType
from typing import Any

from pegel.protocol.record_batch.kernel import UNLIMITED, key_table_reference

_KEY_SIZES = (0, 1, 1, 2, 2, 3, 5) * 5 + (63, 64, 200, 9_000)


def calls(seed: int) -> Iterator[tuple[str, tuple[Any, ...]]]:
    """Yield the names and arguments of some calls, for a table that fills up and may be damaged.

    Which slots a seed reaches also depends on ``PYTHONHASHSEED``.
    """
    random = Random(seed)
    # Some keys are prefixes of others, and some look like lengths or unused memory.
    known = [bytes(random.choices(b"\0\2a", k=random.choice(_KEY_SIZES))) for _ in range(20)]
    entries: Any = bytearray(random.choice((0, 5, 63, 64, 300, 300, 1_000, 1_000, 20_000)))
    slots: Any = array("I", [0]) * random.choice((0, 1, 4, 16, 16, 32, 32, 32))
    base_offset, end = random.choice((0, 5, 2**40, UNLIMITED - 2**32)), 0
    is_damaged = random.random() < 0.3
    for _ in range(6):
        keys = random.choices(known, k=random.randrange(8))
        if is_damaged:  # Entries may overlap, and the reference writes a repeated key only once.
            keys = list(dict.fromkeys(keys))
        deltas = (0, 1, 2, 3, 2**31, 2**32 - 1) * 20 + (-1, 2**32)
        offsets = [base_offset + random.choice(deltas) for _ in keys]
        table = entries[:], slots[:]
        yield "find_key", (*table, random.choice(known))
        yield "are_latest", (*table, keys, offsets, base_offset)
        yield "are_latest", (*table, keys, [0] * random.choice((len(keys), 3)), base_offset)
        start = random.choice((end,) * 20 + (-1, len(entries) + 1, UNLIMITED))
        yield "put_keys", (*table, keys, offsets, base_offset, start)
        with suppress(ValueError):
            filled = entries[:], slots[:]
            end, _ = key_table_reference.put_keys(*filled, keys, offsets, base_offset, end)
            entries, slots = filled
        if is_damaged and end:
            # The hash in a slot stays, so the search has to compare the key with what it finds.
            entries[random.randrange(end)] ^= random.choice((1, 2, 0x80))
            slots[random.randrange(len(slots))] ^= random.randrange(1 << len(entries).bit_length())


def outcome(function: Callable[..., Any], entries: Any, slots: Any, *arguments: Any) -> Any:
    """Return the result of a call and the table after it, or None if the call is refused."""
    try:
        return function(entries, slots, *arguments), bytes(entries), bytes(slots)
    except ValueError:
        return None


def compare(kernel: ModuleType, seed: int) -> None:
    """Raise AssertionError if the kernel and the reference differ for this seed."""
    for name, (entries, slots, *arguments) in calls(seed):
        # These arrays have no spare bytes, which would hide an access just beyond their end.
        exact_entries = (ctypes.c_char * len(entries)).from_buffer_copy(entries)
        exact_slots = (ctypes.c_uint32 * len(slots)).from_buffer_copy(slots)
        found = outcome(getattr(kernel, name), exact_entries, exact_slots, *arguments)
        expected = outcome(getattr(key_table_reference, name), entries[:], slots[:], *arguments)
        assert found == expected, f"seed {seed}: {name}{tuple(arguments)}: {found} != {expected}"
