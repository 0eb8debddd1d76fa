"""``python -m pegel``: the command line."""

from __future__ import annotations

from pegel_tools.cli.main import main

if __name__ == "__main__":
    try:
        main()
    finally:
        # Where Ctrl-C ended code that was run from text (dataclasses are made so), CPython's ``-m``
        # ends by SIGINT whatever the exit code is, unless such code has run to its end since.
        exec("")
