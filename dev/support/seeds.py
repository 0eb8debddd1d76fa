"""Seeds for parametrized tests: a few for every run, the rest for the long run."""

from __future__ import annotations

from collections.abc import Sequence
from typing import Any

import pytest


def quick_first(values: Sequence[Any], quick: int) -> list[Any]:
    """For ``parametrize``: all values after the first ``quick`` ones get the marker ``long``."""
    return [*values[:quick], *(pytest.param(one, marks=pytest.mark.long) for one in values[quick:])]
