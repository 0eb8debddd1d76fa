"""Names and formats of the small files in Kafka's log directories, such as checkpoints. Pure."""

from __future__ import annotations

import base64
import json
import re
import struct
import uuid
from collections.abc import Iterable, Mapping

from pegel.runtime.checksum import crc32c
from pegel.text.parsing import properties_file
from pegel.text.untrusted_text import decode_text

RECOVERY_POINT_FILE = "recovery-point-offset-checkpoint"
HIGH_WATERMARK_FILE = "replication-offset-checkpoint"
LOG_START_FILE = "log-start-offset-checkpoint"
CLEANER_FILE = "cleaner-offset-checkpoint"
META_PROPERTIES_FILE = "meta.properties"
LOCK_FILE = ".lock"
CLEAN_SHUTDOWN_FILE = ".kafka_cleanshutdown"
# Only Pegel has this file. It is empty, and exists while the checkpoints may list a deleted log.
DELETING_FILE = ".deleting"
# Only Pegel has this file; see ``directory/synced_logs.py``.
SYNCED_LOGS_FILE = "synced-logs"
# Only Pegel has a journal; see ``journal/files.py``. "journal-0" would be the folder of a topic.
JOURNAL_FILES = "journal.a", "journal.b"
# The last line of ``meta.properties`` while there is a journal. Earlier releases refuse any version
# but 1, and quote this one in their message.
JOURNAL_MARK = (
    b"\nversion=2, with a journal that only Pegel 0.9.0 or later can replay. Keep this file as it "
    b"is: start such a release, and stop it cleanly, before you go back\n"
)
# In the folder of a damaged log, this file has the log's entries of the journal.
UNREPLAYED_FILE = "unreplayed-journal"
# This empty file is in the folder of a log whose replay has found no room on the disk.
WAITING_FILE = "awaits-journal"
# This empty file exists while the journal is held for such logs; see ``manager/waiting_logs.py``.
HELD_JOURNAL_FILE = "journal-held"
# With this file, a held journal is set aside in the end.
KEPT_JOURNAL_FILE = "journal-kept"
# This file reserves as much disk space as a replay of the journal may need.
REPLAY_ROOM_FILE = "replay-room"
# A journal whose records could not all be replayed is moved to a folder with such a name. There,
# a checkpoint says where each log ended after the replay. Its topics are written as ``NAME/ID``.
SET_ASIDE_JOURNAL = re.compile(r"journal\.[0-9a-f]{32}-stray")
REPLAYED_FILE = "replayed-offsets"
LEADER_EPOCH_FILE = "leader-epoch-checkpoint"
# Only Pegel has this file. It holds the checksum of the leader epoch file, if that file has more
# than ``FEW_EPOCHS`` entries.
LEADER_EPOCH_CHECKSUM_FILE = "leader-epoch-checksum"
FEW_EPOCHS = 8
PARTITION_METADATA_FILE = "partition.metadata"
# Only Pegel has this file. It marks a log that is or was compacted. Recovery needs this file
# because the topic's cleanup policy is not known yet at startup.
COMPACTED_FILE = "compaction"
LOG_SUFFIX = ".log"
OFFSET_INDEX_SUFFIX = ".index"
TIME_INDEX_SUFFIX = ".timeindex"
TRANSACTION_INDEX_SUFFIX = ".txnindex"
# Only Pegel has this file. It holds the checksum of the segment's transaction index.
TRANSACTION_CHECKSUM_SUFFIX = ".txnchecksum"
SNAPSHOT_SUFFIX = ".snapshot"
DELETED_DIRECTORY_SUFFIX = "-delete"
# The suffix of a folder whose records are kept but no longer used, for example because the metadata
# does not know their topic.
STRAY_DIRECTORY_SUFFIX = "-stray"

_VERSION = "0"
# A checkpoint's last entry has the checksum of the others. No topic can have this name, so Kafka
# and earlier releases take it for the entry of a deleted log, and drop it when they write the file.
_CHECKSUM_ENTRY = "#crc32c", 0
# The number of bytes of a transaction index that its checksum covers, and their CRC-32C.
_INDEX_CHECKSUM = struct.Struct(">QI")
_MAX_DIRECTORY_NAME = 255
_DIRECTORY = re.compile(r"([a-zA-Z0-9._-]+)(?:-|\++)(\d+)\Z")
_RENAMED_DIRECTORY = re.compile(r".+-\d+\.[0-9a-f]{32}(-[a-z]+)\Z")
_SEGMENT = re.compile(r"(\d{20})(\.\w+)\Z")
_PROPERTY_SPECIAL = re.compile(r"([\\:=#! ])")


class CheckpointError(ValueError):
    """The file does not have the expected format."""


def encode_offsets(offsets: Iterable[tuple[str, int, int]]) -> bytes:
    """Encode (topic, partition, offset) entries as a checkpoint file.

    The file has the version, then the number of entries, and then one line for each entry.
    """
    lines = [f"{topic} {partition} {offset}" for topic, partition, offset in offsets]
    lines.append("{} {} {}".format(*_CHECKSUM_ENTRY, _lines_checksum(lines)))
    return "\n".join((_VERSION, str(len(lines)), *lines, "")).encode()


def decode_offsets(data: bytes) -> dict[tuple[str, int], int]:
    """Parse a checkpoint of offsets, and verify its checksum if it has one.

    Raises CheckpointError.
    """
    rows = _rows(data, 3)
    offsets = {(row[0], _integer(row[1])): _integer(row[2]) for row in rows}
    checksum = offsets.pop(_CHECKSUM_ENTRY, None)
    if checksum is not None and checksum != _lines_checksum(map(" ".join, rows[:-1])):
        raise CheckpointError("the checksum is wrong")
    return offsets


def _lines_checksum(lines: Iterable[str]) -> int:
    return crc32c("\n".join(lines).encode())


def encode_epochs(entries: Iterable[tuple[int, int]]) -> bytes:
    """Encode (epoch, start offset) pairs as a ``leader-epoch-checkpoint``."""
    lines = [f"{epoch} {start}" for epoch, start in entries]
    return "\n".join((_VERSION, str(len(lines)), *lines, "")).encode()


def decode_epochs(data: bytes) -> list[tuple[int, int]]:
    """Parse a ``leader-epoch-checkpoint``. Raises CheckpointError."""
    return [(_integer(row[0]), _integer(row[1])) for row in _rows(data, 2)]


def encode_checksum(data: bytes) -> bytes:
    """The CRC-32C of a file's content, as text."""
    return b"%08x\n" % crc32c(data)


def checksum_of(data: bytes) -> bytes:
    """Return the content of the checksum file for a ``.txnindex`` file with this content."""
    return _INDEX_CHECKSUM.pack(len(data), crc32c(data))


def matches_checksum(data: bytes, checksum: bytes) -> bool:
    """Whether a ``.txnindex`` file begins with the bytes that its checksum file describes.

    The index may be longer, because it is written first.
    """
    if len(checksum) != _INDEX_CHECKSUM.size:
        return False
    size, _ = _INDEX_CHECKSUM.unpack(checksum)
    return checksum_of(data[:size]) == checksum


def _rows(data: bytes, width: int) -> list[list[str]]:
    try:
        lines = data.decode("utf-8").splitlines()
    except UnicodeDecodeError as error:
        raise CheckpointError("not text") from error
    if len(lines) < 2 or lines[0].strip() != _VERSION:
        raise CheckpointError("not a checkpoint of version 0")
    rows = [line.split() for line in lines[2:] if line.strip()]
    if len(rows) != _integer(lines[1]) or any(len(row) != width for row in rows):
        raise CheckpointError("truncated, or with the wrong number of columns")
    return rows


def _integer(text: str) -> int:
    try:
        return int(text)
    except ValueError as error:
        raise CheckpointError(f"{text!r} is not a number") from error


def encode_partition_metadata(topic_id: uuid.UUID) -> bytes:
    return f"version: 0\ntopic_id: {encode_uuid(topic_id)}".encode()


def decode_partition_metadata(data: bytes) -> uuid.UUID:
    """Return the topic id in a ``partition.metadata`` file. Raises CheckpointError."""
    fields = dict(
        line.split(": ", 1) for line in data.decode("utf-8", "replace").splitlines() if ": " in line
    )
    if fields.get("version") != "0" or "topic_id" not in fields:
        raise CheckpointError("not a partition.metadata of version 0")
    return decode_uuid(fields["topic_id"].strip())


def encode_uuid(value: uuid.UUID) -> str:
    """Encode an id in Kafka's text form, which is URL-safe base64 without padding."""
    return base64.urlsafe_b64encode(value.bytes).decode().rstrip("=")


def decode_uuid(text: str) -> uuid.UUID:
    """Parse Kafka's text form of an id. Raises CheckpointError."""
    try:
        return uuid.UUID(bytes=base64.urlsafe_b64decode(text + "=="))
    except ValueError as error:
        raise CheckpointError(f"{text!r} is not an id") from error


def encode_properties(properties: Mapping[str, str]) -> bytes:
    """Encode the values as Java properties, sorted by key."""
    rows = (
        f"{key}={_PROPERTY_SPECIAL.sub(_escaped, value)}"
        for key, value in sorted(properties.items())
    )
    return "\n".join(("#", *rows, "")).encode()


def _escaped(match: re.Match[str]) -> str:
    return "\\" + match.group(1)


def decode_properties(data: bytes) -> dict[str, str]:
    """Parse Java properties. Raises CheckpointError."""
    try:
        return properties_file.parse(decode_text(data, "the file"))
    except ValueError as error:
        raise CheckpointError(str(error)) from None


def without_journal_mark(data: bytes) -> bytes:
    """Return ``meta.properties`` without ``JOURNAL_MARK``, even if a crash has torn it."""
    text = data.rstrip(b"\0")
    start = text.rfind(b"\n", 0, len(text) - 1)
    return text[:start] if start >= 0 and JOURNAL_MARK.startswith(text[start:]) else text


def encode_clean_shutdown(broker_epoch: int, offline: Iterable[tuple[str, int]] = ()) -> bytes:
    """Encode Kafka's clean-shutdown file.

    The file lists the logs in ``offline``, because those logs were not shut down cleanly.
    """
    content: dict[str, object] = {"version": 0, "brokerEpoch": broker_epoch}
    names = [directory_name(*key) for key in offline]
    if names:
        content["offline"] = names
    return json.dumps(content, separators=(",", ":")).encode()


def decode_clean_shutdown(data: bytes) -> tuple[int, frozenset[tuple[str, int]]]:
    """Return the previous run's broker epoch (-1 if unknown) and that run's offline logs."""
    try:
        content = json.loads(data)
    except ValueError:
        content = None
    if not isinstance(content, dict):
        return -1, frozenset()
    epoch, names = content.get("brokerEpoch"), content.get("offline")
    keys = [
        parse_directory_name(name)
        for name in (names if isinstance(names, list) else ())
        if isinstance(name, str)
    ]
    return epoch if isinstance(epoch, int) else -1, frozenset(k for k in keys if k is not None)


def directory_name(topic: str, partition: int, variant: int = 0) -> str:
    """Return ``topic-partition``, or that name with ``variant`` plus signs for the hyphen.

    Variants keep ``Orders`` apart from ``orders`` on a file system that ignores case.
    """
    return f"{topic}{'+' * variant or '-'}{partition}"


def parse_directory_name(name: str) -> tuple[str, int] | None:
    """Return the topic and partition in a log directory's name, or None for any other name."""
    match = _DIRECTORY.match(name)
    return (match.group(1), int(match.group(2))) if match else None


def renamed_directory_name(topic: str, partition: int, unique: int, ending: str) -> str:
    """Return the directory name ``topic-partition.unique``, followed by ``ending``.

    ``unique`` is written as 32 hexadecimal digits, and ``ending`` is a suffix such as ``-delete``.
    As in Kafka, the topic is shortened if the name would be too long for a directory.
    """
    suffix = f"-{partition}.{unique:032x}{ending}"
    return topic[: _MAX_DIRECTORY_NAME - len(suffix)] + suffix


def renamed_directory_ending(name: str) -> str | None:
    """Return the ending of a name from ``renamed_directory_name``, or None for any other name."""
    match = _RENAMED_DIRECTORY.match(name)
    return match.group(1) if match else None


def segment_name(base_offset: int, suffix: str = LOG_SUFFIX) -> str:
    return f"{base_offset:020d}{suffix}"


def parse_segment_name(name: str) -> tuple[int, str] | None:
    """Return the base offset and suffix in a segment file's name, or None for any other name."""
    match = _SEGMENT.match(name)
    return (int(match.group(1)), match.group(2)) if match else None
