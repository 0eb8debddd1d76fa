"""The type of the requests that the pytest fixture ``kafka`` shows to a test."""

from pegel.runtime import entry_points

__all__ = ["Request"]

_fixture = entry_points.load("pegel.testing.suite", "control")
Request = _fixture.Request
