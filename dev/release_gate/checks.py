"""What the gate asks of an installed wheel. Checks raise AssertionError or CalledProcessError."""

from __future__ import annotations

import contextlib
import shlex
from collections.abc import Callable, Iterator
from pathlib import Path
from tempfile import TemporaryDirectory
from urllib.parse import quote

from dev.install_programs import install
from dev.release_gate.installation import Installation, run
from dev.release_gate.stable_abi import check_references, find_pythons
from dev.support import skip_guard
from dev.support.page_steps import Interrupt, Run, steps
from dev.support.walkthrough import Reader
from grafana.programs import find

_CHAOS = ("--rounds", "8", "--seed", "1")
_NO_SKIPS = {skip_guard.VARIABLE: "1"}
_FETCH = "import sys, urllib.request; print(urllib.request.urlopen(sys.argv[1]).read().decode())"


class NotRunError(Exception):
    """Another project's program cannot be installed; the message says why."""


def _produce_and_consume(installation: Installation) -> None:
    with _reader(installation) as reader:
        reader.take(Run(0, "pegel up"))
        _follow_readme(installation, reader, "Produce and consume")


def _bench(installation: Installation) -> None:
    with _reader(installation) as reader:
        _follow_readme(installation, reader, "Measure each ack mode")


def _monitor(installation: Installation) -> None:
    with _reader(installation) as reader:
        reader.take(Run(0, "pegel up"))
        reader.run("pegel monitor --compose pegel-monitoring")
        reader.run(f"diff -r pegel-monitoring/dashboards '{installation.clone}/grafana/dashboards'")
        problem = install("prometheus")
        if (prometheus := find("prometheus")) is None:
            raise NotRunError(problem)
        reader.run(f"export PEGEL_MONITORING_TOOLS='{Path(prometheus).parent}'")
        reader.take(Run(0, "pegel monitor", ("Ctrl-C stops…",), keeps_running=True))
        nodes_up = quote('sum(up{job="pegel"})')
        _wait_for_prometheus(reader, f"query?query={nodes_up}", ',"3"]')
        _wait_for_prometheus(reader, "rules", "PegelBrokerDown")
        reader.take(Interrupt(0))


def _wait_for_prometheus(reader: Reader, path: str, expected: str) -> None:
    fetch = shlex.join(["python", "-c", _FETCH, f"http://127.0.0.1:9090/api/v1/{path}"])
    reader.take(Run(0, f"{fetch} | grep -cF {shlex.quote(expected)}", is_repeated=True))


def _kernel(installation: Installation) -> None:
    oldest, *newer = find_pythons()
    if not newer:
        raise NotRunError("it needs two versions of Python, on the path or in pyenv")
    print(f"building with {newer[-1]}, and running with {oldest}", flush=True)
    with TemporaryDirectory() as folder:  # The installation's clone has no sources any more.
        run("git", "clone", "--quiet", "--shared", installation.clone, folder, at=Path(folder))
        check_references(Path(folder), builder=newer[-1], runner=oldest)


def _chaos(installation: Installation) -> None:
    installation.python("-m", "pegel", "chaos", *_CHAOS)


def _old_data(installation: Installation) -> None:
    _with_earlier_releases(
        installation, "tests/system/process/test_old_data.py", "tests/broker/log/test_format_3.py"
    )


def _upgrade_and_rollback(installation: Installation) -> None:
    _with_earlier_releases(installation, "tests/system/process/test_upgrade.py")


@contextlib.contextmanager
def _reader(installation: Installation) -> Iterator[Reader]:
    with Reader() as reader:
        found = reader.run(f". '{installation.programs}/activate' && command -v pegel")
        assert found == f"{installation.programs}/pegel\n", "the wheel has no command pegel"
        yield reader


def _follow_readme(installation: Installation, reader: Reader, heading: str) -> None:
    readme = (installation.clone / "README.md").read_text()
    found = steps(readme.partition(f"\n## {heading}\n")[2].partition("\n## ")[0])
    assert found, f"the README has no commands under {heading!r}"
    for step in found:
        reader.take(step)


def _with_earlier_releases(installation: Installation, *tests: str) -> None:
    installation.add_test_tools()
    # The installed bench is in no checkout, so it has to be told where the history is.
    history = str(installation.clone / ".git")
    installation.python("-m", "pytest", "-q", "-m", "", *tests, GIT_DIR=history, **_NO_SKIPS)


# Checks that add the test tools come last, because those could hide a missing dependency.
CHECKS: dict[str, Callable[[Installation], None]] = {
    "kernel": _kernel,
    "produce": _produce_and_consume,
    "bench": _bench,
    "monitor": _monitor,
    "chaos": _chaos,
    "old-data": _old_data,
    "upgrade": _upgrade_and_rollback,
}
