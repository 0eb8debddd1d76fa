"""Finds the lines in which another program says why it has failed."""

from __future__ import annotations

import re

# Errors as Go's loggers, Go's runtime, Java, Python and apt write them.
_ERROR = re.compile(
    r"\b(level|lvl)=(?i:error|eror|crit|fatal)\b|^(panic|fatal error|Error|E):"
    r"|\b(ERROR|FATAL)\b|^(Caused by: |Exception in thread .* )?[\w.$]+(Error|Exception)\b"
)
_ERRORS_MAX = 3
_LINE_MAX = 500  # characters


def reasons_in(output: str) -> str:
    """Return the last errors in a program's output, or its last lines if it marks none.

    The very last line is rarely enough: it tends to say only that there were errors, or to be a
    frame of a stack trace. Several lines are indented, and begin on a new line.
    """
    lines = [line.strip() for line in output.splitlines() if line.strip()]
    errors = list(dict.fromkeys(filter(_ERROR.search, lines)))
    chosen = (errors or lines)[-_ERRORS_MAX:]
    if lines and lines[-1] not in chosen:
        chosen.append(lines[-1])
    shown = [line[:_LINE_MAX] for line in chosen] or ["it printed nothing"]
    return shown[0] if len(shown) == 1 else "".join(f"\n  {line}" for line in shown)
