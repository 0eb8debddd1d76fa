"""``pegel cluster features``: what all brokers agree on, and how to go back to an older release."""

from __future__ import annotations

from collections.abc import Sequence
from typing import TYPE_CHECKING

import click

from pegel_tools.cli.shared.group import Group
from pegel_tools.cli.shared.options import cluster_options, connect, fail, json_option, run
from pegel_tools.cli.shared.output import echo, highlight, print_json, print_table

if TYPE_CHECKING:
    from pegel.admin.types import Feature

_LEVEL_MAX = 2**15 - 1


@click.group(cls=Group, invoke_without_command=True)
@cluster_options
@json_option()
@click.pass_context
def features(context: click.Context, bootstrap: str, timeout: float, as_json: bool) -> None:
    """Show the features that all brokers agree on, or change their levels.

    After an upgrade, the cluster uses new features once every broker supports them. From then on,
    brokers of older releases cannot join, unless you lower these features first.

    \b
    pegel cluster features
    pegel cluster features downgrade transaction.version 0
    pegel cluster features upgrade transaction.version
    """
    if context.invoked_subcommand is not None:
        return

    async def work() -> None:
        async with connect(bootstrap, timeout) as client:
            found = await client.admin.describe_features(timeout=timeout)
        if as_json:
            print_json(
                {
                    "features": [
                        {
                            "feature": one.name,
                            "level": one.level,
                            "lowest": one.lowest,
                            "highest": one.highest,
                        }
                        for one in found
                    ]
                }
            )
        elif not found:
            echo("these brokers have no features that can be changed")
        else:
            _print(found)

    run(work())


def _print(found: Sequence[Feature]) -> None:
    rows = [
        [
            one.name,
            highlight(str(one.level), "yellow") if one.level < one.highest else one.level,
            f"{one.lowest}-{one.highest}" if one.highest > one.lowest else one.highest,
        ]
        for one in found
    ]
    print_table(["feature", "level", "supported"], rows, right=(1, 2))


_feature = click.argument("feature")
_level_type = click.IntRange(0, _LEVEL_MAX)


@features.command()
@_feature
@click.argument("level", type=_level_type, required=False)
@cluster_options
async def upgrade(feature: str, level: int | None, bootstrap: str, timeout: float) -> None:
    """Let all brokers use a higher LEVEL of a feature. [default: the highest]

    Brokers of releases that do not support it cannot join afterwards.

    \b
    pegel cluster features upgrade transaction.version
    """
    async with connect(bootstrap, timeout) as client:
        known = _known(await client.admin.describe_features(timeout=timeout), feature)
        wanted = known.highest if level is None else level
        if wanted < known.level:
            fail(f"{feature} has level {known.level}: use `downgrade` for a lower one")
        await client.admin.update_feature(feature, wanted, timeout=timeout)
    echo(f"{feature} has level {wanted}")


@features.command()
@_feature
@click.argument("level", type=_level_type)
@cluster_options
@click.option("--unsafe", is_flag=True, help="Downgrade even if something is lost.")
async def downgrade(feature: str, level: int, bootstrap: str, timeout: float, unsafe: bool) -> None:
    """Let all brokers use a lower LEVEL of a feature; 0 stops using it.

    Refused if something would be lost that only the higher level has. Do this before you return to
    an older release.

    \b
    pegel cluster features downgrade transaction.version 0
    """
    from pegel_tools.dry_run.features import check_downgrade

    async with connect(bootstrap, timeout) as client:
        known = _known(await client.admin.describe_features(timeout=timeout), feature)
        if level > known.level:
            fail(f"{feature} has level {known.level}: use `upgrade` for a higher one")
        if level < known.level and not unsafe:
            why = await check_downgrade(client, feature, timeout, level)
            if why:
                fail(f"{feature} stays at level {known.level}: {why} (--unsafe ignores this)")
        await client.admin.update_feature(
            feature, level, downgrade=level < known.level, unsafe=unsafe, timeout=timeout
        )
    echo(f"{feature} has level {level}")


def _known(found: Sequence[Feature], name: str) -> Feature:
    """Exits if these brokers do not know the feature."""
    for one in found:
        if one.name == name:
            return one
    names = ", ".join(one.name for one in found) or "no features"
    fail(f"there is no feature {name!r}; these brokers have {names}")
    raise AssertionError("unreachable")
