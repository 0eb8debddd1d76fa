"""The byte loops of the record format: in C if the installation has them, and else in Python.

``reference.py`` defines what each function does, and ``kernel.c`` does the same much faster. The
kernel only reports what bytes say. What follows from that is decided by its callers.
"""

from __future__ import annotations

import importlib
import os
import warnings
import zlib
from pathlib import Path
from types import ModuleType
from typing import TYPE_CHECKING

from pegel.protocol.record_batch.kernel import reference
from pegel.protocol.record_batch.kernel.reference import (
    CHECKSUMS,
    DETAILS,
    GAPS,
    UNLIMITED,
    Keys,
    Run,
    WalkedRecord,
)

__all__ = [
    "CHECKSUMS",
    "DETAILS",
    "GAPS",
    "HAS_KERNEL",
    "UNLIMITED",
    "Keys",
    "Run",
    "WalkedRecord",
    "list_keys",
    "scan",
    "walk",
]

_SOURCE = Path(__file__).with_name("kernel.c")


def _load() -> ModuleType:
    """Return the compiled kernel if it was built from today's source, and else the reference."""
    if os.environ.get("PEGEL_KERNEL") == "0":
        return reference
    try:
        compiled = importlib.import_module("_pegel_kernel")
    except ModuleNotFoundError:
        return reference
    except ImportError as error:
        return _without_kernel(f"its C kernel cannot be loaded ({error})")
    # An editable installation keeps its kernel when the checkout changes. Tools that bundle a
    # program may leave the source out.
    if _SOURCE.exists() and zlib.crc32(_SOURCE.read_bytes()) != compiled.SOURCE_CHECKSUM:
        return _without_kernel(f"{_SOURCE} has changed since it was compiled")
    return compiled


def _without_kernel(reason: str) -> ModuleType:
    advice = "Install Pegel again, for example with `make install`."
    warnings.warn(f"Pegel uses slower Python code, because {reason}. {advice}", stacklevel=1)
    return reference


_loaded = _load()
HAS_KERNEL = _loaded is not reference

if TYPE_CHECKING:
    from pegel.protocol.record_batch.kernel.reference import list_keys, scan, walk
else:
    list_keys, scan, walk = _loaded.list_keys, _loaded.scan, _loaded.walk
