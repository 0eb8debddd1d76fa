"""Stores which controllers joined or left since this node was configured.

Without this file, a node that was away for a long time might not find any of the current voters.
"""

from __future__ import annotations

import json
from collections.abc import Mapping

from pegel.runtime.disk import Disk
from pegel.runtime.parsing.addresses import write_address

FILE = "controllers.json"
# The controllers in the node's settings. Only `pegel cluster quorum recover` reads this file: in a
# container, that command has the data directory but not the settings.
CONFIGURED_FILE = "configured-controllers.json"


def read_controllers(
    disk: Disk, data_dir: str, file: str = FILE
) -> dict[int, tuple[str, int] | None]:
    """Addresses by node id; None for a controller that has left. An invalid file is ignored."""
    path = f"{data_dir}/{file}"
    if not disk.exists(path):
        return {}
    try:
        saved = json.loads(disk.read_file(path))
        return {
            int(i): None if address is None else (str(address[0]), int(address[1]))
            for i, address in saved.items()
        }
    except (ValueError, TypeError, AttributeError, IndexError):
        return {}


def with_own_address(disk: Disk, values: Mapping[str, str]) -> dict[str, str]:
    """Properties of a controller that joined a running cluster, with the address that it has there.

    It was started with an option then, and its properties file may name the first controllers only.
    """
    node_id = values.get("node.id", "")
    data_dir = values.get("data.dir") or values.get("log.dirs", "")
    named = values.get("controllers") or values.get("controller.quorum.voters", "")
    is_named = any(one.strip().startswith(f"{node_id}@") for one in named.split(","))
    if "controller.listener" in values or not data_dir or is_named:
        return dict(values)
    joined = read_controllers(disk, data_dir)
    address = joined.get(int(node_id)) if node_id.isdecimal() else None
    if address is None:
        return dict(values)
    return {**values, "controller.listener": write_address(*address)}


def write_controllers(
    disk: Disk, data_dir: str, controllers: Mapping[int, tuple[str, int] | None], file: str = FILE
) -> None:
    """Replace the file. Raises OSError."""
    document = json.dumps({str(i): address for i, address in controllers.items()})
    disk.write_file(f"{data_dir}/{file}", document.encode())
