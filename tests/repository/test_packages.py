"""Pegel works where it is installed, without its checkout: from a wheel, an sdist or Git."""

from __future__ import annotations

import os
import re
import subprocess
import sys
import tarfile
import zipfile
from pathlib import Path

import pytest

from dev.support.walkthrough import Reader

ROOT = Path(__file__).parents[2]
_TEST = """
def test_orders(kafka):
    kafka.write("orders", b"10 euros")
    with kafka.leader("orders").kill():
        kafka.write("orders", b"20 euros")
    assert sorted(record.value for record in kafka.read("orders")) == [b"10 euros", b"20 euros"]
"""
_PAGE = """
import re, urllib.request
from urllib.parse import urljoin
from pegel.testing import LocalCluster

def get(url):
    request = urllib.request.Request(url, headers={"Accept": "text/html,*/*"})
    with urllib.request.urlopen(request, timeout=60) as page:
        return page.read().decode()

with LocalCluster(brokers=1) as cluster:
    links = re.findall(r'(?:src|href)="([^":]+[.](?:js|css))"', get(cluster.page))
    assert links
    for link in links:
        assert get(urljoin(cluster.page, link))
"""


def run(*command: str | Path, at: Path) -> str:
    # As on a machine without a C compiler; ``test_compiled.py`` has one.
    environment = os.environ | {"CC": "no-such-compiler"}
    done = subprocess.run(
        command, cwd=at, env=environment, capture_output=True, text=True, check=False
    )
    assert done.returncode == 0, (command, done.stdout, done.stderr)
    return done.stdout


def pythons() -> dict[str, Path]:
    """The oldest and the newest one here that Pegel supports, by version."""
    found = {sys.version_info.minor: Path(sys.executable)}
    for python in Path.home().glob(".pyenv/versions/3.*/bin/python"):
        version = re.match(r"3\.(\d+)\.\d+$", python.parents[1].name)
        if version and int(version[1]) >= 11:
            found.setdefault(int(version[1]), python)
    return {f"3.{minor}": found[minor] for minor in sorted({min(found), max(found)})}


@pytest.fixture(scope="module")
def wheels(tmp_path_factory: pytest.TempPathFactory) -> dict[str, Path]:
    """Of the last commit, by what each was built from."""
    if not (ROOT / ".git").exists():
        pytest.skip("needs a Git repository")
    folder = tmp_path_factory.mktemp("packages")
    run("git", "clone", "--quiet", ROOT, "clone", at=folder)
    run(sys.executable, "-m", "venv", "builder", at=folder)
    python = folder / "builder" / "bin" / "python"
    run(python, "-m", "pip", "install", "--quiet", "--upgrade", "pip", "hatchling", at=folder)
    run(python, "-m", "hatchling", "build", "-d", folder / "built", at=folder / "clone")
    (wheel,) = (folder / "built").glob("*.whl")
    (sdist,) = (folder / "built").glob("*.tar.gz")
    with tarfile.open(sdist) as archive:  # pip refuses some links, depending on its Python
        assert not [member.name for member in archive if member.issym()]
        paths = {name.partition("/")[2] for name in archive.getnames()}
        assert "grafana/prometheus/rules/alerts.yml" in paths
    found = {"checkout": wheel}
    for name, source in ("sdist", str(sdist)), ("git", f"git+file://{folder}/clone"):
        run(python, "-m", "pip", "wheel", "--no-deps", "--wheel-dir", name, source, at=folder)
        (found[name],) = (folder / name).glob("*.whl")
    return found


@pytest.mark.ci
def test_links_stay_within_the_checkout() -> None:
    """Other links would break in the image and in the packages.

    The wheel must need no link at all, because pip unpacks those of a ZIP file as text.
    """
    links = [path for path in (ROOT / "deploy").rglob("*") if path.is_symlink()]
    assert links
    for link in links:
        assert link.is_relative_to(ROOT / "deploy/image"), link
        assert not os.path.isabs(os.readlink(link)), link
        assert link.resolve(strict=True).is_relative_to(ROOT), link


@pytest.mark.nightly
def test_all_sources_lead_to_the_same_package(wheels: dict[str, Path]) -> None:
    assert len({wheel.name for wheel in wheels.values()}) == 1
    contents = [
        {one.filename: one.CRC for one in zipfile.ZipFile(wheel).infolist()}
        for wheel in wheels.values()
    ]
    assert contents[0] == contents[1] == contents[2]


@pytest.mark.nightly
@pytest.mark.process
@pytest.mark.parametrize("version", pythons())
def test_an_installed_package_has_everything(
    wheels: dict[str, Path], version: str, tmp_path: Path
) -> None:
    run(pythons()[version], "-m", "venv", "venv", at=tmp_path)
    python, pegel = tmp_path / "venv" / "bin" / "python", tmp_path / "venv" / "bin" / "pegel"
    run(python, "-m", "pip", "install", "--quiet", wheels["checkout"], at=tmp_path)
    run(python, "-m", "dev.release_gate.smoke", at=wheels["checkout"].parents[1] / "clone")
    run(python, "-m", "pip", "install", "--quiet", "pytest", "cryptography", at=tmp_path)
    version = wheels["checkout"].name.split("-")[1]
    assert f"{version} (interpreted)" in run(pegel, "--version", at=tmp_path)
    run(python, "-c", _PAGE, at=tmp_path)
    run(pegel, "deploy", "plan", "broker-1", f"--package={wheels['checkout']}", at=tmp_path)
    assert len(list(tmp_path.glob("pegel-hosts/grafana/*.json"))) == 9
    (tmp_path / "test_orders.py").write_text(_TEST)
    assert "1 passed" in run(python, "-m", "pytest", "-q", "test_orders.py", at=tmp_path)


@pytest.mark.long
@pytest.mark.process
def test_the_quick_start_works_with_only_the_package(
    wheels: dict[str, Path], tmp_path: Path
) -> None:
    with Reader() as reader:
        run(sys.executable, "-m", "venv", "venv", at=tmp_path)
        programs = tmp_path / "venv" / "bin"
        run(programs / "pip", "install", "--quiet", wheels["git"], at=tmp_path)
        assert reader.run(f". '{programs}/activate' && command -v pegel") == f"{programs}/pegel\n"
        reader.follow(ROOT / "docs" / "quick-start.md")
