"""``pegel bench end-to-end``: its options, and what it says about records that nobody has read."""

import pytest
from click.testing import CliRunner

from dev.support.fake_broker import FakeCluster
from pegel.protocol.api_keys import ApiKey
from pegel.protocol.messages.produce import ProduceRequest
from pegel_bench import cli
from pegel_bench.load.deliveries import GroupReading, Missing, missing
from tests.bench.running import bench, finished, row_of

WRITTEN = bytearray([1, 1, 1, 0])


def group_with(*records):
    group = GroupReading(len(WRITTEN))
    for offset, number in records:
        group.take(0, offset, number)
    return group


def test_only_records_that_the_log_lacks_are_lost():
    late, with_gap = group_with((0, 0)), group_with((0, 0), (2, 2))
    assert missing(WRITTEN, [late], {0: 3}, deletes=False) == Missing(unread=2)
    assert missing(WRITTEN, [with_gap], {0: 3}, deletes=False) == Missing(lost=1)
    assert missing(WRITTEN, [with_gap], {0: 3}, deletes=True) == Missing(deleted=1)
    overwritten = group_with((0, 0), (1, 2))
    assert missing(WRITTEN, [overwritten], {0: 2}, deletes=True) == Missing(lost=1)


def test_a_tail_that_retention_took_is_not_late():
    group = group_with((0, 0))
    group.skip_to({0: 3})
    assert missing(WRITTEN, [group], {0: 3}, deletes=True) == Missing(deleted=2)


def test_results_do_not_overwrite_the_payload_file(tmp_path):
    (tmp_path / "values").write_text("1")
    files = ["--payload-file", f"{tmp_path}/values", "--csv", f"{tmp_path}/./values"]
    result = CliRunner().invoke(cli.bench, ["end-to-end", *files])
    assert "--csv would overwrite the file of --payload-file" in result.output
    assert (tmp_path / "values").read_text() == "1"


def test_reading_again_after_a_rebalance_is_no_duplicate():
    assert group_with((0, 0), (1, 1), (0, 0)).doubled == 0
    assert group_with((0, 0), (1, 0)).doubled == 1


@pytest.mark.parametrize(
    ("arguments", "message"),
    [
        ("--client raw --groups 2", "--groups needs --client pegel"),
        ("--records 5 --seconds 1", "either --records or --seconds"),
        ("--records 5 --warm-up 1", "--warm-up needs --rate"),
        ("--topic-config cleanup.policy=compact", "add --keys"),
        ("--budget 1GB", "number of megabytes"),
        ("--members 2", "--members needs --groups"),
        ("--groups 1 --members 4", "each member needs a partition"),
        ("--payload-file /dev/null", "must be a regular file"),
    ],
)
def test_options_that_would_be_ignored_are_refused(arguments, message):
    result = CliRunner().invoke(cli.bench, ["end-to-end", *arguments.split()])
    assert result.exit_code == 2
    assert message in result.output


@pytest.mark.nightly
@pytest.mark.parametrize("acks", ["0", "1", "all"])
async def test_a_dropped_record_is_lost_with_each_ack_mode(acks):
    def drop(broker, message, version):
        answer = broker.answer(message, version)
        (topic,) = broker.cluster.topics.values()
        topic.partitions[0].batches.pop()
        return answer

    async with FakeCluster() as cluster:
        cluster.script(ApiKey.PRODUCE, drop)
        load = f"--acks {acks} --records 20 --producers 2 --partitions 1 --json".split()
        code, out, err = await finished(await bench("end-to-end", "-b", cluster.bootstrap, *load))
        assert code == 1, err
        assert 1 <= row_of(out)["figures"]["lost"] <= 10
        sent = {request.acks for request in cluster.requests(ProduceRequest)}
        assert sent == {-1 if acks == "all" else int(acks)}
