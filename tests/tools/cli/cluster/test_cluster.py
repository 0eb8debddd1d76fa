"""Commands below ``pegel cluster`` ask the brokers for what was typed, and for nothing else."""

from types import SimpleNamespace
from unittest.mock import AsyncMock, call

from pegel import TopicPartition
from pegel_tools.cli.cluster import balance
from pegel_tools.cli.cluster import command as cluster
from tests.tools.cli.mocked import TIMEOUT, MockedCommand

PLACE = TopicPartition("t", 1)


def test_an_election_is_unclean_only_on_request_and_for_a_named_topic():
    command = MockedCommand(balance, balance.elect)
    partitions = [SimpleNamespace(partition=number) for number in range(2)]
    command.admin.describe_topic.return_value = SimpleNamespace(partitions=partitions)
    elect = command.admin.elect_leaders
    elect.return_value = [SimpleNamespace(elected=True, error=None)]
    assert command.rows() == ["elected 1 leader"]
    elect.assert_awaited_once_with(None, unclean=False, timeout=TIMEOUT)
    command.run("t", "1", "--unclean")
    elect.assert_awaited_once_with([PLACE], unclean=True, timeout=TIMEOUT)
    command.run("--unclean", code=2)
    elect.assert_not_called()


def test_moves_are_cancelled_only_on_request():
    command = MockedCommand(balance, balance.moves)
    alter = command.admin.alter_reassignments
    command.admin.list_reassignments.return_value = []
    assert command.rows() == ["no replicas are moving"]
    alter.assert_not_called()
    command.admin.list_reassignments.return_value = [SimpleNamespace(partition=PLACE)]
    alter.return_value = [SimpleNamespace(error=None)]
    assert command.rows("--cancel") == ["cancelled 1 move"]
    alter.assert_awaited_once_with({PLACE: None}, timeout=TIMEOUT)


def test_the_secret_of_the_brokers_is_replaced():
    command = MockedCommand(cluster, cluster.new_secret)
    command.run()
    assert command.admin.mock_calls == [call.replace_broker_secret(timeout=TIMEOUT)]


async def test_a_removal_waits_until_the_brokers_have_forgotten_the_node():
    client = AsyncMock()
    client.admin.describe_cluster.side_effect = [
        SimpleNamespace(brokers=[SimpleNamespace(node_id=node) for node in nodes])
        for nodes in ([1, 3], [1, 3], [1])
    ]
    await balance.until_forgotten(client, 3, 120)
    assert client.admin.describe_cluster.await_count == 3
