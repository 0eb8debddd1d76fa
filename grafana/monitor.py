"""``make monitor``: runs `pegel up` and `pegel monitor` together.

Other options, such as --prometheus-port, are those of `pegel monitor`.
"""

from __future__ import annotations

import argparse
import json
import os
import signal
import subprocess
import sys

from grafana import programs
from pegel_deploy.monitor.command import monitor

_PEGEL = (sys.executable, "-m", "pegel")


def main() -> None:
    arguments, others = _parser().parse_known_args()
    is_complete = all(map(programs.find, ("prometheus", "alertmanager")))
    if arguments.fetch and not is_complete and (problem := programs.fetch()):
        print(f"monitor: {problem}", file=sys.stderr)
    if programs.find("prometheus") is None:
        sys.exit("monitor: Prometheus is not installed; on Debian, use make monitor FETCH=1")
    os.environ.setdefault("PEGEL_MONITORING_TOOLS", str(programs.FETCHED / "usr" / "bin"))
    given = {"--brokers": arguments.brokers, "--base-port": arguments.base_port}
    options = [f"{name}={value}" for name, value in given.items() if value is not None]
    options += [f"--set={setting}" for setting in arguments.set]
    data_dir = f"--data-dir={arguments.data_dir}"
    for number in (signal.SIGINT, signal.SIGTERM):
        signal.signal(number, lambda *_: sys.exit(0))
    # The cluster stops when its standard input is closed, however this process ends.
    with subprocess.Popen(
        [*_PEGEL, "up", "--json", "--until-eof", data_dir, *options],
        stdin=subprocess.PIPE,
        stdout=subprocess.PIPE,
        start_new_session=True,
    ) as cluster:
        assert cluster.stdout is not None
        ready = cluster.stdout.readline()
        if not ready:
            sys.exit("monitor: the cluster did not start")
        print(f"cluster       {json.loads(ready)['bootstrap']}", flush=True)
        monitor.main([data_dir, *others], "make monitor")


def _parser() -> argparse.ArgumentParser:
    parser = argparse.ArgumentParser(
        prog="make monitor",
        description=__doc__,
        epilog="From make: make monitor ARGS='--brokers 5'.",
    )
    cluster = "as in `pegel up` [default: as in the data directory; for a new one, {}]"
    parser.add_argument("--brokers", type=int, metavar="N", help=cluster.format(3))
    parser.add_argument("--base-port", type=int, metavar="PORT", help=cluster.format(9092))
    parser.add_argument("--data-dir", default="pegel-data", help="[default: pegel-data]")
    parser.add_argument(
        "--set",
        action="append",
        default=[],
        metavar="KEY=VALUE",
        help="a broker setting, such as http.authentication=basic; repeatable",
    )
    parser.add_argument("--fetch", action="store_true", help="unpack Debian's packages into .tools")
    return parser


if __name__ == "__main__":
    main()
