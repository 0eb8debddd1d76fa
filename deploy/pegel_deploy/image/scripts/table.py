"""The scripts of the image by name; those that it lacks say which command takes their place."""

from __future__ import annotations

from collections.abc import Callable

from pegel_deploy.image.scripts import checks, starting, topics
from pegel_deploy.image.scripts.connecting import Say, ScriptError

INSTEAD = {
    "kafka-acls": "rights",
    "kafka-console-consumer": "consume",
    "kafka-get-offsets": "topics describe",
    "kafka-leader-election": "cluster balance",
    "kafka-share-groups": "groups",
    "kafka-transactions": "transactions",
}


def run_script(name: str, arguments: list[str], say: Say) -> None:
    """Do what the script of that name does in the images of Kafka.

    Raises:
        ScriptError: there is no such script, or it failed.
        SystemExit: an argument is wrong.
    """
    name = name.removesuffix(".sh")
    script = SCRIPTS.get(name)
    if script is None:
        command = INSTEAD.get(name)
        instead = f"use `pegel {command}`" if command else "`pegel --help` lists its commands"
        raise ScriptError(f"{name}.sh is not part of this image: {instead}")
    script(name, arguments, say)


SCRIPTS: dict[str, Callable[[str, list[str], Say], None]] = {
    "cub": checks.confluent_utility,
    "dub": checks.confluent_utility,
    "kafka-broker-api-versions": checks.api_versions,
    "kafka-cluster": checks.cluster,
    "kafka-configs": topics.configs,
    "kafka-console-producer": topics.console_producer,
    "kafka-consumer-groups": checks.consumer_groups,
    "kafka-metadata-quorum": checks.metadata_quorum,
    "kafka-server-start": starting.server_start,
    "kafka-storage": starting.kafka_storage,
    "kafka-topics": topics.topics,
    "ub": checks.confluent_utility,
}
