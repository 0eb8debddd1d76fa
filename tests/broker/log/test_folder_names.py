"""Topics whose names differ only in case have folders of their own on any file system."""

from __future__ import annotations

from uuid import UUID

import pytest

from dev.support.logs import NOW, PATH, Harness, batch, settle


@pytest.mark.parametrize(
    ("ignores_case", "folders"),
    [(False, ["ab-0", "Ab-0", "AB-0"]), (True, ["ab-0", "Ab+0", "AB++0"])],
)
async def test_each_topic_keeps_its_records(ignores_case: bool, folders: list[str]) -> None:
    harness = Harness()
    if ignores_case:
        harness.disk.make_directories(PATH)
        harness.disk.write_file(f"{PATH}/META.PROPERTIES", b"")
    for number, topic in enumerate(("ab", "Ab", "AB"), 1):
        manager = await harness.manager()
        log = manager.create(topic, 0, UUID(int=number))
        log.append_as_leader(batch(number), 0, NOW)
        await settle(log)
        assert log.folder == f"{PATH}/{folders[number - 1]}"
        await manager.close()
    manager = await harness.manager()
    await manager.delete("Ab", 0)
    assert {log.topic: log.log_end_offset for log in manager.logs()} == {"ab": 1, "AB": 3}
    await manager.close()
