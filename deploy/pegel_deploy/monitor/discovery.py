"""Finds the nodes that join or leave a cluster while it is monitored."""

from __future__ import annotations

import json
from collections.abc import Callable, Iterator, Sequence
from concurrent.futures import ThreadPoolExecutor
from pathlib import Path
from typing import NamedTuple

import click

from pegel.runtime.networks.free_ports import HOST
from pegel.text.parsing.addresses import parse_address, write_address
from pegel_broker.membership.local_nodes import joined_controllers, removed_brokers
from pegel_deploy.local_cluster import layout
from pegel_deploy.monitor import configuration
from pegel_deploy.monitor.processes import fetch

# Takes the HTTP listeners that are scraped now, and returns those to scrape from now on.
Finder = Callable[[Sequence[str]], Sequence[str]]
_PAGE_BYTES_MAX = 1 << 20


def listeners_of(cluster: layout.Layout) -> list[str]:
    return [f"{HOST}:{node.http}" for _, node in sorted(cluster.nodes.items())]


def current_layout(directory: Path) -> layout.Layout | None:
    """Read the layout without the removed nodes, which its file lists until the next start."""
    if found := layout.load(directory):
        former_voters = {i for i, at in joined_controllers(directory).items() if at is None}
        found.leave_out(removed_brokers(directory), former_voters)
    return found


def in_directory(directory: Path) -> Finder:
    """The nodes of a ``pegel up``, as its directory lists them."""

    def find(scraped: Sequence[str]) -> Sequence[str]:
        try:
            found = current_layout(directory)
        except (click.ClickException, OSError):
            return scraped
        return scraped if found is None else listeners_of(found)

    return find


class Brokers(NamedTuple):
    """A node's page ``/v1/brokers``; ``listeners`` are by broker id."""

    node_id: int
    is_outdated: bool
    listeners: dict[int, str]


def read_brokers(listener: str, authorization: str = "") -> Brokers | None:
    """None if the node is down, runs an earlier release, or is another program."""
    try:
        url = f"http://{listener}/v1/brokers"
        page = json.loads(fetch(url, _PAGE_BYTES_MAX, authorization) or b"")
        listeners = {
            int(b["id"]): write_address(*parse_address(b["http"]))
            for b in page["brokers"]
            if b["http"]
        }
        return Brokers(int(page["node_id"]), bool(page["may_be_outdated"]), listeners)
    except (ValueError, KeyError, TypeError, AttributeError):
        return None


class RegisteredBrokers:
    """A ``Finder`` of the nodes that were named, and of all brokers that register with them.

    A broker is added once it responds at the address that it advertises, and stays until it is
    removed from the cluster: while it is down, an alert has to say so.
    """

    def __init__(
        self, named: Sequence[str], read: Callable[[str], Brokers | None] = read_brokers
    ) -> None:
        self._named, self._read = named, read
        self._named_ids: dict[str, int] = {}
        self._found: dict[int, str] = {}

    def __call__(self, scraped: Sequence[str]) -> Sequence[str]:
        pages = self._read_all(scraped)
        self._named_ids |= {at: page.node_id for at, page in pages.items() if at in self._named}
        current = next((page for page in pages.values() if not page.is_outdated), None)
        if current is None:
            return scraped
        # A named node may advertise another spelling of its address.
        others = {
            node_id: listener
            for node_id, listener in current.listeners.items()
            if node_id not in self._named_ids.values() and listener not in self._named
        }
        self._found = {i: listener for i, listener in self._found.items() if i in others}
        new = self._read_all([at for i, at in others.items() if self._found.get(i) != at])
        self._found |= {p.node_id: at for at, p in new.items() if others.get(p.node_id) == at}
        return [*self._named, *(listener for _, listener in sorted(self._found.items()))]

    def _read_all(self, listeners: Sequence[str]) -> dict[str, Brokers]:
        with ThreadPoolExecutor(16) as threads:  # a dead host takes seconds
            pages = zip(listeners, threads.map(self._read, listeners), strict=True)
            return {listener: page for listener, page in pages if page is not None}


class Discovery:
    """Keeps the file up to date in which Prometheus looks for the nodes."""

    def __init__(self, folder: Path, scraped: Sequence[str], find: Finder) -> None:
        self._file = folder / configuration.NODES_FILE
        self._scraped, self._find = scraped, find

    def refresh(self) -> Iterator[str]:
        """Yield a message for each node that has joined or left."""
        before, self._scraped = self._scraped, self._find(self._scraped)
        if self._scraped == before:
            return
        new = self._file.with_suffix(".new")  # Prometheus must not read half a file
        new.write_text(configuration.nodes_json(self._scraped))
        new.replace(self._file)
        yield from (f"found a node at http://{at}/" for at in self._scraped if at not in before)
        yield from (f"the node at {at} has left" for at in before if at not in self._scraped)
