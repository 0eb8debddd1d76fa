"""The interfaces through which add-ons take part in diagnoses, and the installed ones."""

from __future__ import annotations

from collections.abc import Awaitable, Callable, Mapping, Sequence
from typing import Protocol

from pegel.admin.types import (
    GroupActivity,
    GroupDescription,
    HeldBack,
    PartitionLag,
    TopicDescription,
)
from pegel.client import AsyncClient
from pegel.runtime import addons
from pegel.types import TopicPartition
from pegel_tools.health.collecting.gaps import Gaps
from pegel_tools.health.judging.problem import Problem
from pegel_tools.health.wording.groups import Finding

# Finds problems of these topics, within a timeout. It raises nothing, but notes its gaps.
TopicCheck = Callable[
    [AsyncClient, Sequence[TopicDescription], float, Gaps], Awaitable[list[Problem]]
]


class GroupDiagnosis(Protocol):
    """For the groups whose ``type`` this is. An empty text means that there is nothing to say."""

    type: str

    def explain(
        self,
        group: GroupDescription,
        lags: Sequence[PartitionLag],
        activity: GroupActivity,
        held_back: Mapping[TopicPartition, HeldBack],
    ) -> list[Finding]:
        """Like ``explain_group``."""

    async def why_not_found(self, client: AsyncClient, timeout: float) -> str:
        """Why no such group can exist. Raises PegelError."""

    async def why_unavailable(self, client: AsyncClient, group: str, timeout: float) -> str:
        """Why its lag cannot be found out, although it has a coordinator. Raises PegelError."""


class FeatureCheck(Protocol):
    """For the feature whose name is ``feature``."""

    feature: str

    async def check_downgrade(self, client: AsyncClient, level: int, timeout: float) -> str:
        """What would be lost with this level, and how to avoid it; empty if nothing would."""


def topic_checks() -> list[TopicCheck]:
    return [addon.topic_check() for addon in addons.installed() if addon.topic_check]


def group_diagnoses() -> list[GroupDiagnosis]:
    return [addon.group_diagnosis() for addon in addons.installed() if addon.group_diagnosis]


def feature_checks() -> list[FeatureCheck]:
    return [addon.feature_check() for addon in addons.installed() if addon.feature_check]
