"""The C kernel does what its reference does, and an installation never uses an outdated one."""

from __future__ import annotations

import importlib.util
import shutil
import sys
from collections import Counter

import pytest

from dev.fuzz.kernel import calls, compare, outcome, run_sanitized
from dev.support.logs import NOW, batch
from dev.support.tiers import quick_first
from pegel.protocol.record_batch import kernel
from pegel.protocol.record_batch.encode import encode_batch
from pegel.protocol.record_batch.kernel import (
    CHECKSUMS,
    DETAILS,
    GAPS,
    UNLIMITED,
    reference,
)

needs_compiler = pytest.mark.skipif(
    importlib.util.find_spec("_pegel_kernel") is None, reason="there is no C compiler"
)


@pytest.fixture(params=["reference", pytest.param("C", marks=needs_compiler)])
def either(request):
    return reference if request.param == "reference" else importlib.import_module("_pegel_kernel")


@needs_compiler
@pytest.mark.parametrize("first", quick_first(range(0, 10_000, 50), quick=2, ci=18))
def test_the_kernel_agrees_with_the_reference(first):
    compiled = importlib.import_module("_pegel_kernel")
    for seed in range(first, first + 50):
        compare(compiled, seed)


@pytest.mark.ci
def test_the_comparison_reaches_valid_input_and_every_kind_of_error():
    seen = Counter()
    for seed in range(600):
        for name, arguments in calls(seed):
            result, _ = outcome(getattr(reference, name), *arguments)
            seen[result if isinstance(result, str) else (name, bool(result))] += 1
    assert min(seen[name, found] for name in ("scan", "list_keys") for found in (True, False)) > 500
    assert seen["index_batches", True] > 500
    assert {one for one in seen if isinstance(one, str)} == {
        "ends early",
        "an index entry is out of range",
        "a number is out of range",
        "an offset is outside its batch",
        "a key has a negative length",
        "a value has a negative length",
        "the number of headers is negative",
        "a header has no name",
        "the value of a header has a negative length",
        "a record's length and its fields differ",
    }


@needs_compiler
@pytest.mark.ci
@pytest.mark.process
@pytest.mark.linux("preloads the sanitizers")
def test_sanitizers_find_nothing():
    assert run_sanitized(seconds=3, first_seed=0) == 0


@needs_compiler
def test_the_kernel_has_the_fields_of_the_reference_and_leaks_no_object():
    compiled = importlib.import_module("_pegel_kernel")
    data = bytes(encode_batch([b"v"], keys=[b"key"], timestamps=NOW, producer_id=2**40))
    run = compiled.scan(data, 0, 0, UNLIMITED, UNLIMITED, 9, DETAILS)
    assert run.__match_args__ == reference.Run._fields
    assert compiled.list_keys(data, 0, UNLIMITED, 9, 9).__match_args__ == reference.Keys._fields
    all_calls = [call for seed in range(20) for call in calls(seed)]
    blocks = []
    for _ in range(4):
        for name, arguments in all_calls:
            outcome(getattr(compiled, name), *arguments)
        blocks.append(sys.getallocatedblocks())
    assert blocks[-1] - blocks[1] < len(all_calls) / 10


def test_a_run_ends_at_a_gap_another_epoch_damage_or_a_limit(either):
    places = (0, 0), (1, 0), (5, 0), (6, 0), (7, 0), (8, 1)
    batches = [batch(base_offset=offset, leader_epoch=epoch) for offset, epoch in places]
    batches[3][-1] ^= 1
    data, size = b"".join(batches), len(batches[0])

    def count(options, stop=UNLIMITED, end_offset=UNLIMITED, most=UNLIMITED):
        run = either.scan(data, 100, 100, stop, end_offset, most, options)
        return run.batches if run else 0

    assert (count(0), count(GAPS | CHECKSUMS), count(GAPS)) == (2, 3, 5)
    assert (count(0, stop=99 + 2 * size), count(0, stop=99 + size)) == (1, 0)
    assert (count(GAPS, end_offset=5), count(GAPS, end_offset=6), count(GAPS, most=4)) == (2, 3, 4)


def test_a_series_ends_with_its_epoch_or_when_timestamps_fall(either):
    written = (7, 0, 5), (8, 0, 1), (7, 0, 5), (7, 0, 4), (7, 1, 6), (7, 1, 9), (-1, -1, 2)
    data = b"".join(
        batch(base_offset=n, producer=(producer_id, epoch, 0), timestamp=time)
        for n, (producer_id, epoch, time) in enumerate(written)
    )
    run = either.scan(data, 0, 0, UNLIMITED, UNLIMITED, UNLIMITED, CHECKSUMS | DETAILS)
    at, _, newest_so_far = kernel.details_of(run.details)
    assert run.producers == {7: [[at[0], at[2]], [at[3]], [at[4], at[5]]], 8: [[at[1]]]}
    assert (run.oldest_ms, list(newest_so_far)) == (1, [5, 5, 5, 5, 6, 9, 9])


def test_index_entries_follow_the_interval_and_the_largest_timestamp(either):
    times = 5, 7, 7, 6, 3, 2, 4, 9
    data = b"".join(batch(base_offset=100 + n, timestamp=time) for n, time in enumerate(times))
    size = len(data) // len(times)
    run = either.scan(data, 0, 0, UNLIMITED, UNLIMITED, UNLIMITED, DETAILS)
    offsets, timed, *state = either.index_batches(run.details, -1000, 90, size, 0, 6, 4, 6)
    entries = [(10 + n, 1000 + n * size) for n in (2, 4, 6)]
    assert list(kernel.OFFSET_ENTRY.iter_unpack(offsets)) == entries
    assert list(kernel.TIME_ENTRY.iter_unpack(timed)) == [(7, 11)]
    assert state == [6 * size, 9, 17]


@needs_compiler
@pytest.mark.parametrize("name", ["kernel.c", "key_table.c"])
def test_a_kernel_from_another_source_is_not_used(name, monkeypatch, tmp_path):
    monkeypatch.delenv("PEGEL_KERNEL", raising=False)
    assert kernel._load() is not reference, "run `make install`"
    edited = shutil.copytree(kernel._FOLDER, tmp_path / "kernel") / name
    monkeypatch.setattr(kernel, "_FOLDER", edited.parent)
    assert kernel._load() is not reference
    edited.write_bytes(edited.read_bytes() + b"\n")
    with pytest.warns(UserWarning, match="has changed since it was compiled.*make install"):
        assert kernel._load() is reference
