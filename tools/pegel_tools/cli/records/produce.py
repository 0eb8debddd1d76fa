"""``pegel produce``: writes lines from files or standard input as records."""

from __future__ import annotations

import os
import shlex
import sys
from collections.abc import Mapping
from functools import partial
from typing import TYPE_CHECKING, Any, Literal, cast

import click

from pegel.text.parsing.ack_modes import parse_acks
from pegel_tools.cli.records.garbage import collect_less_often
from pegel_tools.cli.records.input_formats import InputFormats
from pegel_tools.cli.records.input_lines import BYTES, STANDARD_INPUT
from pegel_tools.cli.schemas.option import schema_registry_option
from pegel_tools.cli.schemas.writing import schema_adapter, schema_options
from pegel_tools.cli.shared.options import (
    cluster_options,
    connect,
    fail,
    json_option,
    parse_pairs,
    run,
)
from pegel_tools.cli.shared.output import echo, print_json
from pegel_tools.cli.shared.value_types import LOAD_RATE, AckChoice
from pegel_tools.cli.shared.vocabulary import partition_option, side_option, side_value
from pegel_tools.rates import Rate

if TYPE_CHECKING:
    from pegel.types import OffsetRange

_FIRST_FILE = f"{__name__}.first_file"


class _Partitioner(click.Choice):  # type: ignore[type-arg]
    """Also takes librdkafka's names, which differ only in where records without a key go."""

    def convert(self, value: Any, param: click.Parameter | None, ctx: click.Context | None) -> Any:
        name = str(value).lower().removesuffix("_random").replace("consistent", "crc32")
        return super().convert(name if name in self.choices else value, param, ctx)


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


def _topic(context: click.Context, argument: click.Parameter, first: str | None) -> str | None:
    """With ``-t TOPIC``, as in kcat, the first argument is a file too."""
    named: str | None = side_value(context, "named_topic")
    if named is None and first is None and not context.resilient_parsing:
        raise click.MissingParameter(ctx=context, param=argument)
    context.meta[_FIRST_FILE] = () if named is None or first is None else (first,)
    return first if named is None else named


def _files(context: click.Context, _argument: click.Parameter, rest: tuple[str, ...]) -> object:
    return (*context.meta.get(_FIRST_FILE, ()), *rest)


def _check_files(topic: str, files: tuple[str, ...]) -> None:
    """Check all files first, so that a mistyped name does not end an import half-way."""
    for name in files:
        if name == STANDARD_INPUT:
            continue
        if not os.path.exists(name) and name == files[-1] and os.path.isfile(topic):
            meant = shlex.join([name, topic, *files[:-1]])
            raise click.UsageError(
                f"there is no file {name!r}; the topic comes first: `pegel produce {meant}`"
            )
        if not os.path.exists(name):
            raise click.UsageError(
                f"there is no file {name!r}: records come from files or from standard input, as "
                "in `pegel produce TOPIC FILE` or `echo hello | pegel produce TOPIC`"
            )
        if os.path.isdir(name):
            raise click.UsageError(
                f"{name!r} is a directory: name its files, as in {os.path.join(name, '*')}"
            )
        if not os.access(name, os.R_OK):
            raise click.UsageError(f"you have no permission to read {name!r}")


def _check_table_options(given: Mapping[str, Any]) -> None:
    """Refuse the options that contradict --csv or --key-field."""
    if not given["as_csv"] and given["key_field"] is None:
        return
    option = "--csv" if given["as_csv"] else "--key-field"
    for is_given, why in (
        (given["key_separator"] is not None, "takes no --key-separator: --key-field names the key"),
        (given["json_lines"], "is not for the lines of `pegel consume`: leave out --json-lines"),
        (given["one_record"], "makes a record of each row or line: leave out --one-record"),
        (given["tombstones"], "writes no empty values: to delete keys, write `KEY:` with -K : -Z"),
        (given["as_csv"] and given["encoding"] == BYTES, "reads text: leave out --encoding bytes"),
    ):
        if is_given:
            raise click.UsageError(f"{option} {why}")
    if given["key"] is not None and given["key_field"] is not None:
        raise click.UsageError("give only one of --key and --key-field")


@click.command()
@click.argument("topic", required=False, metavar="TOPIC", callback=_topic)
@click.argument(
    "files", nargs=-1, type=click.Path(readable=False), metavar="[FILE]...", callback=_files
)
@side_option("-t", "--topic", "named_topic", hidden=True)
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
    "--key-field",
    metavar="NAME",
    help="Take the key from this column of --csv, or from this field of your own JSON Lines, which "
    "are written unchanged.",
)
@click.option(
    "--csv",
    "as_csv",
    is_flag=True,
    help="The input is a table with a header row, separated by commas, semicolons or tabs. Write "
    "each row as a JSON object of strings.",
)
@click.option(
    "-Z",
    "--tombstones",
    is_flag=True,
    help="Write empty values as null: tombstones, which delete their keys from a compacted topic.",
)
@click.option(
    "--one-record",
    is_flag=True,
    help="Write each file, or standard input, as one record, unchanged: a picture, or indented "
    "JSON.",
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
    "--partitioner",
    type=_Partitioner(["murmur2", "crc32"], case_sensitive=False),
    help="How a key chooses its partition: murmur2 as in Java and Pegel's client, or crc32 as in "
    "confluent-kafka and kcat. Also from `partitioner` in the file of -F. [default: murmur2, but a "
    "tombstone fails if its key is only where crc32 puts it]",
)
@click.option(
    "--acks",
    type=AckChoice(["0", "1", "all"]),
    default="all",
    show_default=True,
    help="Who must have a record before it is acknowledged: nobody (0), the leader (1 or "
    "`leader`), or all in-sync replicas (all or -1). With 0, a refused record also costs the "
    "records behind it, and the command fails only at its end.",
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
    help="Start at line N of the first input, to continue an import that stopped there.",
)
@click.option(
    "--transaction",
    is_flag=True,
    help="Write all records or none, in one transaction of at most 15 minutes.",
)
@click.option(
    "--rate",
    type=LOAD_RATE,
    metavar="RATE",
    help="Write this many records per second (500, 10k), or bytes (5MB/s). [default: no limit]",
)
@click.option(
    "--print-offsets",
    is_flag=True,
    help="Print the partition and offsets of records as they are acknowledged.",
)
@json_option("Print what was written as one JSON document.")
@schema_options("value")
@schema_options("key")
@schema_registry_option
def produce(
    topic: str,
    files: tuple[str, ...],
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
    transaction: bool,
    rate: Rate | None,
    print_offsets: bool,
    as_json: bool,
    tombstones: bool,
    as_csv: bool,
    key_field: str | None,
    partitioner: Literal["murmur2", "crc32"] | None,
    schema_registry: str | None,
    value_schema: str | None,
    value_message: str | None,
    key_schema: str | None,
    key_message: str | None,
) -> None:
    """Write each line of the FILEs, or of standard input, to TOPIC as a record.

    A file that ends in .gz is unpacked, and in one that ends in .csv or .tsv, each row is a record.
    Files are checked before anything is written. If the command ends early, because of an invalid
    line in a pipe or Ctrl-C, it says which lines were written.

    \b
    seq 1000 | pegel produce numbers
    echo "alice:10 euros" | pegel produce payments --key-separator :
    echo "alice:" | pegel produce accounts --key-separator : --tombstones
    pegel produce customers --csv --key-field id customers.csv
    pegel produce orders --key-field order_id orders.jsonl
    pegel produce photos --one-record --key cat --print-offsets < cat.jpg
    pegel produce logs --compression zstd app.log.1.gz app.log
    pegel produce orders --transaction --rate 10k orders.txt
    echo '{"key": "alice", "value": {"euros": 10}, "headers": {"from": "shop"}}' |
        pegel produce payments --json-lines
    pegel consume orders --exit-at-end --json |
        pegel produce copy --json-lines
    echo '{"euros": 10}' | pegel produce payments --value-schema payment.avsc
    """
    adapt = schema_adapter(
        topic,
        schema_registry,
        {"key": (key_schema, key_message), "value": (value_schema, value_message)},
        json_lines=json_lines,
        has_keys=json_lines or any(one is not None for one in (key_separator, key, key_field)),
    )
    _check_files(topic, files)
    if transaction and acks != "all":
        raise click.UsageError("a transaction needs --acks all: leave out --acks")
    if one_record and from_line > 1:
        raise click.UsageError("--one-record counts no lines: leave out --from-line")
    if json_lines and key_separator is not None:
        raise click.UsageError(
            "a JSON line contains its key: leave out --key-separator or --json-lines"
        )
    if (key is not None or one_record) and (json_lines or key_separator is not None):
        raise click.UsageError(
            "--key and --one-record take the input as values: leave out --key-separator and "
            "--json-lines"
        )
    _check_table_options(click.get_current_context().params)
    if as_csv and key is not None:
        echo(f"pegel: every row gets the key {key!r}; for a column, use --key-field", err=True)
    if print_offsets and acks == "0":
        raise click.UsageError("with --acks 0, no broker reports offsets: use --acks 1 or all")
    separator = None
    if key_separator is not None:
        separator = key_separator.replace("\\t", "\t").encode()
        if not separator:
            raise click.BadParameter("the separator is empty", param_hint="--key-separator")

    headers = tuple((k, v.encode()) for k, v in parse_pairs(header, "--header"))
    if tombstones and key is None and separator is None and not json_lines:
        raise click.UsageError(
            "tombstones without keys delete nothing: to delete a key, write the line `KEY:` "
            "with `--key-separator :`; null values without keys need --json-lines"
        )
    formats = InputFormats(
        separator=separator,
        headers=headers,
        key=None if key is None else os.fsencode(key),
        key_field=key_field,
        encoding=encoding,
        as_csv=as_csv,
        json_lines=json_lines,
        one_record=one_record,
        tombstones=tombstones,
        adapt=adapt,
    )
    for name in files or (STANDARD_INPUT,):  # A schema's errors come before the connection.
        formats.prepare(name)

    async def work() -> None:
        from pegel_tools.cli.records.import_run import ImportRun

        async with connect(bootstrap, timeout) as client:
            imports = ImportRun(
                client,
                topic,
                partition=partition,
                partitioner=partitioner,
                acks=parse_acks(acks),
                compression=cast(Literal["none", "gzip", "snappy", "lz4", "zstd"], compression),
                rate=rate,
                transaction=transaction,
                timeout=timeout,
                on_written=partial(_print_offsets, as_json=as_json) if print_offsets else None,
            )
            problem = await imports.write(files or (STANDARD_INPUT,), formats, from_line)
        if problem:
            fail(problem)
        if tombstones and key is not None and not imports.records:
            fail(
                "the input is empty, so no tombstone was written; to delete the key, pass an "
                "empty line, as `echo | pegel produce …` does"
            )
        imports.report(as_json)

    if not files and sys.stdin.isatty():
        echo(f"pegel: type the records for topic {topic!r}; Ctrl-D ends the input", err=True)
    collect_less_often()
    run(work())


def _print_offsets(records: OffsetRange, as_json: bool) -> None:
    first, last = records.first_offset, records.first_offset + records.count - 1
    if as_json:
        place = {"topic": records.topic, "partition": records.partition}
        print_json({**place, "first_offset": first, "records": records.count})
        return
    offsets = f"offset {first}" if first == last else f"offsets {first} to {last}"
    echo(f"{records.topic}-{records.partition}: {offsets if first >= 0 else 'offset unknown'}")
