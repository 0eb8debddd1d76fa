"""``pegel topics dead-letters``: the jobs that were given up, and sending them back."""

from __future__ import annotations

import shlex
import sys
from datetime import UTC, datetime
from typing import TYPE_CHECKING

import click

from pegel.text.plurals import counted
from pegel_tools.cli.shared.options import cluster_options, connect, fail, json_option
from pegel_tools.cli.shared.output import echo, print_json, print_table, put_bytes, show_progress

if TYPE_CHECKING:
    from pegel.protocol.record_batch import Record
    from pegel_addons.queues.cli.dead_letters.letter import Letter, Place
    from pegel_addons.queues.cli.dead_letters.topic import DeadLetterTopic

# Characters of a value and of an error in the table; jobs that are named if they were not sent.
_VALUE_WIDTH, _ERROR_WIDTH = 40, 100
_FAILURES_SHOWN = 20


@click.command("dead-letters")
@click.argument("topic")
@cluster_options
@click.option("--send-back", is_flag=True, help="Write each waiting job to its topic again.")
@click.option(
    "--job",
    "jobs",
    multiple=True,
    metavar="TOPIC-PARTITION@OFFSET",
    help="Only this job, as the list names it; may be repeated.",
)
@click.option(
    "--all", "with_sent", is_flag=True, help="Also list dead letters that were sent back."
)
@json_option("Print JSON: one line for each dead letter, with its key and value.")
async def dead_letters(
    topic: str,
    bootstrap: str,
    timeout: float,
    send_back: bool,
    jobs: tuple[str, ...],
    with_sent: bool,
    as_json: bool,
) -> None:
    """List the jobs in a dead-letter TOPIC, or send them back to their queues.

    Each job is sent back once, even if it has several dead letters. If the command is interrupted,
    run it again. The dead letters stay in their topic.

    \b
    pegel topics dead-letters dlq.invoices
    pegel topics dead-letters dlq.invoices --send-back --job invoices-0@17
    pegel topics dead-letters dlq.invoices --send-back
    """
    from pegel_addons.queues.cli.dead_letters.topic import DeadLetterTopic

    if send_back and with_sent:
        raise click.UsageError("--all is only for the list: no job is sent back twice")
    only = set(map(_origin, jobs))
    async with connect(bootstrap, timeout) as client:
        letters = DeadLetterTopic(client, topic, timeout)
        if send_back:
            await _send_back(letters, only, as_json=as_json)
        else:
            await _list(letters, topic, only, with_sent=with_sent, as_json=as_json)


def _origin(text: str) -> Place:
    from pegel_addons.queues.cli.dead_letters.letter import parse_place

    place = parse_place(text.strip())
    if place is None:
        raise click.BadParameter(f"{text!r} is not a job such as invoices-0@17", param_hint="--job")
    return place


async def _list(
    letters: DeadLetterTopic, topic: str, only: set[Place], *, with_sent: bool, as_json: bool
) -> None:
    rows: list[tuple[int, list[object]]] = []
    waiting = 0

    def on_letter(letter: Letter, record: Record, was_sent: bool) -> None:
        nonlocal waiting
        if only and letter.origin not in only:
            return
        waiting += not was_sent
        if as_json:
            print_json(_document(letter, record, was_sent))
        else:
            state = ["sent" if was_sent else "waits"] if with_sent else []
            rows.append((letter.timestamp, [*state, *_row(letter, record)]))

    survey = await letters.read(on_letter, with_sent=with_sent)
    _mention_strangers(survey.strangers)
    if as_json:
        return
    if rows:
        columns = ["job", "time", "group", "attempts", "value", "error"]
        in_order = [row for _, row in sorted(rows, key=lambda each: each[0])]
        print_table(["state", *columns] if with_sent else columns, in_order)
    if not waiting:
        whose = f" for {', '.join(map(str, sorted(only)))}" if only else ""
        echo(f"no dead letters are waiting{whose}")
    elif not only:
        command = f"pegel topics dead-letters {shlex.quote(topic)} --send-back"
        echo(f"{counted(waiting, 'letter')} waiting: `{command}` sends the jobs back", err=True)


def _mention_strangers(count: int) -> None:
    """Perhaps the user has named the jobs' topic."""
    if count:
        echo(f"skipped, because they are not dead letters: {counted(count, 'record')}", err=True)


def _row(letter: Letter, record: Record) -> list[object]:
    value = (record.value or b"")[: 4 * (_VALUE_WIDTH + 1)].decode(errors="replace")
    return [
        letter.origin,
        _time(letter.timestamp),
        letter.group or "-",
        "-" if letter.attempts is None else letter.attempts,
        _shortened(value, _VALUE_WIDTH),
        _shortened(letter.error, _ERROR_WIDTH),
    ]


def _time(timestamp_ms: int) -> str:
    try:
        return f"{datetime.fromtimestamp(timestamp_ms / 1000, UTC):%Y-%m-%dT%H:%M:%SZ}"
    except (OverflowError, ValueError, OSError):
        return "-"


def _shortened(text: str, width: int) -> str:
    line = " ".join(text.split()) or "-"
    return line if len(line) <= width else f"{line[: width - 1]}…"


def _document(letter: Letter, record: Record, was_sent: bool) -> dict[str, object]:
    document: dict[str, object] = {
        "job": str(letter.origin),
        "letter": str(letter.place),
        "timestamp": letter.timestamp,
        "group": letter.group or None,
        "attempts": letter.attempts,
        "error": letter.error or None,
        "sent_back": was_sent,
        "has_copy": letter.digest is not None,
    }
    put_bytes(document, "key", record.key)
    put_bytes(document, "value", record.value)
    return document


async def _send_back(letters: DeadLetterTopic, only: set[Place], *, as_json: bool) -> None:
    def show(text: str) -> None:
        if sys.stderr.isatty() and not as_json:
            show_progress(text)

    show("waiting for the lock, and reading the dead letters")
    try:
        result = await letters.send_back(only, lambda done, total: show(f"{done} of {total} jobs"))
    finally:
        show("")
    _mention_strangers(result.strangers)
    if as_json:
        failed = [{"job": str(origin), "why": why} for origin, why in result.failed]
        print_json({"sent": result.sent, "failed": failed})
    else:
        echo(f"{counted(result.sent, 'job')} sent back")
        for origin, why in result.failed[:_FAILURES_SHOWN]:
            echo(f"{origin}: {why}", err=True)
    if result.failed:
        more = "; --json names all" if len(result.failed) > _FAILURES_SHOWN and not as_json else ""
        fail(f"{counted(len(result.failed), 'job')} not sent back{more}")
