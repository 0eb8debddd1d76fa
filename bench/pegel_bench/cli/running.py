"""Runs a command: starts its clusters, reports the results, and chooses the exit code."""

from __future__ import annotations

import contextlib
import sys
from collections.abc import Callable
from dataclasses import replace
from functools import partial
from typing import TYPE_CHECKING, Any

import click

from pegel_bench.cli.shared import Shared, check_comparisons, check_delay, check_shared
from pegel_bench.shared.options import (
    INTERRUPTED,
    LIMIT_MISSED,
    METRICS_PORT,
    RUN_FAILED,
    UNFINISHED,
    WRONG_OPTION,
    bootstrap_source,
    check_files,
    how_to_start_own,
    typed,
    write_results,
)
from pegel_tools.cli.shared.login import chosen_login
from pegel_tools.cli.shared.options import chosen_tls, parse_settings
from pegel_tools.cli.shared.output import echo
from pegel_tools.sizes import size_text

if TYPE_CHECKING:
    from rich.console import Console

    from pegel_bench.results.result import Row
    from pegel_bench.run.bench import Bench, Watcher
    from pegel_bench.run.fleet import Interrupt
    from pegel_bench.systems.targets import Plan, Target

# For tables written to a file or a pipe.
PLAIN_WIDTH = 160
_COMPARED_ROUNDS = 3


def run(
    options: Shared,
    work: Callable[[Bench], None],
    about: str = "",
    setup: dict[str, Any] | None = None,
) -> None:
    """Start the targets, run ``work`` with a ``Bench``, and report; errors become one line.

    ``about`` is printed first, to announce what will be measured. ``setup`` is for the report,
    and defaults to the options.

    The exit codes are in ``shared.options``. An interrupted run reports its partial results.
    """
    from rich.console import Console

    from pegel.errors import BrokerError, PegelError
    from pegel.protocol.errors import ErrorCode
    from pegel.testing import ClusterError
    from pegel_bench.probes import costs
    from pegel_bench.report.metrics import Metrics
    from pegel_bench.report.screen import Screen
    from pegel_bench.results.limits import Limits
    from pegel_bench.run.bench import Watcher
    from pegel_bench.run.fleet import Interrupt
    from pegel_bench.shared.errors import WrongOptionError
    from pegel_bench.systems.targets import kill_own, targets

    as_json, setup = options.as_json, setup or options.setup()
    check_shared(options)
    check_delay(options)
    check_comparisons(options)
    check_files(options.compared_files)
    _check_topics(options)
    console = Console(stderr=as_json)
    if not console.is_terminal:
        console = Console(stderr=as_json, width=PLAIN_WIDTH)
    plan = _plan(options)
    bench: Bench | None = None
    found: list[Target] = []
    problem, is_mistake = "", False
    if about:
        console.print(about, highlight=False, markup=False, soft_wrap=True)
    with contextlib.ExitStack() as stack:
        interrupt = stack.enter_context(Interrupt())
        screen = stack.enter_context(Screen(console))
        metrics = Metrics()

        def update(text: str, phase: str, figures: list[dict[str, Any]]) -> None:
            screen.update(text, phase, figures)
            metrics.update(text, phase, figures)

        def done(row: Row) -> None:
            screen.done(row)
            metrics.done(row)

        watcher = Watcher(screen.say, update, done, metrics.begin)
        try:
            if options.costs:
                costs.check()
            if options.prometheus is not None:
                port = stack.enter_context(metrics.serving(options.prometheus))
                console.print(f"metrics on http://127.0.0.1:{port}/metrics", highlight=False)
            else:
                try:
                    stack.enter_context(metrics.serving(METRICS_PORT))
                except PegelError as error:  # another benchmark may have the port
                    if console.is_terminal:
                        console.print(f"{error}; Grafana will not show this run", highlight=False)
            clusters = stack.enter_context(contextlib.ExitStack())
            for count in sorted(options.broker_counts):
                clusters.close()
                found = []
                with interrupt.at_once():
                    found = clusters.enter_context(
                        targets(replace(plan, brokers=count), screen.say)
                    )
                earlier_rows = [] if bench is None else bench.report.rows
                bench = _bench(options, found, watcher, interrupt, setup)
                bench.report.rows += earlier_rows
                bench.cluster_case = {"brokers": count} if options.broker_counts[1:] else {}
                _announce(console, bench)
                work(bench)
                if interrupt.asked:
                    break
        except (PegelError, ClusterError, OSError) as error:
            problem = _explain(error, has_begun=bench is not None)
            is_mistake = isinstance(error, WrongOptionError) or (
                isinstance(error, BrokerError) and error.code == ErrorCode.INVALID_CONFIG
            )
        except (KeyboardInterrupt, SystemExit):  # the console exits if its pipe is closed
            interrupt.asked = True
        interrupt.end()
        if interrupt.asked:
            kill_own(found, screen.say)
    told = True
    limits = Limits(options.max_p99_ms, options.min_mb_per_s, options.min_records_per_s)
    try:
        if bench is not None and (bench.report.rows or not problem):
            bench.report.error = problem
            bench.report.goals += limits.goals(bench.report)
            told = _report(options, console, bench)
    finally:
        if bench is not None:
            _name_leftovers(bench)
    if problem:
        echo(f"pegel: {problem}", err=True)
        has_failures = bench is not None and bench.report.failures
        sys.exit(WRONG_OPTION if is_mistake and not has_failures else RUN_FAILED)
    if interrupt.asked:
        measured = bench is not None and bench.report.rows
        left = "the results above are partial" if measured else "nothing was measured"
        click.echo(f"pegel: interrupted: {left}", err=True)
        sys.exit(INTERRUPTED)
    if bench is None or not bench.report.ok:
        sys.exit(RUN_FAILED)
    code = _check_limits(bench, has_limits=limits != Limits())
    sys.exit(code or (UNFINISHED if bench.leftovers or not told else 0))


def _check_topics(options: Shared) -> None:
    """Raises click.UsageError: the brokers that would be started could not create the topics."""
    from pegel.runtime import entry_points

    config = options.topic_settings
    if options.bootstrap is not None:
        return
    _replication_for(options, options.brokers, options.brokers)
    try:
        if config:
            entry_points.load("pegel.bench", "validate_topic_configs")(config)
    except ValueError as error:
        raise click.BadParameter(str(error), param_hint="--topic-config") from None


def _bench(
    options: Shared,
    found: list[Target],
    watcher: Watcher,
    interrupt: Interrupt,
    setup: dict[str, Any],
) -> Bench:
    """Prepare the measurements on clusters that are running. Raises PegelError, OSError."""
    from pegel_bench.probes.flush_time import flush_ms
    from pegel_bench.run.bench import Bench
    from pegel_bench.systems.durability import planned, waits_for_disk

    replication, min_insync = _replication(options, found)
    topic_config, first, saved = options.topic_settings, found[0], options.saved
    if topic_config.get("flush.messages") == "1":
        setup["sync"] = True
    if first.cluster is not None:
        setup["brokers"] = options.broker_counts if options.broker_counts[1:] else options.brokers
    if first.cluster is not None and waits_for_disk(planned(first, topic_config)):
        setup["data_folder"] = str(first.cluster.data_dir.parent)
        setup["flush_ms"] = flush_ms(first.cluster.data_dir)
    if options.first_warm_up is None:
        options.first_warm_up = 8.0 if len(found) > 1 else 0.0
    saved_rounds = max(row.round for row in saved.rows) if saved else 0
    bench = Bench(
        found,
        watcher,
        interrupt,
        setup,
        rounds=options.rounds or (max(_COMPARED_ROUNDS, saved_rounds) if saved or found[1:] else 1),
        processes=options.processes,
        replication=replication,
        min_insync=min_insync,
        seed=options.seed,
        first_warm_up=options.first_warm_up,
        topic_config=topic_config,
        budget_bytes=int(options.budget * 1e6) if options.budget else None,
        costs=options.costs,
    )
    bench.report.saved, bench.report.max_regression = saved, options.max_regression
    return bench


def _check_limits(bench: Bench, *, has_limits: bool) -> int:
    """Name each limit that was not shown to hold, and return the exit code."""
    from pegel_bench.report import changes, goals
    from pegel_bench.results.verdict import judge

    missed = goals.misses(judge(bench.report)) if has_limits else []
    missed += changes.misses(bench.report)
    for text in missed:
        click.echo(f"pegel: {text}", err=True)
    return LIMIT_MISSED if missed else 0


def _name_leftovers(bench: Bench) -> None:
    for leftover in bench.leftovers:
        click.echo(f"pegel: {leftover}", err=True)
    if errors := bench.staying_groups:
        click.echo(
            f"pegel: {len(errors):,} of the bench's groups will stay until the brokers expire "
            f"them: {_explain(errors[0], has_begun=True)}",
            err=True,
        )


def _announce(console: Console, bench: Bench) -> None:
    """Name each cluster that was not started here, before anything is written to it."""
    for target in bench.targets:
        if target.cluster is not None:
            continue
        is_first = target.bootstrap == bench.targets[0].bootstrap
        source = bootstrap_source() if is_first else "--compare"
        space = bench.space[target.name]
        free = "unknown" if space.at_first is None else size_text(space.at_first)
        console.print(
            f"measuring an existing cluster, from {source}: {target.version}\n"
            f"each measurement writes at most {size_text(space.usual(bench.replication))} to a "
            "topic of its own\n"
            f"replication factor {bench.replication}, free space {free}; "
            "other clients may slow down",
            highlight=False,
            markup=False,
            soft_wrap=True,
        )


def _plan(options: Shared) -> Plan:
    from pegel.config import parse_bootstrap
    from pegel_bench.load.access import log_in_all
    from pegel_bench.load.encryption import encrypt_all
    from pegel_bench.systems.targets import Plan

    if options.bootstrap is not None:
        if tls := chosen_tls():
            if "kafka" in options.compare:
                raise click.UsageError(
                    "--compare kafka starts brokers without your certificates: name an existing "
                    "cluster with the same CA (--compare NAME=HOST:PORT)"
                )
            encrypt_all(tls)
        if chosen := chosen_login():
            if "kafka" in options.compare:
                raise click.UsageError(
                    "--compare kafka starts brokers without authentication: name an existing "
                    "cluster with the same user (--compare NAME=HOST:PORT)"
                )
            log_in_all(chosen)
        try:
            parse_bootstrap(options.bootstrap)
        except ValueError as error:
            raise click.BadParameter(str(error), param_hint="--bootstrap") from None
    return Plan(
        bootstrap=options.bootstrap,
        compare=tuple(text for text in options.compare if text not in options.compared_files),
        brokers=options.brokers,
        settings=parse_settings(options.settings, "--set"),
        kafka_settings=parse_settings(options.kafka_settings, "--kafka-set"),
        kafka_heap=options.kafka_heap,
        tls=typed("tls") and options.bootstrap is None,
        timeout=options.timeout,
        separate_roles=options.separate_roles,
        delay_ms=options.delay_ms,
        distant_broker=options.distant_broker,
        no_sync=options.sync is False,
        like_for_like=options.wants_like_for_like,
    )


def _replication(options: Shared, found: list[Target]) -> tuple[int, int]:
    """As requested, or what every target supports. Raises PegelError: unreachable."""
    from pegel_bench.systems.targets import broker_count

    running = [broker_count(target) for target in found]
    # Brokers that are down get replicas too, so a cluster can be measured with a short ISR.
    brokers = min(count + len(t.brokers_down) for count, t in zip(running, found, strict=True))
    return _replication_for(options, brokers, min(running))


def _replication_for(options: Shared, brokers: int, running: int) -> tuple[int, int]:
    """Return the replication factor and min.insync.replicas. Raises click.BadParameter."""
    replication = options.replication or min(3, running)
    if replication > brokers:
        raise click.BadParameter(
            f"must not exceed the number of brokers, {brokers}", param_hint="--replication"
        )
    min_insync = options.min_insync or min(2, replication)
    if min_insync > replication:
        raise click.BadParameter(
            f"must not exceed the replication factor, {replication}", param_hint="--min-insync"
        )
    if min_insync > running:
        raise click.BadParameter(
            f"must not exceed the number of running brokers, {running}",
            param_hint="--min-insync",
        )
    return replication, min_insync


def _explain(error: Exception, *, has_begun: bool) -> str:
    """One line: what went wrong, and what to do next."""
    from pegel.errors import ConnectionFailedError, RequestTimeoutError, is_shut_out
    from pegel_bench.results.advice import with_rights

    text = " ".join(str(error).split()) or type(error).__name__
    if isinstance(error, ConnectionFailedError | RequestTimeoutError) and not is_shut_out(error):
        if has_begun:
            text += "; `pegel cluster health` shows why"
        elif steps := how_to_start_own():
            text += f"; check the address, or {steps} to start a cluster here"
    return with_rights(text)


def _report(options: Shared, console: Console, bench: Bench) -> bool:
    """Write all reports; returns False if a file could not be written."""
    from pegel_bench.report import (
        changes,
        costs,
        files,
        glance,
        goals,
        markdown,
        page,
        picture,
        table,
    )
    from pegel_tools.cli.shared.output import print_json

    report = bench.report
    # The files come first, because the terminal or the pipe may be closed by now.
    written = {
        path: write_results(path, partial(write, report))
        for path, write in (
            (options.csv_file, files.write_csv),
            (options.markdown_file, markdown.write),
            (options.html_file, page.write),
            (options.picture_file, picture.write),
        )
        if path
    }
    # Printing exits if a pipe is closed, with a code that says nothing about the run.
    with contextlib.suppress(SystemExit):
        if options.as_json:
            print_json(files.document(report))
        else:
            at_a_glance = options.at_a_glance and report.rows
            (glance if at_a_glance else table).show(console, report)
            costs.show(console, report)
            goals.show(console, report)
        changes.show(console, report)  # also with --json, because a pass may have caveats
        for path in filter(written.get, written):
            console.print(f"wrote {path}", highlight=False, markup=False)
    return all(written.values())
