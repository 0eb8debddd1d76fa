"""The ack modes, as people write them."""

from __future__ import annotations

from typing import Literal

AckMode = Literal[0, 1, "all"]
_MODES: dict[str, AckMode] = {"0": 0, "1": 1, "leader": 1, "all": "all", "-1": "all"}


def parse_acks(text: object) -> AckMode:
    """Parse 0, 1 or "leader", and "all" or -1, in any letter case. Raises ValueError."""
    # ``str`` would return the name of an enum's member, and not its value.
    written = text if isinstance(text, str) else str(text)
    mode = _MODES.get(written.strip().lower())
    if mode is None:
        raise ValueError(f'acks must be 0, 1 or "leader", or "all" or -1, not {text!r:.40}')
    return mode
