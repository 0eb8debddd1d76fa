"""Which releases work together with this one in a running cluster."""

from __future__ import annotations

import re

OLDEST = (0, 9)
_NUMBER = re.compile(r"(\d{1,9})\.(\d{1,9})[\w.+]{0,40}", re.ASCII)


def why_too_old(node_id: int, version: str) -> str:
    """Say why a node with this version is refused, and how to upgrade; "" if it is accepted.

    Some older nodes report no version.
    """
    number = _NUMBER.fullmatch(version)
    if number and (int(number[1]), int(number[2])) >= OLDEST:
        return ""
    oldest = "{}.{}.0".format(*OLDEST)
    release = f"Pegel {version}" if number else "an older release of Pegel"
    return (
        f"node {node_id} runs {release}, but only {oldest} and later work together with this "
        f"release: upgrade all nodes to {oldest} first, or stop all nodes and then start them with "
        "the new release"
    )
