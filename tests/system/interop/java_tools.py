"""Runs Apache Kafka's Java tools."""

from __future__ import annotations

import shutil
import subprocess

from dev.support.kafka_jars import CLASSPATH
from pegel.testing import LocalCluster

JAVA = shutil.which("java")
TIMEOUT_S = 45.0
ADMIN_TIMEOUT_S = 60.0
TOOLS = "org.apache.kafka.tools"


def tool(name: str, *arguments: str, lines: str = "") -> str:
    """Returns the output of this tool class; an error fails the test with the whole output."""
    assert JAVA is not None
    done = subprocess.run(
        # These run for a second: a JVM without compilation starts faster.
        [
            JAVA,
            "-XX:TieredStopAtLevel=1",
            "-XX:+UseSerialGC",
            "-Xmx256m",
            "-cp",
            CLASSPATH,
            f"org.apache.kafka.tools.{name}",
            *arguments,
        ],
        input=lines,
        capture_output=True,
        text=True,
        timeout=TIMEOUT_S,
        check=False,
    )
    assert done.returncode == 0, f"{name} {arguments}:\n{done.stdout}\n{done.stderr}"
    return done.stdout


def topics(cluster: LocalCluster, *arguments: str) -> str:
    return tool("TopicCommand", "--bootstrap-server", cluster.bootstrap, *arguments)


def command(main: str, *arguments: str) -> list[str]:
    assert JAVA is not None
    quick = ["-XX:TieredStopAtLevel=1", "-XX:+UseSerialGC", "-Xmx256m"]
    return [JAVA, *quick, "-cp", CLASSPATH, main, *arguments]
