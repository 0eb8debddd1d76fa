"""Gives each log a folder of its own, also where file names ignore case, as on macOS."""

from __future__ import annotations

from collections.abc import Iterable

from pegel.runtime.disks.disk import Disk
from pegel_broker.log.checkpoint_files import META_PROPERTIES_FILE, directory_name


class FolderNames:
    """The folders that are in use in the log directory at ``path``, which must be open.

    No log gets one of the ``foreign`` paths, which belong to somebody else.
    """

    def __init__(self, disk: Disk, path: str, foreign: Iterable[str] = ()) -> None:
        self._path = path
        self._ignores_case = disk.exists(f"{path}/{META_PROPERTIES_FILE.upper()}")
        # The topic of each folder, by its path in lower case. If case matters, only the foreign
        # paths are listed.
        self._topics = dict.fromkeys(map(str.lower, foreign), "")

    def choose(self, topic: str, partition: int) -> str:
        """Take and return a path that no other topic uses."""
        variant = 0
        while True:
            folder = f"{self._path}/{directory_name(topic, partition, variant)}"
            if self._topics.get(folder.lower(), topic) == topic:
                self.take(folder, topic)
                return folder
            variant += 1

    def take(self, folder: str, topic: str) -> None:
        if self._ignores_case:
            self._topics[folder.lower()] = topic

    def release(self, folder: str) -> None:
        if self._ignores_case:
            self._topics.pop(folder.lower(), None)
