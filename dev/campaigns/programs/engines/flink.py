"""Apache Flink counts records exactly once, from topic to topic.

The job gets new input partitions, is killed between a checkpoint and its commit, and is restored.
It then stops with a savepoint, and goes on with more subtasks and pooled transactional ids.
"""

from __future__ import annotations

import asyncio
import re
import subprocess
import time
from contextlib import ExitStack
from pathlib import Path

from dev.campaigns.programs.engines.stage import (
    INPUT_AGE_MS,
    KEYS,
    PARTITIONS,
    SMALL_JVM,
    Stage,
    require,
    three_brokers,
)
from dev.campaigns.runner import Program, say, until
from dev.support.node import RawClient, produce
from pegel.protocol.record_batch import encode_batch
from pegel.testing import ClusterError
from pegel_bench.systems import kafka

VERSION, CONNECTOR = "2.2.1", "5.0.0-2.2"
TITLE = f"Flink {VERSION}"
INPUT, OUTPUT = "flink-in", "flink-out"
# A sink with pooled ids names every producer id of its topic in one request. Flink's default naming
# leaves this many within hours.
PAST_PRODUCERS = 10_100
_ARTIFACTS = {
    "org.apache.flink:flink-clients": VERSION,
    "org.apache.flink:flink-streaming-java": VERSION,
    "org.apache.flink:flink-connector-base": VERSION,
    "org.apache.flink:flink-connector-kafka": CONNECTOR,
    "org.slf4j:slf4j-simple": "1.7.36",
}
_SOURCE = Path(__file__).with_name("FlinkJob.java")
_FIRST_UNUSED_PRODUCER_ID = 10**12


def install() -> str:
    """Return Flink's class path. Raises ClusterError."""
    require("java", "javac", "mvn")
    return kafka.classpath(f"flink-{VERSION}-{CONNECTOR}", _ARTIFACTS)


def _compile(jars: str, folder: Path) -> list[str]:
    """Return the start of the command that runs the job."""
    classes = folder / "classes"
    javac = ["javac", "-proc:none", "-nowarn", "-cp", jars, "-d", str(classes), str(_SOURCE)]
    subprocess.run(javac, check=True)
    opens = [f"--add-opens=java.base/java.{name}=ALL-UNNAMED" for name in ("util", "lang")]
    return ["java", "-Xmx512m", *SMALL_JVM, *opens, "-cp", f"{classes}:{jars}"]


class Job(Program):
    """One run of ``FlinkJob``, with its log and its checkpoints in a new ``folder``."""

    def __init__(self, java: list[str], folder: Path, **properties: object) -> None:
        folder.mkdir()
        self.folder = folder
        properties |= {"folder": folder, "input": INPUT, "output": OUTPUT, "keys": KEYS}
        command = [*java, *(f"-D{name}={value}" for name, value in properties.items()), "FlinkJob"]
        super().__init__(command, folder / "flink.log", stdin=subprocess.PIPE, bufsize=0)

    def ask(self, command: str, answer: str) -> str:
        """Send a command, and return what the job prints after the word ``answer``."""
        assert self.process.stdin is not None
        self.process.stdin.write(f"{command}\n".encode())
        pattern = re.compile(rf"{answer} (\S+)\n")
        until(lambda: self.check_running() or pattern.search(self.output()), f"Flink is {answer}")
        return str(pattern.findall(self.output())[0])

    def kill_before_commit(self) -> str:
        """Kill the job once it has a checkpoint that it has not committed; return its address."""
        pattern = f"*/chk-{self.ask('freeze', 'FROZEN')}/_metadata"
        until(lambda: any(self.folder.glob(pattern)), "the checkpoint is complete")
        self.kill()
        return next(self.folder.glob(pattern)).parent.as_uri()


async def _add_past_producers(address: str) -> None:
    """Let many producers write a record without a value to the output's first partition."""
    host, _, port = address.rpartition(":")
    client = RawClient(*await asyncio.open_connection(host, int(port)))
    now_ms = time.time_ns() // 1_000_000
    for number in range(PAST_PRODUCERS):
        producer = {"producer_id": _FIRST_UNUSED_PRODUCER_ID + number, "producer_epoch": 0}
        batch = encode_batch([None], timestamps=now_ms, base_sequence=0, **producer)
        if code := (await produce(client, OUTPUT, batch, acks=1)).error_code:
            raise ClusterError(f"a past producer has got the error {code}")
    client.close()


def _check_open_transactions(stage: Stage) -> None:
    """The killed job's transactions are open, and their old timestamps must not show."""
    places = [(OUTPUT, number) for number in range(PARTITIONS)]
    since_ms = time.time() * 1000 - INPUT_AGE_MS / 2
    held = stage.admin.held_back(places).values()
    found = {(one.hangs, one.producer.last_written_ms > since_ms) for one in held}
    stage.compare("the open transactions are young, and do not hang", found, {(False, True)})


def campaign(jars: str, folder: Path) -> list[str]:
    java = _compile(jars, folder)
    with three_brokers() as stage, ExitStack() as jobs:
        feeder, reader = stage.feeder(stage.create(INPUT)), stage.reader(stage.create(OUTPUT))
        cluster = stage.cluster

        def start(name: str, restore: str, naming: str = "INCREMENTING", subtasks: int = 2) -> Job:
            settings = {"restore": restore, "naming": naming, "subtasks": subtasks}
            job = Job(java, folder / name, bootstrap=cluster.bootstrap, **settings)
            return jobs.enter_context(job)

        def catch_up(job: Job, after: str) -> None:
            count = max(feeder.count, 1)
            until(
                lambda: job.check_running() or len(reader.values()) >= count,
                f"Flink has caught up after {after}",
            )
            say(f"{len(reader.values()):,} records after {after}")

        job = start("first", "")
        catch_up(job, "the start")
        stage.grow(feeder)
        stage.kill_leader(OUTPUT)
        stage.restart_in_turn()
        catch_up(job, "new partitions and restarts")
        checkpoint = job.kill_before_commit()
        stage.kill_all()
        _check_open_transactions(stage)

        job = start("restored", checkpoint)
        catch_up(job, "the restored checkpoint")
        stage.compare("a transaction was resumed", ["to resume trans" in job.output()], [True])
        savepoint = job.ask("savepoint", "SAVED")
        job.kill()

        asyncio.run(_add_past_producers(cluster.nodes[cluster.leader_of(OUTPUT, 0)].client))
        job = start("pooled", savepoint, "POOLING", subtasks=3)
        catch_up(job, f"a start with pooled ids, beside {PAST_PRODUCERS:,} past producers")
        stage.kill_leader(INPUT)
        inputs = [int(value) for value in feeder.finish()]
        catch_up(job, "the last input")
        # Duplicates would come with one of the next checkpoints.
        found = [tuple(map(int, value.split(":"))) for value in reader.values(wait=6.0)]
        stage.compare(f"{len(inputs):,} records", [number for number, _ in found], inputs)
        stage.compare(
            "the counts of each key",
            [(number % KEYS, count) for number, count in found],
            [(number % KEYS, number // KEYS + 1) for number in inputs],
        )
        return stage.findings
