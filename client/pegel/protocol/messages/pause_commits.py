"""PauseCommits (API 20014), version 0: Pegel's own, delays the commits of transactions.

For `pegel backup create`, which reads the ends of all logs while no transaction is half committed.
"""

from __future__ import annotations

from pegel.protocol.schema import Message, int16, int32

# Far below the time for which producers wait for the response to a commit.
PAUSE_MS_MAX = 5_000


class PauseCommitsRequest(Message):
    """``duration_ms``: from now on, and at most ``PAUSE_MS_MAX``; 0 ends the pause.

    ``pause_id`` tells the pauses of simultaneous backups apart.
    """

    pause_id: int = int32("0+")
    duration_ms: int = int32("0+")


class PauseCommitsResponse(Message):
    """``committing``: this coordinator's commits that began before the pause and are unfinished."""

    throttle_time_ms: int = int32("0+")
    error_code: int = int16("0+")
    committing: int = int32("0+")
