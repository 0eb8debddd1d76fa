"""An interrupted import says which lines were written, and continues without duplicates."""

from __future__ import annotations

import asyncio
import os
import re
import signal
from itertools import count
from pathlib import Path
from types import SimpleNamespace
from typing import Any

import pytest

from dev.support.fake_apis import HANDLERS
from dev.support.fake_broker import FakeBroker, Fault
from dev.support.fake_state import FakeTopic
from pegel import AsyncClient
from pegel.errors import PegelError
from pegel.producer.lines import JsonLines, PlainLines
from pegel.protocol.api_keys import ApiKey
from pegel.protocol.errors import ErrorCode
from pegel.protocol.messages.produce import (
    BatchIndexAndErrorMessage,
    PartitionProduceResponse,
    ProduceRequest,
    ProduceResponse,
    TopicProduceResponse,
)
from pegel_tools.cli.records import importing
from pegel_tools.cli.records.input_lines import InputLines, Reading
from tests.tools.cli.harness import fake_cluster, pegel, start


def _values(topic: FakeTopic) -> list[bytes | None]:
    return [value for partition in topic.partitions for value in partition.values()]


@pytest.mark.process
async def test_with_acks_0_lines_are_only_said_to_be_sent() -> None:
    async with fake_cluster() as cluster:
        cluster.add_topic("t")
        command = "produce", "t", "--json-lines", "--acks", "0"
        code, _, err = await pegel(cluster, *command, stdin=b'{"value": "a"}\nno JSON\n')
    assert code == 1
    assert "up to line 1 is sent (--acks 0 confirms nothing): continue with --from-line 2" in err


@pytest.mark.process
@pytest.mark.parametrize("encoding", ["utf-8", "utf-16"])
async def test_lines_before_an_invalid_one_are_written_and_the_rest_later(encoding: str) -> None:
    """More lines than are read at once, for several partitions."""
    lines = [f'{{"value": "{"x" * 50_000}{i:02}", "partition": {i % 3}}}' for i in range(1, 41)]
    mended = "\n".join(lines).encode(encoding)
    lines[34] = '{"value": "no end'
    broken = "\n".join(lines).encode(encoding)

    async with fake_cluster() as cluster:
        topic = cluster.add_topic("t", 3)
        code, out, err = await pegel(cluster, "produce", "t", "--json-lines", stdin=broken)
        assert (code, out, len(_values(topic))) == (1, "", 34)
        told = err.splitlines()[-1]
        assert told.startswith("pegel: line 35 is not a record in JSON: Unterminated string")
        assert told.endswith("; everything up to line 34 is written: continue with --from-line 35")
        again = ("produce", "t", "--json-lines", "--from-line", "35")
        assert (await pegel(cluster, *again, stdin=mended))[0] == 0
        assert sorted(int((value or b"")[-2:]) for value in _values(topic)) == list(range(1, 41))


@pytest.mark.ci
@pytest.mark.process
async def test_if_the_cluster_dies_some_lines_are_uncertain() -> None:
    async with fake_cluster() as cluster:
        topic = cluster.add_topic("t")
        process = await start(cluster, "produce", "t", "--timeout", "5")
        assert process.stdin is not None
        process.stdin.write(b"1\n2\n3\n")
        while len(_values(topic)) < 3:
            await asyncio.sleep(0.01)
        cluster.script(ApiKey.PRODUCE, *[Fault.SILENCE_AFTER] * 99)
        _, err = await process.communicate(b"4\n5\n")
        assert process.returncode == 1
        assert b"; everything up to line 3 is written, and some of the lines 4 to 5 may be: " in err
        assert b"check with `pegel consume t --offset -2 --exit-at-end`" in err
        cluster.clear_scripts()
        _, out, _ = await pegel(cluster, "consume", "t", "--offset", "-2", "--exit-at-end")
        assert out == "4\n5\n"


@pytest.mark.ci
async def test_a_command_that_stood_still_waits_for_what_arrived_meanwhile(
    monkeypatch: pytest.MonkeyPatch,
) -> None:
    """For example after Ctrl-Z and ``fg``."""
    looks = count()
    times = iter([0.0, 0.1, 0.2, 3600.0, 3600.1])
    monkeypatch.setattr(importing, "time", SimpleNamespace(monotonic=lambda: next(times)))

    writing = asyncio.get_running_loop().create_future()

    def oldest() -> str:
        if next(looks) == 3:  # the look after the long one
            writing.set_result(None)
        return "some lines"

    job: Any = SimpleNamespace(
        oldest_unacknowledged=oldest, is_throttled=lambda: False, obstacle=lambda: "it is slow"
    )
    await importing._watch(job, writing, 5.0, print)
    assert next(looks) == 4


@pytest.mark.ci
@pytest.mark.process
async def test_lines_that_were_never_sent_are_not_uncertain() -> None:
    """Five batches are in flight when the broker stops responding; the others have not been
    sent."""
    async with fake_cluster() as cluster:
        cluster.add_topic("t")
        cluster.script(ApiKey.PRODUCE, *[Fault.SILENCE] * 99)
        lines = b"".join(b"%06d%s\n" % (line, b"x" * 993) for line in range(1, 12_001))
        code, _, err = await pegel(cluster, "produce", "t", "--timeout", "5", stdin=lines)
        assert code == 1
        found = re.search("some of the lines 1 to ([0-9,]+) may be written", err)
        assert found, err
        assert int(found[1].replace(",", "")) < 10_000


@pytest.mark.ci
@pytest.mark.process
async def test_rejected_lines_are_not_uncertain() -> None:
    """The broker says what is wrong with which record, as for one without a key."""

    def refuse(_broker: FakeBroker, request: Any, _version: int) -> ProduceResponse:
        (sent,) = request.topic_data
        why = BatchIndexAndErrorMessage(batch_index=0, batch_index_error_message="no key")
        refused = PartitionProduceResponse(
            error_code=ErrorCode.INVALID_RECORD, base_offset=-1, record_errors=[why]
        )
        topic = TopicProduceResponse(
            name=sent.name, topic_id=sent.topic_id, partition_responses=[refused]
        )
        return ProduceResponse(responses=[topic])

    async with fake_cluster() as cluster:
        cluster.add_topic("t")
        cluster.script(ApiKey.PRODUCE, refuse)
        code, _, err = await pegel(cluster, "produce", "t", stdin=b"a\n")
        assert code == 1
        assert "no key" in err
        assert err.endswith("; nothing was written\n")


@pytest.mark.ci
@pytest.mark.process
async def test_unsent_lines_are_not_mentioned() -> None:
    async with fake_cluster() as cluster:
        cluster.add_topic("t", 2)
        code, _, err = await pegel(cluster, "produce", "t", "-p", "2", stdin=b"a\nb\n")
        assert (code, err) == (1, "pegel: topic 't' has partitions 0 to 1, not 2\n")
        lines = b'{"value": "1", "partition": 0}\n{"value": "1", "partition": 2}\n'
        code, _, err = await pegel(cluster, "produce", "t", "--json-lines", stdin=lines)
        assert code == 1
        assert err.startswith("pegel: line 2 names partition 2, but topic 't' has only 2")
        assert "with --partition 0; everything up to line 1 is written" in err
        code, _, err = await pegel(cluster, "produce", "t", "--from-line", "4", stdin=b"a\nb\n")
        assert (code, err) == (
            1,
            "pegel: the input has only 2 lines, so --from-line 4 writes nothing\n",
        )


@pytest.mark.ci
@pytest.mark.process
async def test_a_terminated_import_says_it_too() -> None:
    async with fake_cluster() as cluster:
        topic = cluster.add_topic("t")
        process = await start(cluster, "produce", "t")
        assert process.stdin is not None
        process.stdin.write(b"1\n2")
        while not _values(topic):
            await asyncio.sleep(0.01)
        process.send_signal(signal.SIGTERM)
        _, err = await process.communicate()
        assert process.returncode == 1
        assert err.startswith(b"pegel: interrupted; everything up to line 1 is written")
        assert _values(topic) == [b"1"], "half a line is no line"


@pytest.mark.ci
async def test_an_unreadable_input_is_not_its_end(tmp_path: Path) -> None:
    folder = os.open(tmp_path, os.O_RDONLY)
    try:
        with pytest.raises(PegelError, match="the input cannot be read: Is a directory"):
            await InputLines(folder, Reading()).next()
    finally:
        os.close(folder)


@pytest.mark.ci
@pytest.mark.process
async def test_a_record_too_large_for_the_broker_is_identified_by_its_line() -> None:
    async with fake_cluster() as cluster:
        cluster.add_topic("t")
        cluster.script(ApiKey.PRODUCE, *[ErrorCode.MESSAGE_TOO_LARGE] * 99)
        code, _, err = await pegel(cluster, "produce", "t", stdin=b"a\nlonger\nc\n")
        assert (code, err.count("\n")) == (1, 1)
        assert err.endswith("; that is line 2; nothing was written\n")


@pytest.mark.ci
@pytest.mark.parametrize(
    ("form", "total", "large", "named"),
    [
        (b"%d %s", 2_000, {5}, "line 5"),
        (b"%d %s", 2, {2}, "line 2"),
        (b"%d:%s", 30, {5, 6, 20}, "lines 5 to 6 and 20"),
        (b'{"key": "%d", "value": "%s", "partition": 1}\n', 30, {5}, "line 9"),
    ],
)
async def test_refused_lines_among_written_ones_are_named(
    tmp_path: Path, form: bytes, total: int, large: set[int], named: str
) -> None:
    text = b"".join(form % (n, b"x" * 9_000 * (n in large)) + b"\n" for n in range(1, total + 1))
    (tmp_path / "in").write_bytes(text)
    split = JsonLines(()) if b"{" in form else PlainLines(b":" if b":" in form else None, ())
    async with fake_cluster() as cluster, AsyncClient(cluster.bootstrap) as client:
        topic = cluster.add_topic("t", 3)
        for partition in topic.partitions:
            partition.max_message_bytes = 8_000
        job = importing.Import(client.producer(compression="none"), "t", None, split, 1)
        with (tmp_path / "in").open() as file, pytest.raises(PegelError) as caught:
            await job.write(InputLines(file.fileno(), Reading()))
        assert not caught.value.__notes__
        await job.settle()
        assert len(_values(topic)) == total - len(large)
    last = len(text.splitlines())
    assert job.told().startswith(f"everything up to line {last:,} is written except {named}: ")
    assert re.findall(r"--from-line (\w+)", job.told()) in ([], [str(last + 1)])


@pytest.mark.process
async def test_a_file_is_one_record_and_its_offset_is_printed() -> None:
    content = b"\xff\xfe{\r\n\n" * 100 + b"\r"
    async with fake_cluster() as cluster:
        topic = cluster.add_topic("t")
        found = await pegel(cluster, "produce", "t", "--print-offsets", stdin=b"1\n2\n")
        assert found == (0, "t-0: offsets 0 to 1\n", "")
        options = ["--one-record", "--key", "cat", "--print-offsets", "--acks", "leader"]
        found = await pegel(cluster, "produce", "t", *options, stdin=content)
        assert found == (0, "t-0: offset 2\n", "")
        assert _values(topic) == [b"1", b"2", content]
        _, out, _ = await pegel(cluster, "consume", "t", "--offset", "2", "--exit-at-end", "--json")
        assert '"key": "cat"' in out


@pytest.mark.process
async def test_a_copy_into_too_few_partitions_names_the_ways_out() -> None:
    async with fake_cluster() as cluster:
        cluster.add_topic("t")
        line = b'{"value": "a", "partition": 2}'
        code, _, err = await pegel(cluster, "produce", "t", "--json-lines", stdin=line)
    assert code == 1
    assert "`pegel topics grow t --partitions N`, at least 3" in err
    assert "--partition 0" in err


@pytest.mark.ci
@pytest.mark.process
async def test_lines_that_were_refused_before_the_append_are_not_in_doubt() -> None:
    def refuse_and_stop(broker, message, version):
        # A retry that is in flight when the timeout expires would rightly be in doubt.
        asyncio.get_running_loop().call_soon(broker.stop)
        error = ErrorCode.NOT_ENOUGH_REPLICAS
        return HANDLERS[ApiKey.PRODUCE](cluster, broker.node_id, message, version, error=error)

    async with fake_cluster() as cluster:
        cluster.add_topic("t")
        cluster.script(ApiKey.PRODUCE, refuse_and_stop)
        code, _, err = await pegel(cluster, "produce", "t", "--timeout", "2", stdin=b"1\n")
    assert (code, len(cluster.requests(ProduceRequest))) == (1, 1)
    assert err.endswith("nothing was written\n")
