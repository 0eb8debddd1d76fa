"""A committed transaction is restored whole, with the offsets that it committed, or not at all."""

from __future__ import annotations

import asyncio
from collections import Counter
from itertools import count
from pathlib import Path
from random import Random
from types import SimpleNamespace

import pytest

import pegel
from pegel_addons.backups.broker.commit_gate import CommitGate
from pegel_addons.backups.creating import snapshot
from pegel_addons.backups.creating.transactions import Tail
from pegel_addons.backups.restoring.between import Commit, whole_commits
from pegel_addons.backups.restoring.restore import restore
from pegel_addons.backups.storage.batches import Cut
from pegel_addons.backups.storage.stores import DirectoryStore
from tests.addons.backups.cluster import TIMEOUT, back_up, new_cluster, records_of, restored

PARTITIONS, OFFSETS = 4, "offsets"


class Model:
    """Logs, producers and their coordinator. Markers reach the logs one at a time.

    An entry of a log has its kind, its producer, the number of its transaction, and its time.
    """

    def __init__(self, seed: int) -> None:
        self.random, self.clock = Random(seed), count()
        self.logs = {place: [] for place in (*range(PARTITIONS), OFFSETS)}
        self.committing, self.is_paused, self.has_committed = set(), False, set()
        self.producers = [self._produce(producer) for producer in range(3)]

    def _produce(self, producer: int):
        for number in count():
            places = self.random.choices(list(self.logs), k=self.random.randint(1, 4))
            for place in places:
                self.logs[place].append(("data", producer, number, next(self.clock)))
                yield
            kind = self.random.choice(["commit", "commit", "abort"])
            while kind == "commit" and self.is_paused:
                yield
            if kind == "commit":
                self.committing.add(producer)
                self.has_committed.add((producer, number))
            for place in dict.fromkeys(places):
                yield
                self.logs[place].append((kind, producer, number, next(self.clock)))
            self.committing.discard(producer)

    def run(self, most: int) -> None:
        for _ in range(self.random.randint(0, most)):
            if self.random.random() < 0.2:
                self.logs[self.random.randrange(PARTITIONS)].append(("plain", -1, 0, 0))
            next(self.random.choice(self.producers))

    def stable(self, place) -> int:
        first = {}
        for offset, (kind, producer, *_) in enumerate(self.logs[place]):
            if kind == "data":
                first.setdefault(producer, offset)
            else:
                first.pop(producer, None)
        return min(first.values(), default=len(self.logs[place]))

    def ask(self, question):
        answer = question()
        self.run(1)
        return answer

    def back_up(self, places):
        """The cuts and the transactions whose offsets are saved; None if there is no proof."""
        stable = {p: self.ask(lambda p=p: self.stable(p)) for p in places}
        self.is_paused = self.random.random() < 0.5
        self.run(10)
        before = {p: self.ask(self.logs[p].__len__) for p in places}
        is_committing = self.ask(lambda: bool(self.committing))
        offsets = self.ask(lambda: {e[1:3] for e in self.logs[OFFSETS] if e[0] == "commit"})
        is_committing |= self.ask(lambda: bool(self.committing))
        after = {p: self.ask(self.logs[p].__len__) for p in places}
        self.is_paused, cuts = False, {}
        for place in places:
            tail = Tail(stable[place], before[place], after[place])
            for offset in range(tail.stable, tail.after):
                kind, producer, *_ = self.logs[place][offset]
                if kind == "plain":
                    tail.on_plain(offset + 1)
                elif kind == "data":
                    tail.on_transactional(producer, offset)
                else:
                    tail.on_marker(producer, offset, is_commit=kind == "commit")
            is_committing |= tail.has_late_commit
            assert all(kind == "data" for kind, *_ in self.logs[place][tail.end : tail.after])
            cuts[place] = Cut(tail.end, tail.end, {}, tail.left_out(tail.end))
        return None if is_committing else (cuts, offsets)

    def records(self, cuts) -> tuple[Counter, Counter]:
        """By committed transaction, how many records it has, and how many of them the cuts have."""
        written, kept = Counter(), Counter()
        for place, cut in cuts.items():
            for offset, (kind, producer, number, _) in enumerate(self.logs[place]):
                header = SimpleNamespace(
                    base_offset=offset, is_transactional=True, producer_id=producer
                )
                if kind == "data" and (producer, number) in self.has_committed:
                    written[producer, number] += 1
                    kept[producer, number] += cut.has(header)
        return written, +kept


@pytest.mark.parametrize("seed", range(20))
def test_successive_backups_have_whole_transactions_and_their_offsets(seed: int) -> None:
    model, backups = Model(seed), []
    places = range(model.random.choice([2, PARTITIONS]))  # as with named topics, or all
    for _ in range(60):
        model.run(20)
        acknowledged = {one for one in model.has_committed if one[0] not in model.committing}
        if found := model.back_up(places):
            backups.append((*found, acknowledged))
    assert len(backups) > 3
    with_offsets = {entry[1:3] for entry in model.logs[OFFSETS] if entry[0] == "data"}
    for cuts, offsets, acknowledged in backups:
        written, kept = model.records(cuts)
        assert kept == {transaction: written[transaction] for transaction in kept}
        assert acknowledged & written.keys() <= kept.keys()
        assert offsets & written.keys() == kept.keys() & with_offsets


@pytest.mark.parametrize("has_own_epoch", [True, False])
@pytest.mark.parametrize("seed", range(10))
def test_a_time_between_backups_has_whole_transactions(seed: int, has_own_epoch: bool) -> None:
    model = Model(seed)
    while len(model.logs[0]) < 100 or model.committing:
        model.run(1)
    for until in model.random.sample(range(next(model.clock)), 30):
        commits, unfinished = [], set()
        for place in range(PARTITIONS):
            written = {}
            for offset, (kind, producer, number, time) in enumerate(model.logs[place]):
                if kind == "data":
                    written[producer] = time
                elif kind == "commit":
                    epoch, last = (number, None) if has_own_epoch else (0, written[producer])
                    key = ("t", place)
                    commits.append(Commit(key, offset, producer, epoch, time, last, time <= until))
                    unfinished |= {(producer, number)} if time > until else set()
        whole = whole_commits(commits)
        cuts = {p: Cut(10**6, 0, whole.get(("t", p), {})) for p in range(PARTITIONS)}
        written, kept = model.records(cuts)
        assert kept == {one: records for one, records in written.items() if one not in unfinished}


async def values(store: DirectoryStore, **options):
    """The values of the restored topics, and the offset of the group."""
    async with new_cluster() as other:
        await restore(other, store, timeout=TIMEOUT, **options)
        found = await records_of(other)
        offsets = await other.admin.group_offsets("bank", missing_ok=True)
    records = {
        tp: [record.value for record in log[2:]] for tp, log in found.items() if tp != "orders-0"
    }
    return records, [committed.offset for committed in offsets.values()]


async def test_a_transfer_during_a_backup_is_left_to_the_next_one(
    tmp_path: Path, monkeypatch: pytest.MonkeyPatch
) -> None:
    offsets_of_groups, commits = snapshot.offsets_of_groups, []
    for module in "pegel_addons.backups.creating.instant", "pegel_addons.backups.broker.pause":
        monkeypatch.setattr(f"{module}.PAUSE_MS_MAX", 600_000)  # for a machine that stalls
    async with new_cluster() as client, client.producer(transactional_id="bank") as bank:
        await client.create_topic("debits", partitions=1)
        await client.create_topic("credits", partitions=1, config={"cleanup.policy": "compact"})

        await client.create_topic("orders", partitions=1)
        orders = client.consumer("orders", group="bank")

        async def transfer(value: bytes) -> None:
            await client.send("orders", value)
            await bank.begin_transaction(orders)
            assert await orders.next_batch(timeout=TIMEOUT)
            for topic in "debits", "credits":
                await bank.send(topic, value, key=value)

        async def commit_meanwhile(*arguments):
            commits.append(asyncio.create_task(bank.commit_transaction()))
            return await offsets_of_groups(*arguments)

        await transfer(b"first")
        await bank.commit_transaction()
        await bank.begin_transaction()
        await bank.send("debits", b"aborted")
        await bank.abort_transaction()
        await transfer(b"second")
        await client.send("credits", b"plain", key=b"plain")
        named = ["debits", "credits", "orders"]
        (broker,) = (await client.admin.describe_cluster()).brokers
        # On the producer's connection, the backup's requests would wait behind the commit.
        async with pegel.AsyncClient(f"{broker.host}:{broker.port}") as tool:
            with monkeypatch.context() as patched:
                patched.setattr(snapshot, "offsets_of_groups", commit_meanwhile)
                first = await back_up(tool, tmp_path, only=named)
        await asyncio.gather(*commits)
        assert first.moment.is_complete
        store = DirectoryStore(str(tmp_path))
        expected = {"debits-0": [b"first"], "credits-0": [b"first", b"plain"]}
        assert await values(store) == (expected, [1])
        assert (await back_up(client, tmp_path)).again == {}
        both = {"debits-0": [b"first", b"second"], "credits-0": [b"first", b"second", b"plain"]}
        assert await values(store) == (both, [2])


async def test_an_open_transaction_matters_only_if_records_wait_behind_it(tmp_path: Path) -> None:
    async with new_cluster() as client, client.producer(transactional_id="slow") as slow:
        await client.create_topic("t", partitions=1)
        await slow.begin_transaction()
        await slow.send("t", b"open")
        assert (await back_up(client, tmp_path, transaction_wait=0)).moment.is_complete
        await client.send("t", b"acknowledged")
        done = await back_up(client, tmp_path, transaction_wait=0)
        assert (done.held_back, done.moment.is_complete) == ([("t", 0)], False)
        assert await restored(DirectoryStore(str(tmp_path))) == {"t-0": [0, 0]}
        await slow.abort_transaction()


@pytest.mark.parametrize("commits", [True, False])
async def test_a_backup_waits_for_a_long_transaction(
    tmp_path: Path, monkeypatch: pytest.MonkeyPatch, commits: bool
) -> None:
    monkeypatch.setattr("pegel_addons.backups.creating.readable._LOOK_SECONDS", 0)
    async with new_cluster() as client, client.producer(transactional_id="slow") as slow:
        await client.create_topic("t", partitions=1)
        await client.send("t", b"before")
        await slow.begin_transaction()
        await slow.send("t", b"open")
        await client.send("t", b"behind")
        waits = asyncio.Queue()
        backup = asyncio.create_task(back_up(client, tmp_path, on_wait=waits.put_nowait))
        assert await waits.get() == [("t", 0)]
        assert list(tmp_path.glob("data/*.batches")), "what can be read is copied first"
        await (slow.commit_transaction() if commits else slow.abort_transaction())
        assert (await backup).moment.is_complete
    found = await restored(DirectoryStore(str(tmp_path)))
    assert [record.value for record in found["t-0"][2:]] == [b"before", b"behind"]


async def test_a_later_timestamp_in_one_topic_does_not_split_a_transaction(tmp_path: Path) -> None:
    async with new_cluster() as client, client.producer(transactional_id="bank") as bank:
        for topic in "debits", "credits":
            await client.create_topic(topic, partitions=1)
        began = (await back_up(client, tmp_path)).moment.taken_ms
        for value, timestamp in (b"first", None), (b"second", began + 600_000):
            async with bank.transaction():
                await bank.send("debits", value)
                await bank.send("credits", value, timestamp=timestamp)
        until = (await back_up(client, tmp_path)).moment.taken_ms - 1
        found, _ = await values(DirectoryStore(str(tmp_path)), until_ms=until, only=["debits"])
    assert found == {"debits-0": [b"first"]}


async def test_commits_wait_until_each_pause_has_ended() -> None:
    gate = CommitGate()

    async def commit() -> int:
        async with gate.commit():
            return gate.passing

    gate.pause(1, 3600)
    gate.pause(2, 3600)
    waiting = asyncio.create_task(commit())
    gate.pause(1, 0)
    await asyncio.wait([waiting], timeout=0.01)
    assert (waiting.done(), gate.passing) == (False, 0)
    gate.pause(2, 0.001)
    assert (await waiting, gate.passing) == (1, 0)
