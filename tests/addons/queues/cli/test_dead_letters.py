"""``pegel topics dead-letters`` on a real node: it lists letters, and sends each job back once."""

from __future__ import annotations

import asyncio
import json
from collections.abc import AsyncIterator
from contextlib import asynccontextmanager
from random import Random
from types import SimpleNamespace

import pytest

import pegel
from dev.support.node import running_node
from dev.support.tiers import quick_first
from dev.support.unreadable_batches import store_around_unreadable
from pegel.errors import PegelError
from pegel.producer.producer import Producer
from pegel.protocol import dead_letters as names
from pegel.protocol.record_batch.columns import Record
from pegel.types import TopicPartition
from pegel_addons.queues.cli.dead_letters import topic as module
from pegel_addons.queues.cli.dead_letters.letter import Place, letter_of
from pegel_addons.queues.cli.dead_letters.progress import Progress, waiting_before
from pegel_addons.queues.cli.dead_letters.topic import DeadLetterTopic
from tests.tools.cli.harness import pegel as command

LETTERS = "dlq.jobs"
TIMEOUT = 60.0


class System(SimpleNamespace):
    bootstrap: str
    client: pegel.AsyncClient

    async def run(self, *arguments: str) -> tuple[int, str, str]:
        return await command(self, "topics", "dead-letters", LETTERS, *arguments)  # type: ignore[arg-type]

    async def records(self, topic: str) -> list[pegel.ConsumerRecord]:
        found: list[pegel.ConsumerRecord] = []
        async with self.client.consumer(topic, offset_reset="earliest") as reader:
            ends = await reader.end_offsets()
            while not reader.reached(ends):
                found += await reader.next_batch(timeout=0.1) or ()
        return found

    async def letter(self, offset: int, value: bytes | None = None, topic: str = "jobs") -> None:
        """As a broker writes it."""
        told = {names.TOPIC: topic, names.PARTITION: "0", names.OFFSET: str(offset)}
        await self.client.send(LETTERS, value, headers=[(n, v.encode()) for n, v in told.items()])

    def topic(self) -> DeadLetterTopic:
        return DeadLetterTopic(self.client, LETTERS, TIMEOUT)


@asynccontextmanager
async def running_system() -> AsyncIterator[System]:
    async with running_node(
        share_coordinator_state_topic_num_partitions=1, offsets_topic_num_partitions=1
    ) as node:
        assert node.node.addresses.client is not None
        bootstrap = "{}:{}".format(*node.node.addresses.client)
        async with pegel.AsyncClient(bootstrap) as client:
            await client.create_topic("jobs", partitions=1)
            allowed = {"errors.deadletterqueue.group.enable": "true"}
            await client.create_topic(LETTERS, partitions=1, config=allowed)
            yield System(bootstrap=bootstrap, client=client)


@pytest.mark.process
async def test_a_job_with_letters_of_its_worker_and_of_a_broker_is_sent_back_once() -> None:
    async with running_system() as system:
        client = system.client
        settings = {"share.auto.offset.reset": "earliest", names.TOPIC_SETTING: LETTERS}
        await client.admin.alter_config("group", "workers", settings)
        await client.send("jobs", b"pay\x1b[2J", key=b"k", headers=[("trace", b"1")])
        async with client.queue("jobs", group="workers", dead_letters=LETTERS) as queue:
            job = await anext(queue)
            job.reject()
        while not any(r.value is None for r in await system.records(LETTERS)):
            await asyncio.sleep(0)
        _, table, _ = await command(system, "groups", "describe", "workers")  # type: ignore[arg-type]
        heads, row = table.splitlines()[1:3]
        assert row[: heads.index("  OLDEST")].split()[-1] == "1"  # given up
        await client.send(LETTERS, b"no letter")
        code, out, err = await system.run()
        assert (code, [line.split()[0] for line in out.splitlines()[1:]]) == (0, ["jobs-0@0"] * 2)
        assert "Offset rejected by client." in out
        assert "\x1b" not in out
        assert "not dead letters: 1 record" in err
        assert (await system.run("--job", "jobs-0@7"))[
            1
        ] == "no dead letters are waiting for jobs-0@7\n"
        code, out, err = await system.run("--send-back")
        assert (code, out, "not dead letters: 1 record" in err) == (0, "1 job sent back\n", True)
        assert (await system.run("--send-back"))[:2] == (0, "0 jobs sent back\n")
        _, again = await system.records("jobs")
        assert (again.key, again.value) == (b"k", b"pay\x1b[2J")
        assert list(again.headers) == [
            ("trace", b"1"),
            ("pegel.job-id", job.id.encode()),
            ("pegel.dead-letter", b"dlq.jobs-0@0"),
            ("pegel.dead-letter", b"dlq.jobs-0@1"),
        ]
        assert (await system.run())[1] == "no dead letters are waiting\n"
        listed = map(json.loads, (await system.run("--all", "--json"))[1].splitlines())
        assert [(one["has_copy"], one["sent_back"]) for one in listed] == [
            (True, True),
            (False, True),
        ]


@pytest.mark.ci
@pytest.mark.process
async def test_jobs_that_cannot_be_sent_are_named_and_keep_waiting() -> None:
    async with running_system() as system:
        client = system.client
        await client.send_many("jobs", [b"deleted", b"copied", b"old", b"x" * 2_000, b"there"])
        await client.admin.delete_records({TopicPartition("jobs", 0): 3})
        await client.admin.alter_config("topic", "jobs", {"max.message.bytes": 1_000})
        await system.letter(0)
        await system.letter(1, b"copied")
        await client.send(LETTERS, b"old", headers=[("own", b"1"), ("pegel.origin", b"jobs-0@2")])
        await system.letter(3)
        await system.letter(4)
        await system.letter(4, b"of the topic before this one")
        await system.letter(4, b"there")
        await system.letter(0, b"a", topic="gone")
        code, out, err = await system.run("--send-back", "--job", "jobs-0@2", "--job", "jobs-0@9")
        assert (code, out) == (1, "1 job sent back\n")
        assert "jobs-0@9: no dead letter of this job is waiting" in err
        code, out, _ = await system.run("--send-back", "--json")
        failed = {one["job"]: one["why"] for one in json.loads(out)["failed"]}
        assert (code, list(failed)) == (1, ["jobs-0@0", "jobs-0@3", "gone-0@0"])
        assert "max.message.bytes" in failed["jobs-0@3"]
        await client.admin.alter_config("topic", "jobs", {"max.message.bytes": 9_000})
        while not (await system.topic().send_back()).sent:  # until the log has the new limit
            pass
        again = (await system.records("jobs"))[2:]
        assert [record.value for record in again] == [
            b"old",
            b"copied",
            b"of the topic before this one",
            b"there",
            b"x" * 2_000,
        ]
        assert [name for name, _ in again[0].headers] == ["own", "pegel.dead-letter"]
        assert (await system.run("--job", "17"))[0] == 2


@pytest.mark.parametrize("every", [1, 3, 5])
async def test_each_job_is_sent_once_however_often_that_is_interrupted(
    every: int, monkeypatch: pytest.MonkeyPatch
) -> None:
    """Jobs arrive, and the program ends before it can store that."""
    monkeypatch.setattr(module, "JOBS_AT_ONCE", 4)
    values = [b"%d" % number for number in range(10)]
    send_soon, calls = Producer.send_soon, []

    async def dies(*arguments: object, **options: object) -> object:
        delivery = await send_soon(*arguments, **options)  # type: ignore[arg-type]
        calls.append(await delivery)
        if len(calls) % every == 0:
            raise PegelError("killed")
        return delivery

    async with running_system() as system:
        await system.client.send_many("jobs", values)
        for offset in [*range(10), 0, 9]:
            await system.letter(offset)
        monkeypatch.setattr(Producer, "send_soon", dies)
        for _ in range(len(values) // every):
            with pytest.raises(PegelError, match="killed"):
                await system.topic().send_back()
        assert (await system.topic().send_back()).failed == []
        assert [record.value for record in await system.records("jobs")] == 2 * values


async def test_two_programs_at_once_send_each_job_once() -> None:
    async with running_system() as system:
        await system.client.send_many("jobs", [b"a", b"b"])
        for offset in range(2):
            await system.letter(offset)
        results = await asyncio.gather(*(system.topic().send_back() for _ in range(2)))
        assert sorted(result.sent for result in results) == [0, 2]


async def test_a_new_topic_of_the_same_name_has_its_own_progress() -> None:
    async with running_system() as system:
        await system.letter(0, b"a")
        other = Progress("another id", waiting_before({TopicPartition(LETTERS, 0): 5}, []))
        await system.client.state.put(f"dead-letters/{LETTERS}", other.encode())
        assert (await system.topic().send_back()).sent == 1
        await system.client.state.put(f"dead-letters/{LETTERS}", b"[]")
        with pytest.raises(PegelError, match="which records the dead letters already sent back"):
            await system.topic().send_back()


@pytest.mark.parametrize("seed", quick_first(range(5), quick=2))
def test_progress_keeps_exactly_the_letters_that_wait(seed: int) -> None:
    random = Random(seed)
    waiting = set(random.sample(range(50), random.randrange(50)))
    partitions = waiting_before({TopicPartition("t", 0): 50}, [Place("t", 0, at) for at in waiting])
    progress = Progress("id", partitions, {TopicPartition("jobs", 1): 7})
    assert Progress.decode(progress.encode()) == progress
    assert {at for at in range(52) if progress.waiting_in(0).has(at)} == waiting | {50, 51}


@pytest.mark.parametrize("seed", quick_first(range(5), quick=2))
def test_any_headers_are_a_letter_or_not(seed: int) -> None:
    random = Random(seed)
    known = [names.TOPIC, names.PARTITION, names.OFFSET, names.DELIVERY_COUNT, "pegel.origin"]
    values = [None, b"", b"7", b"-1", b"a-1@2", b"a b", b"\xff", "²".encode(), b"9" * 5_000]
    for _ in range(500):
        headers = tuple((name, random.choice(values)) for name in random.choices(known, k=6))
        letter = letter_of(TopicPartition("t", 0), Record(0, 0, None, None, headers))
        assert letter is None or 0 <= letter.origin.offset < 2**63


@pytest.mark.interpreted
async def test_a_job_in_an_unreadable_batch_does_not_stop_the_others() -> None:
    async with running_system() as system:
        await store_around_unreadable(system.client, "old")
        for offset in (0, 2, 4):
            await system.letter(offset, topic="old")
        result = await system.topic().send_back()
        ((origin, why),) = result.failed
        assert (result.sent, origin) == (2, Place("old", 0, 2))
        assert "offsets 1 to 3" in why


@pytest.mark.parametrize("writer", ["worker", "broker"])
async def test_a_job_keeps_its_id_however_often_it_is_sent_back(writer: str) -> None:
    async with running_system() as system:
        client, jobs = system.client, []
        await client.admin.alter_config("group", "g", {"share.auto.offset.reset": "earliest"})
        await client.send("jobs", b"job", headers=[("trace", b"1")])
        letters = LETTERS if writer == "worker" else None
        for offset in range(3):
            async with client.queue("jobs", group="g", dead_letters=letters) as queue:
                jobs.append(await anext(queue))
                jobs[-1].reject()
            if writer == "broker":
                await system.letter(offset)
            await system.topic().send_back()
        assert (len({job.origin for job in jobs}), len({job.id for job in jobs})) == (3, 1)
        assert [name for name, _ in jobs[-1].headers] == ["trace", "pegel.dead-letter"]
