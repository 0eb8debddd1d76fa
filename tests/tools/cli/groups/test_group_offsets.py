"""The list of groups with their lag, and saving, restoring and copying offsets."""

import json
import random

import pytest

from pegel import AsyncClient
from pegel.protocol.api_keys import ApiKey
from pegel.protocol.errors import ErrorCode
from pegel.types import TopicPartition
from pegel_tools.cli.groups.offsets_file import offset_lines, parse_offsets
from tests.tools.cli.harness import fake_cluster, node_and_commands, pegel


async def _fill(client):
    for topic in "a", "b":
        await client.create_topic(topic, partitions=1)
        await client.send_many(topic, [b"x"] * 10)
    await client.admin.alter_group_offsets("g", {("a", 0): 3, ("b", 0): 9})


@pytest.mark.process
async def test_the_list_has_topics_and_lag():
    async def listed(options=""):
        found = json.loads((await run(f"groups list --json {options}")).out)
        assert found["unchecked"] == []
        return [(g["group"], g["members"], g["topics"], g["lag"]) for g in found["groups"]]

    async with node_and_commands() as (client, run):
        await _fill(client)
        await client.admin.alter_group_offsets("h", {("a", 0): 10})
        assert await listed() == [("g", 0, ["a", "b"], 8), ("h", 0, ["a"], 0)]
        assert await listed("--topic b") == [("g", 0, ["b"], 1)]
        assert await listed("--state STABLE") == []
        none = await run("groups list --state stable --topic a")
        assert none.out == "no group is Stable and reads a\n"


@pytest.mark.process
async def test_a_group_is_described_for_one_topic():
    async with node_and_commands() as (client, run):
        await _fill(client)
        found = json.loads((await run("groups describe g --topic b --json")).out)
        assert ([p["topic"] for p in found["partitions"]], found["lag"]) == (["b"], 1)
        assert "reads no topic" in (await run("groups describe g --topic typo", code=1)).err


@pytest.mark.process
async def test_the_list_appears_without_a_right_or_a_coordinator():
    async with fake_cluster() as cluster:
        cluster.add_topic("__consumer_offsets")
        cluster.move("__consumer_offsets", 0, -1)
        cluster.group("g").offsets[TopicPartition("t", 0)] = 1, -1, ""
        cluster.script(ApiKey.OFFSET_FETCH, ErrorCode.GROUP_AUTHORIZATION_FAILED)
        code, out, err = await pegel(cluster, "groups", "list", "--json")
        found = json.loads(out)
        assert (code, [(g["group"], g["lag"]) for g in found["groups"]]) == (0, [("g", None)])
        assert [one["cause"] for one in found["unchecked"]] == ["failed", "denied"]
        assert "could not check the groups: __consumer_offsets-0 is offline" in err


@pytest.mark.process
async def test_a_lag_that_lacks_a_partition_is_shown_as_a_lower_bound():
    async with fake_cluster() as cluster:
        cluster.add_topic("t", 2)
        async with AsyncClient(cluster.bootstrap) as client:
            await client.send_many("t", [b"x"] * 5, partition=0)
        cluster.group("g").offsets.update({TopicPartition("t", p): (0, -1, "") for p in (0, 1)})
        assert " 5 " in (await pegel(cluster, "groups", "list"))[1]
        cluster.move("t", 1, -1)
        assert " 5+ " in (await pegel(cluster, "groups", "list"))[1]
        (group,) = json.loads((await pegel(cluster, "groups", "list", "--json"))[1])["groups"]
        assert (group["lag"], group["lag_is_partial"]) == (5, True)
        _, out, _ = await pegel(cluster, "groups", "list", "--topic", "typo")
        assert out == "no group is known to read typo\n"


@pytest.mark.process
async def test_a_reset_says_if_the_group_is_new():
    async with node_and_commands() as (client, run):
        await _fill(client)
        for is_new in True, False:
            done = await run("groups reset-offsets typo --from-group g --execute")
            assert ("group typo had no offsets" in done.out) == is_new


@pytest.mark.process
async def test_offsets_are_saved_copied_and_restored():
    async with node_and_commands() as (client, run):
        await _fill(client)
        restore = "groups reset-offsets g --from-file - --execute"
        for bad in b"a,1,0", b"typo,0,0", b"b,0,-1":
            await run(restore, code=2 if b"-" in bad else 1, stdin=b"a,0,0\n" + bad)
        await run("groups reset-offsets copy --from-group g --execute")
        await run(f"{restore} --topic a", stdin=b"a,0,5\nb,0,5")
        assert (await run("groups export-offsets copy")).out == "a,0,3\nb,0,9\n"
        assert (await run("groups export-offsets g")).out == "a,0,5\nb,0,9\n"


@pytest.mark.parametrize("seed", range(20))
def test_a_saved_file_has_the_same_offsets(seed):
    rng = random.Random(seed)
    offsets = {TopicPartition(rng.choice(["a.b", "7"]), n): rng.getrandbits(63) for n in range(5)}
    lines = [rng.choice(["", "Topic,Partition,Offset"]), *offset_lines(offsets), ",,"]
    text = rng.choice(["\n", "\r\n"]).join(lines).replace(",", rng.choice([",", "; ", "\t"]))
    assert parse_offsets(text.encode(rng.choice(["utf-8-sig", "utf-8"])), "g") == offsets


def test_a_file_is_never_guessed_at():
    assert parse_offsets(b"g,t,0,1\nother,t,0,2", "g") == {("t", 0): 1}
    for bad in b"", b"other,t,0,2", b"t,0,1.2E+9", b"t,0,1\nt,1,1,200", b"t,0,1\nt,0,2", b"t,0":
        with pytest.raises(ValueError, match=r"line|no offsets"):
            parse_offsets(bad, "g")
    with pytest.raises(ValueError, match="JSON, not CSV"):
        parse_offsets(b'{"group": "g", "offsets": []}', "g")
