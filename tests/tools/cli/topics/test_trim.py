"""``pegel topics trim`` deletes old records, and nothing if the time is ambiguous."""

from __future__ import annotations

import json
from types import SimpleNamespace

import pytest

from dev.support.node import produce, records, running_node
from pegel.protocol.record_batch.encode import encode_batch
from pegel_tools.cli.topics import trim as trimming
from tests.tools.cli.harness import pegel
from tests.tools.cli.mocked import TIMEOUT, MockedCommand


@pytest.mark.process
async def test_records_are_trimmed_by_each_kind_of_time() -> None:
    async with running_node() as node:
        assert node.node.addresses.client is not None
        host, port = node.node.addresses.client
        cluster = SimpleNamespace(bootstrap=f"{host}:{port}")

        async def trim(topic: str, time: str) -> tuple[int, str]:
            code, out, err = await pegel(
                cluster,  # type: ignore[arg-type]
                "topics",
                "trim",
                topic,
                "--before-time",
                time,
            )
            return code, (out + err).splitlines()[-1]

        client = await node.connect()
        await node.create("dated")
        await produce(client, "dated", records(b"1", b"2", b"3"))  # in November 2023
        await node.create("undated")
        await produce(client, "undated", encode_batch([b"1"], timestamps=-1))
        # As milliseconds, the first one is -1, which means the end, and the second a day in 1970.
        for time, count in (
            ("1969-12-31T23:59:59.999Z", 0),
            ("1700000000", 0),
            ("1700000001", 3),
            ("1d", 3),
        ):
            assert await trim("dated", time) == (
                0,
                f"would delete {count} records: add --execute to do it",
            )
        code, told = await trim("undated", "1d")
        assert (code, "the records of undated-0 have no timestamps" in told) == (1, True), told


@pytest.mark.process
async def test_only_execute_deletes_and_only_in_the_chosen_partition() -> None:
    async with running_node() as node:
        host, port = node.node.addresses.client
        cluster = SimpleNamespace(bootstrap=f"{host}:{port}")

        async def starts_before_trim(*options: str) -> list[int]:
            code, out, err = await pegel(cluster, "topics", "trim", "orders", "--json", *options)
            assert code == 0, err
            return [partition["start_offset"] for partition in json.loads(out)["partitions"]]

        client = await node.connect()
        await node.create("orders", partitions=2)
        for partition in range(2):
            await produce(client, "orders", records(b"1", b"2", b"3"), partition=partition)
        assert await starts_before_trim("--all") == [0, 0]
        assert await starts_before_trim("--partition=0", "--before-offset=2", "--execute") == [0]
        assert await starts_before_trim("--all") == [2, 0]


@pytest.fixture
def command() -> MockedCommand:
    """The topic's partitions have the offsets 2 to 8, 0 to 4, and none."""
    command = MockedCommand(trimming, trimming.trim)
    command.admin.describe_topic.return_value.partitions = [
        SimpleNamespace(partition=number, leader=1, start_offset=start, end_offset=end)
        for number, (start, end) in enumerate([(2, 9), (0, 5), (0, 0)])
    ]
    command.admin.delete_records.side_effect = lambda targets, timeout: targets
    return command


def test_the_deleted_records_are_counted(command: MockedCommand) -> None:
    _, *rows, _note, total = command.rows("t", "--all")
    assert (rows, "12" in total.split()) == (["0 2 9 7", "1 0 5 5", "2 0 0 0"], True)
    assert command.rows("t", "--partition=0", "--before-offset=1", "--execute")[1] == "0 2 2 0"
    assert command.json("t", "--partition=0", "--before-offset=9", "--execute") == {
        "topic": "t",
        "executed": True,
        "partitions": [{"partition": 0, "start_offset": 2, "new_start_offset": 9, "records": 7}],
    }


def test_a_time_empties_only_partitions_without_later_records(command: MockedCommand) -> None:
    later = {("t", n): SimpleNamespace(offset=offset) for n, offset in enumerate([-1, 0, -1])}
    command.admin.list_offsets.side_effect = [later, {("t", 0): SimpleNamespace(timestamp=0)}]
    command.run("t", "--before-time=1d", "--execute")
    assert list(command.admin.list_offsets.await_args.args[0]) == [("t", 0)]
    command.admin.delete_records.assert_awaited_once_with(
        {("t", 0): 9, ("t", 1): 0, ("t", 2): 0}, timeout=TIMEOUT
    )


@pytest.mark.parametrize(
    ("options", "code"),
    [
        ("", 2),
        ("--all --before-time=1d", 2),
        ("--before-offset=1", 2),
        ("--partition=0 --before-offset=10", 1),
        ("--partition=3 --all", 1),
        ("--all", 1),
    ],
)
def test_a_mistake_or_a_missing_leader_deletes_nothing(
    command: MockedCommand, options: str, code: int
) -> None:
    command.admin.describe_topic.return_value.partitions[2].end_offset = None
    command.admin.describe_topic.return_value.partitions[2].leader = -1
    command.run("t", "--execute", *options.split(), code=code)
    command.admin.delete_records.assert_not_called()
