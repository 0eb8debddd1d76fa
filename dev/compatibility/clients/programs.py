"""How each client's program is started; it is built once."""

from __future__ import annotations

import shutil
import subprocess
import sys
from collections.abc import Callable, Sequence
from dataclasses import dataclass
from importlib.metadata import version
from pathlib import Path

from pegel_bench.systems.kafka import VERSION, classpath

_FOLDER = Path(__file__).parent
_ROOT = _FOLDER.parents[2]
_PYTHON = ("confluent-kafka", "kafka-python", "aiokafka", "pegel")
_JAVA = (VERSION, "3.9.1", "2.8.2")
# By client: its module, and an old release whose protocol it should use.
_GO = {"franz-go": ("github.com/twmb/franz-go", "2.1"), "sarama": ("github.com/IBM/sarama", "2.1")}


@dataclass(frozen=True, slots=True)
class Program:
    """``command(folder)`` builds it there if necessary; bootstrap servers and topic are
    appended."""

    title: str
    command: Callable[[Path], Sequence[str]]


def _python(name: str) -> Program:
    title = "Pegel's own" if name == "pegel" else f"{name} {version(name)}"
    module = "dev.compatibility.clients.python_clients"
    return Program(title, lambda _: [sys.executable, "-m", module, name])


def _java(release: str) -> Program:
    def command(folder: Path) -> Sequence[str]:
        jars = classpath(
            f"clients-{release}",
            {"org.apache.kafka:kafka-clients": release, "org.slf4j:slf4j-nop": "1.7.36"},
        )
        classes = folder / f"java-{release}"
        if not classes.exists():
            source = str(_FOLDER / "Transactions.java")
            _run(["javac", "-cp", jars, "-d", str(classes), source], _FOLDER)
        return [
            "java",
            "-XX:TieredStopAtLevel=1",
            "-XX:+UseSerialGC",
            "-Xmx128m",
            "-cp",
            f"{classes}:{jars}",
            "Transactions",
        ]

    return Program(f"Java {release}", command)


def _go(name: str, release: str) -> Program:
    def command(folder: Path) -> Sequence[str]:
        built = folder / "go"
        if not built.exists():
            _run(["go", "build", "-o", str(built), "."], _FOLDER / "go")
        return [str(built), name, release]

    module = _GO[name][0]
    (line,) = [s for s in (_FOLDER / "go/go.mod").read_text().splitlines() if f"\t{module} v" in s]
    title = f"{name} {line.split()[1].removeprefix('v')}"
    return Program(f"{title}, as for Kafka {release}" if release else title, command)


def _run(command: Sequence[str], folder: Path) -> None:
    assert shutil.which(command[0]), f"there is no {command[0]} here"
    subprocess.run(command, cwd=folder, check=True)


PROGRAMS = [
    *map(_java, _JAVA),
    _python("confluent-kafka"),
    *(_go(name, release) for name, (_, old) in _GO.items() for release in ("", old)),
    *map(_python, _PYTHON[1:]),
]


def lines(program: Program, folder: Path, bootstrap: str, topic: str) -> str:
    """Its output. Raises subprocess.TimeoutExpired."""
    done = subprocess.run(
        [*program.command(folder), bootstrap, topic],
        cwd=_ROOT,
        capture_output=True,
        text=True,
        timeout=240,
        check=False,
    )
    return done.stdout or f"it ended\t{(done.stderr.strip().splitlines() or ['silently'])[-1]}"
