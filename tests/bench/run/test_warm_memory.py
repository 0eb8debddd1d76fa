"""The pages that the bench holds for the brokers, where new pages are slow."""

import contextlib
from unittest.mock import Mock

import pytest

from pegel_bench.run import warm_memory as module
from pegel_bench.run.warm_memory import HeldPages, are_new_pages_slow, balance, warm_memory

STEP = module._STEP_BYTES


class Machine:
    """Pages that were freed are taken first, and cost one second; others cost ``new_seconds``."""

    def __init__(self, steps, new_seconds=1):
        self.size, self.held, self.used = steps * STEP, 0, 0
        self.seconds, self.just_freed, self.new_seconds = 0, 0, new_seconds

    def take(self):
        self.held += STEP
        self.seconds += 1 if self.just_freed else self.new_seconds
        self.just_freed = max(0, self.just_freed - 1)

    def free(self):
        self.held -= STEP
        self.just_freed += 1

    def free_bytes(self):
        return 1000 * STEP - self.held - self.used


@pytest.mark.parametrize(("new_seconds", "is_slow"), [(1, False), (2, False), (10, True)])
def test_only_much_slower_pages_count(new_seconds, is_slow):
    machine = Machine(100, new_seconds)
    machine.just_freed = 30  # by a process that has ended
    assert are_new_pages_slow(machine, lambda: machine.seconds) is is_slow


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
    ("size", "free", "is_slow", "held"),
    [(4, 100, True, 4), (4, 100, False, 0), (40, 10, True, 5), (1, 100, True, 0)],
)
def test_memory_is_held_only_where_it_helps(size, free, is_slow, held, monkeypatch):
    monkeypatch.setattr(module, "_PROBE_BYTES", 2 * STEP)
    monkeypatch.setattr(module, "free_memory_bytes", lambda: free * STEP)
    monkeypatch.setattr(module, "are_new_pages_slow", lambda pages: is_slow)
    monkeypatch.setattr(HeldPages, "free", Mock())
    taken, take, say = [], HeldPages.take, Mock()
    monkeypatch.setattr(HeldPages, "take", lambda pages: taken.append(take(pages)))
    with warm_memory(size * STEP, say) as memory:
        memory.fill()
    assert (len(taken), say.called) == (held, held > 0)
    assert not memory._thread.is_alive()
