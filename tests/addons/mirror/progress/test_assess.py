"""The kinds of findings for what was seen of both clusters, without a cluster.

The topic ``t`` has the trouble of each test. The topic ``well`` must never get a finding.
"""

from dataclasses import replace

import pytest

from pegel import PegelError, TopicPartition
from pegel.protocol.record_batch import encode_batch, read_header
from pegel_addons.mirror.progress.lag import Lag
from pegel_addons.mirror.progress.ledger import Owner
from pegel_addons.mirror.progress.offset_map import Pair
from pegel_addons.mirror.progress.positions import (
    INCIDENT_MS,
    WHEREVER_IT_BEGINS,
    Cause,
    Position,
    Problem,
)
from pegel_addons.mirror.progress.source import Source, SourceTopic, copy_of
from pegel_addons.mirror.progress.verdict import (
    CopyEnd,
    CopyTopic,
    Finding,
    Kind,
    Seen,
    TopicStatus,
    Verdict,
    assess,
    copy_problem,
    waiting_offsets,
)
from pegel_addons.mirror.routing.routes import Route
from pegel_tools.copying.proof import Bounds, Mark, Proof
from pegel_tools.copying.settings import TopicSettings

ROUTE = Route("a", "b")
NOW = 10 * INCIDENT_MS
TP, COPY, WELL = TopicPartition("t", 0), TopicPartition("a.t", 0), TopicPartition("well", 0)
SETTINGS, SHORTER = {"retention.ms": "100000"}, {"retention.ms": "5"}
POSITION = Position(
    source_id="s",
    copy_id="c",
    generation=1,
    offset=10,
    end=Pair(10, 5),
    copy_mark=Mark.of_commit(5, 1),
)
END = CopyEnd(Bounds(0, 6, 6), Proof.SAME, has_more=False)
COPY_TOPIC = CopyTopic("c", 1, TopicSettings(SETTINGS, {}))


@pytest.fixture
def seen() -> Seen:
    topics = dict.fromkeys(["t", "well"], SourceTopic("s", 1, SETTINGS))
    return Seen(
        NOW,
        Source(topics, frozenset(topics), frozenset()),
        Owner("process", "cluster", NOW, topics=("*",)),
        positions={copy_of(ROUTE, tp): POSITION for tp in (TP, WELL)},
        bounds=dict.fromkeys([TP, WELL], Bounds(0, 10, 10)),
        proofs=dict.fromkeys([TP, WELL], Proof.SAME),
        copies=dict.fromkeys(["a.t", "a.well"], COPY_TOPIC),
        copy_ends=dict.fromkeys([TP, WELL], END),
    )


def kinds(seen: Seen, route: Route = ROUTE, *, about: str = "t") -> list[Kind]:
    verdict = assess(route, seen)
    assert verdict.topics[-1] == TopicStatus("well", "a.well", 1, Lag(), [], [], False)
    assert all(finding.text and finding.topic == about for finding in verdict.findings)
    return [finding.kind for finding in verdict.findings]


def problem_of(seen: Seen) -> str:
    assert kinds(seen) == [Kind.BROKEN]
    (problem,) = assess(ROUTE, seen).topics[0].problems
    return problem.removeprefix(f"{TP}: ")


def test_a_complete_copy_has_no_findings(seen):
    assert kinds(seen) == kinds(replace(seen, copies=None)) == []
    assert assess(ROUTE, seen).owner == seen.owner
    assert seen.known(ROUTE) == {TP: POSITION, WELL: POSITION}
    assert seen.contradicted(ROUTE) == {}


def test_which_kinds_fail_a_command():
    verdict = Verdict(None, [], [Finding(kind, kind.name) for kind in Kind])
    assert verdict.notes == ["NOTE", "WAITING", "UNUSED"]
    assert verdict.alarms == ["WARNING", "LOSS", "BROKEN"]
    assert verdict.differences == ["LOSS", "BROKEN"]


@pytest.mark.parametrize(("slowest_ms", "allowed_ms"), [(0, 30_000), (20_000, 60_000)])
def test_a_silent_mirror_is_a_warning(seen, slowest_ms, allowed_ms):
    seen.owner = seen.owner._replace(slowest_ms=slowest_ms)
    seen.now_ms += allowed_ms
    assert kinds(seen) == []
    seen.now_ms += 1
    assert kinds(seen, about="") == [Kind.WARNING]
    assert kinds(replace(seen, is_inside=True)) == []


def test_findings_about_the_whole_route(seen):
    assert kinds(replace(seen, owner=None), about="") == [Kind.WARNING]
    assert kinds(replace(seen, owner=None, copies=None), about="") == [Kind.WARNING]
    assert kinds(replace(seen, groups=["g cannot move"]), about="") == [Kind.WARNING]
    assert kinds(seen, replace(ROUTE, topics=("*", "typo")), about="") == [Kind.BROKEN]
    assert kinds(seen, replace(ROUTE, topics=("*", "later-*")), about="") == [Kind.UNUSED]


def test_ends_that_cannot_be_compared_are_noted(seen):
    assert kinds(replace(seen, proofs={TP: Proof.UNKNOWN}), about="") == [Kind.NOTE]
    seen.copy_ends[TP] = END._replace(proof=Proof.UNKNOWN)
    assert kinds(seen, about="") == [Kind.NOTE]
    seen.positions[COPY] = replace(POSITION, copy_mark=None)
    assert kinds(seen) == []


@pytest.mark.parametrize(
    ("end", "cause"),
    [
        (END._replace(proof=PegelError("denied")), Cause.OTHER),
        (END._replace(proof=Proof.DIFFERENT), Cause.COPY_CUT_BACK),
        (END._replace(bounds=Bounds(0, 4, 4)), Cause.COPY_CUT_BACK),
        (END._replace(has_more=True), Cause.FOREIGN_RECORDS),
        (END._replace(proof=Proof.DIFFERENT, has_more=True), Cause.FOREIGN_RECORDS),
    ],
)
def test_a_copy_that_does_not_end_at_its_position_is_stopped(seen, end, cause):
    problem = copy_problem(ROUTE, COPY, POSITION, end)
    assert problem.cause is cause
    seen.copy_ends[TP] = end
    assert seen.contradicted(ROUTE) == {COPY: POSITION}
    # Only the mirror can tell whether further records are foreign, and advise deleting them.
    assert (problem_of(seen) == problem.text) == (cause is not Cause.FOREIGN_RECORDS)
    seen.positions[COPY] = POSITION.stopped_by(problem)
    assert problem_of(seen) == problem.text
    del seen.copy_ends[WELL]
    assert seen.contradicted(ROUTE) == {copy_of(ROUTE, WELL): POSITION}


def test_a_copy_stays_cut_back_when_the_evidence_is_gone():
    problem = Problem("cut", Cause.COPY_CUT_BACK)
    stopped, unknown = POSITION.stopped_by(problem), CopyEnd(Bounds(5, 5, 5), Proof.UNKNOWN, False)
    assert copy_problem(ROUTE, COPY, stopped, unknown) == problem
    assert copy_problem(ROUTE, COPY, stopped, END) is None
    assert copy_problem(ROUTE, COPY, POSITION, unknown) is None


def test_the_advice_to_delete_a_copy_is_not_given_for_its_successor(seen):
    seen.positions[COPY] = POSITION.stopped_by(Problem("delete it", Cause.FOREIGN_RECORDS))
    assert problem_of(seen) == "delete it"
    seen.copies["a.t"] = COPY_TOPIC._replace(topic_id="later")
    assert problem_of(seen) != "delete it"
    assert problem_of(replace(seen, is_inside=True)) == "delete it"
    del seen.copies["a.t"]
    assert problem_of(seen) != "delete it"


def test_each_reason_for_a_stop_has_a_message_of_its_own(seen):
    del seen.copy_ends[TP]
    only_well = {"a.well": COPY_TOPIC}
    unstarted = replace(seen, positions={copy_of(ROUTE, WELL): POSITION})
    troubles = [
        replace(seen, source=seen.source._replace(hidden={"t"})),
        replace(seen, source=seen.source._replace(leaderless={TP})),
        replace(seen, proofs={TP: PegelError("denied")}),
        replace(seen, proofs={TP: Proof.DIFFERENT}),
        replace(seen, positions=seen.positions | {COPY: replace(POSITION, source_id="earlier")}),
        replace(seen, copies=only_well),
        unstarted,
        replace(unstarted, copies=only_well),
        replace(unstarted, owner=seen.owner._replace(topics=("well",))),
    ]
    assert len(set(map(problem_of, troubles))) == len(troubles)
    assert kinds(replace(unstarted, is_inside=True)) == []


@pytest.mark.parametrize("change", [{"topic_id": "later"}, {"partitions": 0}])
def test_a_position_counts_only_for_its_own_copy(seen, change):
    seen.copies["a.t"] = COPY_TOPIC._replace(**change)
    assert seen.known(ROUTE) == {WELL: POSITION}
    assert assess(ROUTE, seen).topics[0].lag == Lag(10)


@pytest.mark.parametrize(
    ("cause", "time_ms", "kind"),
    [
        (Cause.OTHER, NOW, Kind.LOSS),
        (Cause.OTHER, NOW - INCIDENT_MS, Kind.NOTE),
        (Cause.COPY_DELETED, NOW, Kind.NOTE),
    ],
)
def test_an_incident_is_a_loss_for_a_day(seen, cause, time_ms, kind):
    seen.positions[COPY] = replace(
        POSITION, incident="gone", incident_cause=cause, incident_ms=time_ms
    )
    assert kinds(seen) == [kind]
    assert assess(ROUTE, seen).topics[0].incidents == [(time_ms, "t-0: gone")]


def test_a_deleted_source_is_a_warning_until_its_copy_is_deleted_too(seen):
    del seen.source.topics["t"], seen.bounds[TP]
    seen.source = seen.source._replace(names={"well"})
    seen.positions = {TopicPartition("a.t", 1): POSITION} | seen.positions
    assert kinds(seen) == [Kind.WARNING]
    assert assess(ROUTE, seen).topics[0] == TopicStatus("t", "a.t", 2, None, [], [], True)
    seen.positions[COPY] = replace(POSITION, is_orphan=True, incident="gone", incident_ms=NOW)
    assert kinds(seen) == [Kind.WARNING]
    del seen.copies["a.t"]
    assert kinds(seen) == []


@pytest.mark.parametrize(
    ("offset", "bounds", "lag", "expected"),
    [
        (10, Bounds(10, 14, 14), 4, []),
        (10, Bounds(11, 14, 14), 3, [Kind.LOSS]),
        (WHEREVER_IT_BEGINS, Bounds(11, 14, 14), 3, []),
        (10, Bounds(0, 12, 14), 4, [Kind.WAITING]),
    ],
)
def test_records_that_are_not_copied_yet(seen, offset, bounds, lag, expected):
    seen.positions[COPY], seen.bounds[TP] = replace(POSITION, offset=offset), bounds
    assert kinds(seen) == expected
    assert assess(ROUTE, seen).topics[0].lag == Lag(lag)
    assert waiting_offsets(ROUTE, seen, seen.bounds, {TP: 14, WELL: 14}) == {TP: 14 - lag}
    assert waiting_offsets(ROUTE, seen, seen.bounds, {TP: 14 - lag}) == {}


def test_records_that_will_soon_expire_are_a_warning(seen):
    seen.bounds[TP] = Bounds(0, 14, 14)
    seen.oldest = {TP: read_header(encode_batch([b""], timestamps=NOW - 90_000))}
    assert kinds(seen) == [Kind.WARNING]
    assert assess(ROUTE, seen).topics[0].lag == Lag(4, 90, 10)


@pytest.mark.parametrize(
    ("settings", "kind"),
    [(TopicSettings(SHORTER, {}), Kind.NOTE), (TopicSettings({}, SHORTER), Kind.LOSS)],
)
def test_a_copy_may_keep_less_only_by_its_own_setting(seen, settings, kind):
    seen.copies["a.t"] = COPY_TOPIC._replace(settings=settings)
    assert kinds(seen) == [kind]
    assert kinds(replace(seen, deleted_heads={TP: True})) == [kind, kind]


def test_only_a_limit_of_size_explains_that_an_equal_copy_has_deleted_more(seen):
    assert kinds(replace(seen, deleted_heads={TP: False})) == [Kind.NOTE]
    seen.deleted_heads = {TP: True}
    assert kinds(seen) == [Kind.LOSS]
    limited = {"retention.bytes": "1000"}
    seen.source.topics["t"] = SourceTopic("s", 1, limited)
    seen.copies["a.t"] = COPY_TOPIC._replace(settings=TopicSettings(limited, {}))
    assert kinds(seen) == [Kind.NOTE]


def test_further_partitions_of_a_copy_are_noted(seen):
    seen.copies["a.t"] = COPY_TOPIC._replace(partitions=2)
    assert kinds(seen) == [Kind.NOTE]
