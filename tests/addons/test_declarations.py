"""Each add-on is one object, whose parts are imported only when they are used."""

from __future__ import annotations

import subprocess
import sys

import click
import pytest
from click.testing import CliRunner

from pegel.runtime import addons, entry_points
from pegel_tools.cli.main import pegel


def test_each_declared_command_is_in_its_group_under_its_own_name() -> None:
    of_addons = [name for addon in addons.installed() for name in addon.commands]
    declared = [*entry_points.names("pegel.commands"), *of_addons]
    assert {"up", "cluster.quorum.recover", "backup", "topics.dead-letters"} <= set(declared)
    assert len(set(declared)) == len(declared)
    context = click.Context(pegel)
    for name in declared:
        command = pegel
        for word in name.split("."):
            assert word in command.list_commands(context)
            command = command.get_command(context, word)
            assert command.name == word


def test_the_declared_name_of_a_subcommand_is_no_command() -> None:
    assert [name for name in pegel.list_commands(click.Context(pegel)) if "." in name] == []
    result = CliRunner().invoke(pegel, ["cluster.add", "--help"])
    assert result.exit_code == 2
    assert "No such command 'cluster.add'" in result.output


def _imported_by(program: str) -> set[str]:
    command = [sys.executable, "-c", f"import sys; {program}; print(*sys.modules)"]
    modules = subprocess.check_output(command, text=True).split()
    return {name for name in modules if name.startswith("pegel")}


@pytest.mark.process
def test_finding_the_addons_imports_none_of_their_parts() -> None:
    prepare = "from pegel.runtime import addons"
    added = _imported_by(f"{prepare}; addons.installed()") - _imported_by(prepare)
    packages = {f"pegel_addons.{name}" for name in entry_points.names("pegel.addons")}
    assert added == {"pegel_addons", *packages, *(f"{name}.addon" for name in packages)}


@pytest.mark.process
def test_produce_and_consume_are_found_without_the_addons() -> None:
    find = "assert all(pegel.get_command(None, name) for name in ('produce', 'consume'))"
    imported = _imported_by(f"from pegel_tools.cli.main import pegel; {find}")
    assert "pegel_addons" not in imported
