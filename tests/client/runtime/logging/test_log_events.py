"""Log messages: the same facts as text and as JSON."""

from __future__ import annotations

import io
import json
import logging
import os
from collections.abc import Iterator
from datetime import UTC, datetime
from pathlib import Path

import pytest

from pegel.runtime.logging.log_events import Event, set_up_logging


@pytest.fixture(autouse=True)
def _root_as_before() -> Iterator[None]:
    root = logging.getLogger()
    handlers, level = root.handlers[:], root.level
    yield
    root.handlers[:] = handlers
    root.setLevel(level)


def _logged(log_format: str, message: object, *arguments: object, error: bool = False) -> str:
    stream = io.StringIO()
    set_up_logging("info", stream, log_format, 3)
    try:
        raise RuntimeError("oh no")
    except RuntimeError as raised:
        logging.getLogger("pegel.test").warning(
            message, *arguments, exc_info=raised if error else None
        )
    return stream.getvalue()


def test_an_event_as_text_names_its_node_last() -> None:
    line = _logged("text", Event("elected", partition="orders-0", epoch=3, leader=2))
    assert line.endswith("pegel.test elected partition=orders-0 epoch=3 leader=2 node=3\n")
    assert datetime.fromisoformat(line.split()[0]).tzinfo is UTC


def test_an_event_as_json_has_a_key_for_each_fact() -> None:
    line = json.loads(_logged("json", Event("elected", partition="orders-0", isr=[1, 2])))
    assert line.pop("time").endswith("Z")
    assert line == {
        "level": "warning",
        "logger": "pegel.test",
        "node": 3,
        "event": "elected",
        "partition": "orders-0",
        "isr": [1, 2],
    }


@pytest.mark.parametrize("log_format", ["text", "json"])
def test_normal_messages_and_exceptions_are_unchanged(log_format: str) -> None:
    output = _logged(log_format, "a %s of %d", "text", 7, error=True)
    if log_format == "json":
        (line,) = output.splitlines()  # one line, whatever it contains
        found = json.loads(line)
        assert found["message"] == "a text of 7"
        assert "RuntimeError: oh no" in found["exception"]
    else:
        assert "a text of 7\nTraceback" in output


@pytest.mark.parametrize("is_journal", [True, False])
def test_only_lines_for_the_journal_carry_their_priority(
    is_journal: bool, tmp_path: Path, monkeypatch: pytest.MonkeyPatch
) -> None:
    path, log = tmp_path / "stream", logging.getLogger("pegel.test")
    with path.open("w") as stream:
        status = os.fstat(stream.fileno()) if is_journal else tmp_path.stat()
        monkeypatch.setenv("JOURNAL_STREAM", f"{status.st_dev}:{status.st_ino}")
        set_up_logging("debug", stream)
        for level in (logging.DEBUG, logging.INFO, logging.WARNING, logging.CRITICAL):
            log.log(level, "text")
        log.error("failed", exc_info=RuntimeError("oh no"))
    lines = path.read_text().splitlines()
    if is_journal:
        assert [line[:3] for line in lines] == ["<7>", "<6>", "<4>", "<2>", "<3>", "<3>"]
        assert lines[1] == "<6>INFO    pegel.test text"
    else:
        assert not any(line.startswith("<") for line in lines)


def test_a_log_whose_folder_is_gone_costs_only_its_lines(tmp_path, capsys) -> None:
    file, log = tmp_path / "logs" / "node.log", logging.getLogger("pegel.test")
    file.parent.mkdir()
    set_up_logging("info", str(file))
    file.unlink()
    file.parent.rmdir()
    log.info("lost")
    log.info("lost too")
    file.parent.mkdir()
    log.info("kept")
    logging.getLogger().handlers[0].close()
    assert [line.split()[-1] for line in file.read_text().splitlines()] == ["kept"]
    assert not capsys.readouterr().err
