"""Unusual input and interrupts: one line says what is wrong, and nothing is lost."""

from __future__ import annotations

import asyncio
import gzip
import json
import os
import signal
import sys
from pathlib import Path

import click
import pytest
from click.testing import CliRunner

from dev.support.fake_broker import Fault
from pegel.errors import AuthenticationError, ConnectionFailedError, broker_error
from pegel.protocol.api_keys import ApiKey
from pegel.protocol.errors import ErrorCode
from pegel.protocol.record_batch.decode import decode_batch
from pegel.protocol.record_batch.encode import encode_batch
from pegel_tools.cli.shared.login import login_credentials, read_password
from pegel_tools.cli.shared.options import cluster_options, explain
from tests.tools.cli.harness import fake_cluster, pegel, start

pytestmark = pytest.mark.ci


@pytest.mark.process
async def test_an_empty_group_name() -> None:
    async with fake_cluster() as cluster:
        cluster.add_topic("t")
        code, _, err = await pegel(cluster, "consume", "t", "--group", "")
        assert (code, err) == (1, "pegel: a group needs a name\n")


@pytest.mark.process
async def test_an_unknown_group_state() -> None:
    async with fake_cluster() as cluster:
        code, _, err = await pegel(cluster, "groups", "list", "--state", "foo")
        assert code == 2
        assert "'foo' is not one of Stable, Empty, PreparingRebalance" in err
        assert (await pegel(cluster, "groups", "list", "--state", "empty"))[0] == 0


@pytest.mark.process
async def test_output_of_consume_can_be_produced_unchanged() -> None:
    async with fake_cluster() as cluster:
        cluster.add_topic("t", 3)
        cluster.add_topic("copy", 3)
        lines = [
            {"partition": 2, "timestamp": 1234, "key": "k", "value": "a"},
            {"partition": 0, "timestamp": 99, "value": "b", "headers": {"h": "1"}},
            {"partition": 2, "timestamp": -1, "value": None, "key": "k"},
            {"partition": None, "value": "anywhere"},
        ]
        text = "\n".join(map(json.dumps, lines)).encode()
        assert (await pegel(cluster, "produce", "t", "--json-lines", stdin=text))[0] == 0
        consume = ("--from-beginning", "--exit-at-end", "--json")
        _, out, _ = await pegel(cluster, "consume", "t", *consume)
        code, _, err = await pegel(cluster, "produce", "copy", "--json-lines", stdin=out.encode())
        assert (code, err) == (0, "")
        _, copied, _ = await pegel(cluster, "consume", "copy", *consume)

        def records(text: str) -> list[dict[str, object]]:
            found = [json.loads(line) | {"topic": ""} for line in text.splitlines()]
            return sorted(found, key=lambda r: (r["partition"], r["offset"]))

        assert records(copied) == records(out)
        assert [
            (r["partition"], r["timestamp"]) for r in records(out) if r["value"] in {"a", "b"}
        ] == [
            (0, 99),
            (2, 1234),
        ]
        code, out, _ = await pegel(
            cluster, "produce", "t", "--json-lines", "-p", "1", "--json", stdin=text
        )
        assert json.loads(out)["records"] == 4


@pytest.mark.process
@pytest.mark.parametrize(
    ("record", "why"),
    [
        ({"value": "a", "partion": 1}, "no record has 'partion'"),
        ({"value": "a", "partition": "1"}, "partition must be a number from 0 up, not '1'"),
        ({"value": "a", "partition": True}, "partition must be a number from 0 up, not True"),
        (
            {"value": "a", "timestamp": 1.5},
            "timestamp must be in milliseconds since 1970, not 1.5",
        ),
        (
            {"value": "a", "timestamp": -5},
            "timestamp must be in milliseconds since 1970, not -5",
        ),
    ],
)
async def test_a_json_line_with_unknown_fields(record: dict[str, object], why: str) -> None:
    async with fake_cluster() as cluster:
        cluster.add_topic("t")
        lines = '{"value": "fine"}\n' + json.dumps(record) + "\n"
        code, _, err = await pegel(cluster, "produce", "t", "--json-lines", stdin=lines.encode())
        assert code == 1
        assert err.startswith(
            f"pegel: line 2 is not a record in JSON: {why}; everything up to line 1"
        )


@pytest.mark.process
async def test_a_line_that_is_too_long_is_rejected_before_its_end() -> None:
    async with fake_cluster() as cluster:
        cluster.add_topic("t")
        process = await start(cluster, "produce", "t")
        assert process.stdin is not None
        assert process.stderr is not None
        process.stdin.write(b"short\n")
        piece = bytes(1 << 20).replace(b"\0", b"x")
        try:
            while True:  # endless, unless it is rejected
                process.stdin.write(piece)
                await process.stdin.drain()
        except ConnectionError:
            pass
        err = (await process.stderr.read()).decode()
        assert await process.wait() == 1
        assert err.startswith(
            "pegel: line 2 is longer than 99614720 bytes, the most that fits in a request; every"
        )
        assert cluster.topics["t"].partitions[0].values() == [b"short"]


@pytest.mark.process
async def test_an_interrupted_produce_says_what_was_written() -> None:
    async with fake_cluster() as cluster:
        topic = cluster.add_topic("t")
        process = await start(cluster, "produce", "t")
        assert process.stdin is not None
        assert process.stderr is not None
        process.stdin.write(b"1\n2\n3\n")
        while len(topic.partitions[0].values()) < 3:
            await asyncio.sleep(0.01)
        process.send_signal(signal.SIGINT)
        err = (await process.stderr.read()).decode()
        assert await process.wait() == 1
        assert err == (
            "pegel: interrupted; everything up to line 3 is written: continue with --from-line 4\n"
        )


@pytest.mark.process
@pytest.mark.skipif(not os.path.exists("/dev/full"), reason="Linux has /dev/full")
async def test_a_full_output_device() -> None:
    async with fake_cluster() as cluster:
        cluster.add_topic("t")
        with open("/dev/full", "wb") as full:
            process = await asyncio.create_subprocess_exec(
                sys.executable,
                "-m",
                "pegel",
                "produce",
                "t",
                "--json",
                env={"PEGEL_BOOTSTRAP": cluster.bootstrap, "PATH": "/usr/bin:/bin"},
                stdin=asyncio.subprocess.DEVNULL,
                stdout=full,
                stderr=asyncio.subprocess.PIPE,
            )
            _, err = await process.communicate()
        assert process.returncode == 1
        assert err == b"pegel: the output cannot be written: No space left on device\n"


@pytest.mark.process
async def test_a_topic_can_be_copied_exactly() -> None:
    async with fake_cluster() as cluster:
        log = cluster.add_topic("t").partitions[0]
        copy = cluster.add_topic("copy").partitions[0]
        values = [
            b"\xff\xfe",
            None,
            b"",
            b"1.10",
            b'{"a":1.0, "a":2}',
            "\ufeff\u2028".encode(),
            b"\0\r",
        ]
        keys = [None, b"\x80", b"", b"k", b"k", b"k", b"k"]
        headers = [(("h", b"\xff"), ("a", None), ("h", b""))] + [()] * 6
        batch = encode_batch(values, keys=keys, headers=headers, timestamps=list(range(5, 12)))
        log.append(batch)
        _, out, _ = await pegel(
            cluster, "consume", "t", "--from-beginning", "--exit-at-end", "--json"
        )
        code, _, err = await pegel(cluster, "produce", "copy", "--json-lines", stdin=out.encode())
        assert (code, err) == (0, "")
        got = decode_batch(copy.batches[0][1])
        assert (got.values, got.keys, got.headers) == (values, keys, headers)
        assert list(got.timestamps) == list(range(5, 12))


@pytest.mark.process
async def test_a_file_saved_on_windows() -> None:
    async with fake_cluster() as cluster:
        log = cluster.add_topic("t").partitions[0]
        text = "Zürich:1\r\nb:2\r\n\r\n"
        for data in text.encode("utf-16"), text.encode("utf-8-sig"), text.encode("cp1252"):
            more = ("--encoding", "cp1252") if data.startswith(b"Z") else ()
            assert (await pegel(cluster, "produce", "t", "-K", ":", *more, stdin=data))[0] == 0
            got = decode_batch(log.batches[-1][1])
            assert (got.keys, got.values) == (["Zürich".encode(), b"b"], [b"1", b"2"])


@pytest.mark.parametrize("data", [b"s3cret", b"s3cret\r\nmore", "s3cret\n".encode("utf-8-sig")])
def test_a_password_file_saved_by_different_editors(
    data: bytes, tmp_path: Path, monkeypatch: pytest.MonkeyPatch
) -> None:
    (tmp_path / "file").write_bytes(data)
    assert read_password(str(tmp_path / "file")) == "s3cret"
    with (tmp_path / "file").open() as file:
        monkeypatch.setattr(sys, "stdin", file)
        assert read_password() == "s3cret"


def test_authentication_errors_do_not_suggest_starting_a_cluster() -> None:
    error = ConnectionFailedError("closed the connection; if it requires authentication, give")
    assert "`pegel up`" in explain(error)
    error.shut_out = True
    assert explain(error) == str(error)


@pytest.mark.process
@pytest.mark.parametrize("command", ["consume", "produce"])
async def test_commands_on_an_unknown_topic_say_how_to_list_topics(command: str) -> None:
    async with fake_cluster() as cluster:
        code, _, err = await pegel(cluster, command, "ordrs", stdin=b"x\n")
        assert code == 1
        assert "there is no topic 'ordrs'; `pegel topics list` shows the existing topics" in err
        assert "create_topic()" not in err


@pytest.mark.process
async def test_health_says_why_a_broker_that_responded_before_does_not() -> None:
    async with fake_cluster() as cluster:
        cluster.script(ApiKey.LIST_GROUPS, *[Fault.SILENCE] * 99)
        code, _, err = await pegel(cluster, "groups", "list", "--timeout", "4")
        assert (code, err.split("; ")[-1]) == (1, "`pegel cluster health` shows why\n")
        cluster.controller_id = -1
        cluster.script(ApiKey.CREATE_TOPICS, *[ErrorCode.NOT_CONTROLLER] * 99)
        code, _, err = await pegel(cluster, "topics", "create", "t", "--timeout", "4")
        assert code == 1
        assert "no controller is active (NOT_CONTROLLER); `pegel cluster health`" in err


@pytest.mark.process
async def test_waiting_for_a_group_coordinator_is_reported() -> None:
    async with fake_cluster() as cluster:
        cluster.add_topic("t")
        for api in ApiKey.JOIN_GROUP, ApiKey.DESCRIBE_GROUPS:
            cluster.script(api, *[Fault.SILENCE] * 999)
        consume = ("consume", "t", "--group", "g", "--timeout", "4")
        code, _, err = await pegel(cluster, *consume, "--exit-at-end")
        assert code == 1
        assert err.endswith("; `pegel cluster health` shows why\n")
        process = await start(cluster, *consume)
        assert process.stderr is not None
        assert b"group g has assigned no partitions yet" in await process.stderr.readline()
        process.kill()
        await process.communicate()


@pytest.mark.process
async def test_a_setting_with_a_time_unit() -> None:
    async with fake_cluster() as cluster:
        for value, told in (("604800ms", True), ("7d", False)):
            create = ("topics", "create", f"t{value}", "--set", f"retention.ms={value}")
            code, _, err = await pegel(cluster, *create)
            assert (code, "deletes records after 10 m 4 s" in err) == (0, told)


@pytest.mark.process
async def test_a_time_in_seconds_is_rejected_and_a_date_accepted() -> None:
    async with fake_cluster() as cluster:
        log = cluster.add_topic("t").partitions[0]
        line = b'{"value": "a", "timestamp": 1700000000}\n'
        code, _, err = await pegel(cluster, "produce", "t", "--json-lines", stdin=line)
        assert code == 1
        assert "is a day in 1970: give a date or, for seconds, 1700000000000" in err
        lines = b'{"value": "a", "timestamp": "2023-11-14T22:13:20Z"}\n' + line.replace(
            b"{", b'{"offset": 5, '
        )
        assert (await pegel(cluster, "produce", "t", "--json-lines", stdin=lines))[0] == 0
        assert list(decode_batch(log.batches[0][1]).timestamps) == [
            1_700_000_000_000,
            1_700_000_000,
        ]


def test_trailing_whitespace_in_a_rejected_password_is_mentioned(tmp_path: Path) -> None:
    (tmp_path / "file").write_text("s3cret \n")

    @click.command()
    @cluster_options
    def command(bootstrap: str, timeout: float) -> None:
        credentials = login_credentials()
        assert credentials is not None
        assert credentials.password == "s3cret ", "it may be meant"
        click.echo(explain(AuthenticationError("no")))

    options = ["--user", "a", "--password-file", str(tmp_path / "file")]
    out = CliRunner().invoke(command, options).output
    assert out.endswith("begins or ends with a space, which is part of it\n")


def test_a_rejected_password_from_the_environment_is_mentioned(tmp_path: Path) -> None:
    (tmp_path / "file").write_text("s3cret\n")

    @click.command()
    @cluster_options
    def command(bootstrap: str, timeout: float) -> None:
        login_credentials()
        click.echo(explain(AuthenticationError("no")))

    left = {"PEGEL_USER": "admin", "PEGEL_PASSWORD_FILE": str(tmp_path / "file")}
    out = CliRunner().invoke(command, ["--user", "alice"], env=left).output
    assert out == "no; the password came from PEGEL_PASSWORD_FILE; --password-file overrides it\n"
    assert CliRunner().invoke(command, [], env=left).output == "no\n"


@pytest.mark.process
@pytest.mark.parametrize(
    ("stdin", "advice"),
    [
        (b"a,1\rb,2\r", "tr '\\r' '\\n'"),
        (gzip.compress(b"a,1\n", mtime=0), "unpack it first"),
        (b'"Smith, J",1\n', "quotes"),
        (b"sep=,\na,1\n", "sep="),
        (b'a,"two\nlines"\n', "add --csv"),
        ("a,1\n".encode("utf-16-le"), "--encoding utf-16-le"),
        (b"a,b.log".ljust(257, b"\0") + b"ustar\0a,1\n", "unpack"),
    ],
    ids=["old Mac", "gzip", "quotes", "sep", "cell of two lines", "UTF-16", "tar"],
)
async def test_input_whose_lines_are_no_records_is_refused(stdin, advice) -> None:
    async with fake_cluster() as cluster:
        log = cluster.add_topic("t").partitions[0]
        code, _, err = await pegel(cluster, "produce", "t", "-K,", stdin=stdin)
        assert (code, advice in err, log.values()) == (1, True, [])
        assert (await pegel(cluster, "produce", "t", "--encoding", "bytes", stdin=stdin))[0] == 0


@pytest.mark.process
async def test_the_empty_rows_and_the_quotes_of_a_spreadsheet_are_not_written() -> None:
    async with fake_cluster() as cluster:
        log = cluster.add_topic("t").partitions[0]
        assert (await pegel(cluster, "produce", "t", "-K;", stdin=b"a;1\n;\n;;\nb;\n"))[0] == 0
        rows = b'c\t"JSON \\"\\""\nd\t""\ne\t"{""n"": 1}"\n'
        code, _, err = await pegel(cluster, "produce", "t", "-K\t", stdin=rows)
        assert (code, "line 3 has the quotes" in err) == (1, True)
        assert log.values() == [b"1", b"", b'"JSON \\"\\""', b'""']


@pytest.mark.process
async def test_the_marks_of_joined_files_are_no_part_of_a_record() -> None:
    async with fake_cluster() as cluster:
        log = cluster.add_topic("t").partitions[0]
        await pegel(cluster, "produce", "t", stdin="\ufeffa\r\n\ufeffb\r\r\n\x1a".encode())
        assert log.values() == [b"a", b"b"]


@pytest.mark.process
async def test_an_authorization_error_is_not_reported_as_unavailability() -> None:
    async with fake_cluster() as cluster:
        refused = [ErrorCode.CLUSTER_AUTHORIZATION_FAILED] * 99
        cluster.script(ApiKey.LIST_PARTITION_REASSIGNMENTS, *refused)
        code, out, _ = await pegel(cluster, "cluster", "health")
        assert (code, out.splitlines()[0]) == (3, "unknown")
        assert "can allow it with `pegel rights allow <user> describe --cluster`" in out
        code, out, _ = await pegel(cluster, "cluster", "health", "--json")
        assert (code, json.loads(out)["health"]) == (3, "unknown")


def test_an_oversized_file_is_not_read_to_its_end(tmp_path: Path) -> None:
    with (tmp_path / "file").open("wb") as file:
        file.truncate(1 << 40)
    with pytest.raises(click.UsageError, match="it has more than 16 MiB: is it the right file"):
        read_password(str(tmp_path / "file"))


def test_only_a_missing_right_is_to_be_granted() -> None:
    code = ErrorCode.TRANSACTIONAL_ID_AUTHORIZATION_FAILED
    assert "`pegel rights allow`" in explain(broker_error(code, "it"))
    assert "`pegel rights allow`" not in explain(broker_error(code, "it", "wait for the upgrade"))


@pytest.mark.process
@pytest.mark.parametrize(
    ("separator", "is_refused"), [("123", True), ("::", False), ("\\t", False)]
)
async def test_a_separator_that_looks_like_a_key_is_refused(separator, is_refused) -> None:
    async with fake_cluster() as cluster:
        cluster.add_topic("t")
        code, _, err = await pegel(cluster, "produce", "t", "-K", separator, stdin=b"a123::\tb\n")
    assert code == (2 if is_refused else 0)
    assert ("to give the records this key, use --key" in err) == is_refused


@pytest.mark.process
@pytest.mark.parametrize("data", [b"", b"\n"])
async def test_a_key_is_deleted_by_an_empty_line_but_not_by_empty_input(data) -> None:
    async with fake_cluster() as cluster:
        log = cluster.add_topic("t").partitions[0]
        code, _, err = await pegel(cluster, "produce", "t", "--key", "k", "-Z", stdin=data)
    assert code == (0 if data else 1)
    assert [decode_batch(batch[1]).values for batch in log.batches] == [[None]] * len(data)
    assert ("no tombstone was written" in err) == (not data)


@pytest.mark.process
async def test_an_empty_input_needs_its_topic_too() -> None:
    async with fake_cluster() as cluster:
        cluster.add_topic("orders")
        assert (await pegel(cluster, "produce", "orders", stdin=b""))[0] == 0
        code, _, err = await pegel(cluster, "produce", "order", stdin=b"")
    assert code == 1
    assert "there is no topic 'order'" in err
