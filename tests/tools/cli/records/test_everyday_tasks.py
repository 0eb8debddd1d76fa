"""Exports go in with keys, tombstones find their keys, and questions get answers."""

import gzip
import json
import os
import threading

import pytest

from pegel_tools.cli.records import misplaced_keys
from tests.tools.cli.harness import node_and_commands

pytestmark = pytest.mark.process


async def test_an_export_is_written_with_keys_or_not_at_all(tmp_path, monkeypatch):
    monkeypatch.chdir(tmp_path)
    (tmp_path / "a.csv").write_bytes("Shops\r\rid;city\r1;Köln\r2;Lyon".encode("utf-16"))
    (tmp_path / "b.csv").write_text("id,city\n3,Bern\n4\n")
    async with node_and_commands() as (client, run):
        await client.create_topic("t")
        refused = await run("produce t --csv --key-field id a.csv b.csv", code=1)
        assert "b.csv: line 3 has 1 cell" in refused.err
        done = await run("produce t --csv --key-field id a.csv")
        assert done.err == "pegel: a.csv: the title is skipped; the header is line 3\n"
        await run("produce t --key-field id", stdin=b'{"id": 7,  "n": 1.50}\r\n')
        assert (await run("consume t -e --with-keys")).out.splitlines() == [
            '1\t{"id":"1","city":"Köln"}',
            '2\t{"id":"2","city":"Lyon"}',
            '7\t{"id": 7,  "n": 1.50}',
        ]
        assert "every row gets the key 'id'" in (await run("produce t --csv --key id a.csv")).err


@pytest.mark.parametrize(
    ("last", "error"),
    [
        (b"no separator", "line 60001 has no ':'"),
        (b"k:" + b"x" * 2_000_000, "line 60001 is too large"),
        (b"k:" + b"x" * 9_000_000, "line 60001 is longer than"),
    ],
    ids=["invalid", "large", "huge"],
)
async def test_a_wrong_line_at_the_end_of_a_long_file_is_found_first(tmp_path, last, error):
    (file := tmp_path / "in").write_bytes(b"key:a value of some length\n" * 60_000 + last)
    async with node_and_commands() as (client, run):
        await client.create_topic("t")
        assert error in (await run(f"produce t -K : {file}", code=1)).err
        assert (await run("consume t --count")).out == "0\n"


async def test_a_damaged_archive_is_not_continued(tmp_path):
    damaged = bytearray(gzip.compress(b"a line\n" * 100_000))
    damaged[-8] ^= 1
    (file := tmp_path / "file.gz").write_bytes(damaged)
    os.mkfifo(pipe := tmp_path / "pipe.gz")
    threading.Thread(target=pipe.write_bytes, args=[damaged], daemon=True).start()
    async with node_and_commands() as (client, run):
        await client.create_topic("t")
        # The damage comes before the lines' other faults, which it may have caused.
        assert "is damaged" in (await run(f"produce t -K : {file}", code=1)).err
        late = await run(f"produce t {pipe}", code=1)
        assert late.err.endswith("any of them may be wrong\n")


async def test_a_tombstone_does_not_miss_a_key_of_librdkafka(tmp_path):
    (config := tmp_path / "kcat.conf").write_text("partitioner=consistent_random\n")
    async with node_and_commands() as (client, run):
        await client.create_topic("t", partitions=12)
        await run(f"produce t -K : -F {config}", stdin=b"carol:1\n")
        await client.send("t", b"2", key=b"alice")
        missed = await run("produce t -K : -Z", code=1, stdin=b"alice:\nnobody:\ncarol:\n")
        assert "line 3 would not delete the key 'carol'" in missed.err
        assert "--partitioner crc32" in missed.err
        assert (await run("consume t --latest")).out == "1\n"
        await run("produce t -K : -Z --partitioner crc32", stdin=b"carol:\n")
        assert (await run("consume t --latest")).out == ""


async def test_the_search_for_a_key_is_bounded_and_passes_deleted_keys(monkeypatch):
    monkeypatch.setattr(misplaced_keys, "_FIRST_STRETCH", 2)
    async with node_and_commands() as (client, _):
        await client.create_topic("t", partitions=12)

        async def find():
            notes = []
            search = misplaced_keys.MisplacedKeys(client, "t", notes.append)
            return list(await search.find([b"carol"], 12)), " ".join(notes)

        await client.send("t", b"1", key=b"carol", partition=11)
        await client.send_many("t", [b"other"] * 20, partition=11)
        assert await find() == ([b"carol"], "")
        with monkeypatch.context() as patch:
            patch.setattr(misplaced_keys, "_RECORDS_MAX", 5)
            found, note = await find()
            assert (found, note.startswith("not all records were searched")) == ([], True)
        await client.send("t", b"2", key=b"carol")
        found, note = await find()
        assert (found, "also in the partition" in note) == ([], True)
        await client.send("t", None, key=b"carol", partition=11)
        assert await find() == ([], "")


async def test_headers_latest_values_and_counts():
    records = [
        ("a", "1", 0, {"from": "shop", "to": "x"}),
        ("b", "2", 1, {"from": "shop"}),
        ("moved", "old", 1, {}),
        ("gone", "3", 0, {"from": "app", "to": "x"}),
        (None, "no key", 0, {}),
        ("a", "4", 0, {"from": "app"}),
        ("gone", None, 0, {}),
        ("moved", "new", 0, {}),
    ]
    lines = "".join(
        json.dumps({"key": k, "value": v, "partition": p, "headers": h, "timestamp": at}) + "\n"
        for at, (k, v, p, h) in enumerate(records, 1_700_000_000_000)
    )
    async with node_and_commands() as (client, run):
        await client.create_topic("t", partitions=2)
        await run("produce t --json-lines", stdin=lines.encode())
        latest = await run("consume t --latest --with-keys")
        assert latest.out == "a\t4\nmoved\tnew\nb\t2\n"
        assert "1 record without a key" in latest.err
        for options, printed in (
            ("--count --csv", "8"),
            ("--latest --count", "3"),
            ("--latest -n 1", "4"),
            ("--latest --header from=shop", "2"),
            ("--latest --key a --until 1700000000004", "1"),
            ("-H from=shop -H from=app -H to=x -e", "1\n3"),
            ("--header from=shop --count", "2"),
        ):
            assert (await run(f"consume t {options}")).out == f"{printed}\n", options


@pytest.mark.parametrize("option", ["--key a", "--header a=b", "--latest", "--count"])
async def test_a_group_takes_no_option_that_skips_records(option):
    async with node_and_commands() as (_, run):
        assert "would commit records" in (await run(f"consume t -g g {option}", code=2)).err
