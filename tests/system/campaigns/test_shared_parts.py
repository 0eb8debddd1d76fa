"""The runner and the writer, on which the campaigns' verdicts rest."""

from __future__ import annotations

import itertools
import tempfile
import threading
from random import Random
from unittest.mock import AsyncMock, MagicMock, Mock

import pytest

import pegel
from dev.campaigns.addons.locks import __main__ as shared_state
from dev.campaigns.exactly_once.expected import copied, counted, joined
from dev.campaigns.runner import Fault, conduct, disturb, until
from dev.support import background
from dev.support.background import in_background
from dev.support.linearizability import NEVER, Operation
from dev.support.losses import by_partition, read_committed
from dev.support.writer import Record, Writer
from pegel.testing import ClusterError

pytestmark = pytest.mark.ci


def test_the_expected_output_of_each_application():
    lines = [(b"x", b"a b"), (b"y", b"a"), (b"x", b"a")]
    assert copied(lines) == {b"x": [b"a", b"b", b"a"], b"y": [b"a"]}
    assert counted(lines) == {b"a": [b"1", b"2", b"3"], b"b": [b"1"]}
    assert joined(2) == {b"0": [b"0+0"], b"1": [b"1+1"]}


@pytest.mark.process
def test_the_writer_needs_committed_records_and_forbids_aborted_ones(kafka):
    kafka.topic("numbers")
    portions = ([Record("numbers", 0, b"%d" % n)] for n in itertools.count())
    aborts = itertools.cycle([False, True]).__next__
    writer = Writer(portions, pause=0, aborts=aborts, transactional_id="writer")
    with pegel.Client(**kafka.pegel()) as client:
        with writer.writing(**kafka.pegel()):
            until(lambda: writer.count("numbers") >= 3, "three commits", pause=0.005)

        def read():
            return by_partition(read_committed(client, "numbers"))

        until(lambda: not writer.losses("numbers", read()), "the last commit is visible")
        first, *others = read()[0]
    assert (first, others[0]) == (b"0", b"2")
    assert writer.losses("numbers", {0: others})
    assert not writer.losses("numbers", {0: others}, is_compacted=True)
    for wrong in ([first, b"1", *others], [first, first, *others], [*others, first]):
        assert writer.losses("numbers", {0: wrong}, is_compacted=True)


def test_a_writer_whose_transactions_all_fail_does_not_pass(monkeypatch):
    producer = Mock(side_effect=pegel.PegelError("refused"))
    monkeypatch.setattr(pegel.AsyncClient, "producer", producer)
    writer = Writer(iter([]), pause=0.001, aborts=lambda: False, goes_on=True)
    with (
        pytest.raises(ClusterError, match=r"no record was acknowledged.*refused"),
        writer.writing("127.0.0.1:1"),
    ):
        until(lambda: producer.call_count > 1, "the writer has tried again", pause=0.001)


@pytest.mark.parametrize(
    ("returned", "tokens", "findings"),
    [
        (1.0, [1], []),
        (NEVER, [1], ["no write was acknowledged"]),
        (1.0, [], ["no program has acquired the lock"]),
    ],
)
def test_shared_state_passes_only_if_it_was_used(monkeypatch, tmp_path, returned, tokens, findings):
    write = Operation("a", "key", b"1", None, returned=returned)
    programs = Mock(history=[write], tokens=tokens, mistakes=[])
    monkeypatch.setattr(shared_state, "LocalCluster", MagicMock())
    monkeypatch.setattr(shared_state, "play", AsyncMock(return_value=(programs, None)))
    assert shared_state.campaign(Mock(hosts=False), tmp_path) == findings


@pytest.mark.parametrize("overlap", [False, True])
def test_there_is_at_least_one_fault_and_each_one_ends(overlap):
    rng, events = Random(0), []
    fault = Fault("pause", events.append, lambda victim: events.append(-victim), lambda: 0.001)
    counts = disturb([fault], lambda: rng.randint(1, 3), 0.02, rng, calm=0, overlap=overlap)
    assert len(events) == 2 * counts["pause"] > 0
    for victim in (1, 2, 3):
        own = [event for event in events if abs(event) == victim]
        assert own == [victim, -victim] * (len(own) // 2)
    assert overlap or events[1::2] == [-victim for victim in events[::2]]


def test_an_error_in_the_background_is_raised():
    with pytest.raises(ClusterError, match="ZeroDivisionError"), in_background(lambda _: 1 / 0):
        pass


def test_work_in_the_background_that_hangs_fails_and_shows_where(monkeypatch, capfd):
    began, released = threading.Event(), threading.Event()

    def deaf_work(_stopped):
        began.set()
        released.wait()

    monkeypatch.setattr(background, "TIMEOUT", 0)
    with pytest.raises(ClusterError), in_background(deaf_work):
        began.wait()
    released.set()
    assert "deaf_work" in capfd.readouterr().err


def test_only_a_failed_campaign_keeps_its_logs(monkeypatch, tmp_path, capsys):
    def failing(folder):
        (folder / "worker.log").touch()
        raise ClusterError("the worker has exited")

    monkeypatch.setattr(tempfile, "tempdir", str(tmp_path))
    assert (conduct(lambda _: []), conduct(lambda _: ["lost"]), conduct(failing)) == (0, 1, 1)
    (kept,) = tmp_path.iterdir()
    said = capsys.readouterr().out
    assert "WRONG: the worker has exited" in said
    assert f"the logs are in {kept}" in said
