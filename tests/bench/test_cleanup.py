"""The bench deletes its own topic and groups, and nothing else."""

from types import SimpleNamespace
from unittest.mock import AsyncMock, call

from pegel.errors import PegelError
from pegel_bench.cleanup import delete_with_groups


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
