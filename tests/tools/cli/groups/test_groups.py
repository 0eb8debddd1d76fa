"""``pegel groups``, ``pegel consume --group`` and ``pegel produce`` with keys, headers and JSON."""

from __future__ import annotations

import json
import signal
from contextlib import nullcontext
from types import SimpleNamespace
from unittest.mock import AsyncMock, call, patch

import pytest

from dev.support.fake_broker import FakeCluster
from pegel.admin.types import GroupDescription, GroupMember, PartitionLag
from pegel.errors import GroupNotFoundError, PegelError, UnsupportedFeatureError
from pegel.producer.lines import JsonLines, PlainLines
from pegel.protocol.record_batch import decode_batch, encode_batch
from pegel.types import CommittedOffset, TopicPartition
from pegel_tools.cli.groups import command as groups
from pegel_tools.cli.groups.command import _print_group
from pegel_tools.cli.shared.times import show_seconds
from tests.tools.cli.harness import fake_cluster, pegel, start
from tests.tools.cli.mocked import TIMEOUT, MockedCommand

T0, T1 = TopicPartition("t", 0), TopicPartition("t", 1)


def _fill(cluster: FakeCluster, count: int) -> None:
    for log in cluster.add_topic("t", 2).partitions:
        for i in range(count):
            log.append(encode_batch([b"%d" % i], timestamps=1000 * i))


@pytest.mark.process
async def test_a_group_is_consumed_described_reset_and_deleted() -> None:
    async with fake_cluster() as cluster:
        _fill(cluster, 5)
        code, out, _ = await pegel(
            cluster, "consume", "t", "--group", "g", "--from-beginning", "--exit-at-end"
        )
        assert (code, sorted(out.split())) == (0, sorted("01234" * 2))
        offsets = cluster.group("g").offsets
        assert {tp: o for tp, (o, _, _) in offsets.items()} == {T0: 5, T1: 5}
        code, out, _ = await pegel(cluster, "groups", "list")
        assert out.splitlines()[0].split() == [
            "GROUP",
            "STATE",
            "TYPE",
            "MEMBERS",
            "ASSIGNOR",
            "COORDINATOR",
            "LAG",
            "TOPICS",
        ]
        assert out.splitlines()[1].split()[:4] == ["g", "Empty", "classic", "0"]

        reset = ("groups", "reset-offsets", "g")
        code, out, _ = await pegel(cluster, *reset, "--shift-by", "-2")
        assert code == 0
        assert out.splitlines()[1].split() == ["t", "0", "5", "3", "-2"]
        assert "--execute" in out
        assert offsets[T0][0] == 5  # it was only a preview
        code, out, _ = await pegel(
            cluster,
            *reset,
            "--topic",
            "t:1",
            "--to-time",
            "1970-01-01T00:00:02.500+00:00",
            "--execute",
            "--json",
        )
        assert json.loads(out) == {
            "group": "g",
            "executed": True,
            "members": 0,
            "offsets": [{"topic": "t", "partition": 1, "before": 5, "after": 3}],
        }
        assert (offsets[T0][0], offsets[T1][0]) == (5, 3)
        code, out, _ = await pegel(cluster, *reset, "--to-time", "1970-01-02")
        assert "t:0,1: no record is that recent, using the end of the partition" in out

        code, out, _ = await pegel(cluster, "groups", "describe", "g")
        assert "2 records behind" in out.splitlines()[0]
        rows = [line.split() for line in out.splitlines()[2:]]
        assert rows[0] == ["t", "0", "5", "5", "0"]
        assert rows[1][:5] == ["t", "1", "3", "5", "2"]
        assert "d" in rows[1]  # the records are from 1970, so the lag is days
        code, out, _ = await pegel(cluster, "groups", "describe", "g", "--json")
        document = json.loads(out)
        assert document["lag"] == 2
        assert document["partitions"][1]["lag_seconds"] > 1e6
        cluster.move("t", 0, -1)
        code, out, _ = await pegel(cluster, "groups", "describe", "g")
        rows = [line.split() for line in out.splitlines()[2:]]
        assert (code, rows[0], rows[1][:5]) == (
            0,
            ["t", "0", "5", "no", "leader"],
            ["t", "1", "3", "5", "2"],
        )
        cluster.move("t", 0, 1)

        cluster.topics["t"].partitions[1].log_start_offset = 5  # the unread records are deleted
        describe = ("groups", "describe", "g", "--timeout", "600")
        assert "0 records behind" in (await pegel(cluster, *describe))[1]
        cluster.topics["t"].partitions[1].log_start_offset = 0

        code, out, _ = await pegel(
            cluster, "consume", "t", "--group", "g", "--max-records", "1", "--json"
        )
        assert json.loads(out)["offset"] == 3
        assert offsets[T1][0] == 4
        code, out, _ = await pegel(cluster, "groups", "delete", "g")
        assert (code, out) == (0, "deleted group g\n")
        code, _, err = await pegel(cluster, "groups", "describe", "g")
        assert (code, len(err.splitlines())) == (1, 1)
        assert "groups list" in err


@pytest.mark.process
async def test_what_can_be_deleted_is_deleted_and_each_failure_reported() -> None:
    async with fake_cluster() as cluster:
        for name in "ac":
            cluster.group(name).offsets[T0] = (0, -1, "")
        code, out, err = await pegel(cluster, "groups", "delete", "TYPO", "a", "b", "c")
        assert (code, out) == (1, "deleted group a\ndeleted group c\n")
        assert ["'TYPO'" in line or "'b'" in line for line in err.splitlines()] == [True, True]
        cluster.add_topic("t")
        code, out, err = await pegel(cluster, "topics", "delete", "TYPO", "t", "--json")
        assert (code, json.loads(out), err.count("\n")) == (
            1,
            {"deleted": ["t"], "executed": True},
            1,
        )


@pytest.mark.process
async def test_a_reset_of_a_group_that_does_not_exist() -> None:
    async with fake_cluster() as cluster:
        code, _, err = await pegel(cluster, "groups", "reset-offsets", "TYPO", "--to-earliest")
        assert code == 1
        assert "there is no group 'TYPO'" in err
        assert "to create it with offsets, name the topics with --topic" in err


@pytest.mark.process
async def test_a_reset_lists_what_it_skips_and_cannot_reach() -> None:
    async with fake_cluster() as cluster:
        _fill(cluster, 5)
        cluster.group("g").offsets[T0] = (2, -1, "")
        reset = ("groups", "reset-offsets", "g")
        _, out, _ = await pegel(cluster, *reset, "--to-latest")
        assert out.splitlines()[1].split() == ["t", "0", "2", "5", "+3"]
        assert "t:1: skipped, as the group has no offsets there; --topic t includes" in out
        _, out, _ = await pegel(cluster, *reset, "--topic", "t", "--to-offset", "999999")
        assert out.splitlines()[2].split() == ["t", "1", "5"]
        assert "t:0,1: offset out of range, using the nearest one\n" in out
        assert "skipped" not in out
        _, out, _ = await pegel(cluster, *reset, "--shift-by", "-3")
        assert "t:0: offset out of range" in out
        _, out, _ = await pegel(cluster, *reset, "--shift-by", "-2")
        assert "out of range" not in out


def test_members_with_the_same_client_id_can_be_distinguished(
    capsys: pytest.CaptureFixture[str],
) -> None:
    members = tuple(
        GroupMember(f"rdkafka-{end}", None, "rdkafka", "/127.0.0.1", partitions)
        for end, partitions in (("4f7", (T0,)), ("41a", (T1,)), ("9", ()))
    )
    group = GroupDescription("g", "Stable", "consumer", "range", 1, members)
    _print_group(group, [PartitionLag("t", p, None, 0, 5, 5, None) for p in (0, 1)])
    out = capsys.readouterr().out.splitlines()
    assert [line.split()[-2] for line in out[2:4]] == ["rdkafka-4f", "rdkafka-41"]
    assert out[4] == "rdkafka-9 at /127.0.0.1 has no partitions"


@pytest.mark.process
async def test_groups_of_both_protocols_look_the_same() -> None:
    async with fake_cluster() as cluster:
        cluster.group_version = 1
        _fill(cluster, 5)
        process = await start(cluster, "consume", "t", "-g", "g", "--from-beginning")
        assert process.stdout is not None
        for _ in range(10):
            await process.stdout.readline()
        (member,) = cluster.group("g").modern.members.values()
        code, out, _ = await pegel(cluster, "groups", "describe", "g")
        assert code == 0
        lines = out.splitlines()
        assert lines[0].startswith(f"g: consumer group, Stable (epoch {member.epoch}), 1 member")
        assert lines[1].split()[-1] == "EPOCH"
        assert [line.split()[-2:] for line in lines[2:]] == [["127.0.0.1", str(member.epoch)]] * 2
        _, out, _ = await pegel(cluster, "groups", "describe", "g", "--json")
        told = json.loads(out)
        assert (told["type"], told["members"][0]["type"]) == ("consumer", "consumer")
        assert told["members"][0]["epoch"] == member.epoch
        code, out, _ = await pegel(cluster, "explain", "--group", "g", "--json")
        assert (code, json.loads(out)["type"]) == (0, "consumer")
        code, _, err = await pegel(
            cluster, "groups", "reset-offsets", "g", "--topic", "t", "--to-earliest", "--execute"
        )
        assert (code, "stop them" in err) == (1, True)
        process.send_signal(signal.SIGINT)
        assert await process.wait() == 0
        assert not cluster.group("g").modern.members


@pytest.mark.process
async def test_a_consumer_stopped_by_ctrl_c_commits_what_it_printed() -> None:
    async with fake_cluster() as cluster:
        _fill(cluster, 3)
        process = await start(cluster, "consume", "t", "-g", "g", "--from-beginning")
        assert process.stdout is not None
        for _ in range(6):
            await process.stdout.readline()
        code, _, err = await pegel(
            cluster, "groups", "reset-offsets", "g", "--topic", "t", "--to-earliest", "--execute"
        )
        assert code == 1
        assert "stop them" in err
        process.send_signal(signal.SIGINT)
        assert await process.wait() == 0
        group = cluster.group("g")
        assert {tp: o for tp, (o, _, _) in group.offsets.items()} == {T0: 3, T1: 3}
        assert not group.members


@pytest.mark.parametrize(
    ("arguments", "says"),
    [
        (["groups", "reset-offsets", "g"], "give exactly one of"),
        (["groups", "reset-offsets", "g", "--to-earliest", "--to-latest"], "give exactly one of"),
        (["consume", "t", "-g", "g", "--offset", "3"], "reset-offsets"),
        (["explain"], "give a TOPIC or --group"),
        (["explain", "t", "--group", "g"], "give a TOPIC or --group"),
        (["produce", "t", "--json-lines", "-K", ":"], "--key-separator"),
        (["produce", "t", "-H", "nonsense"], "NAME=VALUE"),
        (["topics", "alter", "t"], "--set"),
    ],
)
def test_usage_errors_say_what_is_correct(arguments: list[str], says: str) -> None:
    from click.testing import CliRunner

    from pegel_tools.cli.main import pegel as command

    result = CliRunner().invoke(command, arguments)
    assert result.exit_code == 2
    assert says in result.output


@pytest.mark.process
async def test_json_lines_survive_a_round_trip_through_a_topic() -> None:
    async with fake_cluster() as cluster:
        log = cluster.add_topic("t").partitions[0]
        lines = [
            {"key": "k", "value": "text"},
            {"key": "gone", "value": None},
            {"value": {"euros": 10}, "headers": {"from": "shop"}},
            {"value_base64": "/w==", "headers": [{"name": "a", "value": "1"}] * 2},
        ]
        text = "".join(json.dumps(line) + "\n" for line in lines).encode()
        code, _, err = await pegel(
            cluster,
            "produce",
            "t",
            "--json-lines",
            "-H",
            "run=7",
            "--compression",
            "zstd",
            stdin=text,
        )
        assert code == 0, err
        columns = decode_batch(log.batches[0][1])
        assert columns.keys == [b"k", b"gone", None, None]
        assert columns.values == [b"text", None, b'{"euros":10}', b"\xff"]
        assert columns.headers[2] == (("from", b"shop"), ("run", b"7"))
        cluster.add_topic("copy")
        _, out, _ = await pegel(cluster, "consume", "t", "--from-beginning", "-n", "4", "--json")
        await pegel(cluster, "produce", "copy", "--json-lines", stdin=out.encode())
        copied = decode_batch(cluster.topics["copy"].partitions[0].batches[0][1])
        assert (copied.keys, copied.values, copied.headers) == (
            columns.keys,
            columns.values,
            columns.headers,
        )
        code, _, err = await pegel(cluster, "produce", "t", "--json-lines", stdin=b'{"value":1}\n[')
        assert code == 1
        assert "line 2 is not a record in JSON" in err


@pytest.mark.process
async def test_topics_are_altered() -> None:
    async with fake_cluster() as cluster:
        cluster.add_topic("t")
        code, out, _ = await pegel(
            cluster, "topics", "alter", "t", "--set", "retention.ms=7", "--partitions", "3"
        )
        assert (code, out) == (0, "altered topic t\n")
        assert cluster.configs["t"] == {"retention.ms": "7"}
        assert len(cluster.topics["t"].partitions) == 3


def test_lines_are_parsed_into_columns() -> None:
    plain = PlainLines(None, ())([b"a", b""], 0)
    assert (plain.values, plain.keys, plain.headers) == ([b"a", b""], None, None)
    keyed = PlainLines(b":", (("h", b"1"),))([b"k:v:w"], 0)
    assert (keyed.keys, keyed.values, keyed.headers) == ([b"k"], [b"v:w"], [(("h", b"1"),)])
    for bad in (b"1", b"{}", b'{"value_base64": "x"}', b'{"value": 1, "headers": [1]}'):
        with pytest.raises(PegelError):
            JsonLines(())([bad], 0)
    with pytest.raises(PegelError):
        PlainLines(b":", ())([b"none"], 0)


def test_durations_are_readable() -> None:
    shown = [show_seconds(s) for s in (0.42, 12.7, 200, 18060, 187200)]
    assert shown == ["0.4 s", "12 s", "3 m 20 s", "5 h 1 m", "2 d 4 h"]


MEMBER = GroupMember("id", "instance", "client", "host", (T0,), "consumer", 4)
GROUP = GroupDescription("g", "Stable", "consumer", "range", 2, (MEMBER,), "consumer", 5)


@pytest.fixture
def command() -> MockedCommand:
    """Both partitions of ``t`` have the offsets 2 to 8. The group is at 5 in the first one."""
    command, consumer = MockedCommand(groups, groups.groups), AsyncMock()
    topic = SimpleNamespace(partitions=[T0, T1])
    command.admin.describe_topic.side_effect = lambda name, timeout: {"t": topic}[name]
    command.admin.describe_group.side_effect = lambda name, timeout: {"g": GROUP}[name]
    command.admin.group_offsets.return_value = {T0: CommittedOffset(5)}
    command.admin.group_activity.side_effect = UnsupportedFeatureError("not Pegel")
    consumer.beginning_offsets.return_value = {T0: 2, T1: 2}
    consumer.end_offsets.return_value = {T0: 9, T1: 9}
    consumer.offsets_at.return_value = {T0: 4, T1: 9}
    command.client.consumer.return_value = nullcontext(consumer)
    return command


@pytest.mark.parametrize(
    ("options", "offsets", "noted"),
    [
        ("--to-earliest", {T0: 2}, ["t:1"]),
        ("--to-latest --topic=t:1", {T1: 9}, []),
        ("--to-offset=3 --topic=t", {T0: 3, T1: 3}, []),
        ("--to-offset=99 --topic=t:0,1", {T0: 9, T1: 9}, ["t:0,1"]),
        ("--shift-by=-1 --topic=t", {T0: 4, T1: 8}, []),
        ("--shift-by=-4 --topic=t", {T0: 2, T1: 5}, ["t:0"]),
        ("--to-time=1h --topic=t", {T0: 4, T1: 9}, ["t:1"]),
    ],
)
def test_only_the_chosen_offsets_are_reset(command, options, offsets, noted) -> None:
    rows = command.rows("reset-offsets", "g", *options.split(), "--execute")
    command.admin.alter_group_offsets.assert_awaited_once_with("g", offsets, timeout=TIMEOUT)
    assert [row.partition(": ")[0] for row in rows if row.startswith("t:")] == noted


def test_a_reset_shows_what_it_would_change(command) -> None:
    words = "reset-offsets", "g", "--to-earliest"
    assert command.rows(*words, "--topic=t")[1:3] == ["t 0 5 2 -3", "t 1 2"]
    shown = {"group": "g", "offsets": [{"topic": "t", "partition": 0, "before": 5, "after": 2}]}
    assert command.json(*words) == shown | {"executed": False, "members": 1}
    command.admin.alter_group_offsets.assert_not_called()
    assert command.json(*words, "--execute") == shown | {"executed": True, "members": 0}
    command.admin.describe_group.side_effect = GroupNotFoundError("g")
    assert command.json(*words)["members"] == 0


@pytest.mark.parametrize(
    ("mistake", "code"), [("--topic=t:2", 2), ("--topic=t:x", 2), ("--to-latest", 2), ("--json", 1)]
)
def test_a_reset_without_a_clear_target_changes_nothing(command, mistake, code) -> None:
    command.admin.group_offsets.return_value = {}
    command.run("reset-offsets", "g", "--to-earliest", "--execute", mistake, code=code)
    command.admin.alter_group_offsets.assert_not_called()


def test_only_the_named_group_is_deleted(command) -> None:
    assert command.json("delete", "g") == {"deleted": ["g"], "executed": True}
    assert command.admin.mock_calls == [call.delete_group("g", timeout=TIMEOUT)]


@pytest.mark.parametrize("shift", ["--shift-by=0", "--shift-by=1"])
def test_a_forward_shift_needs_a_commit(command, shift) -> None:
    for flag in "--json", "--execute":
        assert (
            "--to-offset"
            in command.run("reset-offsets", "g", "--topic=t", shift, flag, code=1).stderr
        )
        command.admin.alter_group_offsets.assert_not_called()
    command.run("reset-offsets", "g", "--topic=t", "-p0", shift, "--execute")


def test_a_dry_run_fails_while_the_group_has_members(command) -> None:
    with patch("pegel_tools.dry_run.rights.check_offset_rights"):
        command.run("reset-offsets", "g", "--to-earliest", "--dry-run", code=1)


def test_the_values_of_a_description(command) -> None:
    command.admin.group_lag.return_value = [
        PartitionLag("t", 0, CommittedOffset(5), 2, 9, 4, 1.23456),
        PartitionLag("t", 1, None, 9, 9, 0, 0.0),
    ]
    summary, _, *rows = command.rows("describe", "g")
    assert [digit for digit in summary if digit.isdigit()] == ["5", "1", "2", "4"]
    assert rows == [f"t 0 5 9 4 {show_seconds(1.23456)} instance host 4", "t 1 none 9 0"]
    command.admin.group_lag.assert_awaited_once_with(
        "g", seconds=True, missing_ok=True, timeout=TIMEOUT
    )
    found = command.json("describe", "g")
    assert found.pop("members") == [
        {
            "member_id": "id",
            "instance_id": "instance",
            "client_id": "client",
            "host": "host",
            "type": "consumer",
            "epoch": 4,
            "partitions": [["t", 0]],
        }
    ]
    assert found.pop("partitions")[0] == {
        "topic": "t",
        "partition": 0,
        "committed": 5,
        "start_offset": 2,
        "end_offset": 9,
        "lag": 4,
        "lost": 0,
        "lag_seconds": 1.235,
        "waited_seconds": None,
    }
    assert found == {
        "group": "g",
        "member_count": 1,
        "state": "Stable",
        "type": "consumer",
        "epoch": 5,
        "assignor": "range",
        "coordinator": 2,
        "lag": 4,
        "lag_is_partial": False,
    }
