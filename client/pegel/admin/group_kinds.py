"""How an add-on tells admin calls about its kind of group, which commits no offsets."""

from __future__ import annotations

from collections.abc import Mapping, Sequence
from typing import NamedTuple, Protocol

from pegel.admin.types import ShareProgress
from pegel.types import TopicPartition


class GroupPosition(NamedTuple):
    """Every record before ``start`` is done; ``left`` counts those that are not, if known."""

    start: int
    left: int | None


class GroupKind(Protocol):
    """``type`` is that of its groups' descriptions. The methods raise PegelError."""

    type: str

    async def positions(self, group: str, timeout: float) -> dict[TopicPartition, GroupPosition]:
        """Where the group is, or is going to begin; empty for a group of another kind."""

    async def set_positions(
        self, group: str, starts: Mapping[TopicPartition, int], timeout: float
    ) -> None:
        """Raises GroupNotEmptyError if the group has members."""

    async def delete_positions(self, group: str, topics: Sequence[str], timeout: float) -> None:
        """Raises GroupNotEmptyError if the group has members."""

    async def progress(
        self, group: str, leaders: Mapping[TopicPartition, int], timeout: float
    ) -> dict[TopicPartition, ShareProgress]:
        """What the members work on, as far as these leaders report it."""
