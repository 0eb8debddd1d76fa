"""Groups of commands: the list in ``--help``, and commands that other packages add."""

from __future__ import annotations

from collections.abc import Callable, Mapping
from sys import maxsize
from typing import Any

import click
from click.core import ParameterSource

from pegel.runtime import entry_points
from pegel_tools.cli.shared import help_layout

_OF_CORE = "pegel.commands"


class ConnectionOption(click.Option):
    """Says how to reach the cluster. The help lists these after a command's own options."""


class BootstrapOption(ConnectionOption):
    """Also takes rpk's ``--brokers``, unless the command has a similar option of its own."""

    def add_to_parser(self, parser: Any, ctx: click.Context) -> None:
        super().add_to_parser(parser, ctx)
        if not any(flag.startswith("--broker") for one in ctx.command.params for flag in one.opts):
            parser.add_option(obj=self, opts=["--brokers"], dest=self.name)


def was_typed(ctx: click.Context | None, name: str | None) -> bool:
    """Whether the command line, or a file that it names, has given this option to ``ctx``."""
    return ctx is not None and ctx.get_parameter_source(name or "") is ParameterSource.COMMANDLINE


def _inherited_arguments(group: click.Context, command: click.Command | None) -> list[str]:
    """Return the connection options that were typed before a subcommand, to pass them on."""
    return [
        f"{option.opts[-1]}={group.params[option.name]}"
        for option in (command.params if command else ())
        if isinstance(option, ConnectionOption)
        and option.name in group.params
        and was_typed(group, option.name)
    ]


def _laid_out(command: click.Command | None) -> click.Command | None:
    """Move the connection options to the end of the help, and give it Pegel's layout."""
    if command is not None:
        command.params = sorted(command.params, key=lambda one: isinstance(one, ConnectionOption))
        command.context_class = help_layout.Context
    return command


class Group(click.Group):
    """Describes each command with a whole sentence, on two lines if necessary.

    Args:
        hints: what to do instead, for commands that people expect but that do not exist. A key
            such as "grow --dry-run" is for an option that one of the group's commands lacks.
    """

    context_class = help_layout.Context

    def __init__(self, *args: Any, hints: Mapping[str, str] = {}, **attributes: Any) -> None:
        super().__init__(*args, **attributes)
        self._hints = hints

    def get_command(self, ctx: click.Context, cmd_name: str) -> click.Command | None:
        return _laid_out(super().get_command(ctx, cmd_name))

    def parse_args(self, ctx: click.Context, args: list[str]) -> list[str]:
        words = list(args)  # click removes those that it has parsed
        try:
            return super().parse_args(ctx, args)
        except click.NoSuchOption as error:
            if advice := self._advice(error.option_name, ctx, words):
                raise click.UsageError(advice, ctx) from None
            raise

    def invoke(self, ctx: click.Context) -> Any:
        try:
            return super().invoke(ctx)
        except click.NoSuchOption as error:
            option = error.option_name
            if hint := self._hints.get(f"{ctx.invoked_subcommand} {option}"):
                raise click.UsageError(f"No such option {option!r}. {hint}", error.ctx) from None
            raise

    def _advice(self, option: str, ctx: click.Context, words: list[str]) -> str:
        """Where to put an option that belongs to a command among ``words``, or ""."""
        for index in range(1, len(words)):
            path, parameter = self._find_option(option, ctx, words[index:])
            if parameter is None and option == "--brokers":  # rpk takes it before the command
                path, parameter = self._find_option("--bootstrap", ctx, words[index:])
            # In `--group work`, `work` is the option's value, although a command has that name.
            if parameter is not None and (parameter.is_flag or words[index - 1] != option):
                return f"Put {option} after the command: `{ctx.command_path} {path} {option} …`."
        return ""

    def _find_option(
        self, option: str, ctx: click.Context, words: list[str]
    ) -> tuple[str, click.Option | None]:
        """Return the command that ``words`` begin with, and its option of this name, if any."""
        command = self.get_command(ctx, words[0])
        if isinstance(command, Group) and len(words) > 1:
            path, parameter = command._find_option(option, ctx, words[1:])
            return f"{words[0]} {path}", parameter
        options = [p for p in command.params if isinstance(p, click.Option)] if command else []
        return words[0], next((p for p in options if option in (*p.opts, *p.secondary_opts)), None)

    def resolve_command(
        self, ctx: click.Context, args: list[str]
    ) -> tuple[str | None, click.Command | None, list[str]]:
        name = args[0]
        is_missing = not name.startswith("-") and self.get_command(ctx, name) is None
        if is_missing and not ctx.resilient_parsing and (hint := self._hint(ctx, args)):
            raise click.UsageError(f"No such command {name!r}. {hint}", ctx)
        found, command, rest = super().resolve_command(ctx, args)
        return found, command, [*_inherited_arguments(ctx, command), *rest]

    def _hint(self, ctx: click.Context, args: list[str]) -> str:
        """What to do instead of the unknown command with which ``args`` begins, or ""."""
        if args[0] in self._hints:
            return self._hints[args[0]]
        # At the top, the second word is often a group, as in `pegel create topics`.
        if ctx.parent is not None and len(args) > 1 and args[1] in self.list_commands(ctx):
            return f"The command comes first: `{ctx.command_path} {args[1]} …`."
        return ""

    def format_commands(self, ctx: click.Context, formatter: click.HelpFormatter) -> None:
        commands = [(name, self.get_command(ctx, name)) for name in self.list_commands(ctx)]
        rows = [
            (name, command.get_short_help_str(maxsize))
            for name, command in commands
            if command is not None and not command.hidden
        ]
        with formatter.section("Commands"):
            formatter.write_dl(rows)


class OpenGroup(Group):
    """Also has the commands that higher packages declare, and imports each only when it is used.

    Args:
        prefix: how the declared names of its commands begin, such as "cluster.quorum.".
    """

    def __init__(self, *args: Any, prefix: str = "", **attributes: Any) -> None:
        super().__init__(*args, **attributes)
        self._prefix = prefix

    def list_commands(self, ctx: click.Context) -> list[str]:
        declared = [*entry_points.names(_OF_CORE), *_commands_of_addons()]
        below = [one.removeprefix(self._prefix) for one in declared if one.startswith(self._prefix)]
        return sorted({*super().list_commands(ctx), *(name for name in below if "." not in name)})

    def get_command(self, ctx: click.Context, cmd_name: str) -> click.Command | None:
        command, name = super().get_command(ctx, cmd_name), self._prefix + cmd_name
        if command is not None or "." in cmd_name:
            return command
        if name in entry_points.names(_OF_CORE):
            return _laid_out(entry_points.load(_OF_CORE, name))
        load = _commands_of_addons().get(name)
        return None if load is None else _laid_out(load())


def _commands_of_addons() -> dict[str, Callable[[], click.Command]]:
    from pegel.runtime import addons

    return {name: load for addon in addons.installed() for name, load in addon.commands.items()}
