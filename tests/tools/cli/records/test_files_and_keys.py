"""``pegel produce`` reads files; ``pegel consume`` finds keys, and writes for people."""

import asyncio
import csv
import gzip
import io
import os
import random
import signal
import sys
import time

import pytest

from dev.support.node import running_node
from pegel import AsyncClient
from pegel.producer.lines import Columns
from pegel.protocol.record_batch.columns import RecordColumns
from pegel.text.parsing.addresses import write_address
from pegel.types import ConsumerBatch
from pegel_tools.cli.records.portions import Portions
from pegel_tools.cli.records.printing import format_batch
from pegel_tools.cli.records.record_format import RecordFormat, readable_time
from pegel_tools.rates import Rate, parse_load_rate
from tests.tools.cli.harness import node_and_commands


@pytest.mark.process
async def test_an_error_names_its_file_and_a_transaction_leaves_nothing(tmp_path, monkeypatch):
    monkeypatch.chdir(tmp_path)
    (tmp_path / "a.gz").write_bytes(gzip.compress(b"k:1\nk:2\n"))
    (tmp_path / "b").write_bytes(b"k:3\nwrong\nk:4\n")
    (tmp_path / "cut.gz").write_bytes(gzip.compress(b"k:5\n")[:-4])
    async with node_and_commands() as (client, run):
        await client.create_topic("t")
        assert "no file 'c'" in (await run("produce t a.gz c", code=2)).err
        assert (
            "comes first: `pegel produce t a.gz b`" in (await run("produce a.gz b t", code=2)).err
        )
        assert "cut.gz: the file is damaged" in (await run("produce t cut.gz", code=1)).err
        assert (await run("produce t -K : a.gz b", code=1)).err == (
            "pegel: b: line 2 has no ':' between key and value; nothing was written\n"
        )
        piped = (tmp_path / "b").read_bytes()
        aborted = await run("produce t -K : a.gz - --transaction --print-offsets", 1, piped)
        assert not aborted.out
        assert aborted.err == (
            "pegel: -: line 2 has no ':' between key and value; nothing was written, as the "
            "transaction was not committed\n"
        )
        assert (await run("produce -t t -K : a.gz - a.gz", 1, piped)).err.endswith(
            "continue with --from-line 2; a.gz is written: leave it out when you continue; "
            "1 later file was not read\n"
        )
        await run("produce t -K : b - --from-line 3 --transaction --rate 1k", stdin=b"k:5\n")
        assert (await run("consume t -e")).out == "1\n2\n3\n4\n5\n"


@pytest.mark.process
async def test_a_key_is_found_with_the_words_of_other_tools():
    async with node_and_commands() as (client, run):
        await client.create_topic("orders")
        await run("topic produce orders -K :", stdin=b"a:1\nb:2\nab:3\nb:4\nb:5\n")
        assert (await run("consume -t orders --key b -c 2")).out == "2\n4\n"
        assert (await run("consume orders -G billing -o beginning -c 2")).out == "1\n2\n"
        resumed = await run("consume orders -G billing -o beginning -c 1")
        assert resumed.out == "3\n"
        assert "continues at its committed offsets, not at the beginning" in resumed.err
        assert (await run("consume orders --key ab --key a -e")).out == "1\n3\n"
        nothing = await run("consume orders -o end -e --key b --csv")
        assert nothing.out == "\ufefftopic,partition,offset,timestamp,key,value,headers\r\n"
        assert "no record with the key 'b'" in nothing.err


@pytest.mark.ci
@pytest.mark.process
async def test_a_mistyped_name_gets_the_near_one():
    async with node_and_commands() as (client, run):
        await client.create_topic("orders")
        await run("produce orders", stdin=b"1\n")
        await run("consume orders -g billing -e")
        for line in (
            "produce oders",
            "consume Orders -e",
            "topic delete order",
            "topic configs oders",
        ):
            assert "did you mean 'orders'?" in (await run(line, code=1, stdin=b"1\n")).err
        assert "did you mean 'billing'?" in (await run("group describe biling", code=1)).err
        assert "did you mean 'billing'?" in (await run("consume orders -g biling -e")).err
        assert "did you mean" not in (await run("consume invoices -e", code=1)).err
        assert "after the command" in (await run("--brokers a:1 topic list", code=2)).err
        assert "has no host" in (await run("topic list --brokers 3", code=2)).err


@pytest.mark.process
@pytest.mark.skipif(
    signal.getsignal(signal.SIGHUP) is signal.SIG_IGN, reason="nohup: processes ignore SIGHUP"
)
async def test_a_hangup_aborts_the_transaction_of_typed_records():
    keyboard, terminal = os.openpty()
    async with running_node() as node:
        await node.create("t")
        bootstrap = write_address(*node.node.addresses.client)
        command = [sys.executable, "-m", "pegel", "produce", "t", "--transaction", "-b", bootstrap]
        process = await asyncio.create_subprocess_exec(
            *command, stdin=terminal, stderr=asyncio.subprocess.PIPE
        )
        try:
            async with asyncio.timeout(120), AsyncClient(bootstrap) as client:
                assert b"Ctrl-D ends the input" in await process.stderr.readline()
                os.write(keyboard, b"lost\n")
                async with client.consumer(
                    "t", offset_reset="earliest", isolation="read_uncommitted"
                ) as consumer:
                    await anext(consumer)
                process.send_signal(signal.SIGHUP)
                assert await process.wait() == 1
                await client.send("t", "kept")
                async with client.consumer(
                    "t", offset_reset="earliest", isolation="read_committed"
                ) as consumer:
                    assert (await anext(consumer)).value == b"kept"
        finally:
            os.close(keyboard)
            os.close(terminal)
            await process.wait()


def _batch(*values):
    count = len(values)
    headers = [(("h", value),) for value in values]
    columns = RecordColumns(None, [*range(count)], [0] * count, [*values], [*values], headers)
    return ConsumerBatch("t", 0, columns)


@pytest.mark.parametrize("style", ["values", "keys", "json", "csv", RecordFormat(r"%k%s%h%R\n")])
def test_a_record_sends_a_terminal_no_control_characters(style):
    value = b"\x1b[2J\r\x07\x9b\xc2\x9b\x7f".ljust(0x1B)
    shown = format_batch(_batch(value), 1, style, is_terminal=True).decode()
    assert shown.rstrip().replace("\t", "").isprintable()
    assert "[2J" in shown or style == "json"


def test_a_spreadsheet_gets_text_as_text():
    kept = ["-5", "10.5", "0", "5.949999999999999", "-1.2e-05", "1e+22", 'a,"b"\r\nc\nä', ""]
    marked = ["=1+1", " @x", "+4917", "-x", "\t=1", "007", "1e5", "1234567890123456789"]
    batch = _batch(*(text.encode() for text in kept + marked))
    rows = csv.reader(io.StringIO(format_batch(batch, len(batch), "csv").decode(), newline=""))
    assert [row[5] for row in rows] == kept + [f"'{text}" for text in marked]


@pytest.mark.parametrize("separator", ",;")
def test_no_cell_is_a_formula_with_either_separator(separator):
    rng, letters = random.Random(1), [*'=+-@;," \t\na', "\r\n"]
    batch = _batch(*("".join(rng.choices(letters, k=5)).encode() for _ in range(3000)))
    text = format_batch(batch, len(batch), "csv").decode()
    rows = csv.reader(io.StringIO(text, newline=""), delimiter=separator)
    starts = {cell.lstrip()[:2] for row in rows for cell in row}
    assert not {start for start in starts if start.startswith(("=", "+", "@", "-a", "-="))}


def test_semicolons_without_a_formula_stay_as_they_are():
    assert b',"a;-5;b; c;-1,5",' in format_batch(_batch(b"a;-5;b; c;-1,5"), 1, "csv")


def test_a_time_is_readable():
    local = time.strftime("%Y-%m-%dT%H:%M:%S", time.localtime(1_700_000_000))
    assert readable_time(1_700_000_000_007).startswith(f"{local}.007")
    assert [readable_time(-1), readable_time(2**62)] == ["-1", str(2**62)]


def test_a_rate_is_records_unless_it_names_bytes():
    spellings = {"0.5": (0.5, False), "10k": (1e4, False), "2M/s": (2e6, False)}
    spellings |= {"5MB/s": (5e6, True), "1 KiB": (1024, True)}
    assert {text: parse_load_rate(text) for text in spellings} == spellings
    for wrong in ("0", "-1", "nan", "5m", "10,000", "5Mbps", "10/min"):
        with pytest.raises(ValueError, match=r"rate|bits"):
            parse_load_rate(wrong)


@pytest.mark.parametrize("rate", [Rate(2, False), Rate(100, False), Rate(1000, True)])
def test_portions_keep_the_rate_although_sleeps_are_too_long(rate):
    lines, portions, now, start = [b"0123456789"] * 200, Portions(rate), 50.0, 0
    while start < len(lines):
        now += portions.pause(now) + 0.01
        portion = portions.take(lines, start)
        portions.on_parsed(len(portion), Columns(portion, None, None), now, now)
        start += len(portion)
    wanted = (2000 if rate.is_bytes else 200) / rate.per_second
    assert now - 50 == pytest.approx(wanted, rel=0.03)
