"""Backups in a bucket of Amazon S3 or of a compatible store.

Two backups that run at the same time choose the same names for their files. Conditional writes let
only one of them succeed. Some stores refuse those and others ignore the condition, so each backup
tries first, and takes a lease where they do not work.
"""

from __future__ import annotations

import threading
import uuid
from collections.abc import Mapping, Sequence
from contextlib import suppress
from datetime import timedelta
from http import HTTPStatus

from pegel.runtime.clock import Clock, RealClock
from pegel.runtime.disks.disk import Buffer
from pegel_addons.backups.storage.format import MOMENTS, BackupError
from pegel_addons.backups.storage.s3_client import S3Client, StoreError

_PROBE = "conditional-writes"
_LEASES = "leases"
# Others respect a lease for this long after its last renewal. Its holder relies on half of that.
_LEASE = timedelta(minutes=5)
_RENEW_SECONDS = 30.0


class S3Bucket:
    """A folder in a bucket. Of two writers, at most one succeeds."""

    def __init__(self, place: str, environment: Mapping[str, str], *, create: bool) -> None:
        """``place``: ``BUCKET/FOLDER``. Raises BackupError."""
        self._client = S3Client(place, environment)
        self._lease: Lease | None = None
        self._is_writer = create
        if not create:
            if not self.names(MOMENTS):
                raise BackupError(f"there is no backup in {self._client.url}")
        elif not _has_conditional_writes(self._client):
            self._lease = Lease(self._client, RealClock())

    def names(self, folder: str) -> list[str]:
        return sorted(self._client.list(folder))

    def sizes(self, folder: str) -> dict[str, int]:
        return self._client.sizes(folder)

    def read(self, name: str, start: int = 0, size: int | None = None) -> bytes:
        if size is None:
            return self._client.get(name)
        return self._client.get_range(name, start, size) if size else b""

    def create(self, name: str, data: Sequence[Buffer]) -> None:
        content = b"".join(data)
        if not self._is_writer:  # a reader only notes damage, and any two such notes are equal
            self._client.put(name, content)
        elif self._lease is not None:
            self._lease.require()
            self._client.put(name, content)
            self._lease.require()  # otherwise, another backup may have written this file too
        elif not self._client.put_if_absent(name, content):
            raise BackupError(
                f"{self._client.url}/{name} exists already: another backup is writing there"
            )

    def remove(self, name: str) -> None:
        self._client.delete(name)

    def close(self) -> None:
        self._client.close()
        if self._lease is not None:
            self._lease.release()


def _has_conditional_writes(client: S3Client) -> bool:
    """Whether the store refuses to replace an object; the first write may have to create it."""
    try:
        return not all(client.put_if_absent(_PROBE, uuid.uuid4().hex.encode()) for _ in range(2))
    except StoreError as error:
        if error.status in {HTTPStatus.NOT_IMPLEMENTED, HTTPStatus.BAD_REQUEST}:
            return False
        raise


class Lease:
    """The right to write to a folder, for stores without conditional writes.

    Each backup writes an object of its own, and then looks for those of others. Of two, at least
    the later one sees the other, if the store lists an object as soon as it is written.
    """

    def __init__(self, client: S3Client, clock: Clock) -> None:
        """Raises BackupError if another backup has it."""
        self._client, self._clock = client, clock
        self._name = f"{_LEASES}/{uuid.uuid4().hex}"
        self._released = threading.Event()
        self._renewed_ms = clock.wall_ms()  # it also counts a pause of a virtual machine
        self._renewing = threading.Thread(target=self._renew, name="pegel-lease", daemon=True)
        client.put(self._name, b"")
        try:
            self._require_alone()
        except BaseException:
            self._remove(self._name)
            raise
        self._renewing.start()

    def require(self) -> None:
        """Raises BackupError if another backup may have taken over."""
        if not self._is_valid():
            raise BackupError(
                f"{self._client.url}: this backup could not renew its lease for minutes: run it "
                "again, and then `pegel backup verify`"
            )

    def release(self) -> None:
        self._released.set()
        self._renewing.join()
        self._remove(self._name)

    def _require_alone(self) -> None:
        leases = self._client.list(_LEASES)
        now = leases.pop(self._name, None)
        if now is None:
            raise BackupError(
                f"{self._client.url}: this store has no conditional writes and does not list new "
                "objects at once, so two backups could damage each other: use another store"
            )
        if any(now - renewed < _LEASE for renewed in leases.values()):
            raise BackupError(
                f"{self._client.url} is used by another backup. If that was killed, try again in "
                f"{_LEASE.seconds // 60} minutes: this store has no conditional writes"
            )
        for name in leases:
            self._remove(name)

    def _is_valid(self) -> bool:
        return timedelta(milliseconds=self._clock.wall_ms() - self._renewed_ms) < _LEASE / 2

    def _renew(self) -> None:
        while not self._released.wait(_RENEW_SECONDS) and self._is_valid():
            sent_ms = self._clock.wall_ms()
            with suppress(StoreError):
                self._client.put(self._name, b"")
                if self._is_valid():  # once it may have lapsed, it stays lost
                    self._renewed_ms = sent_ms

    def _remove(self, name: str) -> None:
        with suppress(StoreError):  # it expires by itself
            self._client.delete(name)
