"""Random producers, with a coordinator that moves, writes that fail and markers that are late.

A transaction's records are visible in all of its partitions or in none; a commit that was confirmed
is visible; and fenced producers change nothing.
"""

from __future__ import annotations

from dataclasses import dataclass, field
from random import Random

import pytest

from dev.support.tiers import quick_first
from pegel.protocol.errors import ErrorCode
from pegel.types import TopicPartition
from pegel_broker.coordinator.transaction.decisions import ProducerIdAndEpoch
from pegel_broker.coordinator.transaction.states import IDLE, State
from tests.broker.coordinator.transaction.harness import Call, Coordinator

PARTITIONS = [TopicPartition(topic, number) for topic in "ab" for number in range(3)]
IDS = ["t", "u"]
STEPS = 1_000
ASK_AGAIN = {
    ErrorCode.CONCURRENT_TRANSACTIONS,
    ErrorCode.NOT_COORDINATOR,
    ErrorCode.COORDINATOR_NOT_AVAILABLE,
    ErrorCode.COORDINATOR_LOAD_IN_PROGRESS,
}

# Errors of an append; without a lease it says NOT_COORDINATOR, though often no other broker is.
REFUSALS = [ErrorCode.COORDINATOR_NOT_AVAILABLE, ErrorCode.NOT_COORDINATOR]


@dataclass
class Partition:
    """The relevant part of its log: who wrote, and which transactions were committed."""

    open: dict[int, tuple[int, list[int]]] = field(default_factory=dict)
    committed: list[int] = field(default_factory=list)
    aborted: list[int] = field(default_factory=list)
    epochs: dict[int, int] = field(default_factory=dict)

    def write(self, producer: ProducerIdAndEpoch, number: int) -> bool:
        """Returns whether the write was accepted; ``number`` identifies the transaction."""
        producer_id, epoch = producer
        if epoch < self.epochs.get(producer_id, 0):
            return False
        self.epochs[producer_id] = epoch
        of, numbers = self.open.setdefault(producer_id, (epoch, []))
        assert of == epoch, "a transaction began before the last one had its marker"
        numbers.append(number)
        return True

    def mark(self, producer_id: int, epoch: int, *, commit: bool) -> None:
        if epoch < self.epochs.get(producer_id, 0):
            return
        self.epochs[producer_id] = epoch
        _, numbers = self.open.pop(producer_id, (0, []))
        (self.committed if commit else self.aborted).extend(numbers)


class Client:
    """One process with a transactional id."""

    def __init__(self, world: World, name: str) -> None:
        self.world, self.name = world, name
        self.producer: ProducerIdAndEpoch | None = None
        self.call: Call | None = None
        self.asked = ""
        self.number = 0
        self.joined: set[TopicPartition] = set()
        self.commit = True
        self.fenced = False

    def step(self) -> None:
        if self.fenced:
            return
        if self.call is not None:
            if self.call.answer is not None:
                call, self.call = self.call, None
                self.on_answer(call.answer)
            return
        random, coordinator = self.world.random, self.world.coordinator
        if self.producer is None:
            self.ask("init", coordinator.init(self.name))
        elif self.asked == "end":  # not confirmed yet
            self.end()
        elif not self.joined or random.random() < 0.5:
            self.adding = random.choice(PARTITIONS)
            names = f"{self.adding.topic}{self.adding.partition}"
            version = self.world.version
            self.ask("add", coordinator.add(self.producer, names, name=self.name, version=version))
        else:
            self.commit = random.random() < 0.7
            self.end()

    def end(self) -> None:
        assert self.producer is not None
        version = self.world.version
        call = self.world.coordinator.end(
            self.producer, commit=self.commit, name=self.name, version=version
        )
        self.ask("end", call)

    def ask(self, what: str, call: Call) -> None:
        self.asked, self.call = what, call

    def on_answer(self, answer: object) -> None:
        error = answer if isinstance(answer, ErrorCode) else answer.error  # type: ignore[attr-defined]
        if error in ASK_AGAIN:
            return
        if error:
            # Fenced, or its transaction timed out: a real producer starts again, or exits.
            assert self.joined or self.world.successors[self.name] > 1 or self.asked != "init"
            self.fenced = True
            return
        if self.asked == "add":
            self.joined.add(self.adding)
            assert self.producer is not None
            if not self.number:
                self.world.number += 1
                self.number = self.world.number
                self.world.written[self.number] = set()
            if self.world.partitions[self.adding].write(self.producer, self.number):
                self.world.written[self.number].add(self.adding)
        elif self.asked == "end":
            (self.world.told_committed if self.commit else self.world.told_aborted).add(self.number)
            self.number, self.joined, self.asked = 0, set(), ""
            if answer.producer_id >= 0:  # type: ignore[attr-defined]
                self.producer = ProducerIdAndEpoch(answer.producer_id, answer.producer_epoch)  # type: ignore[attr-defined]
        else:
            self.producer = ProducerIdAndEpoch(answer.producer_id, answer.producer_epoch)  # type: ignore[attr-defined]


class World:
    def __init__(self, seed: int, version: int) -> None:
        self.random = Random(seed)
        self.version = version
        self.coordinator = Coordinator(level=version, hold=True, hold_markers=True)
        self.partitions = {partition: Partition() for partition in PARTITIONS}
        self.number = 0
        self.written: dict[int, set[TopicPartition]] = {}
        self.told_committed: set[int] = set()
        self.told_aborted: set[int] = set()
        self.successors = dict.fromkeys(IDS, 0)
        self.clients: list[Client] = []

    def step(self) -> None:
        random, coordinator = self.random, self.coordinator
        chance = random.random()
        self.clients = [client for client in self.clients if not client.fenced]
        lonely = [name for name in IDS if name not in {client.name for client in self.clients}]
        if lonely:
            self.start(lonely[0])
        elif chance < 0.6:
            random.choice(self.clients).step()
        elif chance < 0.605:
            self.start(random.choice(IDS))
        elif chance < 0.75:
            coordinator.commit()
        elif chance < 0.77:
            coordinator.refuse(random.choice(REFUSALS))
        elif chance < 0.78:
            coordinator.move()
        elif chance < 0.8:
            coordinator.advance(random.choice([0.1, 1.0, 70.0]))
        else:
            self.mark_some()

    def start(self, name: str) -> None:
        """Another process starts with this id; the previous one may continue for a while."""
        self.successors[name] += 1
        self.clients.append(Client(self, name))
        self.clients = self.clients[-6:]

    def mark_some(self) -> None:
        """Writes some markers; some responses are lost, so those markers are sent again."""
        coordinator, random = self.coordinator, self.random
        known_now = coordinator.shard.known
        coordinator.unsent = [(n, k) for n, k in coordinator.unsent if known_now.get(n) == k]
        for name, known in list(coordinator.unsent):
            done = [p for p in sorted(coordinator.shard.unmarked(name)) if random.random() < 0.6]
            commit = known.state is State.PREPARE_COMMIT
            for partition in done:
                self.partitions[partition].mark(
                    known.producer_id, known.producer_epoch, commit=commit
                )
            if random.random() < 0.8:
                coordinator.mark_some(name, known, done)

    def settle(self) -> None:
        """Without faults, every transaction completes."""
        for _ in range(300):
            self.coordinator.commit()
            self.mark_some()
            self.coordinator.advance(10.0)

    def check(self) -> None:
        committed = {n for p in self.partitions.values() for n in p.committed}
        aborted = {n for p in self.partitions.values() for n in p.aborted}
        assert not committed & aborted, "seen in one partition, and not in another"
        assert self.told_committed - {0} <= committed | {
            n for n in self.written if not self.written[n]
        }
        assert not self.told_aborted & committed


@pytest.mark.parametrize("version", [0, 2])
@pytest.mark.parametrize("seed", quick_first(range(6), quick=3))
def test_transactions_are_atomic_under_random_faults(seed: int, version: int) -> None:
    world = World(seed, version)
    for _ in range(STEPS):
        world.step()
    world.settle()
    world.check()
    assert not any(partition.open for partition in world.partitions.values())
    assert {known.state for known in world.coordinator.shard.known.values()} <= IDLE
    assert len(world.told_committed) > 10
