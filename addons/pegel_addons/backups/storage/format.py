"""The files of a backup: data files with record batches, and one description for each moment.

``data/000000001.batches`` has record batches exactly as Kafka's protocol transfers them, one after
the other; ``data/000000001.json`` says which partitions they belong to. ``moments/….json``
describes the cluster when a backup was made: topics with their offsets and settings, groups,
quotas, ACLs and users.

All files are written once, and never changed. JSON files have the fields ``format``, ``content``,
and ``sha256`` of the content, as UTF-8 with sorted keys and without spaces. A piece of a data file
belongs to the topic with the same ``copy`` in a moment, which is the time when copying that topic
from its beginning began. Batches of aborted transactions are left out, and markers are kept. A
release refuses formats that it does not know.

Later additions, such as the ``marks`` of a moment, are outside the content, so that releases
without them can read the file. Each has a checksum of its own, such as ``marks_sha256``. An empty
file ``data/000000001.damaged`` tells later backups not to build on that data file.
"""

from __future__ import annotations

import hashlib
import json
from collections.abc import Mapping, Sequence
from dataclasses import asdict, dataclass, field
from datetime import UTC, datetime
from itertools import zip_longest
from typing import Any

from pegel.errors import PegelError
from pegel.text.plurals import counted, joined
from pegel.types import TopicPartition
from pegel_tools.copying.proof import Mark

# Format 2 added the settings that topics inherit.
FORMAT, _OLDEST_FORMAT = 2, 1
DATA, MOMENTS = "data", "moments"
_ADDITIONS = (
    "marks",
    "behind",
    "has_stale_groups",
    "complete_ms",
    "crcs",
    "is_checked",
    "left_out",
    "may_be_split",
    "may_lack_keys",
    "revision",
    "last_checked",
    "whole_from",
    "may_revive",
)
# The time at which a partition counts as complete if some of its stored records were lost. It is so
# long ago that no backup of a compacted topic builds on the rest.
PARTLY_LOST_MS = 1


class BackupError(PegelError):
    """A backup is damaged, incomplete or of a later release, or cannot be used like this."""


class DamagedFileError(BackupError):
    """The file ``path`` of a backup does not contain what was written."""

    def __init__(self, path: str, how: str) -> None:
        super().__init__(f"{path} is damaged: {how}")
        self.path = path


@dataclass(frozen=True, slots=True)
class Piece:
    """All that readers see of a partition from offset ``start`` to ``end``: a part of a data file.

    ``copy`` tells apart what was read of topics with the same name: it is the time when reading the
    topic from its beginning began. The first batch may begin before ``start``.

    ``crc``: CRC-32 of the piece, as a batch's own checksum does not cover its offset. Earlier
    releases wrote none.
    """

    topic: str
    topic_id: str
    copy: int
    partition: int
    start: int
    end: int
    position: int
    size: int
    crc: int | None = None

    @property
    def key(self) -> tuple[str, int, int]:
        """The same for all pieces that make up one log."""
        return self.topic, self.copy, self.partition


@dataclass(frozen=True, slots=True)
class DataFile:
    """The description of one data file.

    ``complete_ms``: for pieces that were taken from an earlier copy, when that was complete.
    ``is_checked``: each batch was checked before it was written, which 0.4.0 did not do.
    """

    number: int
    size: int
    sha256: str
    pieces: tuple[Piece, ...]
    complete_ms: int = 0
    is_checked: bool = False


@dataclass(frozen=True, slots=True)
class Extent:
    """Where a partition began and ended."""

    start: int
    end: int


@dataclass(frozen=True, slots=True)
class TopicBackup:
    """``partitions``: from 0 on. ``settings``: the topic's own.

    ``inherited``: the others that were in effect, from its brokers; empty in format 1.
    """

    name: str
    topic_id: str
    copy: int
    replication: int
    settings: Mapping[str, str]
    partitions: tuple[Extent, ...]
    inherited: Mapping[str, str] = field(default_factory=dict)


@dataclass(frozen=True, slots=True)
class GroupOffset:
    """An offset that a group has committed, or where a share group is."""

    topic: str
    partition: int
    offset: int
    metadata: str

    @property
    def topic_partition(self) -> TopicPartition:
        return TopicPartition(self.topic, self.partition)


@dataclass(frozen=True, slots=True)
class QuotaBackup:
    """As ``pegel.ClientQuota``."""

    limits: Mapping[str, float]
    user: str | None
    client_id: str | None
    address: str | None


@dataclass(frozen=True, slots=True)
class RuleBackup:
    """An ACL, with Kafka's names."""

    principal: str
    host: str
    permission: str
    operation: str
    resource: str
    pattern: str
    name: str


@dataclass(frozen=True, slots=True)
class CredentialBackup:
    """What checks a password (RFC 5802), in hexadecimal; the keys are "" if brokers keep them."""

    user: str
    mechanism: str
    iterations: int
    salt: str = field(repr=False)
    stored_key: str = field(repr=False)
    server_key: str = field(repr=False)


@dataclass(frozen=True, slots=True)
class ValueBackup:
    """An entry of shared state; ``value`` is in base64."""

    key: str
    value: str = field(repr=False)


@dataclass(frozen=True, slots=True)
class Moment:
    """A cluster at one time.

    Everything acknowledged before ``began_ms`` is part of it, and nothing written after
    ``taken_ms``. ``last_file`` is the number of the newest data file that belongs to it.
    ``marks``: by topic and partition, what the next backup checks before it continues.

    Exceptions are the partitions that were unavailable. ``behind`` has each of them with the time
    at which its records were complete, ``PARTLY_LOST_MS``, or 0 if there are none.
    ``has_stale_groups``: a coordinator was unavailable.

    ``is_checked``: the batches of all its data files were checked, whichever release wrote them.
    ``last_checked``: the number of the last file that this backup has read again.

    ``left_out`` has the topic, partition, producer id and first offset of each transaction that was
    open. Its batches are stored if it was committed later, but only later moments include them.
    ``may_be_split``: transactions may be included in part. ``revision``: that of shared state.
    ``may_lack_keys``: compaction may have replaced records with later ones before they were copied.
    ``whole_from`` has, for compacted partitions, an offset from which nothing was compacted.
    ``may_revive``: topics of which it may lack tombstones. ``may_lack_keys`` is then set too.
    """

    cluster_id: str
    began_ms: int
    taken_ms: int
    last_file: int
    topics: tuple[TopicBackup, ...]
    groups: Mapping[str, tuple[GroupOffset, ...]]
    quotas: tuple[QuotaBackup, ...]
    rules: tuple[RuleBackup, ...]
    users: tuple[CredentialBackup, ...]
    share_groups: Mapping[str, tuple[GroupOffset, ...]] = field(default_factory=dict)
    shared_state: tuple[ValueBackup, ...] = ()
    group_settings: Mapping[str, Mapping[str, str]] = field(default_factory=dict)
    marks: tuple[tuple[str, int, Mark], ...] = ()
    behind: tuple[tuple[str, int, int], ...] = ()
    has_stale_groups: bool = False
    is_checked: bool = False
    left_out: tuple[tuple[str, int, int, int], ...] = ()
    may_be_split: bool = False
    may_lack_keys: bool = False
    revision: int = 0
    last_checked: int = 0
    whole_from: tuple[tuple[str, int, int], ...] = ()
    may_revive: tuple[str, ...] = ()

    @property
    def is_complete(self) -> bool:
        return not (self.behind or self.has_stale_groups or self.may_be_split or self.may_lack_keys)

    @property
    def path(self) -> str:
        when = datetime.fromtimestamp(self.taken_ms // 1000, UTC).strftime("%Y%m%dT%H%M%S")
        return f"{MOMENTS}/{when}.{self.taken_ms % 1000:03}Z.json"

    @property
    def access_text(self) -> str:
        """What it has besides topics and groups, for people."""
        users = counted(len({user.user for user in self.users}), "user")
        parts = [users, counted(len(self.rules), "ACL"), counted(len(self.quotas), "quota")]
        if self.shared_state:
            parts.append(counted(len(self.shared_state), "shared value"))
        return joined(parts)


def time_text(milliseconds: int) -> str:
    """In this machine's zone, rounded up, so that ``--until`` with it includes everything."""
    seconds = -(-milliseconds // 1000)
    return datetime.fromtimestamp(seconds).isoformat()


def batches_path(number: int) -> str:
    return f"{DATA}/{number:09}.batches"


def index_path(number: int) -> str:
    return f"{DATA}/{number:09}.json"


def damage_path(number: int) -> str:
    return f"{DATA}/{number:09}.damaged"


def number_of(path: str) -> int | None:
    """The number of a data file or its description; ``None`` for anything else."""
    name, dot, _ = path.removeprefix(f"{DATA}/").partition(".")
    return int(name) if dot and name.isascii() and name.isdigit() else None


def encode(what: DataFile | Moment) -> bytes:
    """A JSON document with a checksum of its content."""
    content = asdict(what)
    content["crcs"] = [piece.pop("crc") for piece in content.get("pieces", ())]
    additions = {name: value for name in _ADDITIONS if (value := content.pop(name, None))}
    document = {"format": FORMAT, "sha256": _checksum(content), "content": content}
    for name, value in additions.items():
        document |= {f"{name}_sha256": _checksum(value), name: value}
    return (json.dumps(document, ensure_ascii=False, indent=1) + "\n").encode()


def decode_data_file(data: bytes, path: str) -> DataFile:
    """Raises BackupError."""
    content = _content(data, path)
    try:
        described = zip_longest(content.pop("pieces"), content.pop("crcs", ()))
        pieces = tuple(Piece(**piece, crc=crc) for piece, crc in described)
        return DataFile(**content, pieces=pieces)
    except (AttributeError, KeyError, TypeError) as error:
        raise _unreadable(path, error) from None


def decode_moment(data: bytes, path: str) -> Moment:
    """Raises BackupError."""
    content = _content(data, path)
    try:
        content["topics"] = tuple(_topic(topic) for topic in content["topics"])
        for kind in ("groups", "share_groups"):
            content[kind] = {
                group: tuple(GroupOffset(**one) for one in offsets)
                for group, offsets in content[kind].items()
            }
        content["quotas"] = tuple(QuotaBackup(**one) for one in content["quotas"])
        content["rules"] = tuple(RuleBackup(**one) for one in content["rules"])
        content["users"] = tuple(CredentialBackup(**one) for one in content["users"])
        values = content.get("shared_state", ())  # missing in earlier backups
        content["shared_state"] = tuple(ValueBackup(**one) for one in values)
        content["marks"] = tuple((t, p, Mark(*mark)) for t, p, mark in content.get("marks", ()))
        for name in ("behind", "left_out", "whole_from"):
            content[name] = tuple(map(tuple, content.get(name, ())))
        content["may_revive"] = tuple(content.get("may_revive", ()))
        return Moment(**content)
    except (AttributeError, KeyError, TypeError, ValueError) as error:
        raise _unreadable(path, error) from None


def _topic(content: dict[str, Any]) -> TopicBackup:
    partitions = tuple(Extent(**one) for one in content.pop("partitions"))
    return TopicBackup(**content, partitions=partitions)


def _content(data: bytes, path: str) -> dict[str, Any]:
    try:
        document = json.loads(data)
        version, content = document["format"], document["content"]
        if version not in range(_OLDEST_FORMAT, FORMAT + 1):
            raise BackupError(
                f"{path} has format {version}, and this release reads up to {FORMAT}: use the "
                "release of Pegel that wrote it, or a later one. If no later release has written "
                "here, the file is damaged: move it away"
            )
        is_whole = document["sha256"] == _checksum(content)
        for name in _ADDITIONS:
            if is_whole and (name in document or f"{name}_sha256" in document):
                is_whole = document[f"{name}_sha256"] == _checksum(document[name])
                content[name] = document[name]
    except (ValueError, KeyError, TypeError) as error:
        raise _unreadable(path, error) from None
    if not is_whole or not isinstance(content, dict):
        raise DamagedFileError(path, "its content does not match its checksum")
    return content


def _unreadable(path: str, error: Exception) -> BackupError:
    return DamagedFileError(path, f"{type(error).__name__} {error}")


def _checksum(content: object) -> str:
    """Independent of spaces and of the order of fields."""
    text = json.dumps(content, ensure_ascii=False, sort_keys=True, separators=(",", ":"))
    return hashlib.sha256(text.encode()).hexdigest()


def checksum(buffers: Sequence[bytes | bytearray | memoryview]) -> str:
    """SHA-256 of these bytes, in hexadecimal."""
    found = hashlib.sha256()
    for buffer in buffers:
        found.update(buffer)
    return found.hexdigest()
