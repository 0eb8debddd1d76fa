"""What a soak checks, without a cluster; ``tests/system/process`` runs a whole one."""

from __future__ import annotations

import asyncio
from types import SimpleNamespace

import pytest
from click.testing import CliRunner

import pegel
from pegel.errors import BrokerError, TopicExistsError, TopicNotFoundError
from pegel.protocol.errors import ErrorCode
from pegel.testing import ClusterError
from pegel_bench.soak import report
from pegel_bench.soak.cli import soak
from pegel_bench.soak.load import COPIES, JOBS, LOG, STATE, Load, judged
from pegel_bench.soak.run import GROWTH, NodeRun, Options, Soak, SoakResult
from pegel_bench.soak.streams import (
    SHOWN_MAX,
    Copies,
    Findings,
    Follower,
    Member,
    compare_newest,
    number_of,
    value_of,
)
from pegel_bench.soak.trend import Sample, trend


def _values(*numbers: int) -> list[bytes]:
    return [value_of(number) for number in numbers]


def test_a_record_contains_its_number() -> None:
    assert number_of(value_of(1234)) == 1234
    assert number_of(b"hello") == number_of(None) == -1


def test_records_in_order_without_duplicates_are_correct() -> None:
    findings = Findings()
    follower = Follower(2, findings)
    follower.take(0, [0, 1], _values(0, 1))
    follower.take(1, [0], _values(0))
    follower.take(0, [2], _values(2))
    assert (follower.next, findings.lines) == ([3, 1], [])


@pytest.mark.parametrize(
    ("offsets", "numbers", "said"),
    [
        ([3], [3], "skipped: partition 0, 2 to 3"),  # lost for the consumer
        ([1], [1], "went back: partition 0, 2 to 1"),
        ([2], [3], "wrong record: partition 0@2 holds 3"),  # lost in the log
        ([2], [1], "wrong record: partition 0@2 holds 1"),  # duplicated in the log
    ],
)
def test_violations_are_detected(offsets: list[int], numbers: list[int], said: str) -> None:
    findings = Findings()
    follower = Follower(1, findings)
    follower.take(0, [0, 1], _values(0, 1))
    follower.take(0, offsets, _values(*numbers))
    assert findings.lines == [said]


def test_records_deleted_before_they_were_read_are_reported_as_the_consumers_fault() -> None:
    findings = Findings()
    follower = Follower(1, findings)
    follower.deleted(0, 10)
    follower.take(0, [10], _values(10))
    assert [line.partition(":")[0] for line in findings.lines] == ["too slow"]


def test_a_group_may_repeat_records_but_not_skip_any() -> None:
    findings = Findings()
    member = Member(1, findings)
    member.take(0, [0, 1, 2])
    member.take(0, [1, 2, 3])
    assert (member.reached, findings.lines) == ([4], [])
    member.take(0, [6], log_start=2)
    member.take(0, [9], log_start=9)
    assert [line.partition(":")[0] for line in findings.lines] == ["left out", "too slow"]


def test_missing_and_duplicated_copies_are_detected() -> None:
    findings = Findings()
    copies = Copies(2, findings)
    copies.take(0, [b"0", b"1"])
    copies.take(1, [b"0"])
    copies.take(0, [b"2"])
    assert (copies.next, findings.lines) == ([3, 1], [])
    copies.take(0, [b"2", b"3", b"5"])
    assert findings.lines == [
        "copied twice: partition 0, 3 to 2",
        "left out of the copies: partition 0, 4 to 5",
    ]


def test_compaction_keeps_the_newest_value_of_each_key() -> None:
    findings = Findings()
    compare_newest({b"a": 5, b"b": 6}, {b"a": 5, b"b": 6}, findings)
    assert not findings.count
    compare_newest({b"a": 5, b"b": 6}, {b"a": 4}, findings)
    assert findings.lines == [
        "compacted away: key a is 4, not 5",
        "compacted away: key b is None, not 6",
    ]


def test_only_the_first_of_many_violations_are_kept() -> None:
    findings = Findings()
    for number in range(1000):
        findings.add(str(number))
    assert (findings.count, len(findings.lines), findings.lines[0]) == (1000, SHOWN_MAX, "0")


def test_steady_growth_is_detected_and_peaks_and_warm_up_are_ignored() -> None:
    leak = [Sample(t, 50 + t / 10) for t in range(600)]
    found = trend(leak, warm_up=90)
    assert found is not None
    assert found.last - found.first == pytest.approx(found.seconds / 10)
    assert found.grows(*GROWTH["memory_mb"])
    steady = [Sample(t, min(50 + t, 120) + 300 * (t == 590)) for t in range(600)]
    found = trend(steady, warm_up=90)
    assert found is not None
    assert not found.grows(*GROWTH["memory_mb"])
    assert trend(leak[:95], warm_up=90) is None  # too short for a result


def test_growth_is_reported_with_its_node_and_fails_the_run() -> None:
    outcome = SoakResult(Options(warm_up=0.0))
    life = NodeRun(2, pid=1)
    life.samples["open_files"] += [Sample(t, 40.0 + t) for t in range(300)]
    outcome.lives.append(life)
    assert outcome.findings == ["grows: node 2 had 90 open files, and 290 200 s later"]


def test_a_log_below_its_retention_size_may_grow() -> None:
    """At 100 records per second, 32 MiB per partition take half an hour."""
    outcome = SoakResult(Options(rate=100, log_mib=32))
    life = NodeRun(1, pid=1)
    life.samples["disk_mb"] += [Sample(t, min(t, 2000) / 20) for t in range(3600)]
    outcome.lives.append(life)
    assert not outcome.findings
    life.samples["disk_mb"] += [Sample(t, t / 20) for t in range(3600, 7200)]
    assert [line.partition(":")[0] for line in outcome.findings] == ["grows"]


def test_a_run_ended_by_a_node_failure_reports_all_violations(
    monkeypatch: pytest.MonkeyPatch,
) -> None:
    def run(soak: Soak) -> SoakResult:
        soak.outcome.counts.findings.add("ended by itself: node 1")
        soak.outcome.kept = "/where"
        raise ClusterError("node 1 ended by itself")

    monkeypatch.setattr(Soak, "run", run)
    result = CliRunner().invoke(soak, [])
    assert result.exit_code == 1
    assert "ended by itself: node 1\nthe data is kept in /where\n" in result.output


def test_the_summary_does_not_contradict_the_violations() -> None:
    """Nor does it say that everything was read if the run was interrupted."""
    outcome = SoakResult(Options())
    outcome.counts.findings.add("went back: partition 0, 2 to 1")
    assert "in order" not in report.summary(outcome)


async def test_a_topic_that_exists_after_a_lost_response_is_no_error(
    monkeypatch: pytest.MonkeyPatch,
) -> None:
    """A restart loses the response, and the client asks another broker."""

    class Client:
        def __init__(self, _: str, **__: object) -> None: ...

        async def __aenter__(self) -> Client:
            return self

        async def __aexit__(self, *_: object) -> None: ...

        async def create_topic(self, *_: object, **__: object) -> None:
            raise TopicExistsError("there is one")

        async def send_many(self, *_: object, **__: object) -> None:
            load.end()

        async def delete_topic(self, *_: object, **__: object) -> None:
            raise TopicNotFoundError("there is none")

    monkeypatch.setattr(pegel, "AsyncClient", Client)
    load = Load("", replication=3, rate=1000, log_mib=8)
    await judged(load._pass_by(), load.counts.findings)
    assert (load.counts.passed, load.counts.findings.lines) == (1, [])


@pytest.mark.ci
def test_a_controller_failure_at_the_start_of_a_soak_does_not_end_it() -> None:
    made: list[str] = []

    class Client:
        """The client of a cluster that executes each request, but loses the first response."""

        def __init__(self, *there: str) -> None:
            self.admin, self._there = self, there

        async def list_topics(self, **_: object) -> list[SimpleNamespace]:
            return [SimpleNamespace(name=name) for name in self._there]

        async def create_topic(self, name: str, **_: object) -> None:
            made.append(name)
            if made.count(name) == 1:
                raise BrokerError("no answer", ErrorCode.REQUEST_TIMED_OUT)
            raise TopicExistsError("there is one")

    def begin(client: object) -> None:
        load = Load("", replication=3, rate=1000, log_mib=8)
        asyncio.run(load._make_topics(client))  # type: ignore[arg-type]

    begin(Client())
    assert made == [LOG, LOG, COPIES, COPIES, JOBS, JOBS, STATE, STATE]
    with pytest.raises(TopicExistsError, match="already exists"):
        begin(Client(STATE))
