"""What people try in their first week works, or says what to do instead."""

from __future__ import annotations

import pytest
from click.testing import CliRunner

from pegel_tools.cli.main import pegel as command
from pegel_tools.cli.records.last_records import find_last_records
from tests.client.consumer.simulated import simulated
from tests.tools.cli.harness import fake_cluster, pegel


@pytest.mark.parametrize(
    ("typed", "hint"),
    [
        ("stop", "pegel down"),
        ("topics purge t", "topics trim"),
        ("topics count t", "topics describe"),
    ],
)
def test_commands_that_people_expect_get_a_hint(typed, hint):
    done = CliRunner().invoke(command, typed.split())
    assert (done.exit_code, hint in done.output) == (2, True)


@pytest.mark.process
@pytest.mark.parametrize(
    ("lines", "options", "code", "hint"),
    [
        (b'{"order": 1}\n', ["--json-lines"], 1, "leave out --json-lines"),
        (b'[\n  {"order": 1}\n]\n', ["--json-lines"], 1, "jq -c"),
        (b'[\n  {"order": 1}\n]\n', [], 1, "jq -c"),
        (b'[1, 2]\n{"order": 1}\n', [], 0, ""),
    ],
)
async def test_produce_explains_json_that_is_not_what_it_expects(lines, options, code, hint):
    async with fake_cluster() as cluster:
        cluster.add_topic("t")
        found, _, err = await pegel(cluster, "produce", "t", *options, stdin=lines)
    assert (found, hint in err, bool(err)) == (code, True, bool(hint))


@simulated
async def test_the_last_records_are_found_behind_markers_and_aborted_records(site):
    async with site.client.producer(transactional_id="writer") as producer:
        for number in range(20):
            await producer.begin_transaction()
            await producer.send("orders", b"", partition=0)
            await (producer.commit_transaction if number < 3 else producer.abort_transaction)()
    await site.write(b"", 1, count=5)
    for isolation, count, first in [
        ("read_uncommitted", 1, [38, 4, 0]),
        ("read_committed", 2, [2, 3, 0]),
        ("read_committed", 4, [0, 1, 0]),
    ]:
        async with site.client.consumer("orders", isolation=isolation) as consumer:
            ends, starts = await consumer.end_offsets(), await consumer.beginning_offsets()
            found = await find_last_records(consumer, count, starts, ends)
        assert [found[tp] for tp in sorted(found)] == first


@simulated
async def test_a_list_of_topics_contains_their_names(site):
    topics = await site.client.admin.list_topics()
    assert ("orders" in topics, topics[0] in topics, "other" in topics) == (True, True, False)


@simulated
async def test_pausing_no_partitions_is_refused(site):
    async with site.client.consumer("orders") as consumer:
        consumer.pause(*consumer.assignment)
        for call in consumer.pause, consumer.resume:
            with pytest.raises(ValueError, match=r"\(\*consumer.assignment\)"):
                call()
