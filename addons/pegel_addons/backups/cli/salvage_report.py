"""What ``pegel backup salvage`` prints."""

from __future__ import annotations

import shlex
from typing import TYPE_CHECKING

from pegel.text.plurals import counted
from pegel_tools.cli.shared.options import fail
from pegel_tools.cli.shared.output import echo, print_json, print_table

if TYPE_CHECKING:
    from pegel_addons.backups.cli.salvage import Salvaged


def report_salvaged(done: Salvaged, place: str, *, as_json: bool) -> None:
    """Exits with 1 if damaged files have cost records."""
    damage = [line for contents in done.taken.values() for line in contents.damage]
    if as_json:
        print_json(_document(done))
    else:
        _print(done)
        for line in damage:
            echo(line)
        echo(f"next: pegel backup restore {shlex.quote(place)} --dry-run")
    if damage:
        fail(
            f"{counted(len(damage), 'damaged file')}: the backup contains everything that could "
            "be read"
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
    return {"partitions": partitions, "missing": missing}
