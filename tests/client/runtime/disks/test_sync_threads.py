"""Syncs run at the same time, on a bounded number of threads."""

import threading
from unittest.mock import Mock

from pegel.runtime.disks import sync_threads
from pegel.runtime.disks.disk import RealDisk


def test_syncs_wait_together_on_a_bounded_number_of_threads(monkeypatch):
    monkeypatch.setattr(sync_threads, "SYNCS_AT_ONCE", 4)
    monkeypatch.setattr(sync_threads, "IDLE_SECONDS", 0.01)
    flush, threads = threading.Barrier(4, timeout=120), set()

    def sync():
        threads.add(threading.current_thread())
        flush.wait()

    assert RealDisk().sync_together([sync] * 40) == [None] * 40
    assert len(threads) == 4
    for thread in threads - {threading.current_thread()}:
        thread.join(120)
        assert not thread.is_alive()


def test_each_sync_has_its_own_outcome_even_if_no_thread_can_be_started(monkeypatch):
    monkeypatch.setattr(threading.Thread, "start", Mock(side_effect=RuntimeError))
    error = OSError("lost")
    syncs = [Mock(), Mock(side_effect=error), Mock()]
    assert RealDisk().sync_together(syncs) == [None, error, None]
    assert [sync.call_count for sync in syncs] == [1, 1, 1]
