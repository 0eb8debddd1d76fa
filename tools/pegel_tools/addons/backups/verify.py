"""Checks that everything in a backup can be restored."""

from __future__ import annotations

from collections.abc import Callable, Iterator
from dataclasses import dataclass, field

from pegel_tools.addons.backups.choice import Coverage
from pegel_tools.addons.backups.contents import each_data_file, moments
from pegel_tools.addons.backups.format import BackupError, DataFile, batches_path, checksum
from pegel_tools.addons.backups.stores import Store


@dataclass(slots=True)
class Verified:
    """``problems``: one line for each."""

    moments: int = 0
    data_files: int = 0
    size: int = 0
    problems: list[str] = field(default_factory=list)


def verify(store: Store, on_progress: Callable[[int, int], None] = lambda _a, _b: None) -> Verified:
    """Read everything; blocks. ``on_progress``: bytes read, and in total.

    Raises:
        BackupError: a description is damaged, so it is unknown what belongs to the backup.
    """
    done, total = Verified(), 0

    def counted() -> Iterator[DataFile]:
        nonlocal total
        for file in each_data_file(store):
            done.data_files += 1
            total += file.size
            yield file

    found = moments(store)  # first: a backup that ends meanwhile has newer data files
    coverage = Coverage(counted())
    for moment in found:
        done.moments += 1
        for topic in moment.topics:
            for number, extent in enumerate(topic.partitions):
                try:
                    coverage.require(topic, number, extent.start, extent.end)
                except BackupError as error:
                    done.problems.append(f"{moment.path}: {error}")
    for file in each_data_file(store):  # again, as all descriptions may not fit into memory
        problem = _problem(store, file)
        if problem:
            done.problems.append(problem)
        done.size += file.size
        on_progress(done.size, total)
    return done


def _problem(store: Store, file: DataFile) -> str:
    path = batches_path(file.number)
    try:
        data = store.read(path)
    except BackupError as error:
        return str(error)
    return "" if checksum([data]) == file.sha256 else f"{path} is damaged: its checksum is wrong"
