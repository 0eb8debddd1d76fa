"""The command line with which Pegel starts one of its own modules as a program."""

from __future__ import annotations

import os
import sys
from pathlib import Path


def module_command(module: str, *arguments: str) -> list[str]:
    """Return ``python -m module``, in a form that imports nothing from the current folder.

    Otherwise a project's ``queue.py`` would take the place of Python's module. The exception is a
    folder into which Pegel itself is installed.
    """
    try:
        is_installed_here = os.path.samefile(Path(__file__).parents[3], ".")
    except OSError:
        is_installed_here = False
    return [sys.executable, *(() if is_installed_here else ("-P",)), "-m", module, *arguments]
