"""Groups, with every system and both clients: members share partitions, join, leave and are
removed."""

from __future__ import annotations

import threading
from collections.abc import Callable
from contextlib import suppress
from typing import Any

import pytest

from dev.support.processes import WAIT
from dev.support.waiting import wait_until
from pegel import (
    CommitFailedError,
    CommittedOffset,
    GroupError,
    GroupNotEmptyError,
    PegelError,
    TopicPartition,
)
from pegel.protocol.errors import ErrorCode
from tests.client.suite.conftest import System
from tests.client.suite.flavours import connect

pytestmark = pytest.mark.process
New = Callable[..., str]
QUICK = {"offset_reset": "earliest", "heartbeat_interval": 0.1, "session_timeout": 60.0}


class Reader(threading.Thread):
    """A member with its own client that reads until it is told to stop.

    It stops when there are no records: a batch counts as processed when the loop continues.
    """

    def __init__(self, system: System, flavour: str, topic: str, **settings: Any) -> None:
        super().__init__(daemon=True)
        self._arguments = (flavour, system.bootstrap)
        if settings.get("group_protocol") != "consumer":
            settings = {**QUICK, **settings}
        self._topic, self._settings = topic, {"offset_reset": "earliest", **settings}
        self.values: list[bytes] = []
        self.assigned: list[TopicPartition] = []
        self.ended = threading.Event()
        self.stopping = False
        self.error: BaseException | None = None
        self.start()

    def run(self) -> None:
        try:
            with (
                connect(*self._arguments) as client,
                client.consumer(self._topic, **self._settings) as consumer,
            ):
                while True:
                    batch = consumer.next_batch(timeout=0.1)
                    if batch is None and self.stopping:
                        break
                    self.values += batch.values if batch is not None else ()
                    self.assigned = consumer.assignment
        except BaseException as error:
            self.error = error

    def stop(self) -> None:
        self.stopping = True
        self.join(WAIT)
        assert not self.is_alive()
        if self.error is not None:
            raise self.error


@pytest.mark.parametrize(
    "assignor", ["range", pytest.param("cooperative-sticky", marks=pytest.mark.ci)]
)
def test_members_join_and_leave_and_every_record_is_read_once(
    client: Any, new_topic: New, group: str, system: System, flavour: str, assignor: str
) -> None:
    topic = new_topic(4)
    sent: list[bytes] = []

    def send(count: int) -> None:
        values = [b"%d" % i for i in range(len(sent), len(sent) + count)]
        client.send_many(topic, values, keys=values)
        sent.extend(values)

    send(400)
    one = Reader(system, flavour, topic, group=group, assignors=[assignor])
    wait_until(lambda: len(one.values) == 400, pause=0.02)
    two = Reader(system, flavour, topic, group=group, assignors=[assignor])
    wait_until(lambda: len(one.assigned) == len(two.assigned) == 2, pause=0.02)
    send(400)
    wait_until(lambda: len(one.values) + len(two.values) == 800, pause=0.02)
    one.stop()
    send(400)
    wait_until(lambda: len(one.values) + len(two.values) == 1200, pause=0.02)
    two.stop()
    assert sorted(one.values + two.values) == sorted(sent)
    assert two.values
    lag = client.admin.group_lag(group)
    assert sum(p.end_offset for p in lag) == 1200
    assert sum(p.records for p in lag) == 0


@pytest.mark.ci
def test_members_change_their_protocol_one_by_one_and_back(
    client: Any, new_topic: New, group: str, system: System, flavour: str
) -> None:
    """Members commit before they leave, so every record is read once."""
    try:
        with client.consumer(new_topic(), group=f"{group}-new", group_protocol="consumer") as one:
            one.wait_for_assignment(WAIT)
    except PegelError as error:  # Kafka 3.9 knows the request, but refuses it.
        if error.code != ErrorCode.UNSUPPORTED_VERSION:
            raise
        pytest.skip("this system has only the classic protocol")
    topic = new_topic(4)
    sent = 0

    def send() -> None:
        nonlocal sent
        client.send_many(
            topic, [b"%d" % (sent + i) for i in range(200)], keys=[b"%d" % i for i in range(200)]
        )
        sent += 200

    def join(protocol: str) -> Reader:
        return Reader(system, flavour, topic, group=group, group_protocol=protocol)

    members = [join("classic"), join("classic")]
    everybody = list(members)
    kinds = []
    for protocol in ("consumer", "consumer", "classic", "classic"):
        wait_until(lambda: [len(member.assigned) for member in members] == [2, 2], pause=0.02)
        send()
        wait_until(lambda: sum(len(member.values) for member in everybody) == sent, pause=0.02)
        members.pop(0).stop()
        send()
        members.append(join(protocol))
        everybody.append(members[-1])
        wait_until(lambda: [len(member.assigned) for member in members] == [2, 2], pause=0.02)
        kinds.append(client.admin.describe_group(group).type)
    wait_until(lambda: sum(len(member.values) for member in everybody) == sent, pause=0.02)
    for member in members:
        member.stop()
    assert kinds == ["consumer", "consumer", "consumer", "classic"]
    read = [int(value) for member in everybody for value in member.values]
    assert sorted(read) == list(range(sent))


def test_manual_commits_and_where_a_group_continues(
    client: Any, new_topic: New, group: str
) -> None:
    topic = new_topic()
    client.send_many(topic, [b"%d" % i for i in range(10)])
    p0 = TopicPartition(topic, 0)
    with client.consumer(topic, group=group, commit="manual", **QUICK) as consumer:
        assert consumer.wait_for_assignment(WAIT) == [p0]
        assert consumer.committed() == {}
        records = [next(consumer) for _ in range(4)]
        assert records[-1].value == b"3"
        consumer.commit()
        assert consumer.committed()[p0].offset == 4
        consumer.commit({p0: CommittedOffset(6, -1, "a note")})
        next(consumer)  # not committed
    assert client.admin.group_offsets(group) == {p0: CommittedOffset(6, -1, "a note")}
    with client.consumer(topic, group=group, commit="manual", **QUICK) as consumer:
        assert next(consumer).value == b"6"
    with client.consumer(partitions=[p0], group=group, offset_reset="earliest") as consumer:
        assert next(consumer).value == b"6"
        next(consumer)  # completes the previous one, and is not completed itself
    assert client.admin.group_offsets(group)[p0].offset == 7


def test_callbacks_for_assigned_and_revoked_partitions(
    client: Any, new_topic: New, group: str
) -> None:
    topic = new_topic(2)
    events: list[tuple[str, int]] = []
    with client.consumer(
        topic,
        group=group,
        **QUICK,
        on_assigned=lambda ps: events.append(("assigned", len(ps))),
        on_revoked=lambda ps: events.append(("revoked", len(ps))),
    ) as consumer:
        consumer.wait_for_assignment(WAIT)
    assert events == [("assigned", 2), ("revoked", 2)]


def test_a_member_that_exceeds_the_poll_interval_loses_its_partitions(
    client: Any, new_topic: New, group: str
) -> None:
    topic = new_topic(2)
    client.send_many(topic, [b"a"])
    lost: list[TopicPartition] = []
    with client.consumer(
        topic, group=group, commit="manual", max_poll_interval=0.5, on_lost=lost.extend, **QUICK
    ) as consumer:
        assert next(consumer).value == b"a"
        wait_until(lambda: not client.admin.describe_group(group).members, pause=0.02)
        with pytest.raises(CommitFailedError, match="read again"):
            consumer.commit()
        is_committed = False
        while not is_committed:
            assert next(consumer).value == b"a"  # it is a member again, and reads the record again
            with suppress(CommitFailedError):  # a busy machine may take longer than the interval
                consumer.commit()
                is_committed = True
        assert set(lost) == {TopicPartition(topic, 0), TopicPartition(topic, 1)}


def test_a_static_member_keeps_its_partitions(
    client: Any, new_topic: New, group: str, system: System, flavour: str
) -> None:
    topic = new_topic(2)
    options = {"group": group, "instance_id": "one", **QUICK}
    with client.consumer(topic, **options) as consumer:
        assert len(consumer.wait_for_assignment(WAIT)) == 2
    assert [m.instance_id for m in client.admin.describe_group(group).members] == ["one"]
    old = client.consumer(topic, **options)
    with old:
        old.wait_for_assignment(WAIT)
        with connect(flavour, system.bootstrap) as other, other.consumer(topic, **options) as new:
            assert len(new.wait_for_assignment(WAIT)) == 2
            with pytest.raises(GroupError, match="took the place"):
                wait_until(lambda: old.next_batch(timeout=0.2) is not None, pause=0.02)


def test_groups_are_listed_and_described(client: Any, new_topic: New, group: str) -> None:
    topic = new_topic(2)
    p0, p1 = TopicPartition(topic, 0), TopicPartition(topic, 1)
    admin = client.admin
    with client.consumer(topic, group=group, **QUICK) as consumer:
        consumer.wait_for_assignment(WAIT)
        found = admin.describe_group(group)
        assert (found.state, found.assignor) == ("Stable", "cooperative-sticky")
        assert [m.partitions for m in found.members] == [(p0, p1)]
        (state,) = [g.state for g in admin.list_groups() if g.group == group]
        assert state in {"Stable", ""}  # before Kafka 2.6, a list does not contain it


def test_offsets_of_a_group_are_reset(client: Any, new_topic: New, group: str) -> None:
    topic = new_topic(2)
    client.send_many(topic, [b"%d" % i for i in range(10)], partition=0)
    p0, p1 = TopicPartition(topic, 0), TopicPartition(topic, 1)
    admin = client.admin
    with client.consumer(topic, group=group, **QUICK) as consumer:
        consumer.wait_for_assignment(WAIT)
        with pytest.raises(GroupNotEmptyError):
            admin.alter_group_offsets(group, {p0: 1})
    admin.alter_group_offsets(group, {p0: 4, p1: 0})
    first, second = admin.group_lag(group, seconds=True)
    assert (first.records, second.records) == (6, 0)
    assert first.seconds is not None
    assert 0 <= first.seconds < 60


def test_offsets_of_a_group_are_deleted(client: Any, new_topic: New, group: str) -> None:
    topic = new_topic(2)
    p0, p1 = TopicPartition(topic, 0), TopicPartition(topic, 1)
    client.admin.alter_group_offsets(group, {p0: 0, p1: 0})
    client.admin.delete_group_offsets(group, [p1])
    assert list(client.admin.group_offsets(group)) == [p0]


def test_groups_are_deleted(client: Any, new_topic: New, group: str) -> None:
    topic = new_topic()
    with client.consumer(topic, group=group, **QUICK) as consumer:
        consumer.wait_for_assignment(WAIT)
        with pytest.raises(GroupNotEmptyError):
            client.admin.delete_group(group)
    client.admin.alter_group_offsets(group, {TopicPartition(topic, 0): 0})
    client.admin.delete_group(group)
    assert group not in [g.group for g in client.admin.list_groups()]
