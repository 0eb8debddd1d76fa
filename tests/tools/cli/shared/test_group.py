"""The list of commands in ``--help``."""

from __future__ import annotations

from collections.abc import Iterator

import click
import pytest
from click.testing import CliRunner

from pegel_tools.cli.main import pegel


def _groups(group: click.Group, path: tuple[str, ...] = ()) -> Iterator[tuple[str, ...]]:
    yield path
    context = click.Context(group)
    for name in group.list_commands(context):
        command = group.get_command(context, name)
        if isinstance(command, click.Group):
            yield from _groups(command, (*path, name))


@pytest.mark.parametrize("path", list(_groups(pegel)), ids=" ".join)
def test_no_description_is_cut_off(path: tuple[str, ...]) -> None:
    told = CliRunner().invoke(pegel, [*path, "--help"]).output
    commands = told.partition("Commands:\n")[2]
    assert commands
    assert "..." not in commands
