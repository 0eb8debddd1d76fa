"""A broker's channel to the active controller, with unfortunate timing."""

from __future__ import annotations

import asyncio
import random
from collections.abc import Sequence

import pytest

from pegel.protocol.errors import ErrorCode
from pegel.runtime import World
from pegel.runtime.clock import RealClock
from pegel_controller.rpc import messages as m
from pegel_controller.rpc.channel import ControllerChannel, ControllerUnavailableError
from pegel_controller.rpc.framing import (
    Kind,
    RpcClosedError,
    RpcConnection,
    decode_frame,
    encode_frame,
)


async def test_a_connection_lost_before_a_waiting_call_runs_is_awaited_again() -> None:
    """It was made and lost between the wake-up of a waiting call and its turn: no reason to give
    up."""
    world = World(RealClock(), None, None, None, random.Random(1))  # type: ignore[arg-type]
    channel = ControllerChannel(world, 1, {1: ("localhost", 1)}, lambda: "")
    request = m.MetadataFetchRequest(1, 0)
    call = asyncio.create_task(channel.call("metadata_fetch", request, 0.05))
    await asyncio.sleep(0)
    channel._connected.set()
    channel._connected.clear()
    with pytest.raises(ControllerUnavailableError):
        await call


async def test_a_call_in_a_closed_channel_times_out() -> None:
    """It must not use the old connection again and again, in a busy loop."""
    world = World(RealClock(), None, None, None, random.Random(1))  # type: ignore[arg-type]
    channel = ControllerChannel(world, 1, {1: ("localhost", 1)}, lambda: "")
    channel._connected.set()  # the state after a lost connection
    await channel.close()
    with pytest.raises(ControllerUnavailableError):
        await channel.call("metadata_fetch", m.MetadataFetchRequest(1, 0), 0.05)


class Wire(RpcConnection):
    """A connection whose other end is controlled by the test."""

    def __init__(self) -> None:
        super().__init__(None)  # type: ignore[arg-type]
        self.aborted = False
        self.asked: list[str] = []
        self.bodies: list[list[object]] = []

    def write(self, pieces: Sequence[object]) -> None:
        """Only the test reads it."""
        for piece in pieces:
            assert isinstance(piece, bytes)
            frame = decode_frame(memoryview(piece)[4:])
            self.asked.append(frame.method)
            self.bodies.append(frame.body)

    def abort(self) -> None:
        self.aborted = True

    def answer(self, number: int, method: str) -> None:
        frame = encode_frame(Kind.RESPONSE, number, method, ["done"])
        self.on_frame(memoryview(frame)[4:])

    def refuse_next(self, number: int, method: str, code: int) -> None:
        frame = encode_frame(Kind.ERROR, number, method, [code, "no", -1])
        self.on_frame(memoryview(frame)[4:])


async def test_an_abandoned_connection_stays_open_for_requests_that_must_not_be_repeated() -> None:
    """A slow controller may yet respond."""
    wire = Wire()
    poll = wire.call("metadata_fetch", [])
    create = wire.call("create_topics", [], once=True)
    wire.retire("looking for the active controller")
    with pytest.raises(RpcClosedError):
        await poll
    assert not create.done()
    assert not wire.aborted
    wire.answer(2, "create_topics")
    assert await create == ["done"]
    assert wire.aborted


async def test_an_abandoned_connection_without_such_requests_is_closed_at_once() -> None:
    wire = Wire()
    given_up = wire.call("create_topics", [], once=True)
    given_up.cancel()  # its timeout expired
    wire.retire("looking for the active controller")
    assert wire.aborted


CREATE = m.CreateTopicsRequest((m.CreatableTopic("t"),))


class Led:
    """A channel whose connections to the active controller are created by the test."""

    def __init__(self) -> None:
        world = World(RealClock(), None, None, None, random.Random(1))  # type: ignore[arg-type]
        self.channel = ControllerChannel(world, 1, {1: ("localhost", 1)}, lambda: "")

    def connect(self) -> Wire:
        wire = Wire()
        wire._owner = self.channel
        self.channel._connection = wire
        self.channel._connected.set()
        return wire


async def test_requests_rejected_by_a_controller_are_sent_to_the_next_one() -> None:
    led = Led()
    first = led.connect()
    call = asyncio.create_task(led.channel.call("create_topics", CREATE, 20.0))
    await asyncio.sleep(0)
    assert first.asked == ["create_topics"]
    first.refuse_next(1, "create_topics", ErrorCode.NOT_CONTROLLER)
    await asyncio.sleep(0)
    await asyncio.sleep(0)
    assert not call.done()
    second = led.connect()
    await asyncio.sleep(0)
    await asyncio.sleep(0)
    assert second.asked == ["create_topics"]
    frame = encode_frame(Kind.RESPONSE, 1, "create_topics", m.CreateTopicsResponse().to_wire())
    second.on_frame(memoryview(frame)[4:])
    assert await call == m.CreateTopicsResponse()


async def test_a_response_that_was_read_just_before_a_doubt_ends_it() -> None:
    """Otherwise the next heartbeat would wait for a new connection."""
    led = Led()
    wire = led.connect()
    call = asyncio.create_task(led.channel.call("create_topics", CREATE, 20.0))
    await asyncio.sleep(0)
    frame = encode_frame(Kind.RESPONSE, 1, "create_topics", m.CreateTopicsResponse().to_wire())
    wire.on_frame(memoryview(frame)[4:])
    led.channel.doubt()
    await call
    assert await led.channel.finds_leader(0.0)


async def test_a_change_is_retried_with_its_id() -> None:
    led = Led()
    wires = []
    call = asyncio.create_task(led.channel.call("create_topics", CREATE, 20.0))
    for _ in range(2):
        wires.append(led.connect())
        for _ in range(5):
            await asyncio.sleep(0)
        wires[-1].on_disconnected(None)
    assert [len(wire.asked) for wire in wires] == [1, 1]
    ids = {m.CreateTopicsRequest.from_wire(wire.bodies[0]).request_id for wire in wires}
    assert len(ids) == 1
    assert b"" not in ids
    call.cancel()
