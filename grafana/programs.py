"""Unpacks Debian's Prometheus and Alertmanager into ``.tools/monitoring`` of the checkout.

Nothing is installed or started, so this needs no special rights.
"""

from __future__ import annotations

import shutil
import subprocess
from pathlib import Path

from pegel.text.failure_reasons import reasons_in
from pegel_deploy.monitor import programs

ROOT = Path(__file__).resolve().parents[1]
FETCHED = ROOT / ".tools" / "monitoring"
PACKAGES = ("prometheus", "prometheus-alertmanager")
# Of the packages for Prometheus' pages: 200 MB of history of time zones.
_NOT_USED = "usr/share/javascript/moment-timezone/data"


def find(name: str) -> str | None:
    """The path of an installed or unpacked program."""
    return programs.find(name, [FETCHED / "usr" / "bin"])


def fetch() -> str:
    """Unpack Debian's packages into ``.tools``; what went wrong, or nothing."""
    if shutil.which("apt-get") is None or shutil.which("dpkg-deb") is None:
        return "this system is not Debian: install Prometheus and put it on PATH"
    FETCHED.mkdir(parents=True, exist_ok=True)
    needed = (*PACKAGES, *_for_promtool())
    for packages in ((*needed, *_for_pages()), needed):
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
        return f"apt-get download {' '.join(needed)}: {reasons_in(done.stdout + done.stderr)}"
    for package in sorted(FETCHED.glob("*.deb")):
        subprocess.run(["dpkg-deb", "-x", str(package), str(FETCHED)], check=True)
        package.unlink()
    shutil.rmtree(FETCHED / _NOT_USED, ignore_errors=True)
    return ""


def _for_promtool() -> list[str]:
    """Debian 12 has promtool in Prometheus' package; Debian 13 has a package of its own."""
    asked = ["apt-cache", "show", "promtool"]
    done = subprocess.run(asked, capture_output=True, text=True, check=False)
    return ["promtool"] if "Package: promtool" in done.stdout.splitlines() else []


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
