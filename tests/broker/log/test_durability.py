"""The pure core of a log's syncs, against a disk that finishes its work in any order."""

from random import Random

import pytest

from dev.support.tiers import quick_first
from pegel_broker.log.durability import (
    ENTRY_BATCH_BYTES_MAX,
    TRANSITIONS,
    Action,
    Durability,
    Request,
    SyncUrgency,
)

NEVER = 2**63 - 1
ROUNDS = Action.JOIN_ROUND, Action.JOIN_LATE_ROUND
SYNCS = Action.SYNC_SEGMENTS, Action.SYNC_SEGMENTS_IN_BULK


class Log:
    """Plays the shell. ``in_segments`` and ``restorable`` say what a power cut would leave."""

    def __init__(self, random):
        self.random, self.core = random, Durability(0, 0)
        self.end = self.high_watermark = self.in_segments = self.restorable = 0
        self.request = None  # the next step of the log's request
        self.saves = []  # the ends of other syncs
        self.entry_bytes = 0
        self.configure()

    def do(self, action):
        if action in ROUNDS + SYNCS:
            assert self.request is None, "a log has one request at a time"
            self.request = self.begin_round if action in ROUNDS else self.begin_sync

    def configure(self):
        self.syncs_each_write = self.random.random() < 0.7
        self.flush_messages = self.random.choice((NEVER, NEVER, 1, 3))
        self.follow_config()

    def follow_config(self):
        self.do(
            self.core.on_appended(
                self.end,
                self.high_watermark,
                self.flush_messages,
                syncs_each_write=self.syncs_each_write,
            )
        )

    def append(self):
        self.end += 1
        self.follow_config()
        self.core.set_urgency(self.random.choice(list(SyncUrgency)))

    def write(self):
        if self.core.written_offset < self.end:
            size = self.random.choice((100, 100, 100_000))
            if self.core.on_bytes_written(size, fit_journal=self.random.random() < 0.9):
                self.entry_bytes += size
            self.do(self.core.on_written(self.end))

    def flush(self):
        self.do(self.core.require(self.end, self.high_watermark))
        self.do(self.core.hurry())

    def commit(self):
        self.high_watermark = max(self.high_watermark, self.core.stored_offset)

    def go_on(self):
        step, self.request = self.request, None
        if step is not None:
            step()

    def begin_round(self):
        core = self.core
        if not core.has_entry or self.random.random() < 0.1:
            self.do(core.on_entry_refused())
            return
        assert 0 < self.entry_bytes <= ENTRY_BATCH_BYTES_MAX
        assert core.entry_offset <= self.restorable, "an entry continues what is durable"
        end = core.written_offset

        def ended():
            if self.random.random() < 0.1:
                self.do(core.on_entry_refused())
            else:
                self.restorable = max(self.restorable, end)
                self.do(core.on_journaled())

        core.on_request_begun()
        self.request, self.entry_bytes = ended, 0

    def begin_sync(self):
        self.core.on_request_begun()
        self.request, self.entry_bytes = self.sync(is_request=True), 0

    def sync(self, *, is_request):
        end, size = self.core.written_offset, self.core.written_bytes

        def ended():
            self.in_segments = max(self.in_segments, end)
            self.restorable = max(self.restorable, end)
            self.do(
                self.core.on_segments_synced(end, size, is_request=is_request, is_truncating=False)
            )

        return ended

    def save(self):
        if self.saves and self.random.random() < 0.7:
            self.saves.pop(self.random.randrange(len(self.saves)))()
        else:
            self.saves.append(self.sync(is_request=False))

    def truncate(self):
        core = self.core
        if core.is_idle and core.written_offset == self.end:
            core.pause()
            self.end = self.random.randint(self.high_watermark, self.end)
            core.lower_recovery_point(self.random.randint(0, self.end))
            assert core.require(self.end, self.high_watermark) is Action.NOTHING
            self.in_segments = self.restorable = min(self.in_segments, self.end)
            self.saves, self.entry_bytes = [], 0
            core.on_truncated(self.end, is_emptied=False)
            self.follow_config()

    def check(self):
        core = self.core
        assert core.recovery_point <= self.in_segments
        assert core.recovery_point <= core.durable_offset <= self.restorable
        assert self.high_watermark <= core.stored_offset <= core.written_offset <= self.end
        if core.awaits_sync or self.syncs_each_write:
            assert core.stored_offset <= max(core.durable_offset, self.high_watermark)
        if self.flush_messages == 1:
            assert core.acks_one_offset <= core.durable_offset
        assert (core.request is Request.IDLE) == (self.request is None)


@pytest.mark.parametrize("seed", quick_first(range(300), 30))
def test_only_durable_or_committed_records_count_as_stored_while_a_sync_is_awaited(seed):
    log = Log(random := Random(seed))
    events = [log.append, log.write, log.go_on] * 3
    events += [log.commit, log.flush, log.save, log.truncate, log.configure]
    for _ in range(300):
        random.choice(events)()
        log.check()
    log.write()
    while log.request is not None:
        log.go_on()
        log.check()
    assert log.core.is_idle
    assert (log.core.stored_offset, log.core.backlog_bytes) == (log.end, 0)


def test_a_stopped_log_asks_for_nothing():
    core = Durability(0, 0)
    core.on_appended(1, 0, NEVER, syncs_each_write=True)
    core.on_bytes_written(10, fit_journal=True)
    assert core.on_written(1) is Action.JOIN_ROUND
    core.stop()
    assert core.on_entry_refused() is core.require(2, 0) is Action.NOTHING
    assert (core.stored_offset, core.backlog_bytes) == (0, 0)


def test_a_log_with_a_request_cannot_be_truncated():
    assert set(TRANSITIONS) == set(Request)
    core = Durability(1, 0)
    assert core.require(1, 0) is Action.SYNC_SEGMENTS
    with pytest.raises(AssertionError):
        core.pause()
