"""Help and messages fit into 80 columns, and are wrapped between words."""

import re

import click
from click.testing import CliRunner

from pegel_tools.cli.main import pegel
from pegel_tools.cli.shared.output import wrap_message


def paths(command, path=()):
    yield path
    if isinstance(command, click.Group):
        context = click.Context(command)
        for name in command.list_commands(context):
            yield from paths(command.get_command(context, name), (*path, name))


def test_no_line_is_too_long_or_ends_in_the_middle_of_a_word():
    wrong = [
        (path, line)
        for path in paths(pegel)
        for line in CliRunner().invoke(pegel, [*path, "--help"]).output.splitlines()
        if len(line) > 80 or re.search(r"\w-$|\N{NON-BREAKING HYPHEN}", line)
    ]
    assert wrong == []


def test_a_message_is_wrapped_but_a_command_in_it_is_not():
    assert wrap_message("pegel: no such group; run `pegel groups list`, and retry", 20) == [
        "pegel: no such",
        "  group; run",
        "  `pegel groups list`,",
        "  and retry",
    ]
    assert wrap_message("  two  columns", 20) == ["  two  columns"]
