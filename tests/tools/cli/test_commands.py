"""Commands as people and scripts run them: real processes with a fake cluster."""

from __future__ import annotations

import json
import signal
import socket
from contextlib import suppress
from types import SimpleNamespace
from typing import Any
from unittest.mock import AsyncMock, Mock

import pytest

from dev.support.fake_broker import FakeBroker
from dev.support.fake_state import FakeTransaction
from pegel.errors import RequestTimeoutError
from pegel.protocol.api_keys import ApiKey
from pegel.protocol.errors import ErrorCode
from pegel.protocol.messages.list_offsets import (
    ListOffsetsPartitionResponse,
    ListOffsetsResponse,
    ListOffsetsTopicResponse,
)
from pegel_tools.cli.records.consume import _Silence
from tests.tools.cli.harness import fake_cluster, pegel, start


@pytest.mark.process
async def test_the_life_of_a_topic() -> None:
    async with fake_cluster() as cluster:
        code, out, _ = await pegel(
            cluster, "topics", "create", "t", "--partitions", "2", "--config", "retention.ms=5"
        )
        assert (code, out) == (0, "created topic t\n")
        code, out, err = await pegel(cluster, "topics", "create", "t")
        assert (code, out, len(err.splitlines())) == (1, "", 1)
        assert "already exists" in err
        code, out, _ = await pegel(cluster, "topics", "create", "t", "--if-not-exists", "--json")
        assert json.loads(out) == {"topic": "t", "created": False, "executed": True}
        code, out, _ = await pegel(cluster, "topics", "list")
        assert [line.split()[0] for line in out.splitlines()] == ["TOPIC", "t"]
        code, out, _ = await pegel(cluster, "topics", "describe", "t", "--json")
        assert [p["leader"] for p in json.loads(out)["partitions"]] == [1, 1]
        code, out, _ = await pegel(cluster, "topics", "configs", "t", "--set", "a=b", "--json")
        assert {c["key"] for c in json.loads(out)["configs"]} == {"a", "retention.ms"}
        assert (await pegel(cluster, "topics", "grow", "t", "--partitions", "3"))[0] == 0
        assert (await pegel(cluster, "topics", "delete", "t"))[0] == 0
        code, out, err = await pegel(cluster, "topics", "describe", "t")
        assert code == 1
        assert "pegel topics list" in err


@pytest.mark.process
async def test_lines_are_produced_and_consumed() -> None:
    async with fake_cluster() as cluster:
        cluster.add_topic("t", 2)
        lines = b"".join(b"key%d:value %d\n" % (i % 5, i) for i in range(1000))
        code, out, _ = await pegel(
            cluster,
            "produce",
            "t",
            "-K",
            ":",
            "--compression",
            "zstd",
            "--json",
            stdin=lines + b"last:without an end",
        )
        assert code == 0
        assert json.loads(out)["records"] == 1001
        code, out, _ = await pegel(
            cluster, "consume", "t", "--from-beginning", "--exit-at-end", "--with-keys"
        )
        assert code == 0
        assert sorted(out.splitlines())[-1] == "last\twithout an end"
        assert len(out.splitlines()) == 1001
        code, out, _ = await pegel(
            cluster,
            "consume",
            "t",
            "--partition",
            "0",
            "--offset",
            "3",
            "--max-records",
            "2",
            "--json",
        )
        assert [json.loads(line)["offset"] for line in out.splitlines()] == [3, 4]
        code, out, _ = await pegel(
            cluster, "consume", "t", "-p", "1", "--offset", "-2", "--exit-at-end"
        )
        assert len(out.splitlines()) == 2
        code, out, err = await pegel(cluster, "produce", "t", "-K", ":", stdin=b"a:b\nnone\n")
        assert code == 1
        assert err.startswith("pegel: line 2 has no ':' between key and value; everything up to ")


@pytest.mark.process
async def test_binary_data_is_base64_in_json() -> None:
    async with fake_cluster() as cluster:
        cluster.add_topic("t")
        await pegel(cluster, "produce", "t", stdin=b"\xff\xfd\n")
        _, out, _ = await pegel(cluster, "consume", "t", "--from-beginning", "-n", "1", "--json")
        document = json.loads(out)
        assert (document["key"], document["value_base64"]) == (None, "//0=")


@pytest.mark.process
async def test_a_rejected_record_prints_one_line_and_exits_with_1() -> None:
    async with fake_cluster() as cluster:
        cluster.add_topic("t")
        cluster.script(ApiKey.PRODUCE, ErrorCode.INVALID_RECORD)
        code, out, err = await pegel(cluster, "produce", "t", stdin=b"x\n")
        assert (code, out, len(err.splitlines())) == (1, "", 1)
        assert "INVALID_RECORD" in err


@pytest.mark.process
async def test_consume_since_a_time_skips_older_records_after_the_end_of_a_transaction() -> None:
    """Brokers find the marker of its end, which is newer than the copied records around it."""

    def find_the_marker(_broker: FakeBroker, _request: Any, _version: int) -> ListOffsetsResponse:
        found = ListOffsetsPartitionResponse(offset=1, timestamp=2**41, leader_epoch=0)
        topic = ListOffsetsTopicResponse(name="t", partitions=[found])
        return ListOffsetsResponse(topics=[topic])

    async with fake_cluster() as cluster:
        cluster.add_topic("t")
        for times in (1, 2, 3), (4, 2**41, 5):
            lines = "".join(f'{{"value": "{t}", "timestamp": {10**12 + t}}}\n' for t in times)
            await pegel(cluster, "produce", "t", "--json-lines", stdin=lines.encode())
        cluster.script(ApiKey.LIST_OFFSETS, find_the_marker)
        since = "2030-01-01T00:00"
        code, out, err = await pegel(cluster, "consume", "t", "--since", since, "--exit-at-end")
        assert (code, out.split(), err) == (0, [str(2**41), "5"], "")


async def test_consume_waits_for_a_group_that_its_coordinator_does_not_know_yet(capsys) -> None:
    """A busy broker may need seconds to create it."""
    described = [{}, {"billing": SimpleNamespace(state="PreparingRebalance")}]
    client = Mock(**{"admin.describe_groups": AsyncMock(side_effect=described)})
    late = RequestTimeoutError("no assignment yet")
    consumer = Mock(wait_for_assignment=AsyncMock(side_effect=[late, late, None]))
    await _Silence(client, ["t"], "billing", 5.0).wait_for_group(consumer)
    assert consumer.wait_for_assignment.await_count == 3
    (line,) = capsys.readouterr().err.splitlines()
    assert "group billing is PreparingRebalance" in line


@pytest.mark.process
async def test_ctrl_c_stops_consume_without_an_error() -> None:
    async with fake_cluster() as cluster:
        cluster.add_topic("t")
        process = await start(cluster, "consume", "t", "--from-beginning")
        await pegel(cluster, "produce", "t", stdin=b"x\n")
        assert process.stdout is not None
        assert await process.stdout.readline() == b"x\n"
        process.send_signal(signal.SIGINT)
        _, err = await process.communicate()
        assert (process.returncode, err) == (0, b"")


@pytest.mark.ci
@pytest.mark.process
async def test_consume_says_that_it_waits_for_a_leader() -> None:
    async with fake_cluster() as cluster:
        cluster.add_topic("t", 2)
        process = await start(cluster, "consume", "t", "--from-beginning")
        await pegel(cluster, "produce", "t", stdin=b"x\n")
        assert process.stdout is not None
        assert process.stderr is not None
        assert await process.stdout.readline() == b"x\n"
        cluster.move("t", 1, -1)
        told = (await process.stderr.readline()).decode()
        assert told.startswith("pegel: no leader: t-1; ")
        process.send_signal(signal.SIGINT)
        _, rest = await process.communicate()
        assert (process.returncode, rest) == (0, b"")


@pytest.mark.process
async def test_consume_reads_all_topics_that_match_a_pattern() -> None:
    async with fake_cluster() as cluster:
        for name in ("orders-eu", "orders-us", "invoices"):
            cluster.add_topic(name)
            await pegel(cluster, "produce", name, stdin=name.encode() + b"\n")
        code, out, err = await pegel(
            cluster, "consume", "^orders-", "--from-beginning", "--exit-at-end", "--json"
        )
        assert (code, err) == (0, "")
        read = [json.loads(line) for line in out.splitlines()]
        assert sorted((r["topic"], r["value"]) for r in read) == [
            ("orders-eu", "orders-eu"),
            ("orders-us", "orders-us"),
        ]


@pytest.mark.ci
@pytest.mark.process
@pytest.mark.parametrize("group", [(), ("--group", "g")], ids=["alone", "group"])
async def test_consume_says_that_no_topic_matches(group: tuple[str, ...]) -> None:
    async with fake_cluster() as cluster:
        cluster.add_topic("t")
        code, out, err = await pegel(cluster, "consume", "^x", "--exit-at-end", *group)
        assert (code, out) == (1, "")
        assert err.startswith("pegel: no topic matches '^x'")
        process = await start(cluster, "consume", "^x", *group)
        assert process.stderr is not None
        assert await process.stderr.readline() == b"pegel: no topic matches '^x' yet\n"
        process.send_signal(signal.SIGINT)
        _, rest = await process.communicate()
        assert (process.returncode, rest) == (0, b"")


@pytest.mark.process
async def test_a_closed_pipe_is_not_an_error() -> None:
    async with fake_cluster() as cluster:
        cluster.add_topic("t")
        await pegel(cluster, "produce", "t", stdin=b"some line\n" * 50_000)
        process = await start(cluster, "consume", "t", "--from-beginning")
        assert process.stdout is not None
        await process.stdout.readline()
        process.stdout._transport.close()  # type: ignore[attr-defined]
        assert await process.wait() == 0
        assert process.stderr is not None
        assert await process.stderr.read() == b""


@pytest.mark.process
async def test_a_closed_pipe_neither_stops_a_change_nor_hides_a_failure() -> None:
    async with fake_cluster() as cluster:
        cluster.add_topic("a")
        cluster.add_topic("b")
        process = await start(cluster, "topics", "delete", "a", "b", "missing")
        process.stdout._transport.close()
        assert await process.wait() == 1
        assert not cluster.topics


@pytest.mark.process
async def test_cluster_status() -> None:
    async with fake_cluster(brokers=2) as cluster:
        cluster.add_topic("t", 4)
        _, out, _ = await pegel(cluster, "cluster", "describe", "--json")
        document = json.loads(out)
        assert [b["leaders"] for b in document["brokers"]] == [2, 2]
        assert document["offline"] == 0
        code, out, _ = await pegel(cluster, "cluster", "describe")
        assert code == 0
        assert out.startswith("cluster fake: 2 brokers, 1 topic, 4 partitions\n")


@pytest.mark.process
async def test_a_replica_that_is_being_added_is_not_under_replicated() -> None:
    """As in Kafka, the ISR is compared with the original replicas (KIP-455)."""
    async with fake_cluster(brokers=2) as cluster:
        cluster.add_topic("t", 4)
        cluster.topics["t"].partitions[0].adding = (2,)
        _, out, _ = await pegel(cluster, "cluster", "describe", "--json")
        document = json.loads(out)
        assert (document["under_replicated"], document["moving"]) == (0, 1)
        _, out, _ = await pegel(cluster, "cluster", "describe")
        assert out.endswith("\n1 partition moving: pegel cluster moves\n")
        for command in ("list",), ("describe", "t"):
            _, out, _ = await pegel(cluster, "topics", *command)
            assert "ok" in out
            assert "under-replicated" not in out


@pytest.mark.process
@pytest.mark.parametrize(
    ("arguments", "code", "says"),
    [
        (("topics", "list", "-b", "127.0.0.1:1", "--timeout", "0.2"), 1, "pegel up"),
        (("topics", "list", "-b", "nonsense:x"), 2, "host:port"),
        pytest.param(
            ("topics", "create", "t", "--config", "nonsense"), 2, "KEY=VALUE", marks=pytest.mark.ci
        ),
        pytest.param(("topics", "create"), 2, "Usage", marks=pytest.mark.ci),
        pytest.param(
            ("consume", "t", "--from-beginning", "--offset", "3"), 2, "one of", marks=pytest.mark.ci
        ),
        pytest.param(("consume", "t", "--since", "yesterday"), 2, "2h", marks=pytest.mark.ci),
        pytest.param(("consume", "nope"), 1, "topics create", marks=pytest.mark.ci),
        pytest.param(("consume", "^t", "--partition", "0"), 2, "one topic", marks=pytest.mark.ci),
        pytest.param(("consume", "^(t"), 1, "not a regular expression", marks=pytest.mark.ci),
        pytest.param(("produce", "nope"), 1, "topics create", marks=pytest.mark.ci),
        pytest.param(("topics", "delete", "nope"), 1, "topics list", marks=pytest.mark.ci),
        pytest.param(("produce", "t", "--acks", "2"), 2, "acks", marks=pytest.mark.ci),
    ],
)
async def test_exit_codes(arguments: tuple[str, ...], code: int, says: str) -> None:
    async with fake_cluster() as cluster:
        got, out, err = await pegel(cluster, *arguments, stdin=b"x\n")
        assert got == code
        assert out == ""
        assert says in err
        if code == 1:
            assert len(err.splitlines()) == 1


@pytest.mark.process
@pytest.mark.parametrize("command", [("produce",), ("consume", "--exit-at-end")])
async def test_an_unknown_partition_prints_one_line_with_the_existing_ones(
    command: tuple[str, ...],
) -> None:
    async with fake_cluster() as cluster:
        cluster.add_topic("t", 3)
        code, out, err = await pegel(cluster, *command, "t", "--partition", "99", stdin=b"x\n")
        assert (code, out) == (1, "")
        assert err == "pegel: topic 't' has partitions 0 to 2, not 99\n"


@pytest.mark.process
async def test_an_offset_beyond_the_end_is_an_error_that_shows_the_end() -> None:
    async with fake_cluster() as cluster:
        cluster.add_topic("t", 2)
        await pegel(cluster, "produce", "t", "-p", "0", stdin=b"a\nb\nc\n")
        consume = ("consume", "t", "--exit-at-end", "--offset")
        code, out, err = await pegel(cluster, *consume, "99999", "-p", "0")
        assert (code, out) == (1, "")
        assert err == "pegel: offset 99999 is beyond the end: t-0 ends at 3\n"
        code, out, err = await pegel(cluster, *consume, "3", "-p", "0")
        assert (code, out, err) == (0, "", "")  # the next record to arrive
        code, out, err = await pegel(cluster, *consume, "2")
        assert (code, out) == (0, "c\n")
        assert err == "pegel: offset 2 is beyond the end: t-1 ends at 0; reading from there\n"


@pytest.mark.process
async def test_a_deleted_offset_continues_with_the_first_available_one() -> None:
    async with fake_cluster() as cluster:
        partition = cluster.add_topic("t").partitions[0]
        await pegel(cluster, "produce", "t", stdin=b"a\nb\nc\n")
        partition.log_start_offset = 3
        code, out, err = await pegel(cluster, "consume", "t", "--offset", "1", "--exit-at-end")
        assert (code, out) == (0, "")
        assert err == "pegel: t-0 begins at 3, older records are deleted; reading from there\n"


@pytest.mark.ci
@pytest.mark.process
async def test_produce_says_what_it_waits_for_and_times_out() -> None:
    """With too few in-sync replicas, it must not look like a hang."""
    async with fake_cluster() as cluster:
        cluster.add_topic("t")
        cluster.script(ApiKey.PRODUCE, *[ErrorCode.NOT_ENOUGH_REPLICAS] * 10_000)
        code, out, err = await pegel(cluster, "produce", "t", "--timeout", "5", stdin=b"x\n")
        assert (code, out) == (1, "")
        *_, waits, gave_up = err.splitlines()  # on a busy machine, it waits for the broker first
        assert waits.startswith("pegel: waiting for an acknowledgement: t-0: ")
        assert gave_up.startswith("pegel: no acknowledgement within 5 s: t-0: ")
        for line in waits, gave_up:
            assert "(NOT_ENOUGH_REPLICAS); see `pegel explain t`" in line


@pytest.mark.ci
@pytest.mark.process
async def test_produce_names_a_leaderless_partition() -> None:
    async with fake_cluster() as cluster:
        cluster.add_topic("t", 2)
        cluster.move("t", 1, -1)
        code, out, err = await pegel(
            cluster, "produce", "t", "-p", "1", "--timeout", "5", stdin=b"x\n"
        )
        assert (code, out) == (1, "")
        assert "\npegel: no acknowledgement within 5 s: t-1 has no leader; see `pegel " in err
        assert "Traceback" not in err


@pytest.mark.process
async def test_a_completed_transaction_is_not_shown_as_open() -> None:
    async with fake_cluster() as cluster:
        cluster.transactions["billing-1"] = FakeTransaction(7)
        code, out, _ = await pegel(cluster, "transactions", "describe", "billing-1")
        assert (code, out.count("\n")) == (0, 1)
        assert out.startswith("billing-1: CompleteCommit; producer 7")
        cluster.transactions["billing-1"].groups.add("billing")
        _, out, _ = await pegel(cluster, "transactions", "describe", "billing-1")
        assert "open for" in out


@pytest.mark.process
async def test_an_authorization_error_says_how_to_grant_the_right() -> None:
    async with fake_cluster() as cluster:
        cluster.add_topic("t")
        cluster.script(ApiKey.PRODUCE, ErrorCode.TOPIC_AUTHORIZATION_FAILED)
        code, _, err = await pegel(cluster, "produce", "t", stdin=b"a\n")
        assert (code, err.count("\n")) == (1, 1)
        assert "an administrator can allow it with `pegel rights allow <user> write t`" in err


@pytest.mark.process
async def test_the_live_page_uses_another_port_if_its_own_is_in_use() -> None:
    """For example, by a node of ``pegel up``."""
    async with fake_cluster() as cluster:
        with socket.socket() as other:
            # Old connections do not count as a use, here as on the page.
            other.setsockopt(socket.SOL_SOCKET, socket.SO_REUSEADDR, 1)
            with suppress(OSError):  # it is in use, whoever has it
                other.bind(("127.0.0.1", 9099))
                other.listen()
            process = await start(cluster, "page")
            assert process.stdout is not None
            said = (await process.stdout.readline()).decode()
            process.send_signal(signal.SIGTERM)
            await process.communicate()
        assert said.startswith("see it in a browser: http://127.0.0.1:")
        assert ":9099/" not in said
