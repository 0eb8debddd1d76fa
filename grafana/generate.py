"""Generates the dashboards and the Compose file: ``python -m grafana.generate``."""

from __future__ import annotations

import json
from pathlib import Path

from grafana.boards import BOARDS
from grafana.panels import dashboard_json
from pegel_deploy.monitor import configuration

HERE = Path(__file__).resolve().parent
_DEFAULT_PORTS = configuration.Targets(["localhost:9098", "localhost:9099", "localhost:9100"])


def dashboards() -> dict[Path, str]:
    """The JSON file of each dashboard."""
    return {
        HERE / "dashboards" / f"{board.uid}.json": json.dumps(
            dashboard_json(board, BOARDS), indent=1
        )
        + "\n"
        for board in BOARDS
    }


def files() -> dict[Path, str]:
    """What each committed file has to hold."""
    compose = configuration.compose_files(_DEFAULT_PORTS, desktop=False)
    names = "compose.yml", configuration.PROMETHEUS_FILE, configuration.ALERTMANAGER_FILE
    return dashboards() | {HERE / name: compose[name] for name in names}


def main() -> None:
    for path, text in files().items():
        path.parent.mkdir(exist_ok=True)
        path.write_text(text)
        print(path.relative_to(HERE.parent))


if __name__ == "__main__":
    main()
