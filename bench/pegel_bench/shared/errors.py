"""The error for a mistake that shows only after a run has begun."""

from __future__ import annotations

from pegel.errors import PegelError


class WrongOptionError(PegelError):
    """The user has to change an option; nothing is wrong with the cluster."""
