"""Runs ``pegel bench`` as a process, and reads its results."""

from __future__ import annotations

import asyncio
import json
import sys
from typing import Any

from dev.support.fake_broker import FakeBroker


async def bench(*arguments: str) -> asyncio.subprocess.Process:
    return await asyncio.create_subprocess_exec(
        sys.executable,
        "-m",
        "pegel",
        "bench",
        *arguments,
        stdout=asyncio.subprocess.PIPE,
        stderr=asyncio.subprocess.PIPE,
    )


async def finished(process: asyncio.subprocess.Process) -> tuple[int, str, str]:
    out, err = await process.communicate()
    assert process.returncode is not None
    return process.returncode, out.decode(), err.decode()


def row_of(document: str) -> dict[str, Any]:
    rows = json.loads(document)["rows"]
    assert len(rows) == 1
    found: dict[str, Any] = rows[0]
    return found


honest = FakeBroker.answer  # with a script for its responses


def rows_of(*arguments: str) -> list[dict[str, Any]]:
    async def main() -> tuple[int, str, str]:
        return await finished(await bench(*arguments, "--json"))

    code, out, err = asyncio.run(main())
    assert code == 0, err
    rows: list[dict[str, Any]] = json.loads(out)["rows"]
    return rows
