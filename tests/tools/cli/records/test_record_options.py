"""Formats and limits of ``pegel consume``; keys and tombstones of ``pegel produce``."""

import random

import pytest

from pegel_tools.cli.records.record_format import RecordFormat
from tests.tools.cli.harness import node_and_commands


@pytest.mark.process
async def test_a_format_tells_tombstones_from_empty_values():
    async with node_and_commands() as (_, run):
        await run("topics create a b")
        assert "--key" not in (await run("produce a -K : -Z -H h=1", stdin=b"k:v\ngone:\n")).err
        assert "use --key" in (await run("produce b -K alice", code=2, stdin=b"xalice\n")).err
        await run("produce b --key-separator alice", stdin=b"xalice\n")
        done = await run(r"consume a b -o0 -e --rack r -f '%t%p@%o %k=%s %S %h\n'")
        assert sorted(done.out.splitlines()) == [
            "a0@0 k=v 1 h=1",
            "a0@1 gone= -1 h=1",
            "b0@0 x= 0 ",
        ]
        assert "no broker has a rack" in done.err
        assert (await run("consume a -o0 -n1 -f %R%s")).out == "\0\0\0\1v"


@pytest.mark.process
async def test_a_group_continues_where_a_time_has_stopped_it():
    async with node_and_commands() as (client, run):
        await client.create_topic("t", partitions=2)
        lines = b"".join(b'{"value":%d,"timestamp":170000000%d000}\n' % (n, n) for n in range(4))
        await run("produce t -p0 --json-lines", stdin=lines)
        assert (await run("consume t --until 1700000001")).out == "0\n"
        assert (await run("consume t -g new --until 1700000002")).out == "0\n1\n"
        assert (await run("consume t -g g --from-beginning --until 1700000002")).out == "0\n1\n"
        short = await run("consume t -g g -n3 --idle-timeout 0.1", code=1)
        assert (short.out, "only 2 of 3" in short.err) == ("2\n3\n", True)
        await run("consume t --idle-timeout 0.1")


@pytest.mark.process
async def test_a_missing_key_or_start_is_pointed_out():
    async with node_and_commands() as (client, run):
        await client.create_topic("t")
        assert "delete nothing" in (await run("produce t -Z", code=2, stdin=b"alice\n")).err
        assert "--from-beginning" in (await run("consume t -n1 --idle-timeout 0.1", code=1)).err


def test_a_quote_may_be_escaped_as_in_kcat():
    assert RecordFormat(r"\"%s\"").apply(None, [None], [b"v"]) == b'"v"'


def test_any_bytes_can_be_written_in_a_format():
    rng = random.Random(0)
    for _ in range(100):
        data = rng.randbytes(8)
        text = "".join(rf"\x{byte:02x}" for byte in data)
        assert RecordFormat(f"{text}%%%s").apply(None, [None], [data]) == data + b"%" + data
    for bad in "%s%", "%q", r"%s\x1", "json":
        with pytest.raises(ValueError, match=r"not one of|no placeholder"):
            RecordFormat(bad)


@pytest.mark.process
async def test_a_group_and_a_command_that_ends_start_at_the_oldest_record():
    async with node_and_commands() as (client, run):
        await client.create_topic("t", partitions=1)
        await client.send("t", b"old")
        for options in "-g new -n1", "-e":
            done = await run(f"consume t {options}")
            assert (done.out, done.err) == ("old\n", "")
        assert (await run("consume t -g new -e")).out == ""


@pytest.mark.process
async def test_the_start_of_an_open_transaction_is_not_the_end():
    async with node_and_commands() as (client, run):
        await client.create_topic("t", partitions=1)
        await client.send("t", b"first")
        async with client.producer(transactional_id="shop") as producer:
            await producer.begin_transaction()
            await producer.send("t", b"aborted")
            await client.send("t", b"last")
            held = await run("consume t -e --timeout 3", code=1)
            assert (held.out, "t-0 from offset 1 on" in held.err) == ("first\n", True)
            assert (await run("consume t -e --uncommitted")).out == "first\naborted\nlast\n"
            await producer.abort_transaction()
        assert (await run("consume t -e")).out == "first\nlast\n"


@pytest.mark.process
async def test_mistaken_settings_and_groups_change_nothing():
    async with node_and_commands() as (client, run):
        await client.create_topic("t", partitions=1)
        await client.admin.alter_group_offsets("billing", {("t", 0): 0})
        for line, code, advice in [
            ("cluster configs --set retention.ms=-1", 1, "set log.retention.ms"),
            ("topics configs t --set retention.ms=86400.0", 2, "write retention.ms=86400000;"),
            ("topics configs t --set retention.ms=-1 --set retention.ms=9999999", 2, "twice"),
            ("groups reset-offsets biling --topic t --to-earliest --execute", 1, "'billing'?"),
        ]:
            assert advice in (await run(line, code=code)).err
        assert [group.group for group in await client.admin.list_groups()] == ["billing"]
        await run("groups reset-offsets billing2 --topic t --to-earliest --execute --new-group")
        await run("groups reset-offsets shipping --topic t --to-earliest --execute")
