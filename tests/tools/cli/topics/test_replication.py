"""What ``pegel topics alter --replication`` says after the replicas have been changed."""

from unittest.mock import AsyncMock

import pytest

from pegel.errors import AuthorizationError, PegelError
from pegel_tools.balance.model import Plan
from pegel_tools.cli.topics import command as topics
from tests.tools.cli.mocked import MockedCommand


@pytest.fixture
def command(monkeypatch):
    monkeypatch.setattr(topics, "change_replication", AsyncMock(return_value=Plan((), {}, {})))
    monkeypatch.setattr(topics, "_change_together", AsyncMock())
    mocked = MockedCommand(topics, topics.alter)
    mocked.admin.topic_settings.return_value = {"t": "1"}
    mocked.admin.describe_cluster.return_value.brokers = [1, 2, 3, 4]
    return mocked


def test_a_single_replica_gets_a_warning(command):
    assert "only one replica" in command.run("t", "--replication", "1").stderr
    assert not command.run("t", "--replication", "2").stderr


def test_the_advice_asks_for_no_more_replicas_than_there_are_brokers(command):
    assert "alter t --replication 3" in command.run("t", "-r1").stderr
    command.admin.describe_cluster.return_value.brokers = [1, 2]
    assert "alter t --replication 2" in command.run("t", "-r1").stderr
    command.admin.describe_cluster.return_value.brokers = [1]
    assert "--replication" not in command.run("t", "-r1").stderr


def test_a_finished_change_succeeds_without_the_right_to_read_configs(command):
    command.admin.topic_settings.side_effect = AuthorizationError("not allowed")
    assert command.rows("t", "--replication", "3") == [
        "altered topic t: each partition has 3 replicas"
    ]


def test_a_wrong_setting_is_refused_before_replicas_are_deleted(command):
    command.admin.alter_config.side_effect = PegelError("unknown setting typo")
    command.run("t", "--replication", "1", "--set", "typo=1", code=1)
    topics.change_replication.assert_not_called()
    assert command.admin.alter_config.call_args.kwargs["validate_only"]


def test_too_few_partitions_are_refused_before_replicas_are_deleted(command):
    command.admin.grow_topic.side_effect = PegelError("the topic has more partitions")
    command.run("t", "-r", "1", "-p", "1", code=1)
    topics.change_replication.assert_not_called()


def test_a_minimum_of_one_gets_a_warning_unless_it_was_chosen(command):
    command.admin.describe_topic.return_value.replication = 3
    for change in "-r3", "--unset=min.insync.replicas":
        assert "alter t --set min.insync.replicas=2" in command.run("t", change).stderr
    assert not command.run("t", "-r3", "--set=min.insync.replicas=1").stderr
    command.admin.topic_settings.return_value = {"t": "2"}
    assert not command.run("t", "-r3").stderr
