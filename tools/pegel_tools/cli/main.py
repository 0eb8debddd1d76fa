"""The ``pegel`` command: finds its subcommands, and imports each only when it is used."""

from __future__ import annotations

import atexit
import errno
import gc
import io
import os
import signal
import sys
from importlib import import_module

import click

from pegel.runtime import entry_points
from pegel_tools.cli.shared.early_sigterm import exit_on_sigterm
from pegel_tools.cli.shared.group import OpenGroup

# The module of each built-in command. Finding an entry point would delay every start.
BUILT_IN = {
    "topics": "pegel_tools.cli.topics.command",
    "produce": "pegel_tools.cli.records.produce",
    "consume": "pegel_tools.cli.records.consume",
    "groups": "pegel_tools.cli.groups.command",
    "cluster": "pegel_tools.cli.cluster.command",
    "transactions": "pegel_tools.cli.records.transactions",
    "users": "pegel_tools.cli.access.users",
    "rights": "pegel_tools.cli.access.rights",
    "quotas": "pegel_tools.cli.access.quotas",
    "certificates": "pegel_tools.cli.access.certificates",
    "explain": "pegel_tools.cli.monitoring.explain",
    "exporter": "pegel_tools.cli.monitoring.exporter",
}
# Listed in this order; other installed commands follow by name.
_ORDER = (
    "up",
    "down",
    "server",
    "deploy",
    "topics",
    "produce",
    "consume",
    "work",
    "groups",
    "transactions",
    "locks",
    "state",
    "cluster",
    "backup",
    "mirror",
    "users",
    "rights",
    "quotas",
    "certificates",
    "bench",
    "monitor",
    "explain",
)
_ALIASES = {"acls": "rights", "topic": "topics", "group": "groups"}
_HINTS = {
    "stop": "`pegel down` stops the `pegel up` of this folder.",
    **dict.fromkeys(("produce -P", "produce -l", "consume -C", "consume -q"), "Leave it out."),
    "consume -J": "Use --json.",
    "produce -k": "Use --key.",
    "consume -k": "Use --key to find a key, or --with-keys to print the keys.",
    **dict.fromkeys(
        ("produce -X", "consume -X"),
        "-F reads the settings for the connection from a file, and --help lists the other options.",
    ),
}


class _Commands(OpenGroup):
    """Lists the commands in ``_ORDER``, and suggests one for a mistyped name."""

    def get_command(self, ctx: click.Context, cmd_name: str) -> click.Command | None:
        name = _ALIASES.get(cmd_name, cmd_name)
        if name in BUILT_IN:
            self.add_command(getattr(import_module(BUILT_IN[name]), name))
        return super().get_command(ctx, name)

    def list_commands(self, ctx: click.Context) -> list[str]:
        found = sorted({*super().list_commands(ctx), *BUILT_IN})
        known = [name for name in _ORDER if name in found]
        return [*known, *(name for name in found if name not in known)]

    def resolve_command(
        self, ctx: click.Context, args: list[str]
    ) -> tuple[str | None, click.Command | None, list[str]]:
        if args[0] in {"topic", "topics"} and args[1:2] in (["produce"], ["consume"]):
            args = args[1:]  # as in rpk
        try:
            return super().resolve_command(ctx, args)
        except click.UsageError as error:
            import difflib

            near = self._within_groups(ctx, args[0]) or difflib.get_close_matches(
                args[0], self.list_commands(ctx), n=1
            )
            if not near or args[0] in _HINTS:
                raise
            meant = " or ".join(map(repr, near))
            raise click.UsageError(f"{error.message} Did you mean {meant}?", ctx) from None

    def invoke(self, ctx: click.Context) -> object:
        try:
            return super().invoke(ctx)
        except click.ClickException as error:
            if not sys.stderr.isatty():
                raise
            from pegel_tools.cli.shared.output import echo

            error.show(text := io.StringIO())
            for line in text.getvalue().splitlines():  # Click would not wrap them.
                echo(line, err=True)
            ctx.exit(error.exit_code)

    def _within_groups(self, ctx: click.Context, name: str) -> list[str]:
        """The commands of this name in the groups that people use first."""
        groups = {word: self.get_command(ctx, word) for word in ("topics", "cluster")}
        return [
            f"{word} {name}"
            for word, group in groups.items()
            if isinstance(group, click.Group) and name in group.list_commands(ctx)
        ]


def _tell_version(context: click.Context, _option: click.Parameter, wanted: bool) -> None:
    if wanted:
        from pegel.protocol.build import ADVICE, BUILD
        from pegel.runtime.version import NUMBER
        from pegel_tools.cli.shared.output import echo, echo_wrapped

        echo(f"pegel, version {NUMBER} ({BUILD})")
        if BUILD in ADVICE and sys.stdout.isatty():  # Scripts read the last word.
            echo_wrapped("", ADVICE[BUILD])
        context.exit()


@click.group(
    cls=_Commands,
    hints=_HINTS,
    context_settings={"help_option_names": ["-h", "--help"]},
)
@click.option(
    "--version",
    is_flag=True,
    is_eager=True,
    expose_value=False,
    callback=_tell_version,
    help="Show the version and exit.",
)
def pegel() -> None:
    """A Kafka-compatible partitioned, replicated log.

    \b
    pegel up                          run three brokers on localhost:9092
    pegel topics create orders        create a topic
    seq 10 | pegel produce orders     write lines
    pegel consume orders --exit-at-end
    """


# Other errors of the system are bugs of the command, which should have expected them.
_FOR_THE_USER = {errno.ENOSPC, errno.EDQUOT, errno.EROFS}
# These commands spend most of their time on imports, in which the collector would find no garbage.
_BRIEF = {
    "topics",
    "groups",
    "transactions",
    "users",
    "rights",
    "quotas",
    "explain",
    "down",
    "produce",
    "consume",
}
_ALLOCATIONS_OF_A_START = 200_000


def main() -> None:
    """Entry point. Exit codes: 0 done, 1 failed, 2 wrong usage."""
    if os.getpid() == 1:  # in a container
        exit_on_sigterm(128 + signal.SIGTERM)
    if _BRIEF.intersection(sys.argv[1:2]):
        gc.set_threshold(_ALLOCATIONS_OF_A_START)
    atexit.register(gc.freeze)  # Python would take every module apart, for memory that goes anyway
    for stream in (sys.stdout, sys.stderr):
        if isinstance(stream, io.TextIOWrapper):  # a terminal may not support all characters
            stream.reconfigure(errors="backslashreplace")
    try:
        pegel.main(standalone_mode=True)
    except entry_points.InstallationError as error:
        sys.exit(f"pegel: {error}")
    except BrokenPipeError:
        # The reader of our output has seen enough: that is not an error (``pegel consume … |
        # head``).
        sys.stderr.close()
        sys.exit(0)
    except OSError as error:
        if error.errno not in _FOR_THE_USER:
            raise
        from pegel_tools.cli.shared.output import echo

        what = error.filename or "a file"
        echo(f"pegel: {what} cannot be written: {error.strerror}", err=True)
        sys.exit(1)
