"""Runs a command in the test's own process, from which its brokers start quickly."""

from __future__ import annotations

import signal

import click
from click.testing import CliRunner


def output_of(command: click.Command, *arguments: str) -> str:
    """Return the standard output of a command, which must succeed."""
    on_sigterm = signal.getsignal(signal.SIGTERM)
    try:
        done = CliRunner().invoke(command, arguments, catch_exceptions=False)
    finally:
        signal.signal(signal.SIGTERM, on_sigterm)  # commands install their own handler
    if done.exit_code == 128 + signal.SIGINT:
        raise KeyboardInterrupt  # the command caught a Ctrl-C that was meant for pytest
    assert done.exit_code == 0, done.output
    return done.stdout
