"""Watch one node with a memory limit after a week of a Flink job. Needs root on Linux.

The job has four subtasks, 24 partitions and a checkpoint every 10 s, and takes a new transactional
id for each, as connector 5.0 does by default. It goes on with day-old timestamps. Another topic has
a hanging transaction, which health, the live page and every scrape have to show, and nothing else.
At the end, the node gets the requests with which a sink with pooled ids starts, and the largest
lists of producer ids that it accepts.
"""

from __future__ import annotations

import argparse
import asyncio
import json
import os
import re
import subprocess
import sys
import threading
import time
import uuid
from collections import Counter, defaultdict
from collections.abc import Callable, Iterator, Sequence
from contextlib import ExitStack
from functools import partial
from itertools import count as count_from
from pathlib import Path

from confluent_kafka import Producer

import pegel
from dev.campaigns.runner import PEGEL, TIMEOUT, conduct, http_request, in_background, say
from dev.campaigns.small_site.host import memory_cap, peak_memory
from dev.support.command import count
from pegel.protocol.codec import decode_response, encode_request, max_request_elements
from pegel.protocol.errors import ErrorCode
from pegel.protocol.messages.describe_producers import (
    DescribeProducersRequest,
    DescribeProducersResponse,
    TopicRequest,
)
from pegel.protocol.messages.list_transactions import (
    ListTransactionsRequest,
    ListTransactionsResponse,
)
from pegel.protocol.partitioning import partition_for
from pegel.protocol.record_batch import encode_batch
from pegel.protocol.schema import Message
from pegel.testing import ClusterError, LocalCluster
from pegel.testing.cluster import spawn
from pegel_broker.coordinator.lost_ends.receipts import Receipt, receipt_key
from pegel_broker.coordinator.runtime.effects import Record
from pegel_broker.coordinator.runtime.kinds import TRANSACTIONS
from pegel_broker.coordinator.transaction.metadata import TransactionMetadata
from pegel_broker.coordinator.transaction.receipt_table import LASTING_MAX, ReceiptTable
from pegel_broker.coordinator.transaction.records import write_record
from pegel_broker.coordinator.transaction.states import State
from pegel_broker.log.producers.producer import Producer as KnownProducer
from pegel_broker.log.producers.snapshot import EMPTY_SNAPSHOT

MB = 1_000_000
OUTPUT, BLOCKED = "results", "payments"
SUBTASKS, PARTITIONS, CHECKPOINT_SECONDS = 4, 24, 10
TRANSACTION_TIMEOUT_MS, DAY_MS = 900_000, 86_400_000
IDS_PER_DAY = SUBTASKS * DAY_MS // 1000 // CHECKPOINT_SECONDS
# The brokers keep transactional ids for a week, and a partition's producer ids for a day.
PAST_IDS = 7 * IDS_PER_DAY
_FIRST_PAST_PRODUCER_ID = 10**12
_RECORDS_PER_BATCH = 100
_RETENTION_INTERVAL_MS = 300_000  # the default
_HANGING = f"{BLOCKED}: 1 hanging transaction"
# Seconds between two looks, and after which a look counts as a failure.
_HEALTH_INTERVAL, _SCRAPE_INTERVAL, _PAGE_INTERVAL, _LOOK_SECONDS_MAX = 10.0, 5.0, 0.4, 20.0


class CappedNode(LocalCluster):
    """A cluster of one node, which has the memory limit from its first restart on."""

    def __init__(self, data_dir: Path, capped: list[str], minutes: int) -> None:
        # Expiring producers rewrites their state. A short run has to include that too.
        interval_ms = min(_RETENTION_INTERVAL_MS, minutes * 30_000)
        super().__init__(1, data_dir, {"log.retention.check.interval.ms": str(interval_ms)})
        self._capped = capped

    def _spawn_node(self, node_id: int, arguments: list[str]) -> subprocess.Popen[str]:
        return spawn([*self._capped, *PEGEL, *arguments])


def _now_ms() -> int:
    return time.time_ns() // 1_000_000


def _begin(bootstrap: str, name: str, topic: str, partitions: int) -> Producer:
    """Begin a transaction with a day-old record in each partition."""
    settings = {"transactional.id": name, "transaction.timeout.ms": TRANSACTION_TIMEOUT_MS}
    producer = Producer({"bootstrap.servers": bootstrap, "log_level": 0, **settings})
    producer.init_transactions(TIMEOUT)
    producer.list_topics(topic, TIMEOUT)
    producer.begin_transaction()
    for partition in range(partitions):
        producer.produce(topic, b"result", partition=partition, timestamp=_now_ms() - DAY_MS)
    if producer.flush(TIMEOUT):
        raise ClusterError(f"{name} cannot write")
    return producer


# -- the past week


def _write_past(logs: Path, topic_id: uuid.UUID) -> None:
    """Replace the state of a killed node. The coordinators forget every earlier transaction."""
    now_ms = _now_ms()

    def time_of(number: int) -> int:
        return now_ms - (PAST_IDS - number) * DAY_MS // IDS_PER_DAY

    # A marker of transaction version 2 raises the epoch, so no batch of the producer is kept.
    last_day = {
        _FIRST_PAST_PRODUCER_ID + number: KnownProducer(1, [], time_of(number), 0)
        for number in range(PAST_IDS - IDS_PER_DAY, PAST_IDS)
    }
    snapshot = EMPTY_SNAPSHOT.updated(last_day).encode()
    for partition in range(PARTITIONS):
        (logs / f"{OUTPUT}-{partition}" / f"{0:020d}.snapshot").write_bytes(snapshot)
    folders = list(logs.glob(f"{TRANSACTIONS.topic}-*"))
    shards: dict[int, list[tuple[str, int]]] = defaultdict(list)
    for number in range(PAST_IDS):
        name = f"{OUTPUT}-{number % SUBTASKS}-{number // SUBTASKS}"
        shards[partition_for(name, len(folders))].append((name, number))
    for partition, past in shards.items():
        folder = logs / f"{TRANSACTIONS.topic}-{partition}"
        for path in folder.glob("0*"):
            path.unlink()
        records = list(_coordinator_records(past, topic_id, time_of))
        (folder / f"{0:020d}.log").write_bytes(b"".join(_batches(records, now_ms)))


def _coordinator_records(
    past: Sequence[tuple[str, int]], topic_id: uuid.UUID, time_of: Callable[[int], int]
) -> Iterator[Record]:
    """Yield what compaction leaves: each id's last state, and the newest receipts."""
    for name, number in past:
        producer_id, at_ms = _FIRST_PAST_PRODUCER_ID + number, time_of(number)
        known = TransactionMetadata(producer_id, 1, State.COMPLETE_COMMIT, TRANSACTION_TIMEOUT_MS)
        yield write_record(name, known._replace(started_ms=at_ms, updated_ms=at_ms, version=2), 2)
    receipts = ReceiptTable()
    for name, number in past[-(LASTING_MAX // PARTITIONS + 1) :]:
        producer_id, receipt = _FIRST_PAST_PRODUCER_ID + number, Receipt(0, number, [(0, 0)])
        keys = (receipt_key(producer_id, topic_id, partition) for partition in range(PARTITIONS))
        receipts.add(name, dict.fromkeys(keys, receipt.encode()))
        yield from receipts.next_write(name, time_of(number))


def _batches(records: Sequence[Record], now_ms: int) -> Iterator[bytearray]:
    for offset in range(0, len(records), _RECORDS_PER_BATCH):
        some = records[offset : offset + _RECORDS_PER_BATCH]
        keys, values = [one.key for one in some], [one.value for one in some]
        yield encode_batch(values, keys=keys, timestamps=now_ms, base_offset=offset, leader_epoch=0)


# -- the present


def _run_job(bootstrap: str, stopped: threading.Event) -> None:
    """As in Flink, each subtask begins its next transaction before it commits the last one."""
    previous: list[Producer] = []
    for checkpoint in count_from(PAST_IDS // SUBTASKS):
        due = time.monotonic() + CHECKPOINT_SECONDS
        names = [f"{OUTPUT}-{subtask}-{checkpoint}" for subtask in range(SUBTASKS)]
        current = [_begin(bootstrap, name, OUTPUT, PARTITIONS) for name in names]
        for producer in previous:
            producer.commit_transaction(TIMEOUT)
        previous = current
        if stopped.wait(due - time.monotonic()):
            return


class Watchers:
    """Each way to look returns what is wrong with its result, or an empty string.

    ``hanging_since`` has a time before, and one after, the write of the hanging transaction.
    """

    def __init__(self, cluster: LocalCluster, hanging_since: tuple[float, float]) -> None:
        self.looks: Counter[str] = Counter()
        self.longest: dict[str, float] = defaultdict(float)
        self.findings: set[str] = set()
        self.has_page_shown_it = False
        self._bootstrap, self._url = cluster.bootstrap, f"http://{cluster.nodes[1].http}"
        self._hanging_since = hanging_since
        self._last_update = -1

    def repeat(self, look: Callable[[], str], interval: float, stopped: threading.Event) -> None:
        name = look.__name__
        while not stopped.is_set():
            began = time.monotonic()
            if finding := look():
                self.findings.add(f"{name}: {finding}")
            seconds = time.monotonic() - began
            if seconds > _LOOK_SECONDS_MAX:
                self.findings.add(f"{name}: took more than {_LOOK_SECONDS_MAX:g} s")
            self.looks[name] += 1
            self.longest[name] = max(self.longest[name], seconds)
            stopped.wait(interval - seconds)

    def health(self) -> str:
        command = [*PEGEL, "cluster", "health", "--bootstrap", self._bootstrap]
        done = subprocess.run(command, capture_output=True, text=True, timeout=TIMEOUT, check=False)
        said = done.stdout + done.stderr
        is_right = done.returncode == 1 and _HANGING in said and OUTPUT not in said
        return "" if is_right else f"exit code {done.returncode}: {said}"

    def scrape(self) -> str:
        before = time.time()
        page = http_request(f"{self._url}/metrics").decode()
        (age,) = map(float, re.findall(r"^pegel_oldest_transaction_seconds (\S+)", page, re.M))
        earliest, latest = self._hanging_since
        is_right = before - latest - 1 <= age <= time.time() - earliest + 1
        return "" if is_right else "the age is not that of the hanging transaction"

    def page(self) -> str:
        text = http_request(f"{self._url}/page/api/updates?after={self._last_update}").decode()
        self._last_update = json.loads(text)["last"]
        self.has_page_shown_it |= _HANGING in text
        return "it blames the job" if re.search(rf"{OUTPUT}: \d+ hanging", text) else ""


async def _ask_at_once(address: str, request: Message, clients: int) -> list[memoryview]:
    """Send a request in version 0 on several connections, and return the responses."""
    host, _, port = address.rpartition(":")
    frame = b"".join(encode_request(request, 0, 1, "flink"))

    async def ask() -> memoryview:
        reader, writer = await asyncio.open_connection(host, int(port))
        try:
            writer.write(frame)
            return memoryview(await reader.readexactly(int.from_bytes(await reader.readexactly(4))))
        except (OSError, asyncio.IncompleteReadError) as error:
            raise ClusterError(f"no response to {type(request).__name__}: {error}") from None
        finally:
            writer.close()

    async with asyncio.timeout(TIMEOUT):
        return await asyncio.gather(*(ask() for _ in range(clients)))


def _start_pooled_sink(address: str) -> Iterator[str]:
    """Each subtask lists the open transactions of its topic's producers. Yields findings."""
    began = time.monotonic()
    topic = TopicRequest(name=OUTPUT, partition_indexes=list(range(PARTITIONS)))
    frames = asyncio.run(_ask_at_once(address, DescribeProducersRequest(topics=[topic]), SUBTASKS))
    say(f"{SUBTASKS} lists of producers, {len(frames[0]) // MB} MB each, took {_since(began)}")
    (described,) = decode_response(DescribeProducersResponse, 0, frames[0]).topics
    ids = sorted({one.producer_id for p in described.partitions for one in p.active_producers})
    if len(ids) < 0.9 * IDS_PER_DAY:
        yield f"the topic knows only {len(ids):,} producer ids"
    most = 16 * (max_request_elements(ListTransactionsRequest.api_key) - 1)
    for total, expected in (
        (len(ids), (ErrorCode.NONE, SUBTASKS)),
        (most, (ErrorCode.NONE, SUBTASKS)),
        (most + 1, (ErrorCode.INVALID_REQUEST, 0)),
    ):
        began = time.monotonic()
        padded = [*ids, *range(2**62, 2**62 + total - len(ids))]
        request = ListTransactionsRequest(state_filters=["Ongoing"], producer_id_filters=padded)
        for frame in asyncio.run(_ask_at_once(address, request, 4 * SUBTASKS)):
            listed = decode_response(ListTransactionsResponse, 0, frame)
            if (found := (listed.error_code, len(listed.transaction_states))) != expected:
                yield f"{total:,} producer ids: the error and the count are {found}"
        say(f"{4 * SUBTASKS} requests with {total:,} producer ids took {_since(began)}")


def _since(began: float) -> str:
    return f"{time.monotonic() - began:.1f} s"


def campaign(folder: Path, *, memory_bytes: int, minutes: int) -> list[str]:
    with memory_cap(memory_bytes) as capped, CappedNode(folder, capped, minutes) as cluster:
        node, bootstrap = cluster.nodes[1], cluster.bootstrap
        with pegel.Client(bootstrap) as client:
            client.create_topic(OUTPUT, partitions=PARTITIONS)
            client.create_topic(BLOCKED, partitions=1)
            topic_id = client.admin.describe_topic(OUTPUT).topic_id
        before = time.time()
        _begin(bootstrap, "billing", BLOCKED, 1)
        watchers = Watchers(cluster, (before, time.time()))
        cluster.kill(1)
        say(f"writing {PAST_IDS:,} transactional ids, and {IDS_PER_DAY:,} producers a partition")
        _write_past(node.data_dir / "log", topic_id)
        cluster.restart(1)
        with pegel.Client(bootstrap) as client:
            oldest_kept = _FIRST_PAST_PRODUCER_ID + IDS_PER_DAY
            if not client.admin.list_transactions(producer_ids=[oldest_kept], timeout=TIMEOUT):
                raise ClusterError("the node has not loaded the past transactional ids")
        say(f"the node has started, with {peak_memory(node.pid) // MB} MB")
        with ExitStack() as job:
            checks = [job.enter_context(in_background(partial(_run_job, bootstrap)))]
            with ExitStack() as looking:
                for look, interval in (
                    (watchers.health, _HEALTH_INTERVAL),
                    (watchers.scrape, _SCRAPE_INTERVAL),
                    (watchers.page, _PAGE_INTERVAL),
                ):
                    repeat = partial(watchers.repeat, look, interval)
                    checks.append(looking.enter_context(in_background(repeat)))
                for minute in range(1, minutes + 1):
                    time.sleep(60)
                    for check in checks:
                        check()
                    say(f"minute {minute}: at most {peak_memory(node.pid) // MB} MB")
        for name, looks in sorted(watchers.looks.items()):
            say(f"{name}: {looks:,} looks, the longest took {watchers.longest[name]:.2f} s")
        findings = {*watchers.findings, *_start_pooled_sink(node.client)}
        say(f"the node has had at most {peak_memory(node.pid) // MB} MB")
        if not watchers.has_page_shown_it:
            findings.add("the live page has never shown the hanging transaction")
        findings.update(line for line in cluster.log_of(1).splitlines() if " ERROR " in line)
        return sorted(findings)


if __name__ == "__main__":
    parser = argparse.ArgumentParser(prog="make tool NAME=flink-week", description=__doc__)
    parser.add_argument("--memory", type=count, default=256, help="memory limit, in MB")
    parser.add_argument("--minutes", type=count, default=10, help="how long to watch")
    chosen = parser.parse_args()
    if sys.platform != "linux" or os.geteuid():
        parser.error("run this as root on Linux: it creates a cgroup")
    sys.exit(conduct(partial(campaign, memory_bytes=chosen.memory * MB, minutes=chosen.minutes)))
