"""Logs of topics missing in the metadata: deleted if the metadata says so, otherwise set aside."""

from __future__ import annotations

from uuid import UUID

import pytest

from dev.support.logs import NOW, Harness, batch, config, drain, settle
from dev.support.replicas import TOPIC, TOPIC_ID, Member, Replicas
from dev.support.waiting import until
from pegel_broker.replication.metadata.open_replica import drop_log, open_log
from pegel_controller.metadata import MetadataDelta, MetadataImage, image
from pegel_controller.metadata import records as r
from pegel_controller.metadata.quorum_recovery import EPOCH_STEP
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


def _image(topic_id: UUID, epoch: int, isr: tuple[int, ...] = (2,)) -> MetadataImage:
    return MetadataImage().apply(
        [
            r.TopicRecord(TOPIC, topic_id),
            r.PartitionRecord(topic_id, 0, (1, 2), isr, 2),
            r.PartitionChangeRecord(topic_id, 0, isr, (), (), 2, epoch, 1),
        ],
        1,
    )


@pytest.mark.parametrize(
    ("partition", "written", "leader_epoch", "was_in_sync", "is_kept"),
    [
        pytest.param(0, [5], 5, False, False, id="moved away"),
        pytest.param(0, [5], 4, True, True, id="newer than the metadata"),
        pytest.param(0, [5], EPOCH_STEP, False, True, id="from before a recovery"),
        pytest.param(0, [5], EPOCH_STEP, True, False, id="in sync since the recovery"),
        pytest.param(0, [5, EPOCH_STEP], EPOCH_STEP, False, False, id="written since the recovery"),
        pytest.param(1, [5], 5, False, True, id="unknown partition"),
        pytest.param(1, [], 5, False, False, id="empty"),
    ],
)
async def test_a_log_is_deleted_only_if_others_have_its_records(
    partition, written, leader_epoch, was_in_sync, is_kept
):
    logs = await Harness().manager()
    log, bystander = logs.create(TOPIC, partition, TOPIC_ID), logs.create(TOPIC, 2, TOPIC_ID)
    for epoch in written:
        log.append_as_leader(batch(), epoch, NOW)
    await settle(log)
    drop_log(logs, _image(TOPIC_ID, leader_epoch), log, was_in_sync=was_in_sync)
    await drain()
    assert (logs.logs(), len(logs.set_aside())) == ([bystander], is_kept)


@pytest.mark.parametrize(
    ("topic_id", "epoch", "isr", "is_offline", "end"),
    [
        (TOPIC_ID, 5, (1, 2), False, 1),
        (TOPIC_ID, 4, (2,), True, 1),
        (UUID(int=5), 5, (1, 2), True, 1),
        (UUID(int=5), 5, (2,), False, 0),
    ],
)
async def test_a_log_that_contradicts_the_metadata_is_not_used(
    topic_id, epoch, isr, is_offline, end
):
    logs, known, settings = (
        await Harness().manager(),
        _image(topic_id, epoch, isr),
        config(retention_ms=5),
    )
    logs.create(TOPIC, 0, TOPIC_ID).append_as_leader(batch(), 5, NOW)
    await drain()
    log = open_log(logs, known, 1, (TOPIC, 0), topic_id, known.partition(TOPIC, 0), settings)
    assert (log.offline is not None, log.log_end_offset) == (is_offline, end)
    assert is_offline or (log.topic_id, log.config) == (topic_id, settings)


async def test_the_log_of_a_deleted_topic_gives_way_to_an_in_sync_successor():
    """The broker died before it had moved the old folder, and was not fenced yet."""
    logs, new_id = await Harness().manager(), UUID(int=5)
    records = [r.TopicRemovedRecord(TOPIC_ID), r.TopicRecord(TOPIC, new_id)]
    known = _image(TOPIC_ID, 5).apply([*records, r.PartitionRecord(new_id, 0, (1,), (1,), 1)], 2)
    logs.create(TOPIC, 0, TOPIC_ID).append_as_leader(batch(), 5, NOW)
    await drain()
    log = open_log(logs, known, 1, (TOPIC, 0), new_id, known.partition(TOPIC, 0), config())
    assert (log.offline, log.topic_id, log.log_end_offset) == (None, new_id, 0)


async def test_a_new_log_has_the_settings_of_its_topic():
    """With the broker's settings, retention might delete what the topic is meant to keep."""
    logs, known = await Harness().manager(), _image(TOPIC_ID, 0, (1, 2))
    settings = config(retention_ms=-1)
    log = open_log(logs, known, 1, (TOPIC, 0), TOPIC_ID, known.partition(TOPIC, 0), settings)
    assert log.config == settings != logs.config


async def test_a_replica_that_is_replaced_keeps_its_old_files() -> None:
    async with Replicas(2) as replicas:
        replicas.create(1, 2)
        replicas.tell()
        await replicas.produce(1, b"old")
        member = replicas.members[2]
        applier = member.manager._metadata_applier
        applier.withdraw(member.replica(), "damaged")
        applier.replace(member.replica(), f"{TOPIC}-0.1-damaged")
        assert member.log.log_end_offset == 0
        await drain()
        assert (_files(member), _files(replicas.members[1])) == ({"damaged", ""}, {""})


async def test_a_copy_of_a_folder_under_another_name_is_not_deleted() -> None:
    manager = await Harness().manager()
    log = manager.create("saved-by-hand", 0, TOPIC_ID)
    log.append_as_leader(batch(), 0, NOW)
    await settle(log)
    drop_log(manager, _image(TOPIC_ID, epoch=0), log)
    await until(manager.set_aside)


@pytest.mark.parametrize(
    ("was_one_deleted", "isr", "is_adopted"),
    [(True, (2,), False), (False, (2,), True), (True, (1, 2), True)],
    ids=["may be a deleted topic's", "no topic was ever deleted", "an election counts on it"],
)
async def test_a_log_that_an_earlier_release_has_left_without_an_id(
    was_one_deleted, isr, is_adopted
) -> None:
    harness = Harness()
    logs = await harness.manager()
    found = logs.create(TOPIC, 0, UUID(int=5))
    found.append_as_leader(batch(), 0, NOW)
    await settle(found)
    await logs.close()
    harness.disk.write_file(f"{found.folder}/partition.metadata", b"")
    logs, known = await harness.manager(), _image(TOPIC_ID, 0, isr)
    if was_one_deleted:
        known = known.apply([r.TopicRecord("x", UUID(int=5)), r.TopicRemovedRecord(UUID(int=5))], 9)
    log = open_log(logs, known, 1, (TOPIC, 0), TOPIC_ID, known.partition(TOPIC, 0), config())
    await drain()
    assert (log.topic_id, log.log_end_offset) == (TOPIC_ID, int(is_adopted))
    assert len(logs.set_aside()) == (not is_adopted)
