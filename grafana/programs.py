"""Where the programs are that this folder configures: Prometheus, Alertmanager, Grafana.

They are looked for on ``PATH``, in the directory that ``PEGEL_MONITORING_TOOLS`` names, and in
``.tools/monitoring`` of the checkout, where ``fetch`` unpacks Debian's packages: nothing is
installed, nothing is started, and no rights are needed for it.
"""

from __future__ import annotations

import os
import shutil
import subprocess
from pathlib import Path

ROOT = Path(__file__).resolve().parents[1]
FETCHED = ROOT / ".tools" / "monitoring"
PACKAGES = ("prometheus", "prometheus-alertmanager")
# Of the packages for Prometheus' pages: 200 MB of history of time zones.
_NOT_USED = "usr/share/javascript/moment-timezone/data"
# Other names of the same program.
_NAMES = {
    "alertmanager": ("alertmanager", "prometheus-alertmanager"),
    "grafana": ("grafana", "grafana-server"),
}


def find(name: str) -> str | None:
    """The path of ``prometheus``, ``promtool``, ``alertmanager`` or ``grafana``."""
    named = os.environ.get("PEGEL_MONITORING_TOOLS")
    directories = [*([Path(named)] if named else []), FETCHED / "usr" / "bin"]
    for candidate in _NAMES.get(name, (name,)):
        found = shutil.which(candidate)
        if found:
            return found
        for directory in directories:
            if (directory / candidate).is_file():
                return str(directory / candidate)
    return None


def fetch() -> str:
    """Unpack Debian's packages into ``.tools``; what went wrong, or nothing."""
    if shutil.which("apt-get") is None or shutil.which("dpkg-deb") is None:
        return "this system is not Debian: install Prometheus and put it on PATH"
    FETCHED.mkdir(parents=True, exist_ok=True)
    for packages in ((*PACKAGES, *_for_pages()), PACKAGES):
        done = subprocess.run(
            ["apt-get", "download", *packages],
            cwd=FETCHED,
            capture_output=True,
            text=True,
            check=False,
        )
        if done.returncode == 0:
            break
    if done.returncode:
        said = (done.stderr.strip() or done.stdout.strip()).splitlines()
        return f"apt-get download {' '.join(PACKAGES)}: {said[-1] if said else 'it failed'}"
    for package in sorted(FETCHED.glob("*.deb")):
        subprocess.run(["dpkg-deb", "-x", str(package), str(FETCHED)], check=True)
        package.unlink()
    shutil.rmtree(FETCHED / _NOT_USED, ignore_errors=True)
    return ""


def _for_pages() -> list[str]:
    """Packages with the scripts and fonts of Prometheus' pages: of all that it depends on."""
    asked = ["apt-cache", "depends", "--recurse"]
    asked += [
        f"--no-{kind}"
        for kind in (
            "recommends",
            "suggests",
            "conflicts",
            "breaks",
            "replaces",
            "enhances",
        )
    ]
    done = subprocess.run([*asked, PACKAGES[0]], capture_output=True, text=True, check=False)
    return sorted({x for x in done.stdout.splitlines() if x.startswith(("libjs-", "fonts-"))})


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
            return [program], "it is not installed, only unpacked, and there is no unshare"
        if tried.returncode == 0:
            return [*wrapped, program], ""
    return [program], f"it is not installed, only unpacked: {tried.stderr.strip()}"
