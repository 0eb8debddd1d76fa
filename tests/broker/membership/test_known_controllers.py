"""A controller that joined a running cluster finds its own address again."""

from __future__ import annotations

import pytest

from dev.support.memory_disk import MemoryDisk
from pegel_broker.config.node_config import NodeConfigError
from pegel_broker.config.server_properties import node_config
from pegel_broker.membership.known_controllers import with_own_address, write_controllers

FILE = {"node.id": "4", "data.dir": "/data", "controllers": "14@a:9093,2@b:9093"}


def test_it_restarts_from_a_file_that_names_only_the_first_controllers() -> None:
    disk = MemoryDisk()
    disk.make_directories("/data")
    with pytest.raises(NodeConfigError, match="node 4 is a controller"):
        node_config(with_own_address(disk, FILE))
    write_controllers(disk, "/data", {4: ("d", 9193), 14: None})
    assert node_config(with_own_address(disk, FILE)).controller_listen == ("d", 9193)
    kafka = {"node.id": "4", "log.dirs": "/data", "controller.quorum.voters": "2@b:9093"}
    assert node_config(with_own_address(disk, kafka)).controller_listen == ("d", 9193)


@pytest.mark.parametrize(
    "settings",
    [{"controllers": "4@c:9093"}, {"controller.listener": "c:9093"}, {"data.dir": "/new"}],
    ids=["named", "given", "without files"],
)
def test_what_the_file_says_counts(settings: dict[str, str]) -> None:
    disk = MemoryDisk()
    disk.make_directories("/data")
    write_controllers(disk, "/data", {4: ("d", 9193)})
    assert with_own_address(disk, FILE | settings) == FILE | settings
