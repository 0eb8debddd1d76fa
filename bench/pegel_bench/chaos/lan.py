"""A simulated network: each host is a network namespace with one cable to a common switch.

Nothing here has a name in the system. A namespace exists only while a process has it open, so the
kernel removes everything when this process exits, however that happens, and campaigns can run side
by side.
"""

from __future__ import annotations

import ctypes
import os
import shutil
import subprocess
import sys
import tempfile
import threading
from collections.abc import Callable, Iterable
from typing import ClassVar, TypeVar

from pegel.testing.network import OUTSIDE

T = TypeVar("T")

_PROGRAMS = ("ip", "mount", "nsenter")
_CLONE_NEWNS, _CLONE_NEWNET = 0x0002_0000, 0x4000_0000  # linux/sched.h
_SWITCH, _PORT = "switch", "eth0"
# Nobody has this address: the switch forwards such frames to everybody, and all ignore them.
_NOWHERE = "02:00:00:00:ff:ff"
HOSTS_MAX = 100
NAMES_BYTES = 4096


def why_not() -> str:
    """Why such a network is not possible here; "" if it is."""
    if sys.platform != "linux":
        return "needs Linux (network namespaces)"
    if os.geteuid() != 0:
        return "needs root (network namespaces)"
    lacking = [program for program in _PROGRAMS if shutil.which(program) is None]
    return f"needs {', '.join(lacking)} (Debian: iproute2, mount, util-linux)" if lacking else ""


def host_name(number: int) -> str:
    return f"broker-{number}"


class Lan:
    """Moves this process to the switch, where clients are, and adds hosts around it.

    Hosts are identified by numbers; ``OUTSIDE`` is the switch itself. A file with their names
    replaces /etc/hosts for this process and all its children. Use ``enter``, as a process can have
    only one such network.
    """

    _entered: ClassVar[Lan | None] = None

    def __init__(self) -> None:
        self._addresses: dict[int, str] = {OUTSIDE: f"10.77.0.{HOSTS_MAX + 1}"}
        self._namespaces: dict[int, int] = {}  # file descriptors that keep them alive
        self._cuts: set[tuple[int, int]] = set()
        self._moves = 0
        _unshare(_CLONE_NEWNET | _CLONE_NEWNS)
        _run("mount", "--make-rprivate", "/")
        self._names, path = tempfile.mkstemp(prefix="pegel-names-")
        try:
            os.fchmod(self._names, 0o644)
            self._write_names()
            _run("mount", "--bind", path, "/etc/hosts")
        finally:
            os.unlink(path)  # the file exists as long as the mount
        _run("ip", "link", "set", "lo", "up")
        _run("ip", "link", "add", _SWITCH, "type", "bridge")
        _run("ip", "addr", "add", f"{self._addresses[OUTSIDE]}/24", "dev", _SWITCH)
        _run("ip", "link", "set", _SWITCH, "up")

    @classmethod
    def enter(cls) -> Lan:
        """Return the network of this process, creating it if necessary.

        The process stays in it: threads that resolve names would not move along to another one.

        Raises:
            OSError: the system does not allow namespaces.
        """
        if cls._entered is None:
            cls._entered = cls()
        return cls._entered

    def clear(self) -> None:
        """Remove all hosts and all cuts."""
        for host in list(self._namespaces):
            self.remove(host)
        self._cuts.clear()

    # -- hosts

    def add(self, host: int) -> None:
        """Add a host with its cable plugged in; one that was removed gets its old address."""
        self._addresses.setdefault(host, f"10.77.0.{host}")
        self._write_names()
        self._namespaces[host] = self._in_thread(None, _new_namespace)
        # Always the same, as for a real network card: others may have cached it.
        own, cable = f"02:00:00:00:00:{host:02x}", f"cable-{host}"
        _run(
            "ip",
            "link",
            "add",
            cable,
            "type",
            "veth",
            "peer",
            "name",
            _PORT,
            "address",
            own,
            "netns",
            self._path(host),
        )
        _run("ip", "link", "set", cable, "master", _SWITCH, "up")
        self._ip(host, "link", "set", "lo", "up")
        self._ip(host, "addr", "add", f"{self._addresses[host]}/24", "dev", _PORT)
        self._ip(host, "link", "set", _PORT, "up")

    def remove(self, host: int) -> None:
        """Remove a host and its connections without notifying anybody, as in a power failure."""
        _run("ip", "link", "del", f"cable-{host}")
        os.close(self._namespaces.pop(host))
        self._cuts = {cut for cut in self._cuts if host != cut[0]}

    def has(self, host: int) -> bool:
        return host in self._namespaces

    def address(self, host: int) -> str:
        return self._addresses[host]

    def readdress(self, host: int) -> None:
        """Give the host a new address from its next ``add`` on; its name stays."""
        self._moves += 1
        self._addresses[host] = f"10.77.0.{HOSTS_MAX + 1 + self._moves % HOSTS_MAX}"

    def command(self, host: int, command: Iterable[str]) -> list[str]:
        """The command line that runs ``command`` on a host, in the same process."""
        return ["nsenter", f"--net={self._path(host)}", *command]

    def inside(self, host: int, work: Callable[[], T]) -> T:
        """Run ``work`` on a host: its sockets stay there, whatever happens to the cables."""
        return self._in_thread(self._namespaces[host], work)

    # -- cables and links

    def unplug(self, host: int) -> None:
        _run("ip", "link", "set", f"cable-{host}", "down")

    def plug(self, host: int) -> None:
        _run("ip", "link", "set", f"cable-{host}", "up")

    def cut(self, source: int, target: int) -> None:
        """Drop everything that ``source`` sends to ``target``; neither is notified."""
        self._cuts.add((source, target))
        self.silence(source, self._addresses[target])

    def silence(self, source: int, address: str) -> None:
        """Drop everything that ``source`` sends to this address, which no host need have."""
        self._neighbour(source, "replace", address, "lladdr", _NOWHERE, "nud", "permanent")

    def separate(self, some: Iterable[int], others: Iterable[int]) -> None:
        """Drop everything between two groups, in both directions."""
        rest = tuple(others)
        for one in some:
            for other in rest:
                if one != other:
                    self.cut(one, other)
                    self.cut(other, one)

    def heal(self) -> None:
        """Plug in all cables, and restore all links."""
        for source, target in sorted(self._cuts):
            self._neighbour(source, "del", self._addresses[target])
        self._cuts.clear()
        for host in self._namespaces:
            self.plug(host)

    def _neighbour(self, host: int, *words: str) -> None:
        if host == OUTSIDE:
            _run("ip", "neigh", *words, "dev", _SWITCH)
        elif host in self._namespaces:
            self._ip(host, "neigh", *words, "dev", _PORT)

    # -- the operating system

    def _path(self, host: int) -> str:
        return f"/proc/{os.getpid()}/fd/{self._namespaces[host]}"

    def _ip(self, host: int, *words: str) -> None:
        _run(*self.command(host, ["ip", *words]))

    def _write_names(self) -> None:
        """Write in place, as the file is mounted, and in one call, as others read it constantly."""
        known = sorted(self._addresses.items())
        lines = [f"{address} {host_name(host)}\n" for host, address in known if host != OUTSIDE]
        text = "".join(["127.0.0.1 localhost\n", *lines]).encode().ljust(NAMES_BYTES, b"\n")
        os.pwrite(self._names, text, 0)

    def _in_thread(self, namespace: int | None, work: Callable[[], T]) -> T:
        """Run this in a separate thread, which can be in another namespace than its process."""
        results: list[T] = []
        errors: list[BaseException] = []

        def run() -> None:
            try:
                if namespace is not None:
                    _enter(namespace)
                results.append(work())
            except BaseException as error:
                errors.append(error)

        thread = threading.Thread(target=run, daemon=True)
        thread.start()
        thread.join()
        if errors:
            raise errors[0]
        return results[0]


def _new_namespace() -> int:
    _unshare(_CLONE_NEWNET)
    return os.open("/proc/thread-self/ns/net", os.O_RDONLY | os.O_CLOEXEC)


def _unshare(flags: int) -> None:
    # Python has os.unshare and os.setns only since 3.12.
    libc = ctypes.CDLL(None, use_errno=True)
    if libc.unshare(flags):
        number = ctypes.get_errno()
        raise OSError(number, f"cannot create network namespaces: {os.strerror(number)}")


def _enter(namespace: int) -> None:
    libc = ctypes.CDLL(None, use_errno=True)
    if libc.setns(namespace, _CLONE_NEWNET):
        number = ctypes.get_errno()
        raise OSError(number, os.strerror(number))


def _run(*command: str) -> None:
    done = subprocess.run(command, capture_output=True, text=True, check=False)
    if done.returncode:
        raise OSError(f"{' '.join(command)}: {done.stderr.strip()}")
