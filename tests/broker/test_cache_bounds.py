"""Names and settings that come and go for years leave little in the caches of a node."""

import asyncio
import ssl
import tracemalloc
from types import SimpleNamespace
from urllib.request import urlopen

import pytest

from dev.support.certificates import AUTHORITY, NODE
from dev.support.cycles import garbage_of_servers
from dev.support.node import NO_ID, produce, records, running_node
from dev.support.waiting import until
from pegel.security.acl.authorizer import Authorizer
from pegel.security.acl.rules import Operation, Resource
from pegel_addons.locks.broker import lock_owners
from pegel_broker.coordinator.group.modern.topics import TopicIndex
from pegel_broker.log.read.file_slice import FileSlice
from pegel_broker.quota.clients import PRODUCER_BYTE_RATE, ClientQuotas, Windows
from pegel_broker.replication import send_memory
from pegel_broker.replication.results import FetchItem, FetchPlan
from pegel_broker.security.authorizer import BrokerAuthorizer
from pegel_controller.config import TOPIC_CONFIGS
from pegel_controller.config.keys import recover
from pegel_controller.metadata import MetadataImage
from pegel_controller.metadata.history import History
from pegel_controller.metadata.records import ConfigRecord
from pegel_controller.metadata.rights import PLACE, rule_of
from pegel_controller.node import metadata_feed
from pegel_controller.rpc.messages import MetadataEntry

THROTTLED = "leader.replication.throttled.replicas"


def bytes_left_by(step, times):
    tracemalloc.start()
    try:
        for number in range(times):
            step(number)
        return tracemalloc.get_traced_memory()[0]
    finally:
        tracemalloc.stop()


def replicas(broker):
    return ",".join([f"{partition}:{broker}" for partition in range(200)])


def test_decisions_about_old_groups_are_forgotten():
    authorizer = Authorizer()
    for number in range(12_000):
        authorizer.allows("User:ci", "127.0.0.1", Operation.READ, Resource.GROUP, f"g{number}")
    assert len(authorizer._remembered) <= 10_000


def test_the_quotas_of_old_client_ids_are_forgotten():
    quotas = ClientQuotas(Windows(11, 1.0))
    for number in range(6_000):
        quotas.limit(PRODUCER_BYTE_RATE, "ci", f"c{number}")
    assert len(quotas._found) <= 5_000


def test_removed_acls_are_forgotten():
    authorizer = BrokerAuthorizer(Authorizer(), lambda: 0.0)
    for number in range(1_500):
        rules = {f"allow User:ci read topic literal t{number} *": ""}
        authorizer.follow(MetadataImage(configs={PLACE: rules}))
    assert len(authorizer.rules) == 1
    assert rule_of.cache_info().currsize < 1_100


def test_old_patterns_give_way_to_one_in_use():
    topics = TopicIndex()
    topics.matching("in use", bool)
    compiled = topics._matches["in use"]
    for number in range(150):
        topics.matching(f"run-{number}-.*", bool)
        topics.matching("in use", bool)
    assert len(topics._matches) == 100
    assert topics._matches["in use"] is compiled


def test_owners_of_old_locks_are_forgotten(monkeypatch):
    entry = SimpleNamespace(key="the only one", create_revision=7)
    monkeypatch.setattr(lock_owners, "state_of", lambda _: SimpleNamespace(entries={"": entry}))
    monkeypatch.setattr(lock_owners, "owner", lambda *_: entry)
    owners = lock_owners.LockOwners(SimpleNamespace(image=None))
    assert bytes_left_by(lambda number: owners.token(f"lock-{number}"), 1_000) < 10_000


def test_old_lists_of_throttled_replicas_are_forgotten():
    assert bytes_left_by(lambda n: recover(TOPIC_CONFIGS[THROTTLED], replicas(n)), 50) < 300_000


def test_an_event_has_only_the_beginning_of_a_long_setting():
    history = History()
    history.append(MetadataImage(), [ConfigRecord(2, "t", THROTTLED, replicas(1))], 1)
    assert [event.detail for event in history.events] == [f"{THROTTLED}={replicas(1)[:200]}..."]


@pytest.mark.parametrize("size", [40, 4_000])
def test_the_metadata_feed_keeps_its_bound_with_entries_of_any_size(monkeypatch, size):
    monkeypatch.setattr(metadata_feed, "MAX_TAIL_BYTES", 100_000)
    feed = metadata_feed.MetadataFeed()
    assert bytes_left_by(lambda n: feed.append(MetadataEntry(n, 1, bytes(size))), 3_000) < 110_000


async def test_reads_that_wait_count_towards_the_memory_of_their_response(monkeypatch):
    async with running_node() as node:
        await node.create("t", 10)
        client, replicas = await node.connect(), node.node.replicas
        for partition in range(10):
            await produce(client, "t", records(bytes(30_000)), partition=partition)
            replicas.replica("t", partition).log._tail.clear()
        items = [FetchItem("t", NO_ID, partition, 0, 32_000) for partition in range(10)]
        monkeypatch.setattr(send_memory, "MAX_ANSWER_MEMORY_BYTES", 100_000)
        plan = FetchPlan(items=items, max_wait_ms=0, min_bytes=1, max_bytes=1 << 20)
        results = await replicas.fetch(plan, list)
        assert all(result.size > 30_000 for result in results)
        assert sum(not isinstance(result.records[0], FileSlice) for result in results) == 3


async def test_a_closed_http_stream_with_tls_leaves_no_cycles():
    context = ssl.create_default_context(cafile=AUTHORITY)

    def watch(host, port):
        url, body = f"https://{host}:{port}/v3/watch", b'{"create_request": {"key": "YQ=="}}'
        with urlopen(url, body, context=context) as response:
            assert b"created" in response.readline()

    async with running_node(certificate=NODE) as node:
        with garbage_of_servers() as garbage:
            await asyncio.to_thread(watch, *node.node.addresses.http)
            await until(lambda: "etcd-stream" not in [t.get_name() for t in asyncio.all_tasks()])
        assert not garbage
