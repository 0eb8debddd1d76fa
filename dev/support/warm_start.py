"""Runs ``python -m pegel …`` without the imports, by forking a process that has already done them.

A test suite starts some hundred commands and nodes, and each would spend half a second of processor
time on imports. The result is equivalent: a child of this process, with the arguments, streams,
working directory, umask and environment that ``Popen`` was given. With
``executable=sys.executable``, a process is started normally. The bench's load generators are
forked too, if the bench runs in the test's own process.
"""

from __future__ import annotations

import atexit
import ctypes
import gc
import inspect
import io
import json
import os
import runpy
import signal
import socket
import subprocess
import sys
import threading
import time
from collections.abc import Mapping, Sequence
from contextlib import suppress
from importlib import import_module
from typing import Any

_COMMANDS = [[sys.executable, "-m", module] for module in ("pegel", "pegel_bench.load.worker")]
# What commands import only after parsing their arguments.
_LATE = (
    "pegel.client",
    "pegel_tools.health.collecting.examination",
    "pegel_tools.health.wording.partitions",
    "pegel_tools.balance",
    "pegel_broker.config.server_properties",
    "pegel_deploy.local_cluster.startup_barrier",
    "pegel_broker.node.first_start_settings",
    "pegel_broker.node.run",
    "uvloop",
)
# The APIs whose codecs most commands and nodes would generate.
_COMMON_APIS = ("API_VERSIONS", "METADATA", "PRODUCE", "FETCH", "LIST_OFFSETS", "FIND_COORDINATOR",
                "CREATE_TOPICS", "DESCRIBE_CLUSTER", "DESCRIBE_CONFIGS")  # fmt: skip
_ADOPT = 36  # prctl: PR_SET_CHILD_SUBREAPER
_ENVIRONMENT = dict(os.environ)  # before any test changes it
_start_cold = getattr(subprocess.Popen, "_execute_child", None)


def install() -> None:
    """Enable this for the current process. Without effect on systems other than Linux."""
    if sys.platform == "linux":
        subprocess.Popen._execute_child = _start  # type: ignore[attr-defined]


def _start(popen: Any, *given: Any) -> None:
    asked = dict(zip(_PARAMETERS, given, strict=True))
    environment = dict(os.environ if asked["env"] is None else asked["env"])
    if not _is_usual(asked, environment):
        _start_cold(popen, *given)  # type: ignore[misc]
        return
    pipes = ("p2cread", "p2cwrite", "c2pread", "c2pwrite", "errread", "errwrite")
    mask = os.umask(0)
    os.umask(mask)
    request = {
        "module": _without_flag(asked["args"])[2],
        "arguments": _without_flag(asked["args"])[3:],
        "environment": environment,
        "mask": mask,
        "folder": os.path.abspath(asked["cwd"] or "."),
        "session": asked["start_new_session"],
    }
    streams = [asked["p2cread"], asked["c2pwrite"], asked["errwrite"]]
    streams = [own if given == -1 else given for own, given in enumerate(streams)]
    try:
        popen.pid = _nursery().start(json.dumps(request).encode(), streams)
        popen._child_created = True
    finally:
        popen._close_pipe_fds(*(asked[name] for name in pipes))


_PARAMETERS = list(inspect.signature(_start_cold).parameters)[1:] if _start_cold else []
_USUAL = {"executable": None, "preexec_fn": None, "pass_fds": (), "shell": False, "umask": -1,
          "gid": None, "gids": None, "uid": None, "process_group": -1}  # fmt: skip


def _without_flag(args: Sequence[Any]) -> list[Any]:
    """Drop ``-P``, which matters only for imports; the warm process has done those already."""
    return [args[0], *args[2:]] if list(args[1:2]) == ["-P"] else list(args)


def _is_usual(asked: Mapping[str, Any], environment: Mapping[str, str]) -> bool:
    args = asked["args"]
    return (
        not isinstance(args, str | bytes | os.PathLike)
        and _without_flag(args)[:3] in _COMMANDS
        and all(asked[name] == value for name, value in _USUAL.items())
        and _python(environment) == _python(_ENVIRONMENT)
    )


def _python(environment: Mapping[str, str]) -> Mapping[str, str]:
    """The variables that an interpreter reads only once, when it starts."""
    locale = next(
        (found for name in ("LC_ALL", "LC_CTYPE", "LANG") if (found := environment.get(name))), "C"
    )
    anytime = {"PYTHONUNBUFFERED", "PYTHONDONTWRITEBYTECODE", "PYTHONPYCACHEPREFIX"}
    return {k: v for k, v in environment.items() if k[:6] == "PYTHON" and k not in anytime} | {
        # The C locale implies UTF-8 as well (PEP 538).
        "utf-8": str(locale.lower().endswith(("utf-8", "utf8", "c", "posix")))
    }


class _Nursery:
    """The process that has imported everything, and the connection to it."""

    def __init__(self) -> None:
        self._adopt = ctypes.CDLL(None).prctl
        self._lock = threading.Lock()
        self._socket, theirs = socket.socketpair(socket.AF_UNIX, socket.SOCK_SEQPACKET)
        with theirs:
            self.process = subprocess.Popen(
                [sys.executable, "-P", __file__, str(theirs.fileno())],
                stdin=subprocess.DEVNULL,
                stdout=subprocess.DEVNULL,
                pass_fds=[theirs.fileno()],
            )

    def start(self, request: bytes, streams: list[int]) -> int:
        """Start a new process, and return its id."""
        with self._lock:
            self._adopt(_ADOPT, 1, 0, 0, 0)  # its parent exits immediately, so it becomes our child
            try:
                socket.send_fds(self._socket, [request], streams)
                pid = int(self._socket.recv(20))
                self._socket.recv(1)
            finally:
                self._adopt(_ADOPT, 0, 0, 0, 0)
            return pid

    def close(self) -> None:
        self._socket.close()
        self.process.kill()
        self.process.wait()


_nurseries: dict[int, _Nursery] = {}


def _nursery() -> _Nursery:
    """The one of this process, not of the process from which it was forked."""
    if os.getpid() not in _nurseries:
        _nurseries[os.getpid()] = _Nursery()
    return _nurseries[os.getpid()]


@atexit.register
def _stop_nursery() -> None:
    """Python may otherwise warn of its socket and its process after the last test."""
    if nursery := _nurseries.get(os.getpid()):
        nursery.close()


# -- in the preloaded process


def _preload() -> None:
    """Do once what each command would do: find the commands, import them, and generate codecs."""
    from pegel.protocol.api_keys import APIS, ApiKey
    from pegel.protocol.compiler import struct_codec
    from pegel.protocol.messages import REQUESTS, RESPONSES
    from pegel.runtime import addons, entry_points
    from pegel_tools.cli.main import BUILT_IN

    for name in entry_points.names("pegel.commands"):
        entry_points.load("pegel.commands", name)
    for addon in addons.installed():
        for load in filter(None, [*addon.commands.values(), addon.cluster_page]):
            load()
    for module in (*BUILT_IN.values(), *_LATE):
        import_module(module)
    for key in (ApiKey[name] for name in _COMMON_APIS):
        for messages in REQUESTS, RESPONSES:
            struct_codec(messages[key], APIS[key].max_version)


def _next(way: socket.socket) -> dict[str, Any]:
    """Returns in each new process, with the request for it."""
    signal.signal(signal.SIGINT, signal.SIG_IGN)
    while True:
        request, streams, _, _ = socket.recv_fds(way, 1 << 20, 3)
        if not request:
            os._exit(0)
        between = os.fork()
        if not between:
            if child := os.fork():
                way.send(b"%d" % child)
                os._exit(0)
            way.close()
            signal.signal(signal.SIGINT, signal.default_int_handler)
            for number, stream in enumerate(streams):
                os.dup2(stream, number)
                os.close(stream)
            found: dict[str, Any] = json.loads(request)
            return found
        os.waitpid(between, 0)
        way.send(b".")
        for stream in streams:
            os.close(stream)


def _become(request: Mapping[str, Any]) -> None:
    if request["session"]:
        os.setsid()
    os.umask(request["mask"])
    os.chdir(request["folder"])
    os.environ.clear()
    os.environ.update(request["environment"])
    time.tzset()
    unbuffered = bool(os.environ.get("PYTHONUNBUFFERED"))
    for number, name in enumerate(("stdin", "stdout", "stderr")):
        size = 0 if number and unbuffered else -1
        binary: Any = open(number, "wb" if number else "rb", size, closefd=False)  # noqa: SIM115
        stream = io.TextIOWrapper(
            binary,
            "utf-8",
            "backslashreplace" if number == 2 else "surrogateescape",
            "\n",
            line_buffering=number == 2 or binary.isatty(),
            write_through=size == 0,
        )
        setattr(sys, name, stream)
        setattr(sys, f"__{name}__", stream)
    sys.argv = ["-m", *request["arguments"]]
    sys.path.insert(0, os.getcwd())


def _end(code: object) -> None:
    """Exit like the interpreter, but without cleaning up imported modules.

    That would take most of a short command's time. Returns if there is something to print; the
    interpreter then does that.
    """
    if not isinstance(code, int | None):
        return
    threading._shutdown()  # type: ignore[attr-defined]
    atexit._run_exitfuncs()
    try:
        for stream in (sys.stdout, sys.stderr):
            if not stream.closed:
                stream.flush()
    except OSError:
        return
    os._exit((code or 0) & 0xFF)


if __name__ == "__main__":
    with suppress(Exception):  # the command will report that
        _preload()
    gc.collect()
    gc.freeze()
    wanted = _next(socket.socket(fileno=int(sys.argv[1])))
    _become(wanted)
    try:
        runpy.run_module(wanted["module"], run_name="__main__", alter_sys=True)
    except SystemExit as end:
        _end(end.code)
        raise
    _end(None)
