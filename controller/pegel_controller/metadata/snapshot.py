"""Encodes and decodes metadata snapshots. The file layer adds checksum and atomic rename."""

from collections import deque
from collections.abc import Iterator
from dataclasses import dataclass, field, fields, replace
from typing import Any
from uuid import UUID

import msgpack

from pegel_controller.addons.locks.shared_state import SharedState
from pegel_controller.addons.locks.snapshot import decode_state, state_parts
from pegel_controller.metadata.answers import Answer
from pegel_controller.metadata.history import Event, History
from pegel_controller.metadata.image import (
    BrokerState,
    MetadataImage,
    ScramCredential,
    TopicState,
)
from pegel_controller.metadata.pieces import array_parts, in_pieces
from pegel_controller.metadata.records import NO_RENEWAL, SecretRenewal
from pegel_controller.metadata.wire import Wire
from pegel_controller.raft.packing import bytes_header

FORMAT = 1


@dataclass(frozen=True, slots=True)
class _Snapshot(Wire):
    format: int
    cluster_id: str
    index: int
    topics: tuple[TopicState, ...]
    brokers: tuple[BrokerState, ...]
    configs: tuple[tuple[int, str, tuple[tuple[str, str], ...]], ...]
    features: tuple[tuple[str, int], ...]
    next_producer_id: int
    last_broker_epoch: int
    events: tuple[Event, ...] = ()
    next_event: int = 1
    controllers: tuple[tuple[int, str, int], ...] = ()
    credentials: tuple[tuple[str, tuple[ScramCredential, ...]], ...] = ()
    inter_broker_secret: bytes = field(default=b"", repr=False)
    answers: tuple[Answer, ...] = ()
    secret_renewal: SecretRenewal = NO_RENEWAL
    removed_topics: tuple[UUID, ...] = ()
    state: bytes = field(default=b"", repr=False)
    state_answers: tuple[Answer, ...] = ()


def encode_snapshot(image: MetadataImage, history: History | None = None) -> bytes:
    """Equal images give equal bytes, as everything is sorted. Brokers get no history."""
    return b"".join(snapshot_pieces(image, history))


def snapshot_pieces(image: MetadataImage, history: History | None = None) -> Iterator[bytes]:
    """`encode_snapshot`, a little at a time; `history` may change in the meantime."""
    snapshot = _Snapshot(
        FORMAT,
        image.cluster_id,
        image.index,
        tuple(topic for _, topic in sorted(image.topics_by_name.items())),
        tuple(broker for _, broker in sorted(image.brokers.items())),
        tuple((t, n, tuple(sorted(v.items()))) for (t, n), v in sorted(image.configs.items())),
        tuple(sorted(image.features.items())),
        image.next_producer_id,
        image.last_broker_epoch,
        () if history is None else history.events,
        1 if history is None else history.next_sequence,
        tuple((i, *(at or ("", -1))) for i, at in sorted(image.controllers.items())),
        tuple(
            (user, tuple(own[mechanism] for mechanism in sorted(own)))
            for user, own in sorted(image.credentials.items())
        ),
        image.inter_broker_secret,
        () if history is None else history.answers.all(),
        image.secret_renewal,
        tuple(image.removed_topics),
        b"",
        () if history is None else history.state_answers.all(),
    )
    return _pieces(snapshot, image.state)


def _pieces(snapshot: _Snapshot, state: SharedState) -> Iterator[bytes]:
    encoded: deque[bytes] = deque()  # first, since its size comes before it
    for piece in in_pieces(state_parts(state)):
        if encoded:
            yield b""
        encoded.append(piece)
    yield from in_pieces(_parts(snapshot, encoded))


def _parts(snapshot: _Snapshot, state: deque[bytes]) -> Iterator[bytes]:
    """What msgpack makes of `snapshot.to_wire()` with this state."""
    packer = msgpack.Packer()
    long: dict[str, Any] = dict.fromkeys(("topics", "events", "answers", "state_answers"), ())
    values = replace(snapshot, **long).to_wire()
    yield packer.pack_array_header(len(values))
    for one, value in zip(fields(snapshot), values, strict=True):
        if one.name in long:
            items = getattr(snapshot, one.name)
            yield from array_parts(packer, map(Wire.to_wire, items), len(items))
        elif one.name == "state":
            yield bytes_header(sum(map(len, state)))
            while state:
                yield state.popleft()
        else:
            yield packer.pack(value)


def decode_snapshot(data: bytes) -> MetadataImage:
    """Raises `ValueError` for anything that is not a snapshot of this format."""
    return decode_snapshot_and_history(data)[0]


def decode_snapshot_and_history(data: bytes) -> tuple[MetadataImage, History]:
    """Like `decode_snapshot`, with the history that a controller's snapshot includes."""
    try:
        values = msgpack.unpackb(data)
    except (ValueError, msgpack.UnpackException) as error:
        raise ValueError(f"not a metadata snapshot: {error}") from None
    s = _Snapshot.from_wire(values)
    if s.format != FORMAT:
        raise ValueError(f"metadata snapshot has format {s.format}, this release reads {FORMAT}")
    image = MetadataImage(
        s.cluster_id,
        s.index,
        {topic.name: topic for topic in s.topics},
        {topic.topic_id: topic for topic in s.topics},
        {broker.node_id: broker for broker in s.brokers},
        {(kind, name): dict(values) for kind, name, values in s.configs},
        dict(s.features),
        s.next_producer_id,
        s.last_broker_epoch,
        {i: (host, port) if port >= 0 else None for i, host, port in s.controllers},
        {user: {c.mechanism: c for c in own} for user, own in s.credentials},
        s.inter_broker_secret,
        s.secret_renewal,
        dict.fromkeys(s.removed_topics),
        decode_state(s.state),
    )
    history = History(s.events, s.next_event, answers=s.answers, state_answers=s.state_answers)
    return image, history
