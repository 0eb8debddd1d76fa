"""Checks that a kernel from the newest Python's headers counts references on the oldest Python.

From Python 3.12 on, None, booleans and small integers are immortal, so the headers may leave out
references that Python 3.11 needs.
"""

from __future__ import annotations

import os
import pickle
import re
import subprocess
import sys
from pathlib import Path
from tempfile import TemporaryDirectory

from dev.fuzz import kernel, key_table

_OLDEST_SUPPORTED = (3, 11)
_SEEDS = 30
_COUNTER = Path(__file__).with_name("count_references.py")
_ROOT = Path(__file__).resolve().parents[2]
_VERSION = "import sys, kernel_build as k; k.find_compiler() and print(*sys.version_info[:3])"
_BUILD = (
    "import pathlib, sys, kernel_build as k; "
    "k.compile_kernel(k.find_compiler(), pathlib.Path(sys.argv[1]))"
)


def find_pythons() -> list[Path]:
    """Return the supported Pythons on the path and in pyenv that can build, the oldest first."""
    pyenv = Path(os.environ.get("PYENV_ROOT") or Path.home() / ".pyenv")
    found: dict[tuple[int, ...], Path] = {sys.version_info[:3]: Path(sys.executable)}
    for folder in (*map(Path, os.get_exec_path()), *sorted(pyenv.glob("versions/*/bin"))):
        for python in sorted(folder.glob("python3.*")):
            name = re.fullmatch(r"python3\.(\d+)", python.name)
            if name and (3, int(name[1])) >= _OLDEST_SUPPORTED and os.access(python, os.X_OK):
                command = [str(python), "-B", "-c", _VERSION]
                done = subprocess.run(command, cwd=_ROOT, capture_output=True, check=False)
                if not done.returncode and done.stdout:
                    found.setdefault(tuple(map(int, done.stdout.split())), python)
    return [found[version] for version in sorted(found)]


def check_references(checkout: Path, *, builder: Path, runner: Path) -> None:
    """Build the checkout's kernel with one Python, and call that kernel with another.

    Raises:
        CalledProcessError: the build has failed, or the calls have changed a reference count.
    """
    calls = [c for seed in range(_SEEDS) for c in (*kernel.calls(seed), *key_table.calls(seed))]
    wanted = pickle.dumps(calls)
    with TemporaryDirectory() as folder:
        subprocess.run([builder, "-B", "-c", _BUILD, folder], cwd=checkout, check=True)
        subprocess.run([runner, "-I", _COUNTER, folder], input=wanted, check=True)
