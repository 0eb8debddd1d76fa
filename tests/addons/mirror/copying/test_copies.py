"""Which topics a session creates, alters or leaves alone, and where it writes, on fake sites."""

from copy import deepcopy
from dataclasses import replace
from unittest.mock import create_autospec

import pytest

from pegel import PegelError, RequestTimeoutError, TopicPartition
from pegel.errors import broker_error
from pegel.protocol.errors import ErrorCode
from pegel_addons.mirror.copying.copies import Copies, Prepared, Target, ends_of_copies, note_starts
from pegel_addons.mirror.progress.history import History
from pegel_addons.mirror.progress.offset_map import Pair
from pegel_addons.mirror.progress.positions import WHEREVER_IT_BEGINS, Cause, Position, orphaned
from pegel_addons.mirror.progress.source import Source, SourceTopic
from pegel_addons.mirror.routing.routes import MirrorError
from pegel_tools.copying.proof import Bounds, Proof
from tests.addons.mirror.fake_site import COPY, ROUTE, TP, FakeLog

NOW = 9000
SECOND = TopicPartition("a.t", 1)
DENIED = broker_error(ErrorCode.TOPIC_AUTHORIZATION_FAILED, "a.t")


@pytest.fixture
def history():
    return create_autospec(History, instance=True)


@pytest.fixture
def prepare(a, b, history):
    """Whatever happens to other topics, ``well`` must continue as it is."""

    async def prepare(hidden=frozenset()) -> Prepared:
        topics = {
            name: SourceTopic(topic.topic_id, len(topic.partitions), topic.settings)
            for name, topic in a.topics.items()
        }
        source = Source(topics, frozenset(topics), frozenset(), hidden=hidden)
        before, well = deepcopy(b.topics["a.well"]), TopicPartition("a.well", 0)
        copies = Copies(b, ROUTE, b.ledger, a.ledger, history)
        prepared = await copies.prepare(source, dict(b.topics), NOW)
        await note_starts(a, ROUTE, source, prepared)
        assert b.topics["a.well"] == before
        assert prepared.positions.pop(well) == b.ledger.positions[well]
        assert prepared.targets.pop(well) == Target(TopicPartition("well", 0), 6, 5000, None)
        assert prepared.settings.pop("a.well") == {}
        return prepared

    return prepare


def causes(prepared: Prepared) -> dict[TopicPartition, Cause]:
    assert (prepared.targets, prepared.settings) == ({}, {})
    return {tp: p.problem_cause for tp, p in prepared.positions.items() if p.problem}


@pytest.mark.parametrize(("name", "offset"), [("t2", 0), ("newly-chosen", WHEREVER_IT_BEGINS)])
async def test_a_new_copy_is_like_its_original(prepare, a, b, name, offset):
    known = {"cleanup.policy": "compact", "max.message.bytes": "70"}
    original = a.add(name, FakeLog(), FakeLog(), settings=known | {"delete.retention.ms": "8"})
    prepared = await prepare()
    copy = b.topics[f"a.{name}"]
    assert copy.settings == known | {"message.timestamp.type": "CreateTime"}
    assert prepared.settings[copy.name] == original.settings
    assert prepared.targets[copy.name, 1] == Target(TopicPartition(name, 1), 0, 70, 8)
    assert prepared.positions[copy.name, 1] == Position(
        source_id=original.topic_id, copy_id=copy.topic_id, generation=NOW, offset=offset, records=0
    )


async def test_a_copy_follows_new_partitions_and_settings(prepare, a, b):
    b.ledger.owner = None
    b.topics["a.t"].settings = b.ledger.settings["a.t"] = {"max.message.bytes": "60"}
    a.topics["t"].settings = wanted = {"max.message.bytes": "70"}
    await a.grow_topic("t", 2)
    prepared = await prepare()
    assert b.topics["a.t"].settings == prepared.settings["a.t"] == wanted
    assert prepared.targets == {
        COPY: Target(TP, 6, 70, None),
        SECOND: Target(TopicPartition("t", 1), 0, 70, None),
    }
    assert prepared.positions[SECOND].offset == 0


async def test_a_copy_that_a_client_has_created_again_gets_the_settings(prepare, a, b):
    a.topics["t"].settings = b.ledger.settings["a.t"] = {"retention.ms": "-1"}
    b.add("a.t").topic_id = "later"
    position = (await prepare()).positions[COPY]
    assert (position.copy_id, position.incident_cause) == ("later", Cause.COPY_DELETED)
    assert b.topics["a.t"].settings == {"retention.ms": "-1"}


@pytest.mark.parametrize(
    ("log", "cause"),
    [
        (FakeLog([6], stable=7), Cause.FOREIGN_RECORDS),
        (FakeLog(stable=6, uncommitted=1), Cause.FOREIGN_RECORDS),
        (FakeLog([5], stable=6, proof=Proof.DIFFERENT), Cause.FOREIGN_RECORDS),
        (FakeLog(stable=6, proof=Proof.DIFFERENT), Cause.COPY_CUT_BACK),
        (FakeLog(stable=6, error=DENIED), Cause.OTHER),
    ],
)
async def test_a_copy_with_a_problem_is_neither_written_nor_altered(prepare, a, b, log, cause):
    b.add("a.t", log)
    a.topics["t"].settings = {"retention.ms": "5"}
    await a.grow_topic("t", 2)
    assert causes(await prepare()) == {COPY: cause, SECOND: cause}
    assert (b.topics["a.t"].partitions, b.topics["a.t"].settings) == ([log], {})


async def test_somebody_elses_topic_is_refused_as_a_whole(prepare, a, b):
    del b.ledger.positions[COPY], b.entries[COPY]
    b.ledger.owner = None
    b.add("a.t", FakeLog(), FakeLog([0], stable=1))
    prepared = await prepare()
    assert causes(prepared) == {COPY: Cause.FOREIGN_RECORDS}
    assert prepared.positions[COPY].without_problem() == Position(
        source_id=a.topics["t"].topic_id, copy_id="", generation=0, offset=10, records=0
    )


@pytest.mark.parametrize("exists", [False, True])
async def test_a_refusal_stops_the_topic_and_keeps_its_position(prepare, a, b, exists):
    a.topics["t"].settings, b.refusals["a.t"] = {"retention.ms": "5"}, DENIED
    if not exists:
        del b.topics["a.t"]
    prepared = await prepare()
    assert causes(prepared) == {COPY: Cause.OTHER}
    assert prepared.positions[COPY].without_problem() == b.ledger.positions[COPY]
    b.refusals["a.t"] = broker_error(ErrorCode.NOT_CONTROLLER, "a.t")
    with pytest.raises(PegelError):
        await prepare()


async def test_only_a_deleted_source_leaves_an_orphan(prepare, a, b):
    del a.topics["t"]
    assert await prepare() == Prepared({COPY: orphaned(b.ledger.positions[COPY], NOW)})
    assert await prepare(hidden={"t"}) == Prepared()


async def test_positions_must_not_expire(prepare, b):
    b.topics[ROUTE.positions_topic].settings.clear()
    with pytest.raises(MirrorError):
        await prepare()


async def test_an_end_without_a_mark_is_not_proved(b):
    b.log(COPY).uncommitted = 2
    positions = {COPY: replace(b.ledger.positions[COPY], copy_mark=None)}
    ends = await ends_of_copies(b, positions, is_fenced=False)
    assert ends == {COPY: (Bounds(0, 6, 8), Proof.UNKNOWN, False)}
    b.log(COPY).error = DENIED
    ends = await ends_of_copies(b, positions, is_fenced=False)
    assert ends == {COPY: (Bounds(0, 6, 8), DENIED, False)}


def lose_the_latest_position(b) -> tuple[Position, Position]:
    latest = b.ledger.positions[COPY]
    b.ledger.positions[COPY] = earlier = replace(latest, offset=12, end=Pair(12, 2), copy_mark=None)
    return earlier, latest


async def test_a_lost_position_is_sought_in_the_offset_map(prepare, b, history):
    earlier, latest = lose_the_latest_position(b)
    history.find_again.return_value = latest
    prepared = await prepare()
    history.find_again.assert_awaited_once_with(TP, earlier, b.entries[COPY], NOW)
    assert (prepared.positions, prepared.targets[COPY].next_offset) == ({COPY: latest}, 6)
    b.log(COPY).uncommitted = 1
    assert causes(await prepare()) == {COPY: Cause.FOREIGN_RECORDS}


async def test_a_copy_stays_stopped_until_its_position_is_found(prepare, b, history):
    lose_the_latest_position(b)
    history.find_again.side_effect = [RequestTimeoutError("no leader"), None]
    assert causes(await prepare()) == {COPY: Cause.OTHER}
    assert causes(await prepare()) == {COPY: Cause.FOREIGN_RECORDS}


async def test_records_are_repeated_if_the_copy_has_deleted_the_evidence(prepare, b, history):
    earlier, latest = lose_the_latest_position(b)
    b.log(COPY).start, history.repeat.return_value = 5, latest
    assert (await prepare()).positions == {COPY: latest}
    history.repeat.assert_awaited_once_with(TP, earlier, latest.end, NOW)
