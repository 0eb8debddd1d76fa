"""Compares the C kernel with its reference, on valid and on damaged batches.

``python -m dev.fuzz.kernel --seconds 60 [--seed 0]`` builds the kernel with AddressSanitizer and
UBSan, and tries one seed after the other. ``--installed`` takes the installed kernel instead.
"""

from __future__ import annotations

import argparse
import ctypes
import importlib
import itertools
import os
import subprocess
import sys
import time
from collections.abc import Callable, Iterator
from pathlib import Path
from random import Random
from tempfile import TemporaryDirectory
from types import ModuleType
from typing import Any

from dev.fuzz import key_table
from kernel_build import compile_kernel, find_compiler
from pegel.protocol.record_batch.batch import HEADER_SIZE, BatchHeader, read_header, write_header
from pegel.protocol.record_batch.kernel import (
    DETAILS,
    GAPS,
    UNLIMITED,
    producing_reference,
    reference,
)
from pegel.protocol.record_batch.varint import encode as varint

SANITIZERS = ("-fsanitize=address,undefined", "-fno-sanitize-recover=all", "-g")
_EXTREMES = (0, -1, -2, 1, 60, 61, 2**15, 2**31 - 1, -(2**31), 2**32, UNLIMITED, -UNLIMITED - 1)
_ODD_VARINTS = (b"\x80\x00", b"\xff" * 4 + b"\x1f", b"\xff" * 9 + b"\x01", b"\x80" * 9 + b"\x02")
# The position and size of each field of a header.
_FIELDS = tuple(
    (at, end - at)
    for at, end in itertools.pairwise((0, 8, 12, 16, 17, 21, 23, 27, 35, 43, 51, 53, 57, 61))
)

Call = tuple[str, tuple[Any, ...]]


class _Writer:
    """Writes batches. Each number is replaced by a wrong one with the probability ``odd``."""

    def __init__(self, random: Random, odd: float) -> None:
        self._random, self._odd = random, odd
        self._offset = random.choice((0, 0, 1_000, 2**32, UNLIMITED - 30))
        self._epoch, self._now = 0, random.choice((1_700_000_000_000, 0, UNLIMITED - 2**20))

    def _number(self, number: int) -> bytes:
        random = self._random
        if random.random() >= self._odd:
            return varint(number)
        wrong = varint(random.choice((number - 1, number + 1, *_EXTREMES)))
        return random.choice((wrong, wrong, *_ODD_VARINTS))

    def _field(self, null: float) -> bytes:
        if self._random.random() < null:
            return self._number(-1)
        size = self._random.choice((0, 1, 5, 5, 5, 63, 64, 200) * 5 + (9_000,))
        return self._number(size) + self._random.randbytes(size)

    def _record(self, delta: int) -> bytes:
        random, number = self._random, self._number
        headers = random.choice((0, 0, 1, 3))
        body = b"\0" + number(random.choice((0, 0, 1, -70, 9_000, 2**40))) + number(delta)
        body += self._field(0.03) + self._field(0.03) + number(headers)
        body += b"".join(self._field(0) + self._field(0.3) for _ in range(headers))
        return number(len(body)) + body

    def batch(self) -> bytearray:
        random = self._random
        count, step = random.choice((1, 1, 1, 1, 2, 5, 0)), random.choice((1, 1, 1, 2))
        last_delta = max(0, count - 1) * step
        batch = bytearray(HEADER_SIZE) + b"".join(self._record(n * step) for n in range(count))
        self._epoch += random.random() < 0.03
        self._now += random.choice((0, 0, 1, 1, 1, 9, -3))
        header = BatchHeader(
            base_offset=min(self._offset, UNLIMITED),
            batch_length=len(batch) - 12,
            partition_leader_epoch=self._epoch,
            magic=2,
            crc=0,
            attributes=random.choice((0,) * 20 + (1, 4, 0x08, 0x10, 0x10, 0x30, 0x30, 0x40)),
            last_offset_delta=last_delta,
            base_timestamp=self._now,
            max_timestamp=random.choice((self._now, self._now, self._now, -1)),
            producer_id=random.choice((-1, 0, 0, 0, 2**40)),
            producer_epoch=int(random.random() < 0.05),
            base_sequence=0,
            record_count=count,
        )
        write_header(batch, 0, header)
        self._offset += last_delta + 1 + (random.random() < 0.05)
        if random.random() < 10 * self._odd:
            at, size = random.choice(_FIELDS)
            batch[at : at + size] = (random.choice(_EXTREMES) % 256**size).to_bytes(size)
            if random.random() < 0.7:  # A right checksum lets the wrong field reach later checks.
                write_header(batch, 0, read_header(batch))
        return batch


def _index_arguments(random: Random, run: reference.Run) -> tuple[Any, ...]:
    """Return the arguments for indexing a run, which may end beyond what an index can address."""
    origin = run.start - random.choice((0, 0, 70, 2**20, 2**31 - 200))
    base_offset = max(0, run.base_offset - random.choice((0, 0, 9, 2**31 - 5)))
    interval = random.choice((0, 0, 100, 300, 4_096, 2**31 - 1))
    indexed = run.start - random.choice((0, 0, 61, 300, 5_000))
    times = (-1, run.oldest_ms, run.newest_ms, (run.oldest_ms + run.newest_ms) // 2)
    indexed_ms, newest_ms = sorted(random.choices(times, k=2))
    newest = newest_ms, random.randrange(9)
    return bytes(run.details), origin, base_offset, interval, indexed, *newest, indexed_ms


def calls(seed: int) -> Iterator[Call]:
    """Yield the names and arguments of some calls, for one series of batches."""
    random = Random(seed)
    writer = _Writer(random, random.choice((0, 0, 0.002, 0.02)))
    batches = [writer.batch() for _ in range(random.randint(1, 20))]
    starts = list(itertools.accumulate(map(len, batches), initial=0))
    damaged = bytearray(b"".join(batches))
    for _ in range(random.choice((0, 0, 0, 1, 5))):
        damaged[random.randrange(len(damaged))] = random.choice((0, 1, 0x7F, 0x80, 0xFF))
    data = bytes(damaged[: random.choice((len(damaged), random.randint(0, len(damaged))))])

    def limit(*usual: int) -> int:
        return random.choice((UNLIMITED,) * 12 + usual * 3 + (random.choice(_EXTREMES),))

    for batch, start in zip(batches, starts, strict=False):
        header = read_header(batch)
        near = min(max(header.base_offset, 0) + random.randrange(20), UNLIMITED)
        at = start if random.random() < 0.9 else random.randint(0, len(data) + 1)
        stop = random.choice(starts) - random.randrange(2)
        origin, options = random.choice((0, 4_096, 2**62)), random.randrange(8)
        limits = limit(near), limit(random.randrange(9))
        yield "scan", (data, origin, origin + at, limit(origin + stop), *limits, options)
        if run := reference.scan(data, origin, origin + at, UNLIMITED, *limits, GAPS | DETAILS):
            yield "index_batches", _index_arguments(random, run)
        yield "list_keys", (data, at, limit(stop), *limits)
        section = data[start + HEADER_SIZE : start + len(batch)]
        at = random.choice((0,) * 9 + (random.randint(0, len(section) + 1),))
        found = random.choice((None, []))
        yield "walk", (section, at, header.record_count, header.last_offset_delta, found)


def outcome(function: Callable[..., Any], data: Any, *arguments: Any) -> tuple[Any, ...]:
    """Return all that a call has returned, raised and listed, in a form that can be compared."""
    own = [list(one) if isinstance(one, list) else one for one in arguments]
    try:
        result = function(data, *own)
    except IndexError:
        return "ends early", own
    except ValueError as error:
        return str(error), own
    return result and [field for field in result if field is not data], own


def _compare_producing(kernel: ModuleType, seed: int) -> None:
    random = Random(seed)
    count = random.choice((1, 2, 5, 70))

    def fields() -> list[bytes | None]:
        sizes = random.choices((-1, *range(9), 63, 64, 200, 9_000), k=count)
        return [None if size < 0 else random.randbytes(size) for size in sizes]

    keys, headers = fields(), [field or b"\0" for field in fields()]
    times = random.choices((-1, 0, 63, 64, 1_700_000_000_000, 2**62), k=count)
    lines = [bytes(random.choices(b"ab:", k=random.randrange(6))) for _ in range(count)]
    for name, arguments in (
        ("cut_lines", (lines, random.choice((b":", b"::", b"ab:")))),
        ("pair_sizes", (fields(), random.choice((keys, None)), 21)),
        ("group_indexes", (random.choices((None, 0, 1, 300), k=count), random.randrange(999))),
        ("join_records", (fields(), keys, headers, times)),
        ("murmur2_partitions", (keys, random.choice((1, 12, 2**31 - 1)))),
    ):
        expected = getattr(producing_reference, name)(*arguments)
        assert getattr(kernel, name)(*arguments) == expected, f"seed {seed}: {name}"


def compare(kernel: ModuleType, seed: int) -> None:
    """Raise AssertionError if the kernel and the reference differ for this seed."""
    key_table.compare(kernel, seed)
    _compare_producing(kernel, seed)
    for name, (data, *arguments) in calls(seed):
        # Bytes are followed by a zero, so a sanitizer would miss a read just beyond their end.
        exact = (ctypes.c_char * len(data)).from_buffer_copy(data)
        found = outcome(getattr(kernel, name), exact, *arguments)
        expected = outcome(getattr(reference, name), data, *arguments)
        assert found == expected, f"seed {seed}: {name}{tuple(arguments)}: {found} != {expected}"


def run_installed(seconds: float, first_seed: int) -> None:
    """Compare the kernel that Python finds, for one seed after the other."""
    kernel, seed = importlib.import_module("_pegel_kernel"), first_seed
    until = time.monotonic() + seconds
    while seed == first_seed or time.monotonic() < until:
        try:
            compare(kernel, seed)
        except AssertionError:
            print(f"repeat with: python -m dev.fuzz.kernel --seconds 0 --seed {seed}", flush=True)
            raise
        seed += 1
    print(f"kernel: no failure for the seeds {first_seed} to {seed - 1}", flush=True)


def run_sanitized(seconds: float, first_seed: int) -> int:
    """Compare a kernel with sanitizers, in a process of its own, and return the exit code."""
    compiler = find_compiler()
    if compiler is None or sys.platform != "linux":
        print("kernel: not run, because its sanitizers need Linux and a C compiler")
        return 0
    with TemporaryDirectory() as folder:
        compile_kernel(compiler, Path(folder), SANITIZERS)
        runtime = subprocess.check_output([*compiler, "-print-file-name=libasan.so"], text=True)
        environment = os.environ | {
            "LD_PRELOAD": runtime.strip(),
            "ASAN_OPTIONS": "detect_leaks=0",  # Python does not free everything when it ends.
            "PYTHONMALLOC": "malloc",
            "PYTHONPATH": os.pathsep.join([folder, *sys.path]),
        }
        options = "--installed", f"--seconds={seconds}", f"--seed={first_seed}"
        return subprocess.call([sys.executable, "-m", "dev.fuzz.kernel", *options], env=environment)


def main() -> int:
    parser = argparse.ArgumentParser(prog="python -m dev.fuzz.kernel", description=__doc__)
    parser.add_argument("--seconds", type=float, default=60.0)
    parser.add_argument("--seed", type=int, default=0, help="first seed")
    parser.add_argument("--installed", action="store_true", help="do not build a kernel")
    options = parser.parse_args()
    if not options.installed:
        return run_sanitized(options.seconds, options.seed)
    run_installed(options.seconds, options.seed)
    return 0


if __name__ == "__main__":
    sys.exit(main())
