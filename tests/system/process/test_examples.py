"""The manual's examples of tests in other languages, each with its client from its registry."""

from __future__ import annotations

import json
import os
import shutil
import subprocess
import sys
from collections.abc import Iterator
from pathlib import Path

import pytest

pytestmark = [pytest.mark.process, pytest.mark.nightly, pytest.mark.timeout(1200)]

EXAMPLES = Path(__file__).resolve().parents[3] / "docs" / "examples"
COMMAND = "from pegel_addons.fixture.cli.command import testing; testing()"
RUNS = {
    "node": (["npm", "install", "--silent"], ["node", "--test"]),
    "go": (["go", "mod", "tidy"], ["go", "test", "./..."]),
    "junit": (["mvn", "-q", "-B", "test"],),
}


@pytest.fixture(scope="module")
def url() -> Iterator[str]:
    command = [sys.executable, "-c", COMMAND, "--port=0", "--json", "--until-eof"]
    with subprocess.Popen(command, stdin=subprocess.PIPE, stdout=subprocess.PIPE) as process:
        assert process.stdout is not None
        yield json.loads(process.stdout.readline())["url"]
        process.communicate()


@pytest.mark.parametrize("name", RUNS)
def test_an_example_passes_as_written(name: str, url: str, tmp_path: Path) -> None:
    missing = [command[0] for command in RUNS[name] if shutil.which(command[0]) is None]
    if missing:
        pytest.skip(f"{missing[0]} is not installed")
    shutil.copytree(EXAMPLES / name, tmp_path / name)
    for command in RUNS[name]:
        run = subprocess.run(
            command,
            cwd=tmp_path / name,
            env={**os.environ, "PEGEL_TESTING": url},
            capture_output=True,
            text=True,
            check=False,
        )
        assert run.returncode == 0, run.stdout + run.stderr
