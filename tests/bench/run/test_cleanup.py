"""The bench deletes its own topic and groups, and nothing else."""

from types import SimpleNamespace
from unittest.mock import AsyncMock, call

from pegel.errors import PegelError
from pegel_bench.run.cleanup import check_right_to_delete, delete_with_groups
from tests.addons.backups.cluster import new_cluster


async def test_the_groups_of_others_stay():
    own = [f"bench-1a-{number}" for number in range(120)]
    groups = ["billing", "bench-2b-0", *own, "reads-bench-1a"]
    client = AsyncMock()
    client.admin.list_groups.return_value = [SimpleNamespace(group=group) for group in groups]
    assert await delete_with_groups("bench-1a", set(), client) == []
    client.delete_topic.assert_awaited_once_with("bench-1a")
    assert client.admin.delete_group.await_args_list == [call(group) for group in own]


async def test_without_a_list_the_known_groups_are_deleted_or_reported():
    client, refusal = AsyncMock(), PegelError("no coordinator")
    client.admin.list_groups.side_effect = PegelError("a broker is down")
    client.admin.delete_group.side_effect = [None, refusal]
    assert await delete_with_groups("bench", {"bench-0", "bench-1"}, client) == [refusal]
    assert client.admin.delete_group.await_args_list == [call("bench-0"), call("bench-1")]


async def test_only_its_own_members_are_removed_from_their_groups():
    async with new_cluster(group_initial_rebalance_delay_ms=0) as client:
        await client.create_topic("orders", partitions=1)
        await client.send("orders", b"1")
        async with (
            client.consumer("orders", group="bench-0", offset_reset="earliest") as ours,
            client.consumer("orders", group="billing", offset_reset="earliest") as theirs,
        ):
            await ours.next_batch()
            await theirs.next_batch()
            await check_right_to_delete("bench", client)
            assert await delete_with_groups("bench", set(), client) == []
            assert [one.group for one in await client.admin.list_groups()] == ["billing"]
            assert len((await client.admin.describe_group("billing")).members) == 1
