"""Test Pegel's client and the manual's examples with other systems.

Results are kept in found.json, so that one system can be tested again on its own.
"""

from __future__ import annotations

import argparse
import os
import subprocess
import sys
import tempfile
from collections.abc import Iterator, Mapping
from contextlib import contextmanager
from pathlib import Path

from dev.compatibility import kept
from dev.compatibility.peer import running_peer
from dev.compatibility.releases import BOOTSTRAP_VARIABLE, LOGIN_VARIABLE, RELEASES, running
from dev.compatibility.table import Outcome, failures, read, table
from pegel.testing import ClusterError

_SUITE = Path(__file__).parents[2] / "tests/client/suite"
_PEGEL, _PEER = "Pegel", "hangs up"
SYSTEMS = {
    **{release.title.split()[-1]: release.title for release in RELEASES},
    "pegel": _PEGEL,
    "peer": _PEER,
}


def main() -> int:
    """0 where all works but what a system is too old for."""
    parser = argparse.ArgumentParser(prog="python -m dev compatibility", description=__doc__)
    parser.add_argument(
        "systems", nargs="*", metavar="SYSTEM", default=[*SYSTEMS], help=", ".join(SYSTEMS)
    )
    parser.add_argument(
        "--only", default="", metavar="EXPRESSION", help="tests to run, as for pytest's -k"
    )
    arguments = parser.parse_args()
    chosen = arguments.systems
    unknown = [name for name in chosen if name not in SYSTEMS]
    if unknown:
        parser.error(f"there is no {unknown[0]}; choose from {', '.join(SYSTEMS)}")
    found = kept.load()
    for title in (SYSTEMS[name] for name in chosen):
        print(f"{title} …", file=sys.stderr, flush=True)
        try:
            before = found.get(title, {}) if arguments.only else {}
            found[title] = {**before, **_try(title, arguments.only)}
        except ClusterError as error:
            print(f"compatibility: {title}: {error}", file=sys.stderr)
            return 2
        kept.save({title: found[title] for title in SYSTEMS.values() if title in found})
    print(table(found))
    wrong = failures(found)
    print("\n".join(wrong), file=sys.stderr)
    return int(bool(wrong))


@contextmanager
def _serving(title: str) -> Iterator[Mapping[str, str]]:
    """The variables by which the suite finds a system; it brings Pegel itself."""
    if title == _PEGEL:
        yield {}
    elif title == _PEER:
        with running_peer() as bootstrap:
            yield {BOOTSTRAP_VARIABLE: bootstrap}
    else:
        (release,) = [release for release in RELEASES if release.title == title]
        with running(release) as served:
            yield {BOOTSTRAP_VARIABLE: served.bootstrap, LOGIN_VARIABLE: served.login}


def _try(title: str, only: str) -> dict[str, Outcome]:
    chosen = "[pegel" if title == _PEGEL else "[kafka"
    if only:
        chosen += f" and ({only})"
    if title == _PEER:  # it has neither transactions nor authentication
        chosen += " and not transactions and not test_login"
    with _serving(title) as variables, tempfile.TemporaryDirectory() as folder:
        report = Path(folder, "report.xml")
        done = subprocess.run(
            [
                sys.executable,
                "-m",
                "pytest",
                "-q",
                "-n",
                "0",
                "-m",
                "",
                "-k",
                chosen,
                str(_SUITE),
                f"--junitxml={report}",
            ],
            env={**os.environ, **variables},
            capture_output=True,
            text=True,
            check=False,
        )
        if not report.exists():
            raise ClusterError(f"the suite did not run: {(done.stdout + done.stderr)[-2000:]}")
        return read(report.read_text())


if __name__ == "__main__":
    sys.exit(main())
