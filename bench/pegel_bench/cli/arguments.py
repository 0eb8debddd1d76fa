"""Declares a command's options as the fields of a dataclass, which the type checker can follow."""

from __future__ import annotations

from collections.abc import Callable
from dataclasses import dataclass, field, fields
from inspect import get_annotations
from typing import Any, ClassVar, TypeVar, dataclass_transform

import click

from pegel_bench.cli.kafka_options import advice_for
from pegel_tools.cli.shared.group import ConnectionOption


def option(*flags: str, **attributes: Any) -> Any:
    """A field that ``click.option`` fills. Without ``flags``, the flag is the field's name."""
    return field(metadata={"flags": flags, "attributes": attributes})


@dataclass_transform(kw_only_default=True)
@dataclass
class Options:
    """Each subclass is a dataclass. The help lists its own options under its ``heading``."""

    heading: ClassVar[str]

    def __init_subclass__(cls, heading: str = "Options") -> None:
        cls.heading = heading
        dataclass(kw_only=True)(cls)

    @classmethod
    def headings(cls) -> dict[str, str]:
        """The heading of each option, by its name; those of base classes come last."""
        names = {each.name for each in fields(cls) if each.metadata}
        found: dict[str, str] = {}
        for base in cls.__mro__:
            for name in get_annotations(base):
                if name in names and issubclass(base, Options):
                    found.setdefault(name, base.heading)
        return found

    @classmethod
    def add_untyped(cls, function: Callable[..., None]) -> Callable[..., None]:
        """Add the options that keep their values in Click's context."""
        return function


T = TypeVar("T", bound=Options)


def command(
    kind: type[T], name: str = "", **defaults: object
) -> Callable[[Callable[[T], None]], click.Command]:
    """Make a command of a function that takes these options; ``defaults`` replace their own."""
    declared, headings = {each.name: each.metadata for each in fields(kind)}, kind.headings()
    assert defaults.keys() <= headings.keys()

    def decorate(function: Callable[[T], None]) -> click.Command:
        callback = kind.add_untyped(lambda **values: function(kind(**values)))
        for key in reversed(headings):
            attributes = {"show_default": True, **declared[key]["attributes"]}
            if isinstance(attributes.get("type"), click.IntRange | click.FloatRange):
                attributes.setdefault("metavar", "N")
            if key in defaults:
                attributes["default"] = defaults[key]
            flags = declared[key]["flags"] or [flag_of(key)]
            callback = click.option(*flags, key, **attributes)(callback)
        return click.command(
            name or function.__name__, cls=_Command, help=function.__doc__, headings=headings
        )(callback)

    return decorate


def flag_of(name: str) -> str:
    return f"--{name.replace('_', '-')}"


class _Command(click.Command):
    """Divides the many options of its help into sections, and recognizes Kafka's options."""

    def __init__(self, *args: Any, headings: dict[str, str], **attributes: Any) -> None:
        super().__init__(*args, **attributes)
        self._headings = headings

    def parse_args(self, ctx: click.Context, args: list[str]) -> list[str]:
        words = list(args)  # Click removes those that it has parsed
        try:
            return super().parse_args(ctx, args)
        except click.NoSuchOption as error:
            advice = advice_for(words, {flag for each in self.params for flag in each.opts})
            if error.option_name not in advice:
                raise
            lines = [f"No such option {error.option_name!r}. Instead of Kafka's options:"]
            lines += [f"  {name:<20}{text}" for name, text in advice.items()]
            raise click.UsageError("\n".join(lines), ctx) from None

    def format_options(self, ctx: click.Context, formatter: click.HelpFormatter) -> None:
        sections: dict[str, list[tuple[str, str]]] = {}
        for parameter in self.get_params(ctx):
            other = "Connection" if isinstance(parameter, ConnectionOption) else "Options"
            if row := parameter.get_help_record(ctx):
                sections.setdefault(self._headings.get(parameter.name or "", other), []).append(row)
        for heading, rows in sections.items():
            with formatter.section(heading):
                formatter.write_dl(rows, col_max=22)
