"""Maps partitions and instance ids to their owners, whatever the order of the updates."""

from __future__ import annotations

from collections.abc import Hashable, Iterable
from typing import TypeVar

K = TypeVar("K", bound=Hashable)


class Claims(dict[K, str]):
    """A dictionary that maps each key to the member that owns (*claims*) the key.

    Change the dictionary only with ``claim`` and ``release``.

    While a compacted log is replayed, a member may still appear to own a key that it gave up long
    ago, so several members can claim one key for a while. Every claim is remembered: when one
    member releases the key, another member's claim takes effect.
    """

    __slots__ = ("_contested",)

    def __init__(self) -> None:
        super().__init__()
        # For each key that several members claim, the set of those members.
        self._contested: dict[K, set[str]] = {}

    def claim(self, keys: Iterable[K], member_id: str) -> None:
        for key in keys:
            holder = self.setdefault(key, member_id)
            if holder != member_id:
                claimants = self._contested.setdefault(key, {holder})
                claimants.add(member_id)
                self[key] = max(claimants)

    def release(self, keys: Iterable[K], member_id: str) -> None:
        for key in keys:
            claimants = self._contested.get(key)
            if claimants is not None:
                claimants.discard(member_id)
                self[key] = max(claimants)
                if len(claimants) == 1:
                    del self._contested[key]
            elif self.get(key) == member_id:
                del self[key]
