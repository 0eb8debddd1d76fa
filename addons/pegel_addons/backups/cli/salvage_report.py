"""What ``pegel backup salvage`` prints."""

from __future__ import annotations

import shlex
from typing import TYPE_CHECKING

from pegel.text.plurals import counted
from pegel_tools.cli.shared.options import fail
from pegel_tools.cli.shared.output import echo, print_json, print_table

if TYPE_CHECKING:
    from pegel_addons.backups.salvaging.salvage import Salvaged


def report_salvaged(done: Salvaged, place: str, *, as_json: bool) -> None:
    """Exits with 1 if damaged files may have cost records, or a journal's records were left out."""
    damage = done.damage + [line for contents in done.taken.values() for line in contents.damage]
    if as_json:
        print_json(_document(done))
    else:
        _print(done)
        for line in damage:
            echo(line)
        echo(f"next: pegel backup restore {shlex.quote(place)} --dry-run")
    if done.left_out:
        fail(
            "some records of a journal are not in this backup, because others have their offsets: "
            f"salvage {done.left_out[0][0].path} alone, into another location"
        )
    if damage:
        fail(
            f"{counted(len(damage), 'finding')} of damage: the backup contains everything that "
            "could be read"
        )


def _print(done: Salvaged) -> None:
    rows = [
        (tp, f"{done.records[tp]:,}", contents.start, contents.end, contents.folder.path)
        for tp, contents in done.taken.items()
    ]
    print_table(("partition", "records", "start", "end", "from"), rows, right=(1, 2, 3))
    for tp in done.missing:
        echo(f"{tp}: no folder was found, so it is empty; another broker may have one")
    for tp, contents in done.taken.items():
        if contents.in_doubt:
            echo(f"{tp}: left out {counted(contents.in_doubt, 'record')} of open transactions")
    for journal, count in done.left_out:
        echo(f"{journal.tp}: left out {counted(count, 'record')} of the journal in {journal.path}")


def _document(done: Salvaged) -> dict[str, object]:
    partitions = [
        {
            "topic": tp.topic,
            "partition": tp.partition,
            "records": done.records[tp],
            "start": contents.start,
            "end": contents.end,
            "folder": str(contents.folder.path),
            "in_open_transactions": contents.in_doubt,
            "damage": contents.damage,
        }
        for tp, contents in done.taken.items()
    ]
    missing = [{"topic": tp.topic, "partition": tp.partition} for tp in done.missing]
    left_out = [
        {
            "topic": one.tp.topic,
            "partition": one.tp.partition,
            "records": n,
            "folder": str(one.path),
        }
        for one, n in done.left_out
    ]
    return {
        "partitions": partitions,
        "missing": missing,
        "journal_damage": done.damage,
        "left_out": left_out,
    }
