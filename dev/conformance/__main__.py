"""Sends the same requests to Apache Kafka and Pegel, and reports differences without a reason.

Apache Kafka is either a running cluster (``KAFKA_BOOTSTRAP=host:port``; an empty one, because
topics and settings are changed) or started from its jars: those in ``PEGEL_KAFKA_CLASSPATH``, or
downloaded with Maven. ``--kept`` needs neither and uses the recorded responses in
``dev/conformance/answers``. The conversations in old versions need Apache Kafka 3.9, which is
downloaded and started for them.

Exits with 1 if there is a difference without a reason in ``dev/conformance/differences.yaml``.
"""

from __future__ import annotations

import argparse
import asyncio
import logging
import os
import sys
import time
from collections.abc import Sequence

from dev.conformance import kept, page
from dev.conformance.compare import Difference, differences, explained, idle, reasons
from dev.conformance.hold import Answers, hold
from dev.conformance.report import Told
from dev.conformance.script import OLD_KAFKA, Conversation, conversations
from dev.conformance.sequences import command
from dev.conformance.servers import RIGHTS, connected, kafka, pegel
from dev.support.command import INTERRUPTED
from pegel.testing import ClusterError
from pegel_bench.run.fleet import Interrupt
from pegel_bench.systems.kafka import KafkaCluster


class Progress:
    """A progress line on a terminal; otherwise, a line now and then."""

    def __init__(self, name: str, wanted: Sequence[Conversation]) -> None:
        self._name, self._all, self._done = name, sum(len(c.versions) for c in wanted), 0
        self._told = time.monotonic()

    def __call__(self, conversation: str) -> None:
        self._done += 1
        terminal, now = sys.stderr.isatty(), time.monotonic()
        if terminal:
            line = f"{self._name}: {self._done} of {self._all}  {conversation}"
            print(f"\r\033[K{line[:110]}", end="", file=sys.stderr, flush=True)
            if self._done == self._all:
                print("\r\033[K", end="", file=sys.stderr, flush=True)
        elif now - self._told > 10 or self._done == self._all:
            self._told = now
            print(f"{self._name}: {self._done} of {self._all}", file=sys.stderr, flush=True)


async def _ask_pegel(wanted: Sequence[Conversation], brokers: int, *, authorizer: bool) -> Answers:
    """Runs each area with its own cluster, as the tests do."""
    answers: Answers = {}
    told = Progress("Pegel", wanted)
    for area in dict.fromkeys(c.area for c in wanted):
        async with pegel(brokers, authorizer=authorizer) as cluster:
            answers |= await hold([c for c in wanted if c.area == area], cluster, told)
    return answers


def _ask_kafka(wanted: Sequence[Conversation], bootstrap: str) -> tuple[Answers, str]:
    """The responses of Apache Kafka, and its release for all but the old versions."""
    answers: Answers = {}
    release = kept.kafka_version()
    for (brokers, authorizer, old), lot in _by_cluster(wanted).items():
        more = RIGHTS if authorizer else None
        with kafka(bootstrap, brokers, more=more, old=old) as (address, nodes):
            able = [c for c in lot if nodes is not None or not c.kills]
            if deadly := len(lot) - len(able):
                text = f"{deadly} conversations kill a broker: only one that is started here"
                print(text, file=sys.stderr)
            found, by = asyncio.run(_hold_with_kafka(able, address, brokers, nodes))
        answers |= found
        if found and not old:
            release = by
    return answers, release


async def _hold_with_kafka(
    wanted: Sequence[Conversation], bootstrap: str, brokers: int, nodes: KafkaCluster | None
) -> tuple[Answers, str]:
    cluster = await connected("Apache Kafka", bootstrap, prompt=False, nodes=nodes)
    there, release = len(cluster.brokers), await cluster.release()
    if there != brokers:
        text = f"{len(wanted)} conversations need {brokers} brokers, this Apache Kafka has {there}"
        print(text, file=sys.stderr)
        return {}, release
    if any(c.is_old != OLD_KAFKA.startswith(release) for c in wanted):
        print(f"{len(wanted)} conversations are not for Apache Kafka {release}", file=sys.stderr)
        return {}, release
    try:
        return await hold(wanted, cluster, Progress("Apache Kafka", wanted)), release
    finally:
        await cluster.tidy()


def _by_cluster(wanted: Sequence[Conversation]) -> dict[tuple[int, bool, bool], list[Conversation]]:
    """The conversations that can run with one cluster: by its number of brokers, whether it has
    an authorizer, and whether it is the old release."""
    lots: dict[tuple[int, bool, bool], list[Conversation]] = {}
    for conversation in wanted:
        kind = conversation.brokers, conversation.has_authorizer, conversation.is_old
        lots.setdefault(kind, []).append(conversation)
    return lots


def main() -> int:
    parser = argparse.ArgumentParser(
        prog="python -m dev.conformance",
        description=__doc__,
        formatter_class=argparse.RawDescriptionHelpFormatter,
    )
    env = os.environ.get

    def flag(name: str, variable: str, text: str) -> None:
        text = f"{text} ({variable}=1)"
        parser.add_argument(name, action="store_true", default=bool(env(variable)), help=text)

    parser.add_argument(
        "--only",
        default=env("ONLY") or "*",
        metavar="NAME",
        help="conversations whose name matches or contains this (ONLY)",
    )
    parser.add_argument(
        "--kafka",
        default=env("KAFKA_BOOTSTRAP", ""),
        metavar="HOST:PORT",
        help="an Apache Kafka that runs, with an authorizer for --sequences (KAFKA_BOOTSTRAP)",
    )
    flag("--kept", "KEPT", "compare with the answers that are kept; needs no Java")
    flag("--new", "NEW", "conversations of which an answer is not kept yet")
    flag("--record", "RECORD", "keep what Apache Kafka answers")
    flag("--reasons", "REASONS", "show the differences that have a reason too")
    parser.add_argument(
        "--sequences",
        type=int,
        default=int(env("SEQUENCES") or 0),
        metavar="N",
        help="hold N random sequences of requests instead (SEQUENCES)",
    )
    parser.add_argument(
        "--seed",
        type=int,
        default=int(env("SEED") or 0),
        metavar="S",
        help="the seed of the first of them (SEED)",
    )
    parser.add_argument(
        "--page",
        action="store_true",
        help="write docs/reference/differences.md from the reasons, and end",
    )
    options = parser.parse_args()
    logging.getLogger().addHandler(logging.NullHandler())  # Pegel's messages about unusual requests
    if options.page:
        page.PATH.write_text(page.text())
        return 0
    if options.sequences:
        return command.run(
            options.sequences,
            options.seed,
            options.only,
            options.kafka,
            record=options.record,
            every=options.reasons,
        )
    wanted = conversations(options.only)
    before = kept.read(wanted)
    if options.new:
        wanted = [c for c in wanted if any((c.name, v) not in before for v in c.versions)]
    if not wanted:
        new = "new " if options.new else ""
        print(f"no {new}conversation is called {options.only!r}", file=sys.stderr)
        return 2
    theirs, version = before, kept.kafka_version()
    if not options.kept:
        theirs, version = _ask_kafka(wanted, options.kafka)
        changed = sorted({key[0] for key in theirs if before.get(key, theirs[key]) != theirs[key]})
        if changed:
            print(f"Apache Kafka answers {len(changed)} otherwise than is kept: {changed}\n")
        if options.record:
            kept.write(conversations(), theirs, version)
    answered = {name for name, _ in theirs}
    held = [c for c in wanted if c.name in answered]
    ours: Answers = {}
    for (brokers, authorizer, _), lot in _by_cluster(held).items():
        ours |= asyncio.run(_ask_pegel(lot, brokers, authorizer=authorizer))
    whole = options.only == "*" and not options.new and len(held) == len(wanted)
    return _report(held, theirs, ours, version, all_of_them=options.reasons, whole=whole)


def _report(
    held: Sequence[Conversation],
    theirs: Answers,
    ours: Answers,
    version: str,
    *,
    all_of_them: bool,
    whole: bool,
) -> int:
    """Prints the differences; returns the exit code. ``whole``: every conversation ran, so an
    unused reason is an error."""
    known, told = reasons(), Told()
    same = with_reason_only = 0
    missing: list[str] = []
    every: list[Difference] = []
    for conversation in held:
        found: list[Difference] = []
        for spoken in conversation.versions:
            key = (conversation.name, spoken)
            if key in theirs:
                found += differences(*key, theirs[key], ours[key])
            else:
                missing.append(conversation.name)
        every += found
        with_reason, without = explained(found, known)
        same += not found
        with_reason_only += bool(found) and not without
        for block in told.blocks(without):
            print(f"{block}\n")
        for title, those in with_reason.items() if all_of_them else ():
            for block in told.blocks(those):
                print(f"{block}\n  reason: {title}\n")
    without_reason = len(held) - same - with_reason_only
    if told.repeated:
        print(f"{told.repeated} more differences of the same kinds: ONLY='NAME' shows those of one")
    if missing:
        print(f"{len(missing)} answers are not kept, first {missing[0]}: make conformance RECORD=1")
    for pattern in idle(every, known) if whole and not missing else ():
        print(f"a reason for nothing, in dev/conformance/differences.yaml: {pattern}")
    releases = " and ".join(sorted({OLD_KAFKA if c.is_old else version for c in held}))
    print(
        f"{len(held)} conversations with Apache Kafka {releases}: {same} the same, "
        f"{with_reason_only} different with a reason, {without_reason} different without"
    )
    return 1 if without_reason or missing else 0


if __name__ == "__main__":
    # Ending this program also ends the servers that it started, undisturbed by a second signal.
    try:
        with Interrupt() as interrupt, interrupt.at_once():
            sys.exit(main())
    except KeyboardInterrupt:
        sys.exit(INTERRUPTED)
    except ClusterError as error:
        sys.exit(f"error: {error}")
