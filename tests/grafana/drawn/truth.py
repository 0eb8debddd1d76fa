"""What each panel has to show at the end of each phase, derived from the load and the kills.

Durations and the use of the machine have wide bounds, as they depend on what else it does.
"""

from __future__ import annotations

from dev.dashboards import shop
from dev.dashboards.scenario import OFFSETS_PARTITIONS, Played
from dev.support.prometheus import alert_rules
from pegel_bench.report.figures import COLUMNS
from tests.grafana.drawn.expectations import (
    ANY,
    FINE,
    NOTHING,
    POSITIVE,
    UNKNOWN,
    Either,
    Expectation,
    Series,
    Tile,
    Value,
    about,
)
from tests.grafana.theatre import HOST

Board = dict[str, Expectation]
RECORDS = shop.BATCHES_PER_SECOND * shop.BATCH_RECORDS
BYTES = RECORDS * (shop.RECORD_BYTES + 12)  # with the headers of records and batches
REFUSED = about(shop.REFUSED_PER_SECOND, 0.6)
SECONDS, SHARE, MEMORY = (0, 30), (0, 1), (20e6, 500e6)
BILLING, ROUTE = f"{shop.GROUP} {shop.TOPIC}", "edge → centre"
WRITER, REFUSED_CLIENT = "rdkafka 127.0.0.1", "producer-1 127.0.0.1"
_SEVERITY = {rule["alert"]: rule["labels"]["severity"] for rule in alert_rules()}
_STUCK = {"PegelLagGrowing", "PegelStalledConsumer"}
_ONE_DEAD = _STUCK | {
    "PegelBrokerDown",
    "PegelControllerBehind",
    "PegelFencedBrokers",
    "PegelPreferredLeaderImbalance",
    "PegelUnderReplicated",
}
_ALERTS = {
    "stuck": _STUCK,
    "one-dead": _ONE_DEAD,
    "all-dead": {"PegelBrokerDown", "PegelMirrorDown"},
}


class Truth:
    """Has a method for each dashboard. ``firing`` is used only for alerts about a busy machine."""

    def __init__(self, phase: str, played: Played, firing: set[str]) -> None:
        self.phase, self.played = phase, played
        self.alerts = _ALERTS.get(phase, set()) | (firing & HOST)
        self.dead = {"one-dead": [played.victim], "all-dead": [1, 2, 3]}.get(phase, [])
        self.alive = [node for node in (1, 2, 3) if node not in self.dead]
        self.is_loaded = phase not in {"idle", "all-dead"}
        self.is_stuck = phase in {"stuck", "one-dead"}
        self.partitions = (shop.PARTITIONS + OFFSETS_PARTITIONS) * self.is_loaded
        self.lacking = self.partitions if self.dead else 0
        self.read: Value = 0 if self.is_stuck else about(RECORDS, 0.35)
        # The mirror reads too, and a stuck consumer reads ahead until its buffer is full.
        self.sent = (0.8 * BYTES, 2.4 * BYTES) if self.is_stuck else about(2 * BYTES)
        stuck_for = played.ends[phase] - played.ends["steady"] if self.is_stuck else 0
        # Commits, collections and scrapes each take up to ten seconds.
        self.lag_seconds = max(0, stuck_for - 25), stuck_for + 25
        self.lag = RECORDS * self.lag_seconds[0], RECORDS * self.lag_seconds[1]
        self.partition_lag = self.lag[0] / shop.PARTITIONS, self.lag[1] / shop.PARTITIONS

    def live(self, named: dict[str, Value], others: Value | None = None) -> Series:
        return Series(named, others) if self.alive else NOTHING

    def zeros(self, *names: str) -> Series:
        return self.live(dict.fromkeys(names, 0))

    def loaded(
        self, named: dict[str, Value], idle: str = "", others: Value | None = None
    ) -> Series:
        """``idle`` is the name of the line at 0 that is drawn instead before the load begins."""
        return self.live(named if self.is_loaded else {idle: 0} if idle else {}, others)

    def nodes(self, value: Value, *details: str, total: Value = (-1e99, 1e99)) -> Series:
        names = [f"node {n} {detail}".strip() for n in self.alive for detail in details or [""]]
        return Series(dict.fromkeys(names, value), total=total) if self.alive else NOTHING

    def each_partition(self, prefix: str, value: Value) -> Series:
        return self.loaded({f"{prefix}{number}": value for number in range(shop.PARTITIONS)})

    def tile(self, value: Value, colour: str) -> Tile:
        return Tile(value, colour) if self.alive else UNKNOWN

    def warning(self, count: int) -> Tile:
        return self.tile(count, "orange" if count else "green")

    def use_of_machine(self, orange: float, red: float) -> Expectation:
        low = UNKNOWN if self.dead else Tile((0, orange), "green")
        return Either((low, self.tile((orange, red), "orange"), self.tile((red, 1), "red")))

    def lag_tile(self) -> Tile:
        return self.tile(self.lag_seconds, "orange" if self.is_stuck else "green")

    def partition_tiles(self) -> Board:
        return {
            "Offline partitions": self.warning(0),
            "Under min ISR": self.warning(0),
            "Under-replicated": self.warning(self.lacking),
        }

    def alert_rows(self, alerts: set[str]) -> Series:
        where = {name: [BILLING] for name in _STUCK} | {
            "PegelBrokerDown": [self.played.targets[node] for node in self.dead],
            "PegelControllerBehind": [f"node {self.played.victim}"],
        }
        rows = [
            f"{name} {_SEVERITY[name]} {place}".strip()
            for name in alerts - HOST
            for place in where.get(name, [""])
        ]
        # An alert about the host's disk can fire for both directories of a node.
        return Series(dict.fromkeys(rows, 1), others=(1, 2) if alerts & HOST else None)

    def cluster(self) -> Board:
        alerts = self.alerts - {"PegelMirrorDown"}
        return self.partition_tiles() | {
            "Nodes down": Tile(len(self.dead), "red") if self.dead else FINE,
            "Active controllers": self.tile(1, "green"),
            "Fenced brokers": self.warning(len(self.dead)),
            "Consumer lag": self.lag_tile(),
            "Alerts firing": Tile(len(alerts), "red") if alerts else FINE,
            "Throughput, by ack mode": self.live(
                {"acks=0": 0, "acks=1": 0, "acks=all": POSITIVE if self.is_loaded else 0}
            ),
            "Time of a write, by ack mode": self.loaded(
                dict.fromkeys(("acks=all p50", "acks=all p99"), SECONDS)
            ),
            "acks=all: mean time by phase": self.loaded(
                dict.fromkeys(("queue", "local", "disk", "followers", "send"), SECONDS)
            ),
            "Nodes": Series({}, others=(0, 1), total=len(self.alive)),
            "Alerts": self.alert_rows(alerts),
            "Leaders, by broker": self.nodes(ANY, total=self.partitions),
            "Records in, by topic": self.loaded({shop.TOPIC: about(RECORDS)}, "no topics"),
            "Produce: time until acknowledged, and of one sync": self.loaded(
                dict.fromkeys(("p50", "p99", "p99.9", "one sync, p50", "one sync, p99"), SECONDS)
            ),
            "Lag in seconds, by group and topic": self.loaded(
                {BILLING: self.lag_seconds}, "none reported"
            ),
            "Errors, by API and code": self.loaded(
                {"Produce MESSAGE_TOO_LARGE": REFUSED}, "no errors"
            ),
            "Most refused clients": self.loaded({REFUSED_CLIENT: REFUSED}, "none"),
            "Time until replicas are rebuilt": self.live(
                {f"broker {node}": (0, 600) for node in self.dead}
            ),
            "Reassignments": self.live(
                {
                    "replicas to rebuild": self.lacking,
                    "under way": 0,
                    "finished in the last hour": 0,
                },
            ),
            "Bytes left to copy": self.nodes(0),
            "Busiest clients: requests": self.loaded(
                {WRITER: about(shop.BATCHES_PER_SECOND)}, others=(0, 50)
            ),
            "Busiest clients: bytes in": self.loaded(
                {WRITER: about(BYTES), REFUSED_CLIENT: POSITIVE}, others=(0, BYTES / 4)
            ),
            "Busiest clients: bytes out": self.loaded(
                {"pegel-mirror": about(BYTES, 0.3)}, others=(0, 2 * BYTES)
            ),
            "Busiest clients: connections": self.live({}, (0, 50)),
            "Bytes in, by topic": self.loaded({shop.TOPIC: about(BYTES)}, "no topics"),
            "Bytes out to consumers, by topic": self.loaded({shop.TOPIC: self.sent}, "no topics"),
            "Requests, by API": self.loaded(
                {"Produce": about(shop.BATCHES_PER_SECOND)}, "Produce", ANY
            ),
            "Share of the event loop in use": self.nodes(SHARE),
            "Memory": self.nodes(MEMORY),
            "Free disk": self.nodes(SHARE),
            "Free space above the reserve": self.nodes(POSITIVE),
        }

    def broker(self) -> Board:
        phases = self.loaded(
            dict.fromkeys(("queue", "local", "remote", "send"), SECONDS) | {"throttle": 0}
        )
        ends = self.played.ends
        uptime = (
            (0, ends["recovered"] - ends["all-dead"])
            if self.phase == "recovered"
            else (ends[self.phase] - ends["idle"], 3600)
        )
        # Each node gets every record, from the producer or from its leader.
        received = {f"node {node} in": (0.8 * BYTES, 4 * BYTES) for node in self.alive}
        return {
            "Busiest event loop": self.use_of_machine(0.7, 0.9),
            "Fullest disk": self.use_of_machine(0.8, 0.95),
            "Offline replicas": UNKNOWN if self.dead else FINE,
            "Since the last start of a node": self.tile(uptime, "blue"),
            "Share of the event loop in use": self.nodes(SHARE),
            "Lag of the event loop": self.nodes(SECONDS, "p99"),
            "CPU of the process": self.nodes((0, 2)),
            "Produce: mean time by phase": phases,
            "Fetch: mean time by phase": phases,
            "FetchFollower: mean time by phase": phases,
            "Time of a request, by API": self.loaded({"Produce p99": SECONDS}, others=SECONDS),
            "Slow requests": self.live({}, (0, 1)),
            "Waiting requests": self.live(
                {"in flight": (0, 30), "purgatory: produce": (0, 3)}, (0, 30)
            ),
            "Throttled clients": self.live({"producer_byte_rate": 0}, 0),
            "Time of a write": self.nodes(SECONDS, "p99") if self.is_loaded else NOTHING,
            "Time of a sync": self.live({}, SECONDS),
            "Appended, but not yet written": self.nodes((0, BYTES)),
            "New and deleted segments": self.live({"new": 0}, 0),
            "Damage found": self.nodes(0),
            "Time to open the logs at the last start": self.nodes(SECONDS),
            "Replicas, as a share of what the broker can hold": self.nodes((0, 0.8)),
            "Connections of clients": self.nodes((1, 50)),
            "Connections opened": self.live(
                {"client refused": 0, "client closed after invalid data": 0}, ANY
            ),
            "Bytes on the network": self.loaded(received, others=POSITIVE),
            "File descriptors in use": self.nodes((0, 0.5)),
            "Memory": self.nodes(MEMORY),
            "Time to write a metrics page": self.nodes(SECONDS),
            "Omitted series": self.nodes(0),
        }

    def topics(self) -> Board:
        behind = POSITIVE if self.dead else (0, RECORDS)
        copied = 2 * (len(self.alive) - 1) * BYTES * self.is_loaded  # sent, and received
        return self.partition_tiles() | {
            "One failure from refusing writes": self.warning(self.lacking),
            "Bytes in": self.loaded({shop.TOPIC: about(BYTES)}),
            "Bytes out": self.loaded({shop.TOPIC: self.sent}),
            "Size on disk, all replicas": self.loaded(
                {shop.TOPIC: (100 * BYTES, 1500 * BYTES), "__consumer_offsets": POSITIVE}
            ),
            "Partitions with a replica out of sync": self.each_partition(f"{shop.TOPIC} ", 1)
            if self.dead
            else NOTHING,
            "Failed batches and reads": self.loaded(
                {f"{shop.TOPIC} produce": REFUSED, f"{shop.TOPIC} fetch": 0}
            ),
            "Batches, by acknowledgement": self.loaded(
                {"acks=0": 0, "acks=1": 0, "acks=all": about(shop.BATCHES_PER_SECOND)}
            ),
            "Under-replicated partitions, by leader": self.nodes(ANY, total=self.lacking),
            "At and under min ISR": self.live(
                {"at: one more loss stops acks=all": self.lacking, "under: acks=all is refused": 0}
            ),
            "Records that the slowest follower lacks, by leader": self.nodes(ANY, total=behind),
            "ISR changes": self.zeros("shrinks", "expands"),
            "Slow brokers": self.zeros("none"),
            "Lag of asynchronous replicas": self.zeros("none"),
            "Replication bytes": self.nodes(ANY, "in", "out", total=about(copied)),
            "Committed data lost": Series({"truncations": 0}),
            "Oldest open transaction": self.nodes(0),
            "Duplicates of idempotent producers": self.zeros("batches"),
            "Largest partitions": self.each_partition(f"{shop.TOPIC} ", (10 * BYTES, 150 * BYTES)),
            "Log end, by partition": self.each_partition(
                f"{shop.TOPIC}-", (10 * RECORDS, 150 * RECORDS)
            ),
            "Followers behind, by partition": self.each_partition(f"{shop.TOPIC}-", behind),
        }

    def controller(self) -> Board:
        active = self.played.controllers.get(self.phase)
        roles = {f"{node} {'leader' if node == active else 'follower'}": 1 for node in self.alive}
        followers = {
            f"controller {node}": POSITIVE if node in self.dead else (0, 1)
            for node in (1, 2, 3)
            if node != active
        }
        return {
            "Active controllers": self.tile(1, "green"),
            "Controllers behind": self.warning(len(self.dead)),
            "Fenced brokers": self.warning(len(self.dead)),
            "Offline partitions": self.warning(0),
            "Roles": Series(roles),
            "Active controller": Series({f"node {n}": int(n == active) for n in self.alive}),
            "Brokers": self.live(
                {"active": len(self.alive), "fenced": len(self.dead), "shutting_down": 0}
            ),
            "Topics and partitions": self.live(
                {
                    "topics": 2 * self.is_loaded,
                    "partitions": self.partitions,
                    "offline partitions": 0,
                }
            ),
            "Leader changes in five minutes, by type": Series(
                {"unclean": 0, "clean": POSITIVE if self.dead else ANY}, ANY
            ),
            "Partitions not led by their preferred leader": self.live(
                {"share": about(len(self.dead) / 3, 0.01)}
            ),
            "Metadata applied": self.nodes(POSITIVE),
            "Broken links": self.zeros("pairs of nodes"),
            "Clock offset from the active controller": self.nodes((-1, 1)),
            "Metadata errors": self.nodes(0),
            "Controller failovers": Series({"in an hour": (0, 5)}),
            "Failover time": Series({}, SECONDS),
            "Term": self.nodes((1, 20)),
            "Elections and leader changes": self.nodes(0, "elections", "changes"),
            "Time to commit": self.live({}, SECONDS),
            "Log, committed and last": self.nodes(POSITIVE, "committed", "last"),
            "Followers behind the leader": self.live(followers),
            "Time that followers have been behind": self.live(followers),
            "Size of the snapshot": self.nodes((0, 100_000)),
            "Sessions and keys": self.zeros("sessions", "keys", "requests that wait for a change"),
            "Size of keys and values": self.zeros("bytes"),
            "Changes": self.zeros("changes"),
            "Late writes that were refused": self.zeros("batches"),
        }

    def lag_panels(self) -> Board:
        """The brokers and the exporter have to agree about these."""
        return {
            "Consumer lag": self.lag_tile(),
            "Unread records": Tile(self.lag, "blue") if self.is_loaded else UNKNOWN,
            "Lag in seconds, by group and topic": self.loaded({BILLING: self.lag_seconds}),
            "Lag in records, by group and topic": self.loaded({BILLING: self.lag}),
            "Time to catch up": NOTHING if self.is_stuck else self.live({}, ANY),
            "Records read": self.loaded({BILLING: self.read}),
            "Records written": self.loaded({shop.TOPIC: about(RECORDS)}),
            "Members": self.loaded({shop.GROUP: 1}),
            "Groups without members": NOTHING,
        }

    def groups(self) -> Board:
        is_reading = self.is_loaded and not self.is_stuck
        return self.lag_panels() | {
            "Groups": self.tile(int(self.is_loaded), "blue"),
            "Largest lag of one partition": self.loaded({BILLING: self.partition_lag}),
            "Share of the retention that is unread": self.live({}, (0, 0.01)),
            "Groups that rebalance most": self.live({}, POSITIVE),
            "Records that were deleted unread": NOTHING,
            "Offset commits": self.live({"partitions": POSITIVE if is_reading else 0}),
            "Rebalances": self.zeros("rebalances", "members lost"),
            "Groups, by state": self.live({"Stable": int(self.is_loaded)}, 0),
            "Share groups: jobs in flight": NOTHING,
            "Share groups: deliveries": self.live({"given up": 0}, 0),
            "Share groups: what workers answer": self.live({"accept": 0}, 0),
        }

    def exporter(self) -> Board:
        return self.lag_panels() | {
            "Live brokers": Tile(len(self.alive), "blue" if self.alive else "red"),
            "Furthest behind": self.each_partition(f"{BILLING} ", self.partition_lag),
            "Brokers": Series({"brokers": len(self.alive)}),
            "Under-replicated partitions": self.loaded({"partitions": self.lacking}),
            "Age and collection time of this data": Series(
                {"age": SECONDS if self.alive else (60, 120), "collection time": (0, 60)}
            ),
            "Failed requests": Series({}, 0 if self.alive else ANY),
        }

    def mirror(self) -> Board:
        topic = f"{ROUTE} {shop.TOPIC}"
        return {
            "Routes down": FINE if self.alive else Tile(1, "red"),
            "The copy is behind by": Tile(SECONDS, "green") if self.is_loaded else UNKNOWN,
            # At first, the route matches no topic.
            "Alarms": Tile(1, "red") if self.phase == "idle" else self.warning(0),
            "Lag in seconds": self.loaded({topic: SECONDS}),
            "Lag in records": self.loaded({topic: (0, 10 * RECORDS)}),
            "Time until retention deletes what is not copied": self.live({}, (86_400, 8 * 86_400)),
            "Connected": Series({ROUTE: int(bool(self.alive))}),
            "Records copied": Series({ROUTE: about(RECORDS * self.is_loaded)}),
            "Bytes copied": Series({ROUTE: about(BYTES * self.is_loaded)}),
            "Stopped partitions": self.loaded({topic: 0}),
        }

    def clients(self) -> Board:
        def application(value: Value, *, exists: bool = True) -> Series:
            """It is named after its address."""
            return Series({}, value, total=value) if exists else NOTHING

        is_reading = self.is_loaded and not self.is_stuck
        return {
            "Records acknowledged": application(about(RECORDS * self.is_loaded)),
            "Records that failed, by error": Series({}, ANY, REFUSED if self.is_loaded else ANY),
            "Time until acknowledged, p99": application(POSITIVE, exists=self.is_loaded),
            "Size of batches": application((1024, 4096), exists=self.is_loaded),
            "Records read": application(about(RECORDS * is_reading)),
            "Time from write to read, p99": application(POSITIVE, exists=is_reading),
            "Records behind": application(
                self.lag if self.alive else POSITIVE, exists=self.phase != "idle"
            ),
            "Rebalances": application(0),
        }

    def bench(self) -> Board:
        """The bench has ended before the first phase."""
        cases = [
            (row, ", ".join(f"{key} {value}" for key, value in row["case"].items()))
            for row in self.played.bench
        ]

        def bars(workload: str, figure: str) -> Series:
            found = {
                f"pegel: {case}": about(row["figures"][figure], 0.001)
                for row, case in cases
                if row["workload"] == workload
            }
            assert len(found) >= 2
            return Series(found)

        total = sum(
            row["figures"].get(name, 0) for row, _ in cases for name, *_ in COLUMNS[row["workload"]]
        )
        live = ["Records written, by ack mode", "Records", "Target rate"]
        for event in "acknowledged", "a consumer reads it":
            live += [f"Time until {event}, p{share}" for share in (50, 99, 99.9)]
        return dict.fromkeys(live, NOTHING) | {
            "Acknowledged records": Tile(1, "green"),
            "Since the last run began": Tile(POSITIVE, "blue"),
            "Throughput in records/s (more is better)": bars("throughput", "records_per_s"),
            "Throughput in MB/s": bars("throughput", "mb_per_s"),
            "Latency: median (less is better; acks=0 has none)": bars("latency", "p50_ms"),
            "Latency: p99": bars("latency", "p99_ms"),
            "All results": Series({}, ANY, about(total, 0.001)),
        }
