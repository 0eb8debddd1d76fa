"""The levels of the setting ``page.access``."""

from __future__ import annotations

from enum import IntEnum


class Access(IntEnum):
    """What HTTP pages may be used for; each level includes the previous ones."""

    NONE = 0
    LOOK = 1
    READ = 2
    CHANGE = 3
