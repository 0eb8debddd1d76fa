"""Stores which controllers joined or left since this node was configured.

Without this file, a node that was away for a long time might not find any of the current voters.

These addresses overrule the configured ones, so a wrong bit could cut the node off for good. Each
address is therefore followed by a checksum of the whole list. Earlier releases ignore that item,
and write none.
"""

from __future__ import annotations

import json
import zlib
from collections.abc import Mapping

from pegel.runtime.disks.disk import Disk
from pegel.text.parsing.addresses import write_address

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
        found = {
            int(i): None if address is None else (str(address[0]), int(address[1]))
            for i, address in saved.items()
        }
        checksums = [item for address in saved.values() if address for item in address[2:3]]
    except (ValueError, TypeError, AttributeError, LookupError):
        return {}
    return found if all(item == _checksum(found) for item in checksums) else {}


def _checksum(controllers: Mapping[int, tuple[str, int] | None]) -> str:
    return f"{zlib.crc32(json.dumps(sorted(controllers.items())).encode()):08x}"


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
    checksum = _checksum(controllers)
    document = json.dumps(
        {str(i): address and (*address, checksum) for i, address in controllers.items()}
    )
    disk.write_file(f"{data_dir}/{file}", document.encode())
