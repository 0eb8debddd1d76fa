"""The help of every command fits into 80 columns, and is wrapped between words."""

import re

import click
from click.testing import CliRunner

from pegel_tools.cli.main import pegel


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
