"""Writes the settings that Apache Kafka's image makes of the Compose files here.

Runs the image's own start scripts and `KafkaDockerWrapper`, up to where it would format storage:

    python -m tests.deploy.kafka_image_settings KAFKA

KAFKA is a checkout of https://github.com/apache/kafka. Needs Java, and root on Linux.
"""

from __future__ import annotations

import json
import shutil
import sys
import tempfile
from pathlib import Path

from dev.support.kafka_jars import CLASSPATH, fetch
from pegel.text.parsing import properties_file
from tests.deploy.compose_file import FOLDER, SETTINGS, Service, services
from tests.deploy.containers import Containers

# Without a cluster id, the wrapper stops after it has written the settings.
_COMMAND = """
set -e
. /etc/kafka/docker/configureDefaults
. /etc/kafka/docker/configure
unset CLUSTER_ID
java -cp "$0" kafka.docker.KafkaDockerWrapper setup --default-configs-dir /etc/kafka/docker \
    --mounted-configs-dir /mnt/shared/config --final-configs-dir /opt/kafka/config
"""


def settings_of(service: Service, kafka: Path) -> dict[str, str]:
    with (
        tempfile.TemporaryDirectory() as folder,
        Containers([service], Path(folder, "run")) as containers,
    ):
        scripts = containers.path(service, "/etc/kafka/docker")
        shutil.copytree(kafka / "docker/resources/common-scripts", scripts, dirs_exist_ok=True)
        shutil.copy(kafka / "config/kraft/server.properties", scripts)
        log = Path(folder, "log")
        containers.start(service, ["bash", "-c", _COMMAND, CLASSPATH], log).wait()
        written = containers.path(service, "/opt/kafka/config/server.properties")
        if not written.exists():
            sys.exit(f"{service.name}: {log.read_text()}")
        return dict(sorted(properties_file.parse(written.read_text()).items()))


def main(kafka: Path) -> None:
    found = {
        file.stem: {
            one.name: settings_of(one, kafka)
            for one in services(file)
            if one.is_kafka and not one.command
        }
        for file in sorted(FOLDER.glob("*.yml"))
    }
    SETTINGS.write_text(f"{json.dumps(found, indent=1)}\n")


if __name__ == "__main__":
    fetch()
    main(Path(sys.argv[1]))
