"""What a seed chooses for a group, and for each run of a program. Defaults are the most likely."""

from __future__ import annotations

from dataclasses import dataclass
from random import Random
from typing import Any

# The loops of ``Program``, by the way in which a group commits.
LOOPS = {
    "automatic": ("records", "records", "batches", "across_partitions"),
    "manual": ("commits_each_batch", "commits_late"),
    "transactions": ("gathers_inside", "gathers_before"),
    "standalone": ("assigns",),
}


@dataclass(frozen=True, slots=True)
class GroupChoices:
    """``options``: what all members pass to ``client.consumer``."""

    kind: str
    options: dict[str, Any]
    instances: int
    partitions: int
    has_backlog: bool
    has_faults: bool
    grows: bool
    loses_old_records: bool


@dataclass(frozen=True, slots=True)
class RunChoices:
    """``lasts``: seconds until the program is stopped or killed."""

    loop: str
    hook: str | None
    has_one_address: bool
    failure_rate: float
    lasts: float
    is_killed: bool


def draw_group(r: Random) -> GroupChoices:
    kind = r.choices(list(LOOPS), (5, 2, 2, 1))[0]
    is_alone = kind == "standalone"
    options: dict[str, Any] = {"commit": "manual"} if kind == "manual" else {}
    if r.random() >= 0.2:
        options["offset_reset"] = "latest"
    if r.random() >= 0.3:
        options["isolation"] = "read_uncommitted"
    if r.random() < 0.2:
        options["partition_fetch_bytes"] = 4096
    if r.random() < 0.4:
        options |= {"group_protocol": "classic", "session_timeout": 6.0}
        if r.random() < 0.3:
            options["assignors"] = ("range",)
    return GroupChoices(
        kind=kind,
        options=options,
        instances=1 if is_alone else r.choice((1, 2, 2, 3)),
        partitions=r.choice((2, 3, 4)),
        has_backlog=r.random() < 0.5,
        has_faults=r.random() < 0.5,
        grows=not is_alone and r.random() < 0.5,
        loses_old_records=r.random() < 0.3,
    )


def draw_run(r: Random, group: GroupChoices) -> RunChoices:
    return RunChoices(
        loop=r.choice(LOOPS[group.kind]),
        hook=r.choice((None, None, None, "waits", "waits", "raises", "is_cancelled")),
        has_one_address=r.random() < 0.8,
        failure_rate=r.choice((0.0, 0.0, 0.01, 0.2)),
        lasts=r.choice((1.0, 5.0, 1000.0)) * (0.5 + r.random()),
        is_killed=group.has_faults and r.random() < 0.3,
    )
