"""Whichever request fails, health and ``pegel explain`` never take that for good news.

The requests come from a recorded run, so one that is added later is covered too.
"""

import asyncio
from contextlib import contextmanager

import pytest

from dev.simulation.cluster.cluster import Shape
from dev.simulation.cluster.story import story
from pegel.cluster.metadata import Metadata
from pegel.cluster.network.connection import Connection
from pegel.errors import ConnectionFailedError, PegelError, RequestTimeoutError, broker_error
from pegel.protocol.api_keys import ApiKey
from pegel.protocol.errors import ErrorCode
from pegel_broker.coordinator.runtime.kinds import TRANSACTIONS
from pegel_tools.health.collecting import requests
from pegel_tools.health.collecting.examination import (
    diagnose_group,
    examine,
    explain_partitions,
    find_obstacles,
)
from pegel_tools.health.collecting.gaps import Gaps
from pegel_tools.health.judging.problem import Health, worst
from tests.tools.refusals import refuse

TIMEOUT = 0.6
FEW_PARTITIONS = {"offsets.topic.num.partitions": "2", "transaction.state.log.num.partitions": "2"}


@contextmanager
def _in_use():
    """A healthy cluster with an open transaction, and two kinds of groups that are behind."""
    with story(1, Shape(settings=FEW_PARTITIONS)) as told:

        async def begin():
            client = told.client
            await client.send_many("t", [b"1", b"2"])
            await client.admin.alter_group_offsets("g", {("t", 0): 1})
            await client.admin._group_kinds["share"].set_positions("jobs", {("t", 0): 1}, 10.0)
            producer = client.producer(transactional_id="shop", transaction_timeout=900.0)
            transaction = producer.transaction()
            await transaction.__aenter__()
            await producer.send("t", b"open")
            return transaction

        still_open = told.run(begin())
        told.until_healthy()
        yield told
        del still_open


class Requests:
    """Runs a tool with a new client, records its requests, and lets some of them fail."""

    def __init__(self, told, monkeypatch):
        self._told, self._loop = told, None
        self.sent, self._is_failing, self._how = [], None, None
        honest, refreshes = Connection.request, []

        async def request(connection, message, **options):
            if asyncio.get_running_loop() is not self._loop:
                return await honest(connection, message, **options)
            self.sent.append(_subject(message))
            if not self._is_failing(self.sent):
                return await honest(connection, message, **options)
            if self._how == "timeout":
                await asyncio.sleep(options["timeout"])
                raise RequestTimeoutError("no answer")
            # A refresh is for finding brokers and leaders. After an error for a topic, the client
            # asks the leader that it knows, so only a missing response makes it fail.
            if self._how == "disconnect" or any(message is one for one in refreshes):
                raise ConnectionFailedError("the connection broke")
            response = await honest(connection, message, **options)
            before = repr(response)
            refuse(response, self._how)
            if repr(response) == before:  # it has no place for an error code
                raise ConnectionFailedError("the broker closed the connection")
            return response

        async def ask_any(metadata, message, honest=Metadata._ask_any, **options):
            if asyncio.current_task() is metadata._refreshing:
                refreshes.append(message)
            return await honest(metadata, message, **options)

        monkeypatch.setattr(Connection, "request", request)
        monkeypatch.setattr(Metadata, "_ask_any", ask_any)

    def run(self, tool, is_failing=lambda _: False, how=None):
        self._loop, client, _ = self._told.cluster.client("tool")
        self.sent, self._is_failing, self._how = [], is_failing, how

        async def work():
            async with client:
                try:
                    return await tool(client)
                except PegelError as error:
                    return error

        return self._told.cluster.complete(self._loop, work(), 60.0)

    def fail_each(self, tool, how):
        """Yield the result for each recorded request, if it fails, and so does each retry."""
        recorded = list(self.sent)
        for at, subject in enumerate(recorded):
            if subject[0] == ApiKey.API_VERSIONS:  # part of connecting, which the client repeats
                continue
            earlier = recorded[:at].count(subject)

            def is_failing(sent, subject=subject, earlier=earlier):
                return sent[-1] == subject and sent.count(subject) > earlier

            result = self.run(tool, is_failing, how)
            if self.sent.count(subject) > earlier:  # refreshes in the background vary
                yield f"{at}: {subject[1]}", result


def _subject(message):
    """What a request asks for, without the time that it allows."""
    fields = repr(message).split(", ")
    return message.api_key, ", ".join(one for one in fields if "timeout_ms=" not in one)


async def _health(client):
    return await examine(client, TIMEOUT)


async def _explain_group(client):
    gaps = Gaps()
    await diagnose_group(client, "g", TIMEOUT, gaps)
    return gaps


async def _explain_topic(client):
    gaps = Gaps()
    await find_obstacles(
        client, await explain_partitions(client, "t", 0, TIMEOUT, gaps=gaps), TIMEOUT, gaps
    )
    return gaps


FAILURES = [
    ErrorCode.UNKNOWN_SERVER_ERROR,
    pytest.param("timeout", marks=pytest.mark.ci),
    pytest.param("disconnect", marks=pytest.mark.ci),
]


@pytest.mark.parametrize("how", FAILURES)
def test_no_failed_request_leaves_the_cluster_healthy(monkeypatch, how):
    with _in_use() as told:
        requests = Requests(told, monkeypatch)
        assert requests.run(_health).problems == []
        deep = {ApiKey.DESCRIBE_TRANSACTIONS, ApiKey.FETCH, ApiKey.DESCRIBE_SHARE_PARTITIONS}
        assert deep <= {api for api, _ in requests.sent}
        results = dict(requests.fail_each(_health, how))
        assert len(results) > 40
        answered = {key: one for key, one in results.items() if not isinstance(one, PegelError)}
        assert [key for key, one in answered.items() if worst(one.problems) is Health.HEALTHY] == []
        assert all(
            one.unchecked for one in answered.values() if worst(one.problems) is Health.UNKNOWN
        )


@pytest.mark.ci
@pytest.mark.parametrize("how", FAILURES)
@pytest.mark.parametrize("tool", [_explain_group, _explain_topic])
def test_explanations_name_each_failed_request(monkeypatch, tool, how):
    with _in_use() as told:
        requests = Requests(told, monkeypatch)
        assert requests.run(tool).found == []
        results = dict(requests.fail_each(tool, how))
        assert len(results) > 10
        assert [
            key for key, one in results.items() if isinstance(one, Gaps) and not one.found
        ] == []


@pytest.mark.parametrize(
    ("api", "code", "what"),
    [
        (ApiKey.DESCRIBE_PRODUCERS, ErrorCode.TOPIC_AUTHORIZATION_FAILED, "transactions"),
        (ApiKey.FETCH, ErrorCode.TOPIC_AUTHORIZATION_FAILED, "groups"),
        (ApiKey.OFFSET_FETCH, ErrorCode.GROUP_AUTHORIZATION_FAILED, "groups"),
        (ApiKey.DESCRIBE_CONFIGS, ErrorCode.TOPIC_AUTHORIZATION_FAILED, "topic settings"),
    ],
)
def test_a_missing_right_is_named_and_keeps_the_exit_code(monkeypatch, api, code, what):
    with _in_use() as told:
        found = Requests(told, monkeypatch).run(_health, lambda sent: sent[-1][0] == api, code)
        assert worst(found.problems) is Health.HEALTHY
        assert (what, "denied") in [(one["what"], one["cause"]) for one in found.unchecked]


def test_a_coordinator_that_failed_to_load_hides_groups_and_transactions():
    with _in_use() as told:
        for machine in told.cluster.nodes.values():
            for runtime in machine.node.broker.coordinators.runtimes:
                for partition in runtime.partitions():
                    runtime.shard(partition).failed = "an invalid record"
        found = told.run(_health(told.client))
        assert worst(found.problems) is Health.UNKNOWN
        why = {one["what"]: one["why"] for one in found.unchecked}
        assert why.keys() == {"groups", "transactions"}
        assert f"{TRANSACTIONS.topic}-0 is offline" in why["transactions"]
        assert found.can_lose == [1, 2, 3], "neither matters for the loss of a node"


def test_a_topic_that_is_deleted_meanwhile_is_no_gap():
    with _in_use() as told:
        gaps = Gaps()
        held = told.run(requests.open_transactions(told.client, [("gone", 0), ("t", 0)], 1.0, gaps))
        assert (list(held), gaps.found) == ([("t", 0)], [])


def test_a_denied_topic_does_not_hide_the_transactions_of_others(monkeypatch):
    with _in_use() as told:
        honest, gaps = told.client.admin.held_back, Gaps()

        async def held_back(partitions, **options):
            if ("secret", 0) in partitions:
                raise broker_error(ErrorCode.TOPIC_AUTHORIZATION_FAILED, "secret-0", name="secret")
            return await honest(partitions, **options)

        monkeypatch.setattr(told.client.admin, "held_back", held_back)
        wanted = [("secret", 0), ("t", 0)]
        assert list(told.run(requests.open_transactions(told.client, wanted, 1.0, gaps))) == [
            ("t", 0)
        ]
        assert [(one.what, one.cause) for one in gaps.found] == [("transactions", "denied")]


def test_deleting_a_topic_that_a_group_reads_never_makes_health_unknown():
    async def delete_meanwhile(name, delay):
        await told.client.create_topic(name, partitions=1, replication=3)
        await told.client.send_many(name, [b"1", b"2"])
        await told.client.admin.alter_group_offsets("g", {(name, 0): 1})
        reads = asyncio.ensure_future(requests.read_groups(told.client, (), 5.0, gaps))
        await asyncio.sleep(delay)
        await told.client.admin.delete_topic(name)
        await reads

    with story(1, Shape(settings=FEW_PARTITIONS)) as told:
        gaps = Gaps()
        for number in range(16):
            told.run(delete_meanwhile(f"passing-{number}", number / 2000))
        assert gaps.found == []


def test_groups_beyond_the_limit_are_counted(monkeypatch):
    monkeypatch.setattr(requests, "GROUPS_MAX", 1)
    with _in_use() as told:
        found = told.run(_health(told.client))
        assert worst(found.problems) is Health.HEALTHY
        assert found.unchecked == [
            {"what": "groups", "why": "only 1 of 2 are checked", "cause": "limit"}
        ]
