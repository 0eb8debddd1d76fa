"""Debian hosts that boot their own systemd, in containers of systemd-nspawn on a ``Lan``."""

from __future__ import annotations

import os
import shutil
import subprocess
from functools import partial
from pathlib import Path

from dev.campaigns import runner
from pegel.runtime.processes.tether import Tether
from pegel_bench.chaos import lan
from pegel_bench.chaos.lan import Lan, host_name

TIMEOUT = 600.0
until = partial(runner.until, timeout=TIMEOUT)
_PROGRAMS = ("debootstrap", "systemd-nspawn", "unshare", "findmnt")
_PACKAGES = "systemd,systemd-sysv,dbus,python3,python3-venv"
# In a mount namespace of its own, so that the mounts end with the host. systemd-nspawn keeps state
# in /run, and expects the unified hierarchy of control groups.
_BOOT = """
echo $$ > "$group/cgroup.procs"
mount -t tmpfs none /run
mount -t cgroup2 none /sys/fs/cgroup
mount -t overlay none -o "lowerdir=$base,upperdir=$disk/upper,workdir=$disk/work" "$disk/root"
exec systemd-nspawn --boot --directory="$disk/root" --machine="$name" --register=no --keep-unit \
    --console=read-only --resolv-conf=off --timezone=off --link-journal=no \
    --bind-ro="$wheels:/wheels"
"""


def why_not() -> str:
    """Why such hosts are not possible here; "" if they are."""
    if reason := lan.why_not():
        return reason
    if lacking := [program for program in _PROGRAMS if shutil.which(program) is None]:
        return f"needs {', '.join(lacking)} (Debian: debootstrap, systemd-container, util-linux)"
    return "" if _control_groups() else "needs control groups of version 2"


def _control_groups() -> str:
    command = ["findmnt", "--noheadings", "--first-only", "--types=cgroup2", "--output=TARGET"]
    return subprocess.run(command, capture_output=True, text=True, check=False).stdout.strip()


def make_base(folder: Path) -> None:
    """The files of an empty host. They are downloaded once, and kept in ``folder``."""
    if not folder.exists():
        unfinished = folder.with_name(f"{folder.name}.partial")
        shutil.rmtree(unfinished, ignore_errors=True)
        unfinished.mkdir(parents=True)
        command = ["debootstrap", "--variant=minbase", f"--include={_PACKAGES}", "bookworm"]
        subprocess.run([*command, unfinished], check=True, stdout=subprocess.DEVNULL)
        unfinished.rename(folder)


class Hosts:
    """Moves this process to their network, from where no package index can be reached.

    Their pip installs from ``wheels``, and their disks are in ``scratch``.
    """

    def __init__(self, base: Path, wheels: Path, scratch: Path, numbers: range) -> None:
        self._base, self._wheels, self._scratch = base, wheels, scratch
        self._lan = Lan.enter()
        self._running: dict[int, tuple[subprocess.Popen[bytes], Tether]] = {}
        self._groups = Path(_control_groups())
        for number in numbers:
            self._lan.add(number)
        self._names = Path("/etc/hosts").read_text()

    def address(self, number: int) -> str:
        return self._lan.address(number)

    def boot(self, *numbers: int) -> None:
        for number in numbers:
            disk = self._scratch / host_name(number)
            if not disk.exists():
                self._format(disk)
            if not self._lan.has(number):
                self._lan.add(number)
            self._group(number).mkdir()
            values = {
                "PATH": os.environ["PATH"],
                "group": self._group(number),
                "base": self._base,
                "disk": disk,
                "name": host_name(number),
                "wheels": self._wheels,
            }
            with (disk / "console").open("a") as console:
                process = subprocess.Popen(
                    self._lan.command(number, ["unshare", "--mount", "sh", "-ec", _BOOT]),
                    env={name: str(value) for name, value in values.items()},
                    stdin=subprocess.DEVNULL,
                    stdout=console,
                    stderr=console,
                )
            self._running[number] = process, Tether(process.pid)
        for number in numbers:
            until(lambda number=number: self._has_booted(number), f"host {number} boots")

    def _format(self, disk: Path) -> None:
        for folder in "upper/etc", "work", "root":
            (disk / folder).mkdir(parents=True)
        for name, text in {
            "hosts": self._names,
            "hostname": disk.name,
            "machine-id": "",
            "pip.conf": "[global]\nno-index = true\nfind-links = /wheels\n",
        }.items():
            (disk / "upper/etc" / name).write_text(text)

    def _group(self, number: int) -> Path:
        return self._groups / f"pegel-{os.getpid()}-{number}"

    def _init(self, number: int) -> str:
        """The process id of the host's systemd; "" until it runs."""
        files = self._group(number).glob("*/init.scope/cgroup.procs")
        return next((pid for file in files for pid in file.read_text().split()), "")

    def _has_booted(self, number: int) -> bool:
        if self._running[number][0].poll() is not None:
            raise OSError((self._scratch / host_name(number) / "console").read_text())
        return bool(self._init(number)) and not self.run(number, "systemctl show-environment")[0]

    def run(self, number: int, script: str, data: bytes = b"") -> tuple[int, str]:
        """Like ssh as root: the exit code and the output of a shell that reads ``data``."""
        done = subprocess.run(
            ["nsenter", "--target", self._init(number), "--all", "sh", "-c", f"cd; {script}"],
            env={"HOME": "/root", "PATH": "/usr/local/bin:/usr/sbin:/usr/bin"},
            input=data,
            stdout=subprocess.PIPE,
            stderr=subprocess.STDOUT,
            timeout=TIMEOUT,
            check=False,
        )
        return done.returncode, done.stdout.decode()

    def cut_power(self, *numbers: int) -> None:
        """Nobody is notified. The hosts share our kernel, so their page cache survives."""
        for number in numbers:
            self._lan.remove(number)
            (self._group(number) / "cgroup.kill").write_text("1")
        for number in numbers:
            process, tether = self._running.pop(number)
            process.wait()
            tether.cut()
            events = self._group(number) / "cgroup.events"
            until(lambda events=events: "populated 0" in events.read_text(), "its processes end")
            for folder, _, _ in os.walk(self._group(number), topdown=False):
                os.rmdir(folder)

    def replace(self, *numbers: int, keep: str = "") -> None:
        """Puts empty hosts in their place, which get only the folder ``keep`` of the old ones."""
        self.cut_power(*numbers)
        for number in numbers:
            disk = self._scratch / host_name(number)
            old = disk.rename(disk.with_suffix(".old"))
            self._format(disk)
            if keep:
                (disk / "upper" / keep).parent.mkdir(parents=True, exist_ok=True)
                (old / "upper" / keep).rename(disk / "upper" / keep)
            shutil.rmtree(old)
        self.boot(*numbers)

    def close(self) -> None:
        self.cut_power(*self._running)
        self._lan.clear()
