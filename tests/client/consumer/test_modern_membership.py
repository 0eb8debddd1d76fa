"""The core of a member with the consumer protocol, with a coordinator that loses responses."""

from __future__ import annotations

import random
import uuid

import pytest

from dev.support.tiers import quick_first
from pegel.consumer.members.group_protocol import NO_GENERATION
from pegel.consumer.members.member_steps import Fail, Revoke, Take, UseClassic, Wait
from pegel.consumer.members.modern_membership import Find, ModernMembership
from pegel.errors import GroupError
from pegel.protocol.errors import ErrorCode
from pegel.types import TopicPartition

A, B = uuid.UUID(int=1), uuid.UUID(int=2)
NAMES = {A: "a", B: "b"}


def a(*partitions: int) -> tuple[TopicPartition, ...]:
    return tuple(TopicPartition("a", p) for p in partitions)


def joined(*partitions: int, may_use_classic: bool = False) -> ModernMembership:
    core = ModernMembership("g", may_use_classic=may_use_classic)
    assert core.next_step() == Wait(settled=False)
    core.on_heartbeat(1, 3, {A: partitions})
    settle(core)
    assert core.owned == a(*partitions)
    return core


def settle(core: ModernMembership) -> list[object]:
    """Carries out all steps until the member waits; returns them."""
    steps: list[object] = []
    while not isinstance(step := core.next_step(), Wait | Fail | UseClassic):
        steps.append(step)
        match step:
            case Find():
                core.on_names({topic: NAMES[topic] for topic in step.topic_ids})
            case Revoke():
                core.on_revoked(step)
            case Take():
                core.on_taking(step)
                core.on_taken(step)
    return steps


def test_reading_continues_during_a_revocation() -> None:
    core = joined(0, 1, 2)
    core.on_heartbeat(1, 3, {A: (0, 2)})
    assert core.gives_back
    assert settle(core) == [Revoke(a(1), lost=False)]
    assert core.owned_ids == {A: [0, 2]}
    core.on_heartbeat(1, 4, {A: (0, 2), B: (0,)})
    assert not core.gives_back
    step = Take((TopicPartition("b", 0),), (*a(0, 2), TopicPartition("b", 0)))
    assert settle(core) == [Find((B,)), step]


def test_a_fenced_member_loses_all_partitions_and_rejoins() -> None:
    core = joined(0, 1)
    core.on_refused(1, ErrorCode.FENCED_MEMBER_EPOCH, None)
    assert core.generation == NO_GENERATION
    assert not core.beats
    core.on_heartbeat(1, 9, {A: (5,)})  # a response that was in flight
    assert settle(core) == [Revoke(a(0, 1), lost=True)]
    assert (core.attempt, core.beats, core.owned_ids) == (2, True, {})
    core.on_heartbeat(1, 9, {A: (5,)})
    assert core.next_step() == Wait(settled=False)
    core.on_heartbeat(2, 5, {A: (1,)})
    settle(core)
    assert core.owned == a(1)


def test_a_partition_revoked_while_it_is_being_added_is_given_up() -> None:
    """Only then can the coordinator assign it to others."""
    core = joined(0)
    core.on_heartbeat(1, 4, {A: (0, 1)})
    step = core.next_step()
    assert step == Take(a(1), a(0, 1))
    core.on_taking(step)
    core.on_heartbeat(1, 4, {A: (0,)})
    assert core.owned_ids == {A: [0, 1]}
    assert core.next_step() == Revoke(a(1), lost=False)
    core.on_taken(step)
    assert settle(core) == [Revoke(a(1), lost=False)]
    assert core.owned_ids == {A: [0]}


def test_an_empty_assignment_is_reported_once_it_is_stable() -> None:
    core = joined()
    seen = [core.next_step()]
    while seen[-1] == Wait(settled=False):
        core.on_heartbeat(1, 3, None)
        seen.append(core.next_step())
    assert 3 < len(seen) < 15


def test_internal_topics_are_excluded_from_patterns() -> None:
    core = joined(0)
    core.on_heartbeat(1, 4, {A: (0,), B: (0, 1)})
    assert core.next_step() == Find((B,))
    core.on_names({B: None})
    assert core.next_step() == Wait()
    assert core.owned == a(0)


@pytest.mark.parametrize(
    "code", ["UNSUPPORTED_VERSION", "GROUP_ID_NOT_FOUND", "INVALID_REGULAR_EXPRESSION"]
)
def test_the_classic_protocol_is_the_fallback_unless_the_user_chose_one(code: str) -> None:
    core = ModernMembership("g", may_use_classic=True)
    core.on_refused(1, ErrorCode[code], "the reason")
    assert core.next_step() == UseClassic("the reason")
    assert core.failure is None
    core = ModernMembership("g", may_use_classic=False)
    core.on_refused(1, ErrorCode[code], "the reason")
    assert isinstance(core.failure, GroupError)
    assert "leave out group_protocol" in str(core.failure)


def test_before_it_falls_back_a_member_gives_up_its_partitions() -> None:
    core = joined(0, may_use_classic=True)
    core.on_refused(1, ErrorCode.UNSUPPORTED_VERSION, "too old")
    assert settle(core) == [Revoke(a(0), lost=True)]
    assert core.next_step() == UseClassic("too old")


@pytest.mark.parametrize("seed", quick_first(range(20), quick=6))
def test_a_member_ends_up_with_its_last_assignment(seed: int) -> None:
    """Whatever arrives between two steps, or during one."""
    rng = random.Random(seed)
    core = joined()
    epoch = 3
    for _ in range(100):
        match rng.randrange(4):
            case 0:
                epoch += 1
                target = {t: tuple(sorted(rng.sample(range(6), rng.randrange(6)))) for t in (A, B)}
                core.on_heartbeat(core.attempt, epoch, target)
            case 1 if rng.random() < 0.1:
                core.on_refused(core.attempt, ErrorCode.UNKNOWN_MEMBER_ID, None)
            case _:
                step = core.next_step()
                if isinstance(step, Take):
                    core.on_taking(step)
                    assert set(core.owned) == {*step.everything}
                if rng.random() < 0.3:
                    core.on_heartbeat(core.attempt, epoch, {A: (rng.randrange(6),)})
                if isinstance(step, Find):
                    core.on_names({topic: NAMES[topic] for topic in step.topic_ids})
                elif isinstance(step, Revoke):
                    core.on_revoked(step)
                elif isinstance(step, Take) and rng.random() < 0.7:  # otherwise it failed
                    core.on_taken(step)
        assert sum(map(len, core.owned_ids.values())) == len(core.owned)
    settle(core)
    core.on_heartbeat(core.attempt, epoch + 1, {A: (1, 4), B: (2,)})
    settle(core)
    assert core.owned == (*a(1, 4), TopicPartition("b", 2))
    assert core.owned_ids == {A: [1, 4], B: [2]}
