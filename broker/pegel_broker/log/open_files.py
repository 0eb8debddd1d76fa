"""How a node shares out the files and sockets that its process may open."""

from __future__ import annotations

import resource
from dataclasses import dataclass

from pegel.runtime.processes.file_limit import ANY_NUMBER

# The node reserves half of the open-file limit for its own files, up to this maximum.
OWN_FILES_MAX = 20_000
# A quarter of the node's own files is set aside for files that are open only briefly, such as
# indexes, checkpoints and connections to other nodes.
PASSING_SHARE = 4
ANY_SIZE = 1 << 62


@dataclass(frozen=True, slots=True)
class OpenFiles:
    """How the process's limit on open files, ``limit``, is divided among different uses.

    Attributes:
        connections: the number of client connections.
        writers: the number of segments that are kept open for appends.
        readers: the number of segments that are kept open for reads.
        strangers: the number of connections to the controller whose peers have not yet said which
            node they are.
        size_max: the size of the largest file that may be written, in bytes (``ulimit -f``).
    """

    limit: int
    connections: int
    writers: int
    readers: int
    strangers: int
    size_max: int = ANY_SIZE

    @classmethod
    def within(cls, limit: int, size_max: int = ANY_SIZE) -> OpenFiles:
        """Divide the limit between clients and the node. Clients get at least half."""
        own = min(limit // 2, OWN_FILES_MAX)
        passing = own // PASSING_SHARE
        kept_open = own - passing
        readers = max(1, min(256, kept_open // 3))
        writers, strangers = max(1, kept_open - readers), max(1, passing // 2)
        return cls(limit, max(1, limit - own), writers, readers, strangers, size_max)


UNLIMITED_FILES = OpenFiles.within(ANY_NUMBER)


def largest_file() -> int:
    """The size of the largest file that this process may write, in bytes."""
    soft, _hard = resource.getrlimit(resource.RLIMIT_FSIZE)
    return ANY_SIZE if soft in (resource.RLIM_INFINITY, -1) else soft


def advise_on_connections(files: OpenFiles, max_connections: int) -> str | None:
    """Return a warning if fewer clients can connect than ``max.connections`` allows."""
    if files.connections >= max_connections:
        return None
    needed = max_connections + min(max_connections, OWN_FILES_MAX)
    return (
        f"this process may open only {files.limit} files, enough for {files.connections} clients, "
        f"not {max_connections} (max.connections); raise the limit to {needed} (ulimit -Hn, "
        "LimitNOFILE= of systemd, --ulimit nofile= of a container)"
    )
