"""Every kind of file that a command reads, as editors, spreadsheets and other systems save it.

Each has the same result as the original file, or a message that names the cause.
"""

from __future__ import annotations

import asyncio
import os
import threading
from dataclasses import replace
from itertools import product
from pathlib import Path

import click
import pytest

from dev.support.world import real_world
from pegel.producer.lines import JsonLines, PlainLines, Split
from pegel.text.parsing import properties_file
from pegel_broker.config.node_config import NodeConfigError
from pegel_broker.config.server_properties import node_config
from pegel_broker.network.authentication import read_users
from pegel_broker.node.server_command import read_config
from pegel_tools.cli.records.input_lines import InputLines, Reading
from pegel_tools.cli.shared.login import read_password

CONFIG = """# A node
process.roles=broker,controller
node.id=1
controller.quorum.voters=1@localhost:9093
listeners=PLAINTEXT://localhost:9092,CONTROLLER://localhost:9093
controller.listener.names=CONTROLLER
broker.rack=Zürich
auto.create.topics.enable=true
log.dirs=/data
"""
CLEAN = {
    "keyed": "Jürgen:20.50 euros\nzoë:30 euros\n",
    "json": '{"key":"Jürgen","value":{"euros":20.50}}\n{"key":"zoë","headers":{"a":"b"}}\n',
    "config": CONFIG,
    "users": "# The first\nadmin:s3cret\nalice:pass word\n",
    "password": "s3cret\n",
}
RECORDS = "keyed", "json"
LINES = {
    "as it is": lambda text: text,
    "ends of Windows": lambda text: text.replace("\n", "\r\n"),
    "mixed ends": lambda text: text.replace("\n", "\r\n", 1),
    "no last end": lambda text: text.rstrip("\n"),
    "empty lines": lambda text: text.replace("\n", "\n\n") + "\n\n",
    "lines of blanks": lambda text: text + "  \n\t\n",
}


def _read(kind: str, path: Path) -> object:
    if kind == "config":
        return read_config(str(path))
    if kind == "users":
        return [(user.name, user.secret) for user in read_users(real_world(0), str(path))]
    if kind == "password":
        return read_password(str(path))
    return asyncio.run(_records(path, JsonLines(()) if kind == "json" else PlainLines(b":", ())))


async def _records(path: Path, split: Split) -> object:
    fd = os.open(path, os.O_RDONLY)
    try:
        lines, found = InputLines(fd, Reading()), []
        while chunk := await lines.next():
            columns = split(chunk, 0)
            headers = columns.headers or [()] * len(columns.values)
            found += zip(columns.keys or [], columns.values, map(tuple, headers), strict=True)
        return found
    finally:
        for thread in threading.enumerate():  # else it reads the next file that gets this number
            if thread.name == "stdin":
                thread.join(20)
        os.close(fd)


@pytest.mark.parametrize(
    ("kind", "encoding"),
    [*product(CLEAN, ["utf-8", "utf-8-sig"]), *product(RECORDS, ["utf-16", "utf-32"])],
)
def test_a_file_can_be_read_however_it_was_saved(kind: str, encoding: str, tmp_path: Path) -> None:
    clean = tmp_path / "clean"
    clean.write_text(CLEAN[kind], "utf-8")
    right = _read(kind, clean)
    for change in LINES.values():
        saved = tmp_path / "saved"
        saved.write_bytes(change(CLEAN[kind]).encode(encoding))
        assert _read(kind, saved) == right


@pytest.mark.parametrize("encoding", ["utf-16", "cp1252"])
@pytest.mark.parametrize("kind", ["config", "users", "password"])
def test_other_encodings_are_refused_by_name(kind: str, encoding: str, tmp_path: Path) -> None:
    (tmp_path / "saved").write_bytes("jürgen:a€b\n".encode(encoding))
    with pytest.raises((NodeConfigError, click.UsageError), match="saved is not UTF-8 text: save"):
        _read(kind, tmp_path / "saved")


@pytest.mark.parametrize(
    ("typed", "meant"),
    [
        ("=", " = "),
        ("=", ": "),
        ("=", "\t"),
        ("=true", "=TRUE"),
        ("CONTROLLER:", "controller:"),
        ("PLAINTEXT:", "Plaintext:"),
        (",", " , "),
        ("log.dirs", "listener.security.protocol.map=controller : Plaintext\nlog.dirs"),
    ],
)
def test_settings_as_people_type_them(typed: str, meant: str) -> None:
    clean, other = (
        node_config(properties_file.parse(text)) for text in (CONFIG, CONFIG.replace(typed, meant))
    )
    assert replace(other, settings={}) == replace(clean, settings={})
    assert other.value_at_start("auto.create.topics.enable") is True


def test_a_listener_without_a_security_protocol() -> None:
    text = CONFIG.replace("controller.listener.names=CONTROLLER\n", "")
    with pytest.raises(NodeConfigError, match=r"CONTROLLER, .* to controller\.listener\.names"):
        node_config(properties_file.parse(text))
