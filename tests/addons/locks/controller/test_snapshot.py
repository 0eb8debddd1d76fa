"""Snapshots are encoded a little at a time, with the bytes that msgpack would write at once."""

from __future__ import annotations

from random import Random

import msgpack
import pytest

from pegel_addons.locks.controller.extension import LOCKS_EXTENSION
from pegel_addons.locks.controller.shared_state import SharedState, StateSession
from pegel_controller.metadata import MetadataImage
from pegel_controller.metadata.answers import Answer
from pegel_controller.metadata.history import History
from pegel_controller.metadata.pieces import PARTS_MAX, PIECE_BYTES
from pegel_controller.metadata.snapshot import decode_snapshot_and_history, snapshot_pieces
from pegel_controller.raft.ready import Snapshot
from pegel_controller.raft.voters import Membership

VALUE_MAX = 3_000


def filled(seed: int, changes: int) -> tuple[MetadataImage, History]:
    random, state = Random(seed), SharedState().open_session(StateSession(7, 1_000, "me", "", 0))
    for revision in range(1, changes + 1):
        value = random.randbytes(random.choice((0, 100, VALUE_MAX)))
        state = state.change(revision, [(f"key/{random.randrange(1_000)}", value, 0)])
    answers = [Answer(random.randbytes(32), index, b"body") for index in range(changes)]
    return MetadataImage(index=changes, extension=state), History(extension_answers=answers)


@pytest.mark.parametrize("changes", [0, 1, 30, 3_000])
def test_the_pieces_are_the_snapshot_of_the_moment_of_the_call(changes: int) -> None:
    image, history = filled(changes, changes)
    pieces, answers = snapshot_pieces(image, history), history.extension_answers.all()
    history.extension_answers.add(Answer(b"later", changes + 1, b""))
    data = b"".join(pieces)
    assert data == msgpack.packb(msgpack.unpackb(data))
    decoded, decoded_history = decode_snapshot_and_history(data, LOCKS_EXTENSION.metadata)
    assert decoded == image
    assert decoded_history.extension_answers.all() == answers


def test_a_large_snapshot_has_many_small_pieces_and_a_small_one_has_one() -> None:
    pieces = [*snapshot_pieces(*filled(0, 3_000))]
    assert len(pieces) > 2 * 3_000 // PARTS_MAX
    assert max(map(len, pieces)) < 2 * (PIECE_BYTES + 2 * VALUE_MAX)
    assert len([*snapshot_pieces(*filled(0, 10))]) == 1


@pytest.mark.parametrize("size", [0, 255, 256, 65_535, 65_536])
def test_chunks_for_a_follower_add_up_to_the_encoded_snapshot(size: int) -> None:
    snapshot = Snapshot(5, 1, Membership((1, 2, 3)), Random(size).randbytes(size))
    whole = msgpack.packb([snapshot.membership.encode(), snapshot.data])
    assert snapshot.encode() == whole
    for chunk in 3, 500:
        starts = range(0, len(whole) + chunk, chunk)
        assert b"".join(snapshot.encode(start, chunk) for start in starts) == whole
