"""Logs of topics missing in the metadata: deleted if the metadata says so, otherwise set aside."""

from __future__ import annotations

from uuid import UUID

import pytest

from dev.support.replicas import TOPIC, TOPIC_ID, Member, Replicas
from dev.support.waiting import until
from pegel_controller.metadata import MetadataDelta, MetadataImage, image
from pegel_controller.metadata import records as r
from pegel_controller.metadata.snapshot import decode_snapshot, encode_snapshot


def _files(member: Member) -> set[str]:
    """The suffixes of the directories that contain segments."""
    folders = {path.rsplit("/", 2)[-2] for path in member.disk.files if path.endswith(".log")}
    return {folder.removeprefix(f"{TOPIC}-0").rpartition("-")[2] for folder in folders}


def _apply(member: Member, new: MetadataImage) -> None:
    member.manager.apply(MetadataDelta.between(member.image, new), new)
    member.image = new


async def test_the_logs_of_a_deleted_topic_are_deleted() -> None:
    async with Replicas(1) as replicas:
        replicas.create(1)
        replicas.tell()
        await replicas.produce(1, b"old")
        replicas.commit([r.TopicRemovedRecord(TOPIC_ID)])
        replicas.tell()
        await until(lambda: not _files(replicas.members[1]), "deleted")


async def test_logs_of_topics_unknown_to_the_metadata_are_kept() -> None:
    """The cluster was created anew, or restored from before the topic was created."""
    async with Replicas(1) as replicas:
        replicas.create(1)
        replicas.tell()
        await replicas.produce(1, b"old")
        member = replicas.members[1]
        _apply(member, MetadataImage("another", member.image.index + 100))
        await until(lambda: _files(member) == {"stray"}, "set aside")
        # A topic with the same name is unrelated.
        again = MetadataImage("another", member.image.index + 101).apply(
            [
                r.TopicRecord(TOPIC, UUID(int=5)),
                r.PartitionRecord(UUID(int=5), 0, (1,), (1,), 1),
            ],
            member.image.index + 102,
        )
        _apply(member, again)
        await until(lambda: _files(member) == {"stray", ""}, "made anew")
        assert member.log.log_end_offset == 0


def test_deleted_topics_are_remembered_in_snapshots_for_a_limited_time(
    monkeypatch: pytest.MonkeyPatch,
) -> None:
    monkeypatch.setattr(image, "REMOVED_TOPICS_MAX", 10)
    known = MetadataImage()
    for n in range(11):
        known = known.apply([r.TopicRecord("t", UUID(int=n)), r.TopicRemovedRecord(UUID(int=n))], n)
    assert [topic.int for topic in known.removed_topics] == [6, 7, 8, 9, 10]
    assert decode_snapshot(encode_snapshot(known)) == known
