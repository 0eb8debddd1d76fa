"""Compiles the C kernel, for ``hatch_build.py`` and for the fuzzer."""

from __future__ import annotations

import os
import shlex
import subprocess
import sys
import sysconfig
import zlib
from collections.abc import Sequence
from pathlib import Path

FOLDER = Path(__file__).parent / "client/pegel/protocol/record_batch/kernel"
# The kernel uses Python's stable ABI. It is a top-level module, so that an editable installation
# can keep it outside the checkout.
FILE_NAME = "_pegel_kernel.abi3.so"


def find_compiler() -> list[str] | None:
    """Return the command of a C compiler that works and finds Python's headers, or None.

    Looking for the program is not enough: on macOS, ``cc`` may only offer to install one.
    """
    if sys.implementation.name != "cpython":
        return None
    compiler = shlex.split(os.environ.get("CC") or sysconfig.get_config_var("CC") or "cc")
    compiler += ["-I", sysconfig.get_path("include")]
    command = [*compiler, "-E", "-x", "c", "-"]
    try:
        subprocess.run(command, input=b"#include <Python.h>\n", capture_output=True, check=True)
    except (OSError, subprocess.CalledProcessError):
        return None
    return compiler


def compile_kernel(compiler: Sequence[str], folder: Path, flags: Sequence[str] = ()) -> Path:
    """Build the kernel in ``folder``, and return its file.

    Raises:
        RuntimeError: the compiler has failed.
    """
    target = folder / FILE_NAME
    sources = sorted(FOLDER.glob("*.c"))
    checksum = zlib.crc32(b"".join(source.read_bytes() for source in sources))
    is_mac = sys.platform == "darwin"
    command = [
        *compiler,
        "-O2",
        "-fPIC",
        *(("-bundle", "-undefined", "dynamic_lookup") if is_mac else ("-shared",)),
        f"-DSOURCE_CHECKSUM={checksum}UL",
        *shlex.split(os.environ.get("CFLAGS", "")),
        *shlex.split(os.environ.get("ARCHFLAGS", "")),
        *flags,
        *map(str, sources),
        "-o",
        str(target),
    ]
    done = subprocess.run(command, capture_output=True, text=True, check=False)
    if done.returncode:
        raise RuntimeError(f"{shlex.join(command)} has failed:\n{done.stderr}")
    return target
