"""Pegel's own programs run in any folder, whatever files it has."""

import re
import subprocess
from pathlib import Path

import pytest

from pegel.runtime.processes.own_programs import module_command

ROOT = Path(__file__).parents[4]


@pytest.mark.process
def test_a_file_in_the_current_folder_does_not_replace_a_module(tmp_path):
    (tmp_path / "json.py").write_text("raise SystemExit('the project has run')")
    command = module_command("json.tool", "--compact")
    done = subprocess.run(command, cwd=tmp_path, input=b"[1]", capture_output=True, check=True)
    assert done.stdout == b"[1]\n"


def test_no_module_starts_a_program_of_its_own_in_another_way():
    plain = re.compile(r'sys\.executable,\s*"-m",\s*(?!"venv")\S')
    packages = ("client", "tools", "controller", "broker", "bench", "deploy", "addons")
    sources = [path for package in packages for path in (ROOT / package).rglob("*.py")]
    assert [path.name for path in sources if plain.search(path.read_text())] == []
