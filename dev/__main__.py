"""Runs the campaigns and tools that have no make target of their own: ``make tool NAME=…``."""

from __future__ import annotations

import os
import sys
import textwrap
from typing import NamedTuple


class Tool(NamedTuple):
    """``command``: a module, and the arguments that it always gets."""

    command: str
    purpose: str


TOOLS = {
    "crash-points": Tool(
        "dev.campaigns.crash_points", "damage a node's files at each byte; crash at each disk call"
    ),
    "simulate-raft": Tool("dev.simulation.raft", "simulate random histories of the Raft core"),
    "model-raft": Tool(
        "dev.simulation.raft.model --large", "explore every state of small Raft clusters"
    ),
    "shared-state": Tool(
        "dev.campaigns.shared_state", "kill and pause nodes, and check locks and shared values"
    ),
    "one-of-many": Tool(
        "dev.campaigns.one_of_many", "kill and pause copies of a program like cron; one may run"
    ),
    "registry": Tool(
        "dev.campaigns.registry", "kill and pause three schema registries and their brokers"
    ),
    "schema-changes": Tool(
        "dev.campaigns.schema_changes", "check the registry's verdicts on random schema changes"
    ),
    "corrected": Tool(
        "dev.campaigns.corrected", "run correct programs under all faults of the pytest fixture"
    ),
    "shop": Tool("dev.campaigns.shop", "run 1,000 tests of an application that keeps its clients"),
    "overload": Tool("dev.campaigns.overload", "overload brokers; no leader may move for slowness"),
    "sinks": Tool(
        "dev.campaigns.sinks", "fill SQLite under faults, with our consumer and confluent-kafka"
    ),
    "imports": Tool(
        "dev.campaigns.imports", "end imports in every way, with a slow, paused or dead broker"
    ),
    "small-site": Tool(
        "dev.campaigns.small_site", "write 10 GB through a node with 256 MB and a disk of 1 GB"
    ),
    "churn": Tool(
        "dev.campaigns.small_site.churn",
        "delete 100,000 partitions on three nodes with 256 MB each",
    ),
    "flink-week": Tool(
        "dev.campaigns.small_site.flink_week",
        "find a hanging transaction on a node with 256 MB, after a week of Flink",
    ),
    "engines": Tool(
        "dev.campaigns.programs.engines", "run Flink and Spark while brokers die; check all results"
    ),
    "uneventful-day": Tool(
        "dev.campaigns.uneventful_day", "compare what clients see of harmless events, by release"
    ),
    "ordinary-life": Tool(
        "dev.campaigns.ordinary_life",
        "restart nodes and consumers for 30 minutes; no alert may fire",
    ),
    "bit-flips": Tool(
        "dev.campaigns.bit_flips", "flip a bit on each broker under load; nobody intervenes"
    ),
    "rolling-update": Tool(
        "dev.campaigns.kubernetes.rolling_update",
        "replace the pods of the manifests under load, while DNS is 30 s behind",
    ),
    "api-server": Tool(
        "dev.campaigns.kubernetes.api_server",
        "give the manifests and the manual's commands to a Kubernetes API server",
    ),
    "mutants": Tool(
        "dev.mutants", "plant small bugs in dangerous code; list those that tests miss"
    ),
    "check-cost": Tool("dev.measure.check_cost", "measure what the background check of logs costs"),
    "turns": Tool("dev.measure.turns", "measure how long each request holds the event loop"),
    "compatibility": Tool(
        "dev.compatibility", "test our client with Apache Kafka 0.11 to 4.4, and write its page"
    ),
    "etcd-answers": Tool(
        "dev.campaigns.programs.etcd_answers", "compare the responses of etcd and Pegel"
    ),
    "page-viewers": Tool(
        "dev.page.viewers", "check that a node does not grow while many watch its live page"
    ),
    "dashboards": Tool("dev.dashboards", "draw every dashboard while a cluster fails and recovers"),
    "page-picture": Tool("dev.page.picture", "take the README's screenshot of the live page"),
    "page-libraries": Tool("dev.page.vendor", "fetch the live page's newest libraries from npm"),
}


def main(name: str = "", *arguments: str) -> int:
    if name in TOOLS:
        os.execv(sys.executable, [sys.executable, "-m", *TOOLS[name].command.split(), *arguments])
    is_wrong = name not in ("", "-h", "--help")
    if is_wrong:
        print(f"There is no tool {name!r}. `make help` lists the tools that have a target.")
    print("Run one of these with `make tool NAME=…`; ARGS=--help shows its options.\n")
    for known, tool in TOOLS.items():
        print(textwrap.fill(f"  {known:15} {tool.purpose}", 80, subsequent_indent=" " * 18))
    return 2 if is_wrong else 0


if __name__ == "__main__":
    sys.exit(main(*sys.argv[1:]))
