"""After a change of leader, each version of a response names the leader only if Kafka's does.

The expected values are the responses of Apache Kafka 4.4.0 (KIP-951).
"""

from __future__ import annotations

import asyncio
from contextlib import asynccontextmanager
from uuid import UUID

import pytest

from dev.support.node import RawClient, fetch_request, produce_request, records
from dev.support.replicas import TOPIC, TOPIC_ID, Replicas
from pegel.protocol.api_keys import APIS, ApiKey
from pegel.protocol.errors import ErrorCode
from pegel.protocol.messages.fetch import FetchResponse
from pegel.protocol.messages.produce import ProduceResponse

OLD_LEADER, NEW_LEADER, NO_REPLICA = 1, 2, 3
EPOCH = 1
NO_HINT = (-1, -1), []
NOT_LEADER, FENCED = ErrorCode.NOT_LEADER_OR_FOLLOWER, ErrorCode.FENCED_LEADER_EPOCH


@asynccontextmanager
async def after_a_change_of_leader(node_id):
    async with Replicas(3) as replicas:
        replicas.create(OLD_LEADER, NEW_LEADER)
        replicas.tell()
        replicas.elect(NEW_LEADER)
        replicas.tell()
        client = RawClient(*await asyncio.open_connection(*replicas.members[node_id].address))
        try:
            yield replicas, client
        finally:
            client.close()


def versions(api, lowest=0):
    return range(max(APIS[api].min_version, lowest), APIS[api].max_version + 1)


def naming(version):
    return ("", TOPIC_ID) if version >= 13 else (TOPIC, UUID(int=0))


def hint_in(response, partition):
    leader = partition.current_leader
    endpoints = [(e.node_id, e.host, e.port) for e in response.node_endpoints]
    return (leader.leader_id, leader.leader_epoch), endpoints


def full_hint(replicas):
    return (NEW_LEADER, EPOCH), [(NEW_LEADER, *replicas.members[NEW_LEADER].address)]


async def fetch(client, version, epoch):
    name, topic_id = naming(version)
    request = fetch_request(name, 0, topic_id=topic_id, current_leader_epoch=epoch)
    response = await client.ask(request, version, FetchResponse)
    partition = response.responses[0].partitions[0]
    assert (partition.diverging_epoch.epoch, partition.preferred_read_replica) == (-1, -1)
    return partition.error_code, hint_in(response, partition)


@pytest.mark.parametrize("node_id", [OLD_LEADER, NO_REPLICA])
async def test_produce_names_the_leader_from_version_10_on(node_id):
    async with after_a_change_of_leader(node_id) as (replicas, client):
        for version in versions(ApiKey.PRODUCE, 3):
            name, topic_id = naming(version)
            request = produce_request(name, records(b"a"), topic_id=topic_id)
            response = await client.ask(request, version, ProduceResponse)
            partition = response.responses[0].partition_responses[0]
            expected = full_hint(replicas) if version >= 10 else NO_HINT
            assert (partition.error_code, hint_in(response, partition)) == (NOT_LEADER, expected)


@pytest.mark.parametrize(
    ("node_id", "epoch", "error"),
    [
        (NO_REPLICA, -1, NOT_LEADER),
        (NO_REPLICA, EPOCH - 1, NOT_LEADER),
        (OLD_LEADER, EPOCH - 1, FENCED),
        (NEW_LEADER, EPOCH - 1, FENCED),
    ],
)
async def test_fetch_names_the_leader_from_version_16_on(node_id, epoch, error):
    async with after_a_change_of_leader(node_id) as (replicas, client):
        for version in versions(ApiKey.FETCH, 9 if epoch >= 0 else 0):
            expected = full_hint(replicas) if version >= 16 else NO_HINT
            assert await fetch(client, version, epoch) == (error, expected), version


async def test_an_old_leader_serves_the_versions_that_may_read_from_followers():
    async with after_a_change_of_leader(OLD_LEADER) as (_, client):
        for version in versions(ApiKey.FETCH):
            error = ErrorCode.NONE if version >= 11 else NOT_LEADER
            assert await fetch(client, version, -1) == (error, NO_HINT), version


@pytest.mark.parametrize("node_id", [OLD_LEADER, NEW_LEADER])
async def test_a_broker_that_knows_less_than_the_consumer_names_no_leader(node_id):
    async with after_a_change_of_leader(node_id) as (_, client):
        for version in versions(ApiKey.FETCH, 9):
            found = await fetch(client, version, EPOCH + 1)
            assert found == (ErrorCode.UNKNOWN_LEADER_EPOCH, NO_HINT), version


async def test_a_leader_with_a_failed_log_does_not_name_itself():
    async with after_a_change_of_leader(NEW_LEADER) as (replicas, client):
        replicas.members[NEW_LEADER].log.fail("the disk is broken")
        for version in versions(ApiKey.FETCH):
            error = ErrorCode.KAFKA_STORAGE_ERROR if version >= 6 else NOT_LEADER
            assert await fetch(client, version, -1) == (error, NO_HINT), version
