"""``pegel produce``: writes lines from standard input as records."""

from __future__ import annotations

import asyncio
import os
import re
import sys
from collections.abc import Callable
from typing import TYPE_CHECKING, Literal, cast

import click

from pegel.producer.lines import Columns, JsonLines, PlainLines, Split, WrongLineError
from pegel.runtime.parsing.ack_modes import parse_acks
from pegel_tools.cli.records.input_lines import BYTES, InputLines
from pegel_tools.cli.shared.options import (
    cluster_options,
    connect,
    explain,
    fail,
    json_option,
    parse_pairs,
    run,
)
from pegel_tools.cli.shared.output import echo, print_json
from pegel_tools.cli.shared.value_types import AckChoice
from pegel_tools.cli.shared.vocabulary import partition_option, side_option, side_value

if TYPE_CHECKING:
    from pegel.types import OffsetRange

# A delivery fails when there is no progress (``--timeout``), not because many records are queued.
_DELIVERY_TIMEOUT_MIN = 600.0
# A field in quotes that contains quotes, as spreadsheets write it. No JSON string looks like this.
_DOUBLED_QUOTES = re.compile(rb'"[^"]*+(?:""[^"]*+)++"')


def _known_encoding(
    _context: click.Context, _option: click.Parameter, name: str | None
) -> str | None:
    import codecs

    if name is None or name == BYTES:
        return name
    try:
        b"".decode(name)  # base64 and the like are codecs too, but not for text
        codecs.getincrementaldecoder(name)
    except (LookupError, UnicodeError):
        raise click.BadParameter(
            f"{name!r} is not a text encoding; use cp1252, latin-1, utf-16-le or another one that "
            "Python knows"
        ) from None
    return name


def _with_key(split: Split, key: bytes) -> Split:
    def keyed(lines: list[bytes], before: int) -> Columns:
        columns = split(lines, before)
        return columns._replace(keys=[key] * len(columns.values))

    return keyed


def _without_csv_syntax(split: Split, separator: bytes) -> Split:
    """Skip a spreadsheet's empty rows, and refuse lines that would leave its quotes in a record."""
    is_tab = separator == b"\t"

    def is_csv(line: bytes) -> bool:
        key, _, value = line.partition(separator)
        if is_tab:  # `pegel consume --with-keys` prints such lines, also with JSON strings
            return any(_DOUBLED_QUOTES.fullmatch(field) for field in (key, value))
        return key.startswith(b'"') or value.startswith(b'"') or line == b"sep=" + separator

    def checked(lines: list[bytes], before: int) -> Columns:
        if not is_tab:
            lines = [line if line.strip(separator) else b"" for line in lines]
        wrong = next((n for n, line in enumerate(lines) if is_csv(line)), None)
        if wrong is None:
            return split(lines, before)
        split(lines[:wrong], before)  # an earlier line may be invalid too
        raise WrongLineError(
            before + wrong + 1,
            "has the quotes or the `sep=` of a CSV file, which would become a part of the record; "
            f"convert the file for --json-lines, or keep them with --encoding {BYTES}",
        )

    return checked


def _with_tombstones(split: Split) -> Split:
    def nulled(lines: list[bytes], before: int) -> Columns:
        columns = split(lines, before)
        return columns._replace(values=[value or None for value in columns.values])

    return nulled


def _separator(context: click.Context, _option: click.Parameter, long: str | None) -> str | None:
    """Take the value of -K too, unless it looks like a key."""
    if long is not None:
        return long
    text: str | None = side_value(context, "checked_separator")
    if text is not None and any(map(str.isalnum, text.replace("\\t", ""))):
        raise click.UsageError(
            f"-K would cut each line at {text!r}: to give the records this key, use --key; to cut "
            "the lines there, use --key-separator"
        )
    return text


def _print_offsets(records: OffsetRange, as_json: bool) -> None:
    first, last = records.first_offset, records.first_offset + records.count - 1
    if as_json:
        place = {"topic": records.topic, "partition": records.partition}
        print_json({**place, "first_offset": first, "records": records.count})
        return
    offsets = f"offset {first}" if first == last else f"offsets {first} to {last}"
    echo(f"{records.topic}-{records.partition}: {offsets if first >= 0 else 'offset unknown'}")


@click.command(context_settings={"allow_extra_args": True})  # to refuse them with advice
@click.argument("topic")
@cluster_options
@click.option(
    "--key-separator",
    metavar="S",
    callback=_separator,
    help=r"Separates the key from the value (\t is a tab).",
)
@side_option(
    "-K",
    "checked_separator",
    metavar="S",
    help="Short for --key-separator, if S has no letters or digits.",
)
@click.option("--key", metavar="KEY", help="Give every record this key.")
@click.option(
    "-Z",
    "--tombstones",
    is_flag=True,
    help="Write empty values as null: tombstones, which delete their keys from a compacted topic.",
)
@click.option(
    "--one-record",
    is_flag=True,
    help="Write all of the input as a single record, unchanged: a picture, or indented JSON.",
)
@click.option(
    "-H",
    "--header",
    "header",
    multiple=True,
    metavar="NAME=VALUE",
    help="Add this header to every record; may be repeated. A null value needs --json-lines.",
)
@click.option(
    "--json-lines",
    is_flag=True,
    help="Each line is a record as printed by `pegel consume --json`: key, value, headers, "
    "timestamp, and partition (which --partition overrides). To write JSON Lines of your own as "
    "values, leave this option out.",
)
@click.option(
    "--encoding",
    metavar="NAME",
    callback=_known_encoding,
    help="Encoding of the input, such as cp1252 or utf-16-le; records are written in UTF-8. "
    "`bytes` writes the input unchanged, even a byte order mark. [default: what the byte order "
    "mark says; without one, unchanged]",
)
@partition_option("Write to this partition. [default: chosen by key; without a key, spread evenly]")
@click.option(
    "--acks",
    type=AckChoice(["0", "1", "all"]),
    default="all",
    show_default=True,
    help="Who must have a record before it is acknowledged: nobody (0), the leader (1 or "
    "`leader`), or all in-sync replicas (all or -1). With 0, records can be lost without an "
    "error.",
)
@click.option(
    "-z",
    "--compression",
    type=click.Choice(["none", "gzip", "snappy", "lz4", "zstd"], case_sensitive=False),
    default="none",
    show_default=True,
)
@click.option(
    "--from-line",
    type=click.IntRange(min=1),
    default=1,
    metavar="N",
    help="Start at line N, to continue an import that stopped there.",
)
@click.option(
    "--print-offsets",
    is_flag=True,
    help="Print the partition and offsets of records as they are acknowledged.",
)
@json_option("Print what was written as one JSON document.")
def produce(
    topic: str,
    bootstrap: str,
    timeout: float,
    key_separator: str | None,
    key: str | None,
    one_record: bool,
    header: tuple[str, ...],
    json_lines: bool,
    encoding: str | None,
    partition: int | None,
    acks: str,
    compression: str,
    from_line: int,
    print_offsets: bool,
    as_json: bool,
    tombstones: bool = False,
    adapt: Callable[[Split], Split] | None = None,  # for an add-on that extends this command
) -> None:
    """Write each line of standard input to TOPIC as a record.

    If it ends early, because of an invalid line or Ctrl-C, it says which lines were written.

    \b
    seq 1000 | pegel produce numbers
    echo "alice:10 euros" | pegel produce payments --key-separator :
    echo "alice:" | pegel produce accounts --key-separator : --tombstones
    pegel produce photos --one-record --key cat --print-offsets < cat.jpg
    pegel produce logs --compression zstd < app.log
    echo '{"key": "alice", "value": {"euros": 10}, "headers": {"from": "shop"}}' |
        pegel produce payments --json-lines
    pegel consume orders --exit-at-end --json |
        pegel produce copy --json-lines
    """
    if extra := click.get_current_context().args:
        raise click.UsageError(
            f"unexpected argument {extra[0]!r}: records come from standard input, as in "
            "`echo hello | pegel produce TOPIC` or `pegel produce TOPIC < FILE`"
        )
    if json_lines and key_separator is not None:
        raise click.UsageError(
            "a JSON line contains its key: leave out --key-separator or --json-lines"
        )
    if (key is not None or one_record) and (json_lines or key_separator is not None):
        raise click.UsageError(
            "--key and --one-record take the input as values: leave out --key-separator and "
            "--json-lines"
        )
    if print_offsets and acks == "0":
        raise click.UsageError("with --acks 0, no broker reports offsets: use --acks 1 or all")
    separator = None
    if key_separator is not None:
        separator = key_separator.replace("\\t", "\t").encode()
        if not separator:
            raise click.BadParameter("the separator is empty", param_hint="--key-separator")

    headers = tuple((k, v.encode()) for k, v in parse_pairs(header, "--header"))
    if json_lines:
        split: Split = JsonLines(headers)
    else:
        split = PlainLines(separator, headers)
        if separator in {b",", b";", b"\t"} and encoding != BYTES:
            split = _without_csv_syntax(split, separator)
    if key is not None:
        split = _with_key(split, os.fsencode(key))
    if tombstones:
        if key is None and separator is None and not json_lines:
            raise click.UsageError(
                "tombstones without keys delete nothing: to delete a key, write the line `KEY:` "
                "with `--key-separator :`; null values without keys need --json-lines"
            )
        split = _with_tombstones(split)
    if adapt is not None:
        split = adapt(split)

    def on_written(records: OffsetRange) -> None:
        if print_offsets:
            _print_offsets(records, as_json)

    async def work() -> None:
        from pegel.errors import PegelError
        from pegel_tools.cli.records.importing import Import, carry_out

        lines = InputLines(
            sys.stdin.fileno(), encoding or (BYTES if one_record else None), whole=one_record
        )
        ended = ""
        async with connect(bootstrap, timeout) as client:
            producer = client.producer(
                acks=parse_acks(acks),
                compression=cast(Literal["none", "gzip", "snappy", "lz4", "zstd"], compression),
                linger_ms=2.0,
                delivery_timeout=max(timeout, _DELIVERY_TIMEOUT_MIN),
            )
            job = Import(
                producer,
                topic,
                partition,
                split,
                from_line,
                on_written=on_written,
                has_acks=acks != "0",
            )
            try:
                await carry_out(job, lines, timeout)
            except PegelError as error:
                ended = explain(error)
            except asyncio.CancelledError:
                ended = "interrupted"
            job.hide_progress()
            await job.close()
        if ended:
            fail("; ".join(filter(None, [ended, job.told()])))
        if tombstones and key is not None and not job.acknowledged:
            fail(
                "the input is empty, so no tombstone was written; to delete the key, pass an "
                "empty line, as `echo | pegel produce …` does"
            )
        job.report(as_json)

    run(work())
