"""The campaigns and tools that ``make tool NAME=…`` runs.

A step is a module with its arguments, written as in the shell: ``NAME=VALUE`` may precede it,
``{ROUNDS:-20}`` is a variable or else 20, and ``{KAFKA:+--kafka}`` is that text if KAFKA is set.
"""

from __future__ import annotations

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


def _pytest(markers: str, workers: str = "{WORKERS:-4}") -> str:
    return f"pytest --dist worksteal -q -n {workers} -m '{markers}'"


# Each of these tests takes minutes, most of them waiting for MirrorMaker's timeouts.
_MIRROR_MAKER = "tests/system/interop/test_java_mirror.py"
_REAL = "(java or prometheus or browser)"
_FIRST_TIER = _pytest("not (ci or nightly)")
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
    "test-long": Tool(
        "the tests of the later tiers that need no real program",
        _pytest(f"(ci or nightly) and not ({_REAL} or monitoring)"),
        needs=_FOR_TESTS,
    ),
    "test-real": Tool(
        "the tests with Apache Kafka, Prometheus and Chromium",
        "dev.install_programs java prometheus browser",
        f"{_pytest(f'{_REAL} and not monitoring', workers='2')} --ignore {_MIRROR_MAKER}",
        needs=_FOR_TESTS,
    ),
    "test-released": Tool(
        "the last release's tests of the public interface, unchanged",
        "dev.public_interface.released_tests",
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
    "test-campaigns": Tool(
        "short versions of the campaigns that no test runs (root)",
        "dev.campaigns.programs.etcd_answers",
        "dev.campaigns.programs.debezium",
        "dev.campaigns.registry --seconds 20",
        "dev.campaigns.mirror.backlog --megabytes 300 900",
        "dev.campaigns.mirror.move --seconds 10",
        "dev.campaigns.small_site --times 2",
        "dev.campaigns.small_site.churn --minutes 1 --partitions 1000",
        "dev.campaigns.small_site.full",
        "dev.campaigns.ordinary_life --minutes 3",
        "dev.campaigns.kubernetes.rolling_update",
        "dev.campaigns.corrected --times 1 --workers 0 -k test_each_order_once",
        "dev.campaigns.overload --seconds 90",
        "dev.campaigns.mirror.outage --kills 3 --down 30",
        "dev.campaigns.mirror.slow --rate 128",
        "dev.campaigns.programs.patroni",
        "dev.campaigns.rehearsal",
    ),
    "check-monitoring": Tool(
        "cause each alert, follow the runbook, check the dashboards (npm, Go)",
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
        "dev.campaigns.jobs --jobs {JOBS:-10000}",
    ),
    "shared-state": Tool(
        "kill and pause nodes, and check locks and shared values", "dev.campaigns.shared_state"
    ),
    "registry": Tool(
        "kill and pause three schema registries and their brokers", "dev.campaigns.registry"
    ),
    "schema-changes": Tool(
        "check the registry's verdicts on random changes (Java)", "dev.campaigns.schema_changes"
    ),
    "mirror": Tool(
        "test the mirror: WITH=outage or slow (root), move (Java), backlog or verdicts",
        "dev.campaigns.mirror.{WITH:-outage}",
    ),
    "corrected": Tool(
        "run correct programs under all faults of the pytest fixture", "dev.campaigns.corrected"
    ),
    "shop": Tool("run 1,000 tests of an application that keeps its clients", "dev.campaigns.shop"),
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
}

_OTHER_SOFTWARE = {
    "compatibility": Tool(
        "test our client with Apache Kafka 0.11 to 4.4 (Java)", "dev.compatibility"
    ),
    "clients": Tool(
        "compare other clients' transactions on Kafka and Pegel (Java, Go)",
        "dev.compatibility.clients {ONLY:-}",
    ),
    "mirrormaker": Tool(
        "copy between Kafka and Pegel with MirrorMaker 2 (Java)",
        f"pytest -q -m java {_MIRROR_MAKER}",
    ),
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
    "api-server": Tool(
        "apply the manifests to a real control plane (root, etcd, Kubernetes)",
        "dev.campaigns.kubernetes.api_server",
    ),
}

_MEASUREMENTS = {
    "compare-clients": Tool(
        "compare our client's speed with confluent-kafka and aiokafka",
        "pegel bench clients --lines --rounds 5",
        needs=_FOR_MEASURING,
    ),
    "scale": Tool(
        "measure the controller with 1,000 brokers and 100,000 partitions", "dev.simulation.scale"
    ),
    "check-cost": Tool("measure what the background check of logs costs", "dev.measure.check_cost"),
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
