"""However ``pegel consume --group`` ends, the group's next run gets the records that are left."""

from __future__ import annotations

import json
import signal
import subprocess
import sys

import pytest

import pegel
from dev.support.losses import offsets_if_any
from dev.support.waiting import wait_until

pytestmark = pytest.mark.process
CONSUME = ("consume", "t", "--group", "g", "--from-beginning")


def _start(kafka, *arguments):
    command = [sys.executable, "-m", "pegel", *arguments, "-b", kafka.bootstrap]
    return subprocess.Popen(command, stdout=subprocess.PIPE, stderr=subprocess.PIPE, text=True)


def _run(kafka, *arguments):
    with _start(kafka, *arguments) as process:
        return process.communicate()[0], process.returncode


@pytest.mark.parametrize("number", [signal.SIGTERM, signal.SIGINT])
def test_a_signal_commits_and_leaves_the_group(kafka, number):
    kafka.topic("t", partitions=1).write(b"first")
    with _start(kafka, *CONSUME) as first:
        assert first.stdout.readline() == "first\n"
        first.send_signal(number)
        assert (first.communicate(), first.returncode) == (("", ""), 0)
    kafka.write("t", b"second")
    assert _run(kafka, *CONSUME, "--exit-at-end") == ("second\n", 0)


@pytest.mark.ci
def test_a_run_that_gets_no_partition_while_records_wait_fails(kafka):
    kafka.topic("t", partitions=1).write(b"first")
    with (
        pegel.Client(kafka.bootstrap) as client,
        client.consumer("t", group="g", offset_reset="latest") as other,
    ):
        other.wait_for_assignment(60)
        wait_until(lambda: offsets_if_any(client, "g"), "the member has committed its start")
        assert _run(kafka, *CONSUME, "--exit-at-end") == ("", 0)
        kafka.write("t", b"second")
        assert _run(kafka, *CONSUME, "--exit-at-end") == ("", 1)


@pytest.mark.parametrize(
    "size",
    [1, pytest.param(200, marks=pytest.mark.ci)],
    ids=["fits into the pipe", "fills the pipe"],
)
@pytest.mark.ci
def test_records_in_a_pipe_that_is_closed_are_read_again(kafka, size):
    kafka.topic("t", partitions=1).write(*[b"x" * size] * 1000)
    with _start(kafka, *CONSUME) as first:
        first.stdout.readline()
        first.stdout.close()
        assert "--max-records" in first.stderr.read()
    assert _run(kafka, *CONSUME, "--exit-at-end")[0].count("\n") == 1000


def test_a_group_that_failed_at_its_first_record_has_an_unknown_lag(kafka):
    kafka.topic("t", partitions=1).write(b"first")
    with pegel.Client(kafka.bootstrap) as client:
        next(client.consumer("t", group="g", offset_reset="earliest"))
    assert json.loads(_run(kafka, "groups", "describe", "g", "--json")[0])["lag"] is None
