"""Some thousand hostile frames to each listener and to our client, and frames that once caused
failures."""

from __future__ import annotations

import asyncio
import mmap
import os
import random
import struct
import threading
import uuid
from pathlib import Path

import pytest

from dev.fuzz import frames, limits
from dev.fuzz import lives as processes
from dev.fuzz.__main__ import frames_of
from dev.fuzz.campaign import FuzzError, run_life, shrink
from dev.fuzz.lives import Turn, again, life, lives
from dev.fuzz.targets import TARGETS, BrokerTarget, ControllerTarget, HttpTarget
from dev.support.tiers import marked
from pegel.protocol.api_keys import ApiKey
from pegel.protocol.framing import FrameProtocol
from pegel_broker.handlers.registry import advertised
from pegel_broker.network import requests

FRAMES = 1_500
CORPUS = [
    line.partition("#")[0].split()
    for line in (Path(__file__).parent / "corpus.txt").read_text().splitlines()
    if line and not line.startswith("#")
]


@pytest.mark.parametrize("target", marked(sorted(TARGETS), pytest.mark.ci, except_for=["broker"]))
@pytest.mark.parametrize("seed", [0, pytest.param(1, marks=pytest.mark.nightly)])
def test_hostile_frames_do_no_harm(target: str, seed: int) -> None:
    try:
        figures = run_life(target, seed, FRAMES)
    except FuzzError as error:
        raise AssertionError(f"{error}; repeat with: {again(target, seed)}") from error
    assert figures.frames == FRAMES
    assert figures.closed > FRAMES / 20, "most of it is refused"


def test_the_fuzzer_starts_from_requests_in_every_version_also_the_old_ones() -> None:
    valid = frames.kafka_requests(random.Random(0), uuid.UUID(int=1))
    assert {struct.unpack_from(">hh", frame) for frame in valid} >= {
        (key, version)
        for key, api in advertised().items()
        for version in range(api.min_version, api.max_version + 1)
    } | {(ApiKey.OFFSET_COMMIT, 1)}


async def test_known_harmful_frames_do_no_harm() -> None:
    kinds: dict[str, type[BrokerTarget | ControllerTarget | HttpTarget]] = {
        "broker": BrokerTarget,
        "controller": ControllerTarget,
        "http": HttpTarget,
    }

    for name, kind in kinds.items():
        target = kind()
        await target.start(random.Random(0))
        unhandled: list[object] = []
        asyncio.get_running_loop().set_exception_handler(
            lambda _loop, context, seen=unhandled: seen.append(context)
        )
        for at, greeting, data in CORPUS:
            if at != name:
                continue
            await target.connect()
            if isinstance(target, ControllerTarget):
                target.hang_up()
                assert target.node.addresses.controller is not None
                target.transport = target.network.connect_to(target.node.addresses.controller[1])
                if greeting != "-":
                    target.feed(frames.hello(greeting, 1))
            target.feed(bytes.fromhex(data))
            await asyncio.sleep(0)
            await target.check()
        await target.stop()
        assert not unhandled


@pytest.mark.interpreted
@pytest.mark.nightly
def test_a_broken_handler_is_detected(monkeypatch: pytest.MonkeyPatch) -> None:
    def handle(frame):
        if len(frame) > 40 and frame[30] == 0:
            raise ZeroDivisionError
        return honest(frame)

    honest = requests.read_request_header
    monkeypatch.setattr(requests, "read_request_header", handle)
    for seed in range(20):
        with pytest.raises(FuzzError, match="ZeroDivisionError") as failed:
            run_life("broker", seed, 300)
        # The error is noticed at the frame that caused it.
        assert failed.value.frame is not None
        fewest = shrink("broker", seed, failed.value)
        assert fewest.stop == failed.value.frame + 1
        if len(fewest) <= 4:  # unless that frame depends on earlier ones
            break
    else:
        pytest.fail("a few frames are never enough to repeat the error")
    lived = life(Turn("broker", seed, fewest))
    assert lived.figures is None
    assert "ZeroDivisionError" in lived.failure
    command = lived.failure.splitlines()[-1].split("repeat: ")[1]
    assert command == again("broker", seed, fewest)
    assert frames_of(command.split("--frames ")[1]) == fewest


@pytest.mark.nightly
def test_unlimited_memory_use_is_detected(monkeypatch: pytest.MonkeyPatch) -> None:
    def buffer_updated(self: FrameProtocol, size: int) -> None:
        self.hoard = bytes(20 << 20)  # type: ignore[attr-defined]
        honest(self, size)

    honest = FrameProtocol.buffer_updated
    monkeypatch.setattr(FrameProtocol, "buffer_updated", buffer_updated)
    with pytest.raises(FuzzError, match="took"):
        run_life("client", 0, 600)


@pytest.mark.interpreted
@pytest.mark.nightly
@pytest.mark.parametrize("where", ["at once", pytest.param("in a task", marks=pytest.mark.long)])
def test_a_frame_that_hangs_is_interrupted_and_can_be_repeated_with_one_command(
    monkeypatch: pytest.MonkeyPatch, where: str
) -> None:
    async def hang() -> None:
        while True:
            try:
                sum(range(1_000))
            except Exception:  # like code that must survive any input
                continue

    def handle(frame):
        if len(frame) > 40 and frame[30] == 0:
            if where == "in a task":
                tasks.append(asyncio.get_running_loop().create_task(hang()))
            else:
                hang().send(None)
        return honest(frame)

    tasks = []
    honest = requests.read_request_header
    monkeypatch.setattr(requests, "read_request_header", handle)
    monkeypatch.setattr(limits, "FRAME_CPU_SECONDS_MAX", 0.25)
    lived = life(Turn("broker", 0))
    assert lived.figures is None
    told, enough, repeat = lived.failure.splitlines()
    assert "hung: frame " in told
    assert int(enough.split()[0]) <= 16
    last = int(told.split("hung: frame ")[1].split()[0])
    assert repeat.endswith(f"-{last}")


@pytest.mark.interpreted
@pytest.mark.nightly
def test_memory_kept_over_a_life_is_detected(monkeypatch: pytest.MonkeyPatch) -> None:
    """Too little for each frame to exceed the limit of a single one."""

    def handle(frame):
        # From the system: the process may still have hundreds of megabytes that other tests freed.
        kept.append(mmap.mmap(-1, 200_000))
        kept[-1].write(bytes(200_000))
        return honest(frame)

    kept: list[mmap.mmap] = []
    honest = requests.read_request_header
    monkeypatch.setattr(requests, "read_request_header", handle)
    with pytest.raises(FuzzError, match="grew by"):
        run_life("broker", 0, 1_000)


@pytest.mark.process
def test_a_life_that_crashes_or_hangs_its_process_can_be_repeated_with_one_command(
    monkeypatch: pytest.MonkeyPatch,
) -> None:
    def live(turn: Turn) -> None:
        if turn.seed:
            os._exit(7)
        threading.Event().wait()

    monkeypatch.setattr(processes, "life", live)
    (died,) = lives(iter([Turn("http", 1)]), 2)
    assert died.failure.startswith("its process ended with 7")
    monkeypatch.setattr(processes, "LIFE_SECONDS_MAX", 0.0)
    (hung,) = lives(iter([Turn("http", 0)]), 2)
    assert hung.failure.startswith("hung: no end within 0 s")
    assert all(again("http", lived.turn.seed) in lived.failure for lived in (died, hung))
