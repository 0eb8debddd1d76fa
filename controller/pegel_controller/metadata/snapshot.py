"""Encodes and decodes metadata snapshots. The file layer adds checksum and atomic rename."""

from collections import deque
from collections.abc import Iterator
from dataclasses import dataclass, field, fields, replace
from typing import Any
from uuid import UUID

import msgpack

from pegel_controller.metadata.answers import Answer
from pegel_controller.metadata.extension import (
    SHARED_STATE,
    ExtensionState,
    MetadataExtension,
    UndecodedState,
)
from pegel_controller.metadata.history import Event, History
from pegel_controller.metadata.image import (
    BrokerState,
    MetadataImage,
    ScramCredential,
    TopicState,
)
from pegel_controller.metadata.pieces import array_parts, in_pieces
from pegel_controller.metadata.records import NO_RENEWAL, MissingAddOnError, SecretRenewal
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
    extension: bytes = field(default=b"", repr=False)
    extension_answers: tuple[Answer, ...] = ()


def encode_snapshot(image: MetadataImage, history: History | None = None) -> bytes:
    """Equal images give equal bytes, as everything is sorted. Brokers get no history."""
    return b"".join(snapshot_pieces(image, history))


def snapshot_pieces(image: MetadataImage, history: History | None = None) -> Iterator[bytes]:
    """`encode_snapshot`, a little at a time; `history` may change in the meantime."""
    snapshot = _Snapshot(
        format=FORMAT,
        cluster_id=image.cluster_id,
        index=image.index,
        topics=tuple(topic for _, topic in sorted(image.topics_by_name.items())),
        brokers=tuple(broker for _, broker in sorted(image.brokers.items())),
        configs=tuple(
            (t, n, tuple(sorted(v.items()))) for (t, n), v in sorted(image.configs.items())
        ),
        features=tuple(sorted(image.features.items())),
        next_producer_id=image.next_producer_id,
        last_broker_epoch=image.last_broker_epoch,
        events=() if history is None else history.events,
        next_event=1 if history is None else history.next_sequence,
        controllers=tuple((i, *(at or ("", -1))) for i, at in sorted(image.controllers.items())),
        credentials=tuple(
            (user, tuple(own[mechanism] for mechanism in sorted(own)))
            for user, own in sorted(image.credentials.items())
        ),
        inter_broker_secret=image.inter_broker_secret,
        answers=() if history is None else history.answers.all(),
        secret_renewal=image.secret_renewal,
        removed_topics=tuple(image.removed_topics),
        extension=b"",
        extension_answers=() if history is None else history.extension_answers.all(),
    )
    return _pieces(snapshot, image.extension)


def _pieces(snapshot: _Snapshot, state: ExtensionState | None) -> Iterator[bytes]:
    encoded: deque[bytes] = deque()  # first, since its size comes before it
    for piece in in_pieces(() if state is None else state.snapshot_parts()):
        if encoded:
            yield b""
        encoded.append(piece)
    yield from in_pieces(_parts(snapshot, encoded))


def _parts(snapshot: _Snapshot, state: deque[bytes]) -> Iterator[bytes]:
    """What msgpack makes of `snapshot.to_wire()` with this encoded state of the extension."""
    packer = msgpack.Packer()
    long: dict[str, Any] = dict.fromkeys(("topics", "events", "answers", "extension_answers"), ())
    values = replace(snapshot, **long).to_wire()
    yield packer.pack_array_header(len(values))
    for one, value in zip(fields(snapshot), values, strict=True):
        if one.name in long:
            items = getattr(snapshot, one.name)
            yield from array_parts(packer, map(Wire.to_wire, items), len(items))
        elif one.name == "extension":
            yield bytes_header(sum(map(len, state)))
            while state:
                yield state.popleft()
        else:
            yield packer.pack(value)


def decode_snapshot(data: bytes, extension: MetadataExtension | None = None) -> MetadataImage:
    """Inverse of `encode_snapshot`. `extension`: that of the add-on, if this node has it.

    Raises:
        ValueError: this is not a snapshot of this format; also `MissingAddOnError`.
    """
    return decode_snapshot_and_history(data, extension)[0]


def decode_snapshot_and_history(
    data: bytes, extension: MetadataExtension | None = None
) -> tuple[MetadataImage, History]:
    """Like `decode_snapshot`, with the history that a controller's snapshot includes."""
    try:
        values = msgpack.unpackb(data)
    except (ValueError, msgpack.UnpackException) as error:
        raise ValueError(f"not a metadata snapshot: {error}") from None
    s = _Snapshot.from_wire(values)
    if s.format != FORMAT:
        raise ValueError(f"metadata snapshot has format {s.format}, this release reads {FORMAT}")
    image = MetadataImage(
        cluster_id=s.cluster_id,
        index=s.index,
        topics_by_name={topic.name: topic for topic in s.topics},
        topics_by_id={topic.topic_id: topic for topic in s.topics},
        brokers={broker.node_id: broker for broker in s.brokers},
        configs={(kind, name): dict(values) for kind, name, values in s.configs},
        features=dict(s.features),
        next_producer_id=s.next_producer_id,
        last_broker_epoch=s.last_broker_epoch,
        controllers={i: (host, port) if port >= 0 else None for i, host, port in s.controllers},
        credentials={user: {c.mechanism: c for c in own} for user, own in s.credentials},
        inter_broker_secret=s.inter_broker_secret,
        secret_renewal=s.secret_renewal,
        removed_topics=dict.fromkeys(s.removed_topics),
        extension=_decode_extension(s, extension),
    )
    history = History(
        s.events, s.next_event, answers=s.answers, extension_answers=s.extension_answers
    )
    return image, history


def _decode_extension(
    snapshot: _Snapshot, extension: MetadataExtension | None
) -> ExtensionState | None:
    if not snapshot.extension:
        return None
    if extension is not None:
        return extension.decode_state(snapshot.extension)
    if dict(snapshot.features).get(SHARED_STATE, 0) > 0:
        raise MissingAddOnError("the metadata snapshot")
    return UndecodedState(snapshot.extension)
