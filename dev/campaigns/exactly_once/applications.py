"""The applications: how each is started, and its expected output."""

from __future__ import annotations

import shutil
import subprocess
import sys
from collections.abc import Callable, Mapping, Sequence
from dataclasses import dataclass
from pathlib import Path

from dev.campaigns.exactly_once.expected import Lines, copied, counted, joined
from dev.support.losses import Values
from pegel_bench.systems.kafka import VERSION, classpath

_JARS = {"org.apache.kafka:kafka-streams": VERSION, "org.slf4j:slf4j-simple": "1.7.36"}
_SOURCE = Path(__file__).with_name("Counting.java")


@dataclass(frozen=True, slots=True)
class Application:
    """``start(bootstrap, folder)`` is the command; ``group`` its consumer group.

    ``expected(lines)`` is the content of each topic once these lines and their numbers are
    processed. ``purged`` is an internal topic from which it deletes the records that it has read.
    """

    name: str
    group: str
    start: Callable[[str, Path], Sequence[str]]
    expected: Callable[[Lines], Mapping[str, Values[bytes]]]
    purged: str = ""


def _streams(bootstrap: str, folder: Path) -> Sequence[str]:
    jars = classpath(f"streams-{VERSION}", _JARS)
    classes = folder / "classes"
    if not classes.exists():
        compiler = shutil.which("javac")
        assert compiler, "there is no javac here"
        subprocess.run([compiler, "-cp", jars, "-d", str(classes), str(_SOURCE)], check=True)
    return [
        "java",
        "-Xmx384m",
        "-XX:+UseSerialGC",
        "-XX:TieredStopAtLevel=1",
        "-Dorg.slf4j.simpleLogger.defaultLogLevel=warn",
        "-Dorg.slf4j.simpleLogger.showDateTime=1",
        "-Dorg.slf4j.simpleLogger.dateTimeFormat=HH:mm:ss.SSS",
        "-cp",
        f"{classes}:{jars}",
        "Counting",
        bootstrap,
        str(folder / "state"),
    ]


def _loop(client: str) -> Callable[[str, Path], Sequence[str]]:
    return lambda bootstrap, _: [
        sys.executable,
        "-m",
        "dev.campaigns.exactly_once.loops",
        client,
        bootstrap,
    ]


APPLICATIONS = {
    one.name: one
    for one in (
        Application(
            "streams",
            "counting",
            _streams,
            lambda lines: {"counts": counted(lines), "joined": joined(len(lines))},
            purged="counting-words-repartition",
        ),
        *(
            Application(name, "copying", _loop(name), lambda lines: {"words": copied(lines)})
            for name in ("librdkafka", "pegel")
        ),
    )
}
