"""Compose files as Docker reads them, with the settings that Apache Kafka's image makes of them."""

from __future__ import annotations

import json
import shlex
from dataclasses import dataclass
from pathlib import Path
from typing import Any

import yaml

FOLDER = Path(__file__).parent / "compose"
# By file and service, what is in /opt/kafka/config/server.properties when Apache Kafka starts.
# `python -m tests.deploy.kafka_image_settings` writes it.
SETTINGS = FOLDER / "settings.json"
# A file for each of the other images.
CONVENTIONS = FOLDER / "conventions"
KAFKA_IMAGES = ("apache/kafka", "bitnami/kafka", "confluentinc/cp-kafka", "wurstmeister/kafka")
MOUNTED = "/mnt/shared/config/server.properties"


@dataclass(frozen=True, slots=True)
class Service:
    """``files``: paths in the container, with those here; ``ports``: published ones, with its own.

    ``check``: the command of its health check; ``volumes``: named ones, by their paths in it.
    """

    name: str
    names: frozenset[str]
    environment: dict[str, str]
    files: dict[str, Path]
    ports: dict[int, int]
    command: list[str]
    check: list[str]
    is_kafka: bool
    volumes: dict[str, str]

    def read(self, path: str) -> str:
        return self.files[path].read_text()

    @property
    def mounted(self) -> str | None:
        return self.read(MOUNTED) if MOUNTED in self.files else None


def services(file: Path) -> list[Service]:
    """All but ZooKeeper, which a single broker does without."""
    found = yaml.safe_load(file.read_text())["services"]
    wanted = {name: one for name, one in found.items() if "zookeeper" not in one["image"]}
    return [_service(name, one, file.parent) for name, one in wanted.items()]


def kafka_settings() -> dict[str, dict[str, dict[str, str]]]:
    found: dict[str, dict[str, dict[str, str]]] = json.loads(SETTINGS.read_text())
    return found


def _service(name: str, given: dict[str, Any], folder: Path) -> Service:
    environment = given.get("environment", {})
    if isinstance(environment, list):
        environment = dict(text.split("=", 1) for text in environment)
    files: dict[str, Path] = {}
    volumes: dict[str, str] = {}
    for text in given.get("volumes", []):
        source, target, *_ = text.split(":")
        if not source.startswith("."):
            volumes[target] = source
            continue
        path = folder / source
        inside = path.rglob("*") if path.is_dir() else [path]
        files |= {str(Path(target, one.relative_to(path))): one for one in inside if one.is_file()}
    ports = [str(text).split(":")[-2:] for text in given.get("ports", [])]
    check = given.get("healthcheck", {}).get("test", [])
    return Service(
        name,
        frozenset({name, given.get("hostname", name), given.get("container_name", name)}),
        {key: str(value) for key, value in environment.items()},
        files,
        {int(published): int(own) for published, own in ports},
        [*_words(given.get("entrypoint", [])), *_words(given.get("command", []))],
        ["sh", "-c", check] if isinstance(check, str) else check[1:],
        given["image"].partition(":")[0] in KAFKA_IMAGES,
        volumes,
    )


def _words(command: str | list[str]) -> list[str]:
    return shlex.split(command) if isinstance(command, str) else command
