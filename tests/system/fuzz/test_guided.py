"""Inputs found by coverage-guided runs are repeated; and how such a run reports a failure."""

from __future__ import annotations

import asyncio
import logging
import random
import tempfile
from pathlib import Path

import pytest

from dev.fuzz import guided
from dev.fuzz.campaign import FuzzError
from dev.fuzz.inputs import Player
from pegel_broker.network import requests

pytestmark = pytest.mark.ci


def _play(target: str, inputs: list[bytes], inputs_of_a_life: int = 1_000) -> int:
    async def main() -> int:
        player = Player(target, inputs_of_a_life)
        try:
            await player.start()
            for data in inputs:
                await player.play(data)
            await player.target.check()
            await player.target.stop()
        finally:
            player.close()
        return player.played

    return asyncio.run(main())


@pytest.mark.parametrize("target", guided.TARGETS)
def test_known_inputs_do_no_harm(target: str) -> None:
    inputs = list(guided.kept(target))
    assert len(inputs) >= 20
    assert _play(target, inputs) == len(inputs)


@pytest.mark.parametrize("target", guided.TARGETS)
async def test_examples_reach_the_target_and_it_is_replaced(target: str) -> None:
    player = Player(target, 20)
    try:
        await player.start()
        examples = list(player.examples(random.Random(0)))
        first = player.target
        for data in random.Random(1).sample(examples, 30):
            await player.play(data)
        assert player.target is not first
        await player.target.stop()
    finally:
        player.close()


@pytest.mark.interpreted
def test_an_error_hidden_by_the_target_is_detected(monkeypatch: pytest.MonkeyPatch) -> None:
    hostile = b"\0\x12\0\0\0\0\0\1\xff\xff"
    honest = requests.read_request_header

    def handle(frame):
        if frame == hostile:
            raise ZeroDivisionError
        return honest(frame)

    monkeypatch.setattr(requests, "read_request_header", handle)
    with pytest.raises(FuzzError, match="ZeroDivisionError"):
        _play("broker", [hostile])
    assert logging.getLogger("pegel").propagate


@pytest.mark.interpreted
def test_a_failed_input_is_kept_and_can_be_repeated_with_one_command(
    tmp_path: Path, monkeypatch: pytest.MonkeyPatch
) -> None:
    found, kept = tmp_path / "found", tmp_path / "kept"
    found.mkdir()
    kept.mkdir()
    monkeypatch.setattr(tempfile, "mkdtemp", lambda prefix: str(kept))
    assert guided._kept_failure("broker", found) == ""
    (found / "failed-crash-1").write_bytes(b"\0\x12\0\0\0\0\0\1\xff\xff")
    told = guided._kept_failure("broker", found)
    file = kept / "failed-crash-1"
    assert told.endswith(f"python -m dev.fuzz.guided broker --play {file}")
    assert guided.play("broker", [file]) == ""

    honest = requests.read_request_header

    def broken(frame):
        if frame == file.read_bytes():
            raise ZeroDivisionError
        return honest(frame)

    monkeypatch.setattr(requests, "read_request_header", broken)
    assert "ZeroDivisionError" in guided.play("broker", [file])
