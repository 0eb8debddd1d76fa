"""A short run of each application: a leader, each coordinator and the application are killed."""

from __future__ import annotations

from pathlib import Path

import pytest

from dev.campaigns.exactly_once.applications import APPLICATIONS
from dev.campaigns.exactly_once.run import play

SECONDS = 20.0
_NEEDS_JAVA = [
    pytest.mark.java,
]

pytestmark = [pytest.mark.interop, pytest.mark.process, pytest.mark.nightly]


@pytest.mark.parametrize(
    "name",
    [pytest.param(name, marks=_NEEDS_JAVA if name == "streams" else ()) for name in APPLICATIONS],
)
def test_each_record_counts_once_whatever_is_killed(name: str, tmp_path: Path) -> None:
    assert play(APPLICATIONS[name], SECONDS, tmp_path) == []
