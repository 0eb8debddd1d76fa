"""The kernel's table never takes one key for another. ``test_kernel.py`` compares it with C."""

from __future__ import annotations

import sys
from array import array
from collections import Counter

import pytest

from dev.fuzz.key_table import calls, outcome
from pegel.protocol.record_batch import kernel
from pegel.protocol.record_batch.kernel import key_table_reference


@pytest.fixture(params=[key_table_reference, kernel], ids=["reference", "installed"])
def either(request):
    return request.param


@pytest.mark.parametrize("size", [0, 1, 63, 64, 300])
def test_a_key_with_the_same_hash_is_another_key_if_any_byte_differs(either, size):
    key, entries, slots = b"k" * size, bytearray(1_000), array("I", [0] * 4)
    end, _ = either.put_keys(entries, slots, [key], [17], 10, 0)
    assert either.find_key(entries, slots, key) == 7
    for position in range(4, end):
        other, its_slots = entries[:], slots[:]
        other[position] ^= 2
        assert either.find_key(other, its_slots, key) == -1
        assert either.are_latest(other, its_slots, [key], [10], 10) == b"\1"
        assert either.put_keys(other, its_slots, [key], [18], 10, end) == (2 * end, 1)
        assert other[:4] == entries[:4]


def test_only_a_later_offset_of_the_same_key_supersedes_a_record(either):
    entries, slots = bytearray(100), array("I", [0] * 4)
    assert either.put_keys(entries, slots, [b"a", b"b", b"a"], [10, 11, 12], 10, 0) == (12, 2)
    keys, offsets = [b"a"] * 4 + [b"c"], [3, 11, 12, 12 + 2**32, 3]
    assert either.are_latest(entries, slots, keys, offsets, 10) == b"\0\0\1\1\1"


@pytest.mark.parametrize(
    ("keys", "offsets"),
    [([b"a"], [9]), ([b"a"], [10 + 2**32]), ([b"a" * 16], [10]), ([b"a", b"b", b"c"], [10] * 3)],
)
def test_what_does_not_fit_is_refused(either, keys, offsets):
    with pytest.raises(ValueError, match=r"does not fit|no free slot"):
        either.put_keys(bytearray(20), array("I", [0] * 2), keys, offsets, 10, 0)


def test_the_comparison_reaches_results_and_refusals_and_no_object_leaks():
    all_calls = [call for seed in range(40) for call in calls(seed)]
    blocks = []
    for _ in range(4):
        seen = Counter(
            (name, outcome(getattr(kernel, name), entries[:], slots[:], *more) is None)
            for name, (entries, slots, *more) in all_calls
        )
        blocks.append(sys.getallocatedblocks())
    assert len(seen) == 6
    assert blocks[-1] - blocks[1] < len(all_calls) / 20
