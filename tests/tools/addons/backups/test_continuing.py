"""A backup builds on the last one only if the cluster still has what that one ends with."""

from __future__ import annotations

import json
from pathlib import Path

import pytest

from pegel import TopicPartition
from pegel_tools.addons.backups.restore import restore
from pegel_tools.addons.backups.stores import DirectoryStore
from tests.tools.addons.backups.cluster import TIMEOUT, back_up, new_cluster, records_of


@pytest.mark.parametrize("has_marks", [True, False])
async def test_a_log_with_another_history_is_read_again(tmp_path: Path, has_marks: bool) -> None:
    async def with_history(values: list[bytes]) -> tuple[dict[str, str], list[object]]:
        """Nodes with the same seed have the same ids, as after a snapshot."""
        async with new_cluster() as client:
            await client.create_topic("t", partitions=1)
            for value in values:
                await client.send("t", value, timestamp=1)
            return (await back_up(client, tmp_path)).again, (await records_of(client))["t-0"]

    await with_history([b"monday", b"tuesday"])
    for path in () if has_marks else (tmp_path / "moments").iterdir():  # as 0.2.0 wrote it
        document = json.loads(path.read_text())
        del document["marks"], document["marks_sha256"]
        path.write_text(json.dumps(document))
    again, held = await with_history([b"monday", b"wednesday", b"thursday"])
    assert again == {"t": "it was cut back, and has other records than were backed up"}
    async with new_cluster() as client:
        store = DirectoryStore(str(tmp_path), create=False)
        await restore(client, store, timeout=TIMEOUT, settings={"retention.ms": "-1"})
        store.close()
        restored = (await records_of(client))["t-0"]
    assert [r.value for r in restored[2:]] == [r.value for r in held[2:]]


async def test_records_of_a_new_topic_that_expire_before_its_first_backup_are_named(
    tmp_path: Path,
) -> None:
    async with new_cluster() as client:
        for topic, missed in (("old", {}), ("new", {TopicPartition("new", 0): 2})):
            await client.create_topic(topic, partitions=1)
            await client.send_many(topic, [b"1", b"2", b"3"])
            await client.admin.delete_records({TopicPartition(topic, 0): 2})
            assert (await back_up(client, tmp_path)).missed == missed
