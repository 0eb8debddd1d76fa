"""The addresses of all controllers, as known to one node."""

from __future__ import annotations

from collections.abc import Container, Mapping

from pegel.text.parsing.addresses import is_everywhere

Address = tuple[str, int]
# Addresses by node id; None: the controller has left.
Controllers = Mapping[int, Address | None]


def merge_controllers(first: Mapping[int, Address], joined: Controllers) -> dict[int, Address]:
    """The configured addresses, updated for controllers that joined or left since."""
    merged: dict[int, Address | None] = {**first, **joined}
    return {node_id: at for node_id, at in sorted(merged.items()) if at is not None}


class ControllerAddresses:
    """The addresses of all controllers: ``known`` has them by node id, including this one.

    ``listens`` is the address that this controller listens on. It is also the one that it reports,
    unless it is a wildcard such as 0.0.0.0 and a specific one is known.

    ``joined``: the controllers that joined or left. ``moved``: those of them that were found at
    their configured address instead, until the metadata has a new one.
    """

    def __init__(
        self, node_id: int, listens: Address, first: Mapping[int, Address], joined: Controllers
    ) -> None:
        self._own = {node_id: listens}
        self._first = dict(first)
        self._stored: Controllers = {}
        self.moved: set[int] = set()
        self.joined: Controllers = {}
        self.known: dict[int, Address] = {}
        self.on_joined(joined)

    def on_joined(self, joined: Controllers) -> None:
        """``joined``: the controllers that joined or left, from the metadata."""
        self.moved = {i for i in self.moved if joined.get(i) == self._stored[i]}
        self._stored = joined
        self.joined = {**joined, **{i: self._first[i] for i in sorted(self.moved)}}
        found = merge_controllers(self._first, self.joined)
        everywhere = any(is_everywhere(host) for host, _ in self._own.values())
        self.known = self._own | found if everywhere else found | self._own

    def differing(self) -> dict[int, tuple[Address, Address]]:
        """The stored and the configured address of each controller for which they differ."""
        return {
            node_id: (stored, configured)
            for node_id, configured in sorted(self._first.items())
            if (stored := self._stored.get(node_id)) and stored != configured
        }

    def move(self, node_id: int) -> bool:
        """Prefer the configured address of this controller; return whether that is a change."""
        if node_id in self.moved or node_id not in self.differing():
            return False
        self.moved.add(node_id)
        self.on_joined(self._stored)
        return True

    def former(self, brokers: Container[int]) -> dict[int, Address]:
        """Configured controllers that have left, but whose nodes are still among ``brokers``.

        Their own configuration may name them as the only voter. If such a node loses its disk, only
        a call tells it that the cluster exists.
        """
        return {i: at for i, at in self._first.items() if i not in self.known and i in brokers}
