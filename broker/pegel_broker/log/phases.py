"""File work in phases, so that many logs share the disk's flushes. Everything here blocks.

The work on one log is a generator. It writes, and then yields what has to be durable before it
continues. ``run_together`` takes each generator to its next ``yield``, and then does all their
syncs in one *round*. So each log keeps its order of durability, and a hundred logs need about as
many flushes as one.

If a sync fails, the ``yield`` raises the error. No file may be open during a ``yield``.
"""

from __future__ import annotations

from collections.abc import Callable, Generator, Iterable, Iterator, Sequence
from contextlib import closing, suppress
from dataclasses import dataclass
from functools import partial
from itertools import islice
from typing import Generic, Protocol, TypeVar

from pegel.runtime.disks.disk import Disk
from pegel.runtime.disks.progress import progress_reporter
from pegel.runtime.disks.retry import is_temporary
from pegel.runtime.scheduling.callbacks import ignore

T = TypeVar("T")

# The most logs that wait for one round. Each keeps the state of its work in memory meanwhile.
LOGS_AT_ONCE = 128


class Syncable(Protocol):
    """A file or a directory. Equal objects are synced only once in a round."""

    def sync(self, disk: Disk) -> None: ...


Phases = Generator[Sequence[Syncable], None, T]


@dataclass(frozen=True, slots=True)
class FileContent:
    """The bytes of a file, if the file still exists."""

    path: str

    def sync(self, disk: Disk) -> None:
        try:
            file = disk.open(self.path)
        except FileNotFoundError:
            return
        with closing(file):
            file.sync()


@dataclass(frozen=True, slots=True)
class DirectoryEntries:
    """The names in a directory."""

    path: str

    def sync(self, disk: Disk) -> None:
        disk.sync_directory(self.path)


class Work(Generic[T]):
    """The phases of one log, and their outcome once ``run_together`` has returned."""

    def __init__(self, phases: Phases[T]) -> None:
        self._phases = phases
        self.needs: Sequence[Syncable] = ()
        self.error: Exception | None = None

    def advance(self, failure: Exception | None = None) -> bool:
        """Run the next phase, and return whether the work now waits for ``needs``."""
        try:
            self.needs = next(self._phases) if failure is None else self._phases.throw(failure)
        except StopIteration as stop:
            self._result: T = stop.value
        except Exception as error:
            self.error = error
        else:
            return True
        return False

    def result(self) -> T:
        """Return what the phases returned, or raise what they raised. Call this only once."""
        if self.error is None:
            return self._result
        try:
            raise self.error
        finally:
            self.error = None  # The traceback refers to this object, which would be a cycle.


def run_together(
    disk: Disk, works: Iterable[Work[T]], on_synced: Callable[[], None] = ignore
) -> None:
    """Finish all ``works``, which must not share files. A failure of one does not stop the others.

    ``on_synced`` is called, on any thread, whenever a sync has returned.
    """
    begun: Iterator[Work[T]] = (work for work in works if work.advance())
    waiting: list[Work[T]] = []
    while waiting := [*waiting, *islice(begun, LOGS_AT_ONCE - len(waiting))]:
        errors = _sync_round(disk, [need for work in waiting for need in work.needs], on_synced)
        waiting = [work for work in waiting if work.advance(_worst(errors, work.needs))]


def run_all(
    disk: Disk, logs: Iterable[Phases[T]], on_synced: Callable[[], None] = ignore
) -> list[T]:
    """Like ``run_together``, but return the results in order, or raise the worst error."""
    works = [Work(phases) for phases in logs]
    run_together(disk, works, on_synced)
    for work in works:
        if work.error is not None and not is_temporary(work.error):
            work.result()
    return [work.result() for work in works]


def _sync_round(
    disk: Disk, needs: Sequence[Syncable], on_synced: Callable[[], None]
) -> dict[Syncable, Exception]:
    """Sync each of ``needs`` once, and return the failures."""
    note_progress = progress_reporter()

    def sync(need: Syncable) -> None:
        need.sync(disk)
        note_progress()
        on_synced()

    distinct = list(dict.fromkeys(needs))
    outcomes = disk.sync_together([partial(sync, need) for need in distinct])
    errors = {}
    for need, outcome in zip(distinct, outcomes, strict=True):
        # The other syncs of the round may have taken the last file descriptors.
        [error] = disk.sync_together([partial(sync, need)]) if is_temporary(outcome) else [outcome]
        if error is not None:
            errors[need] = error
    return errors


def _worst(errors: dict[Syncable, Exception], needs: Sequence[Syncable]) -> Exception | None:
    """Prefer a lasting error, because a failed sync would seem to succeed if it were repeated."""
    if not errors:
        return None
    return min((errors[need] for need in needs if need in errors), key=is_temporary, default=None)


def replace_file(disk: Disk, path: str, data: bytes) -> Phases[None]:
    """Replace the file atomically, as ``Disk.write_file`` does."""
    aside = f"{path}.tmp"
    try:
        with closing(disk.open(aside, create=True)) as file:
            if file.size():
                file.truncate(0)
            file.append([data])
        del data  # A producer snapshot may be large.
        yield [FileContent(aside)]
    except OSError as error:
        with suppress(OSError):  # On a full disk, the file would take up space.
            disk.remove(aside)
        # Even after a failed sync, another attempt is safe, because it writes everything again.
        raise OSError(error.errno, error.strerror, path) from None
    disk.rename(aside, path)
    yield [DirectoryEntries(path.rpartition("/")[0])]
