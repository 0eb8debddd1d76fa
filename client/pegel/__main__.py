"""``python -m pegel``: the command line."""

from __future__ import annotations

import sys

from pegel.runtime import entry_points

if __name__ == "__main__":
    try:
        entry_points.load("console_scripts", "pegel")()
    except entry_points.InstallationError as error:
        sys.exit(f"pegel: {error}")
    finally:
        # Where Ctrl-C ended code that was run from text (dataclasses are made so), CPython's ``-m``
        # ends by SIGINT whatever the exit code is, unless such code has run to its end since.
        exec("")
