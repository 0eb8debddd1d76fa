"""Finds Prometheus, Alertmanager and Grafana: on ``PATH``, or in ``PEGEL_MONITORING_TOOLS``."""

from __future__ import annotations

import os
import shutil
import subprocess
from collections.abc import Sequence
from pathlib import Path

# Other names of the same program.
_NAMES = {
    "alertmanager": ("alertmanager", "prometheus-alertmanager"),
    "grafana": ("grafana", "grafana-server"),
}
# Grafana's packages put their commands here, and Debian has these only on the PATH of root.
_SYSTEM_FOLDERS = ("/usr/local/sbin", "/usr/sbin")


def find(name: str, folders: Sequence[Path] = ()) -> str | None:
    """The path of ``prometheus``, ``promtool``, ``alertmanager`` or ``grafana``.

    ``folders`` are searched after those, and the system's folders last.
    """
    named = os.environ.get("PEGEL_MONITORING_TOOLS", "")
    places = [os.environ.get("PATH", os.defpath), named, *map(str, folders), *_SYSTEM_FOLDERS]
    path = os.pathsep.join(filter(None, places))
    found = (shutil.which(candidate, path=path) for candidate in _NAMES.get(name, (name,)))
    return next(filter(None, found), None)


# Debian's programs read their pages and templates from here, and nowhere else.
_SHARE = Path("/usr/share")
_OVERLAY = 'mount -t overlay pegel -o lowerdir="$0:/usr/share" /usr/share && exec "$@"'


def in_its_place(program: str) -> tuple[list[str], str]:
    """The command for a program that may only be unpacked, and why it cannot run, if so.

    Only this program sees its files in the place where they would be installed.
    """
    share = Path(program).resolve().parents[1] / "share"
    if share == _SHARE or not (share / "prometheus").is_dir():
        return [program], ""
    for rights in ([], ["--user", "--map-root-user"]):
        wrapped = ["unshare", "--mount", *rights, "sh", "-c", _OVERLAY, str(share)]
        try:
            tried = subprocess.run([*wrapped, "true"], capture_output=True, text=True, check=False)
        except FileNotFoundError:
            return [program], "an unpacked package needs the command unshare, which is missing"
        if tried.returncode == 0:
            return [*wrapped, program], ""
    return [program], f"the unpacked package cannot be mounted: {tried.stderr.strip()}"
