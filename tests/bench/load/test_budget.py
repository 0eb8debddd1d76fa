"""The bytes that a load may write, and how a load keeps to them."""

from dataclasses import replace
from unittest.mock import AsyncMock

import pytest

from pegel.admin.types import BrokerDescription, LogDir
from pegel.errors import PegelError, RequestTimeoutError
from pegel_bench.load.budget import Allowance, fitted
from pegel_bench.load.spec import EndToEndLoad, ProduceLoad
from pegel_bench.run import bench as module
from pegel_bench.run.bench import Bench, Watcher
from pegel_bench.run.disk_space import BLIND_BUDGET, DiskSpace, _ask_brokers
from pegel_bench.run.fleet import Interrupt
from pegel_bench.systems.targets import Target

MB = 1_000_000
SPEC = ProduceLoad(bootstrap="", topic="", record_bytes=1000)


def test_half_of_the_free_space_stays_free_even_if_all_replicas_share_a_disk():
    space = DiskSpace(iter([1200, 1200, 750, 500, None]).__next__, None)
    assert [space.now(3) for _ in range(4)] == [100, 50, 0, 0]
    assert DiskSpace(lambda: 1200, 10).now(3) == 10
    assert DiskSpace(lambda: 1200, 5000).now(3) == 200


def test_a_cluster_that_hides_its_free_space_has_a_budget_too():
    assert DiskSpace(lambda: None, None).now(3) == BLIND_BUDGET
    assert DiskSpace(lambda: None, 10).now(3) == 10


def test_a_load_waits_until_deleted_topics_have_left_the_disks(monkeypatch):
    free = iter([120 * MB, 60 * MB, 61 * MB, 120 * MB])
    monkeypatch.setattr(module, "free_bytes", lambda _: next(free))
    monkeypatch.setattr(module, "settle", lambda *_: None)
    target, said = Target("target", "", ""), []
    bench = Bench([target], Watcher(said.append, print), Interrupt(), {})
    assert bench.fit(target, SPEC) == fitted(SPEC, 10 * MB)
    assert said == ["target: waiting for deleted topics to leave the disks"]


def test_an_open_loop_is_shortened_and_keeps_its_rate():
    spec = replace(SPEC, rate=100.0, warm_up=60.0, seconds=60.0)
    short = fitted(spec, MB)
    assert 900 < short.rate * (short.warm_up + short.seconds) < 1000
    assert short.rate == spec.rate
    assert short.seconds > short.warm_up
    assert fitted(spec, 100 * MB) == spec


@pytest.mark.parametrize("size", ["records", "max_bytes", "batch_records"])
def test_a_load_of_a_fixed_size_is_refused(size):
    with pytest.raises(PegelError, match=r"its budget is 1\.0 MB: .*--budget"):
        fitted(replace(EndToEndLoad.like(SPEC), **{size: MB}), MB)


def test_the_warm_up_cannot_spend_the_budget_of_the_measurement():
    allowance = Allowance(replace(SPEC, allowed_records=100))
    assert sum(allowance.take(10) for _ in range(20)) == 2
    allowance.end_warm_up()
    assert not allowance.notes
    assert sum(allowance.take(10) for _ in range(20)) == 8
    assert allowance.notes


def test_space_that_others_have_taken_is_waited_for_only_once(monkeypatch):
    free = iter([100 * MB])
    monkeypatch.setattr(module, "free_bytes", lambda _: next(free, 60 * MB))
    monkeypatch.setattr(module, "settle", lambda *_: None)
    target, said = Target("target", "", ""), []
    bench = Bench([target], Watcher(said.append, print), Interrupt(), {}, replication=1)
    assert bench.fit(target, SPEC) == bench.fit(target, SPEC) == fitted(SPEC, 10 * MB)
    assert len(said) == 1


def test_a_load_is_ended_when_others_fill_the_disk(monkeypatch):
    free = iter([100 * MB, 100 * MB, 30 * MB])
    monkeypatch.setattr(module, "free_bytes", lambda _: next(free))
    monkeypatch.setattr(module, "_SPACE_CHECK_SECONDS", -1)
    monkeypatch.setattr(module, "run_workers", lambda *given, **_: given[-1]("measure", []))
    target = Target("target", "", "")
    bench = Bench([target], Watcher(print, print), Interrupt(), {})
    with pytest.raises(PegelError, match=r"from 100 MB to 30\.0 MB"):
        bench.load(target, SPEC, "")


async def test_a_broker_that_hangs_does_not_turn_the_budget_off():
    folder, silence = LogDir(1, "", None, 1000, 550, ()), RequestTimeoutError("no response")
    client = AsyncMock()
    brokers = [BrokerDescription(node, "", 0, None, False) for node in (1, 2)]
    client.admin.describe_cluster.return_value.brokers = brokers
    client.admin.describe_log_dirs.side_effect = [silence, [folder], silence, silence]
    assert await _ask_brokers(client, 1) == 500
    with pytest.raises(PegelError, match="no broker has reported its free disk space"):
        await _ask_brokers(client, 1)
