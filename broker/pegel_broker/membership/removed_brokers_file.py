"""Stores which brokers were removed from the cluster while this one was running.

``pegel up`` has its own list of nodes, but a broker can be removed from anywhere. So each broker
writes down what it learns from the metadata, and ``pegel up`` reads that before it starts them.
"""

from __future__ import annotations

import json
from collections.abc import Iterable, Mapping
from typing import TYPE_CHECKING, NamedTuple

from pegel.runtime.disks.disk import Disk

if TYPE_CHECKING:
    from pegel_controller.metadata import MetadataDelta

FILE = "brokers.json"


class BrokerStatus(NamedTuple):
    """The latest known state of a broker."""

    at: int  # index in the metadata log
    gone: bool


Departures = Mapping[int, BrokerStatus]


def updated_departures(known: Departures, delta: MetadataDelta, index: int) -> Departures:
    """Add brokers that were removed, and removed ones that have returned."""
    news = {
        broker: BrokerStatus(index, change.new is None)
        for broker, change in delta.brokers_changed.items()
        if change.new is None or (broker in known and known[broker].gone)
    }
    return {**known, **news} if news else known


def gone(heard: Iterable[Departures]) -> set[int]:
    """The brokers that are currently removed, according to the latest of all reports."""
    latest: dict[int, BrokerStatus] = {}
    for departures in heard:
        for broker, state in departures.items():
            latest[broker] = max(state, latest.get(broker, state))
    return {broker for broker, state in latest.items() if state.gone}


def read_departures(disk: Disk, data_dir: str) -> Departures:
    """An invalid file is ignored."""
    path = f"{data_dir}/{FILE}"
    if not disk.exists(path):
        return {}
    try:
        saved = json.loads(disk.read_file(path))
        return {
            int(i): BrokerStatus(int(index), bool(is_gone)) for i, (index, is_gone) in saved.items()
        }
    except (ValueError, TypeError, AttributeError):
        return {}


def write_departures(disk: Disk, data_dir: str, departures: Departures) -> None:
    """Replace the file. Raises OSError."""
    document = json.dumps({str(broker): state for broker, state in departures.items()})
    disk.write_file(f"{data_dir}/{FILE}", document.encode())
