"""A plugin that lets aiokafka's fetches overtake the commit that it sends before it joins again."""

import asyncio

import pytest
from aiokafka.consumer.group_coordinator import GroupCoordinator


@pytest.fixture(autouse=True)
def late_commits(monkeypatch):
    commit = GroupCoordinator._do_commit_offsets

    async def commit_late(self, assignment, offsets):
        if not self.member_id:
            await asyncio.sleep(0.5)
        await commit(self, assignment, offsets)

    monkeypatch.setattr(GroupCoordinator, "_do_commit_offsets", commit_late)
