"""The pages that the bench holds for the brokers, where new pages are slow."""

import contextlib
import threading
from unittest.mock import Mock

import pytest

from pegel_bench.run import warm_memory as module
from pegel_bench.run.warm_memory import HeldPages, balance, warm_memory

STEP = module._STEP_BYTES


class Machine:
    def __init__(self, steps):
        self.size, self.held, self.used = steps * STEP, 0, 0

    def take(self):
        self.held += STEP

    def free(self):
        self.held -= STEP

    def free_bytes(self):
        return 1000 * STEP - self.held - self.used


@pytest.mark.parametrize("order", ["9", "0", "11", "-1", "4294967295", None])
def test_only_a_machine_that_reports_free_pages_counts(order, tmp_path, monkeypatch):
    monkeypatch.setattr(module, "_REPORTING_ORDER", tmp_path / "order")
    if order is not None:
        (tmp_path / "order").write_text(f"{order}\n")
    assert module.returns_free_memory() is (order in ("9", "0"))


def test_pages_are_freed_as_others_need_them_and_taken_back_afterwards():
    machine = Machine(100)
    machine.held = machine.size
    level, held = machine.free_bytes(), []
    for used in (0, 31, 61, 500, 420, 0, -200, -190):
        machine.used = used * STEP
        level = balance(machine, level, machine.free_bytes)
        held.append(machine.held // STEP)
    assert held == [100, 70, 40, 0, 79, 100, 100, 91]


@pytest.mark.linux("posix_fadvise")
def test_held_pages_take_no_disk_space():
    with contextlib.ExitStack() as stack:
        pages = HeldPages(stack, 2 * STEP + 1)
        pages.take()
        pages.take()
        pages.free()
        assert (pages.held, pages.size) == (STEP, 2 * STEP)
        assert module.os.fstat(pages._file).st_blocks == 0


@pytest.mark.linux("only Linux has the page cache that this is about")
@pytest.mark.parametrize(
    ("size", "free", "limit", "is_slow", "held"),
    [
        (4, 100, None, True, 4),
        (4, 100, None, False, 0),
        (40, 10, None, True, 5),
        (40, 100, 6 * STEP, True, 3),
        (1, 100, None, True, 0),
    ],
)
def test_memory_is_held_only_where_it_helps(size, free, limit, is_slow, held, monkeypatch):
    monkeypatch.setattr(module, "memory_limit", lambda: limit)
    monkeypatch.setattr(module, "_HELD_BYTES_MIN", 2 * STEP)
    monkeypatch.setattr(module, "free_memory_bytes", lambda: free * STEP)
    monkeypatch.setattr(module, "returns_free_memory", lambda: is_slow)
    monkeypatch.setattr(HeldPages, "free", Mock())
    taken, take, say = [], HeldPages.take, Mock()
    monkeypatch.setattr(HeldPages, "take", lambda pages: taken.append(take(pages)))
    with warm_memory(size * STEP, say) as fill:
        taken.clear()
        fill()
    assert (len(taken), say.called) == (held, held > 0)
    assert "warm memory" not in {thread.name for thread in threading.enumerate()}
