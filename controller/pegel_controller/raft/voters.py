"""The voter set: which servers vote, and with which directory (KIP-853)."""

from __future__ import annotations

from collections.abc import Mapping
from dataclasses import dataclass, replace
from random import Random

import msgpack

from pegel_controller.raft.errors import RaftError

# A voter with this placeholder as its directory id may vote regardless of which directory it has.
# Logs that were written by releases without directory ids have this value.
ANY_DIRECTORY = b""
# A voter has this placeholder as its directory id while its directory is being replaced. During
# that time, the server is not allowed to vote with either the old directory or the new one.
NO_DIRECTORY = bytes(16)


def new_directory(random: Random) -> bytes:
    """Return an id for a directory that is used for the first time, or has lost entries."""
    return random.getrandbits(128).to_bytes(16, "big")


@dataclass(frozen=True, slots=True)
class Membership:
    """The voters and learners of the cluster, each sorted by node id.

    Learners replicate the log but do not vote.

    ``directories`` holds the ids of the voters' directories, in the order of ``voters``. If it is
    empty, each voter has ``ANY_DIRECTORY``. ``log_id`` identifies the metadata log. If a cluster is
    formed anew, its log gets a different id. An empty ``log_id`` means that the id is unknown.
    """

    voters: tuple[int, ...]
    learners: tuple[int, ...] = ()
    directories: tuple[bytes, ...] = ()
    log_id: bytes = b""

    def directory_of(self, voter: int) -> bytes:
        """Return the id of the voter's directory, ``ANY_DIRECTORY`` or ``NO_DIRECTORY``."""
        if not self.directories:
            return ANY_DIRECTORY
        return self.directories[self.voters.index(voter)]

    def is_voter(self, server: int, directory: bytes) -> bool:
        """Whether ``server`` is a voter, and may vote while ``directory`` is its directory id."""
        return server in self.voters and self.directory_of(server) in (ANY_DIRECTORY, directory)

    def with_directories(self, changed: Mapping[int, bytes]) -> Membership:
        """Return a copy in which the voters listed in ``changed`` have new directory ids."""
        directories = tuple(changed.get(v, self.directory_of(v)) for v in self.voters)
        return replace(self, directories=directories if any(directories) else ())

    def encode(self) -> bytes:
        """Encode the membership. Releases without directory ids read only the first two items."""
        later = [self.directories, self.log_id] if self.directories or self.log_id else []
        return bytes(msgpack.packb([self.voters, self.learners, *later]))

    @classmethod
    def decode(cls, data: bytes) -> Membership:
        """Parse an encoded membership. Raises RaftError if ``data`` is not one."""
        try:
            voters, learners, *more = msgpack.unpackb(data)
            directories, log_id = more[:2] if more else ((), b"")
            found = cls(
                tuple(map(int, voters)), tuple(map(int, learners)), tuple(directories), log_id
            )
        except Exception as error:
            # On bad input, msgpack raises many unrelated types of exceptions.
            raise RaftError(f"a membership cannot be decoded: {error!r}") from error
        ids = (*found.directories, log_id)
        if len(ids) not in (1, 1 + len(found.voters)) or {*map(type, ids)} != {bytes}:
            raise RaftError("a membership must have one directory for each voter")
        return found
