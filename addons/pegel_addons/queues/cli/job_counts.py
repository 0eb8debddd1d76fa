"""What the command line and the live page say about the jobs of a share group. Pure."""

from __future__ import annotations

from collections.abc import Sequence
from dataclasses import asdict
from typing import TYPE_CHECKING

from pegel.text.plurals import span
from pegel.text.untrusted_text import visible

if TYPE_CHECKING:
    from pegel.admin.types import PartitionLag


def waiting(lag: PartitionLag) -> int | None:
    """Jobs that wait for a worker to take them; None if the brokers do not say."""
    if lag.records is None or lag.progress is None:
        return None
    return max(lag.records - lag.progress.in_progress - lag.progress.archiving, 0)


def dead_letter_topic(lags: Sequence[PartitionLag]) -> str:
    """That of the workers, whose letters have the errors, or else that of the brokers, or ""."""
    known = [lag.progress for lag in lags if lag.progress is not None]
    topics = [one.workers_dead_letter_topic for one in known]
    topics += [one.dead_letter_topic for one in known]
    return next(filter(None, topics), "")


def last_error(lags: Sequence[PartitionLag]) -> str:
    """Such as ``3 s ago, in jobs-0@17: KeyError: 'x'``; "" if no worker has reported one."""
    errors = [
        (error.age, f"{lag.topic}-{lag.partition}@{error.offset}", error.text)
        for lag in lags
        if lag.progress is not None and (error := lag.progress.last_error) is not None
    ]
    if not errors:
        return ""
    age, job, text = min(errors)
    return f"{span(max(round(age), 1))} ago, in {job}: {visible(text)}"


def progress_document(lag: PartitionLag) -> dict[str, object]:
    """The keys for a partition of a share group in JSON, beside its lag."""
    names = ("in_progress", "taken", "retrying", "redelivered", "rejected", "given_up")
    error = None if lag.progress is None else lag.progress.last_error
    return {
        **{name: getattr(lag.progress, name, None) for name in names},
        "waiting": waiting(lag),
        "last_error": None if error is None else asdict(error),
        "dead_letter_topic": dead_letter_topic([lag]) or None,
    }
