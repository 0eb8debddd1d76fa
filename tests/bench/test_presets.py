"""The four presets have one set of options, and each option reaches the brokers."""

import json
import re
from collections.abc import Callable
from pathlib import Path
from types import SimpleNamespace

import click
import pytest
from click.testing import CliRunner

from dev.support.fake_broker import FakeCluster
from pegel.protocol.messages.produce import ProduceRequest
from pegel.protocol.record_batch.batch import iter_batches
from pegel.protocol.record_batch.decode import decode_batch
from pegel_bench import cli
from pegel_bench.cli import load_runs, running
from pegel_bench.load.spec import ProduceLoad
from pegel_bench.results.limits import Limits
from pegel_bench.results.result import Row
from pegel_bench.systems import targets
from tests.bench.reports import report
from tests.bench.running import bench, finished, row_of

PRESETS = ("acks", "throughput", "latency", "end-to-end")
MANUAL = Path(__file__).parents[2] / "docs/guides/bench.md"
Plan = Callable[[str], SimpleNamespace]


@pytest.fixture
def planned(monkeypatch):
    """Runs a command line up to the workloads, and keeps what they are given."""

    def plan(line):
        found = SimpleNamespace(loads=[])

        def run(options, work, about, setup):
            found.about, found.setup, found.options = about, setup, options
            work(SimpleNamespace())

        monkeypatch.setattr(cli.records, "run", run)
        for name in ("throughput", "latency", "end_to_end", "highest_rate"):
            monkeypatch.setattr(load_runs, name, lambda _, load, *a, **k: found.loads.append(load))
        result = CliRunner().invoke(cli.bench, line.split(), catch_exceptions=False)
        found.code, found.output = result.exit_code, " ".join(result.output.split())
        return found

    return plan


@pytest.mark.parametrize("preset", PRESETS)
@pytest.mark.parametrize(
    ("option", "field", "value", "client"),
    [
        ("--linger-ms 7", "linger_ms", 7, "pegel"),
        ("--records 7", "records", 7, "pegel"),
        ("--keys 7", "keys", 7, "pegel"),
        ("--producers 7", "producers", 7, "pegel"),
        ("--groups 7", "groups", 7, "pegel"),
        ("--batch-records 7", "batch_records", 7, "raw"),
        ("--batch-bytes 900 --client raw", "batch_records", 7, "raw"),
        ("--connections 7", "connections", 7, "raw"),
        ("--payload json", "json_values", True, "raw"),
        ("--find-rate --max-p99-ms 5 --rate 7", "rate", 7, "raw"),
    ],
)
def test_an_option_shapes_the_load_and_chooses_the_client(
    planned, preset, option, field, value, client
):
    found = planned(f"{preset} {option}")
    assert getattr(found.loads[0], field) == value
    assert found.setup["drivers"] == client
    assert (f"--client pegel, because of {option.split()[0]}" in found.about) == (client == "pegel")


@pytest.mark.parametrize(
    ("line", "released"),
    [
        ("acks", {"partitions": 3, "rate": 200.0, "batch_bytes": 16384, "record_bytes": 100}),
        ("throughput", {"partitions": "1,3", "acks": "0,1,all", "batch_records": 8928}),
        ("latency --record-bytes 1,2", {"record_bytes": [1, 2], "batch_records": 1}),
        ("end-to-end --records 5", {"rate": 0.0, "partitions": 3, "linger_ms": 0.0}),
    ],
)
def test_the_setup_keeps_its_released_types(planned, line, released):
    setup = planned(line).setup
    assert json.dumps({key: setup[key] for key in released}) == json.dumps(released)


def test_the_setup_always_says_which_broker_is_delayed(planned):
    """A comparison with a saved run names only the differences in what both runs state."""
    assert planned("latency --delay-ms 3=15").setup["distant_broker"] == 3
    assert planned("latency --delay-ms 15").setup["distant_broker"] is None


def test_each_linger_of_a_list_gets_its_own_load(planned):
    found = planned("end-to-end --linger-ms 0,5ms,20")
    assert [load.linger_ms for load in found.loads] == found.setup["linger_ms"] == [0, 5, 20]


def test_only_latency_counts_its_rate_in_requests(planned):
    for preset, requests in {"latency": 100, "throughput": 10, "end-to-end": 10}.items():
        assert planned(f"{preset} --rate 100 --batch-records 10").loads[0].rate == requests


@pytest.mark.parametrize(
    ("line", "requests"),
    [
        ("latency --rate 10k", [10_000]),
        ("latency --rate 5MB/s --record-bytes 1000,5000 --batch-records 10", [500, 100]),
        ("throughput --rate 1MB/s,2MB/s --batch-records 10", [1000, 2000]),
        ("end-to-end --rate 1.5k/s", [1500]),
        ("end-to-end --rate 100KB/s,-1", [1000, 0]),
        ("acks --rate 50KB/s", [0, 500]),
        ("acks --rate 1MB/s --batch-records 10 --find-rate --max-p99-ms 5", [1000]),
        ("latency --rate 1MB/s --batch-records 10 --find-rate --max-p99-ms 5", [1000]),
    ],
)
def test_a_rate_may_have_a_unit(planned, line, requests):
    assert [load.rate for load in planned(line).loads] == requests


@pytest.mark.parametrize(
    ("line", "timed"),
    [("acks", [False, True]), ("throughput --max-p99-ms 5", [True]), ("latency", [True])],
)
def test_librdkafka_times_its_requests_only_where_a_latency_is_wanted(planned, line, timed):
    loads = planned(f"{line} --client librdkafka").loads
    assert [load.times_requests for load in loads] == timed


@pytest.mark.parametrize(
    ("line", "said"),
    [
        ("--client raw --linger-ms 5", "encoded in advance"),
        ("--batch-bytes 5 --batch-records 5", "either --batch-bytes or"),
        ("--acks 0 --max-p99-ms 5", "needs a latency"),
        ("--keys 5 --processes 2", "use all partitions"),
        ("--records 1 --processes 2", "must not exceed the number of records"),
        ("--client librdkafka --keys 5", "--keys needs --client pegel"),
        ("throughput --mode open", "needs a fixed --rate"),
        ("throughput --mode one", "waits for each response"),
        ("throughput --mode one --acks 1 --rate 5", "--rate has no effect"),
        ("throughput --rate 5 --in-flight 5", "--in-flight has no effect"),
        ("end-to-end --keys 5 --connections 2", "--connections has no effect"),
        ("end-to-end --records 5 --connections 2", "without --in-flight"),
        ("latency --mode one --producers 2", "a single producer"),
        ("throughput --acks all --client-set acks=0", "contradicts --acks"),
        ("throughput --client-set request.required.acks=-1", "contradicts --acks"),
    ],
)
def test_a_meaningless_combination_is_refused_with_the_reason(planned, line, said):
    found = planned(line)
    assert found.code == 2
    assert said in found.output


def test_a_line_that_releases_accepted_still_runs_and_names_the_idle_option(planned):
    assert "--rate has no effect" in planned("latency --mode one --rate 5").about


def test_options_override_the_producers_file_whose_other_settings_are_named(planned, tmp_path):
    file = tmp_path / "producer.properties"
    file.write_text("acks=-1\r\nlinger.ms = 9\r\ncompression.type=GZIP \r\nretries=3\r\n")
    found = planned(f"throughput --linger-ms 2 --producer-config {file}")
    assert (found.loads[0].linger_ms, found.loads[0].compression) == (2, "gzip")
    assert (found.options.acks, found.options.bootstrap) == ("-1", None)
    assert found.output.endswith("without effect here: retries")


def test_processes_share_the_records_exactly():
    load = ProduceLoad(records=10)
    assert [load.for_worker(n, 3).records for n in range(3)] == [4, 3, 3]


def test_throughput_alone_limits_its_own_p99():
    rows = [Row(target="pegel", workload="throughput", case={"acks": mode}) for mode in "01"]
    (goal,) = Limits(max_p99_ms=5).goals(report(*rows))
    assert (goal.where, goal.figure) == ({"acks": "1"}, "p99_ms")


def stored(cluster):
    return [
        (header, decode_batch(data.records, position))
        for request in cluster.requests(ProduceRequest)
        for data in request.topic_data[0].partition_data
        for position, header in iter_batches(data.records)
    ]


@pytest.mark.ci
@pytest.mark.process
async def test_the_manuals_table_translates_a_line_of_kafkas_tool():
    table = MANUAL.read_text().split("## From `kafka-producer-perf-test`")[1]
    options = re.findall(r"\| `(--[a-z-]+ [a-z0-9-]+)` \|\n", table)
    async with FakeCluster() as cluster:
        line = f"throughput {' '.join(options)} -b {cluster.bootstrap} --json"
        code, out, err = await finished(await bench(*line.split()))
    assert code == 0, err
    assert row_of(out)["verified"]
    assert {request.acks for request in cluster.requests(ProduceRequest)} == {-1}
    batches = stored(cluster)
    assert [len(value) for _, batch in batches for value in batch.values] == [200] * 2000
    assert {header.codec.name for header, _ in batches} == {"GZIP"}
    assert 15_000 < max(sum(map(len, batch.values)) for _, batch in batches) <= 16_384


@pytest.mark.ci
@pytest.mark.process
@pytest.mark.parametrize(
    "load",
    [
        "throughput --acks 0 --producers 2 --batch-records 10",
        "throughput --acks 1 --rate 5000",
        "latency --acks all --mode one --partitions 1 --batch-records 10",
        "end-to-end --acks all --in-flight 1 --batch-records 10",
    ],
)
async def test_exactly_the_records_are_written_with_their_keys(load):
    preset, *own = load.split()
    async with FakeCluster() as cluster:
        line = f"--records 103 --keys 4 --partitions 2 --warm-up 0 -b {cluster.bootstrap} --json"
        code, out, err = await finished(await bench(preset, *line.split(), *own))
    assert code == 0, err
    assert row_of(out)["verified"]
    keys = [key for _, batch in stored(cluster) for key in batch.keys]
    assert (len(keys), set(keys)) == (103, {b"0", b"1", b"2", b"3"})


def test_a_line_of_kafkas_tool_gets_advice_for_all_its_options(planned):
    found = planned("throughput --topic t --throughput=-1 --producer-props acks=1 linger.ms=5")
    assert found.code == 2
    for advice in ("--topic leave it out", "--throughput write --rate", "ms write --linger-ms"):
        assert advice in found.output


@pytest.mark.parametrize("line", ["consume --throughput 5", "--detials --client-set acks=1"])
def test_advice_for_kafkas_options_is_given_only_where_it_helps(planned, line):
    output = planned(line).output
    assert "No such option" in output
    assert "Kafka" not in output


def test_times_and_sizes_may_have_units(planned):
    (load,) = planned(
        "throughput --seconds 2m --warm-up 500ms --linger-ms 5ms --batch-bytes 16KiB"
    ).loads
    assert (load.seconds, load.warm_up, load.linger_ms, load.batch_bytes) == (120, 0.5, 5, 16384)


@pytest.mark.parametrize(
    ("option", "message"),
    [
        ("--seconds 5ms", "not in the range"),
        ("--seconds long", "not a duration"),
        ("--batch-bytes 16.384", "not a whole number"),
        ("--batch-bytes big", "not a size"),
        ("--records 1,000", "not a whole number"),
    ],
)
def test_a_wrong_number_is_refused_in_plain_words(planned, option, message):
    assert message in planned(f"throughput {option}").output


def test_a_wrong_setting_is_blamed_on_its_file_unless_an_option_overrides_it(planned, tmp_path):
    path = tmp_path / "producer.properties"
    path.write_text("batch.size=big\n")
    line = f"throughput --producer-config {path}"
    assert f"{path}: batch.size: 'big' is not a size" in planned(line).output
    assert planned(f"{line} --batch-bytes 900").loads[0].batch_bytes == 900
    assert planned(f"{line} --batch-records 5").loads[0].batch_records == 5


@pytest.mark.parametrize(
    ("line", "hint", "remedy"),
    [
        ("end-to-end --records 9", "backlog", "--rate 5"),
        ("acks --batch-records 5 --client pegel", "merges records", "--client raw"),
        ("acks --delay-ms 20", "small batches", "--batch-bytes 1MB"),
        ("latency --delay-ms 20 --compare kafka", "queue up in Kafka", "--client pegel"),
    ],
)
def test_a_load_that_is_easily_misread_says_so(planned, line, hint, remedy):
    assert hint in planned(line).about
    assert hint not in planned(f"{line} {remedy}").about


@pytest.mark.parametrize(
    ("line", "code"),
    [
        ("end-to-end --batch-bytes 1MB --client raw", 2),
        ("throughput --client raw --rate 1000,50000", 2),
        ("throughput --client pegel --rate 10 --batch-records 100", 2),
        ("end-to-end --batch-bytes 1MB", 0),
        ("end-to-end --rate 0.1", 0),
        ("throughput --client raw --rate 50000", 0),
    ],
)
def test_a_rate_has_to_fill_a_batch_within_the_measurement(
    planned: Plan, line: str, code: int
) -> None:
    found = planned(line)
    assert (found.code, "does not fill a batch" in found.output) == (code, bool(code))


def test_the_batches_of_a_mode_do_not_depend_on_the_other_modes(planned: Plan) -> None:
    line = "latency --client pegel --batch-bytes 900 --mode"
    assert [load.batch_records for load in planned(f"{line} one").loads] == [7]
    assert [load.batch_records for load in planned(f"{line} open,one").loads] == [1, 7]


def test_a_last_request_that_is_not_full_takes_only_its_share_of_the_time() -> None:
    assert ProduceLoad(records=1500, batch_records=1000, rate=1.0).scheduled_seconds(2) == 1.5


@pytest.mark.parametrize("preset", ["throughput", "latency", "end-to-end"])
def test_at_a_fixed_rate_the_size_of_a_batch_is_only_a_limit(planned, preset):
    found = planned(f"{preset} --mode open --rate 100 --batch-bytes 16KiB")
    (load,) = found.loads
    assert (found.setup["drivers"], load.rate) == ("pegel", 100)
    assert (load.batch_records, load.batch_bytes) == (1, 16384)


def test_librdkafka_may_be_given_the_ack_mode_that_is_measured(planned):
    assert planned("throughput --acks all --client-set acks=-1").code == 0


def test_the_size_of_a_record_may_have_a_unit(planned):
    assert planned("throughput --record-bytes 1KB,2KiB").setup["record_bytes"] == [1000, 2048]
    assert "commas separate the values" in planned("throughput --record-bytes 1,000B").output


def test_a_file_for_the_connection_points_to_the_option_for_a_producer(planned, tmp_path):
    (path := tmp_path / "file").write_text("bootstrap.servers=127.0.0.1:1\nlinger.ms=5\n")
    assert f"give {path} to --producer-config" in planned(f"throughput -F {path}").about
    assert "--producer-config" not in planned(f"throughput --producer-config {path}").about


def test_advice_names_the_file_that_has_the_address(tmp_path):
    def refusal(*words):
        line = ["throughput", "--delay-ms", "1", "-F", str(path), *words]
        return " ".join(CliRunner().invoke(cli.bench, line).output.split())

    (path := tmp_path / "file").write_text("bootstrap.servers=127.0.0.1:1\n")
    assert f"leave bootstrap.servers in {path} out" in refusal()
    assert "leave --bootstrap out" in refusal("-b", "127.0.0.1:2")


def test_a_broker_that_is_down_may_get_replicas_but_does_not_count_as_in_sync(monkeypatch):
    def chosen(replication=None, min_insync=None):
        options = SimpleNamespace(replication=replication, min_insync=min_insync)
        return running._replication(options, [SimpleNamespace(brokers_down=[3])])

    monkeypatch.setattr(targets, "broker_count", lambda _: 2)
    assert (chosen(), chosen(3)) == ((2, 2), (3, 2))
    with pytest.raises(click.BadParameter, match="number of brokers, 3"):
        chosen(4)
    with pytest.raises(click.BadParameter, match="number of running brokers, 2"):
        chosen(3, 3)


@pytest.mark.parametrize(
    ("words", "why"),
    [("4=15", "brokers are 1 to 3"), ("far=15", "far"), ("3=15 --tls", "one broker with --tls")],
)
def test_a_delay_for_one_broker_is_checked(words, why):
    done = CliRunner().invoke(cli.bench, ["latency", "--delay-ms", *words.split()])
    assert done.exit_code == 2
    assert why in " ".join(done.output.split())
