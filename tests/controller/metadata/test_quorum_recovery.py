"""Histories are told apart: logs by their age, and a recovered history from the lost one."""

from __future__ import annotations

from dataclasses import replace
from random import Random
from uuid import UUID

import pytest

from pegel_controller.control.partitions import change_to
from pegel_controller.metadata import MetadataImage
from pegel_controller.metadata import records as r
from pegel_controller.metadata.log_id import is_damaged, is_older, new_log_id
from pegel_controller.metadata.quorum_recovery import (
    awaits_first_leader,
    first_epoch,
    is_part_of,
    predates_recovery,
    recovery_of,
    recovery_records,
    recovery_time_of,
)

TOPIC_ID = UUID(int=1)


def _image(leader_epoch: int = 0) -> MetadataImage:
    partition = r.PartitionRecord(TOPIC_ID, 0, (1, 2), (2,), 2, leader_epoch)
    return MetadataImage().apply([r.TopicRecord("t", TOPIC_ID), partition], 10)


def _recovered(image: MetadataImage, wall_ms: int = 1_000) -> MetadataImage:
    return image.apply(recovery_records(image, image.index, wall_ms), image.index + 1)


def test_any_altered_digit_of_a_log_id_is_noticed() -> None:
    log_id = new_log_id(1_800_000_000_000, Random(1))
    altered = {log_id[:at] + d + log_id[at + 1 :] for at in range(32) for d in "0123456789abcdef"}
    assert [one for one in altered if not is_damaged(one)] == [log_id]
    of_earlier_releases = [Random(seed).randbytes(16).hex() for seed in range(1_000)]
    assert not any(map(is_damaged, of_earlier_releases))


def test_logs_are_ordered_by_age_and_those_of_earlier_releases_come_first() -> None:
    first, second = (new_log_id(at_ms, Random(at_ms)) for at_ms in (1_000, 1_001))
    undated = "f" * 32
    assert len(bytes.fromhex(first)) == 16
    assert is_older(first, second)
    assert is_older(undated, first)
    for theirs, ours in [
        (second, first),
        (first, first),
        (first, undated),
        ("", first),
        (first, ""),
    ]:
        assert not is_older(theirs, ours)


@pytest.mark.parametrize("epoch", [0, 7, 999_999, 1_000_000, 1_000_007])
def test_a_recovery_leaves_room_for_the_epochs_and_producers_that_were_lost(epoch: int) -> None:
    before = _image(epoch)
    after = _recovered(before)
    old, new = before.partition("t", 0), after.partition("t", 0)
    assert (new.replicas, new.last_known_elr, new.leader) == (old.replicas, old.isr, -1)
    assert predates_recovery(after, epoch + 100_000, new.leader_epoch)
    first = first_epoch(after, new.leader_epoch)
    assert not predates_recovery(after, first, first + 100_000)
    assert predates_recovery(after, first - 1, first), "of an earlier recovery from the same copy"
    # The recoveries of earlier releases store no time, and skip no further epochs.
    assert not predates_recovery(before, new.leader_epoch, first)
    assert after.next_producer_id >= before.next_producer_id + 1_000_000


def test_a_broker_goes_on_only_with_metadata_that_the_survivor_had() -> None:
    survivor = _image()
    once = _recovered(survivor)
    ahead = replace(survivor, index=11)
    assert is_part_of(survivor, recovery_of(once))
    assert is_part_of(once, recovery_of(once))
    assert is_part_of(MetadataImage(), recovery_of(_recovered(once)))
    assert is_part_of(once, ""), "a controller of an earlier release says nothing"
    assert not is_part_of(ahead, recovery_of(once))
    assert not is_part_of(ahead, recovery_of(_recovered(once)))


def test_two_recoveries_from_one_copy_are_different_histories() -> None:
    first, second = _recovered(_image(), wall_ms=1_000), _recovered(_image(), wall_ms=11_000)
    assert second.next_producer_id >= first.next_producer_id + 1_000_000
    assert is_part_of(second, recovery_of(second), recovery_time_of(second))
    assert not is_part_of(first, recovery_of(second), recovery_time_of(second))


def test_a_move_that_is_cancelled_after_a_recovery_does_not_skip_the_choice_of_an_epoch() -> None:
    image = _recovered(_image())
    old = image.partition("t", 0)
    cancelled = change_to(TOPIC_ID, 0, old, replace(old, replicas=(2,)))
    assert awaits_first_leader(image.apply([cancelled], image.index + 1).partition("t", 0))
