"""Finds PostgreSQL's programs, runs a server, and talks to it with ``psql``."""

from __future__ import annotations

import os
import shutil
import signal
import subprocess
from collections.abc import Iterator
from contextlib import contextmanager
from pathlib import Path

from dev.campaigns.runner import Program, until
from pegel.runtime.networks.free_ports import HOST
from pegel.testing import ClusterError

# The account for its processes; None: ours. PostgreSQL refuses to run as root.
ACCOUNT = "nobody" if os.geteuid() == 0 else None
USER = "postgres"


def programs() -> Path:
    """The folder with ``postgres`` and ``initdb``. Raises ClusterError."""
    found = shutil.which("postgres") or max(
        Path("/usr/lib/postgresql").glob("*/bin/postgres"), default=None
    )
    if found is None:
        raise ClusterError("PostgreSQL is not installed: `apt install postgresql`")
    return Path(found).resolve().parent


def hand_over(folder: Path) -> None:
    """Let the server's account write there."""
    if ACCOUNT is not None:
        shutil.chown(folder, ACCOUNT)


class Database:
    """The database ``postgres`` of the server at this port."""

    def __init__(self, port: int) -> None:
        self.port = port

    def command(self, statement: str) -> list[str]:
        psql = [str(programs() / "psql"), "--no-psqlrc", "--quiet", "--tuples-only", "--no-align"]
        return [*psql, f"postgresql://{USER}@{HOST}:{self.port}/postgres", "--command", statement]

    def ask(self, statement: str) -> str:
        """Raises OSError with the server's message."""
        done = subprocess.run(self.command(statement), capture_output=True, text=True, check=False)
        if done.returncode:
            raise OSError(done.stderr.strip())
        return done.stdout.strip()

    def version(self) -> str:
        return self.ask("show server_version").split()[0]


@contextmanager
def server(folder: Path, port: int) -> Iterator[Database]:
    """A new server with logical decoding, which asks for no passwords."""
    hand_over(folder)
    data = ["-D", str(folder / "postgres")]
    create = [str(programs() / "initdb"), *data, "--auth=trust", "--no-sync", "-U", USER]
    subprocess.run(create, user=ACCOUNT, cwd=folder, stdout=subprocess.DEVNULL, check=True)
    options = ["-h", HOST, "-p", str(port), "-k", str(folder), "--wal_level=logical"]
    command = [str(programs() / "postgres"), *data, *options]
    with Program(
        command, folder / "postgres.log", stop_with=signal.SIGINT, cwd=folder, user=ACCOUNT
    ):
        database = Database(port)
        until(database.version, "PostgreSQL answers")
        yield database
