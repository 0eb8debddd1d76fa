"""Keeps the bench's description of the machine cheap."""

import pytest

from pegel_bench.probes import environment


@pytest.fixture(autouse=True)
def _short_copies(monkeypatch):
    """Every report measures the speed of memory, which no test needs to be exact."""
    monkeypatch.setattr(environment, "_COPIED_BYTES", 1 << 20)
