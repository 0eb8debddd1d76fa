"""Producers, with and without transactions: epochs, sequences, ends and markers in any order.

Most steps make sense where they are, so that sequences get far; the rest are those of retries, old
instances of an application, and faulty clients.
"""

from __future__ import annotations

from dataclasses import dataclass, field
from random import Random
from typing import Any

from dev.conformance.script import Step
from dev.conformance.sequences.rules import change_quotas, change_rights, take_back_rights

# Longer than a run.
_PATIENT_MS = 600_000
# Longer than the requests of a transaction take on a busy machine, until it is over.
_TIMEOUT_MS, _OVER_MS = 10_000, 13_000
_PARTITIONS = 2

# Settings of the topic that belong together. Nothing is compacted during the comparison.
_SETTINGS = (
    {"message.timestamp.type": "LogAppendTime"},
    {"message.timestamp.type": "CreateTime"},
    {"max.message.bytes": 79},  # two records, and the marker of a transaction
    {"max.message.bytes": 1_000_000},
    {"cleanup.policy": "compact", "min.compaction.lag.ms": 100_000_000},
    {"cleanup.policy": "delete"},
    {"compression.type": "gzip"},
)


@dataclass
class _Writer:
    """A producer's own view; several may have the same transactional id."""

    name: str
    transactional_id: str | None
    old: bool  # joins its transactions, and keeps its epoch
    sequences: dict[int, int] = field(default_factory=dict)  # the next one, by partition
    last: dict[int, tuple[int, int]] = field(default_factory=dict)  # sequence and records
    written: bool = False

    @property
    def producer_id(self) -> str:
        return f"$p{self.name}"

    @property
    def epoch(self) -> str:
        return f"$e{self.name}"

    @property
    def keep(self) -> dict[str, str]:
        """The fields of responses to InitProducerId and EndTxn that it needs."""
        return {f"p{self.name}": "producer_id", f"e{self.name}": "producer_epoch"}


class Producers:
    """Generates one sequence. The topic ``$a`` has two partitions.

    ``markers``: some are written directly, after which a transaction may never end. ``timeouts``:
    transactions time out. ``changes``: the topic gets other settings and more partitions, or is
    recreated. ``rules``: ACLs and quotas change.
    """

    def __init__(
        self,
        random: Random,
        *,
        markers: bool = False,
        timeouts: bool = False,
        changes: bool = False,
        rules: bool = False,
    ) -> None:
        self._random = random
        self._values = 0
        self._ids = random.choice((["$t"], ["$t"], ["$t", "$u"], ["$t", None], [None]))
        self._old = random.random() < 0.4
        self._timeout_ms = _TIMEOUT_MS if timeouts else _PATIENT_MS
        self._markers = markers
        self._changes = changes
        self._rules = rules
        self._trimmed = False
        self._waits = 0
        self._writers: list[_Writer] = []
        self._steps: list[Step] = []

    def draw(self) -> tuple[Step, ...]:
        topic = {"$a": {"num_partitions": _PARTITIONS}}
        self._steps.append(Step("CreateTopics", {"topics": topic}, 7, given=True))
        self._begin(self._ids[0])
        for _ in range(self._random.randint(3, 18)):
            self._next()
        self._end()
        return tuple(self._steps)

    def _next(self) -> None:
        writer = self._writers[-1]
        if len(self._writers) > 1 and self._chance(0.25):
            writer = self._random.choice(self._writers)
        if self._chance(0.1) and len(self._writers) < 4:
            self._begin(self._random.choice(self._ids))
            return
        if writer.transactional_id is None:
            choices = {self._write: 8, self._again: 2, self._read: 0.5}
        else:
            choices = {
                self._write: 9,
                self._finish: 4,
                self._join: 3 if writer.old else 0.5,
                self._again: 1,
                self._offsets: 1.5,
                self._go_on: 1,
                self._read: 0.5,
                self._ask: 0.3,
                self._trim: 0.2,
            }
        if self._markers:
            choices[self._mark] = 2
        if self._changes:
            choices |= {self._configure: 2, self._grow: 0.5, self._renew: 1}
        if self._rules:
            choices |= {self._change_rights: 3, self._change_quotas: 0.7}
        if self._timeout_ms < _PATIENT_MS and self._waits < 1:
            choices[self._wait] = 2
        (deed,) = self._random.choices(list(choices), list(choices.values()))
        deed(writer)

    # -- requests of producers

    def _begin(self, transactional_id: str | None) -> None:
        """A new instance of the application."""
        old = self._old if self._chance(0.9) else not self._old
        writer = _Writer(str(len(self._writers) + 1), transactional_id, old)
        self._writers.append(writer)
        self._init(writer, {})

    def _init(self, writer: _Writer, more: dict[str, Any]) -> None:
        data = {"transactional_id": writer.transactional_id, **more}
        if writer.transactional_id:
            data["transaction_timeout_ms"] = self._timeout_ms
        self._say("InitProducerId", self._random.choice((4, 5, 5)), data, keep=writer.keep)
        self._settle(writer)
        writer.sequences.clear()
        writer.last.clear()
        writer.written = False

    def _go_on(self, writer: _Writer) -> None:
        """Continues after an error, with the same identity (KIP-360)."""
        who = {"producer_id": writer.producer_id, "producer_epoch": self._epoch(writer)}
        self._init(writer, who if self._chance(0.8) else {})

    def _join(self, writer: _Writer) -> None:
        partitions = self._random.choice(([0], [1], [0, 1]))
        data = {
            "v3_and_below_transactional_id": writer.transactional_id,
            "v3_and_below_producer_id": self._id(writer),
            "v3_and_below_producer_epoch": self._epoch(writer),
            "v3_and_below_topics": {"$a": partitions},
        }
        self._say("AddPartitionsToTxn", 3, data)

    def _write(self, writer: _Writer) -> None:
        partition = self._random.randrange(_PARTITIONS) if self._chance(0.4) else 0
        if writer.old and writer.transactional_id and not writer.written and self._chance(0.9):
            writer.written = True
            self._join(writer)
        expected = writer.sequences.get(partition, 0)
        sequence = expected
        if self._chance(0.15):
            sequence = max(0, self._random.choice((0, expected + 1, expected - 1, expected + 5)))
        records = self._random.choice((1, 1, 1, 2, 3))
        if self._produce(writer, partition, sequence, records) and sequence == expected:
            writer.sequences[partition] = expected + records
        writer.last[partition] = sequence, records

    def _again(self, writer: _Writer) -> None:
        """Repeats the last batch: its response was lost."""
        if writer.last:
            partition = self._random.choice(list(writer.last))
            self._produce(writer, partition, *writer.last[partition])

    def _produce(self, writer: _Writer, partition: int, sequence: int, records: int) -> bool:
        """Returns whether the producer really intends this."""
        # A producer without a transactional id writes no transactional batch: after one, Apache
        # Kafka accepts fewer of the producer's other batches.
        transactional = writer.transactional_id is not None and self._chance(0.98)
        epoch = self._epoch(writer)
        values = []
        for _ in range(records):
            self._values += 1
            values.append(str(self._values))
        batch = {
            "records": values,
            "producer_id": self._id(writer),
            "producer_epoch": epoch,
            "base_sequence": sequence,
        }
        data: dict[str, Any] = {}
        if transactional:
            batch["transactional"] = True
            data["transactional_id"] = writer.transactional_id
        data["topic_data"] = {"$a": {"partition_data": {partition: {"records": batch}}}}
        old = writer.old if self._chance(0.95) else not writer.old
        version = self._random.choice((9, 10, 11, 11) if old else (12, 12, 13))
        self._say("Produce", version, data)
        return epoch == writer.epoch and transactional == (writer.transactional_id is not None)

    def _finish(self, writer: _Writer) -> None:
        old = writer.old if self._chance(0.95) else not writer.old
        data = {
            "transactional_id": writer.transactional_id,
            "producer_id": self._id(writer),
            "producer_epoch": self._epoch(writer),
            "committed": self._chance(0.7),
        }
        version = self._random.choice((3, 4, 4)) if old else 5
        self._say("EndTxn", version, data, keep={} if old else writer.keep)
        self._settle(writer)
        writer.written = False
        if not old:
            writer.sequences.clear()

    def _offsets(self, writer: _Writer) -> None:
        who = {
            "transactional_id": writer.transactional_id,
            "group_id": "$g",
            "producer_id": self._id(writer),
            "producer_epoch": self._epoch(writer),
        }
        if writer.old or self._chance(0.1):
            self._say("AddOffsetsToTxn", self._random.choice((3, 4)), who)
            if self._chance(0.2):
                return
        self._values += 1
        offsets = {"committed_offset": self._values, "committed_metadata": ""}
        topics = {"$a": {"partitions": {self._random.randrange(_PARTITIONS): offsets}}}
        version = self._random.choice((3, 4)) if writer.old else 5
        self._say("TxnOffsetCommit", version, {**who, "topics": topics})

    # -- requests of others

    def _ask(self, writer: _Writer) -> None:
        """Like a broker that verifies a transaction."""
        transaction = {
            "transactional_id": writer.transactional_id,
            "producer_id": self._id(writer),
            "producer_epoch": self._epoch(writer),
            "verify_only": True,
            "topics": {"$a": [0, 1]},
        }
        self._say("AddPartitionsToTxn", 5, {"transactions": [transaction]})

    def _mark(self, writer: _Writer) -> None:
        """Like a coordinator, or an administrator who ends a transaction."""
        marker = {
            "producer_id": self._id(writer),
            "producer_epoch": self._epoch(writer),
            "transaction_result": self._chance(0.5),
            "topics": {"$a": [self._random.randrange(2)]},
            "coordinator_epoch": self._random.choice((-1, 0, 0, 1)),
        }
        version = self._random.choice((1, 2))
        if version == 2:
            marker["transaction_version"] = self._random.choice((0, 1, 2, 2))
        self._say("WriteTxnMarkers", version, {"markers": [marker]})

    def _read(self, _writer: _Writer) -> None:
        self._fetch(self._random.randrange(2))

    def _trim(self, _writer: _Writer) -> None:
        offset = self._random.choice((-1, 0, 1, 2, 3))
        self._say("DeleteRecords", 2, {"topics": {"$a": {"partitions": {0: offset}}}})
        self._trimmed = True

    def _configure(self, _writer: _Writer) -> None:
        settings = dict(self._random.choice(_SETTINGS))
        self._say("IncrementalAlterConfigs", 1, {"resources": {"topic $a": {"configs": settings}}})

    def _grow(self, _writer: _Writer) -> None:
        self._say("CreatePartitions", 3, {"topics": {"$a": {"count": _PARTITIONS + 1}}})

    def _renew(self, _writer: _Writer) -> None:
        """Recreates the topic; producers and coordinators do not know the new one yet."""
        self._say("DeleteTopics", 6, {"topics": ["$a"]})
        if self._chance(0.9):
            topic = {"$a": {"num_partitions": _PARTITIONS}}
            self._say("CreateTopics", 7, {"topics": topic}, given=True)
        self._trimmed = False

    def _change_rights(self, _writer: _Writer) -> None:
        self._steps += change_rights(self._random)

    def _change_quotas(self, _writer: _Writer) -> None:
        self._steps += change_quotas(self._random)

    def _wait(self, writer: _Writer) -> None:
        """Waits until the coordinator has ended the open transactions."""
        self._waits += 1
        self._steps.append(Step("wait", _OVER_MS))
        self._settle(writer)

    # -- at the end

    def _end(self) -> None:
        for transactional_id in dict.fromkeys(w.transactional_id for w in self._writers):
            if transactional_id is not None:
                self._told(transactional_id)
        for isolation_level in self._random.choice(((0,), (1,), (0, 1))):
            self._fetch(isolation_level)
        self._say("DescribeProducers", 0, {"topics": {"$a": [0, 1]}})
        if any(step.api == "TxnOffsetCommit" for step in self._steps):
            for stable in (False, True):
                groups = {"group_id": "$g", "topics": {"$a": [0, 1]}}
                self._say("OffsetFetch", 8, {"groups": [groups], "require_stable": stable})
        if self._rules:
            self._steps.append(take_back_rights())
            self._fetch(0)

    def _fetch(self, isolation_level: int) -> None:
        """Fetches both partitions from their beginning."""
        first: str | int = 0
        if self._trimmed:
            earliest = {"topics": {"$a": {"partitions": {0: -2}}}}
            self._say("ListOffsets", 7, earliest, keep={"first": "topics.0.partitions.0.offset"})
            first = "$first"
        topics = {"$a": {"partitions": {0: first, 1: 0}}}
        self._say("Fetch", 12, {"isolation_level": isolation_level, "topics": topics})

    def _settle(self, writer: _Writer) -> None:
        """Makes sure that the markers are written before the next steps."""
        if writer.transactional_id is not None:
            self._told(writer.transactional_id)

    def _told(self, transactional_id: str) -> None:
        self._steps.append(
            Step(
                "DescribeTransactions",
                {"transactional_ids": [transactional_id]},
                0,
                without=["transaction_start_time_ms"],
            )
        )

    # -- random choices

    def _say(self, api: str, version: int, data: dict[str, Any], **more: Any) -> None:
        self._steps.append(Step(api, data, version, **more))

    def _chance(self, probability: float) -> bool:
        return self._random.random() < probability

    def _epoch(self, writer: _Writer) -> str:
        if self._chance(0.92):
            return writer.epoch
        return writer.epoch + self._random.choice(("+1", "+1", "-1", "+2"))

    def _id(self, writer: _Writer) -> str:
        if self._chance(0.985):
            return writer.producer_id
        return self._random.choice(self._writers).producer_id
