"""What a load generator understands of its parent's lines."""

from __future__ import annotations

import os
import sys

import pytest

from pegel_bench.load.control import Control


@pytest.fixture
def parent(monkeypatch):
    """Writes lines to a worker's standard input."""
    reading, writing = os.pipe()
    with os.fdopen(reading) as stdin, os.fdopen(writing, "wb", buffering=0) as pipe:
        monkeypatch.setattr(sys, "stdin", stdin)
        yield pipe


def test_a_stop_that_arrives_together_with_go_ends_the_load(parent):
    control = Control()
    parent.write(b"go\nstop\n")
    control.wait_for_go()
    assert not control.stopped
    assert control.poll()


def test_the_load_goes_on_until_stop_arrives(parent):
    control = Control()
    parent.write(b"go\n")
    control.wait_for_go()
    assert not control.poll()
    parent.write(b"stop\n")
    assert control.poll()
