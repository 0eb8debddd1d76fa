"""Where backups are kept: a directory, or a bucket of an S3-compatible store."""

from __future__ import annotations

import errno
import os
import re
from collections.abc import Mapping, Sequence
from contextlib import suppress
from typing import Protocol

from pegel.runtime.disks.disk import Buffer, Lock, LockedError, RealDisk
from pegel_addons.backups.storage.format import DATA, MOMENTS, BackupError, DamagedFileError

_SECRET = 0o600
_ROOT = 0
S3 = "s3://"
_LOCK = "lock"


class Store(Protocol):
    """Files by names such as ``data/000000001.json``. Calls block; all raise BackupError."""

    def names(self, folder: str) -> list[str]:
        """All files in a folder, sorted, with the folder's name; none if it does not exist."""
        ...

    def sizes(self, folder: str) -> dict[str, int]:
        """The same files, each with its size in bytes."""
        ...

    def read(self, name: str, start: int = 0, size: int | None = None) -> bytes:
        """A file, or ``size`` bytes from ``start``."""
        ...

    def create(self, name: str, data: Sequence[Buffer]) -> None:
        """Write a whole new file: others see all of it or nothing."""
        ...

    def remove(self, name: str) -> None: ...

    def close(self) -> None: ...


class DirectoryStore:
    """A directory on this machine, with files that only their owner can read.

    What root writes belongs to the owner of the directory. Otherwise one backup by hand would lock
    out the user who makes the scheduled ones.
    """

    def __init__(self, path: str, *, create: bool = False) -> None:
        """``create``: to write a backup, which one process at a time may do."""
        self._path = path
        self._disk = RealDisk()
        self._lock: Lock | None = None
        if not create and not self._disk.exists(f"{path}/{MOMENTS}"):
            raise BackupError(f"there is no backup in {path}")
        if create:
            try:
                for folder in (DATA, MOMENTS):
                    self._disk.make_directories(f"{path}/{folder}")
                    self._give_to_owner(folder)
                self._lock = self._disk.lock(f"{path}/{_LOCK}")
                self._give_to_owner(_LOCK)
            except LockedError as error:
                raise BackupError(f"{path} is used by {error.advice}") from None
            except OSError as error:
                raise _failed(path, error) from None

    def names(self, folder: str) -> list[str]:
        with suppress(FileNotFoundError):
            found = self._disk.list_directory(f"{self._path}/{folder}")
            return [f"{folder}/{name}" for name in found if not name.endswith(".tmp")]
        return []

    def sizes(self, folder: str) -> dict[str, int]:
        found = {}
        for name in self.names(folder):
            try:
                found[name] = os.stat(f"{self._path}/{name}").st_size
            except FileNotFoundError:
                continue
            except OSError as error:
                raise _failed(name, error) from None
        return found

    def read(self, name: str, start: int = 0, size: int | None = None) -> bytes:
        try:
            if size is None:
                return self._disk.read_file(f"{self._path}/{name}")
            return self._disk.read_part(f"{self._path}/{name}", start, size)
        except PermissionError:
            raise BackupError(
                f"this user may not read {self._path}/{name}: run the command as its owner, or "
                "give all files of the backup to one user with `chown -R`"
            ) from None
        except OSError as error:
            if error.errno == errno.EIO:
                raise DamagedFileError(name, "the disk cannot read it") from None
            raise _failed(name, error) from None

    def create(self, name: str, data: Sequence[Buffer]) -> None:
        path = f"{self._path}/{name}"
        if self._disk.exists(path):
            raise BackupError(f"{path} exists already")
        try:
            self._disk.write_file(path, b"".join(data), mode=_SECRET)
        except OSError as error:
            raise _failed(path, error) from None
        self._give_to_owner(name)

    def _give_to_owner(self, name: str) -> None:
        with suppress(OSError):  # some file systems have no owners, or do not trust root
            owner = os.stat(self._path)
            if os.geteuid() == _ROOT != owner.st_uid:
                os.lchown(f"{self._path}/{name}", owner.st_uid, owner.st_gid)

    def remove(self, name: str) -> None:
        try:
            self._disk.remove(f"{self._path}/{name}")
        except OSError as error:
            raise _failed(name, error) from None

    def close(self) -> None:
        if self._lock is not None:
            self._lock.close()


def _failed(path: str, error: OSError) -> BackupError:
    return BackupError(f"{path}: {error.strerror or error}")


def open_store(
    place: str, *, create: bool = False, environment: Mapping[str, str] | None = None
) -> Store:
    """The backup in a directory, or in ``s3://BUCKET/FOLDER``.

    Args:
        environment: where to find the address and the keys of an S3-compatible store.

    Raises:
        BackupError: there is none, another process writes to it, or a setting is missing.
    """
    if not place:  # as of an unset shell variable; it would mean the root of the file system
        raise BackupError("the name of the backup is empty: write . for the current directory")
    if not place.lower().startswith(S3):
        if re.match(r"(?i)s3:|[a-z][a-z0-9]+://", place):  # it would become a local directory
            raise BackupError(
                f"{place} is not a valid backup location: write a path, or {S3}BUCKET/FOLDER"
            )
        return DirectoryStore(place, create=create)
    try:
        from pegel_addons.backups.storage.s3 import S3Bucket
    except ImportError:
        raise BackupError("backups to S3 need another package: pip install obstore") from None
    return S3Bucket(
        place[len(S3) :], os.environ if environment is None else environment, create=create
    )
