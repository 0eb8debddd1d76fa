"""A pytest plugin that runs a test session without one safeguard, named by PEGEL_WITHOUT."""

from __future__ import annotations

import os
from collections.abc import Iterator

import pytest

from dev.safeguards.patcher import without
from dev.safeguards.table import SAFEGUARDS
from dev.support import waiting

VARIABLE = "PEGEL_WITHOUT"


@pytest.fixture(scope="session", autouse=True)
def taken_away() -> Iterator[None]:
    with without(SAFEGUARDS[os.environ[VARIABLE]]), pytest.MonkeyPatch.context() as patch:
        patch.setattr(waiting, "LIMIT", 20.0)  # some tests wait for what now never happens
        yield
