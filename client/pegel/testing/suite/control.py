"""The type of the requests that the pytest fixture ``kafka`` shows to a test."""

from pegel.runtime import addons

__all__ = ["Request"]

_load = addons.named("fixture").fixture_types
assert _load is not None
_types = _load()
Request = _types["Request"]
