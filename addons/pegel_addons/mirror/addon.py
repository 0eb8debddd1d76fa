"""What the mirror adds: only its commands, because it is an ordinary client."""

from __future__ import annotations

from typing import TYPE_CHECKING

from pegel.runtime.addons import AddOn

if TYPE_CHECKING:
    import click


def _mirror() -> click.Command:
    from pegel_addons.mirror.cli.command import mirror

    return mirror


MIRROR = AddOn(commands={"mirror": _mirror})
