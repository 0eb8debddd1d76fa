"""The words that all commands use for previews, partitions, times and patterns."""

from __future__ import annotations

from collections.abc import Callable, Collection, Iterable, Sequence
from copy import copy
from inspect import cleandoc
from typing import Any, TypeVar

import click

from pegel_tools.cli.shared.value_types import PARTITION, PAST_TIME, TIME

F = TypeVar("F", bound=Callable[..., object])

_PATTERNS = (
    "A topic name that begins with ^ is a pattern: a regular expression that has to match the "
    "beginning of a name. Add $ to match the whole name."
)
_TIMES = "TIME is 10m (ago), 2d, 2026-11-23T20:05, or seconds or milliseconds since 1970."


class Aliased(click.Option):
    """An option with ``unlisted`` spellings, which work but do not appear in the help."""

    def __init__(self, *args: Any, unlisted: Collection[str] = (), **attributes: Any) -> None:
        super().__init__(*args, **attributes)
        self._unlisted = unlisted

    def get_help_record(self, ctx: click.Context) -> tuple[str, str] | None:
        shown = copy(self)
        shown.opts = [flag for flag in self.opts if flag not in self._unlisted]
        return click.Option.get_help_record(shown, ctx)


def aliased_option(*names: str, also: Sequence[str], **attributes: Any) -> Callable[[F], F]:
    """Like ``click.option``; the spellings in ``also`` work too."""
    return click.option(*names, *also, cls=Aliased, unlisted=also, **attributes)


def side_option(*names: str, **attributes: Any) -> Callable[[F], F]:
    """An option that the command does not get: another one's callback reads its ``side_value``."""

    def keep(context: click.Context, option: click.Parameter, value: object) -> None:
        context.meta[f"{__name__}.{option.name}"] = value

    return click.option(*names, is_eager=True, expose_value=False, callback=keep, **attributes)


def side_value(context: click.Context, name: str) -> Any:
    return context.meta.get(f"{__name__}.{name}")


def preview_options(action: str, *, default: bool | None) -> Callable[[F], F]:
    """``--dry-run`` and ``--execute``, which the command gets as one argument, ``execute``.

    Args:
        action: the help of ``--execute``.
        default: the value without either flag; None if the command decides that itself.
    """

    def decide(context: click.Context, _option: click.Parameter, execute: bool) -> bool | None:
        if not side_value(context, "dry_run"):
            return execute or default
        if execute:
            raise click.UsageError("give only one of --dry-run and --execute")
        return False

    usual = " This is the default."
    preview = "Only show what would be done." + usual * (default is False)
    dry_run = side_option("--dry-run", is_flag=True, help=preview)
    execute = click.option(
        "--execute", is_flag=True, callback=decide, help=action + usual * bool(default)
    )
    return lambda function: dry_run(execute(function))


def partition_option(
    text: str, name: str = "partition", *, multiple: bool = False
) -> Callable[[F], F]:
    return click.option("-p", "--partition", name, type=PARTITION, multiple=multiple, help=text)


def partition_argument(default: int | None = None) -> Callable[[F], F]:
    """An optional PARTITION after a TOPIC, which may also be given as ``-p``."""

    def choose(context: click.Context, _argument: click.Parameter, number: int | None) -> Any:
        if (named := side_value(context, "named_partition")) is None:
            return number
        if context.params.get("topic") is None or number not in {default, named}:
            raise click.UsageError("give a TOPIC, and either PARTITION or --partition")
        return named

    argument = click.argument(
        "partition", type=PARTITION, required=False, default=default, callback=choose
    )
    option = side_option("-p", "--partition", "named_partition", type=PARTITION, hidden=True)
    return lambda function: argument(option(function))


def time_option(*names: str, text: str, past: bool, **attributes: Any) -> Callable[[F], F]:
    """A time in milliseconds since 1970; with ``past``, a future one is refused."""
    kind = PAST_TIME if past else TIME
    return click.option(*names, type=kind, metavar="TIME", help=f"{text} {_TIMES}", **attributes)


def explains_patterns(function: F) -> F:
    """Add the rule for patterns to the help of a command."""
    function.__doc__ = f"{cleandoc(function.__doc__ or '')}\n\n{_PATTERNS}"
    return function


def is_pattern(name: str) -> bool:
    return name.startswith("^")


def matching(wanted: Iterable[str], existing: Iterable[str]) -> list[str]:
    """Return the existing names that one of these names or patterns selects."""
    from pegel.consumer.topics import parse_topics

    names = set(wanted)
    patterns = parse_topics(name for name in names if is_pattern(name))
    return [name for name in existing if name in names or patterns.match(name)]


def refuse_lists(names: Iterable[str]) -> None:
    """No topic has a comma in its name, so ``a,b`` would look like a topic that is missing."""
    for name in names:
        if "," in name and not is_pattern(name):
            raise click.UsageError(f"{name!r:.200} has a comma: give each topic separately")


def checked_topics(
    _context: click.Context, _parameter: click.Parameter, given: Sequence[str]
) -> tuple[str, ...]:
    """The callback of a parameter that takes topics by name or by pattern."""
    refuse_lists(given)
    for name in given:
        if "*" in name and not is_pattern(name):
            raise click.BadParameter(
                f"{name!r:.200} is not the name of a topic; a pattern is a regular expression "
                "that begins with ^, such as '^test-'"
            )
    try:
        matching(given, ())
    except ValueError as error:
        raise click.BadParameter(str(error)) from None
    return tuple(dict.fromkeys(given))
