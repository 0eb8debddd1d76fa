"""Apache Spark streams through broker failures, and reads ranges of offsets in batches.

Spark computes its ranges from offsets, so the batches cover the logs in which offsets have no
record: those with transactions, compacted ones, and trimmed ones.
"""

from __future__ import annotations

import os
import subprocess
import sys
import time
from collections.abc import Iterator
from contextlib import contextmanager
from pathlib import Path
from typing import Any

from dev.campaigns.programs.engines.stage import SMALL_JVM, Stage, numbers, require, three_brokers
from dev.campaigns.runner import TIMEOUT, say, until
from pegel.runtime.networks.free_ports import HOST
from pegel.testing import ClusterError
from pegel_bench.systems import kafka

VERSION = "4.3.0"
TITLE = f"Spark {VERSION}"
_CONNECTOR = "spark-sql-kafka-0-10_2.13"
# PySpark has the connector's other dependencies.
_JARS = (_CONNECTOR, "spark-token-provider-kafka", "kafka-clients", "commons-pool2")
_COMMITTED = {"kafka.isolation.level": "read_committed"}
_COMPACT_EAGERLY = {
    "cleanup.policy": "compact",
    "segment.ms": "1000",
    "min.cleanable.dirty.ratio": "0",
    "delete.retention.ms": "1",
}
_LOGGING = """rootLogger.level=warn
rootLogger.appenderRef.file.ref=file
appender.file.type=File
appender.file.name=file
appender.file.fileName={}
appender.file.layout.type=PatternLayout
appender.file.layout.pattern=%d %p %c{{1}}: %m%n
"""


def install() -> str:
    """Make PySpark importable, and return the connector's class path. Raises ClusterError."""
    require("java", "mvn")
    packages = kafka.jar_folder(f"pyspark-{VERSION}")
    if not (packages / ".complete").exists():
        pip = [sys.executable, "-m", "pip", "install", "-q", "--upgrade", "--target", str(packages)]
        done = subprocess.run(
            [*pip, f"pyspark=={VERSION}"], capture_output=True, text=True, check=False
        )
        if done.returncode:
            last_line = done.stderr.strip().rpartition("\n")[2]
            raise ClusterError(f"pip could not install PySpark: {last_line}")
        (packages / ".complete").touch()
    sys.path.append(str(packages))
    jars = kafka.classpath(f"spark-{VERSION}", {f"org.apache.spark:{_CONNECTOR}": VERSION})
    found = sorted(Path(jars).parent.glob("*.jar"))
    return os.pathsep.join(str(jar) for jar in found if jar.name.startswith(_JARS))


class Spark:
    """Queries for the values of a topic. ``options`` are those of Spark's Kafka source."""

    def __init__(self, session: Any, bootstrap: str, folder: Path) -> None:
        self._session, self._bootstrap, self._folder = session, bootstrap, folder

    def _kafka(self, reader_or_writer: Any) -> Any:
        return reader_or_writer.format("kafka").option("kafka.bootstrap.servers", self._bootstrap)

    def _values(self, reader: Any, topic: str, **options: object) -> Any:
        loaded = self._kafka(reader).options(subscribe=topic, **options).load()
        return loaded.selectExpr("CAST(value AS STRING)")

    def _stream(self, topic: str, state: str, **options: object) -> Any:
        values = self._values(
            self._session.readStream, topic, startingOffsets="earliest", **options
        )
        return values.writeStream.option("checkpointLocation", str(self._folder / state))

    def batch(self, topic: str, **options: object) -> list[str]:
        return [row.value for row in self._values(self._session.read, topic, **options).collect()]

    def to_topic(self, topic: str, target: str) -> Any:
        return self._kafka(self._stream(topic, f"{target}.state")).option("topic", target)

    def to_files(self, topic: str, **options: object) -> Any:
        stream = self._stream(topic, f"{topic}.state", **options)
        return stream.format("text").option("path", str(self._folder / topic))

    def catch_up(self, topic: str, **options: object) -> list[str]:
        """Stream to files from the last checkpoint to the topic's end, and return all values."""
        query = self.to_files(topic, **options).trigger(availableNow=True).start()
        if not query.awaitTermination(TIMEOUT):
            raise ClusterError(f"Spark has not reached the end of {topic}")
        return [row.value for row in self._session.read.text(str(self._folder / topic)).collect()]


@contextmanager
def _started(jars: str, bootstrap: str, folder: Path) -> Iterator[Spark]:
    from pyspark.errors import PySparkException
    from pyspark.sql import SparkSession

    logging = folder / "log4j2.properties"
    logging.write_text(_LOGGING.format(folder / "spark.log"))
    java_options = [*SMALL_JVM, f"-Dlog4j2.configurationFile={logging}"]
    os.environ["SPARK_LOCAL_IP"] = HOST
    settings = {
        "spark.driver.memory": "600m",
        "spark.driver.extraClassPath": jars,
        "spark.driver.extraJavaOptions": " ".join(java_options),
        "spark.sql.warehouse.dir": str(folder),
        "spark.ui.enabled": "false",
        "spark.ui.showConsoleProgress": "false",
    }
    session = SparkSession.builder.master("local[2]").config(map=settings).getOrCreate()
    try:
        yield Spark(session, bootstrap, folder)
    except PySparkException as error:
        raise ClusterError(f"a query has failed: {error!s:.3000}") from error
    finally:
        session.stop()


def _check_streams(stage: Stage, spark: Spark) -> None:
    source, target = stage.create("spark-in"), stage.create("spark-out")
    feeder, reader = stage.feeder(source), stage.reader(target)
    to_files, to_topic = (
        stream.trigger(processingTime="2 seconds").start()
        for stream in (spark.to_files(source), spark.to_topic(source, target))
    )
    until(reader.values, "Spark has written its first output")
    say("streaming to files and to a topic")
    stage.grow(feeder)
    stage.kill_leader(source)
    stage.restart_in_turn()
    stage.kill_all()
    stage.compare("both queries still run", [to_files.isActive, to_topic.isActive], [True, True])
    to_files.stop()
    stopped_at = feeder.count
    until(lambda: feeder.count > stopped_at, "there is input after the checkpoint")
    wanted = feeder.finish()
    stage.compare(f"{len(wanted):,} records in files, resumed", spark.catch_up(source), wanted)
    until(
        lambda: len(reader.values()) >= len(wanted) or not to_topic.isActive,
        "Spark has written its last output",
    )
    stage.compare("the same in a topic", reader.values(wait=3.0), wanted)
    to_topic.stop()
    stage.compare("the same in a batch", spark.batch(source), wanted)


def _write_transactions(stage: Stage, topic: str, transactions: range) -> None:
    """Each transaction has the same 100 keys. Those with odd numbers are aborted."""
    producer = stage.producer({"transactional.id": topic})
    producer.init_transactions(TIMEOUT)
    for number in transactions:
        producer.begin_transaction()
        for key in range(100):
            producer.produce(topic, str(100 * number + key), str(key))
        producer.flush(TIMEOUT)
        (producer.abort_transaction if number % 2 else producer.commit_transaction)(TIMEOUT)


def _check_transactions(stage: Stage, spark: Spark) -> None:
    topic, compacted = stage.create("aborted", 2), stage.create("compacted", 2, _COMPACT_EAGERLY)
    _write_transactions(stage, topic, range(6))
    _write_transactions(stage, compacted, range(5))
    committed = [value for value in numbers(600) if int(value) // 100 % 2 == 0]
    in_ranges = {"minPartitions": 10, **_COMMITTED}
    stage.compare("committed records in ten ranges", spark.batch(topic, **in_ranges), committed)
    stage.compare("uncommitted records", spark.batch(topic), numbers(600))
    streamed = spark.catch_up(topic, maxOffsetsPerTrigger=170, **_COMMITTED)
    stage.compare("committed records, streamed", streamed, committed)
    _write_transactions(stage, compacted, range(5, 6))  # This closes the segment.
    until(lambda: len(spark.batch(compacted, **_COMMITTED)) <= 100, "it is compacted", pause=3.0)
    found = spark.batch(compacted, **in_ranges)
    stage.compare("compacted records in ten ranges", found, numbers(400, 500))


def _check_timestamps_and_trims(stage: Stage, spark: Spark) -> None:
    from pyspark.errors import StreamingQueryException

    topic, began_ms = stage.create("timed", 2), time.time_ns() // 1_000_000 - 3_600_000

    def write(values: range) -> None:
        producer = stage.producer({"compression.type": "zstd", "linger.ms": 200})
        for n in values:
            producer.produce(topic, str(n), partition=n % 2, timestamp=began_ms + 10 * n)
        producer.flush(TIMEOUT)

    write(range(1_000))
    found = spark.batch(topic, startingTimestamp=began_ms + 2_005, endingTimestamp=began_ms + 7_005)
    stage.compare("between two timestamps", found, numbers(201, 701))
    stage.compare("a stream before a trim", spark.catch_up(topic), numbers(1_000))
    write(range(1_000, 2_000))
    stage.admin.delete_records({(topic, 0): 700, (topic, 1): 700})
    kept = numbers(1_400, 2_000)
    stage.compare("from a trimmed timestamp", spark.batch(topic, startingTimestamp=began_ms), kept)
    failure = ""
    try:
        spark.catch_up(topic)
    except StreamingQueryException as error:
        failure = str(error)
    stage.compare("failOnDataLoss stops the stream", ["failOnDataLoss" in failure], [True])
    found = spark.catch_up(topic, failOnDataLoss=False)
    stage.compare("without failOnDataLoss, it goes on", found, numbers(1_000) + kept)


def campaign(jars: str, folder: Path) -> list[str]:
    with three_brokers() as stage, _started(jars, stage.cluster.bootstrap, folder) as spark:
        _check_streams(stage, spark)
        _check_transactions(stage, spark)
        _check_timestamps_and_trims(stage, spark)
        return stage.findings
