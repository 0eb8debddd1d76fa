"""Phases, error codes and slow requests, as a connection counts them."""

from __future__ import annotations

import logging
from types import SimpleNamespace
from typing import Any, cast

import pytest

import pegel_broker.node.installed  # noqa: F401 (registers all handlers)
from pegel.protocol.api_keys import ApiKey
from pegel.protocol.codec import RequestHeader
from pegel.protocol.errors import ErrorCode
from pegel.protocol.messages.describe_events import DescribeEventsRequest
from pegel.protocol.messages.fetch import FetchRequest, ReplicaState
from pegel.protocol.messages.metadata import MetadataRequest
from pegel.protocol.messages.produce import (
    PartitionProduceResponse,
    ProduceRequest,
    ProduceResponse,
    TopicProduceResponse,
)
from pegel.protocol.messages.share_fetch import ShareFetchRequest
from pegel.protocol.schema import Message, Struct
from pegel_broker.handlers.context import Broker
from pegel_broker.handlers.registry import advertised
from pegel_broker.log.stats import ApiStats
from pegel_broker.network import accounting as module
from pegel_broker.network.accounting import Accounting, ResponseSlot, Sender
from pegel_broker.network.client_stats import ClientStats
from pegel_broker.network.error_codes import NO_FAILURES, count_errors, finder
from pegel_broker.replication.partition.isr import ReplicaProgress
from pegel_broker.replication.partition.partition import Leader, Partition
from pegel_broker.replication.results import LONG_AGO, NOT_YET
from pegel_controller.metadata.image import PartitionState

SENDER = Sender(ClientStats("till"), "10.0.0.7:1234")


def _accounting(slow_after: float = 1.0, replica: object = None) -> Accounting:
    """``slow_after``: ``request.slow.log.ms``, in seconds."""
    replicas = SimpleNamespace(replica=lambda _topic, _partition: replica)
    settings = {"request.slow.log.ms": round(slow_after * 1000)}
    image = SimpleNamespace(configs={})
    broker = SimpleNamespace(replicas=replicas, image=image, number_now=settings.__getitem__)
    return Accounting(cast(Broker, broker))


def _slot(stats: ApiStats, *times: float, allowed_wait: float = 0.0) -> ResponseSlot:
    arrived, started, returned, ready = times
    slot = ResponseSlot(1, 9, stats, arrived, started)
    slot.returned, slot.ready, slot.allowed_wait = returned, ready, allowed_wait
    slot.stored = returned
    return slot


def _produced(*errors: int) -> ProduceResponse:
    answers = [PartitionProduceResponse(index=i, error_code=e) for i, e in enumerate(errors)]
    return ProduceResponse(
        responses=[TopicProduceResponse(name="orders", partition_responses=answers)]
    )


def _classified(counted, message):
    slot = counted.slot_for(RequestHeader(message.api_key, 0, 0, None, 0), message, 0.0, 0.0)
    return slot.stats, slot.allowed_wait


def test_phases_follow_each_other_without_a_gap() -> None:
    counted = _accounting()
    stats = counted.by_api[ApiKey.PRODUCE]
    counted.finished(_slot(stats, 10.0, 10.125, 10.375, 10.875), 11.0, SENDER)
    assert (stats.queue, stats.local, stats.remote, stats.send) == (0.125, 0.25, 0.5, 0.125)
    assert stats.queue + stats.local + stats.remote + stats.send == stats.duration.total == 1.0
    assert stats.count == stats.duration.count == 1


@pytest.mark.parametrize(
    ("stored", "disk", "followers"),
    [(LONG_AGO, 0.0, 2.0), (1.5, 0.5, 1.5), (3.0, 2.0, 0.0), (NOT_YET, 2.0, 0.0)],
)
def test_a_write_waits_for_the_disk_and_then_for_followers(stored, disk, followers) -> None:
    counted = _accounting()
    stats, _ = _classified(counted, ProduceRequest(acks=-1))
    slot = _slot(stats, 1.0, 1.0, 1.0, 3.0)
    slot.stored = stored
    counted.finished(slot, 3.0, SENDER)
    assert (stats.disk, stats.followers) == (disk, followers)


def test_each_ack_mode_is_counted_by_itself_and_in_the_sum_of_produce() -> None:
    counted = _accounting()
    for acks in (0, 1, 1, -1, -1, -1, 2):
        stats, _ = _classified(counted, ProduceRequest(acks=acks))
        slot = _slot(stats, 0.0, 0.0, 0.0, 0.5)
        slot.message = _produced(int(ErrorCode.REQUEST_TIMED_OUT))
        counted.finished(slot, 0.5, SENDER)
    assert [stats.duration.count for stats in counted.by_acks.values()] == [1, 2, 3]
    (whole,) = (stats for stats in counted.all() if stats.name == "Produce")
    assert (whole.count, whole.failed, whole.duration.count, whole.remote) == (7, 7, 7, 3.5)
    assert whole.errors == {ErrorCode.REQUEST_TIMED_OUT: 7}


def test_fetches_of_followers_are_counted_separately() -> None:
    counted = _accounting()
    for message, expected in (
        (FetchRequest(max_wait_ms=500), "Fetch"),
        (FetchRequest(max_wait_ms=500, replica_id=2), "FetchFollower"),
        (FetchRequest(max_wait_ms=500, replica_state=ReplicaState(replica_id=2)), "FetchFollower"),
    ):
        stats, allowed_wait = _classified(counted, message)
        assert (stats.name, allowed_wait) == (expected, 0.5)
    assert _classified(counted, ProduceRequest())[0].name == "Produce"
    assert _classified(counted, MetadataRequest())[1] == 0.0


@pytest.mark.parametrize("long_poll", [ShareFetchRequest, DescribeEventsRequest])
def test_waiting_for_jobs_or_events_is_not_slow(long_poll) -> None:
    counted = _accounting()
    stats, allowed_wait = _classified(counted, long_poll(max_wait_ms=30_000))
    counted.finished(_slot(stats, 0.0, 0.0, 0.0, 30.0, allowed_wait=allowed_wait), 30.5, SENDER)
    assert stats.slow == 0


def test_a_fetch_that_waits_up_to_its_maximum_is_not_slow(
    caplog: pytest.LogCaptureFixture,
) -> None:
    counted = _accounting(slow_after=1.0)
    stats = counted.by_api[ApiKey.FETCH]
    counted.finished(_slot(stats, 0.0, 0.0, 0.0, 30.0, allowed_wait=30.0), 30.5, SENDER)
    assert stats.slow == 0
    counted.finished(_slot(stats, 0.0, 0.0, 0.0, 32.0, allowed_wait=30.0), 32.0, SENDER)
    assert stats.slow == 1
    assert "phase=remote" in caplog.text


def test_a_throttled_request_is_not_slow(caplog: pytest.LogCaptureFixture) -> None:
    counted = _accounting(slow_after=1.0)
    stats = counted.by_api[ApiKey.METADATA]
    slot = _slot(stats, 0.0, 30.5, 30.5, 30.5)
    slot.throttled = 30.0
    counted.finished(slot, 30.5, SENDER)
    assert (stats.slow, stats.queue) == (0, 0.5)
    slot.started = slot.returned = slot.ready = 32.0
    counted.finished(slot, 32.0, SENDER)
    assert stats.slow == 1
    assert "queue_ms=2000" in caplog.text
    assert "throttle_ms=30000" in caplog.text


@pytest.mark.parametrize(
    ("times", "sent", "reason"),
    [
        ((0.0, 2.0, 2.0, 2.0), 2.0, "phase=queue"),
        ((0.0, 0.0, 2.0, 2.0), 2.0, "phase=local"),
        ((0.0, 0.0, 0.0, 2.0), 2.0, "broker 3 was last; the ISR is [1, 2, 3]"),
        ((0.0, 0.0, 0.0, 0.0), 2.0, "phase=send"),
    ],
)
@pytest.mark.interpreted
def test_the_log_says_why_a_request_was_slow(
    caplog: pytest.LogCaptureFixture, times: tuple[float, ...], sent: float, reason: str
) -> None:
    leader = Leader(4, 0, 0, (1, 2, 3), (1, 2, 3))
    leader.followers = {
        2: ReplicaProgress(0.0, confirmed_at=1.0),
        3: ReplicaProgress(0.0, confirmed_at=2.0),
    }
    counted = _accounting(1.0, SimpleNamespace(core=SimpleNamespace(state=leader)))
    slot = _slot(counted.by_api[ApiKey.PRODUCE], *times)
    slot.message = _produced(0)
    counted.finished(slot, sent, SENDER)
    (line,) = [r.getMessage() for r in caplog.records if r.name == "pegel.request"]
    assert line.startswith("slow_request api=Produce took_ms=2000")
    assert reason in line
    assert "partition=orders-0" in line


def _hangs(*, timed_out: bool) -> tuple[Partition, ProduceResponse]:
    """Broker 3 leads, 2 fetches, 1 hangs; a request has waited from second 0 until second 10."""
    core = Partition("orders", 0, 3, lambda _broker, _epoch: True)
    core.update(0.0, PartitionState((1, 2, 3), (1, 2, 3), 3, 4, 7), 0, 0)
    core.on_fetch(0.0, 1, 51, 0, 0, 0)
    core.on_fetch(9.5, 2, 52, 1, 0, 1)
    if not timed_out:
        core.propose((2, 3))
        core.on_isr_accepted(9.75, 4, 8, (2, 3))
    return core, _produced(int(ErrorCode.REQUEST_TIMED_OUT) if timed_out else 0)


@pytest.mark.parametrize(
    ("timed_out", "reason"),
    [
        (False, "it waited for replicas, broker 1 left the ISR meanwhile; the ISR is [2, 3]"),
        (True, "it waited for replicas, broker 1 was last; the ISR is [1, 2, 3]"),
    ],
)
@pytest.mark.interpreted
def test_a_slow_request_names_the_follower_that_hung(
    caplog: pytest.LogCaptureFixture, timed_out: bool, reason: str
) -> None:
    core, response = _hangs(timed_out=timed_out)
    counted = _accounting(1.0, SimpleNamespace(core=core))
    slot = _slot(counted.by_api[ApiKey.PRODUCE], 0.0, 0.0, 0.0, 10.0)
    slot.message = response
    counted.finished(slot, 10.0, SENDER)
    assert reason in caplog.text


@pytest.mark.interpreted
def test_no_follower_is_blamed_for_the_leaders_disk(caplog: pytest.LogCaptureFixture) -> None:
    core, response = _hangs(timed_out=False)
    counted = _accounting(1.0, SimpleNamespace(core=core))
    slot = _slot(counted.by_api[ApiKey.PRODUCE], 11.0, 11.0, 11.0, 13.0)
    slot.message, slot.stored = response, 12.9
    counted.finished(slot, 13.0, SENDER)
    assert "it waited for this broker's disk" in caplog.text


@pytest.mark.interpreted
def test_brokers_that_left_the_isr_before_a_request_did_not_delay_it(
    caplog: pytest.LogCaptureFixture,
) -> None:
    core, response = _hangs(timed_out=False)
    counted = _accounting(1.0, SimpleNamespace(core=core))
    slot = _slot(counted.by_api[ApiKey.PRODUCE], 11.0, 11.0, 11.0, 13.0)
    slot.message = response
    counted.finished(slot, 13.0, SENDER)
    assert "broker 2 was last; the ISR is [2, 3]" in caplog.text


def test_slow_request_messages_are_limited_and_the_omitted_ones_counted(
    caplog: pytest.LogCaptureFixture,
) -> None:
    counted = _accounting(1.0)
    stats = counted.by_api[ApiKey.PRODUCE]
    with caplog.at_level(logging.WARNING, "pegel.request"):
        for _ in range(module.MAX_SLOW_LINES + 25):
            counted.finished(_slot(stats, 0.0, 0.0, 2.0, 2.0), 2.0, SENDER)
        assert len(caplog.records) == module.MAX_SLOW_LINES
        counted.finished(_slot(stats, 1.0, 1.0, 3.5, 3.5), 3.5, SENDER)
    assert "not_logged=25" in caplog.records[-1].getMessage()
    assert stats.slow == module.MAX_SLOW_LINES + 26


def test_the_threshold_can_be_a_millisecond() -> None:
    counted = _accounting(slow_after=0.001)
    stats = counted.by_api[ApiKey.PRODUCE]
    for taken, slow in ((0.0009, 0), (0.0011, 1)):
        counted.finished(_slot(stats, 0.0, 0.0, 0.0, taken), taken, SENDER)
        assert stats.slow == slow


def test_a_threshold_of_zero_disables_slow_request_messages() -> None:
    counted = _accounting(slow_after=0.0)
    stats = counted.by_api[ApiKey.PRODUCE]
    counted.finished(_slot(stats, 0.0, 0.0, 900.0, 900.0), 900.0, SENDER)
    assert stats.slow == 0


def test_error_codes_are_counted_once_for_each_partition() -> None:
    into: dict[int, int] = {}
    count_errors(_produced(0, 6, 6, 19), into)
    assert into == {
        int(ErrorCode.NOT_LEADER_OR_FOLLOWER): 2,
        int(ErrorCode.NOT_ENOUGH_REPLICAS): 1,
    }


def _failed(counted: Accounting, *responses: Message) -> int:
    stats = counted.by_api[ApiKey.PRODUCE]
    for response in responses:
        slot = _slot(stats, 0.0, 0.0, 0.0, 0.0)
        slot.message = response
        counted.finished(slot, 0.0, SENDER)
    return stats.failed


def test_a_request_with_several_failed_partitions_counts_once() -> None:
    counted = _accounting()
    assert _failed(counted, _produced(0, 0), _produced(0, *[19] * 100), _produced(6, 19)) == 2
    stats = counted.by_api[ApiKey.PRODUCE]
    assert (stats.count, stats.errors) == (3, {19: 101, 6: 1})


def test_a_redirected_request_is_not_a_failure() -> None:
    assert _failed(_accounting(), _produced(int(ErrorCode.NOT_LEADER_OR_FOLLOWER))) == 0


def test_every_error_code_excluded_from_failures_exists() -> None:
    assert all(ErrorCode(code) for code in NO_FAILURES)


def _fill(message: Any, code: int) -> int:
    """Adds one element to every struct array and sets every error_code to ``code``; returns
    their number."""
    found = 0
    for field in type(message).fields:
        if field.name == "error_code" and not field.is_array:
            setattr(message, field.name, code)
            found += 1
        elif field.kind == "struct" and field.is_array:
            inner = field.element()
            found += _fill(inner, code)
            setattr(message, field.name, [inner])
    return found


def _responses(cls: type[Message]) -> list[type[Message]]:
    found: list[type[Message]] = []
    for sub in cls.__subclasses__():
        found += [sub, *_responses(sub)]
    return [c for c in found if hasattr(c, "api_key") and not c.is_request]


def test_every_error_code_in_every_response_is_found() -> None:
    for info in advertised().values():
        __import__(f"pegel.protocol.messages.{info.module}")
    checked = 0
    for cls in _responses(Message):
        message = cls()
        expected = _fill(message, 42)
        into: dict[int, int] = {}
        count_errors(message, into)
        assert into.get(42, 0) == expected, cls.__name__
        assert finder(cls)(message) is (expected > 0)
        assert not finder(cls)(cls())
        checked += expected > 0
    assert checked >= 12


def test_message_structs_have_the_expected_shape() -> None:
    """An error code in a nested single struct would not be counted."""
    for cls in _responses(Message):
        for field in cls.fields:
            if field.kind == "struct" and not field.is_array:
                assert isinstance(field.element, type(Struct))
                assert all(f.name != "error_code" for f in field.element.fields), cls.__name__


def test_refusals_of_many_clients_do_not_flood_the_log(caplog):
    caplog.set_level(logging.INFO)
    counted = _accounting()
    for second in (5.0, 6.0):
        for number in range(module.MAX_REFUSED_LINES + 25):
            slot = _slot(counted.by_api[ApiKey.PRODUCE], second, second, second, second)
            slot.message = _produced(ErrorCode.MESSAGE_TOO_LARGE)
            counted.finished(slot, second, Sender(ClientStats(f"{second} {number}"), SENDER.peer))
    assert caplog.text.count("request_refused") == 2 * module.MAX_REFUSED_LINES
