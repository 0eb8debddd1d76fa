"""Runs one of the tools in ``tools.py``: ``make tool NAME=…``."""

from __future__ import annotations

import os
import shlex
import subprocess
import sys
import textwrap
from difflib import get_close_matches
from itertools import takewhile
from pathlib import Path
from typing import NoReturn

from dev.tools import COMPILED_MODULES, GROUPS, TOOLS, Tool


def main(name: str = "", *arguments: str) -> int:
    if name in ("", "-h", "--help"):
        print(_describe_tools())
        return 0
    if name not in TOOLS:
        meant = "".join(f" Did you mean {one}?" for one in get_close_matches(name, TOOLS, 1, 0.7))
        print(f"There is no tool {name!r}.{meant}", file=sys.stderr)
        print("`make tool` lists the tools, and `make help ALL=1` the targets.", file=sys.stderr)
        return 2
    tool = TOOLS[name]
    # A tool that ignored one of these variables would run for much longer than was asked.
    if unread := sorted(set(os.environ.pop("GIVEN_LIMITS", "").split()) - tool.variables):
        advice = "Put options into ARGS; ARGS=--help lists them."
        print(f"{name} does not read {', '.join(unread)}. {advice}", file=sys.stderr)
        return 2
    return _run(tool, arguments)


def _describe_tools() -> str:
    lines = ["Run one of these with `make tool NAME=…`; ARGS=--help shows its options."]
    for title, tools in GROUPS.items():
        lines += ["", title]
        for name, tool in tools.items():
            lines += textwrap.wrap(f"  {name:16} {tool.purpose}", 80, subsequent_indent=" " * 19)
    return "\n".join(lines)


def _run(tool: Tool, arguments: tuple[str, ...]) -> NoReturn:
    if subprocess.run(["make", "--silent", "--question", *tool.needs], check=False).returncode:
        print("installing what this tool needs into .venv", file=sys.stderr, flush=True)
        _call(["make", "--silent", *tool.needs])
    if COMPILED_MODULES in tool.needs:
        os.environ["PYTHONPATH"] = str(Path(COMPILED_MODULES).absolute())
    *earlier, last = tool.commands(os.environ)
    for step in [] if "--help" in arguments else earlier:
        print(shlex.join(step), flush=True)
        _call(_with_python(step))
    # The last step replaces this process, so that the step itself gets Ctrl-C and other signals.
    os.execvp("env", [*_with_python(last), *arguments])


def _call(command: list[str]) -> None:
    if code := subprocess.run(command, check=False).returncode:
        sys.exit(code)


def _with_python(step: list[str]) -> list[str]:
    settings = list(takewhile(lambda word: "=" in word, step))
    return ["env", *settings, sys.executable, "-m", *step[len(settings) :]]


if __name__ == "__main__":
    sys.exit(main(*sys.argv[1:]))
