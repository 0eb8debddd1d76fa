"""Plans are completed even if brokers are unavailable."""

from __future__ import annotations

import uuid
from collections.abc import Mapping, Sequence

import pytest

from pegel.admin.types import (
    BrokerDescription,
    ClusterDescription,
    ConfigEntry,
    ConfigResourceType,
    ConfigSource,
    LogDir,
    PartitionDescription,
    Reassignment,
    ReassignmentResult,
    TopicDescription,
)
from pegel.errors import ConnectionFailedError, PegelError
from pegel.runtime.clock import RealClock
from pegel.types import TopicPartition
from pegel_tools.balance.execution import carry_out
from pegel_tools.balance.model import Move


class _Admin:
    """A cluster that completes a move each time it is asked; one of its brokers does not
    respond."""

    def __init__(self) -> None:
        self.replicas: dict[TopicPartition, tuple[int, ...]] = {}
        self.moving: set[TopicPartition] = set()
        self.limit: str | None = None  # the limit for moves
        self.limits: list[str | None] = []  # its value whenever moves began
        self.has_limit = True

    async def describe_cluster(self, *, timeout: float) -> ClusterDescription:
        return ClusterDescription("c", 1, (BrokerDescription(1, "h", 1, None, False),))

    async def describe_config(
        self, kind: ConfigResourceType, name: str, *, timeout: float
    ) -> list[ConfigEntry]:
        assert (kind, name) == (ConfigResourceType.BROKER, "1")
        value = self.limit or str(2**63 - 1)
        entry = ConfigEntry(
            "reassignment.throttled.rate", value, ConfigSource.DEFAULT, False, False
        )
        return [entry] if self.has_limit else []

    async def alter_config(
        self, kind: ConfigResourceType, name: str, changes: Mapping[str, object], *, timeout: float
    ) -> None:
        assert (kind, name) == (ConfigResourceType.BROKER, "")
        value = changes["reassignment.throttled.rate"]
        self.limit = None if value is None else str(value)

    async def alter_reassignments(
        self, targets: Mapping[TopicPartition, Sequence[int]], **_: object
    ) -> list[ReassignmentResult]:
        self.replicas |= {tp: tuple(target) for tp, target in targets.items()}
        self.moving |= set(targets)
        self.limits.append(self.limit)
        return [ReassignmentResult(tp, None) for tp in targets]

    async def list_reassignments(self, *, timeout: float) -> list[Reassignment]:
        moving, self.moving = self.moving, set()
        return [Reassignment(tp, self.replicas[tp], (), ()) for tp in moving]

    async def describe_log_dirs(self, *, timeout: float) -> list[LogDir]:
        raise ConnectionFailedError("broker 3 is away")

    async def list_topics(self, *, internal: bool, timeout: float) -> list[TopicDescription]:
        partitions = tuple(
            PartitionDescription(tp.partition, 1, 0, replicas, replicas, ())
            for tp, replicas in sorted(self.replicas.items())
        )
        return [TopicDescription("t", uuid.uuid4(), False, partitions)]

    async def elect_leaders(self, partitions: object, *, timeout: float) -> None: ...


MOVES = [Move(TopicPartition("t", i), (1,), (2,), 100, ()) for i in range(2)]


async def test_a_broker_that_reports_no_sizes_does_not_end_the_moves() -> None:
    admin = _Admin()
    work = carry_out(admin, RealClock(), MOVES, 1.0, lambda _: None, concurrent=1)  # type: ignore[arg-type]
    assert not (await work).failed
    assert admin.replicas == dict.fromkeys((move.partition for move in MOVES), (2,))


async def test_the_limit_is_set_before_each_move_and_removed_after_the_last() -> None:
    admin = _Admin()
    work = carry_out(
        admin,
        RealClock(),
        MOVES,
        1.0,
        lambda _: None,
        concurrent=1,
        limit=2e7,  # type: ignore[arg-type]
    )
    assert not (await work).failed
    assert admin.limits == ["20000000", "20000000"]
    assert admin.limit is None


async def test_without_a_limit_that_ends_with_the_moves_none_is_started() -> None:
    admin = _Admin()
    admin.has_limit = False
    work = carry_out(admin, RealClock(), MOVES, 1.0, lambda _: None, limit=2e7)  # type: ignore[arg-type]
    with pytest.raises(PegelError, match="kafka-reassign-partitions --throttle"):
        await work
    assert not admin.replicas


class _Redirecting(_Admin):
    """Broker 2 is down, and a move to it ends on the broker ``instead``."""

    def __init__(self, instead: int) -> None:
        super().__init__()
        self._instead = instead

    async def describe_cluster(self, *, timeout: float) -> ClusterDescription:
        brokers = tuple(BrokerDescription(i, "h", i, None, i == 2) for i in (1, 2, 3))
        return ClusterDescription("c", 1, brokers)

    async def list_topics(self, *, internal: bool, timeout: float) -> list[TopicDescription]:
        self.replicas = {
            partition: tuple(self._instead if b == 2 else b for b in replicas)
            for partition, replicas in self.replicas.items()
        }
        return await super().list_topics(internal=internal, timeout=timeout)


@pytest.mark.parametrize(("instead", "reasons"), [(3, []), (1, ["it ended with the replicas [1]"])])
async def test_any_broker_but_the_source_may_replace_a_dead_receiver(instead, reasons) -> None:
    """A cancelled move ends on its source, which a drain must not call empty."""
    outcome = await carry_out(_Redirecting(instead), RealClock(), MOVES[:1], 1.0, lambda _: None)
    assert list(outcome.failed.values()) == reasons


async def test_a_move_that_only_removes_replicas_names_the_dead_broker_that_it_waits_for() -> None:
    fewer = Move(TopicPartition("t", 0), (1, 2, 3), (1, 2), 100, ())
    seen = []
    await carry_out(_Redirecting(2), RealClock(), [fewer], 1.0, seen.append)
    assert [progress.awaited for progress in seen] == [(2,), ()]
