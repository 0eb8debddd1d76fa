"""Makes sure that the real programs of ``make tool NAME=test-real`` are there.

``python -m dev.install_programs java prometheus browser`` takes the markers of the tests that need
them. It fetches what needs no privileges, and says what else has to be installed.
"""

from __future__ import annotations

import shutil
import sys
from collections.abc import Callable
from functools import cache

from dev.support import browser, kafka_jars
from grafana import programs
from pegel.testing import ClusterError


def _java() -> str:
    if not all(map(shutil.which, ("java", "javac", "mvn"))):
        return "Apache Kafka needs a JDK (17 or newer) and Maven: install them"
    try:
        kafka_jars.fetch()
    except ClusterError as error:
        return str(error)
    return ""


def _prometheus() -> str:
    def missing() -> str:
        names = ("prometheus", "promtool", "alertmanager")
        return " and ".join(name for name in names if not programs.find(name))

    if missing() and (problem := programs.fetch()):
        return problem
    return missing() and f"the system's packages lack {missing()}: put it on PATH"


def _browser() -> str:
    return "" if browser.installed_browser() else browser.MISSING


INSTALLERS: dict[str, Callable[[], str]] = {
    "java": _java,
    "prometheus": _prometheus,
    "browser": _browser,
}


@cache
def install(marker: str) -> str:
    """Fetch what tests with this marker need. Returns what is still missing, or an empty string."""
    return INSTALLERS[marker]()


if __name__ == "__main__":
    sys.exit("\n".join(filter(None, map(install, sys.argv[1:]))) or None)
