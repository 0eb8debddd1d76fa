"""Settings that say the same thing under several names, of which only one applies."""

from __future__ import annotations

from collections.abc import Mapping

from pegel_controller.config import BROKER_CONFIGS

# In each row, the first name that is set applies. The names take the same values.
_ALIASES = (
    ("node.id", "broker.id"),
    ("data.dir", "log.dirs", "log.dir"),
    ("controllers", "controller.quorum.voters", "controller.quorum.bootstrap.servers"),
    ("ssl.truststore.certificates", "ssl.truststore.location"),
)
# The same for one duration in several units.
_UNITS = tuple(
    (key.name, *(name for name, _ in key.coarser)) for key in BROKER_CONFIGS.values() if key.coarser
)


def names_of(name: str) -> tuple[str, ...]:
    """All names of this setting, in the order of their precedence."""
    return next((row for row in (*_ALIASES, *_UNITS) if name in row), (name,))


def outranked(settings: Mapping[str, str]) -> dict[str, str]:
    """The settings without effect, each with the name that applies in its place.

    An alias that repeats the value which applies is not among them.
    """
    found = {}
    for row in (*_ALIASES, *_UNITS):
        given = [name for name in row if settings.get(name)]
        for name in given[1:]:
            if row in _UNITS or settings[name] != settings[given[0]]:
                found[name] = given[0]
    return found


def why_outranked(name: str, winner: str) -> str:
    return f"{name} has no effect, because {winner} is set and takes precedence"
