"""An emulated arm64 Python that runs this checkout. Needs Debian on x86-64, and a cross-compiler.

Nothing is installed: Debian's arm64 Python, QEMU and the wheels are unpacked into one folder.
"""

from __future__ import annotations

import importlib.metadata
import re
import shlex
import shutil
import subprocess
import sys
import tomllib
from pathlib import Path

from kernel_build import compile_kernel

ROOT = Path(__file__).resolve().parents[2]
COMPILER = "aarch64-linux-gnu-gcc"
_SOURCES = [
    ROOT / name for name in ("client", "tools", "controller", "broker", "bench", "deploy", "addons")
]
_EXTRAS = ("tls", "schemas", "s3")
# Debian 12 has glibc 2.36.
_PLATFORMS = ("manylinux2014", *(f"manylinux_2_{minor}" for minor in range(17, 37)))
# QEMU's Cortex-A72 has the optional crypto instructions, and no option removes them. This is the
# x86 instruction that sets the register ID_AA64ISAR0, with its value for AES, PMULL, SHA and CRC32.
_WITH_CRYPTO = re.compile(rb"(\x48\xc7\x80....)\x20\x11\x01\x00", re.DOTALL)
_ONLY_CRC32 = b"\x00\x00\x01\x00"


def make_python(folder: Path) -> Path:
    """Return a program in ``folder`` that acts as ``python``, also for the processes it starts."""
    system, venv = folder / "system", folder / "venv"
    _unpack_debian(folder / "apt", system)
    real = (system / "usr/bin/python3").resolve()
    site = venv / "lib" / real.name / "site-packages"
    _install_wheels(site, real.name.removeprefix("python"))
    headers = system / "usr/include"
    compile_kernel([COMPILER, "-I", str(headers / real.name), "-idirafter", str(headers)], site)
    (site / "pegel.pth").write_text("".join(f"{source}\n" for source in _SOURCES))
    _copy_metadata(site / "pegel-0.dist-info")
    (venv / "pyvenv.cfg").write_text(f"home = {real.parent}\n")
    emulator = [str(_without_crypto(system)), "-cpu", "cortex-a72", "-L", str(system)]
    python = venv / "bin/python"
    python.parent.mkdir()
    python.write_text(
        "#!/bin/sh\n"
        "ulimit -c 0\n"
        "unset PYTHONDONTWRITEBYTECODE\n"  # Compiling to bytecode takes long under emulation.
        f"export PYTHONPYCACHEPREFIX={shlex.quote(str(folder / 'bytecode'))}\n"
        f'exec {shlex.join(emulator)} -0 "$0" {shlex.quote(str(real))} "$@"\n'
    )
    python.chmod(0o755)
    if real.name == f"python{sys.version_info.major}.{sys.version_info.minor}":
        prefix = f"pycache_prefix={folder / 'bytecode'}"
        everything = [*_SOURCES, system / "usr/lib" / real.name]
        subprocess.run(
            [sys.executable, "-X", prefix, "-m", "compileall", "-qq", *everything], check=False
        )
    return python


def _unpack_debian(state: Path, system: Path) -> None:
    archives = state / "archives"
    for name in ("lists", "archives"):
        (state / name / "partial").mkdir(parents=True)
    apt = [
        "apt-get",
        "-qq",
        "-oAPT::Architecture=arm64",
        "-oAPT::Architectures=arm64",
        f"-oDir::State={state}",
        f"-oDir::Cache={state}",
        "-oDir::State::status=/dev/null",
        "-oAcquire::Languages=none",
    ]
    # A source that has no arm64 packages matters only if a package is then not found.
    subprocess.run([*apt, "update"], check=False)
    download = [*apt, "install", "--yes", "--download-only", "--no-install-recommends"]
    subprocess.run([*download, "python3", "libpython3-dev", "libstdc++6"], check=True)
    subprocess.run(["apt-get", "-qq", "download", "qemu-user-static"], cwd=archives, check=True)
    for package in sorted(archives.glob("*.deb")):
        subprocess.run(["dpkg-deb", "--extract", package, system], check=True)


def _install_wheels(site: Path, version: str) -> None:
    project = tomllib.loads((ROOT / "pyproject.toml").read_text())["project"]
    extras = [one for extra in _EXTRAS for one in project["optional-dependencies"][extra]]
    options = [
        "--quiet",
        "--no-compile",
        "--only-binary=:all:",
        f"--constraint={ROOT / 'dev/constraints.txt'}",
        f"--python-version={version}",
        f"--target={site}",
        *(f"--platform={platform}_aarch64" for platform in _PLATFORMS),
    ]
    pip = [sys.executable, "-m", "pip", "install", *options]
    subprocess.run([*pip, *project["dependencies"], *extras], check=True)


def _copy_metadata(target: Path) -> None:
    """The command line finds its subcommands through the entry points."""
    target.mkdir()
    for name in ("METADATA", "entry_points.txt"):
        (target / name).write_text(importlib.metadata.distribution("pegel").read_text(name) or "")


def _without_crypto(system: Path) -> Path:
    """Return a copy of QEMU whose Cortex-A72 has CRC32 alone, as a Raspberry Pi's has."""
    original, copy = system / "usr/bin/qemu-aarch64-static", system / "usr/bin/qemu-pi"
    copy.write_bytes(_WITH_CRYPTO.sub(lambda found: found[1] + _ONLY_CRC32, original.read_bytes()))
    shutil.copymode(original, copy)
    return copy
