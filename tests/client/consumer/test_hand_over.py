"""The hand-over of partitions, driven by seeded programs and rebalances, without a loop or broker.

The program is a sink: it gathers records, and has processed them only once it has stored them.
"""

from __future__ import annotations

from collections import Counter
from random import Random

import pytest

from pegel.consumer.group.hand_over import (
    TRANSITIONS,
    Callback,
    Event,
    Gathered,
    HandOver,
    Program,
    Stage,
    after,
)
from pegel.types import TopicPartition

PARTITIONS = [TopicPartition("t", number) for number in range(4)]


class Story:
    """One consumer's life. Every method is a step that does nothing if it is not possible now.

    The steps do what ``HandOverRunner`` does, and leave each decision to the core.
    """

    def __init__(self, seed):
        self.random = Random(seed)
        self.commits_itself = self.random.random() < 0.7
        self.uses_transactions = not self.commits_itself and self.random.random() < 0.5
        self.core = HandOver(lambda: self.is_member and self.has_open_transaction)
        self.is_member, self.is_closed, self.has_open_transaction = True, False, False
        self.committed = dict.fromkeys(PARTITIONS, 0)
        self.positions = {}  # of the assigned partitions
        self.announced = set()
        self.held = None  # the record that the program has got last
        self.gathered, self.stored = [], set()
        self.step = None  # the member's: a callback's name, and its partitions
        self.seen = Counter()

    def run(self):
        steps = [self.read] * 6 + [self.advance] * 5 + [self.rebalance] * 2 + [self.commit] * 2
        for _ in range(self.random.randrange(10, 200)):
            self.random.choice([*steps, self.end_grace_period, self.lose])()
            if self.is_closed:
                return
        self.close()

    # -- the group

    def rebalance(self):
        if self.step is not None:
            return
        free = [tp for tp in PARTITIONS if tp not in self.positions]
        if free and self.random.random() < 0.6:
            self.is_member = True
            added = self.random.sample(free, self.random.randint(1, len(free)))
            self.positions |= {tp: self.committed[tp] for tp in added}
            self.step, self.core.unannounced = ("on_assigned", added), added
        elif self.positions:
            count = self.random.randint(1, len(self.positions))
            self.step = "on_revoked", self.random.sample(sorted(self.positions), count)
            self.core.is_revocation_due = True
            return  # the member gets to this step later
        else:
            return
        self.core.on_began()

    def lose(self):
        if self.step is None and self.positions and self.random.random() < 0.2:
            self.is_member, self.step = False, ("on_lost", sorted(self.positions))
            self.core.is_revocation_due = True

    def advance(self):
        if self.step is not None and self.core.stage is Stage.NONE:
            self.core.on_began()
        elif self.core.stage is Stage.GRACE_PERIOD and not self.core.must_wait:
            assert not (self.is_member and self.has_open_transaction)
            self.core.on_grace_period_ended()
        elif self.core.stage is Stage.DRAINING and not self.core.must_wait:
            self.core.on_drained()

    def end_grace_period(self):
        if self.core.stage is Stage.GRACE_PERIOD:
            self.core.on_grace_period_ended()

    def accept(self, offsets):
        """The coordinator gets a commit."""
        for tp, offset in offsets.items() if self.is_member else ():
            skipped = [at for at in range(offset) if (tp, at) not in self.stored]
            assert not skipped, f"{tp} is committed at {offset}, without {skipped}"
            self.seen["progress"] += offset > self.committed[tp]
            self.committed[tp] = offset

    # -- the program

    def finish_record(self):
        if self.held is not None:
            self.gathered.append(self.held)
            self.held = None
            if not (self.commits_itself or self.uses_transactions):
                self.store()
                self.accept(self.positions)

    def store(self):
        self.stored.update(self.gathered)
        self.gathered.clear()

    def read(self):
        self.finish_record()
        if not self.core.on_came_back():
            self.seen["reported cancellation"] += 1
            self.close()
        elif self.core.stage is Stage.AT_REST:
            self.hand_over()
        elif self.core.may_read and self.positions:
            assert self.step is None or self.has_open_transaction
            assert self.core.stage in (Stage.NONE, Stage.GRACE_PERIOD)
            self.seen["read in the grace period"] += self.core.stage is Stage.GRACE_PERIOD
            if readable := sorted(self.announced):
                tp = self.random.choice(readable)
                self.held = tp, self.positions[tp]
                self.positions[tp] += 1
                self.has_open_transaction = self.uses_transactions
                self.core.on_got_records()
        assert self.held is None or self.core.must_wait

    def commit(self):
        if self.commits_itself or self.has_open_transaction:
            self.finish_record()
            self.store()
            self.commit_positions()
            self.has_open_transaction = False

    def commit_positions(self):
        """``commit()`` without offsets."""
        if not self.core.may_commit_positions:
            self.seen["refused commit"] += 1
            return
        unfinished = dict([self.held]) if self.held and self.core.is_in_callback else {}
        self.seen["unfinished record"] += len(unfinished)
        self.accept(self.positions | unfinished)

    def call(self, name, partitions):
        """Run a callback, and return how it has ended."""
        ending = self.random.choices(["well", "failed", "cancelled"], [8, 1, 1])[0]
        self.seen[name, ending] += 1
        self.core.on_callback_began()
        if self.random.random() < 0.1:  # closing from inside a callback starts no second one
            assert self.core.last_callback(self.positions, is_member=self.is_member) is None
        if name == "on_assigned":
            assert not self.announced.intersection(partitions)
            if ending != "cancelled":
                self.announced.update(partitions)
        else:
            assert self.announced.issuperset(partitions)
            self.announced.difference_update(partitions)
            if self.commits_itself and name == "on_revoked" and ending == "well":
                self.store()
                self.commit_positions()
            elif self.commits_itself:
                self.gathered.clear()  # those of the other partitions too
        self.core.on_callback_ended()
        return ending

    def hand_over(self):
        assert self.held is None
        name, partitions = self.step
        ending = self.call(name, partitions)
        if name == "on_assigned":
            if ending == "cancelled":
                return  # the next read runs it again
            self.core.unannounced = []
        else:
            if ending != "well":
                self.core.on_revocation_failed(
                    was_cancelled=ending == "cancelled",
                    commits_others=self.commits_itself and len(partitions) < len(self.positions),
                )
            for tp in partitions:
                del self.positions[tp]
        self.step, self.core.is_revocation_due = None, False
        self.core.on_ended()
        if ending == "failed":  # A cancellation looks like a read without records.
            self.close(has_failed=name != "on_assigned")

    def close(self, *, has_failed=False):
        self.is_closed = True
        self.seen["closed", self.core.stage] += 1
        if self.core.stage is not Stage.NONE:
            self.core.on_ended()
        if last := self.core.last_callback(self.positions, is_member=self.is_member):
            assert last[0] == "on_lost" or (self.is_member and not has_failed)
            self.call(*last)
        assert not self.announced, "the program was not told that it has lost these partitions"


def test_no_record_is_committed_before_the_program_has_processed_it():
    seen = Counter()
    for seed in range(1500):
        story = Story(seed)
        try:
            story.run()
        except AssertionError as error:
            error.add_note(f"seed {seed}")
            raise
        seen += story.seen
    wanted = {
        *("progress", "reported cancellation", "refused commit", "unfinished record"),
        "read in the grace period",
        *(("closed", stage) for stage in Stage),
        *(
            (name, ending)
            for name in ("on_assigned", "on_revoked", "on_lost")
            for ending in ("well", "failed", "cancelled")
        ),
    }
    assert wanted - seen.keys() == set()


@pytest.mark.parametrize("machine", [Stage, Program, Callback, Gathered])
def test_each_state_leads_to_every_state_of_its_machine_and_to_no_other(machine):
    for start in machine:
        reached = {start}
        for _ in machine:
            reached |= {to for state in reached for to in TRANSITIONS[state].values()}
        assert reached == set(machine)


def test_an_event_that_is_not_in_the_table_is_refused():
    with pytest.raises(AssertionError, match=r"DRAINED.* is not legal in .*NONE"):
        after(Stage.NONE, Event.DRAINED)
