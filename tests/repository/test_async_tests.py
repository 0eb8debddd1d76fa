"""An ``async def`` test runs on the event loop that it asks for, and never passes unawaited."""

import asyncio
import re
import subprocess
import sys

import pytest
import uvloop

from dev.support.steady_time import SteadyLoop, steady_time
from tests.repository.sources import ROOT

pytestmark = pytest.mark.ci

__all__ = ["steady_time"]

FAILING = """
import asyncio

async def test_that_fails_after_a_pause():
    await asyncio.sleep(0)
    raise ValueError("it was awaited")

def forgets_to_await(test):
    return lambda: test()

@forgets_to_await
async def test_that_nobody_awaits():
    pass
"""


async def test_the_default_loop_has_the_steady_clock_of_its_folder():
    assert isinstance(asyncio.get_running_loop(), SteadyLoop)


@pytest.mark.uvloop
async def test_the_marker_chooses_uvloop():
    assert isinstance(asyncio.get_running_loop(), uvloop.Loop)


@pytest.mark.parametrize("new_loop", [asyncio.SelectorEventLoop, uvloop.Loop])
async def test_a_parameter_chooses_the_loop(new_loop):
    assert type(asyncio.get_running_loop()) is new_loop


@pytest.mark.process
def test_a_test_that_raises_or_is_never_awaited_fails(tmp_path):
    (tmp_path / "test_failing.py").write_text(FAILING)
    command = [sys.executable, "-m", "pytest", "-q", "-p", "tests.conftest", str(tmp_path)]
    done = subprocess.run(command, cwd=ROOT, capture_output=True, text=True, check=False)
    assert "ValueError: it was awaited" in done.stdout
    assert re.search(r"^2 failed", done.stdout, re.MULTILINE), done.stdout
