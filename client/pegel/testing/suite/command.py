"""``pegel testing``: the pytest fixture ``kafka`` for tests in any other language."""

from __future__ import annotations

import os
import select
import signal
import subprocess
import sys
from collections.abc import Sequence

import click

from pegel_tools.cli.options import parse_pairs
from pegel_tools.cli.output import echo, print_json

_PORT = 9080


@click.command(
    short_help="Give tests in any language brokers that they can break.",
    context_settings={"allow_interspersed_args": False},  # the rest belongs to the program
)
@click.argument("program", nargs=-1, type=click.UNPROCESSED)
@click.option(
    "--port",
    type=click.IntRange(0, 65_535),
    help="Port on 127.0.0.1; 0 picks a free one. [default: 9080; with a PROGRAM, a free one]",
)
@click.option("--brokers", type=click.IntRange(1, 32), default=3, show_default=True)
@click.option(
    "--set", "settings", multiple=True, metavar="KEY=VALUE", help="Broker setting; may be repeated."
)
@click.option(
    "--bootstrap", default="", metavar="HOST:PORT", help="Use this cluster instead of starting one."
)
@click.option("--json", "as_json", is_flag=True, help="Print one JSON document when it is ready.")
@click.option(
    "--until-eof",
    is_flag=True,
    help="Stop when standard input closes, so that it never outlives the program that started it.",
)
def testing(
    program: tuple[str, ...],
    port: int | None,
    brokers: int,
    settings: tuple[str, ...],
    bootstrap: str,
    as_json: bool,
    until_eof: bool,
) -> None:
    """Give each test brokers that it can break with HTTP requests, until Ctrl-C.

    With a PROGRAM, as in `pegel testing go test ./...`, the command runs it, and exits with its
    exit code. The program finds the address for its requests in the variable PEGEL_TESTING.

    \b
    curl -X POST localhost:9080/tests                          begin a test, get its brokers
    curl localhost:9080/tests/1/kill -d '{"topic": "orders"}'  kill the leader
    curl -X DELETE localhost:9080/tests/1                      end the test, and repair everything
    """
    from pegel.errors import PegelError
    from pegel.testing.suite.home import SharedClusterError, Wanted
    from pegel.testing.suite.http import Tests, serve

    if port is None:
        port = 0 if program else _PORT
    try:
        tests = Tests(Wanted(brokers, dict(parse_pairs(settings, "--set"))), bootstrap)
    except (SharedClusterError, PegelError) as error:
        raise click.ClickException(str(error)) from None
    try:
        try:
            server = serve(tests, port)
        except OSError as error:
            raise click.ClickException(f"port {port}: {error.strerror}") from None
        url = f"http://127.0.0.1:{server.server_port}"
        code = 0
        if program:
            code = _run(program, url)
        else:
            if as_json:
                print_json({"url": url})
            else:
                echo(f"POST {url}/tests begins a test; Ctrl-C ends all")
            sys.stdout.flush()
            _wait(until_eof)
        server.shutdown()
        server.server_close()
    finally:
        tests.close()
    sys.exit(code)


def _run(program: Sequence[str], url: str) -> int:
    """Run the program, and return its exit code. Signals are forwarded, so that it exits first."""
    try:
        running = subprocess.Popen(program, env={**os.environ, "PEGEL_TESTING": url})
    except OSError as error:
        raise click.ClickException(f"{program[0]}: {error.strerror}") from None
    signal.signal(signal.SIGINT, signal.SIG_IGN)  # the terminal sends it to the program too
    for number in (signal.SIGTERM, signal.SIGHUP):
        signal.signal(number, lambda number, _: running.send_signal(number))
    signals = _wakeups(signal.SIGCHLD)
    while (code := running.poll()) is None:
        os.read(signals, 4096)
    return 128 - code if code < 0 else code  # as shells do


def _wait(until_eof: bool) -> None:
    """Wait for a signal, or for the end of standard input."""
    signals = _wakeups(signal.SIGINT, signal.SIGTERM, signal.SIGHUP)
    while True:
        readable, _, _ = select.select([signals] + [0] * until_eof, [], [])
        if signals in readable or not os.read(0, 4096):
            return


def _wakeups(*numbers: signal.Signals) -> int:
    """A pipe that becomes readable after each signal with a handler, which ``numbers`` get too.

    Python runs a handler between two instructions, so a signal that arrives just before a blocking
    call would not end it.
    """
    reading, writing = os.pipe()
    os.set_blocking(writing, False)
    signal.set_wakeup_fd(writing, warn_on_full_buffer=False)
    for number in numbers:
        signal.signal(number, lambda *_: None)
    return reading
