"""How topics are declared, and what is said about mistakes."""

from __future__ import annotations

from pathlib import Path
from random import Random

import pytest
from click.testing import CliRunner

from pegel_broker.config.topic_notation import NotationError, parse_topics
from pegel_broker.node.server_command import read_config, server
from pegel_controller.rpc.messages import CreatableTopic
from pegel_deploy.local_cluster.up import up

COMPACT = (("cleanup.policy", "compact"),)


@pytest.mark.parametrize(
    ("text", "expected"),
    [
        ("a", CreatableTopic("a")),
        ("a:6", CreatableTopic("a", 6)),
        ("a::3", CreatableTopic("a", -1, 3)),
        ("a:6:3:compact", CreatableTopic("a", 6, 3, configs=COMPACT)),
        ("a:compact", CreatableTopic("a", configs=COMPACT)),
        ("a:1:1:,a:1:1", CreatableTopic("a", 1, 1)),
        (
            "a:2:retention.ms=-1:cleanup.policy=[compact, delete]",
            CreatableTopic(
                "a", 2, configs=(("cleanup.policy", "compact, delete"), ("retention.ms", "-1"))
            ),
        ),
    ],
)
def test_a_declaration_is_read(text: str, expected: CreatableTopic) -> None:
    assert parse_topics(text) == {"a": expected}


def test_commas_spaces_and_lines_separate_topics() -> None:
    assert list(parse_topics(" c:1, b\r\n\r\na:1:1\td,")) == ["c", "b", "a", "d"]
    assert not parse_topics("")


@pytest.mark.parametrize(
    ("text", "message"),
    [
        ("a/b", "must consist of"),
        (":1:1", "it is empty"),
        ("a:0", "partitions must be a number from 1 to 10000"),
        ("a:10001", "partitions must be a number"),
        ("a:1:three", "replicas must be a number"),
        ("a:1:1:1", "'1' is not a setting"),
        ("a:retention.m=1", "did you mean retention.ms"),
        ("a:retention.ms=x", "cannot be x"),
        ("a:1:1,retention.ms=1", "a setting follows its topic after a colon"),
        ("a:cleanup.policy=compact,delete", "both policies in brackets"),
        ("a:compact:delete", "cleanup.policy is set twice"),
        ("a:1,a:2", "declared twice"),
        ("a.b,a_b", "collides with a.b"),
        ("__consumer_offsets:1", "the brokers create this topic"),
    ],
)
def test_a_mistake_is_refused_with_its_cause(text: str, message: str) -> None:
    with pytest.raises(NotationError, match=message):
        parse_topics(text)


def test_any_text_is_read_or_refused() -> None:
    random = Random(1)
    pieces = [*":::,= []\n1²", "a", "-1", "compact", "retention.ms", "cleanup.policy=", "9" * 30]
    outcomes = set()
    for _ in range(2000):
        try:
            topics = parse_topics("".join(random.choices(pieces, k=random.randrange(9))))
        except NotationError:
            outcomes.add("refused")
        else:
            outcomes.add("read")
            assert all(t.num_partitions and t.replication_factor for t in topics.values())
    assert outcomes == {"read", "refused"}


def test_the_option_adds_to_the_setting() -> None:
    options = {"node_id": 1, "data_dir": "d", "controllers": "1@a:9093"}
    assert list(read_config(None, ["create.topics=a"], options, ["b", "c"]).topics) == list("abc")


def test_the_commands_refuse_mistakes_before_they_start(tmp_path: Path) -> None:
    directory = ["--data-dir", str(tmp_path / "data")]
    alone = [*directory, "--node-id", "1", "--controllers", "1@127.0.0.1:9093", "--check"]
    local = [*directory, "--base-port", "0", "--brokers", "2"]
    for command, arguments, message in (
        (server, [*alone, "--topic", "a:x"], "topic 'a:x': partitions must be"),
        (up, [*local, "--topic", "a:x"], "topic 'a:x': partitions must be"),
        (up, [*local, "--topic", "a:1:3"], "3 replicas, but the cluster has only 2 brokers"),
    ):
        result = CliRunner().invoke(command, arguments)
        assert result.exit_code == 2
        assert message in result.output
        assert not (tmp_path / "data").exists()


def test_a_setting_may_have_a_unit() -> None:
    assert parse_topics("a:retention.ms=1h") == parse_topics("a:retention.ms=3600000")
