"""A backup builds on the last one only if the cluster still has what that one ends with."""

from __future__ import annotations

import json
from contextlib import closing
from pathlib import Path
from unittest.mock import AsyncMock

import pytest

from pegel import TopicPartition
from pegel.errors import CorruptResponseError
from pegel.protocol.record_batch import encode_batch, read_header
from pegel_addons.backups.creating import continuing
from pegel_addons.backups.creating.copies import Copy
from pegel_addons.backups.restoring.restore import restore
from pegel_addons.backups.storage.format import Extent, Piece
from pegel_addons.backups.storage.inventory import Inventory
from pegel_addons.backups.storage.stores import DirectoryStore
from pegel_addons.backups.storage.writing import write_data_file
from pegel_tools.copying.proof import Mark, Proof
from tests.addons.backups.cluster import TIMEOUT, back_up, new_cluster, records_of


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
    assert again == {"t": "it was truncated, and its records differ from those in the backup"}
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


@pytest.mark.parametrize(
    ("has_records", "proof"),
    [
        (False, Proof.SAME),
        (True, Proof.DIFFERENT),
        (CorruptResponseError("damaged"), Proof.UNKNOWN),
    ],
)
async def test_the_log_must_have_no_records_where_the_backup_has_none(
    has_records, proof, tmp_path, monkeypatch
):
    """The backup's last batch has offset 1, and the backup ends at 3."""
    tp, copy = TopicPartition("t", 0), Copy("id", began=7, complete_ms=7, ends={0: 3})
    batches = [encode_batch([b""], timestamps=1, base_offset=offset) for offset in range(3)]
    monkeypatch.setattr(continuing, "prove", AsyncMock(return_value={tp: Proof.SAME}))
    monkeypatch.setattr(continuing, "has_records", AsyncMock(side_effect=[has_records]))
    with closing(DirectoryStore(str(tmp_path), create=True)) as store:
        # The later files have older records, and those of another copy.
        for number, (began, start, end) in enumerate([(7, 1, 3), (7, 0, 1), (6, 2, 3)], 1):
            write_data_file(
                store, number, [(Piece("t", "id", began, 0, start, end, 0, 0), [batches[start]])]
            )
        proofs = await continuing.prove_copies(
            AsyncMock(), Inventory(store), {"t": copy}, {tp: Extent(0, 9)}
        )
    assert (proofs, copy.marks) == ({tp: proof}, {0: Mark.of(read_header(batches[1]))})
    assert continuing.has_records.await_args.args[1:] == (tp, 2, 3)
