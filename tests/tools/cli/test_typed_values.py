"""Every option of every command that takes a number, time, size, address or directory."""

from __future__ import annotations

from collections.abc import Iterator
from typing import Any

import click
import pytest

from tests.tools.cli.commands import COMMANDS

NO_NUMBER = ("", " ", "x", "1.5", "1e3", "1,000", "10MB", "2d", "0x10", "nan", "inf")
# By the name of the type: obviously invalid values.
REFUSED = {
    "integer": NO_NUMBER,
    "integer range": (*NO_NUMBER, "-1", "-99999999999999999999"),
    "bytes": ("", "x", "-1", "0", "1.5", "1,5MB", "nan", "10Mbit", "-99999999999999999999"),
    "float range": ("", "x", "nan", "inf", "-inf", "1e999", "1,5", "10MB"),
    "percent": ("", "x", "nan", "inf", "-5", "0,25", "25%%"),
    "rate": ("", "x", "-1", "nan", "1e6", "1,5MB", "10Mbit/s", "10MB/h", "99999999999 TB"),
    "seconds": ("", "x", "-1", "0", "nan", "inf", "1e3", "1_000", "10:00", "9" * 30, "30d"),
    "seconds or 0": ("", "x", "-1", "nan", "inf", "1e3", "10:00", "30d"),
    "time": (
        "", "x", "-1", "-2", "@-1", "-10m", "5", "12345678901", "9" * 5000, "01/02/2026",
        "2026-02-30", "25:00", "202611232005", "10M", "99999d", "2026-11-23T20:05+99:00",
    ),
    "address": (
        "", "9092", "a:b", "a:-1", "a:65536", "http://a:1", "a:1/", "a b:1", "a,b:1", "::1:9092",
        "[::1", "[a]:1",
    ),
    "directory": ("",),
}  # fmt: skip
UNDERSTOOD: dict[str, dict[str, Any]] = {
    "percent": {"25%": 25.0, " 12.5 % ": 12.5, "200": 200.0},
    "rate": {"20MB/s": 20e6, "512 KiB": 524_288.0, "1048576": 1_048_576.0},
    "seconds": {"10": 10.0, "500ms": 0.5, "1h 30m": 5400.0},
    "seconds or 0": {"0": 0.0, "500ms": 0.5},
    "time": {
        "0": 0,
        "1766297098": 1_766_297_098_000,
        "1766297098123": 1_766_297_098_123,
        "1766297098123456": 1_766_297_098_123,
        "2025-12-21T06:04:58Z": 1_766_297_098_000,
        "2025-12-21 07:04:58 +0100": 1_766_297_098_000,
        "1969-12-31T23:59:59.999Z": 0,
    },
    "address": {"[::1]:9092": ("::1", 9092), "broker-1:0": ("broker-1", 0), "a.:1": ("a.", 1)},
}
# Their times lead to where a group goes on, to what is deleted or restored: none is yet to come.
PAST = {
    ("groups", "reset-offsets", "--to-time"),
    ("topics", "trim", "--before-time"),
    ("backup", "prune", "--before-time"),
    ("backup", "restore", "--until"),
}


def _taking(kind: str) -> Iterator[tuple[tuple[str, ...], click.Command, click.Parameter]]:
    for path, command in COMMANDS.items():
        for parameter in command.params:
            is_flag = isinstance(parameter, click.Option) and parameter.is_flag
            if parameter.type.name == kind and not is_flag:
                yield (*path, parameter.opts[0]), command, parameter


def _read(command: click.Command, parameter: click.Parameter, text: str) -> Any:
    return parameter.type.convert(text, parameter, click.Context(command))


@pytest.mark.parametrize("kind", REFUSED)
def test_invalid_values_are_rejected_by_every_option(kind: str) -> None:
    found = list(_taking(kind))
    assert found
    for _, command, parameter in found:
        for text in REFUSED[kind]:
            with pytest.raises(click.BadParameter) as caught:
                _read(command, parameter, text)
            assert len(caught.value.message) < 400


@pytest.mark.parametrize("kind", UNDERSTOOD)
def test_common_notations_are_accepted_by_every_option(kind: str) -> None:
    for _, command, parameter in _taking(kind):
        for text, value in UNDERSTOOD[kind].items():
            assert _read(command, parameter, text) == value


def test_a_time_in_the_future_is_rejected() -> None:
    refusing = set()
    for path, command, parameter in _taking("time"):
        try:
            _read(command, parameter, "2999-01-01")
        except click.BadParameter:
            refusing.add(path)
    assert refusing == PAST


def test_options_with_the_same_name_have_the_same_type() -> None:
    """For example, every timeout is a duration."""
    for name, kind in {"--timeout": "seconds", "--interval": "seconds", "--limit": "rate"}.items():
        kinds = {p.type.name for c in COMMANDS.values() for p in c.params if name in p.opts}
        assert kinds == {kind}, name
