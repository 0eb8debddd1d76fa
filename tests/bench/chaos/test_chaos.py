"""What a campaign plans, counts and reports, without a cluster."""

from __future__ import annotations

import asyncio
import json
import re
import signal
import socket
import threading
from collections.abc import Iterator
from pathlib import Path
from types import SimpleNamespace
from typing import Any

import click
import pytest
from click.testing import CliRunner

from dev.support.fake_broker import FakeCluster, Fault
from pegel.admin.events import BROKER_FENCED, PARTITION_CHANGED
from pegel.errors import BrokerError
from pegel.protocol.api_keys import ApiKey
from pegel.protocol.errors import ErrorCode
from pegel.testing import ClusterError
from pegel_bench.chaos import load as load_module
from pegel_bench.chaos import page, report
from pegel_bench.chaos.campaign import (
    Campaign,
    CampaignResult,
    Election,
    Gap,
    Options,
    Round,
    elections,
    gaps,
)
from pegel_bench.chaos.cli import chaos
from pegel_bench.chaos.faults import FAULTS, InjectedFault
from pegel_bench.chaos.finding import Finding
from pegel_bench.chaos.load import Load
from pegel_bench.cli import bench
from pegel_controller.metadata.history import Event, History


@pytest.fixture(autouse=True)
def _sigterm() -> Iterator[None]:
    """The command treats it like Ctrl-C as long as its process lives."""
    handler = signal.getsignal(signal.SIGTERM)
    yield
    signal.signal(signal.SIGTERM, handler)


def _campaign(**options: object) -> Campaign:
    return Campaign(Options(**options), lambda _: None, lambda _: None)  # type: ignore[arg-type]


def test_a_campaign_that_does_not_run_leaves_no_thread() -> None:
    before = set(threading.enumerate())
    _campaign().draw(0)
    assert set(threading.enumerate()) <= before


def test_a_seed_determines_the_faults() -> None:
    first, second = _campaign(seed=5), _campaign(seed=5, only=7)
    for number in range(50):
        random, names = first.draw(number)
        again, same = second.draw(number)
        assert names == same
        assert [random.random() for _ in range(9)] == [again.random() for _ in range(9)]
    assert [_campaign(seed=6).draw(n)[1] for n in range(20)] != [
        first.draw(n)[1] for n in range(20)
    ]


def test_records_may_expire_only_if_requested() -> None:
    assert not Options(settings={"log.segment.bytes": "1"}).deletes_old
    assert Options(settings={"log.retention.ms": "1"}).deletes_old
    assert Options(topic_config={"retention.bytes": "1"}).deletes_old


def test_every_kind_of_fault_occurs() -> None:
    campaign = _campaign()
    drawn = {name for number in range(500) for name in campaign.draw(number)[1]}
    assert drawn == {name for name, fault in FAULTS.items() if not fault.missing}
    assert {n for number in range(50) for n in _campaign(faults=("flapping",)).draw(number)[1]} == {
        "flapping"
    }


def test_the_printed_command_repeats_a_round() -> None:
    assert Options(seed=3).repeat(9) == "pegel chaos --seed 3 --only 9"
    options = Options(
        seed=3, brokers=5, faults=("kill-all",), settings={"a.b": "c d"}, topic_config={"x": "1"}
    )
    assert options.repeat(2) == (
        "pegel chaos --seed 3 --only 2 --brokers 5 --faults kill-all --set 'a.b=c d' "
        "--topic-config x=1"
    )
    assert list(Options(only=4).numbers) == [4]


def test_each_fault_of_a_round_with_two_can_be_tried_separately() -> None:
    options = Options(seed=3, rounds=200, brokers=5)
    happened = [InjectedFault(name, name, 0.0) for name in ("kill-all", "flapping")]
    assert options.alone(Round(1, 0.0, faults=happened[:1])) == []
    assert options.alone(Round(1, 0.0, faults=[happened[0], happened[0]])) == []
    assert options.alone(Round(1, 0.0, faults=happened)) == [
        "pegel chaos --seed 3 --rounds 5 --brokers 5 --faults kill-all",
        "pegel chaos --seed 3 --rounds 5 --brokers 5 --faults flapping",
    ]


def test_gaps_are_measured_from_the_fault_to_the_end() -> None:
    load = Load("nowhere:1", "t", 2, "0")
    load.acknowledged = {0: [1.0, 5.0, 5.01, 8.0], 1: [1.0, 1.01, 9.9]}
    load.ended = 10.0
    found = gaps(load, 6.0)
    assert [(g.partition, g.began, g.ended) for g in found] == [
        (0, 5.01, 8.0),
        (0, 8.0, 10.0),
        (1, 1.01, 9.9),
        (1, 9.9, 10.0),
    ]
    assert max(g.ms for g in found) == pytest.approx(8_890)


def test_a_stalled_consumer_is_reported(monkeypatch: pytest.MonkeyPatch) -> None:
    monkeypatch.setattr(load_module, "find_spec", lambda _name: None)

    async def main(*faults: Fault) -> str:
        async with FakeCluster() as fake:
            fake.add_topic("t")
            fake.script(ApiKey.FETCH, *faults)
            load = Load(fake.bootstrap, "t", 1, "0")
            load.start()
            async with asyncio.timeout(500):
                while len(load.acknowledged[0]) < 5:
                    await asyncio.sleep(0.01)
            assert not await asyncio.to_thread(load.stop)
            return load.failed

    assert asyncio.run(main()) == ""
    monkeypatch.setattr(load_module, "READ_WAIT", 0.5)
    assert "is stuck at offset -1" in asyncio.run(main(*[Fault.SILENCE] * 1000))


async def test_an_empty_topic_is_read_to_its_end(monkeypatch: pytest.MonkeyPatch) -> None:
    monkeypatch.setattr(load_module, "READ_WAIT", 0.2)
    async with FakeCluster() as fake:
        fake.add_topic("t", 2)
        load = Load(fake.bootstrap, "t", 2, "0")
        await load._read_everything()
        assert load.history.final == {("t", 0): [], ("t", 1): []}


def test_a_partition_without_acknowledgements_is_one_gap() -> None:
    load = Load("nowhere:1", "t", 1, "0")
    load.began, load.ended = 2.0, 10.0
    assert gaps(load, 6.0) == [Gap(0, 2.0, 10.0)]


async def test_elections_are_found_after_any_number_of_broker_events() -> None:
    """The controller's history after a long campaign."""
    partition = {"topic": "t", "partition": 0, "kind": PARTITION_CHANGED, "old_leader": 1}
    events = [
        *(Event(n, n, 0, BROKER_FENCED, broker=1) for n in range(1, 1_501)),
        Event(1_501, 1_501, 4_000, leader=2, reason="killed", **partition),
        Event(1_502, 1_502, 5_000, leader=1, **partition),  # in sync again, led as before
        Event(1_503, 1_503, 6_000, BROKER_FENCED, broker=1),
    ]
    history, asked = History(events, 1_504), []

    async def page(after: int, topic: str) -> SimpleNamespace:
        asked.append(after)
        found, last = history.after(after, topic=topic, limit=1_000)
        return SimpleNamespace(events=found, last=last)

    admin: Any = SimpleNamespace(events=page)
    assert await elections(admin, "t", 0) == ([Election(4.0, 0, 1, 2, "killed")], 1_503)
    asked.clear()
    assert await elections(admin, "t", 1_503) == ([], 1_503)
    assert asked == [1_503], "the next round does not begin with the first event"


def _round(number: int, name: str, ms: float, *findings: str) -> Round:
    return Round(
        number,
        100.0,
        [InjectedFault(name, f"{name} happens", 101.0, 103.0)],
        [Election(101.5, 0, 1, 2, "killed")],
        [Gap(0, 101.0, 101.0 + ms / 1000)],
        ms,
        [Finding(*text.split(": ", 1)) for text in findings],
        {},
        10,
        10,
        12,
        0.5,
        106.0,
    )


def _outcome(*rounds: Round) -> CampaignResult:
    return CampaignResult(Options(seed=4), list(rounds), {"disk": "needs <root>"}, "/kept")


GOOD = _outcome(
    _round(0, "kill-leader", 40), _round(1, "kill-leader", 90), _round(2, "flapping", 2_000)
)
BAD = _outcome(_round(0, "kill-leader", 40), _round(1, "flapping", 7, "lost: t-0@5: b'<v>'"))


def test_the_summary_of_a_round() -> None:
    lines = report.by_fault(GOOD.rounds)
    assert [(x.name, x.rounds, *map(round, (x.low, x.middle, x.high))) for x in lines] == [
        ("flapping", 1, 2_000, 2_000, 2_000),
        ("kill-leader", 2, 40, 65, 90),
    ]
    said = "\n".join(report.words(GOOD))
    assert "3 rounds, 3 faults, 3 elections; 30 of 30 records acknowledged" in said
    assert "0 lost, 0 doubled, 0 reordered, 0 other findings" in said
    bad = "\n".join(report.words(BAD))
    assert "round 1 (flapping): lost: t-0@5" in bad
    assert "to repeat: pegel chaos --seed 4 --only 1" in bad
    assert "1 lost" in bad


def test_all_violations_are_counted_and_some_of_each_kind_listed() -> None:
    found = [f"doubled: {n}" for n in range(150)] + [f"lost: {n}" for n in range(250)]
    outcome = _outcome(_round(0, "kill-leader", 40, *found))
    assert "250 lost, 150 doubled, 0 reordered, 0 other findings" in report.summary(outcome)
    for text in ("\n".join(report.words(outcome)), page.page(outcome)):
        assert "lost: 0" in text
        assert "lost: 245 more" in text
    (one,) = report.document(outcome)["rounds"]
    assert len(one["findings"]) == 202


def test_a_round_without_a_fault_says_so() -> None:
    nothing = Round(0, 100.0, findings=[Finding("not healthy", "a topic cannot be made")])
    assert [line.name for line in report.by_fault([nothing])] == ["no fault"]
    assert "round 0 (no fault): not healthy" in "\n".join(report.words(_outcome(nothing)))


def test_the_json_report_is_complete_and_plain() -> None:
    document = json.loads(json.dumps(report.document(BAD)))
    assert document["ok"] is False
    assert document["unavailable_ms"]["kill-leader"]["median"] == 40
    assert [r["name"] for r in document["rounds"]] == ["kill-leader", "flapping"]
    assert report.document(GOOD)["ok"] is True


def test_the_html_report_needs_no_other_files() -> None:
    text = page.page(BAD)
    assert "<script" not in text
    assert not re.search(r"(src|href)=", text)
    assert "b&#x27;&lt;v&gt;&#x27;" in text
    assert "needs &lt;root&gt;" in text
    assert text.count("<svg") == text.count("</svg>") == 1 + len(BAD.rounds)
    assert "Nothing lost" in page.page(GOOD)
    assert page.page(_outcome())


def test_options_are_validated() -> None:
    run = CliRunner().invoke
    for arguments, said in (
        (["--faults", "earthquake"], "there is no fault 'earthquake'"),
        (["--set", "nonsense"], "is not KEY=VALUE"),
        (["--replication", "5"], "--min-insync must not exceed --replication"),
        (["--min-insync", "4"], "--min-insync must not exceed --replication"),
    ):
        result = run(chaos, arguments)
        assert (result.exit_code, said in result.output) == (2, True), result.output
    listed = run(chaos, ["--list-faults"])
    assert listed.exit_code == 0
    assert all(name in listed.output for name in FAULTS)


@pytest.mark.parametrize(
    ("command", "option"),
    [(chaos, "--html"), (bench, "--html"), (bench, "--csv"), (bench, "--markdown")],
)
def test_an_unwritable_file_is_rejected_at_once(
    tmp_path: Path, command: click.Command, option: str
) -> None:
    row = [] if command is chaos else ["baseline"]
    result = CliRunner().invoke(command, [*row, option, str(tmp_path / "nowhere" / "x")])
    assert result.exit_code == 2
    assert "cannot be written: No such file" in " ".join(result.output.split())


def test_results_are_printed_if_their_file_becomes_unwritable(
    monkeypatch: pytest.MonkeyPatch, tmp_path: Path
) -> None:
    folder = tmp_path / "folder"
    folder.mkdir()

    def run(self: Campaign) -> None:
        self.outcome.rounds.append(_round(0, "kill-leader", 40))
        folder.rmdir()

    monkeypatch.setattr(Campaign, "run", run)
    result = CliRunner().invoke(chaos, ["--html", str(folder / "x.html")])
    assert (result.exit_code, type(result.exception)) == (1, SystemExit)
    assert "1 rounds, 1 faults" in result.output
    assert "x.html cannot be written" in result.output


@pytest.mark.parametrize(("findings", "code"), [((), 130), (("lost: x",), 1)])
def test_ctrl_c_does_not_count_as_success(
    monkeypatch: pytest.MonkeyPatch, findings: tuple[str, ...], code: int
) -> None:
    def run(self: Campaign) -> None:
        self.outcome.rounds.append(_round(0, "kill-leader", 40, *findings))
        raise KeyboardInterrupt

    monkeypatch.setattr(Campaign, "run", run)
    result = CliRunner().invoke(chaos, [])
    assert result.exit_code == code
    assert "interrupted after 1 rounds" in result.output
    assert "10 of 10 records acknowledged" in result.output


def test_topic_settings_rejected_by_the_cluster_are_not_violations(
    monkeypatch: pytest.MonkeyPatch,
) -> None:
    async def make(*_arguments: object) -> None:
        raise BrokerError("unknown topic config name: foo", ErrorCode.INVALID_CONFIG)

    monkeypatch.setattr(Campaign, "_make", make)
    cluster: Any = SimpleNamespace(bootstrap="nowhere:1")
    with pytest.raises(ClusterError, match="--topic-config: unknown topic config name: foo"):
        _campaign(topic_config={"foo": "bar"})._round(cluster, 0)


def test_an_abandoned_load_ends(monkeypatch: pytest.MonkeyPatch) -> None:
    """During its first request, which gets no response."""
    monkeypatch.setattr(load_module, "ABANDON_TIMEOUT", 120.0)  # only if it hangs
    with socket.create_server(("127.0.0.1", 0)) as server:
        load = Load(f"127.0.0.1:{server.getsockname()[1]}", "t", 1, "0")
        del load._threads[1:]
        load.start()
        server.accept()[0].close()
        load.abandon()
    assert not load._threads[0].is_alive()
    assert load.failed == ""
