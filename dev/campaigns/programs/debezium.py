"""Debezium copies a table of PostgreSQL through Kafka Connect while brokers die.

The worker and the connector have the settings in docs/guides/kafka-connect.md. Each broker is
killed in turn while rows are written, and every change has to arrive before that broker comes back.
"""

from __future__ import annotations

import argparse
import json
import subprocess
import sys
from collections import Counter
from collections.abc import Iterable, Iterator
from contextlib import ExitStack, closing, contextmanager
from functools import partial
from pathlib import Path
from typing import Any

from confluent_kafka import OFFSET_BEGINNING, Consumer, TopicPartition

from dev.campaigns.programs import postgres
from dev.campaigns.runner import Program, bring_back, conduct, http_request, say, until
from dev.support import kafka_jars
from dev.support.losses import Values, grouped, losses
from dev.support.manual import PAGES
from pegel.runtime.networks.free_ports import HOST, Ports
from pegel.testing import ClusterError, LocalCluster
from pegel.text.parsing import properties_file
from pegel_bench.systems import kafka

VERSION = "3.7.1.Final"
TOPIC, PARTITIONS = "shop.public.orders", 3
ROWS = 2_000  # in the snapshot, and in each round
_GUIDE = PAGES / "guides" / "kafka-connect.md"
_LOGGING = """<Configuration><Appenders><Console name="out"><PatternLayout pattern="%d %p %m%n"/>
</Console></Appenders><Loggers><Root level="WARN"><AppenderRef ref="out"/></Root></Loggers>
</Configuration>"""

Change = tuple[str, int]  # Debezium's letter for the operation, and the id of the row


def _from_guide(language: str) -> str:
    """The guide's first block of code in this language."""
    return _GUIDE.read_text().split(f"```{language}\n")[1].partition("```")[0]


class Worker:
    """The REST interface of a Connect worker. Its methods raise OSError."""

    def __init__(self, port: int) -> None:
        self._url = f"http://{HOST}:{port}"

    def ask(self, path: str, document: object = None) -> Any:
        body = None if document is None else json.dumps(document).encode()
        return json.loads(http_request(self._url + path, body))

    def check_task(self) -> None:
        """Raises ClusterError if the connector's task has given up."""
        for task in self.ask("/connectors/shop/status")["tasks"]:
            if task["state"] == "FAILED":
                raise ClusterError(f"the connector's task failed: {task['trace']:.3000}")


@contextmanager
def _worker(folder: Path, port: int, own: dict[str, str]) -> Iterator[Worker]:
    kafka_jars.fetch()
    jars = kafka.classpath(
        f"debezium-{VERSION}", {"io.debezium:debezium-connector-postgres": VERSION}
    )
    (folder / "plugins").mkdir()
    (folder / "plugins" / "debezium").symlink_to(Path(jars).parent)
    settings = properties_file.parse(_from_guide("properties")) | own
    settings |= {
        "listeners": f"http://{HOST}:{port}",
        "plugin.path": str(folder / "plugins"),
        "plugin.discovery": "service_load",  # starts faster
    }
    (folder / "worker.properties").write_text(properties_file.write(settings))
    (folder / "log4j2.xml").write_text(_LOGGING)
    java = ["java", "-Xmx512m", "-XX:TieredStopAtLevel=1", "-XX:+UseSerialGC"]
    java += ["-Dlog4j2.configurationFile=log4j2.xml", "-cp", kafka_jars.CLASSPATH]
    command = [*java, "org.apache.kafka.connect.cli.ConnectDistributed", "worker.properties"]
    with Program(command, folder / "connect.log", cwd=folder):
        worker = Worker(port)
        until(lambda: worker.ask("/health"), "the worker is ready")
        yield worker


class Arrivals:
    """Reads the topic with librdkafka, and counts how often each committed change is in it."""

    def __init__(self, bootstrap: str, worker: Worker) -> None:
        self.counts: Counter[Change] = Counter()
        self._worker = worker
        settings = {"bootstrap.servers": bootstrap, "group.id": "check", "log_level": 0}
        self._consumer = Consumer(settings | {"enable.auto.commit": False})
        self._consumer.assign(
            [TopicPartition(TOPIC, number, OFFSET_BEGINNING) for number in range(PARTITIONS)]
        )

    def wait_for(self, changes: set[Change]) -> None:
        """Raises ClusterError if they do not arrive."""
        until(lambda: changes <= self._read().keys(), f"{len(changes):,} changes have arrived")

    def _read(self) -> Counter[Change]:
        self._worker.check_task()
        for record in self._consumer.consume(10_000, 0.1):
            key, value = record.key(), record.value()
            if not record.error() and key and value:  # a tombstone follows each deletion
                self.counts[json.loads(value)["op"], json.loads(key)["id"]] += 1
        return self.counts

    def close(self) -> None:
        self._consumer.close()


def _writes(ids: range) -> tuple[str, set[Change]]:
    """A statement that commits row by row for some seconds, and the changes that it makes."""
    statement = f"""do $$ begin for n in {ids[0]}..{ids[-1]} loop
        insert into orders values (n, 'new');
        update orders set state = 'paid' where id = n and n % 2 = 0;
        delete from orders where id = n and n % 10 = 0;
        commit;
        perform pg_sleep(0.002);
    end loop; end $$"""
    every = {"c": 1, "u": 2, "d": 10}
    return statement, {(letter, n) for letter, step in every.items() for n in ids if n % step == 0}


def _by_row(changes: Iterable[Change]) -> Values[int]:
    return grouped((row, letter.encode()) for letter, row in changes)


def campaign(folder: Path, *, exactly_once: bool) -> list[str]:
    with ExitStack() as stack:
        database_port, worker_port = stack.enter_context(Ports()).find(2)
        database = stack.enter_context(postgres.server(folder, database_port))
        database.ask("create table orders (id integer primary key, state text)")
        database.ask(f"insert into orders select generate_series(1, {ROWS}), 'old'")
        declared = {"create.topics": f"{TOPIC}:{PARTITIONS}:3"}
        cluster = stack.enter_context(LocalCluster(brokers=3, settings=declared))
        say("starting Kafka Connect; the first time, Maven fetches it and Debezium")
        own = {
            "bootstrap.servers": cluster.bootstrap,
            "exactly.once.source.support": "enabled" if exactly_once else "disabled",
        }
        worker = stack.enter_context(_worker(folder, worker_port, own))
        connector = json.loads(_from_guide("json"))
        connector["config"] |= {"database.hostname": HOST, "database.port": str(database_port)}
        worker.ask("/connectors", connector)
        arrivals = stack.enter_context(closing(Arrivals(cluster.bootstrap, worker)))
        expected = {("r", n) for n in range(1, ROWS + 1)}
        arrivals.wait_for(expected)
        say(f"the snapshot of {ROWS:,} rows has arrived")
        for node_id in cluster.nodes:
            ids = range(node_id * ROWS + 1, (node_id + 1) * ROWS + 1)
            statement, changes = _writes(ids)
            expected |= changes
            with subprocess.Popen(database.command(statement)):
                arrivals.wait_for({("c", ids[0])})
                cluster.kill(node_id)
                missing = len(changes - arrivals.counts.keys())
                say(f"killed broker {node_id}, with {missing:,} changes yet to arrive")
            arrivals.wait_for(expected)
            bring_back(cluster, node_id)
        versions = f"Connect {worker.ask('/')['version']}, PostgreSQL {database.version()}"
    repeated = arrivals.counts.total() - len(arrivals.counts)
    say(
        f"Debezium {VERSION}, {versions}: {len(arrivals.counts):,} changes arrived, {repeated:,} "
        "of them again, while 3 brokers were killed in turn"
    )
    in_order = sorted(expected, key=lambda change: "rcud".index(change[0]))
    arrived = arrivals.counts.elements() if exactly_once else arrivals.counts.keys()
    return losses(TOPIC, _by_row(in_order), _by_row(arrived))


if __name__ == "__main__":
    parser = argparse.ArgumentParser(prog="make tool NAME=debezium", description=__doc__)
    parser.add_argument("--exactly-once", action="store_true", help="write with transactions")
    sys.exit(conduct(partial(campaign, exactly_once=parser.parse_args().exactly_once)))
