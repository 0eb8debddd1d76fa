"""A pod's preStop hook waits while that may help, and never longer than it is told to."""

import asyncio

import pytest

from pegel_deploy import before_stop
from pegel_tools.health.collecting.examination import Examination
from pegel_tools.health.judging.sparing import Sparing

SPARE = [Sparing(1, False, "another is needed"), Sparing(2, True)]
NEEDED = [Sparing(1, True), Sparing(2, False, "writes would stop")]


@pytest.mark.parametrize(
    ("answers", "why"),
    [
        ([SPARE], ""),
        ([NEEDED, None, NEEDED, SPARE], ""),
        ([[Sparing(1, False, "node 2 has never registered")]], ""),
        ([[Sparing(2, True, "without a third voter, the controllers pause")]], ""),
        ([[Sparing(2, False, "all are needed", "add one")]], "all are needed; add one"),
    ],
)
async def test_the_hook_ends_when_waiting_does_not_help(answers, why, monkeypatch):
    monkeypatch.setattr(before_stop, "_PAUSE", 0)
    left = list(answers)

    async def examine():
        return Examination([], spare=left.pop(0))

    assert await before_stop.wait_until_spared(2, examine, 600) == why
    assert not left


@pytest.mark.parametrize(("spare", "why"), [(NEEDED, "writes would stop"), (None, "unknown")])
async def test_the_hook_gives_up(spare, why):
    async def examine():
        return Examination([], spare=spare)

    assert why in await before_stop.wait_until_spared(2, examine, 0.01)


async def test_a_check_that_hangs_does_not_use_up_the_grace_period():
    assert "did not end" in await before_stop.wait_until_spared(2, asyncio.Event().wait, 0.01)
