"""How Grafana is started, as a program or in a container."""

from __future__ import annotations

import os
from pathlib import Path

_HOMES = ("/usr/share/grafana", "/opt/homebrew/share/grafana", "/usr/local/share/grafana")
# Since Grafana 13.2, the data source for Prometheus is a plugin, which its packages move here.
_PACKAGED_PLUGINS = Path("/var/lib/grafana/plugins-bundled")


def environment(address: str, prometheus: str, dashboards: str) -> dict[str, str]:
    """Return the variables for a Grafana that shows Pegel's dashboards without a login."""
    host, _, port = address.rpartition(":")
    return {
        "GF_SERVER_HTTP_ADDR": host,
        "GF_SERVER_HTTP_PORT": port,
        "GF_AUTH_ANONYMOUS_ENABLED": "true",
        "GF_AUTH_ANONYMOUS_ORG_ROLE": "Viewer",  # the other roles are deprecated for this
        "GF_DASHBOARDS_DEFAULT_HOME_DASHBOARD_PATH": f"{dashboards}/pegel-cluster.json",
        "GF_ANALYTICS_REPORTING_ENABLED": "false",
        # An update unloads a bundled plugin, and then fails if it may not replace the files.
        "GF_PLUGINS_PREINSTALL_AUTO_UPDATE": "false",
        "PEGEL_PROMETHEUS_URL": f"http://{prometheus}",
        "PEGEL_DASHBOARDS": dashboards,
    }


def prepare(program: str, folder: Path) -> list[str]:
    """Write a configuration that keeps all of Grafana's files in ``folder``; return the command.

    The packages of Grafana name a configuration and directories that only its own user may use.
    """
    command = [program, *(["server"] if Path(program).name == "grafana" else [])]
    paths = {name: folder / f"grafana-{name}" for name in ("data", "logs", "plugins")}
    for path in paths.values():
        path.mkdir(exist_ok=True)
    paths["provisioning"] = folder / "provisioning"
    homes = Path(program).resolve().parents[1], *map(Path, _HOMES)
    if home := next((home for home in homes if (home / "public").is_dir()), None):
        command += ["--homepath", str(home)]
        for bundled in home / "data" / "plugins-bundled", _PACKAGED_PLUGINS:
            if os.path.isdir(bundled / "prometheus"):  # unlike Path.is_dir, it never raises
                paths.setdefault("bundled_plugins", bundled)
    file = folder / "grafana.ini"
    file.write_text("[paths]\n" + "".join(f"{name} = {path}\n" for name, path in paths.items()))
    return [*command, "--config", str(file)]
