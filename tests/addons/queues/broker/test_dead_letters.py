"""Brokers write a dead letter for each job that a share group rejects or gives up (KIP-1191)."""

from __future__ import annotations

import asyncio
from random import Random

import pytest

from dev.support.node import NodeUnderTest, produce, running_node
from dev.support.waiting import until
from pegel.protocol import dead_letters as names
from pegel.protocol.errors import ErrorCode
from pegel.protocol.messages import delete_records as dr
from pegel.protocol.messages import incremental_alter_configs as c
from pegel.protocol.messages import update_features as uf
from pegel.protocol.record_batch.batch import iter_batches
from pegel.protocol.record_batch.columns import Record
from pegel.protocol.record_batch.compression import Codec
from pegel.protocol.record_batch.decode import decode_batch
from pegel.protocol.record_batch.encode import encode_batch
from pegel_addons.queues.broker.leader import archiver
from pegel_addons.queues.broker.leader.groups import ShareGroups
from pegel_addons.queues.broker.leader.persister import Persister
from pegel_addons.queues.broker.service import Queues
from pegel_controller.metadata.image import RESOURCE_GROUP, RESOURCE_TOPIC
from tests.addons.queues.broker.share_group_requests import (
    ACCEPT,
    REJECT,
    RELEASE,
    RENEW,
    Worker,
    hired,
    jobs,
)

LETTERS = "dlq.jobs"
ALLOWED = "errors.deadletterqueue.group.enable"
COPY = "errors.deadletterqueue.copy.record.enable"


@pytest.fixture(autouse=True)
def _retries_at_once(monkeypatch: pytest.MonkeyPatch) -> None:
    monkeypatch.setattr(archiver, "RETRY_MIN", 0.001)
    monkeypatch.setattr(archiver, "RETRY_MAX", 0.001)


def shares(node: NodeUnderTest) -> ShareGroups:
    assert node.node.broker is not None
    return node.node.broker.service(Queues).groups


async def configure(node: NodeUnderTest, kind: int, name: str, settings: dict[str, str]) -> str:
    """Returns why it is refused, or "" once the broker knows it."""
    broker = node.node.broker
    assert broker is not None
    before = broker.image.configs
    configs = [c.AlterableConfig(name=key, value=value) for key, value in settings.items()]
    resource = c.AlterConfigsResource(resource_type=kind, resource_name=name, configs=configs)
    request = c.IncrementalAlterConfigsRequest(resources=[resource])
    client = await node.connect()
    (result,) = (await client.ask(request, 1, c.IncrementalAlterConfigsResponse)).responses
    await until(lambda: result.error_code or broker.image.configs is not before, pause=0)
    return result.error_message or ""


async def worker_of(node: NodeUnderTest, settings: dict[str, str] | None = None) -> Worker:
    """Of a group that gives a job up after two deliveries, and copies it into its letter."""
    await node.create("jobs")
    own = {
        "share.auto.offset.reset": "earliest",
        "share.delivery.count.limit": "2",
        names.TOPIC_SETTING: LETTERS,
        COPY: "true",
    }
    assert await configure(node, RESOURCE_GROUP, "workers", own | (settings or {})) == ""
    (worker,) = await hired(node, "one")
    return worker


async def create_letters(node: NodeUnderTest, **config: object) -> None:
    await node.create(LETTERS, errors_deadletterqueue_group_enable="true", **config)


async def letters(node: NodeUnderTest) -> list[Record]:
    """All of them, once no job waits for one."""
    await until(lambda: not shares(node).archiving(), pause=0)
    assert node.node.logs is not None
    log = node.node.logs.get(LETTERS, 0)
    assert log is not None
    reading = log.read(0, 1 << 24, limit_offset=log.log_end_offset)
    read = await reading if isinstance(reading, asyncio.Future) else reading
    data = memoryview(b"".join(read.records))
    return [record for at, _ in iter_batches(data) for record in decode_batch(data, at).records()]


def told(letter: Record) -> tuple[int, int, str]:
    """The job's offset, its deliveries and why it was given up."""
    headers = {name: (value or b"").decode() for name, value in letter.headers}
    return int(headers[names.OFFSET]), int(headers[names.DELIVERY_COUNT]), headers[names.MESSAGE]


async def problem(node: NodeUnderTest, words: str) -> None:
    await until(
        lambda: any(words in each.archiver.problem for each in shares(node).leaders()), pause=0
    )


async def test_jobs_that_are_rejected_or_fail_too_often_get_a_letter() -> None:
    async with running_node() as node:
        worker = await worker_of(node)
        await create_letters(node)
        batch = encode_batch(
            [b"done", b"rejected", b"fails", b"crashes"],
            keys=[None, b"key", None, None],
            headers=[[("own", b"header")]] * 4,
            timestamps=1,
            codec=Codec.GZIP,
        )
        await produce(worker.client, "jobs", bytes(batch))
        assert await worker.take() == [(0, 3, 1)]
        assert await worker.take((0, 0, ACCEPT), (1, 1, REJECT), (2, 3, RELEASE)) == [(2, 2, 2)]
        assert await worker.take((2, 2, RELEASE)) == [(3, 3, 2)]
        worker.client.close()
        await until(lambda: not shares(node).leaders(), pause=0)
        found = await letters(node)
        assert [(letter.key, letter.value, *told(letter)) for letter in found] == [
            (b"key", b"rejected", 1, 1, names.REJECTED),
            (None, b"fails", 2, 2, names.EXHAUSTED),
            (None, b"crashes", 3, 2, names.EXHAUSTED),
        ]
        assert found[0].timestamp > 1
        assert found[0].headers == (
            ("__dlq.errors.topic", b"jobs"),
            ("__dlq.errors.partition", b"0"),
            ("__dlq.errors.offset", b"1"),
            ("__dlq.errors.group", b"workers"),
            ("__dlq.errors.delivery.count", b"1"),
            ("__dlq.errors.message", b"Offset rejected by client."),
        )
        assert shares(node).counters.dead_letters == 3


async def test_by_default_a_letter_only_says_where_the_job_is() -> None:
    async with running_node() as node:
        worker = await worker_of(node, {COPY: "false"})
        await create_letters(node)
        await jobs(node, b"a")
        await worker.take()
        await worker.say(0, 0, REJECT)
        assert [(letter.value, told(letter)[0]) for letter in await letters(node)] == [(None, 0)]


@pytest.mark.parametrize("limit", [{"max_message_bytes": 1_000}, {"segment_bytes": 1_000}])
async def test_a_job_that_is_too_large_gets_a_letter_without_a_copy(limit: dict[str, int]) -> None:
    """The second job would fit without the headers of its letter."""
    values = [Random(0).randbytes(size) for size in (300, 900, 300, 5_000, 300, 300)]

    async with running_node() as node:
        worker = await worker_of(node)
        await create_letters(node, **limit)
        await jobs(node, *values)
        await worker.take()
        await worker.say(0, 5, REJECT)
        assert [(told(letter)[0], letter.value) for letter in await letters(node)] == [
            (offset, value if len(value) == 300 else None) for offset, value in enumerate(values)
        ]


async def test_a_job_waits_for_its_letter_and_holds_up_no_other() -> None:
    async with running_node() as node:
        worker = await worker_of(node)
        await jobs(node, b"a", b"b")
        await worker.take(most=1)
        assert await worker.say(0, 0, REJECT) == 0
        await problem(node, f"the topic {LETTERS} does not exist")
        assert await worker.take() == [(1, 1, 1)]
        assert await worker.say(1, 1, ACCEPT) == 0
        await node.create(LETTERS)
        await problem(node, f"set its {ALLOWED}=true")
        await configure(
            node, RESOURCE_TOPIC, LETTERS, {ALLOWED: "true", "min.insync.replicas": "1"}
        )
        assert [letter.value for letter in await letters(node)] == [b"a"]


async def test_the_next_leader_writes_the_letters_that_are_due() -> None:
    async with running_node() as node:
        worker = await worker_of(node)
        await jobs(node, b"rejected", b"fails")
        await worker.take()
        await worker.take((0, 0, REJECT), (1, 1, RELEASE))
        assert await worker.say(1, 1, RELEASE) == 0
        shares(node).leaders()[0].end(ErrorCode.NOT_LEADER_OR_FOLLOWER)
        await create_letters(node)
        await jobs(node, b"next")
        assert await worker.take() == [(2, 2, 1)]
        assert [told(letter) for letter in await letters(node)] == [
            (0, 1, names.REJECTED),
            (1, 2, names.EXHAUSTED),
        ]


async def test_no_letter_is_written_before_the_persister_knows_of_it() -> None:
    async with running_node() as node:
        worker = await worker_of(node)
        await create_letters(node)
        await jobs(node, b"a")
        await worker.take()
        (leader,) = shares(node).leaders()
        await until(lambda: leader._writing is None, pause=0)
        stored: asyncio.Future[ErrorCode] = asyncio.get_running_loop().create_future()
        with pytest.MonkeyPatch.context() as patch:
            patch.setattr(Persister, "write", lambda *_: stored)
            saying = asyncio.create_task(worker.say(0, 0, REJECT))
            await until(shares(node).archiving, pause=0)
            await jobs(node, b"as long as a letter takes")
            stored.set_result(ErrorCode.FENCED_LEADER_EPOCH)
            assert await saying == ErrorCode.NOT_LEADER_OR_FOLLOWER
        assert await letters(node) == []


async def test_a_job_that_was_deleted_meanwhile_still_gets_its_letter() -> None:
    async with running_node() as node:
        worker = await worker_of(node)
        await jobs(node, b"a", b"b", b"c")
        await worker.take()
        await worker.say(0, 0, REJECT)
        partition = dr.DeleteRecordsPartition(partition_index=0, offset=2)
        topic = dr.DeleteRecordsTopic(name="jobs", partitions=[partition])
        request = dr.DeleteRecordsRequest(topics=[topic], timeout_ms=60_000)
        await worker.client.ask(request, 2, dr.DeleteRecordsResponse)
        await worker.fetch()
        assert await worker.say(1, 2, REJECT) == 0
        await create_letters(node)
        found = await letters(node)
        assert [(told(letter)[0], letter.value) for letter in found] == [(0, None), (2, b"c")]


async def test_jobs_stop_waiting_if_the_group_wants_no_more_letters() -> None:
    async with running_node() as node:
        worker = await worker_of(node, {names.TOPIC_SETTING: "jobs"})
        await jobs(node, b"a")
        await worker.take()
        await worker.say(0, 0, REJECT)
        await problem(node, "does not begin with 'dlq.'")
        await configure(node, RESOURCE_GROUP, "workers", {names.TOPIC_SETTING: ""})
        await until(lambda: not shares(node).archiving(), pause=0)
        assert shares(node).counters.dead_letters == 0


async def test_brokers_can_create_the_topic_and_demand_another_prefix() -> None:
    async with running_node(
        errors_deadletterqueue_auto_create_topics_enable="true",
        errors_deadletterqueue_topic_name_prefix="",
    ) as node:
        worker = await worker_of(node)
        await jobs(node, b"a")
        await worker.take()
        await worker.say(0, 0, REJECT)
        assert [letter.value for letter in await letters(node)] == [b"a"]


async def test_a_topic_is_refused_if_it_would_never_get_letters() -> None:
    async with running_node() as node:
        internal = {names.TOPIC_SETTING: "__consumer_offsets"}
        assert "begin with '__' are reserved" in await configure(
            node, RESOURCE_GROUP, "g", internal
        )
        update = uf.FeatureUpdateKey(feature="share.version", max_version_level=1, upgrade_type=2)
        request = uf.UpdateFeaturesRequest(timeout_ms=60_000, feature_updates=[update])
        await (await node.connect()).ask(request, 1, uf.UpdateFeaturesResponse)
        why = await configure(node, RESOURCE_GROUP, "g", {names.TOPIC_SETTING: LETTERS})
        assert "`pegel cluster features upgrade share.version`" in why


async def test_a_group_can_forbid_renewals_and_takes_all_settings_of_kafka() -> None:
    async with running_node() as node:
        settings = {
            "share.renew.acknowledge.enable": "false",
            "share.assignment.interval.ms": "1000",
            "share.assignor.offload.enable": "false",
        }
        worker = await worker_of(node, settings)
        await jobs(node, b"a")
        await worker.take()
        assert await worker.say(0, 0, RENEW) == ErrorCode.INVALID_RECORD_STATE
        assert await worker.say(0, 0, ACCEPT) == 0
