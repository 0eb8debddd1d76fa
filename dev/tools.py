"""The campaigns and tools that ``make tool NAME=…`` runs.

A step is a module with its arguments, written as in the shell: ``NAME=VALUE`` may precede it,
``{ROUNDS:-20}`` is a variable or else 20, and ``{KAFKA:+--kafka}`` is that text if KAFKA is set.
"""

from __future__ import annotations

import os
import re
import shlex
import time
from collections.abc import Mapping

# What a tool needs in ``.venv``, as a target of the Makefile.
PEGEL_ALONE = ".venv/.installed"
ALL_TESTS = ".venv/.compiled"
DEVELOPMENT = ".venv/.complete"
COMPILED_MODULES = ".venv/compiled"

_VARIABLE = re.compile(r"\{([A-Z]+):([-+])([^}]*)\}")


class Tool:
    """Steps that run in order until one fails. The caller's arguments go to the last step."""

    def __init__(self, purpose: str, *steps: str, needs: tuple[str, ...] = (DEVELOPMENT,)) -> None:
        self.purpose = purpose
        self.steps = steps
        self.needs = needs

    @property
    def variables(self) -> set[str]:
        return {found[1] for step in self.steps for found in _VARIABLE.finditer(step)}

    def commands(self, values: Mapping[str, str]) -> list[list[str]]:
        """Return the words of each step, with these values for its variables."""

        def replace(found: re.Match[str]) -> str:
            value = values.get(found[1], "")
            if found[2] == "+":
                return found[3] if value else ""
            return value or found[3]

        return [shlex.split(_VARIABLE.sub(replace, step)) for step in self.steps]


def _cores() -> int:
    return len(os.sched_getaffinity(0)) if hasattr(os, "sched_getaffinity") else os.cpu_count() or 1


# The number of pytest's processes. Tests wait about half of the time, and each process needs
# memory for its clusters.
WORKERS = min(2 * _cores(), 16)


def _pytest(markers: str, workers: str = f"{{WORKERS:-{WORKERS}}}") -> str:
    return f"pytest --dist worksteal -q -n {workers} -m '{markers}'"


# Only these expressions say which tests a tier has. Together they must select each test exactly
# once, whatever its markers are.
_REAL = "(java or prometheus or browser)"
FIRST_TIER_MARKERS = "not (ci or nightly)"
_SECOND = "ci and not nightly"
_THIRD = "nightly and not (image or mirrormaker)"
_FIRST_TIER = _pytest(FIRST_TIER_MARKERS)
_SECOND_TIER = (
    _pytest(f"{_SECOND} and not ({_REAL} or monitoring)"),
    "dev.install_programs java prometheus browser",
    # These tests run alone, because other tests' load would raise alerts.
    _pytest(f"{_SECOND} and monitoring", workers="0"),
    _pytest(f"{_SECOND} and {_REAL} and not monitoring", workers="2"),
)
_SLOW = _pytest(f"{_THIRD} and not ({_REAL} or monitoring)")
_SLOW_REAL = _pytest(f"{_THIRD} and {_REAL} and not monitoring", workers="2")
_ALERTS = _pytest(f"{_THIRD} and monitoring", workers="0")
_MIRROR_MAKER = _pytest("nightly and mirrormaker and not image", workers="0")
_IMAGE = _pytest("nightly and image", workers="0")

_FOR_TESTS = (DEVELOPMENT, ALL_TESTS)
_FOR_MEASURING = (DEVELOPMENT, COMPILED_MODULES)
# The default is the time in seconds, so that the seeds of two runs do not overlap.
_NEW_SEED = f"{{SEED:-{int(time.time())}}}"

_TESTS = {
    "quick": Tool(
        "the tests of `make test` that start no process",
        _pytest("not (ci or nightly or process or interop)", workers="2"),
        needs=(ALL_TESTS,),
    ),
    "test-first-tier": Tool("the same as `make test`", _FIRST_TIER, needs=(ALL_TESTS,)),
    "test-second-tier": Tool("the same as `make test-ci`", *_SECOND_TIER, needs=_FOR_TESTS),
    "test-slow": Tool("the third tier's tests that need no real program", _SLOW, needs=_FOR_TESTS),
    "test-slow-real": Tool(
        "the third tier's tests with Apache Kafka, Prometheus and Chromium",
        "dev.install_programs java prometheus browser",
        _SLOW_REAL,
        needs=_FOR_TESTS,
    ),
    "test-alerts": Tool(
        "the third tier's tests of alerts, the runbook and dashboards (npm)",
        "dev.install_programs prometheus browser",
        _ALERTS,
        needs=_FOR_TESTS,
    ),
    "test-image": Tool("the tests that `make image` runs, for PEGEL_TEST_IMAGE=NAME", _IMAGE),
    "test-long": Tool(
        "the tests of the later tiers that need no real program",
        _pytest(f"(ci or nightly) and not ({_REAL} or monitoring or image)"),
        needs=_FOR_TESTS,
    ),
    "test-real": Tool(
        "the tests with Apache Kafka, Prometheus and Chromium",
        "dev.install_programs java prometheus browser",
        _pytest(f"{_REAL} and not (monitoring or mirrormaker)", workers="2"),
        needs=_FOR_TESTS,
    ),
    "test-new-seeds": Tool(
        "the first tier, simulations and fuzzers with new seeds (SEED=N)",
        f"PEGEL_TEST_SEED={_NEW_SEED} {_FIRST_TIER} --hypothesis-seed {_NEW_SEED}",
        f"dev.simulation.raft --first {_NEW_SEED} --seeds 1000",
        f"dev.simulation.cluster --first {_NEW_SEED} --seeds 200",
        f"dev.simulation.cluster --first {_NEW_SEED}0 --seeds 50",
        f"dev.fuzz --seed {_NEW_SEED} --seconds 60 --unguided",
        needs=_FOR_TESTS,
    ),
    "check-monitoring": Tool(
        "cause each alert, follow the runbook, check the dashboards (npm)",
        "dev.install_programs prometheus browser",
        "pytest -q -m 'prometheus or monitoring' tests/grafana",
    ),
    "arm": Tool("run on an emulated Raspberry Pi (Debian, a cross-compiler)", "dev.arm"),
    "sensitivity": Tool(
        "remove each safeguard, and see what notices", "dev.safeguards.sensitivity"
    ),
    "mutants": Tool("plant small bugs, and list those that tests miss (root)", "dev.mutants"),
}

_CAMPAIGNS = {
    "chaos": Tool(
        "break three brokers under load, and write chaos.html",
        "pegel chaos --rounds {ROUNDS:-20} --seed {SEED:-0} --html chaos.html",
        needs=(PEGEL_ALONE,),
    ),
    "soak": Tool(
        "run three brokers under load; nothing may grow or be lost",
        "pegel soak --minutes {MINUTES:-10}",
        needs=(PEGEL_ALONE,),
    ),
    "aged": Tool(
        "kill brokers that have a long history (14 GB of disk space)",
        "dev.campaigns.aged --scale {SCALE:-1} {KAFKA:+--kafka}",
        needs=_FOR_MEASURING,
    ),
    "overload": Tool("overload brokers; no leader may move for slowness", "dev.campaigns.overload"),
    "chores": Tool(
        "trim, move and restart on slow disks; no write may wait", "dev.campaigns.chores"
    ),
    "bit-flips": Tool("flip a bit on each broker under load", "dev.campaigns.bit_flips"),
    "crash-points": Tool(
        "damage files at each byte, and crash at each disk call", "dev.campaigns.crash_points"
    ),
    "simulate-raft": Tool("simulate random histories of the Raft core", "dev.simulation.raft"),
    "model-raft": Tool(
        "explore every state of small Raft clusters", "dev.simulation.raft.model --large"
    ),
    "exactly-once": Tool(
        "count exactly with Kafka Streams and two loops under kills (Java)",
        "dev.campaigns.exactly_once --seconds {SECONDS:-300} {WITH:-}",
    ),
    "sinks": Tool(
        "fill SQLite under faults, with our consumer and confluent-kafka", "dev.campaigns.sinks"
    ),
    "jobs": Tool(
        "run jobs that fail, hang and crash while brokers die",
        "dev.campaigns.addons.queues --jobs {JOBS:-10000}",
    ),
    "shared-state": Tool(
        "kill and pause nodes, and check locks and shared values", "dev.campaigns.addons.locks"
    ),
    "registry": Tool(
        "kill and pause three schema registries and their brokers",
        "dev.campaigns.addons.registry.failover",
    ),
    "schema-changes": Tool(
        "check the registry's verdicts on random changes (Java)",
        "dev.campaigns.addons.registry.schema_changes",
    ),
    "mirror": Tool(
        "test the mirror: WITH=outage or slow (root), move (Java), backlog or verdicts",
        "dev.campaigns.addons.mirror.{WITH:-outage}",
    ),
    "corrected": Tool(
        "run correct programs under all faults of the pytest fixture",
        "dev.campaigns.addons.fixture.corrected",
    ),
    "shop": Tool(
        "run 1,000 tests of an application that keeps its clients",
        "dev.campaigns.addons.fixture.shop",
    ),
    "small-site": Tool(
        "write 10 GB through a node with 256 MB and a disk of 1 GB (root)",
        "dev.campaigns.small_site",
    ),
    "churn": Tool(
        "delete 100,000 partitions on nodes with 256 MB each (root)",
        "dev.campaigns.small_site.churn",
    ),
    "full-site": Tool(
        "fill nodes with 256 MB each with topics, and kill them (root)",
        "dev.campaigns.small_site.full",
    ),
    "ordinary-life": Tool(
        "restart nodes and consumers for 30 minutes; no alert may fire",
        "dev.campaigns.ordinary_life",
    ),
    "rolling-update": Tool(
        "replace the manifests' pods under load, with stale DNS (root)",
        "dev.campaigns.kubernetes.rolling_update",
    ),
    "rehearsal": Tool(
        "follow the deployment page on hosts with systemd (root)", "dev.campaigns.rehearsal"
    ),
}

_OTHER_SOFTWARE = {
    "compatibility": Tool(
        "test our client with Apache Kafka 0.11 to 4.4 (Java)", "dev.compatibility"
    ),
    "clients": Tool(
        "compare other clients' transactions on Kafka and Pegel (Java, Go)",
        "dev.compatibility.clients {ONLY:-}",
    ),
    "mirrormaker": Tool("copy between Kafka and Pegel with MirrorMaker 2 (Java)", _MIRROR_MAKER),
    "debezium": Tool(
        "copy a table with Debezium while brokers die (Java, PostgreSQL)",
        "dev.campaigns.programs.debezium",
    ),
    "engines": Tool(
        "run Flink and Spark while brokers die (Java)", "dev.campaigns.programs.engines"
    ),
    "patroni": Tool(
        "run Patroni with Pegel in the place of etcd (Patroni, PostgreSQL)",
        "dev.campaigns.programs.patroni {PATRONI:+--patroni} {PATRONI:-}",
    ),
    "etcd-answers": Tool(
        "compare the responses of etcd and Pegel (etcd)", "dev.campaigns.programs.etcd_answers"
    ),
}

_MEASUREMENTS = {
    "compare-clients": Tool(
        "compare our client's speed with confluent-kafka and aiokafka",
        "pegel bench clients --lines --rounds 5",
        needs=_FOR_MEASURING,
    ),
    "disk-writes": Tool(
        "measure what a quiet node writes to its device (root)", "dev.measure.disk_writes"
    ),
    "turns": Tool("measure how long each request holds the event loop", "dev.measure.turns"),
}

_GENERATORS = {
    "site": Tool("build the manual as a searchable site, in site/", "dev.manual.site"),
    "facade": Tool("generate only the synchronous client", "dev.generate.facade"),
    "dashboards": Tool("draw every dashboard while a cluster fails (npm)", "dev.dashboards"),
    "page-picture": Tool("take the README's screenshot of the live page", "dev.page.picture"),
    "page-libraries": Tool("fetch the live page's newest libraries from npm", "dev.page.vendor"),
}

GROUPS = {
    "Tests": _TESTS,
    "Campaigns": _CAMPAIGNS,
    "With other software": _OTHER_SOFTWARE,
    "Measurements": _MEASUREMENTS,
    "Generators": _GENERATORS,
}
TOOLS = {name: tool for group in GROUPS.values() for name, tool in group.items()}
