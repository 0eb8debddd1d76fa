"""The command line, with a cluster of real processes."""

from __future__ import annotations

import asyncio
import subprocess
import sys

from dev.support.processes import WAIT
from pegel.testing import LocalCluster


def pegel_command(cluster: LocalCluster, *arguments: str) -> tuple[int, str, str]:
    """The exit code, standard output and standard error of ``pegel …`` with this cluster."""
    done = subprocess.run(
        [sys.executable, "-m", "pegel", *arguments, "-b", cluster.bootstrap],
        capture_output=True,
        text=True,
        timeout=WAIT,
        check=False,
    )
    return done.returncode, done.stdout, done.stderr


async def cluster_command(cluster: LocalCluster, *arguments: str) -> tuple[int, str, str]:
    process = await asyncio.create_subprocess_exec(
        sys.executable,
        "-m",
        "pegel",
        "cluster",
        *arguments,
        "--bootstrap",
        cluster.bootstrap,
        stdout=asyncio.subprocess.PIPE,
        stderr=asyncio.subprocess.PIPE,
    )
    out, err = await process.communicate()
    assert process.returncode is not None
    return process.returncode, out.decode(), err.decode()
