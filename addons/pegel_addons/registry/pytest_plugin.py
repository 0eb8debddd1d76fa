"""The pytest fixture ``schema_registry``. Pytest loads this in every run, so it imports late."""

from __future__ import annotations

from collections.abc import Iterator

import pytest


@pytest.fixture
def schema_registry() -> Iterator[str]:
    """The URL of an empty schema registry for this test alone. It needs no cluster."""
    from pegel_addons.registry.server.embedded import embedded_registry
    from pegel_addons.registry.server.extra import missing_extra

    if problem := missing_extra():
        pytest.fail(problem, pytrace=False)
    with embedded_registry() as url:
        yield url
