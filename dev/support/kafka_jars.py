"""Locates Apache Kafka's jars, for tests with the marker ``java``.

``PEGEL_KAFKA_CLASSPATH`` may name a Java class path. Otherwise, Maven downloads the jars once.
"""

from __future__ import annotations

import os

from pegel_bench.systems import kafka

_named = os.environ.get("PEGEL_KAFKA_CLASSPATH", "").removeprefix("maven")
CLASSPATH = _named or f"{kafka.jar_folder()}/*"
MIRROR_MAKER = "4.3.0"


def mirror_maker() -> str:
    """A class path with MirrorMaker 2, which is downloaded the first time.

    Raises:
        ClusterError: Maven failed.
    """
    names = "org.apache.kafka:connect-mirror", "org.apache.kafka:connect-runtime"
    own = kafka.classpath(f"mirror-{MIRROR_MAKER}", dict.fromkeys(names, MIRROR_MAKER))
    return f"{own}:{CLASSPATH}"


def fetch() -> None:
    """Download the jars of ``CLASSPATH``, unless they are there.

    Raises:
        ClusterError: Maven failed.
    """
    if not _named:
        kafka.classpath()
