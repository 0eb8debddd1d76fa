import random

import msgpack
import pytest

from pegel_controller.raft.errors import RaftError
from pegel_controller.raft.log_view import Entry, EntryKind
from pegel_controller.raft.messages import (
    AppendRequest,
    AppendResponse,
    Message,
    SnapshotChunk,
    SnapshotResponse,
    TimeoutNow,
    VoteRequest,
    VoteResponse,
    decode,
    encode,
)

MESSAGES: list[Message] = [
    VoteRequest(3, 9, 2, True, False),
    VoteResponse(3, False, True),
    AppendRequest(3, 4, 2, 4, 7, (Entry(5, 3, EntryKind.NO_OP, b""),)),
    AppendResponse(3, False, 2, 1, 7),
    SnapshotChunk(3, 9, 2, 100, b"\x00\xff", True),
    SnapshotResponse(3, 9, 102, True),
    TimeoutNow(3),
]
DIRECTORY = b"d" * 16


@pytest.mark.parametrize(
    ("message", "old_fields"),
    [
        (VoteRequest(3, 9, 2, True, False, DIRECTORY), [0, 3, 9, 2, True, False]),
        (VoteResponse(3, False, True, DIRECTORY, True), [1, 3, False, True]),
        (AppendRequest(3, 4, 2, 4, 7, (), DIRECTORY, 4), [2, 3, 4, 2, 4, 7, []]),
        (AppendResponse(3, False, 2, 1, 7, DIRECTORY), [3, 3, False, 2, 1, 7]),
        (SnapshotResponse(3, 9, 102, True, DIRECTORY), [5, 3, 9, 102, True]),
    ],
    ids=lambda value: type(value).__name__,
)
def test_messages_of_a_release_without_directory_ids_are_decoded(
    message: Message, old_fields: list[object]
) -> None:
    assert decode(encode(message)) == message
    assert msgpack.unpackb(encode(message))[: len(old_fields)] == old_fields
    older = decode(msgpack.packb(old_fields))
    assert type(older) is type(message)
    assert getattr(older, "directory", b"") == b""


@pytest.mark.parametrize("message", MESSAGES, ids=lambda m: type(m).__name__)
def test_messages_and_unknown_trailing_fields(message: Message) -> None:
    assert decode(encode(message)) == message
    assert decode(msgpack.packb([*msgpack.unpackb(encode(message)), "newer"])) == message


@pytest.mark.parametrize("message", MESSAGES, ids=lambda m: type(m).__name__)
def test_truncated_and_corrupt_messages_raise_a_single_error_type(message: Message) -> None:
    payload = encode(message)
    for size in range(len(payload)):
        with pytest.raises(RaftError):
            decode(payload[:size])
    source = random.Random(7)
    for _ in range(500):
        damaged = bytearray(payload)
        damaged[source.randrange(len(damaged))] = source.randrange(256)
        try:
            decode(bytes(damaged))
        except RaftError:
            continue


@pytest.mark.parametrize(
    "raw",
    [
        *([], [99], [-1, 1], [True, 1], [0, 1], [6, -1], [6, True], [6, "x"], {"a": 1}, 5),
        [2, 3, 4, 2, 4, 7, [[6, 3, 0, b""]]],
        [2, 3, 4, 2, 4, 7, [[5, 9, 0, b""]]],
        [2, 3, 4, 2, 4, 7, [[5, 3, 8, b""]]],
    ],
)
def test_malformed_messages_are_rejected(raw: object) -> None:
    with pytest.raises(RaftError):
        decode(msgpack.packb(raw))
