"""The history that `pegel explain` shows: derived from committed records, kept in snapshots."""

from dataclasses import replace

from pegel_controller.control.partitions import change_to
from pegel_controller.metadata import records as r
from pegel_controller.metadata.group_configs import record_of as record_of_group
from pegel_controller.metadata.history import (
    BROKER_FENCED,
    CONFIG_CHANGED,
    PARTITION_CHANGED,
    TOPIC_CREATED,
    TOPIC_DELETED,
    Event,
    History,
)
from pegel_controller.metadata.image import (
    RESOURCE_BROKER,
    RESOURCE_TOPIC,
    MetadataImage,
    changed_partition,
)
from pegel_controller.metadata.rights import record_of
from pegel_controller.metadata.snapshot import decode_snapshot_and_history, encode_snapshot
from pegel_controller.node.stats import ControllerStats
from pegel_controller.rpc import messages as m
from tests.controller.control.harness import Harness


def _all(h: Harness) -> list[Event]:
    return list(h.controller.history.events)


def _three() -> Harness:
    h = Harness()
    h.start(1, 2, 3)
    assert not h.create("t", count=2).error
    return h


def test_a_killed_leader_has_one_event_and_one_for_each_partition_it_led() -> None:
    h = _three()
    before = [h.partition(number=n) for n in (0, 1)]
    victim = before[0].leader
    known = len(_all(h))
    h.kill(victim)
    fenced, *changes = _all(h)[known:]
    assert (fenced.kind, fenced.broker, fenced.reason) == (BROKER_FENCED, victim, "killed")
    assert [c.partition for c in changes] == [0, 1]
    first = changes[0]
    assert (first.kind, first.topic, first.reason) == (PARTITION_CHANGED, "t", "killed")
    assert (first.old_leader, first.leader) == (victim, h.partition().leader)
    assert (first.old_isr, first.isr) == (before[0].isr, h.partition().isr)
    assert first.leader_epoch == h.partition().leader_epoch
    assert first.index == fenced.index == h.index
    assert [e.sequence for e in _all(h)] == list(range(1, known + 4))


def test_reasons_that_leaders_give_for_slow_replicas_are_truncated() -> None:
    h = _three()
    leader, second, _ = h.partition().replicas
    assert not h.alter((leader, second), detail="x" * 10_000)
    event = _all(h)[-1]
    assert (event.reason, event.detail) == ("too slow", "x" * 200)


def test_topics_configs_and_the_time_of_an_entry() -> None:
    h = _three()
    records = (
        r.EntryTimeRecord(1_700_000_000_000),
        r.ConfigRecord(RESOURCE_TOPIC, "t", "retention.ms", "5"),
        r.ConfigRecord(RESOURCE_TOPIC, "t", "retention.ms", None),
        r.TopicRemovedRecord(h.image.topics_by_name["t"].topic_id),
    )
    h.controller.replay(records, h.index + 1)
    made = [e for e in _all(h) if e.kind == TOPIC_CREATED]
    assert [e.topic for e in made] == ["t"]
    told = [(e.kind, e.topic, e.detail, e.at_ms) for e in _all(h)[-3:]]
    at = 1_700_000_000_000
    assert told == [
        (CONFIG_CHANGED, "t", "retention.ms=5", at),
        (CONFIG_CHANGED, "t", "retention.ms=unset", at),
        (TOPIC_DELETED, "t", "", at),
    ]


def test_configs_of_a_group_and_of_brokers() -> None:
    h = _three()
    records = (
        record_of_group("workers", "share.auto.offset.reset", "earliest"),
        r.ConfigRecord(RESOURCE_BROKER, "2", "log.retention.ms", "5"),
        r.ConfigRecord(RESOURCE_BROKER, "", "log.retention.ms", "7"),
        r.ConfigRecord(200, "new", "key", "value"),
    )
    assert records[0].resource_name == "", "earlier releases take it for the id of a broker"
    h.controller.replay(records, h.index + 1)
    assert [(e.broker, e.detail) for e in _all(h)[-4:]] == [
        (-1, "group workers: share.auto.offset.reset=earliest"),
        (2, "log.retention.ms=5"),
        (-1, "log.retention.ms=7"),
        (-1, "key=value"),
    ]


def test_acls_that_are_added_or_removed() -> None:
    h = _three()
    key = "allow User:alice read topic literal orders *"
    h.controller.replay((record_of(key), record_of(key, removed=True)), h.index + 1)
    assert [e.detail for e in _all(h)[-2:]] == [f"added: {key}", f"removed: {key}"]


def test_events_of_a_partition_include_those_of_its_brokers() -> None:
    h = _three()
    h.kill(h.partition().leader)
    everything = h.controller.history
    events, last = everything.after(0, topic="t", partition=1)
    assert {e.partition for e in events} <= {-1, 1}
    assert BROKER_FENCED in {e.kind for e in events}
    assert last == everything.next_sequence - 1
    assert everything.after(last) == ((), last)
    first, at = everything.after(0, limit=2)
    assert [e.sequence for e in first] == [1, 2]
    assert everything.after(at, limit=1)[0][0].sequence == 3


def test_the_newest_events_are_kept_and_late_readers_learn_how_many_are_missing() -> None:
    history = History(limit=3)
    for index in range(5):
        records = [r.BrokerFencedRecord(index, 1, "hung")]
        history.append(MetadataImage(), records, index)
    assert [e.sequence for e in history.events] == [3, 4, 5]
    assert history.first_sequence == 3
    assert [e.broker for e in history.after(0)[0]] == [2, 3, 4]
    assert [e.broker for e in history.after(4)[0]] == [4]


def test_events_after_an_absurdly_high_number_are_empty() -> None:
    """`python -m dev.fuzz --target controller --seed 249 --lives 1 --frames 23-38` sends this."""
    history = History((), 1)
    newest = 2**63 - 1
    assert history.after(newest) == ((), newest)
    history = _three().controller.history
    assert history.after(newest) == ((), newest)
    assert history.after(-(2**63), limit=1)[0] == history.events[:1]


def test_snapshots_keep_the_history() -> None:
    h = _three()
    h.kill(2)
    data = encode_snapshot(h.image, h.controller.history)
    image, history = decode_snapshot_and_history(data)
    assert image == h.image
    assert history.events == tuple(_all(h))
    assert history.next_sequence == h.controller.history.next_sequence
    # Brokers get only the image, and older snapshots contained nothing else.
    image, history = decode_snapshot_and_history(encode_snapshot(h.image))
    assert (image, history.events, history.next_sequence) == (h.image, (), 1)


def test_events_can_be_encoded_and_decoded() -> None:
    h = _three()
    response = m.EventsResponse(events=h.controller.history.events, last=7, first=1)
    assert m.EventsResponse.from_wire(response.to_wire()) == response


def test_two_changes_of_a_partition_in_one_entry_are_one_election() -> None:
    """That is how a reassignment ends if it removes the leader."""
    h = _three()
    before, old = h.controller.committed, h.partition()
    topic_id, (first, *others) = before.topics_by_name["t"].topic_id, old.replicas
    election = change_to(topic_id, 0, old, replace(old, leader=others[0]))
    elected = changed_partition(old, election)
    records = [election, change_to(topic_id, 0, elected, replace(elected, isr=tuple(others)))]
    history, stats = History(), ControllerStats(1)
    history.append(before, records, h.index + 1)
    stats.on_records(before, records)
    assert [(e.old_leader, e.election) for e in history.events] == [
        (first, "clean"),
        (others[0], ""),
    ]
    assert sum(stats.elections.values()) == 1
