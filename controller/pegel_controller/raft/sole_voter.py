"""Lets a single voter take over the metadata log after a majority of the voters is lost."""

from __future__ import annotations

from collections.abc import Sequence
from dataclasses import dataclass
from random import Random

from pegel_controller.raft.log_view import Entry, EntryKind
from pegel_controller.raft.memberships import Memberships
from pegel_controller.raft.ready import HardState
from pegel_controller.raft.voters import Membership, new_directory
from pegel_controller.raft.wal import Recovered, WriteAheadLog


@dataclass(frozen=True, slots=True)
class LogEnd:
    """The end of a controller's log, and the voters that the log lists.

    If two logs belong to one cluster, the log with the higher (``term``, ``index``) contains every
    committed entry of the other log.
    """

    term: int
    index: int
    voters: tuple[int, ...]


def log_end(found: Recovered) -> LogEnd | None:
    """Return the end of the log, or None if the log is empty.

    If the log contains no membership, ``voters`` in the result is empty. The voters are then known
    only from the settings.
    """
    snapshot, entries = found.snapshot, found.entries
    if snapshot is None and not entries:
        return None
    newest = _newest_membership(found)
    if entries:
        return LogEnd(entries[-1].term, entries[-1].index, newest.voters)
    assert snapshot is not None
    return LogEnd(snapshot.term, snapshot.index, newest.voters)


def _newest_membership(found: Recovered) -> Membership:
    snapshot = found.snapshot
    known = Memberships(
        snapshot.index if snapshot else 0, snapshot.membership if snapshot else Membership(())
    )
    known.on_appended(found.entries)
    return known.newest


def continue_alone(
    log: WriteAheadLog,
    found: Recovered,
    node_id: int,
    random: Random,
    commands: Sequence[bytes] = (),
) -> None:
    """Make ``node_id`` the only voter, and mark every entry in its log as committed.

    This is for recovery after the other voters were lost. It deliberately breaks Raft's guarantee
    for committed entries: any entries that only those voters had are given up. The node elects
    itself once it starts.

    Args:
        found: the result of ``log.recover()``, which must not be empty.
        commands: additional entries to append. They are written before the new voter set, so that a
            crash cannot leave the log with the voter set but without these entries.
    """
    end, hard = log_end(found), found.hard_state
    assert end is not None
    directory = hard.directory or new_directory(random)
    alone = Membership((node_id,), (), (directory,), _newest_membership(found).log_id)
    term, index = max(hard.term, end.term) + 1, end.index + len(commands) + 1
    entries = [
        Entry(at, term, EntryKind.COMMAND, data) for at, data in enumerate(commands, end.index + 1)
    ]
    log.append(
        None,
        [*entries, Entry(index, term, EntryKind.MEMBERSHIP, alone.encode())],
        HardState(term, node_id, index, directory, is_new=False),
        sync=True,
    )
