"""Finds out from its log why a node exited."""

from __future__ import annotations

import json
from pathlib import Path


def last_logged_reason(log: Path, log_format: str = "text", start: int = 0) -> str:
    """The last log line with a reason, after a colon, or ""; reads the log from ``start`` on."""
    try:
        content = log.read_bytes()[start:]
    except OSError:
        return ""
    lines = content.decode(errors="replace").splitlines()
    if log_format == "json":
        found = [json.loads(line) for line in lines[-20:] if '"critical"' in line]
        return f": {found[-1].get('message', found[-1])}" if found else ""
    critical = [line for line in lines[-20:] if " CRITICAL " in line]
    return f": {critical[-1].split(' CRITICAL', 1)[1].strip()}" if critical else ""
