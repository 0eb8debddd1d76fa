"""The runner of the nightly tier, with small parts in the place of the real ones."""

from __future__ import annotations

import os
import re
import shlex
from contextlib import suppress

import psutil
import pytest

from dev.nightly import runner
from dev.nightly.__main__ import main
from dev.nightly.runner import Part
from dev.support.skip_guard import VARIABLE
from dev.support.waiting import wait_until

pytestmark = pytest.mark.process


def part(name, script="true", minutes=5, **more):
    return Part(name, f"GREETING=hello /bin/sh -c {shlex.quote(script)}", minutes, **more)


@pytest.fixture
def run(tmp_path, monkeypatch, capsys):
    """Return the exit code, the table's results by part, and all output."""
    monkeypatch.chdir(tmp_path)
    monkeypatch.delenv(VARIABLE, raising=False)

    def run(*parts, arguments=(), **groups):
        code = main(arguments, groups or {"all": parts})
        output = capsys.readouterr().out
        rows = output.partition("  result\n")[2].partition("\n\n")[0]
        return code, dict(re.findall(r"^(\S+) +(?:\d+:\d\d:\d\d)? +(.*)", rows, re.M)), output

    return run


def _has_ended(pid_file):
    with suppress(psutil.NoSuchProcess):
        return psutil.Process(int(pid_file.read_text())).status() == psutil.STATUS_ZOMBIE
    return True


def test_the_run_goes_on_after_a_failure_and_keeps_each_output(run, tmp_path):
    code, results, output = run(
        part("bad", "echo out; echo error >&2; exit 3"), part("good", "echo $GREETING")
    )
    assert (code, results) == (
        1,
        {"bad": "FAILED: exit code 3; see .nightly/bad.log", "good": "passed"},
    )
    assert output.splitlines()[-1].startswith("1 passed, 1 FAILED in ")
    assert (tmp_path / ".nightly/bad.log").read_text() == "out\nerror\n"
    assert (tmp_path / ".nightly/good.log").read_text() == "hello\n"


def test_what_is_skipped_is_named_with_its_reason(run, tmp_path, monkeypatch):
    monkeypatch.setattr(os, "geteuid", lambda: 1000)
    needy = part("needy", "touch ran", needs=("sh", "root", "no-such-program"))
    tests = part("tests", "echo 'SKIPPED [2] test_a.py:1: there is no go here'", needs=("sh",))
    code, results, output = run(needy, tests)
    assert (code, results["needy"]) == (0, "skipped: needs root, no-such-program")
    assert "tests: SKIPPED [2] test_a.py:1: there is no go here" in output
    assert run(needy)[0] == 1, "nothing has run"
    monkeypatch.setenv(VARIABLE, "1")
    code, results, _ = run(needy, tests)
    assert (code, results["needy"]) == (1, "FAILED: needs root, no-such-program")
    assert not (tmp_path / "ran").exists()


def test_a_part_that_skips_itself_has_not_passed(run, monkeypatch):
    shy, counting = (
        part("shy", "echo 'skipped: it needs a history'"),
        part("n", "echo 0 skipped: a"),
    )
    code, results, _ = run(shy, counting)
    assert (code, results) == (0, {"shy": "skipped: it needs a history", "n": "passed"})
    monkeypatch.setenv(VARIABLE, "1")
    assert run(shy, counting)[:2] == (1, {"shy": "FAILED: it needs a history", "n": "passed"})


def test_parts_and_groups_can_be_chosen(run, tmp_path):
    groups = {"one": [part("a"), part("b")], "two": [part("c"), part("d")]}
    assert list(run(arguments=["two", "a"], **groups)[1]) == ["a", "c", "d"]
    assert list(run(arguments=["--without=two", "--without=a"], **groups)[1]) == ["b"]
    assert sorted(log.stem for log in tmp_path.glob(".nightly/*")) == ["a", "b", "c", "d"]
    for wrong in ["e"], ["--without=e"], ["a", "--without=one"]:
        with pytest.raises(SystemExit, match="2"):
            run(arguments=wrong, **groups)


def test_a_list_runs_nothing(run, tmp_path):
    code, _, output = run(part("a", needs=("no-such-program",)), part("b"), arguments=["--list"])
    assert (code, output.count("at most 5 minutes"), output.count("lacks no-such-")) == (0, 2, 1)
    assert not list(tmp_path.iterdir())


def test_a_part_that_hangs_is_stopped_even_if_it_ignores_ctrl_c(run, monkeypatch):
    monkeypatch.setattr(runner, "CLEANUP_SECONDS", 0.1)
    code, results, _ = run(part("hangs", "trap '' INT; sleep 900", minutes=0.005), part("next"))
    assert (code, results["next"]) == (1, "passed")
    assert results["hangs"].startswith("FAILED: stopped at its limit of 0.005 minutes")


def test_a_part_leaves_no_process_behind(run, tmp_path):
    assert run(part("forgets", "sleep 900 & echo $! > pid"))[0] == 0
    wait_until(lambda: _has_ended(tmp_path / "pid"), "the process has ended")


def test_an_interrupted_run_lets_its_part_clean_up_and_prints_the_table(run, tmp_path, monkeypatch):
    real_wait = runner.subprocess.Popen.wait

    def interrupted_wait(process, seconds=None):
        monkeypatch.setattr(runner.subprocess.Popen, "wait", real_wait)
        wait_until((tmp_path / "began").exists, "the part has begun")
        raise KeyboardInterrupt

    monkeypatch.setattr(runner.subprocess.Popen, "wait", interrupted_wait)
    script = "trap 'touch cleaned; exit' INT; touch began; for _ in $(seq 6000); do sleep 0.1; done"
    code, results, _ = run(part("a", script), part("b"))
    assert (code, results) == (130, {"a": "interrupted", "b": "not started"})
    assert (tmp_path / "cleaned").exists()


def test_what_a_generator_writes_is_put_back(run, tmp_path):
    (tmp_path / "folder").mkdir()
    for name in "page", "folder/old", "bystander":
        (tmp_path / name).write_text("before")
    script = "mkdir made; for f in page folder/old folder/new made/new bystander; do echo >$f; done"
    assert run(part("writes", f"{script}; false", restores=("page", "folder", "made")))[0] == 1
    found = {
        str(path.relative_to(tmp_path)): path.read_text()
        for path in tmp_path.rglob("*")
        if path.is_file() and path.suffix != ".log"
    }
    assert found == {"page": "before", "folder/old": "before", "bystander": "\n"}


def test_the_arguments_of_make_do_not_reach_a_part(run, monkeypatch):
    monkeypatch.setenv("ARGS", "a")
    monkeypatch.setenv("MAKEFLAGS", " -- ARGS=a")
    assert run(part("a", 'test -z "$ARGS$MAKEFLAGS"'))[0] == 0
