"""``pegel bench profile``: the stacks that a node samples, and the reports made from them."""

from __future__ import annotations

import signal
import sys
import xml.etree.ElementTree as ElementTree
from collections.abc import Iterator
from pathlib import Path

import pytest
from rich.console import Console

from pegel_bench.load.spec import ProduceLoad
from pegel_bench.probes.profiles import LOOP, OTHER, Profile, part_of
from pegel_bench.probes.sampled import Sampler
from pegel_bench.report.flames import flames
from pegel_bench.report.profile import write_flames, write_table
from pegel_bench.workloads.bare import bare
from pegel_bench.workloads.profile import profile, read_stacks


@pytest.fixture
def ignored_timer() -> Iterator[None]:
    """``tell`` starts a timer, whose signal would end this process without a handler."""
    handler = signal.signal(signal.SIGPROF, signal.SIG_IGN)
    yield
    signal.setitimer(signal.ITIMER_PROF, 0)
    signal.signal(signal.SIGPROF, handler)


@pytest.mark.usefixtures("ignored_timer")
def test_a_node_samples_its_stacks_and_restarts_on_request(tmp_path: Path) -> None:
    path = tmp_path / "stacks"
    spent, own = iter(range(100)), iter(range(100))
    sampler = Sampler(path, lambda: next(spent), lambda: next(own))

    def work() -> None:
        sampler.note(0, sys._getframe())

    for _ in range(3):
        work()
    sampler.note(0, sys._getframe())
    sampler.tell(0, None)
    assert read_stacks(path) == {("workloads/test_profile.py:work",): 3, (): 1}
    sampler.tell(0, None)
    assert not read_stacks(path)


@pytest.mark.usefixtures("ignored_timer")
def test_samples_are_attributed_to_the_thread_that_worked(tmp_path: Path) -> None:
    spent = iter(range(13))
    own = (0.25 * second for second in range(13))  # a quarter of them belong to the event loop
    sampler = Sampler(tmp_path / "stacks", lambda: next(spent), lambda: next(own))
    for _ in range(12):
        sampler.note(0, sys._getframe())
    sampler.tell(0, None)
    assert read_stacks(tmp_path / "stacks")["threads",] == 9


def test_time_belongs_to_the_innermost_component() -> None:
    assert part_of(()) == LOOP
    assert part_of(("raft/runner.py:_pump",)) == OTHER
    assert part_of(("network/connection.py:_handle", "log/tail.py:append")) == "the log"
    assert part_of(("log/tail.py:append", "<string>:f")) == "the log"
    assert part_of(("network/connection.py:write", "protocol/framing.py:write")) == "sending"


def test_the_width_of_a_frame_is_its_time() -> None:
    drawn = ElementTree.fromstring(flames({("a", "<b>"): 30.0, ("a",): 10.0, ("c",): 40.0}, "µs"))
    widths = {
        rect[0].text: float(rect.attrib["width"])
        for rect in drawn.iter("{http://www.w3.org/2000/svg}rect")
    }
    assert widths == {"a: 40.0 µs": 599.5, "<b>: 30.0 µs": 449.5, "c: 40.0 µs": 599.5}


def test_modes_and_roles_are_side_by_side(tmp_path: Path) -> None:
    found = [
        Profile("1", "leader", {("log/tail.py:append",): 20.0, (): 5.0}),
        Profile("1", "followers", {("log/tail.py:append",): 1.0}),
    ]
    console = Console(width=100, record=True)
    write_table(found, console)
    words = [line.split() for line in console.export_text().splitlines()]
    assert ["the", "log", "20", "1"] in words
    assert ["all", "25", "1"] in words
    write_flames(found, str(tmp_path / "flames.svg"))
    assert "acks=1, followers: 1.0 µs" in (tmp_path / "flames.svg").read_text()


@pytest.mark.nightly
def test_a_cluster_reports_its_work_for_a_record() -> None:
    said: list[str] = []
    load = ProduceLoad(bootstrap="", topic="", seconds=1.0, in_flight=1)
    found = profile(("1", "all"), load, said.append)
    assert [(one.acks, one.role) for one in found] == [
        (acks, role) for acks in ("1", "all") for role in ("leader", "followers")
    ]
    assert all(one.parts()["the log"] > 0 for one in found if one.role == "leader")
    assert all(one.least > 0 for one in found)


def test_thread_time_is_not_attributed_to_a_stack(tmp_path: Path) -> None:
    (tmp_path / "stacks").write_text("main;a 3\nmain;b 1\nthreads 2\n")
    stacks = read_stacks(tmp_path / "stacks")
    assert stacks == {("a",): 3, ("b",): 1, ("threads",): 2}
    assert part_of(("threads",)) == "threads: files"


@pytest.mark.process
def test_the_baseline_copies_bytes_to_every_replica(tmp_path: Path) -> None:
    leader, followers = bare(100_000, str(tmp_path), 20)
    assert leader > 0
    assert followers > 0
    assert not list(tmp_path.iterdir())
