"""``pegel bench`` on a real cluster that it has not started."""

import json
import shlex
import shutil
import signal
import subprocess
import sys
from contextlib import closing

import psutil
import pytest

import pegel
from dev.support.certificates import ALICE, AUTHORITY, NODE
from dev.support.tiers import marked
from dev.support.waiting import wait_until
from pegel.testing import LocalCluster
from pegel_bench.load import budget
from pegel_bench.load.blocking_client import BlockingClient
from pegel_bench.load.ledger import Ledger, LedgerVerdict, verify
from pegel_bench.run.disk_space import free_bytes
from pegel_bench.systems.targets import Target

pytestmark = [pytest.mark.process, pytest.mark.long]
BENCH = [sys.executable, "-m", "pegel", "bench"]
BRIEF = "--acks all --partitions 1 --seconds 0.2 --warm-up 0"


@pytest.fixture(scope="module")
def cluster():
    with LocalCluster(brokers=1) as started:
        yield started


@pytest.fixture
def client(cluster, monkeypatch):
    monkeypatch.setenv("PEGEL_BOOTSTRAP", cluster.bootstrap)
    with pegel.Client(cluster.bootstrap) as opened:
        yield opened


def run(arguments):
    command = [*BENCH, *arguments.split(), "--json"]
    done = subprocess.run(command, capture_output=True, text=True, check=False)
    assert done.returncode == 0, done.stderr
    return json.loads(done.stdout)["rows"], done.stderr


def traces(client):
    names = [topic.name for topic in client.admin.list_topics()]
    names += [one.group for one in client.admin.list_groups()]
    return [name for name in names if name.startswith("pegel-bench-")]


def test_an_applications_load_is_announced_measured_and_removed(cluster, client, tmp_path):
    (tmp_path / "values").write_bytes(b"1234567\n\nabcdefg\r\n")
    rows, said = run(
        "end-to-end --acks 0,1,all --records 60 --producers 2 --keys 9 --groups 2 --members 2 "
        f"--payload-file {tmp_path}/values"
    )
    pace, values, driver, target, *_ = said.splitlines()
    assert "latencies include the backlog" in pace
    assert "values: 2, with 7 bytes on average" in values
    assert driver == "using --client pegel, because of --records"
    assert f"from PEGEL_BOOTSTRAP: Pegel at {cluster.bootstrap}" in target
    assert "unknown" not in said
    assert [row["figures"]["acknowledged"] for row in rows] == [0, 60, 60]
    for row in rows:
        assert row["verified"]
        assert row["figures"]["consumed_p50_ms"] > 0
        assert row["figures"]["mb_per_s"] * row["figures"]["seconds"] * 1e6 == pytest.approx(420)
    assert traces(client) == []


@pytest.mark.parametrize(
    "load",
    [
        "throughput --acks 0,all --batch-bytes 20000 --client raw",
        pytest.param(
            "throughput --acks 0,all --batch-bytes 20000 --client pegel,librdkafka",
            marks=pytest.mark.nightly,
        ),
        pytest.param("latency --mode open --acks all --rate 1000", marks=pytest.mark.nightly),
        pytest.param(
            "transactions --records 10 --producers 2 --megabytes 0", marks=pytest.mark.nightly
        ),
    ],
)
def test_a_long_load_ends_with_its_budget(client, load):
    rows, _ = run(
        f"{load} --partitions 1 --record-bytes 1000 --seconds 900 --warm-up 900 --budget 0.5"
    )
    for row in rows:
        assert 250 < row["figures"]["sent"] < 400
        assert budget.NOTE in row["notes"]
        assert row["verified"]


def test_batches_that_the_broker_rewrites_are_not_lost(client):
    (row,), _ = run(
        f"latency --mode open {BRIEF} --compression gzip --topic-config compression.type=zstd "
        "--topic-config message.timestamp.type=LogAppendTime"
    )
    assert row["verified"]


def test_deleted_records_are_not_lost_but_those_beyond_the_end_are(cluster, client):
    client.create_topic("trimmed", partitions=1)
    client.send_many("trimmed", [b"x"] * 10)
    client.admin.delete_records({("trimmed", 0): 4})
    ledger = Ledger()
    ledger.add(0, 0, 12)
    with closing(BlockingClient(cluster.bootstrap)) as blocking_client:
        verdict = verify(blocking_client, "trimmed", ledger, lambda _: None)
    assert verdict == LedgerVerdict(checked=12, lost=2, deleted=4, beyond_end=2)


@pytest.mark.parametrize(
    "signals", marked(["HUP", "QUIT", "ABRT", "HUP TERM"], pytest.mark.nightly, except_for=["HUP"])
)
def test_a_signal_leaves_no_topic(client, signals):
    command = [
        *BENCH,
        "latency",
        "--rate",
        "20",
        "--seconds",
        "60",
        "--mode",
        "open",
        "--acks",
        "1",
    ]
    with subprocess.Popen(
        command,
        stdout=subprocess.DEVNULL,
        preexec_fn=heed_signals,  # noqa: PLW1509
    ) as process:
        wait_until(lambda: traces(client))
        for name in signals.split():
            process.send_signal(signal.Signals[f"SIG{name}"])
    assert process.returncode == 130
    assert traces(client) == []


def heed_signals():
    """The tests themselves may run in the background, or under nohup."""
    for number in (signal.SIGHUP, signal.SIGQUIT):
        signal.signal(number, signal.SIG_DFL)


def test_all_clients_take_their_certificates_from_the_usual_variables(monkeypatch):
    settings = {
        "ssl.client.auth": "required",
        "ssl.truststore.location": AUTHORITY,
        "ssl.keystore.location": NODE,
    }
    with LocalCluster(brokers=1, tls=True, settings=settings) as secured:
        monkeypatch.setenv("PEGEL_TLS_CA", AUTHORITY)
        monkeypatch.setenv("PEGEL_TLS_CERTIFICATE", ALICE)
        rows, _ = run(
            f"throughput -b {secured.bootstrap} {BRIEF} --budget 5 --client raw,pegel,librdkafka"
        )
    assert [row["verified"] for row in rows] == [True] * 3


def test_groups_whose_members_did_not_leave_are_removed(client):
    run("crowd --groups 2 --seconds 0.5 --warm-up 0")
    assert traces(client) == []


def test_sigterm_to_all_processes_is_an_ordinary_interrupt(client):
    command = [*BENCH, "end-to-end", "--rate", "0.1", "--seconds", "600", "--groups", "1"]
    with psutil.Popen(command, stdout=subprocess.DEVNULL) as process:
        wait_until(lambda: len(traces(client)) == 2)
        for each in (*process.children(), process):
            each.terminate()
    assert process.returncode == 130
    assert traces(client) == []


def test_a_default_size_shrinks_to_the_budget(client):
    (row,), said = run("consume --budget 10 --seconds 0.1 --warm-up 0")
    assert "--megabytes is 4" in said
    assert row["ok"]


def test_the_brokers_reserve_is_not_free_space(tmp_path):
    settings = {"log.dir.reserved.bytes": str(shutil.disk_usage(tmp_path).total)}
    with LocalCluster(1, tmp_path / "data", settings) as full:
        assert free_bytes(Target("full", full.bootstrap, "")) == 0


def test_a_user_with_few_rights_leaves_nothing_and_gets_advice_that_works(monkeypatch):
    def command(line, **options):
        words = [*BENCH[:-1], *shlex.split(line)]
        return subprocess.run(words, capture_output=True, text=True, check=False, **options)

    load = f"end-to-end {BRIEF} --rate 20 --groups 1 --user alice"
    with LocalCluster(brokers=1, rights=True) as secured:
        monkeypatch.setenv("PEGEL_BOOTSTRAP", secured.bootstrap)
        monkeypatch.setenv("PEGEL_USER", secured.credentials.user)
        monkeypatch.setenv("PEGEL_PASSWORD", secured.credentials.password)
        refusal = command(f"bench {load}").stderr
        assert "refused user 'alice'" in refusal
        assert "no broker answers" not in refusal
        command("users add alice", input=secured.credentials.password).check_returncode()
        command("rights allow alice create '*'").check_returncode()
        advice = command(f"bench {load}").stderr.split("`")[1]
        command(advice.removeprefix("pegel").replace("USER", "alice")).check_returncode()
        _, said = run(load)
        assert "replication factor 1, free space unknown" in said
        with pegel.Client(secured.bootstrap, credentials=secured.credentials) as admin:
            assert traces(admin) == []
