"""Problems of clients: slow requests, errors, lag, rebalances, too many connections."""

from __future__ import annotations

import asyncio
import contextlib
import resource
import socket
import ssl
import struct
import subprocess
import sys
import threading
import time
from collections.abc import Callable, Iterator
from contextlib import contextmanager
from pathlib import Path

import pegel
from pegel.errors import ProducerFencedError
from pegel.protocol.api_keys import ApiKey
from pegel.testing import LocalCluster
from pegel.text.parsing.addresses import parse_address
from tests.grafana.load import TOPIC
from tests.grafana.runbook.trial import Trial, tries
from tests.grafana.theatre import MARKS, SETTINGS, Scene, slower, watched

pytestmark = MARKS
GROUP = "billing"
DESCRIBE = "pegel groups describe GROUP"
EXPLAIN = "pegel explain --group GROUP"
FORGET = "pegel groups delete-offsets GROUP --topic TOPIC --execute"


@contextmanager
def again_and_again(work: Callable[[], object]) -> Iterator[None]:
    """Repeats a call in a thread until the end of the block."""
    stop = threading.Event()

    def run() -> None:
        while not stop.is_set():
            work()

    thread = threading.Thread(target=run)
    thread.start()
    try:
        yield
    finally:
        stop.set()
        thread.join()


@tries(
    "PegelSlowRequests",
    look={
        "journalctl -u pegel | grep slow_request": (
            r"api=Produce took_ms=\d{4,} .*phase=remote reason=it waited for replicas, "
            r"broker {SLOW} was last"
        ),
        'topk by (instance) (1, rate(pegel_produce_phase_seconds_total{acks="all"}[5m]))': (
            r'phase="followers"}'
        ),
    },
)
def test_a_follower_delays_writes(trial: Trial, stage: Scene) -> None:
    trial.on(stage)
    leader = stage.cluster.leader_of(TOPIC, 0)
    slow = stage.another(leader)

    def hang() -> None:
        stage.cluster.pause(slow)
        time.sleep(1.4)
        stage.cluster.resume(slow)
        time.sleep(0.3)

    with again_and_again(hang):
        trial.fires()
        trial.names(leader, SLOW=slow)
        trial.look(seconds=20)
    trial.clears()


@tries(
    "PegelRequestErrors",
    look={
        "topk(5, sum by (api, error) (rate(pegel_request_errors_total[5m])))": (
            r'error="UNKNOWN_TOPIC_OR_PARTITION"} 0*[.1-9]'
        ),
        "panel Errors, by API and code of Cluster overview": r"UNKNOWN_TOPIC_OR_PARTITION",
    },
)
def test_a_client_requests_a_topic_that_does_not_exist(trial: Trial, stage: Scene) -> None:
    trial.on(stage)

    async def ask(client: pegel.AsyncClient) -> None:
        for _ in range(50):
            with contextlib.suppress(pegel.PegelError):
                await client.admin.describe_topic("no-such-topic")

    with again_and_again(lambda: stage.ask(ask)):
        trial.fires()
        trial.look()
    trial.clears()


BUSY = "instance:pegel_event_loop_busy:ratio_rate5m"
LAG = "instance:pegel_event_loop_lag_seconds:p99_5m"


@tries(
    "PegelEventLoopSaturated",
    look={LAG: r"} 0\.[3-9]|} [1-9]", "cat /proc/pressure/cpu": r"^some avg10="},
)
def test_the_host_has_no_cpu_time_left(trial: Trial, stage: Scene) -> None:
    """A process without CPU time behaves like one that is paused again and again."""
    trial.on(stage)
    victim = stage.another()
    trial.names(victim)

    def stop() -> None:
        stage.cluster.pause(victim)
        time.sleep(0.35)
        stage.cluster.resume(victim)
        time.sleep(0.15)

    with again_and_again(stop):
        trial.fires()
        trial.look()
    trial.clears()


@tries(
    "PegelEventLoopSaturated",
    look={BUSY: r"} 0\.[89]|} 1"},
    do={"panel Requests, by API of Cluster overview": r'api="ApiVersions".*} \d{3}'},
)
def test_clients_send_more_requests_than_a_broker_can_answer(trial: Trial, stage: Scene) -> None:
    trial.on(stage)
    node = stage.cluster.nodes[stage.another()]
    client = subprocess.Popen(
        [sys.executable, str(Path(__file__).with_name("busy.py")), node.client],
        start_new_session=True,
    )
    # It should lack time on its own core, not on those that others use.
    for pid in (node.pid, client.pid):
        with contextlib.suppress(OSError):
            Path(f"/proc/{pid}/autogroup").write_text("-15")
    try:
        trial.fires(120)
        trial.look()
        trial.do("panel")
    finally:
        client.kill()
        client.wait()
        with contextlib.suppress(OSError):
            Path(f"/proc/{node.pid}/autogroup").write_text("0")
    trial.clears()


@tries(
    "PegelStalledConsumer",
    look={EXPLAIN: "committed nothing new", DESCRIBE: "Stable"},
    do={
        "pegel consume TOPIC --partition PARTITION --offset OFFSET --max-records 1 --json": (
            r'"offset"'
        ),
    },
)
def test_a_consumer_hangs(trial: Trial, stage: Scene) -> None:
    trial.on(stage)
    trial.names(1, TOPIC=TOPIC, GROUP=GROUP, PARTITION=0, OFFSET=-1)
    stage.load.stop_reading()
    trial.fires(120)
    trial.look()
    trial.do("pegel consume")
    stage.load.read_on()
    trial.clears()


def _drop_a_topic(trial: Trial, tmp_path: Path, *, is_trimmed: bool) -> None:
    """A service goes on with one topic, and leaves its offset in another behind."""
    with (
        LocalCluster(brokers=1, settings=SETTINGS) as cluster,
        watched(tmp_path, cluster) as stack,
        pegel.Client(cluster.bootstrap) as client,
    ):
        trial.on(Scene(cluster, stack))
        trial.names(1, TOPIC="dropped", GROUP=GROUP)
        for topic in "dropped", "kept":
            client.create_topic(topic, partitions=1)
        client.send_many("dropped", [b"x"] * 100)
        client.admin.alter_group_offsets(GROUP, {("dropped", 0): 10})
        with client.consumer("kept", group=GROUP) as consumer:
            consumer.wait_for_assignment(60)
            if is_trimmed:
                client.admin.delete_records({("dropped", 0): 50})
            trial.fires(120)
            trial.do(FORGET)
            trial.clears()


@tries("PegelStalledConsumer", do={FORGET: "^done"})
def test_a_dropped_topic_looks_like_a_stall(trial: Trial, tmp_path: Path) -> None:
    _drop_a_topic(trial, tmp_path, is_trimmed=False)


@tries("PegelGroupLostRecords", do={FORGET: "^done"})
def test_a_dropped_topic_looks_like_a_loss(trial: Trial, tmp_path: Path) -> None:
    _drop_a_topic(trial, tmp_path, is_trimmed=True)


@tries(
    "PegelLagGrowing",
    look={DESCRIBE: rf"^.*{TOPIC} +\d.* \d{{3,}}", "pegel_group_catch_up_seconds": ""},
    do={EXPLAIN: "is slow", FORGET: "^done"},
)
def test_a_consumer_is_too_slow(trial: Trial, stage: Scene) -> None:
    """It reads one batch per second; then it is made faster."""
    trial.on(stage)
    trial.names(1, GROUP="slow", TOPIC=TOPIC)
    pause, stop = 1.0, threading.Event()

    async def read(client: pegel.AsyncClient) -> None:
        async with client.consumer(
            TOPIC, group="slow", partition_fetch_bytes=1_000, prefetch_bytes=1_000
        ) as consumer:
            while not stop.is_set():
                await consumer.next_batch(timeout=0.2)
                await asyncio.sleep(pause)

    reader = threading.Thread(target=stage.ask, args=(read,))
    reader.start()
    try:
        trial.fires(180)
        trial.look()
        # It does not catch up.
        assert not stage.stack.query('pegel_group_catch_up_seconds{group="slow"}')
        trial.do("pegel explain")
        pause = 0.0
        trial.clears()
    finally:
        stop.set()
        reader.join()
        trial.do(FORGET)
        trial.run("pegel groups delete slow")


@tries(
    "PegelJobsGivenUp",
    look={
        DESCRIBE: "no such customer[\\s\\S]*dead-letters failed-invoices",
        "pegel topics dead-letters TOPIC": "invoices-0@0 .* no such customer",
    },
    do={"pegel topics dead-letters TOPIC --send-back": "1 job"},
)
def test_a_job_becomes_a_dead_letter(trial: Trial, stage: Scene) -> None:
    trial.on(stage)
    trial.names(1, GROUP="invoicing", TOPIC="failed-invoices")

    async def give_up(client: pegel.AsyncClient) -> None:
        stop = asyncio.Event()

        async def reject(job: pegel.Job) -> None:
            job.reject("no such customer")
            stop.set()

        for topic in ("invoices", "failed-invoices"):
            await client.create_topic(topic, partitions=1)
        await client.send("invoices", b"job")
        await client.work(
            "invoices", reject, group="invoicing", dead_letters="failed-invoices", stop=stop
        )

    stage.ask(give_up)
    trial.fires()
    trial.look()
    trial.do("pegel topics dead-letters")
    trial.run("pegel groups delete invoicing")
    trial.clears()


@tries(
    "PegelDeadLettersStuck",
    look={"pegel groups list": "workers", EXPLAIN: "dead letters? for 1 job .* cannot be written"},
    do={"pegel topics create TOPIC --config errors.deadletterqueue.group.enable=true": "^created"},
)
def test_the_topic_for_dead_letters_is_missing(trial: Trial, stage: Scene) -> None:
    trial.on(stage)
    trial.names(1, GROUP="workers", TOPIC="dlq.jobs")

    async def reject(client: pegel.AsyncClient) -> None:
        settings = {
            "share.auto.offset.reset": "earliest",
            "errors.deadletterqueue.topic.name": "dlq.jobs",
        }
        await client.admin.alter_config("group", "workers", settings)
        await client.create_topic("jobs", partitions=1)
        await client.send("jobs", b"job")
        async with client.queue("jobs", group="workers") as queue:
            (await anext(queue)).reject()

    stage.ask(reject)
    trial.fires()
    trial.look()
    trial.do("pegel topics create")
    trial.clears()
    trial.run("pegel groups delete workers")


@tries(
    "PegelHangingTransaction",
    look={
        "pegel transactions hanging": "there are no hanging transactions",
        "pegel explain TOPIC PARTITION": "pegel transactions abort",
    },
    do={
        "pegel transactions hanging --abort": "there are no hanging transactions",
        "pegel transactions abort TRANSACTIONAL_ID": "has no open transaction",
    },
)
def test_a_transaction_stays_open(trial: Trial, stage: Scene) -> None:
    trial.on(stage)
    trial.names(1, TOPIC=TOPIC, PARTITION=0, TRANSACTIONAL_ID="held")
    stop = threading.Event()

    async def hold(client: pegel.AsyncClient) -> None:
        with contextlib.suppress(ProducerFencedError):
            async with (
                client.producer(transactional_id="held", transaction_timeout=900) as producer,
                producer.transaction(),
            ):
                await producer.send(TOPIC, b"held", partition=0)
                await asyncio.to_thread(stop.wait)

    holder = threading.Thread(target=stage.ask, args=(hold,))
    holder.start()
    try:
        trial.fires(120)
        trial.look()
        trial.do("pegel transactions hanging")
        trial.do("pegel transactions abort")
        trial.clears()
    finally:
        stop.set()
        holder.join()


@tries(
    "PegelRebalanceStorm",
    look={
        "topk(5, sum by (group) (increase(pegel_group_rebalances_by_group_total[10m])))": (
            r'group="restless"} [1-9]'
        ),
        "increase(pegel_group_heartbeat_expirations_total[10m])": r"} 0$",
    },
)
def test_members_join_and_leave_repeatedly(trial: Trial, stage: Scene, tmp_path: Path) -> None:
    async def join_and_leave(client: pegel.AsyncClient) -> None:
        async with client.consumer(TOPIC, group="restless") as consumer:
            await consumer.next_batch(timeout=5)

    with slower(stage, tmp_path, speed=10) as seen:
        trial.on(seen)
        with again_and_again(lambda: stage.ask(join_and_leave)):
            trial.fires(120)
            trial.names(1)
            trial.look()
        trial.run("pegel groups delete restless")
        trial.clears()


@tries(
    "PegelFileDescriptors",
    look={
        "pegel_connections": r'listener="client"} [1-9]\d{2}',
        "topk(5, sum by (client, user, host) (pegel_client_connections))": r'"leaky".*} 310',
        "ls /proc/PID/fd | wc -l": r"^[1-9]\d{2}$",
        "ss -Htn sport = :9092": r"^ESTAB",
    },
    do={
        "prlimit --pid PID --nofile": r"^NOFILE .* 400 +\d+",
        "prlimit --pid PID --nofile=LIMIT:": "^$",
    },
)
def test_connections_are_not_closed(trial: Trial, stage: Scene) -> None:
    trial.on(stage)
    victim = stage.another()
    trial.names(victim)
    pid = stage.cluster.nodes[victim].pid
    host, _, port = stage.cluster.nodes[victim].client.rpartition(":")
    trial.names(victim, LIMIT=2000)
    soft, hard = resource.prlimit(pid, resource.RLIMIT_NOFILE)
    resource.prlimit(pid, resource.RLIMIT_NOFILE, (400, hard))
    sockets = [socket.create_connection((host, int(port))) for _ in range(310)]
    api_versions = struct.pack(">hhih", ApiKey.API_VERSIONS, 0, 1, 5) + b"leaky"
    try:
        for one in sockets:
            one.sendall(struct.pack(">i", len(api_versions)) + api_versions)
        trial.fires()
        trial.look()
        for item in trial.declared.do:
            trial.do(item)
        trial.clears()
    finally:
        for one in sockets:
            one.close()
        resource.prlimit(pid, resource.RLIMIT_NOFILE, (soft, hard))


@tries(
    "PegelDroppedSeries",
    look={"pegel_replica_partitions": r"} 2[0-9]{3}"},
    do={"pegel topics delete TOPIC": "^deleted topic many-2"},
)
def test_a_broker_hosts_very_many_replicas(trial: Trial, tmp_path: Path) -> None:
    with (
        LocalCluster(brokers=1, settings=SETTINGS) as cluster,
        watched(tmp_path, cluster) as stack,
    ):
        trial.on(Scene(cluster, stack))
        trial.names(1, TOPIC="many-2")
        for number in range(3):
            trial.run(f"pegel topics create many-{number} --partitions 700 --timeout 60")
        trial.fires()
        trial.look()
        trial.do("pegel topics delete")
        trial.clears()


@tries(
    "PegelGroupLostRecords",
    look={DESCRIBE: "lost up to 90 records of brief-0", EXPLAIN: "no members"},
    do={
        "pegel topics alter TOPIC --set retention.ms=-1": "^altered",
        "pegel groups delete GROUP": "deleted",
    },
)
def test_retention_deletes_unread_records(trial: Trial, tmp_path: Path) -> None:
    settings = SETTINGS | {"log.retention.check.interval.ms": "1000"}
    with LocalCluster(brokers=1, settings=settings) as cluster, watched(tmp_path, cluster) as stack:
        trial.on(Scene(cluster, stack))
        trial.names(1, TOPIC="brief", GROUP=GROUP)
        with pegel.Client(cluster.bootstrap) as client:
            client.create_topic("brief", partitions=1)
            client.send_many("brief", [b"x"] * 100)
            client.admin.alter_group_offsets(GROUP, {("brief", 0): 10})
            client.admin.alter_config("topic", "brief", {"retention.ms": 2000})
        trial.fires()
        trial.look()
        trial.sees("pegel cluster health", "lost up to 90")
        trial.do("pegel topics")
        trial.do("pegel groups")
        trial.clears()


@tries(
    "PegelGroupNearRetention",
    look={DESCRIBE: r"brief +0 .* 90", EXPLAIN: "no members"},
    do={"pegel topics alter TOPIC --set retention.ms=-1": "^altered"},
)
def test_retention_will_delete_unread_records(trial: Trial, tmp_path: Path) -> None:
    """Neither a group that keeps up nor one that is behind on a compacted topic is in danger."""
    with (
        LocalCluster(brokers=1, settings=SETTINGS) as cluster,
        watched(tmp_path, cluster) as stack,
        pegel.Client(cluster.bootstrap) as client,
    ):
        trial.on(Scene(cluster, stack))
        trial.names(1, TOPIC="brief", GROUP=GROUP)
        for topic, policy in ("brief", "delete"), ("compacted", "compact"):
            config = {"retention.ms": 70_000, "cleanup.policy": policy}
            client.create_topic(topic, partitions=1, config=config)
            client.send_many(topic, [b"x"] * 100, keys=[b"key"] * 100)
            client.admin.alter_group_offsets(GROUP, {(topic, 0): 10})
        client.admin.alter_group_offsets("keeps-up", {("brief", 0): 100})
        trial.fires(120)
        (only,) = stack.query('ALERTS{alertname="PegelGroupNearRetention"}')
        assert {GROUP, "brief"} <= set(only["metric"].values())
        assert not stack.query("pegel_group_lost_records")
        trial.look()
        trial.do("pegel topics")
        trial.clears()


@tries(
    "PegelClientsLockedOut",
    look={
        "journalctl -u pegel -p warning": "refusing 127.0.0.1",
        "panel Most refused clients of Cluster overview": 'TLS handshake.*host="127.0.0.1"',
    },
)
def test_a_client_trusts_another_authority(trial: Trial, tmp_path: Path) -> None:
    def connect() -> None:
        address = parse_address(cluster.nodes[1].client)
        with socket.create_connection(address) as plain, contextlib.suppress(ssl.SSLError):
            ssl.SSLContext(ssl.PROTOCOL_TLS_CLIENT).wrap_socket(plain, server_hostname="localhost")
        time.sleep(0.3)

    with LocalCluster(brokers=1, tls=True) as cluster, watched(tmp_path, cluster) as stack:
        trial.on(Scene(cluster, stack))
        trial.names(1)
        with again_and_again(connect):
            trial.fires()
            trial.look()
        trial.clears()
