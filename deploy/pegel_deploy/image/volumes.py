"""Chooses the data directory of a container, and keeps away from the data of Apache Kafka.

Confluent's image and `apache/kafka` have the same variables but other directories, and the other
images are not always told apart by their variables either. What a file expects shows in its
volumes, so records go to the default directory that has one.
"""

from __future__ import annotations

import os
import re
from collections.abc import Iterator, Sequence
from dataclasses import dataclass
from enum import IntEnum
from os.path import exists
from pathlib import Path

from pegel.text.parsing import properties_file
from pegel_broker.log.checkpoint_files import META_PROPERTIES_FILE
from pegel_broker.node.data_directory import LOCK_FILE
from pegel_deploy.files import read_if_there
from pegel_deploy.image.conventions import APACHE, BITNAMI, WURSTMEISTER, ContainerError, Convention

MOUNTS = "/proc/self/mountinfo"
# A volume has a random name if only the image asks for it: in Docker and Podman, and in containerd,
# which most installations of Kubernetes use.
_ANONYMOUS = re.compile(r"/[0-9a-f]{64}/_data$|/volumes/[0-9a-f]{64}$")
_IN_MEMORY = ("tmpfs", "ramfs")
# What Apache Kafka has at the top of a log directory; a node of Pegel has these further down.
_KAFKA_FILES = (META_PROPERTIES_FILE, "*-[0-9]*/*.log")
# If no directory of any image exists, as outside of a container.
_LAST_RESORT = "/tmp/kafka-logs"
# The directories in /tmp that earlier releases used, whichever volumes there were.
_FORMER_DEFAULTS = ("kafka-logs", "kraft-combined-logs")


class Lifetime(IntEnum):
    """How long the files below a mount point last."""

    CONTAINER = 0
    UNTIL_DOWN = 1  # an anonymous volume, which Compose hands on to a recreated container
    VOLUME = 2


@dataclass(frozen=True, slots=True)
class DataDirectory:
    path: Path
    warnings: tuple[str, ...]


@dataclass(frozen=True, slots=True)
class EarlierRun:
    """What a node has left in its data directory; ``node_id`` is None if that is empty."""

    node_id: int | None = None
    was_controller: bool = False

    @property
    def was_broker(self) -> bool:
        """Whether its controller was another node."""
        return self.node_id is not None and not self.was_controller


def lifetimes(mountinfo: str) -> dict[Path, Lifetime]:
    """By mount point, from the text of ``MOUNTS``; see proc_pid_mountinfo(5)."""
    found = {}
    for line in mountinfo.splitlines():
        own, _, system = line.partition(" - ")
        source, point, options = own.split(" ")[3:6]
        point = re.sub(r"\\([0-7]{3})", lambda escape: chr(int(escape[1], 8)), point)
        if point == "/" or options.startswith("ro") or system.startswith(_IN_MEMORY):
            found[Path(point)] = Lifetime.CONTAINER
        else:
            is_anonymous = _ANONYMOUS.search(source)
            found[Path(point)] = Lifetime.UNTIL_DOWN if is_anonymous else Lifetime.VOLUME
    return found


def default_directories(convention: Convention, node_id: str, has_zookeeper: bool) -> list[Path]:
    """Those of all images for which the file may have been written, the likeliest first."""
    images = [convention, APACHE, BITNAMI, *([WURSTMEISTER] if has_zookeeper else [])]
    paths = (path.format(id=node_id) for image in images for path in image.directories)
    return [Path(path) for path in dict.fromkeys(paths)]


def choose(named: str, defaults: Sequence[Path], mounts: dict[Path, Lifetime]) -> DataDirectory:
    """``named``: the directory in the settings, if any. Changes no file.

    Raises:
        ContainerError: the directory holds data of Apache Kafka.
    """

    def lifetime(path: Path) -> Lifetime:
        points = (point for point in (path, *path.parents) if point in mounts)
        return next((mounts[point] for point in points), Lifetime.CONTAINER)

    def rank(path: Path) -> tuple[bool, bool, bool, Lifetime, bool]:
        """A volume of the user's comes first, and among equals the directory with data.

        The records of an earlier release count like such a volume.
        """
        has_data, has_foreign_data = _has_own_data(path), _kafka_data(path) is not None
        is_meant = lifetime(path) is Lifetime.VOLUME or (has_data and path.name in _FORMER_DEFAULTS)
        return is_meant, has_data, has_foreign_data, lifetime(path), exists(path)

    chosen = Path(named).absolute() if named else max(defaults, key=rank)
    if not named and not any(rank(chosen)):
        chosen = Path(_LAST_RESORT)
    # Earlier releases started beside Kafka's files, and their records must stay readable.
    if (foreign := _kafka_data(chosen)) and not _has_own_data(chosen):
        raise ContainerError(_refusal(foreign, lifetime(chosen)))

    def warnings() -> Iterator[str]:
        for path in dict.fromkeys((chosen, *defaults)):
            if foreign := _kafka_data(path):
                yield f"{foreign} holds data of Apache Kafka, which is neither served nor changed"
            elif path != chosen and _has_own_data(path):
                yield f"{path} holds records of an earlier run; set KAFKA_LOG_DIRS to serve those"
        if lifetime(chosen) is not Lifetime.VOLUME:
            unused = [path for path in defaults if lifetime(path) is Lifetime.VOLUME]
            remedy = f"set KAFKA_LOG_DIRS={unused[0]}" if unused else "mount a volume there"
            yield f"the records in {chosen} are lost when the container is removed: {remedy}"

    return DataDirectory(chosen, tuple(warnings()))


def require_writable(directory: Path) -> None:
    """Raises ContainerError: a volume may belong to root, or to the user of another image."""
    # A directory that is open to all does not say whose files are in it.
    path = next(
        one for one in (directory / LOCK_FILE, directory, *directory.parents) if exists(one)
    )
    if not os.access(path, os.W_OK):
        user, owner = os.getuid(), path.stat().st_uid
        remedy = f'give the container `user: "{owner}"`, or the volume to user {user}'
        raise ContainerError(
            f"user {user} may not write to {path}, which belongs to user {owner}: "
            + ("do not mount it read-only" if user in (0, owner) else remedy)
        )


def earlier_run(directory: Path) -> EarlierRun:
    meta = properties_file.parse(read_if_there(directory / "log" / META_PROPERTIES_FILE))
    node_id = meta.get("node.id", "")
    return EarlierRun(int(node_id) if node_id.isdecimal() else None, (directory / "raft").exists())


def _has_own_data(directory: Path) -> bool:
    return any(_matches(directory, name) for name in (f"log/{META_PROPERTIES_FILE}", "raft"))


def _kafka_data(directory: Path) -> Path | None:
    """The directory with such data: this one, or what wurstmeister's image has in its place."""
    places = [directory]
    if directory.name.startswith("kafka-logs-"):
        places += _matches(directory.parent, "kafka-logs-*")
    found = (place for place in places if any(_matches(place, name) for name in _KAFKA_FILES))
    return next(found, None)


def _matches(directory: Path, pattern: str) -> list[Path]:
    """None in a directory that this user may not read; if that is chosen, the start fails."""
    try:
        return sorted(directory.glob(pattern))
    except OSError:
        return []


def _refusal(directory: Path, lifetime: Lifetime) -> str:
    if lifetime is Lifetime.UNTIL_DOWN:
        discard = "`docker compose up --renew-anon-volumes`"
    else:
        discard = "another volume, or a new directory on this one in KAFKA_LOG_DIRS"
    return (
        f"{directory} holds data of Apache Kafka, which Pegel cannot import; nothing was changed. "
        f"To start without it, use {discard}. To keep the records, run both side by side and copy "
        "them with `pegel mirror`"
    )
