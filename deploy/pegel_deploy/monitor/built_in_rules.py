"""Pegel's own rule files, without what a user has turned off or a Prometheus does not know."""

from __future__ import annotations

import re
from collections.abc import Collection

from pegel_deploy.files import packaged
from pegel_tools.cli.shared.near_names import near_name

FOLDER = "prometheus/rules"
# An alert's first line, and those that are empty or indented further.
_ALERT = re.compile(r"(?m)^( *)- alert: (?P<name>\w+)\n(?:\1 .*\n|\n)*")
_KEEP_FIRING = re.compile(r"(?m)^ *keep_firing_for:.*\n")


def alert_named(typed: str) -> str:
    """Return the built-in alert of this name, in any letter case. Raises ValueError."""
    names = [found["name"] for text in packaged(FOLDER).values() for found in _ALERT.finditer(text)]
    for name in names:
        if typed.lower() in {name.lower(), name.lower().removeprefix("pegel")}:
            return name
    near = near_name(typed, names) or near_name(f"Pegel{typed}", names)
    advice = f"did you mean {near}?" if near else f"choose from {', '.join(sorted(names))}"
    raise ValueError(f"there is no built-in alert {typed!r}: {advice}")


def files(without_alerts: Collection[str], *, keep_firing: bool = True) -> dict[str, str]:
    """Return the rule files by path; without ``keep_firing``, for a Prometheus before 2.42."""
    found = {}
    for name, text in packaged(FOLDER).items():
        rules = _ALERT.sub(lambda alert: "" if alert["name"] in without_alerts else alert[0], text)
        found[f"{FOLDER}/{name}"] = rules if keep_firing else _KEEP_FIRING.sub("", rules)
    return found
