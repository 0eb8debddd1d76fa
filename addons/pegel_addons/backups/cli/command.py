"""``pegel backup``: backs up a cluster, and restores it."""

from __future__ import annotations

import asyncio
import os
import sys
import time
from collections.abc import Awaitable, Callable, Iterator
from contextlib import contextmanager
from pathlib import Path
from typing import TYPE_CHECKING, TypeVar

import click

from pegel.text.plurals import counted
from pegel.types import TopicPartition
from pegel_addons.backups.cli.salvage_report import report_salvaged
from pegel_tools.cli.cluster.move_progress import pace_text
from pegel_tools.cli.shared.group import Group
from pegel_tools.cli.shared.options import (
    cluster_options,
    connect,
    explain,
    fail,
    json_option,
    parse_settings,
    run,
)
from pegel_tools.cli.shared.output import echo, print_json, print_table, show_progress
from pegel_tools.cli.shared.value_types import RATE, Directory
from pegel_tools.cli.shared.vocabulary import preview_options, time_option
from pegel_tools.sizes import size_text

if TYPE_CHECKING:
    from pegel_addons.backups.creating.create import Created
    from pegel_addons.backups.storage.format import Extent, Moment
    from pegel_addons.backups.storage.stores import Store
    from pegel_tools.copying.pace import Progress

T = TypeVar("T")

# Between two lines if there is no terminal.
_LINE_INTERVAL = 30.0
_TERMINAL_INTERVAL = 0.2
# Users' credentials are in the files, and records may be confidential.
_ONLY_OWNER = 0o077
_UNFINISHED = (
    "the restore is unfinished, and its topics may reject producers: the same command continues it"
)
_LOW_TOKENS = (
    "fencing tokens may be lower than before the backup, because a node runs an earlier release "
    "or this user is no administrator: change that, and repeat the restore before programs use "
    "locks"
)
_NOT_NOTED = (
    "the damage could not be recorded for the next backup: run `pegel backup verify` as a user who "
    "may write there"
)

_place = click.argument("place", metavar="BACKUP")
_limit_option = click.option(
    "--limit",
    type=RATE,
    metavar="RATE",
    help="Copy at most this much, such as 20MB/s. [default: as fast as possible]",
)


@click.group(cls=Group)
def backup() -> None:
    """Back up a cluster, and restore it to a chosen time.

    BACKUP is a directory, or s3://BUCKET/FOLDER of an S3-compatible store. For that, install
    obstore with pip, and set AWS_ACCESS_KEY_ID, AWS_SECRET_ACCESS_KEY and AWS_ENDPOINT_URL.

    \b
    pegel backup create /backup/pegel    run it regularly: copies only what is new
    pegel backup list /backup/pegel
    pegel backup restore /backup/pegel --until 2026-11-23T20:05
    """


@backup.command()
@_place
@cluster_options
@click.option(
    "--topic",
    "topics",
    multiple=True,
    metavar="TOPIC",
    help="Of the topics, only this one, and the groups' offsets in it; may be repeated.",
)
@click.option(
    "--without-topics",
    is_flag=True,
    help="Only users, ACLs, quotas, settings of groups and shared state, to copy them to another "
    "cluster.",
)
@_limit_option
@json_option()
def create(
    place: str,
    bootstrap: str,
    timeout: float,
    topics: tuple[str, ...],
    without_topics: bool,
    limit: float | None,
    as_json: bool,
) -> None:
    """Copy what is new since the last backup.

    Saves topics with their records and settings, groups with their offsets and settings, quotas,
    ACLs, users and shared state. Clients can continue to write. If the command is interrupted, run
    it again: it continues. The files contain the users' SCRAM credentials: keep them secret. Only
    their owner can read them.

    Each run checks a share of the earlier files, and copies topics again whose files are missing
    or damaged. The command saves what it can, names what is missing, and exits with 1 if partitions
    or groups are unavailable, a batch in the cluster is damaged, or transactions may be split. The
    same applies if the user may not see all topics and shared values, and has not given --topic.

    \b
    pegel backup create /backup/pegel
    pegel backup create /backup/pegel --limit 20MB/s
    pegel backup create s3://backups/pegel
    """
    if topics and without_topics:
        raise click.UsageError("give either --topic or --without-topics")
    os.umask(_ONLY_OWNER)
    store = _open(place, create=True)

    async def work() -> None:
        from pegel.text.plurals import some
        from pegel_addons.backups.creating.create import create

        announced: set[TopicPartition] = set()

        def on_wait(partitions: list[TopicPartition]) -> None:
            if new := [str(tp) for tp in partitions if tp not in announced]:
                announced.update(partitions)
                echo(f"waiting for an open transaction in {some(new)} to end", err=True)

        async with connect(bootstrap, timeout) as client:
            done = await create(
                client,
                store,
                timeout=timeout,
                with_topics=not without_topics,
                only=topics,
                limit=limit,
                on_progress=_shown(as_json),
                on_check=_shown(as_json, "of earlier backups checked"),
                on_wait=on_wait,
            )
        _report_created(done, as_json=as_json)
        if done.hidden:
            fail(
                f"this backup lacks {some(done.hidden)}, which this user is not authorized to see: "
                "let it read all topics, or name the ones to back up with --topic"
            )
        if done.hidden_values:
            fail(
                f"this backup lacks {counted(done.hidden_values, 'shared value')} that this user "
                "is not authorized to see: run `pegel rights allow USER describe --transaction '*'`"
            )
        if done.moment.may_revive:
            fail(
                f"this backup may have deleted keys of {some(done.moment.may_revive)}: reading "
                "took longer than delete.retention.ms, so it may have missed tombstones. Raise "
                "that setting of the topic, or --limit, and back up again"
            )
        if done.overtaken and not done.unavailable:
            fail(
                f"this backup can be restored, but may lack keys of {some(done.overtaken)}: "
                "compaction replaced records faster than they were copied. Back up with a higher "
                "--limit, or set min.compaction.lag.ms=60000 for the topic"
            )
        if done.moment.may_be_split and not (done.unavailable or done.groups_unavailable):
            why = done.why_split or "a transaction did not end; `pegel transactions` shows it"
            fail(f"this backup can be restored, but may have parts of transactions: {why}")
        if not done.moment.is_complete:
            fail(
                "this backup can be restored, but is incomplete because a part of the cluster is "
                "unavailable or damaged: see `pegel cluster health`, and back up again after the "
                "repair"
            )

    _run_with(store, work, "this backup is unfinished; the same command continues it")


def _report_created(done: Created, *, as_json: bool) -> None:
    from pegel_addons.backups.storage.format import time_text

    if done.not_noted:
        echo(f"the cluster's metric does not show this backup: {done.not_noted}", err=True)
    topics = done.moment.topics
    if as_json:
        print_json(
            {
                **_described(done.moment),
                "bytes_copied": done.bytes_copied,
                "read_again": done.again,
                "missed": [
                    {"topic": tp.topic, "partition": tp.partition, "offsets": lost}
                    for tp, lost in done.missed.items()
                ],
                "held_back": [
                    {"topic": tp.topic, "partition": tp.partition} for tp in done.held_back
                ],
                "hidden": done.hidden,
                "hidden_values": done.hidden_values,
                "may_lack_keys": done.overtaken,
                "may_revive_keys": done.moment.may_revive,
                "transactions_may_be_split": done.moment.may_be_split,
                "unavailable": [
                    {"topic": tp.topic, "partition": tp.partition, "reason": why}
                    for tp, why in done.unavailable.items()
                ],
                "groups_unavailable": done.groups_unavailable or None,
            }
        )
        return
    for topic, why in sorted(done.again.items()):
        echo(f"{topic}: copied from its beginning, because {why}")
    for tp, lost in sorted(done.missed.items()):
        echo(
            f"{tp}: retention has deleted {lost:,} offsets since the last backup; back up more "
            "often"
        )
    for tp in sorted(done.held_back):
        echo(
            f"{tp}: the backup ends before a transaction that is still open; `pegel transactions` "
            "shows it"
        )
    extents = {topic.name: topic.partitions for topic in topics}
    for name, number, complete_ms in done.moment.behind:
        tp = TopicPartition(name, number)
        kept = _kept_text(extents[name][number], complete_ms)
        echo(f"{tp} could not be read ({done.unavailable[tp]}); the backup has {kept}")
    if done.groups_unavailable:
        echo(
            f"not all groups could be read ({done.groups_unavailable}); the missing ones keep "
            "their offsets from the last backup"
        )
    what = counted(len(topics), "topic") if topics else done.moment.access_text
    echo(
        f"backed up {what} as of {time_text(done.moment.taken_ms)}; "
        f"copied {size_text(done.bytes_copied)}"
    )


def _kept_text(extent: Extent, complete_ms: int) -> str:
    from pegel_addons.backups.storage.format import PARTLY_LOST_MS, time_text

    offsets = f"only its offsets {extent.start} to {extent.end - 1}"
    if complete_ms == PARTLY_LOST_MS:
        return f"{offsets}, and no file with the others"
    return f"{offsets}, as of {time_text(complete_ms)}" if complete_ms else "nothing of it"


@backup.command("list")
@_place
@json_option()
def list_moments(place: str, as_json: bool) -> None:
    """List the times at which backups were made.

    Any time in between can be restored as well. A backup is listed as damaged if files are
    missing, or if `verify` or `restore` has found damage in them.
    """
    from pegel_addons.backups.upkeep.verify import with_known_damage

    store = _open(place)
    # One at a time: there may be thousands of them, with thousands of topics.
    if as_json:
        found = _with(store, lambda: [_listed(*one) for one in with_known_damage(store)])
        print_json({"moments": found})
        return
    rows = _with(store, lambda: [_row(*one) for one in with_known_damage(store)])
    if not rows:
        echo("no backup was finished; `pegel backup create` continues the last one")
        return
    columns = ["time", "topics", "partitions", "offsets", "groups", "users", "complete"]
    print_table(columns, rows, right=range(1, 6))


def _listed(moment: Moment, is_damaged: bool) -> dict[str, object]:
    is_complete = moment.is_complete and not is_damaged
    return _described(moment) | {"complete": is_complete, "damaged": is_damaged}


def _row(moment: Moment, is_damaged: bool) -> list[object]:
    from pegel_addons.backups.storage.format import time_text

    partitions = [extent for topic in moment.topics for extent in topic.partitions]
    return [
        time_text(moment.taken_ms),
        len(moment.topics),
        len(partitions),
        sum(extent.end - extent.start for extent in partitions),
        _groups(moment),
        len({user.user for user in moment.users}),
        "damaged" if is_damaged else "yes" if moment.is_complete else "no",
    ]


@backup.command(short_help="Make a backup from replicas that were set aside.")
@_place
@click.argument(
    "directories",
    metavar="DIRECTORY...",
    nargs=-1,
    required=True,
    type=Directory(Path),
)
@click.option(
    "--all", "everything", is_flag=True, help="Take all replicas: for the files of a stopped node."
)
@json_option()
def salvage(place: str, directories: tuple[Path, ...], everything: bool, as_json: bool) -> None:
    """Make a new backup from replicas or journals that were set aside, to restore their records.

    DIRECTORY is a broker's data directory, a copy of it, or the folder of one replica. It is only
    read, and no cluster is needed. Of several replicas of a partition, the most recent is taken,
    with what the journal adds to it. The files contain no settings and no offsets of groups, so
    restored topics keep all their records until you change that. Exits with 1 if files are damaged.

    \b
    pegel backup salvage /backup/salvaged /var/lib/pegel    takes *-stray folders
    pegel backup salvage /backup/salvaged node-1.old node-2.old --all
    pegel backup restore /backup/salvaged
    """
    from pegel_addons.backups.salvaging.salvage import salvage

    os.umask(_ONLY_OWNER)
    store = _open(place, create=True)

    async def work() -> None:
        now_ms, show = time.time_ns() // 1_000_000, _shown(as_json)
        done = await salvage(
            directories, store, now_ms, only_strays=not everything, on_progress=show
        )
        report_salvaged(done, place, as_json=as_json)

    _run_with(store, work, "this backup is unfinished; run the command again")


@backup.command()
@_place
@json_option()
def verify(place: str, as_json: bool) -> None:
    """Read all backups in BACKUP, and check that each can be restored.

    Exits with 1 if something is damaged or missing. Damaged files are noted in BACKUP, so that the
    next backup copies their topics again.
    """
    from pegel_addons.backups.upkeep.verify import verify

    store = _open(place)

    def show(done: int, total: int) -> None:
        if sys.stderr.isatty() and not as_json:
            show_progress(f"{size_text(done)} of {size_text(total)}")

    found = _with(store, lambda: verify(store, show))
    if sys.stderr.isatty() and not as_json:
        show_progress("")
    if found.not_noted:
        echo(f"{_NOT_NOTED} ({found.not_noted})", err=True)
    if found.is_last_incomplete:
        echo(
            "the last backup is incomplete: it could not read a part of the cluster, or may have "
            "parts of transactions or lack compacted keys",
            err=True,
        )
    if as_json:
        print_json(
            {
                "moments": found.moments,
                "data_files": found.data_files,
                "bytes": found.size,
                "problems": found.problems,
                "last_can_be_restored": found.is_last_sound,
            }
        )
        sys.exit(bool(found.problems))
    for problem in found.problems:
        echo(problem)
    if found.problems:
        advice = (
            "the last backup is not affected, and `pegel backup prune` removes earlier ones"
            if found.is_last_sound
            else "run `pegel backup create`, which copies again what the cluster still has"
        )
        fail(f"{counted(len(found.problems), 'problem')}: {advice}")
    echo(f"{counted(found.moments, 'backup')} can be restored; read {size_text(found.size)}")


@backup.command()
@_place
@cluster_options
@time_option(
    "--until",
    text="Leave out what was written later; by default, the last backup is restored.",
    past=True,
)
@click.option(
    "--topic",
    "topics",
    multiple=True,
    metavar="TOPIC",
    help="Only this topic, and the groups' offsets in it; may be repeated.",
)
@click.option(
    "--as",
    "new_name",
    metavar="NAME",
    help="Restore the one --topic under this name, without the groups' offsets.",
)
@click.option(
    "--set",
    "changes",
    multiple=True,
    metavar="KEY=VALUE",
    help="Give all topics this setting, such as retention.ms=-1 to keep old records.",
)
@click.option("--unset", multiple=True, metavar="KEY", help="Leave out this setting of topics.")
@preview_options("Restore the backup.", default=True)
@_limit_option
@json_option()
def restore(
    place: str,
    bootstrap: str,
    timeout: float,
    until: int | None,
    topics: tuple[str, ...],
    new_name: str | None,
    changes: tuple[str, ...],
    unset: tuple[str, ...],
    execute: bool,
    limit: float | None,
    as_json: bool,
) -> None:
    """Restore a backup into an empty cluster.

    It first reads the backup and checks the cluster, and writes nothing if something is in the way,
    or if retention would delete more than a tenth of a restored partition. With --until, it also
    writes nothing unless the backups reach that time in every topic.
    Records keep their offsets. Only a cluster of Apache Kafka assigns new ones; the offsets of
    groups are then adapted. If the command is interrupted, run it again: it continues. Topics
    reject producers until it has finished. Users keep their passwords.

    \b
    pegel backup restore /backup/pegel --dry-run
    pegel backup restore /backup/pegel
    pegel backup restore /backup/pegel --until 2026-11-23T20:05
    pegel backup restore /backup/pegel --topic orders --as old-orders --until 1d
    pegel backup restore /backup/pegel --topic orders --set retention.ms=-1
    """
    from pegel.errors import PegelError
    from pegel_addons.backups.cli.restore_report import damage_text, report_plan, report_restored
    from pegel_addons.backups.restoring.plan import RestoreRefusedError
    from pegel_addons.backups.restoring.restore import carry_out, check

    if new_name is not None and len(set(topics)) != 1:
        raise click.UsageError("--as needs exactly one --topic")
    settings: dict[str, str | None] = {**parse_settings(changes, "--set"), **dict.fromkeys(unset)}
    store = _open(place)

    async def work() -> None:
        async with connect(bootstrap, timeout) as client:
            try:
                checked = await check(
                    client,
                    store,
                    timeout=timeout,
                    until_ms=until,
                    only=topics,
                    rename=None if new_name is None else {topics[0]: new_name},
                    settings=settings,
                    on_progress=_shown(as_json, "checked"),
                )
            except RestoreRefusedError as refusal:
                for reason in refusal.reasons:
                    echo(reason, err=True)
                raise PegelError("nothing was restored, and the cluster is unchanged") from None
            if not execute:
                report_plan(checked.plan, as_json=as_json)
            else:
                try:
                    done = await carry_out(
                        client, checked, timeout=timeout, limit=limit, on_progress=_shown(as_json)
                    )
                except Exception:
                    echo(_UNFINISHED, err=True)
                    raise
                report_restored(done, checked.plan, as_json=as_json)
                if done.has_low_tokens and not topics:
                    fail(_LOW_TOKENS)
                if done.has_low_tokens:  # single topics can be restored with fewer rights
                    echo(_LOW_TOKENS, err=True)
        if checked.damaged:
            fail(damage_text(checked.damaged))

    _run_with(store, work, "run the same command again; unfinished topics may reject producers")


@backup.command()
@_place
@time_option(
    "--before-time",
    "before",
    text="Remove older backups.",
    past=True,
    required=True,
)
@preview_options("Remove them.", default=False)
@json_option()
def prune(place: str, before: int, execute: bool, as_json: bool) -> None:
    """Remove old backups, and the records that only they contain.

    Records that later backups need are kept, and so is the last backup. A file that has both kinds
    of records is rewritten once more than a quarter of it is unneeded.

    If files of all later backups are missing or known to be damaged, old backups stay, back to the
    newest one that can be restored, and the command exits with 1. Run `pegel backup verify` first
    to find damage within files.

    \b
    pegel backup prune /backup/pegel --before-time 30d
    pegel backup prune /backup/pegel --before-time 30d --execute
    """
    from pegel_addons.backups.upkeep.prune import prune

    store = _open(place)
    if execute:
        store.close()
        store = _open(place, create=True)
    spared: list[str] = []
    removed, size = _with(
        store, lambda: prune(store, before, execute=execute, on_spared=spared.append)
    )
    if as_json:
        print_json({"executed": execute, "moments": removed, "bytes": size})
    else:
        text = f"{counted(removed, 'backup')} and {size_text(size)} of records"
        echo(f"removed {text}" if execute else f"would remove {text}: add --execute to do it")
    if spared:
        fail(
            f"{counted(len(spared), 'old backup')} must stay, because files of all later ones are "
            "missing or damaged: run `pegel backup create`, and prune again"
        )


def _open(place: str, *, create: bool = False) -> Store:
    from pegel_addons.backups.storage.format import BackupError
    from pegel_addons.backups.storage.stores import open_store

    try:
        return open_store(place, create=create)
    except BackupError as error:
        fail(explain(error))
        raise


def _with(store: Store, work: Callable[[], T]) -> T:
    from pegel_addons.backups.storage.format import BackupError

    try:
        with _noting_damage(store):
            return work()
    except BackupError as error:
        fail(explain(error))
        raise
    finally:
        store.close()


def _after_damage(store: Store, path: str) -> str:
    """Note a damaged data file for the next backup, and return advice."""
    from pegel_addons.backups.storage.format import BackupError, number_of
    from pegel_addons.backups.storage.inventory import Inventory

    if (number := number_of(path)) is None:
        return "move this file away to use the other backups"
    try:
        Inventory(store).note_damage(number)
    except BackupError:
        return _NOT_NOTED
    return "the next backup copies again what the cluster still has"


@contextmanager
def _noting_damage(store: Store) -> Iterator[None]:
    from pegel_addons.backups.storage.format import BackupError, DamagedFileError

    try:
        yield
    except DamagedFileError as error:
        raise BackupError(f"{error}; {_after_damage(store, error.path)}") from None


def _run_with(store: Store, work: Callable[[], Awaitable[None]], advice: str) -> None:
    """Run a command's work; ``advice`` says what to do after Ctrl-C."""

    async def noting() -> None:
        with _noting_damage(store):
            try:
                await work()
            except asyncio.CancelledError:
                if sys.stderr.isatty():
                    show_progress("")
                echo(f"interrupted: {advice}", err=True)
                raise

    _with(store, lambda: run(noting()))


def _described(moment: Moment) -> dict[str, object]:
    return {
        "taken_ms": moment.taken_ms,
        "cluster_id": moment.cluster_id,
        "topics": len(moment.topics),
        "groups": _groups(moment),
        "complete": moment.is_complete,
    }


def _groups(moment: Moment) -> int:
    return len(moment.groups) + len(moment.share_groups)


def _shown(quiet: bool, verb: str = "copied") -> Callable[[Progress], None]:
    """Shows progress on a terminal, or an occasional line for logs."""
    terminal = sys.stderr.isatty()
    interval = _TERMINAL_INTERVAL if terminal else _LINE_INTERVAL
    began = time.monotonic()
    next_at = began + interval

    def show(now: Progress) -> None:
        nonlocal next_at
        at_end = terminal and now.offsets_done >= now.offsets_total
        if quiet or (time.monotonic() < next_at and not at_end):
            return
        next_at = time.monotonic() + interval
        if at_end:
            show_progress("")
            return
        seconds = max(time.monotonic() - began, 0.001)
        share = now.offsets_done / max(now.offsets_total, 1)
        left = seconds / share - seconds if share else None
        text = (
            f"{share:.0%}, {size_text(now.bytes_done)} {verb}, "
            f"{pace_text(now.bytes_done / seconds, left)}"
        )
        if terminal:
            show_progress(text)
        else:
            echo(text, err=True)

    return show
