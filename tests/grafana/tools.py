"""The real Prometheus, Alertmanager and promtool, for tests with the marker ``prometheus``."""

from __future__ import annotations

from grafana import programs

ROOT = programs.ROOT


def tool(name: str) -> str:
    """The path of ``prometheus``, ``promtool`` or ``alertmanager``."""
    found = programs.find(name)
    assert found, f"{name} is not installed: give this test the marker prometheus"
    return found
