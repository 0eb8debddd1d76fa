"""A pytest plugin that fails a skipped test, unless the skip is expected on a complete machine.

``PEGEL_TEST_NO_SKIPS=1`` turns it on. Otherwise, a missing program would pass for a success.
"""

from __future__ import annotations

import os
import re
from collections.abc import Generator
from typing import TypeVar

import pytest

VARIABLE = "PEGEL_TEST_NO_SKIPS"
# Regular expressions for the test's id, and for the reason.
_EXPECTED = (
    (r"client/suite/.*\[kafka", "what only Pegel has|this system has"),
    (r"grafana/test_exporter\.py", "needs kafka_exporter"),
    (r"interop/test_clients\.py", "needs brokers that may be killed"),
    (r"process/test_data_directories\.py", "/dev/fuse"),
    (r"process/test_lifecycle\.py", "nohup"),
    (r"scheduling/test_alarm\.py", "needs time namespaces"),
)

R = TypeVar("R", pytest.TestReport, pytest.CollectReport)


def _judged(report: R) -> R:
    if os.environ.get(VARIABLE) and report.skipped and not hasattr(report, "wasxfail"):
        *_, reason = report.longrepr
        if not any(re.search(a, report.nodeid) and re.search(b, reason) for a, b in _EXPECTED):
            report.outcome = "failed"
            report.longrepr = (
                f"{reason}\nNo test may be skipped with {VARIABLE}: provide what this one needs, "
                "or list it in dev/support/skip_guard.py."
            )
    return report


@pytest.hookimpl(wrapper=True, tryfirst=True)
def pytest_runtest_makereport() -> Generator[None, pytest.TestReport, pytest.TestReport]:
    return _judged((yield))


@pytest.hookimpl(wrapper=True, tryfirst=True)
def pytest_make_collect_report() -> Generator[None, pytest.CollectReport, pytest.CollectReport]:
    return _judged((yield))
