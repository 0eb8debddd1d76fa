"""What the ``configs`` commands have in common: they show and change settings (configs)."""

from __future__ import annotations

from collections.abc import Callable
from typing import TYPE_CHECKING, TypedDict, TypeVar, Unpack

import click

from pegel_tools.cli.shared.near_names import note_near_name
from pegel_tools.cli.shared.options import cluster_options, connect, json_option, parse_settings
from pegel_tools.cli.shared.output import echo, print_json, print_table
from pegel_tools.cli.shared.replica_warnings import check_minimum
from pegel_tools.cli.shared.vocabulary import aliased_option

if TYPE_CHECKING:
    from pegel.admin.types import ConfigEntry, ConfigResourceType

F = TypeVar("F", bound=Callable[..., object])


class ConfigOptions(TypedDict):
    """What ``config_options`` passes to a command."""

    bootstrap: str
    timeout: float
    to_set: tuple[str, ...]
    unset: tuple[str, ...]
    show_all: bool
    as_json: bool


def change_options(function: F) -> F:
    """``--set`` and ``--unset``, for ``parse_changes``."""
    function = click.option(
        "--unset", multiple=True, metavar="KEY", help="Reset a key to its default."
    )(function)
    return set_option(function)


def set_option(function: F) -> F:
    return aliased_option(
        "-c",
        "--set",
        "to_set",
        also=["--config"],
        multiple=True,
        metavar="KEY=VALUE",
        help="Set a config; may be repeated. Times and sizes may have units, such as 7d and 10GB.",
    )(function)


def config_options(function: F) -> F:
    """The options of a command that calls ``show_configs``."""
    function = json_option()(function)
    function = click.option("--all", "show_all", is_flag=True, help="Show defaults too.")(function)
    return cluster_options(change_options(function))


def parse_changes(to_set: tuple[str, ...], unset: tuple[str, ...]) -> dict[str, str | None]:
    """The values to set; None: the default."""
    values = parse_settings(to_set, "--set")
    if both := sorted(values.keys() & unset):
        raise click.UsageError(f"{both[0]} is given to both --set and --unset; give it to one")
    return {**values, **dict.fromkeys(unset)}


async def show_configs(
    kind: ConfigResourceType, name: str, **options: Unpack[ConfigOptions]
) -> None:
    """Change configs if asked to, then show them: those that are not defaults, or all."""
    from pegel.errors import TopicNotFoundError

    changes = parse_changes(options["to_set"], options["unset"])
    timeout = options["timeout"]
    async with connect(options["bootstrap"], timeout) as client:
        if kind.name == "GROUP":
            await note_near_name(client, "group", name)
        try:
            if changes:
                await client.admin.alter_config(kind, name, changes, timeout=timeout)
                if kind.name == "TOPIC":
                    await check_minimum(client, name, changes, None, timeout)
            entries = await client.admin.describe_config(kind, name, timeout=timeout)
        except TopicNotFoundError as error:
            error._missing_topic = name
            raise
    shown = [e for e in entries if options["show_all"] or _is_own(e, kind)]
    what = kind.name.lower().partition("_")[0]
    if options["as_json"]:
        values = [{"key": e.name, "value": e.value, "source": e.source.name} for e in shown]
        subject: dict[str, object] = {what: name or None}
        if what == "broker":
            subject["id"] = int(name) if name.isdecimal() else None
        print_json({**subject, "configs": values, "settings": {e.name: e.value for e in shown}})
    elif not shown:
        echo(
            f"all settings of {what} {name} are defaults; --all shows them"
            if name
            else f"nothing is set for all {what}s; give the id of one to see its settings"
        )
    else:
        rows = [
            [
                e.name,
                "(hidden)" if e.sensitive else e.value,
                e.source.name.lower().replace("_", " "),
            ]
            for e in shown
        ]
        print_table(["key", "value", "from"], rows)


def _is_own(entry: ConfigEntry, kind: ConfigResourceType) -> bool:
    """Whether it was set there: topics and groups also show what brokers have as their default."""
    from pegel.admin.types import ConfigResourceType, ConfigSource

    if kind is ConfigResourceType.BROKER:
        return entry.source is not ConfigSource.DEFAULT
    return entry.source.name == kind.name
