"""Lists of groups and transactions are complete or fail, also while coordinators move."""

import asyncio
from contextlib import contextmanager
from dataclasses import replace

import pytest

from dev.simulation.cluster.cluster import Shape
from dev.simulation.cluster.story import story
from dev.support.tiers import marked
from pegel.admin import listings
from pegel.errors import PegelError
from pegel.protocol.errors import ErrorCode
from pegel_addons.backups.creating.snapshot import offsets_of_groups
from pegel_broker.coordinator.runtime.kinds import GROUPS, TRANSACTIONS
from pegel_broker.handlers import transactions as handlers
from pegel_tools.dry_run.features import check_downgrade
from pegel_tools.health.collecting.hanging import abort_all_hanging, search

PLACE = ("t", 0)
NAMES = [f"name-{number}" for number in range(6)]
OLDEST = NAMES[0]
ONE_REPLICA = {
    "offsets.topic.replication.factor": "1",
    "transaction.state.log.replication.factor": "1",
    "transaction.state.log.min.isr": "1",
}


@contextmanager
def _in_use(settings=None):
    """A group and an open transaction of each name."""
    with story(1, Shape(settings=settings or {})) as told:

        async def begin(name):
            await told.client.admin.alter_group_offsets(name, {PLACE: 0})
            producer = told.client.producer(transactional_id=name, transaction_timeout=600.0)
            transaction = producer.transaction()
            await transaction.__aenter__()
            await producer.send("t", b"open", timestamp=1)  # Its age protects no transaction.
            return transaction

        still_open = [told.run(begin(name)) for name in NAMES]
        told.until_healthy()
        yield told
        del still_open


def _coordinators(told, node):
    return told.cluster.nodes[node].node.broker.coordinators


async def _groups(admin):
    return [one.group for one in await admin.list_groups()]


async def _transactions(admin):
    return [one.transactional_id for one in await admin.list_transactions()]


async def _described(admin):
    return sorted(await admin.describe_transactions(NAMES))


async def _hangs(admin):
    return [held.hangs for held in (await admin.held_back([PLACE])).values()]


def test_a_moving_coordinator_hides_no_group_and_no_transaction(monkeypatch):
    """A backup would lack the group, and an operator would abort the transaction as hanging."""
    with _in_use() as told:
        admin = told.client.admin
        _, leaving = _coordinators(told, 1).locate(TRANSACTIONS, OLDEST)
        # In a real handover, the gap between two coordinators lasts only for milliseconds.
        gap_ends = told.cluster.now + 0.5
        for runtime in _coordinators(told, leaving).runtimes:

            def check(partition, honest=runtime.check):
                in_gap = told.cluster.now < gap_ends
                return ErrorCode.NOT_COORDINATOR if in_gap else honest(partition)

            monkeypatch.setattr(runtime, "check", check)

        async def ask():
            with pytest.raises(PegelError) as caught:
                await admin.list_groups(timeout=0.2)
            assert caught.value.code == ErrorCode.COORDINATOR_NOT_AVAILABLE
            return await asyncio.gather(
                _groups(admin), _transactions(admin), _described(admin), _hangs(admin)
            )

        assert told.run(ask()) == [NAMES, NAMES, NAMES, [False]]
        saved = told.run(offsets_of_groups(told.client, 1.0))
        assert (sorted(saved.committed), saved.why_incomplete) == (NAMES, "")


@pytest.mark.parametrize("node", [1, *(pytest.param(n, marks=pytest.mark.ci) for n in (2, 3))])
@pytest.mark.parametrize(
    "failure", marked(["kill", "power_off"], pytest.mark.ci, except_for=["power_off"])
)
def test_calls_that_only_read_outlast_the_death_of_a_broker(failure, node):
    with _in_use() as told:
        admin, wait = told.client.admin, {"timeout": 15.0}

        async def read():
            calls = {
                "groups": admin.list_groups(**wait),
                "transactions": admin.list_transactions(**wait),
                "described groups": admin.describe_groups(NAMES, **wait),
                "described transactions": admin.describe_transactions(NAMES, **wait),
                "lag": admin.group_lag(OLDEST, seconds=True, missing_ok=True, **wait),
                "activity": admin.group_activity(OLDEST, **wait),
                "hanging": search(admin, (), 15.0),
                "producers": admin.describe_producers([PLACE, (GROUPS.topic, 1)], **wait),
                "directories": admin.describe_log_dirs(**wait),
                "topics": admin.list_topics(**wait),
                "topic": admin.describe_topic("t", offsets=True, **wait),
                "config": admin.describe_config("topic", "t", **wait),
                "eligible": admin.eligible_leader_replicas("t", **wait),
                "cluster": admin.describe_cluster(**wait),
                "nodes": admin.describe_nodes(**wait),
                "events": admin.events(**wait),
                "features": admin.describe_features(**wait),
                "quorum": admin.describe_quorum(**wait),
                "quotas": admin.describe_quotas(**wait),
                "throttled": admin.describe_throttled(**wait),
                "moves": admin.list_reassignments(**wait),
                "users": admin.describe_users(**wait),
            }
            results = await asyncio.gather(*calls.values(), return_exceptions=True)
            return dict(zip(calls, results, strict=True))

        before = told.run(read())
        told.cluster.nodes[node].down = 1
        getattr(told.cluster.nodes[node], failure)()
        after = told.run(read(), 60.0)
        assert {name: found for name, found in after.items() if isinstance(found, Exception)} == {}
        assert after["hanging"] == ([], {})
        for name in "groups", "transactions", "described groups", "described transactions":
            assert len(after[name]) == len(before[name]) == len(NAMES)


def test_log_directories_do_not_wait_for_a_fenced_broker_that_is_still_listed(monkeypatch):
    monkeypatch.setattr("pegel_broker.handlers.context.LISTED_AFTER_FENCED", 3600.0)
    with _in_use() as told:
        told.cluster.nodes[2].down = 1
        told.cluster.nodes[2].kill()
        found = told.run(told.client.admin.describe_log_dirs(timeout=15.0), 60.0)
        assert {directory.node_id for directory in found} == {1, 3}


@pytest.mark.parametrize(("failure", "has_groups"), [("kill", False), ("power_off", True)])
def test_lists_do_not_wait_for_a_fenced_broker_that_is_still_listed(
    monkeypatch, failure, has_groups
):
    monkeypatch.setattr("pegel_broker.handlers.context.LISTED_AFTER_FENCED", 3600.0)
    with _in_use() if has_groups else story(1, Shape()) as told:
        admin, names = told.client.admin, NAMES if has_groups else []
        told.cluster.nodes[2].down = 1
        getattr(told.cluster.nodes[2], failure)()
        groups = told.run(admin.list_groups(timeout=15.0), 60.0)
        assert [one.group for one in groups] == names
        assert told.run(_transactions(admin)) == names


@pytest.mark.usefixtures("older_brokers")
def test_older_brokers_that_have_not_taken_over_from_a_fenced_one_hide_no_group(monkeypatch):
    with _in_use() as told:
        _, dead = _coordinators(told, 1).locate(GROUPS, OLDEST)
        partition = _coordinators(told, 1).partition_of(GROUPS, OLDEST)
        taken_over_at = told.cluster.now + 4.0
        for node in told.cluster.nodes.keys() - {dead}:
            runtime = _coordinators(told, node).groups

            def check(number, honest=runtime.check):
                is_late = number == partition and told.cluster.now < taken_over_at
                return ErrorCode.NOT_COORDINATOR if is_late else honest(number)

            monkeypatch.setattr(runtime, "check", check)
        told.cluster.nodes[dead].down = 1
        told.cluster.nodes[dead].kill()
        found = told.run(told.client.admin.list_groups(timeout=15.0), 60.0)
        assert [one.group for one in found] == NAMES


@pytest.mark.parametrize("cause", ["no leader", "failed to load"])
def test_an_offline_coordinator_hides_only_its_own_and_makes_no_transaction_hang(cause):
    with _in_use(ONE_REPLICA) as told:
        admin, known = told.client.admin, _coordinators(told, 1)
        _, node = known.locate(TRANSACTIONS, OLDEST)
        groups = [name for name in NAMES if known.locate(GROUPS, name)[1] != node]
        transactions = [name for name in NAMES if known.locate(TRANSACTIONS, name)[1] != node]
        assert groups
        assert transactions
        if cause == "no leader":
            told.cluster.nodes[node].down = 1
            told.cluster.nodes[node].kill()
            told.pass_time(12.0)
        else:
            for runtime in _coordinators(told, node).runtimes:
                for partition in runtime.partitions():
                    runtime.shard(partition).failed = "an invalid record"
        assert told.run(_groups(admin)) == groups
        assert told.run(_transactions(admin)) == transactions
        (held,) = told.run(admin.held_back([PLACE])).values()
        assert (held.hangs, held.transaction, bool(held.why_unknown)) == (False, None, True)
        with pytest.raises(ValueError, match="cannot confirm that the transaction is hanging"):
            told.run(admin.abort_hanging(held))
        saved = told.run(offsets_of_groups(told.client, 1.0))
        assert (sorted(saved.committed), bool(saved.why_incomplete)) == (groups, True)


@pytest.fixture
def older_brokers(monkeypatch):
    """Brokers respond without Pegel's tagged fields, as 0.4.0 and Apache Kafka do."""

    async def list_once(cluster, request, *rest, honest=listings._list_once):
        request.wants_left_out = False
        return await honest(cluster, request, *rest)

    monkeypatch.setattr(listings, "_list_once", list_once)


def _forget(told, name):
    """Makes the transaction hang."""
    _, node = _coordinators(told, 1).locate(TRANSACTIONS, name)
    coordinators = _coordinators(told, node)
    partition = coordinators.partition_of(TRANSACTIONS, name)
    coordinators.transactions.machine(partition).known.pop(name)


def test_hanging_transactions_are_aborted_and_the_next_one_stays_open():
    with _in_use() as told:
        admin = told.client.admin
        _forget(told, NAMES[0])
        _forget(told, NAMES[1])
        aborted, unknown = told.run(abort_all_hanging(admin, ["t"], 5.0))
        assert (len(aborted), unknown) == (2, {})
        (held,) = told.run(admin.held_back([PLACE])).values()
        assert (held.hangs, held.transaction.transactional_id) == (False, NAMES[2])
        # An outdated finding must not hit a transaction that its coordinator knows by now.
        assert told.run(admin.abort_hanging(replace(held, transaction=None))) is False
        assert told.run(admin.held_back([PLACE])) == {PLACE: held}
        _forget(told, NAMES[2])
        assert told.run(admin.abort_hanging(aborted[0])) is False
        assert told.run(_hangs(admin)) == [True]


def test_a_coordinator_that_is_unloaded_during_a_list_hides_nothing(monkeypatch):
    with _in_use() as told:
        _, node = _coordinators(told, 1).locate(TRANSACTIONS, OLDEST)
        runtime = _coordinators(told, node).transactions

        def load_again():
            for partition in runtime.partitions():
                log = runtime.shard(partition).log
                runtime.unload(partition)
                runtime.load(partition, log)

        def listed(request, shards, honest=handlers._listed):
            if request.broker.coordinators.transactions is runtime:
                asyncio.get_running_loop().call_soon(load_again)
            return honest(request, shards)

        monkeypatch.setattr("pegel.runtime.scheduling.turns.ELEMENTS_PER_TURN", 1)
        monkeypatch.setattr(handlers, "_listed", listed)
        assert told.run(_transactions(told.client.admin)) == NAMES


@pytest.mark.usefixtures("older_brokers")
def test_an_offline_coordinator_of_older_brokers_proves_nothing():
    features = ("group.version", "share.version", "transaction.version")
    with _in_use(ONE_REPLICA) as told:
        client = told.client

        def refusals():
            return [bool(told.run(check_downgrade(client, one, 5.0))) for one in features]

        for name in NAMES[1:]:
            told.run(client.admin.abort_transaction(name))
        assert refusals() == [False, False, True]
        _, node = _coordinators(told, 1).locate(TRANSACTIONS, OLDEST)
        told.cluster.nodes[node].down = 1
        told.cluster.nodes[node].kill()
        told.pass_time(12.0)
        assert refusals() == [True, True, True]
        hanging, unknown = told.run(search(client.admin, ["t", GROUPS.topic], 5.0))
        assert (hanging, {tp.topic for tp in unknown}) == ([], {"t", GROUPS.topic})


@pytest.mark.usefixtures("older_brokers")
def test_old_timestamps_permit_no_abort_while_lists_may_be_incomplete(monkeypatch):
    monkeypatch.setattr(listings, "_LONGEST_TRANSACTION_MINUTES", 0.25)
    with _in_use() as told:
        _forget(told, OLDEST)
        assert told.run(_hangs(told.client.admin)) == [False]
        told.pass_time(16.0)
        assert told.run(_hangs(told.client.admin)) == [True]


def test_a_new_leader_knows_how_long_a_transaction_has_been_silent():
    with _in_use() as told:
        (before,) = told.run(told.client.admin.held_back([PLACE])).values()
        told.pass_time(10.0)
        leader = told.cluster.nodes[told.leader]
        leader.down = 1
        leader.kill()
        told.pass_time(12.0)
        (after,) = told.run(told.client.admin.held_back([PLACE])).values()
        assert before.producer.last_written_ms > 1
        assert after.producer.last_written_ms == pytest.approx(
            before.producer.last_written_ms, abs=5_000
        )
