"""``pegel consume``: prints records as lines on standard output."""

from __future__ import annotations

import asyncio
import math
import shlex
import sys
import time
from bisect import bisect_left
from collections.abc import Awaitable, Callable, Mapping, Sequence
from contextlib import suppress
from functools import partial
from typing import TYPE_CHECKING

import click

from pegel.runtime.scheduling.timeouts import time_limit
from pegel.text.plurals import counted, some
from pegel_tools.cli.records.consume_limits import Limits
from pegel_tools.cli.records.csv_output import csv_heading
from pegel_tools.cli.records.garbage import collect_less_often
from pegel_tools.cli.records.last_records import find_last_records
from pegel_tools.cli.records.piped_records import LOOK_EVERY, PipedRecords, hides_its_reader
from pegel_tools.cli.records.printing import DecodedColumns, Style, Wanted, format_batch, select
from pegel_tools.cli.records.record_format import RecordFormat
from pegel_tools.cli.schemas.option import schema_registry_option, schemas_at
from pegel_tools.cli.shared.near_names import note_near_name
from pegel_tools.cli.shared.options import (
    arguments_checked,
    cluster_options,
    connect,
    fail,
    parse_pairs,
    run,
)
from pegel_tools.cli.shared.output import echo
from pegel_tools.cli.shared.topic_patterns import expand_patterns
from pegel_tools.cli.shared.value_types import SECONDS, Typed
from pegel_tools.cli.shared.vocabulary import (
    aliased_option,
    explains_patterns,
    is_pattern,
    partition_option,
    refuse_lists,
    side_option,
    side_value,
    time_option,
)

if TYPE_CHECKING:
    from pegel.client import AsyncClient
    from pegel.consumer.consumer import Consumer
    from pegel.types import ConsumerBatch, TopicPartition
    from pegel_tools.cli.schemas.decoder import Decoder

_END_POLL = 0.1
# Seconds for leaving the group after a signal and the last commit; a container gets ten in all.
_LEAVE_TIMEOUT = 1.5
# Seconds for the reader of a pipe to take the last records after a signal.
_READER_AFTER_SIGNAL = 1.0
# How long a broker may delay the response for a partition without records, when one is needed.
_END_FETCH_WAIT = 0.02
# After this many seconds without a record, check whether any can arrive at all.
_SILENCE = 3.0
# A pattern is compared with the cluster's topics at least this often, in seconds.
_LOOK_AGAIN_MAX = 2.0
_OFFSET_WORDS = {
    **dict.fromkeys(("beginning", "start", "oldest", "earliest"), "beginning"),
    **dict.fromkeys(("end", "newest", "latest"), "end"),
}


_OnRecords = Callable[["ConsumerBatch", DecodedColumns | None], None]


def _parse_offset(text: str) -> int | str:
    """Return a number, or "beginning" or "end" for one of kcat's and rpk's words."""
    try:
        return _OFFSET_WORDS.get(text.lower()) or int(text)
    except ValueError:
        raise ValueError(
            f"{text!r:.80} is not a whole number, `beginning` or `end`; see also --since, --until, "
            "--exit-at-end and --group"
        ) from None


def _topics(context: click.Context, argument: click.Parameter, given: tuple[str, ...]) -> object:
    if topics := tuple(dict.fromkeys((*side_value(context, "named_topics"), *given))):
        return topics
    if context.resilient_parsing:
        return ()
    raise click.MissingParameter(ctx=context, param=argument)


@click.command()
@click.argument("topics", nargs=-1, metavar="TOPICS...", callback=_topics)
@side_option("-t", "--topic", "named_topics", multiple=True, hidden=True)
@cluster_options
@partition_option("Read only this partition; may be repeated. [default: all]", multiple=True)
@aliased_option(
    "-g",
    "--group",
    also=["-G"],
    help="Consume as a member of this group, from its committed offsets. It commits only what was "
    "printed and read, so it takes no --key, --header, --latest or --count.",
)
@click.option(
    "--key",
    "keys",
    multiple=True,
    metavar="KEY",
    help="Print only the records with exactly this key; may be repeated.",
)
@click.option(
    "-H",
    "--header",
    "headers",
    multiple=True,
    metavar="NAME=VALUE",
    help="Print only the records with this header; may be repeated. A record needs each NAME, with "
    "one of the values given for it.",
)
@click.option(
    "--latest",
    is_flag=True,
    help="Read to the end, and then print the present record of each key, without deleted keys. "
    "--header and --max-records choose among those.",
)
@click.option(
    "--count",
    "counts",
    is_flag=True,
    help="Read to the end, and print only how many records would have been printed.",
)
@click.option(
    "--from-beginning",
    is_flag=True,
    help="Start at the oldest record. That is the default with --group (where the group has no "
    "offset), --key, --header, --latest, --count, --exit-at-end and --until.",
)
@click.option(
    "-o",
    "--offset",
    "start",
    type=Typed("offset", _parse_offset),
    metavar="N",
    help="Start at this offset in each partition; -5 starts with the last five records in each "
    "partition. Also `beginning` and `end`.",
)
@time_option("--since", text="Start at this time.", past=False)
@time_option(
    "--until",
    text="Stop each partition before its first record of this time or later.",
    past=False,
)
@aliased_option(
    "-n", "--max-records", also=["-c"], type=click.IntRange(min=1), help="Stop after this many."
)
@click.option("-e", "--exit-at-end", is_flag=True, help="Stop at the current end of the topic.")
@click.option(
    "--idle-timeout",
    type=SECONDS,
    help="Stop when no record has come for this long. The exit code is then 1 if there were fewer "
    "than --max-records.",
)
@click.option("--rack", default="", help="Read from a replica in this rack, if any (client.rack).")
@click.option(
    "--committed/--uncommitted",
    default=True,
    help="--uncommitted also prints the records of aborted and open transactions.",
)
@click.option("--with-keys", is_flag=True, help="Print the key and a tab before each value.")
@click.option("--json", "as_json", is_flag=True, help="Print one JSON document per record.")
@click.option(
    "--csv",
    "as_csv",
    is_flag=True,
    help="Print a table for a spreadsheet. An apostrophe precedes text that it would take for a "
    "formula, or for a number with other digits.",
)
@click.option(
    "-f",
    "--format",
    "layout",
    type=Typed("format", RecordFormat),
    help="Print exactly this for each record, as kcat does: %s value, %k key, %t topic, "
    "%p partition, %o offset, %T timestamp in milliseconds, %d date and time, %h headers, %S and "
    r"%K length of value and key (-1: null), %R length of value as four bytes, \n line end, "
    r"\t tab.",
)
@schema_registry_option
@explains_patterns
def consume(
    topics: tuple[str, ...],
    bootstrap: str,
    timeout: float,
    partition: tuple[int, ...],
    group: str | None,
    keys: tuple[str, ...],
    headers: tuple[str, ...],
    latest: bool,
    counts: bool,
    from_beginning: bool,
    start: int | str | None,
    since: int | None,
    max_records: int | None,
    exit_at_end: bool,
    committed: bool,
    with_keys: bool,
    as_json: bool,
    as_csv: bool,
    until: int | None,
    idle_timeout: float | None,
    rack: str,
    layout: RecordFormat | None,
    schema_registry: str | None,
) -> None:
    """Print the records of TOPICS as lines, until Ctrl-C or SIGTERM.

    By default, only new records are printed. A new group, a search for a key or a header, and a
    command that stops at the end start at the oldest record. A pattern also reads the topics that
    are created later. On a terminal, control characters in records are printed as escapes.

    \b
    pegel consume orders
    pegel consume orders --header source=shop --since 1h --count
    pegel consume accounts --latest --with-keys
    pegel consume orders --partition 0 --offset 1000 --max-records 10 --json
    pegel consume orders --since 10m --with-keys
    pegel consume orders --group billing
    pegel consume orders --key alice --exit-at-end --csv > alice.csv
    pegel consume orders refunds --since 2h --until 1h -f '%t %k: %s\\n'
    pegel consume orders --from-beginning -n 100 --idle-timeout 5s
    pegel consume photos -p 0 --offset 7 -n 1 -f %s > cat.jpg
    pegel consume '^orders-(eu|us)' --json
    """
    decoder = _decoder_for(schema_registry)
    refuse_lists(topics)
    if sys.stdout is None:
        fail("standard output is closed; to discard the records, send them to /dev/null")
    from_beginning = from_beginning or start == "beginning"
    offset, from_end = start if isinstance(start, int) else None, start == "end"
    if sum([from_beginning, from_end, offset is not None, since is not None]) > 1:
        raise click.UsageError("give only one of --from-beginning, --offset and --since")
    _check_start(group, offset, since, until)
    if partition and any(map(is_pattern, topics)):
        raise click.UsageError("--partition needs the name of one topic, not a pattern")
    if layout is not None and (as_json or as_csv or with_keys):
        raise click.UsageError(
            "--format says what to print: leave out --json, --csv and --with-keys"
        )
    if as_json and as_csv:
        raise click.UsageError("give only one of --json and --csv")
    style: Style = layout or (
        "json" if as_json else "csv" if as_csv else "keys" if with_keys else "values"
    )
    wanted = Wanted(keys, parse_pairs(headers, "--header"))
    if group is not None:
        _check_group({"--key": keys, "--header": headers, "--latest": latest, "--count": counts})
    if (latest or counts) and until is None and idle_timeout is None:
        exit_at_end = True
    is_about_the_past = exit_at_end or latest or counts or not wanted.is_all
    if not from_end and (is_about_the_past or (group, until) != (None, None)):
        from_beginning = True
    look_again = None
    if any(map(is_pattern, topics)):
        look_again = min(_LOOK_AGAIN_MAX, max(_END_POLL, (idle_timeout or math.inf) / 4))
    limits = Limits(
        records=None if latest else max_records,
        at_end=exit_at_end,
        until=until,
        idle=idle_timeout,
        timeout=timeout,
    )
    printer = _Printer(PipedRecords(has_group=group is not None), None if counts else style)

    async def work() -> None:
        async with connect(bootstrap, timeout, metadata_max_age=look_again) as client:
            if group is not None:
                await note_near_name(client, "group", group)
                if isinstance(start, str):
                    await _note_committed_offsets(client, group, topics, start)
            if rack:
                await _note_unknown_rack(client, rack)
            with arguments_checked():
                consumer = client.consumer(
                    *(() if partition else topics),
                    partitions=[(topic, p) for topic in topics for p in partition] or None,
                    group=group,
                    offset_reset="earliest" if from_beginning else "latest",
                    isolation="read_committed" if committed else "read_uncommitted",
                    max_wait=_END_FETCH_WAIT if limits.ends_by_itself else 0.5,
                    rack=rack,
                )
                await consumer.start()
            async with consumer:
                if exit_at_end or until is not None:
                    await expand_patterns(client, topics, timeout)
                await _seek(consumer, offset, since)
                if as_csv and not counts:
                    sys.stdout.buffer.write(csv_heading(is_terminal=sys.stdout.isatty()))
                    sys.stdout.buffer.flush()
                client._cluster.outbox.add(printer.output)
                silence = _Silence(client, topics, group, timeout)
                read = partial(_read, consumer, silence, printer.output, limits, since)
                if latest:
                    await _print_latest(read, printer, wanted, decoder, max_records)
                elif counts:
                    await read(wanted, decoder if keys else None, printer.print)
                else:
                    await _commit_after(
                        read(wanted, decoder, printer.print), consumer, printer.output
                    )
                if counts:
                    echo(str(printer.count))

    collect_less_often()
    # Ctrl-C is the normal way to end this command, unless it has to read everything for its answer.
    run(work(), interrupt_code=int(latest or counts))
    if not (wanted.is_all or printer.count or counts):
        echo(f"pegel: no {'present ' * latest}record with {wanted} was found", err=True)
    if idle_timeout is not None and max_records is not None and printer.count < max_records:
        if not from_beginning and offset is None and since is None:
            echo("pegel: reading started at the end; --from-beginning prints all records", err=True)
        fail(f"only {printer.count} of {counted(max_records, 'record')} came")


def _decoder_for(schema_registry: str | None) -> Decoder | None:
    if (schemas := schemas_at(schema_registry)) is None:
        return None
    from pegel_tools.cli.schemas.decoder import Decoder

    return Decoder(schemas)


def _check_group(skipping: Mapping[str, object]) -> None:
    """Refuse whatever would make a group commit records that its reader has not got."""
    for option, value in skipping.items():
        if value:
            raise click.UsageError(
                f"with {option}, the group would commit records that are not printed: leave out "
                f"--group or {option}; `pegel groups describe` shows a group's lag"
            )
    if hides_its_reader():
        raise click.UsageError(
            "the output is a socket that does not tell which records its reader has got, so the "
            "group could lose some: write to a file or a pipe, or leave out --group"
        )


def _check_start(
    group: str | None, offset: int | None, since: int | None, until: int | None
) -> None:
    if group is not None and (offset is not None or since is not None):
        raise click.UsageError(
            "a group continues at its committed offsets; `pegel groups reset-offsets` changes them"
        )
    if since is not None and until is not None and until <= since:
        raise click.UsageError("--until must be later than --since")


async def _note_unknown_rack(client: AsyncClient, rack: str) -> None:
    """Say where the records come from if no broker is in this rack."""
    from pegel.errors import PegelError

    with suppress(PegelError):  # the consumer itself reports an unavailable cluster
        racks = sorted({b.rack for b in (await client.admin.describe_cluster()).brokers if b.rack})
        if not racks:
            echo("pegel: no broker has a rack, so any in-sync replica may serve --rack", err=True)
        elif rack not in racks:
            echo(
                f"pegel: no broker has the rack {rack!r}, so the leaders serve all records; "
                f"the racks are {', '.join(map(repr, racks))}",
                err=True,
            )


async def _note_committed_offsets(
    client: AsyncClient, group: str, topics: Sequence[str], start: str
) -> None:
    """Users of kcat expect ``-o beginning`` and ``-o end`` to override a group's offsets."""
    from pegel.consumer.topics import parse_topics
    from pegel.errors import PegelError

    with suppress(PegelError, ValueError):  # the consumer reports these errors
        chosen = parse_topics(topics)
        committed = await client.admin.group_offsets(group, missing_ok=True)
        if any(tp.topic in chosen.names or chosen.match(tp.topic) for tp in committed):
            target = "--to-earliest" if start == "beginning" else "--to-latest"
            echo(
                f"pegel: group {group!r} continues at its committed offsets, not at the {start}; "
                f"`pegel groups reset-offsets {shlex.quote(group)} {target}` changes them",
                err=True,
            )


async def _seek(consumer: Consumer, offset: int | None, timestamp: int | None) -> None:
    from pegel.errors import PegelError

    if timestamp is not None:
        await consumer.seek_to_time(timestamp)
    if offset is None:
        return
    starts = await consumer.beginning_offsets()
    if offset >= 0:
        ends = await consumer.end_offsets()
        wanted = dict.fromkeys(ends, offset)
        _check_range(offset, starts, ends)
    else:
        ends = await consumer._readable_ends()
        wanted = {tp: end + offset for tp, end in ends.items()}
        with suppress(PegelError):  # printing gets as far as it can, and then meets the same error
            wanted = await find_last_records(consumer, -offset, starts, ends)
    for tp, end in ends.items():
        consumer.seek(tp, min(max(starts[tp], wanted[tp]), end))


def _check_range(
    offset: int, starts: dict[TopicPartition, int], ends: dict[TopicPartition, int]
) -> None:
    """Report partitions without this offset; raise an error if no partition has it yet."""
    from pegel.errors import OffsetOutOfRangeError

    short = {tp: end for tp, end in ends.items() if end < offset}
    told = some([f"{tp} ends at {end}" for tp, end in short.items()])
    if short and len(short) == len(ends):
        raise OffsetOutOfRangeError(f"offset {offset} is beyond the end: {told}")
    if short:
        echo(f"pegel: offset {offset} is beyond the end: {told}; reading from there", err=True)
    for tp, start in starts.items():
        if offset < start:
            text = f"pegel: {tp} begins at {start}, older records are deleted; reading from there"
            echo(text, err=True)


class _Silence:
    """Explains why no records arrive: partitions without a leader, or none assigned."""

    def __init__(
        self, client: AsyncClient, topics: Sequence[str], group: str | None, timeout: float
    ) -> None:
        self._client, self._topics = client, topics
        self._group, self._timeout = group, timeout
        self._reported: list[TopicPartition] = []
        self._told_once = ""

    async def wait_for_group(self, consumer: Consumer) -> None:
        """Wait until the group is stable. Raises PegelError: its coordinator does not respond."""
        from pegel.errors import RequestTimeoutError

        while True:
            try:
                await consumer.wait_for_assignment(_SILENCE)
                return
            except RequestTimeoutError:
                await self._explain_group()

    async def _explain_group(self) -> None:
        assert self._group is not None
        admin = self._client.admin
        found = await admin.describe_groups([self._group], timeout=self._timeout)
        if self._group not in found:
            return  # it is about to be created
        state = found[self._group].state
        why = (
            "other members have all its partitions"
            if state == "Stable"
            else "waiting for its members"
        )
        more = f"`pegel explain --group {shlex.quote(self._group)}` says more"
        self._tell_once(f"group {self._group} is {state}: {why}; {more}")

    async def check_others(self, consumer: Consumer) -> None:
        """Report records that wait for other members; raise PegelError if this one got nothing."""
        from pegel.errors import PegelError

        if self._group is None or not consumer.rebalances:
            return
        admin, waiting = self._client.admin, 0
        with suppress(PegelError):  # the report is no reason to fail after printing everything
            members = (await admin.describe_group(self._group, timeout=self._timeout)).members
            if others := {tp for m in members for tp in m.partitions} - set(consumer.assignment):
                lags = await admin.group_lag(self._group, missing_ok=True, timeout=self._timeout)
                waiting = sum(p.records or 0 for p in lags if (p.topic, p.partition) in others)
        if not waiting:
            return
        text = (
            f"other members of group {self._group} have partitions with "
            f"{counted(waiting, 'unread record')}; a member that was killed keeps its partitions "
            "until its session ends"
        )
        if not consumer.assignment:
            raise PegelError(text)
        self._tell_once(text)

    def _tell_once(self, text: str) -> None:
        if text != self._told_once:
            echo(f"pegel: {text}", err=True)
            self._told_once = text

    async def explain(self, consumer: Consumer) -> None:
        """After a while without records, report once which assigned partitions have no leader."""
        from pegel.errors import PegelError

        if not consumer.assignment:
            await self._explain_no_partitions()
            return
        with suppress(PegelError):  # the consumer itself reports an unavailable cluster
            lost = await self._without_leader(consumer.assignment)
            if lost and lost != self._reported:
                named = some([str(tp) for tp in lost])
                echo(
                    f"pegel: no leader: {named}; their records can be read once a broker that has "
                    f"them is back (pegel explain {lost[0].topic} {lost[0].partition})",
                    err=True,
                )
            self._reported = lost

    async def _explain_no_partitions(self) -> None:
        from pegel.errors import PegelError, TopicNotFoundError

        try:
            await expand_patterns(self._client, self._topics, self._timeout)
            if self._group is not None:
                await self._explain_group()
        except TopicNotFoundError as error:
            self._tell_once(f"{error} yet")
        except PegelError as error:
            if self._group is not None:
                self._tell_once(f"group {self._group} has assigned no partitions yet: {error}")

    async def _without_leader(self, assigned: Sequence[TopicPartition]) -> list[TopicPartition]:
        from pegel.types import TopicPartition

        admin, names = self._client.admin, {tp.topic for tp in assigned}
        found = (
            [await admin.describe_topic(*names)] if len(names) == 1 else await admin.list_topics()
        )
        without = [
            TopicPartition(t.name, p.partition) for t in found for p in t.partitions if p.leader < 0
        ]
        mine = set(assigned)
        return [tp for tp in without if tp in mine]


class _Printer:
    """Prints records in a style, or without one only counts them."""

    def __init__(self, output: PipedRecords, style: Style | None) -> None:
        self.output, self._style = output, style
        self._is_terminal = sys.stdout.isatty()
        self.count = 0

    def print(self, batch: ConsumerBatch, said: DecodedColumns | None) -> None:
        self.count += len(batch)
        if self._style is not None:
            lines = partial(
                format_batch, batch, style=self._style, said=said, is_terminal=self._is_terminal
            )
            self.output.write(batch_partition(batch), batch.offsets, lines)


async def _print_latest(
    read: Callable[[Wanted, Decoder | None, _OnRecords], Awaitable[bool]],
    printer: _Printer,
    wanted: Wanted,
    decoder: Decoder | None,
    max_records: int | None,
) -> None:
    """Headers are looked at last, or an outdated record that has them would count as present."""
    from pegel_tools.cli.records.latest_records import LatestRecords

    latest = LatestRecords()
    await read(Wanted(wanted.keys), decoder if wanted.keys else None, lambda b, _: latest.add(b))
    for batch in latest.batches():
        found = Wanted(headers=wanted.headers).find(batch, None)
        if max_records is not None:
            found = found[: max_records - printer.count]
        if found:
            shown = batch if len(found) == len(batch) else select(batch, None, found)[0]
            said = None if decoder is None else DecodedColumns(*await decoder(shown, len(shown)))
            printer.print(shown, said)
            await asyncio.sleep(0)  # for Ctrl-C
    if latest.without_key:
        echo(f"pegel: left out: {counted(latest.without_key, 'record')} without a key", err=True)
    if latest.in_several_partitions:
        keys = counted(latest.in_several_partitions, "key")
        echo(f"pegel: for {keys} in several partitions, the latest timestamp counts", err=True)


async def _read(
    consumer: Consumer,
    silence: _Silence,
    output: PipedRecords,
    limits: Limits,
    since: int | None,
    wanted: Wanted,
    decoder: Decoder | None,
    on_records: _OnRecords,
) -> bool:
    """Pass the wanted records on; return whether there were as many as --max-records asks for."""
    begun: set[TopicPartition] = set()
    if limits.ends_by_itself:
        await silence.wait_for_group(consumer)
    while not await limits.are_reached(consumer):
        output.check()
        batch = await consumer.next_batch(timeout=_END_POLL if limits.ends_by_itself else _SILENCE)
        if batch is None:
            if not limits.ends_by_itself:
                await silence.explain(consumer)
            continue
        tp = batch_partition(batch)
        if since is not None and tp not in begun:
            # The end of a transaction can be newer than the records after it, if they are copies.
            first = next((i for i, at in enumerate(batch.timestamps) if at >= since), None)
            if first is not None:
                begun.add(tp)
            if first != 0:
                if first is not None:
                    consumer.seek(tp, batch.offsets[first])
                continue
        said = None
        if decoder is not None:
            # Only a search looks at more records than are left to print.
            batch_part = batch.part(0, limits.left) if wanted.is_all else batch
            try:
                said = DecodedColumns(*await decoder(batch_part, len(batch_part)))
            except asyncio.CancelledError:
                consumer.seek(tp, batch.offsets[0])
                raise
        found = None if wanted.is_all else wanted.find(batch, said)
        count = limits.take(consumer, tp, batch, found)
        shown = batch.part(0, count) if count < len(batch) else batch
        if found is not None:
            shown, said = select(batch, said, found[: bisect_left(found, count)])
        if len(shown):
            on_records(shown, said)
        if count < len(batch):  # so that a group resumes there
            consumer.seek(tp, batch.offsets[count])
    if limits.left:
        await silence.check_others(consumer)
    return limits.left == 0


async def _commit_after(
    printing: Awaitable[bool], consumer: Consumer, output: PipedRecords
) -> None:
    """Print until the end or an interrupt, and commit what the output's reader has got."""
    is_normal_end = False
    try:
        with suppress(asyncio.CancelledError):
            await _wait_for_reader(consumer, output, is_exact=await printing)
            is_normal_end = True
        if not is_normal_end:
            with suppress(TimeoutError):
                async with time_limit(_READER_AFTER_SIGNAL):
                    await output.settle()
    except BrokenPipeError:
        if consumer.has_group and _go_back(consumer, output):
            await _commit_printed(consumer, is_normal_end=False)
            echo(
                "pegel: the output was closed, so the group will read the last records again; "
                "--max-records takes an exact number",
                err=True,
            )
        raise
    _go_back(consumer, output)
    await _commit_printed(consumer, is_normal_end=is_normal_end)


async def _wait_for_reader(consumer: Consumer, output: PipedRecords, *, is_exact: bool) -> None:
    """Stay in the group until the pipe is empty. Raises BrokenPipeError.

    Args:
        is_exact: the user has asked for this many records, so the reader may leave after the last.
    """
    tell_at = time.monotonic() + _SILENCE
    while not output.is_idle:
        if time.monotonic() > tell_at:
            tell_at = math.inf
            echo("pegel: waiting until the last records are read, to commit them", err=True)
        if assigned := consumer.assignment:
            consumer.pause(*assigned)
        if (batch := await consumer.next_batch(timeout=LOOK_EVERY)) is not None:
            consumer.seek(batch_partition(batch), batch.offsets[0])  # of a new partition
        if is_exact:
            output.check(reader_stays=0.0)
        else:
            output.check()


def _go_back(consumer: Consumer, output: PipedRecords) -> bool:
    """Seek to the first records that the reader has not got; return whether there are any."""
    unread = output.undelivered()
    for tp, offset in unread.items():
        consumer.seek(tp, offset)
    return bool(unread)


async def _commit_printed(consumer: Consumer, *, is_normal_end: bool) -> None:
    """Commit; at a normal end, a failure fails the command, unless a rebalance has caused it."""
    from pegel.cluster.patience import SHORT_WAIT
    from pegel.errors import CommitFailedError, PegelError
    from pegel.protocol.errors import ErrorCode

    if not consumer.has_group:
        return
    try:
        await consumer.commit(timeout=None if is_normal_end else SHORT_WAIT)
    except PegelError as error:
        text = (
            f"offsets were not committed, so the records printed last will be read again: {error}"
        )
        is_rebalance = (
            isinstance(error, CommitFailedError) and error.code is not ErrorCode.REQUEST_TIMED_OUT
        )
        if is_normal_end and not is_rebalance:
            raise PegelError(text) from None
        echo(f"pegel: {text}", err=True)
    finally:
        if not is_normal_end:
            await consumer.close(_LEAVE_TIMEOUT)


def batch_partition(batch: ConsumerBatch) -> TopicPartition:
    from pegel.types import TopicPartition

    return TopicPartition(batch.topic, batch.partition)
