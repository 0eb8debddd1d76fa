"""Finds the lines that have changed since a commit, within the folders of ``CORE``."""

from __future__ import annotations

import re
import subprocess

CORE = (
    "broker/pegel_broker/log",
    "broker/pegel_broker/replication",
    "controller/pegel_controller/raft",
    "client/pegel/producer",
    "broker/pegel_broker/security",
    "broker/pegel_broker/handlers/authorization",
    "client/pegel/security",
)
_NEW_LINES = re.compile(r"@@ \S+ \+(\d+)(?:,(\d+))? @@")


def changed_lines(commit: str) -> dict[str, set[int]]:
    """Map each module's path to the numbers of its new and changed lines, following renames.

    Raises:
        CalledProcessError: Git does not know the commit.
    """
    modules = [f"{folder}/*.py" for folder in CORE]
    command = ["git", "diff", "--unified=0", "--find-renames", "--no-prefix", commit, "--"]
    difference = subprocess.check_output([*command, *modules], text=True)
    changes: dict[str, set[int]] = {}
    path = ""
    for line in difference.splitlines():
        if line.startswith("+++ "):
            path = line.removeprefix("+++ ")
        elif (found := _NEW_LINES.match(line)) and (count := int(found[2] or 1)):
            changes.setdefault(path, set()).update(range(int(found[1]), int(found[1]) + count))
    return changes
