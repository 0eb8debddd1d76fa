"""Generates docs/reference/commands.md from the help of the commands; run by ``make docs``."""

from __future__ import annotations

import re
from collections import Counter
from collections.abc import Iterator

import click

from dev.manual.prose import fenced, inline, paragraphs
from pegel_tools.cli.main import pegel

_HEAD = """\
# Commands

`make docs` generates this page from what `pegel COMMAND --help` prints.
[The command line](../guides/command-line.md) is the guide, and
[this table](kafka-tools.md) translates Apache Kafka's scripts."""
_CONNECTION = "[connection options](#connection-options)"
_OF_BENCHES = "These [shared options](#shared-options-of-the-benchmarks)"
# An option is described once if this many benchmarks have it, with the same text and default.
_SHARED_BY = 3
_FLAG = re.compile(r"--[\w-]+")


def document() -> str:
    contexts = list(_below(click.Context(pegel, info_name="pegel")))
    options = {context.command_path: _options(context) for context in contexts}
    connection = [one for one in options["pegel certificates"] if "`--json`" not in one]
    of_benches = [own for path, own in options.items() if path.startswith("pegel bench ")]
    uses = Counter(one for own in of_benches for one in own if one not in connection)
    bench = [one for one, count in uses.items() if count >= _SHARED_BY]
    blocks = [_HEAD, "## Connection options", "\n".join(connection)]
    blocks += ["## Shared options of the benchmarks", "\n".join(bench)]
    for context in contexts:
        path = context.command_path
        usage = " ".join([path, *context.command.collect_usage_pieces(context)])
        blocks += [f"{'#' * min(len(path.split()), 3)} {path}", fenced(usage)]
        blocks += paragraphs(context.command.help)
        own = options[path]
        if path.startswith("pegel bench") and (shared := [one for one in own if one in bench]):
            flags = ", ".join(f"`{_FLAG.findall(one)[0]}`" for one in shared)
            own = [*(one for one in own if one not in shared), f"- {_OF_BENCHES}: {flags}."]
        if set(connection[2:]) <= set(own):  # some commands have other defaults for the first two
            own = [*(one for one in own if one not in connection), f"- The {_CONNECTION}."]
        blocks.append("\n".join(own))
    return "\n\n".join(filter(None, blocks)) + "\n"


def _below(parent: click.Context) -> Iterator[click.Context]:
    if not isinstance(parent.command, click.Group):
        return
    for name in parent.command.list_commands(parent):
        command = parent.command.get_command(parent, name)
        if command is not None and not command.hidden:
            context = click.Context(command, parent, info_name=name)
            yield context
            yield from _below(context)


def _options(context: click.Context) -> list[str]:
    records = (
        parameter.get_help_record(context)
        for parameter in context.command.params
        if isinstance(parameter, click.Option)
    )
    return [f"- `{flags}`: {inline(text)}".rstrip(": ") for flags, text in filter(None, records)]


if __name__ == "__main__":
    print(document(), end="")
