"""What a restore asks of a cluster, and in which order, with a client that records its calls."""

import asyncio
from dataclasses import replace
from types import SimpleNamespace
from unittest.mock import ANY, AsyncMock, Mock, call

import pytest

from pegel import CommittedOffset, PegelError, TopicPartition
from pegel.admin.types import ConfigResourceType
from pegel.errors import ConnectionFailedError, RequestTimeoutError, TopicExistsError, broker_error
from pegel.protocol.errors import ErrorCode
from pegel.runtime.clock import RealClock
from pegel_addons.backups.restoring import restore as restoring
from pegel_addons.backups.restoring.plan import (
    CheckedPartition,
    ExistingTopic,
    RestoreRefusedError,
    Survey,
)
from pegel_addons.backups.restoring.restore import Restored, restore
from pegel_addons.backups.restoring.source import StoredTopic
from pegel_addons.backups.storage.format import (
    Extent,
    GroupOffset,
    Moment,
    QuotaBackup,
    TopicBackup,
    ValueBackup,
)
from pegel_tools.copying.pace import Progress
from pegel_tools.copying.settings import FENCING_LOCK, RESTORE_LOCK, TopicSettings

TIMEOUT = 0.25
TP, TOPIC = TopicPartition("t", 0), ConfigResourceType.TOPIC
FENCE = {FENCING_LOCK: RESTORE_LOCK}
MOMENT = Moment(
    "cluster",
    began_ms=1,
    taken_ms=2,
    last_file=1,
    topics=(TopicBackup("t", "id", 1, 3, {}, (Extent(2, 10),)),),
    groups={"readers": (GroupOffset("t", 0, 5, "note"),)},
    quotas=(QuotaBackup({"rate": 1}, "user", "client", "address"),),
    rules=("a rule",),
    users=("a user",),
    share_groups={"workers": (GroupOffset("t", 0, 6, ""),)},
    shared_state=(ValueBackup("key", "MQ=="),),
    group_settings={"workers": {"setting": "1"}},
)
CLUSTER = Survey(brokers=3, same_offsets=True, can_fence=True)


class FakeTarget:
    """Takes two portions of 50 bytes, and moves each offset by 100."""

    unreadable = frozenset({(7, 7)})

    async def check(self, stored, at, told):
        return CheckedPartition(stored.end, 100, oldest_ms=1)

    async def write(self, stored, at, told):
        await told(1, 50)
        await told(6, 50)

    def moved(self, offset):
        return offset + 100


def with_topic(*ends: int) -> Survey:
    return replace(CLUSTER, topics={"t": ExistingTopic(3, TopicSettings({}, {}), ends)})


def lock_is(value: str):
    return SimpleNamespace(results=[SimpleNamespace(configs=[SimpleNamespace(value=value)])])


@pytest.fixture
def client(monkeypatch):
    """Also records the calls of the steps that have tests of their own."""
    client = Mock(admin=AsyncMock())
    client._cluster = SimpleNamespace(
        clock=RealClock(),
        metadata=SimpleNamespace(view=SimpleNamespace(brokers={1: "first", 2: "second"})),
        pool=SimpleNamespace(ask=AsyncMock(return_value=lock_is(""))),
        retry_pause=lambda attempts: 0.01 * 2**attempts,
    )
    partition = SimpleNamespace(number=0, start=2, end=10, damaged={(3, 4)})
    for name, step in {
        "find_topics": Mock(return_value=(MOMENT, [StoredTopic(MOMENT.topics[0], [partition])])),
        "keep_offsets": AsyncMock(return_value=True),
        "survey_cluster": AsyncMock(return_value=CLUSTER),
        "refusals_of_brokers": AsyncMock(return_value=[]),
        "SameOffsets": Mock(return_value=FakeTarget()),
        "NewOffsets": Mock(return_value=FakeTarget()),
        "set_start_offsets": AsyncMock(),
        "note_backup": AsyncMock(side_effect=PegelError("this must not fail the restore")),
        "continue_revisions": AsyncMock(return_value=True),
        "restore_values": AsyncMock(return_value=4),
        "restore_rules": AsyncMock(return_value=5),
        "restore_users": AsyncMock(return_value=["alice"]),
    }.items():
        client.attach_mock(step, name)
        monkeypatch.setattr(restoring, name, step)
    return client


async def test_topics_open_after_their_groups_are_set_and_rights_change_last(client):
    seen = []
    done = await restore(
        client, "store", timeout=TIMEOUT, on_progress=lambda now: seen.append(replace(now))
    )
    look = call.survey_cluster(
        client, MOMENT, ["t"], same_offsets=True, is_whole=True, timeout=TIMEOUT
    )
    assert client.mock_calls == [
        call.find_topics("store", None, ()),
        call.keep_offsets(client._cluster, TIMEOUT),
        look,
        call.SameOffsets(client, TP, TIMEOUT),
        call.refusals_of_brokers(client, ANY, TIMEOUT),
        look,
        call.refusals_of_brokers(client, ANY, TIMEOUT),
        call.continue_revisions(client, MOMENT.revision, TIMEOUT),
        call.admin.create_topic("t", partitions=1, replication=3, config=FENCE, timeout=TIMEOUT),
        call.admin.delete_records({TP: 2}, timeout=TIMEOUT),
        call.admin.alter_group_offsets(
            "readers", {TP: CommittedOffset(105, metadata="note")}, timeout=TIMEOUT
        ),
        call.set_start_offsets(client._cluster, "workers", {TP: 106}, TIMEOUT),
        call.admin.alter_config(
            ConfigResourceType.GROUP, "workers", {"setting": "1"}, timeout=TIMEOUT
        ),
        call.admin.set_quota(
            {"rate": 1}, user="user", client_id="client", address="address", timeout=TIMEOUT
        ),
        call.restore_values(client, MOMENT.shared_state, TIMEOUT),
        call.note_backup(client, 1, TIMEOUT, only_first=True),
        call.admin.alter_config(TOPIC, "t", {FENCING_LOCK: None}, timeout=TIMEOUT),
        call.restore_rules(client, MOMENT.rules, TIMEOUT),
        call.restore_users(client, MOMENT.users, TIMEOUT),
    ]
    assert done == Restored(
        MOMENT,
        same_offsets=True,
        topics=1,
        groups=2,
        bytes_written=100,
        without_password=["alice"],
        rules_left_out=5,
        values_left_out=4,
        unreadable={"t-0": [(3, 4), (7, 7)]},
    )
    assert seen == [Progress(8, 0, 50), Progress(8, 4, 100), Progress(8, 8, 100)]


async def test_a_copy_of_one_topic_changes_nothing_else(client):
    asked = {"retention.ms": "5"}
    await restore(
        client,
        "store",
        timeout=TIMEOUT,
        until_ms=9,
        only=["t"],
        rename={"t": "copy"},
        settings=asked,
    )
    client.find_topics.assert_called_once_with("store", 9, ["t"])
    assert client.mock_calls[-3:] == [
        call.admin.create_topic(
            "copy", partitions=1, replication=3, config=asked | FENCE, timeout=TIMEOUT
        ),
        call.admin.delete_records({("copy", 0): 2}, timeout=TIMEOUT),
        call.admin.alter_config(TOPIC, "copy", {FENCING_LOCK: None}, timeout=TIMEOUT),
    ]


async def test_many_topics_and_groups_take_as_many_rounds_as_one(client):
    """Each round waits for a sync. A request that is made after a response begins a new one."""
    rounds = [0]

    async def respond(*_arguments, **_options):
        own = rounds[-1] + 1
        await asyncio.sleep(0)
        rounds.append(own)

    for method in "create_topic", "alter_config", "alter_group_offsets", "set_quota":
        getattr(client.admin, method).side_effect = respond
    client.set_start_offsets.side_effect = respond
    [stored] = client.find_topics.return_value[1]
    names = [f"t{number}" for number in range(20)]
    topics = tuple(replace(stored.topic, name=name) for name in names)
    offsets = {name: (GroupOffset(name, 0, 5, ""),) for name in names}
    moment = replace(
        MOMENT,
        topics=topics,
        groups=offsets,
        share_groups=offsets,
        quotas=MOMENT.quotas * 20,
        group_settings={name: {"setting": "1"} for name in names},
    )
    client.find_topics.return_value = moment, [StoredTopic(t, stored.partitions) for t in topics]
    await restore(client, "store", timeout=TIMEOUT)
    assert len(rounds) == 1 + 6 * 20
    assert max(rounds) == 7  # The last topic is opened after all others.


async def test_a_limit_makes_it_pause(client, monkeypatch):
    monkeypatch.setattr("asyncio.sleep", sleep := AsyncMock())
    client._cluster.clock = SimpleNamespace(monotonic=lambda: 0, wall_ms=lambda: 0)
    await restore(client, "store", timeout=TIMEOUT, limit=10)
    assert sleep.await_args_list[:2] == [call(5), call(10)]


@pytest.mark.parametrize(
    "surveys", [[with_topic(11)], [CLUSTER, with_topic(1)]], ids=["before", "meanwhile"]
)
async def test_records_of_others_stop_it_before_any_change(client, surveys):
    client.survey_cluster.side_effect = surveys
    with pytest.raises(RestoreRefusedError) as refusal:
        await restore(client, "store", timeout=TIMEOUT)
    assert (len(refusal.value.reasons), client.admin.mock_calls) == (1, [])


async def test_apache_kafka_is_not_trimmed_and_may_refuse_share_groups(client):
    client.survey_cluster.return_value = Survey(brokers=3, same_offsets=False, can_fence=False)
    client.set_start_offsets.side_effect = broker_error(ErrorCode.UNSUPPORTED_VERSION, "workers")
    refusal = broker_error(ErrorCode.INVALID_CONFIG, "workers")
    client.admin.alter_config.side_effect = [refusal, None]
    done = await restore(client, "store", timeout=TIMEOUT)
    assert (done.groups, done.groups_left_out) == (1, ["workers"])
    assert done.settings_refused == {"workers": str(refusal)}
    client.NewOffsets.assert_called_once_with(client, TP, [5, 6], TIMEOUT)
    client.admin.delete_records.assert_not_called()


async def test_a_prepared_topic_is_fenced_and_grown(client):
    client.survey_cluster.return_value = with_topic()
    client.admin.delete_records.side_effect = broker_error(ErrorCode.POLICY_VIOLATION, "compacted")
    await restore(client, "store", timeout=TIMEOUT)
    assert client.admin.mock_calls[:2] == [
        call.alter_config(TOPIC, "t", FENCE, timeout=TIMEOUT),
        call.grow_topic("t", 1, timeout=TIMEOUT),
    ]


async def test_a_topic_that_appears_meanwhile_is_used_only_if_it_has_the_right_shape(client):
    client.admin.create_topic.side_effect = broker_error(ErrorCode.TOPIC_ALREADY_EXISTS, "t")
    client.admin.describe_topic.return_value = found = SimpleNamespace(
        partitions=[0], replication=3
    )
    await restore(client, "store", timeout=TIMEOUT)
    assert client.admin.mock_calls[1:3] == [
        call.describe_topic("t", timeout=TIMEOUT),
        call.alter_config(TOPIC, "t", FENCE, timeout=TIMEOUT),
    ]
    found.replication = 1
    with pytest.raises(TopicExistsError):
        await restore(client, "store", timeout=TIMEOUT)


async def test_it_ends_only_when_every_live_broker_accepts_producers(client):
    ask = client._cluster.pool.ask
    ask.side_effect = [ConnectionFailedError("down"), lock_is(RESTORE_LOCK), lock_is("")]
    await restore(client, "store", timeout=TIMEOUT)
    assert ask.await_args_list == [
        call(broker, ANY, ANY, timeout=TIMEOUT) for broker in ("first", "second", "second")
    ]
    (asked,) = ask.await_args.args[1].resources
    assert (asked.resource_type, asked.resource_name, asked.configuration_keys) == (
        TOPIC,
        "t",
        [FENCING_LOCK],
    )
    ask.side_effect, ask.return_value = None, lock_is(RESTORE_LOCK)
    with pytest.raises(RequestTimeoutError):
        await restore(client, "store", timeout=TIMEOUT)
