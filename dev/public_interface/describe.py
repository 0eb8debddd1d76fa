"""Prints the public interface of the Pegel that this process imports, as JSON.

Arguments: its checkout, and places of classes and functions to describe besides today's.
"""

from __future__ import annotations

import json
import sys
from pathlib import Path

from dev.public_interface import declared, python_api, running

if __name__ == "__main__":
    checkout, places = Path(sys.argv[1]), sys.argv[2:]
    modules = {"modules": dict.fromkeys(declared.source_files(checkout), "")}
    found = python_api.describe(places) | declared.describe(checkout) | running.describe()
    print(json.dumps(modules | found))
