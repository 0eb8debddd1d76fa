"""The examples in the manual pass ``mypy --strict`` and pyright, because users' programs may
have to."""

from __future__ import annotations

import re
import subprocess
import sys
from pathlib import Path
from textwrap import dedent, indent

import pytest

from dev.support.manual import PAGES

_ROOT = PAGES.parent
_CODE = re.compile(r"^ *```python\n(.*?)^ *```", re.DOTALL | re.MULTILINE)
_TASK = (
    "import pegel\n\n"
    "async def task(client: pegel.AsyncClient, reader: pegel.AsyncConsumer) -> None:\n"
)

_DEFAULT_TYPES = """
from typing import assert_type
import pegel

client, other = pegel.Client(), pegel.AsyncClient()
assert_type(client.producer(), pegel.Producer[bytes | str, bytes | str])
assert_type(client.producer(value_serializer=pegel.to_json), pegel.Producer[bytes | str, object])
assert_type(client.consumer("t", key_deserializer=bytes.decode), pegel.Consumer[str, bytes])
assert_type(other.producer(), pegel.AsyncProducer[bytes | str, bytes | str])
only_bytes: pegel.Producer[bytes, bytes] = client.producer()
assert_type(other.consumer("t"), pegel.AsyncConsumer[bytes, bytes])
"""


def _whole(code: str) -> str:
    """A complete module for the type checker."""
    if re.search("^[^ ].*await ", code, re.MULTILINE):
        return _TASK + indent(code, "    ")
    return code


@pytest.fixture(scope="module")
def examples(tmp_path_factory: pytest.TempPathFactory) -> Path:
    """A folder with all Python code in the manual, named after its pages."""
    folder = tmp_path_factory.mktemp("examples")
    for page in [*sorted(_ROOT.glob("*.md")), *sorted(PAGES.rglob("*.md"))]:
        text = page.read_text()
        assert "```py" not in _CODE.sub("", text), f"{page} has Python code that is not checked"
        for number, code in enumerate(_CODE.findall(text)):
            path = page.relative_to(_ROOT).with_suffix("").as_posix()
            name = f"{re.sub('[/-]', '_', path)}_{number}.py"
            if own := re.match(r"# (\w+\.py)\n", code):  # other examples may import it
                name = own[1]
            (folder / name).write_text(_whole(dedent(code)))
    assert len(list(folder.iterdir())) > 35
    (folder / "default_types.py").write_text(_DEFAULT_TYPES)
    return folder


def _run(*command: str, cwd: Path | None = None) -> None:
    checked = subprocess.run(
        [sys.executable, "-m", *command], cwd=cwd, capture_output=True, text=True, check=False
    )
    assert checked.returncode == 0, checked.stdout + checked.stderr


@pytest.mark.long
def test_mypy(examples: Path) -> None:
    _run("mypy", "--strict", "--config-file=", *sorted(map(str, examples.glob("*.py"))))


@pytest.mark.long
def test_pyright(examples: Path) -> None:
    _run("pyright", "--pythonpath", sys.executable, str(examples), cwd=examples)
