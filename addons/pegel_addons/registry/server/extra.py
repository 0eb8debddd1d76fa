"""Whether the libraries for the three formats are installed, without importing them."""

from __future__ import annotations

from importlib.util import find_spec

from pegel.schemas.extra import INSTALL_COMMAND

_MODULES = ("avro", "jsonschema", "google.protobuf", "grpc_tools")


def missing_extra() -> str:
    """What to install; "" if nothing is missing."""
    try:
        is_complete = all(find_spec(name) is not None for name in _MODULES)
    except ImportError:  # of a parent package
        is_complete = False
    return "" if is_complete else f"the schema registry needs: {INSTALL_COMMAND}"
