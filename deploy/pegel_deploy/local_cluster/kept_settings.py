"""The settings of ``pegel up`` that outlast a start, because their defaults would delete data."""

from __future__ import annotations

import math
from collections.abc import Collection, Mapping, Sequence

import click

from pegel_broker.node.server_command import key_and_value

_PROTECTIVE = (
    "log.retention.ms",
    "log.cleanup.policy",
    "log.cleaner.enable",
    "log.cleaner.min.compaction.lag.ms",
    "log.cleaner.delete.retention.ms",
    "offsets.retention.minutes",
    "clock.doubt.ms",
)


def with_kept_settings(nodes: Sequence[Mapping[str, str]], given: Sequence[str]) -> tuple[str, ...]:
    """Add the ``kept_settings`` to those of the command line, and say so."""
    kept = kept_settings(nodes, dict(map(key_and_value, given)))
    if kept:
        click.echo(
            f"pegel: keeping {', '.join(kept)} from an earlier start, because the default would "
            "delete data; --set gives another value",
            err=True,
        )
    return (*kept, *given)


def kept_settings(nodes: Sequence[Mapping[str, str]], given: Collection[str]) -> list[str]:
    """Return, as KEY=VALUE, the earlier settings of ``nodes`` that keep more than the default.

    A setting ends once it is ``given`` again, in any unit. If the nodes disagree, the value that
    keeps most counts: whichever node leads a partition deletes records for all of its replicas.
    """
    from pegel_controller.config.broker_keys import BROKER_CONFIGS

    kept: list[str] = []
    for name in _PROTECTIVE:
        spellings = [name, *(other for other, _ in BROKER_CONFIGS[name].coarser)]
        if not any(key in given for key in spellings):
            candidates: list[Mapping[str, str]] = [{}, *nodes]  # the default wins a tie
            best = max(candidates, key=lambda settings: _protection(name, settings))
            kept += [f"{key}={best[key]}" for key in spellings if key in best]
    return kept


def _protection(name: str, settings: Mapping[str, str]) -> float:
    """Rank the value of a setting: the higher the number, the more data is kept."""
    from pegel_controller.config.resolution import value_now
    from pegel_controller.metadata import MetadataImage

    value = value_now(MetadataImage(), settings, name)
    if isinstance(value, bool):  # whether logs are compacted
        return not value
    if isinstance(value, int):  # a duration
        return math.inf if value < 0 else value
    assert isinstance(value, list)  # the cleanup policies
    return -math.inf if "delete" in value else -len(value)
