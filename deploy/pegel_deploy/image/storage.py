"""A container's data directory, and what `kafka-storage format` has chosen for its first start."""

from __future__ import annotations

import json
from dataclasses import asdict, dataclass, field
from pathlib import Path

from pegel_broker.config.server_properties import CONTROLLERS
from pegel_deploy.files import SECRET, read, save
from pegel_deploy.image import volumes
from pegel_deploy.image.conventions import ContainerError
from pegel_deploy.image.environment import Prepared
from pegel_deploy.image.forming import FIRST_GENERATED_ID

_FORMAT_FILE = "formatted.json"


@dataclass(frozen=True, slots=True)
class Format:
    """The options of `kafka-storage format`; empty if they were not given.

    Attributes:
        voters: as in ``controller.quorum.voters``.
        users: names with passwords.
    """

    cluster_id: str = ""
    voters: str = ""
    users: dict[str, str] = field(default_factory=dict, repr=False)

    def additions(self, prepared: Prepared) -> dict[str, str]:
        """The settings that follow from these options. A node's own settings take precedence."""
        found, settings = {}, prepared.settings
        if self.cluster_id and not prepared.has_cluster_id:
            found["cluster.id"] = self.cluster_id
        if self.voters and not (settings.get("controllers") or settings.get(CONTROLLERS)):
            found[CONTROLLERS] = self.voters
        return found


def data_directory(found: Prepared) -> volumes.DataDirectory:
    """Raises ContainerError."""
    settings = found.settings
    named = settings.get("data.dir") or settings.get("log.dirs", "").strip(", ")
    if "," in named:
        raise ContainerError(
            f"KAFKA_LOG_DIRS has several directories, but a node has one: choose from {named}"
        )
    node_id = settings.get("node.id", str(FIRST_GENERATED_ID))
    defaults = volumes.default_directories(found.convention, node_id, bool(found.zookeeper))
    mountinfo = Path(volumes.MOUNTS)
    mounts = volumes.lifetimes(mountinfo.read_text(errors="replace") if mountinfo.exists() else "")
    return volumes.choose(named, defaults, mounts)


def is_formatted(directory: Path) -> bool:
    """Whether it has been formatted, or a node has run in it."""
    has_run = volumes.earlier_run(directory) != volumes.EarlierRun()
    return has_run or (directory / _FORMAT_FILE).exists()


def save_format(directory: Path, chosen: Format) -> None:
    save(directory / _FORMAT_FILE, json.dumps(asdict(chosen)), SECRET)


def read_format(directory: Path) -> Format:
    """Raises ContainerError."""
    file = directory / _FORMAT_FILE
    if not file.exists():
        return Format()
    try:
        return Format(**json.loads(read(file)))
    except (TypeError, ValueError):
        raise ContainerError(
            f"{file} is damaged: delete it, and set CLUSTER_ID to the id of the cluster"
        ) from None
