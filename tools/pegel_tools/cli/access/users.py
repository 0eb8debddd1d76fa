"""``pegel users``: SCRAM users and their passwords."""

from __future__ import annotations

import sys
from typing import TYPE_CHECKING

import click

from pegel.security.scram import MAX_ITERATIONS, MIN_ITERATIONS
from pegel_tools.cli.shared.group import Group
from pegel_tools.cli.shared.login import read_password
from pegel_tools.cli.shared.options import (
    arguments_checked,
    cluster_options,
    connect,
    json_option,
    run,
)
from pegel_tools.cli.shared.output import echo, print_json, print_table

if TYPE_CHECKING:
    from pegel.admin.types import UserDescription

_HINTS = {
    "remove": "`pegel users delete NAME` deletes a user.",
    "create": "`pegel users add NAME` creates a user.",
}


@click.group(cls=Group, hints=_HINTS, short_help="List, add and delete users.")
def users() -> None:
    """Manage the users of clusters that require authentication (`pegel up --sasl`).

    Changing a user's password, or deleting the user, closes its connections at once.
    `pegel rights` controls what users may do.

    \b
    pegel users list
    pegel users add alice    asks for a password; also changes an existing one
    pegel users delete alice
    """


@users.command("list")
@cluster_options
@json_option()
async def list_users(bootstrap: str, timeout: float, as_json: bool) -> None:
    """List users and the mechanisms that they can use; PLAIN works for all of them."""
    async with connect(bootstrap, timeout) as client:
        found = await client.admin.describe_users(timeout=timeout)
    if as_json:
        print_json({"users": [_document(user) for user in found]})
    elif not found:
        echo("there are no users; add one with `pegel users add NAME`")
    else:
        rows = [
            [user.name, ", ".join(f"{c.mechanism} ({c.iterations})" for c in user.credentials)]
            for user in found
        ]
        print_table(["user", "mechanisms (iterations)"], rows)


@users.command()
@click.argument("name")
@click.option(
    "--new-password-file",
    type=click.Path(exists=True, dir_okay=False),
    help="File whose first line is the new user's password. [default: ask, or read the first line "
    "of standard input if it is not a terminal]",
)
@click.option(
    "--iterations",
    type=click.IntRange(MIN_ITERATIONS, MAX_ITERATIONS),
    default=MIN_ITERATIONS,
    show_default=True,
    help="SCRAM iterations: the number of hashes that it takes to try one password.",
)
@cluster_options
def add(
    name: str, new_password_file: str | None, iterations: int, bootstrap: str, timeout: float
) -> None:
    """Add a user, or change a user's password."""
    if new_password_file is None and sys.stdin.isatty():
        password = click.prompt(
            f"Password for {name}", hide_input=True, confirmation_prompt=True, err=True
        )
    else:
        password = read_password(new_password_file)
    if password != password.strip():
        echo("pegel: the password begins or ends with a space, which is part of it", err=True)

    async def work() -> None:
        async with connect(bootstrap, timeout) as client:
            with arguments_checked():
                await client.admin.set_user(name, password, iterations=iterations, timeout=timeout)
        echo(f"user {name} can log in")

    run(work())


@users.command()
@click.argument("name")
@cluster_options
async def delete(name: str, bootstrap: str, timeout: float) -> None:
    """Delete a user and close its connections."""
    async with connect(bootstrap, timeout) as client:
        await client.admin.delete_user(name, timeout=timeout)
    echo(f"deleted user {name}")


def _document(user: UserDescription) -> dict[str, object]:
    return {
        "user": user.name,
        "credentials": [
            {"mechanism": c.mechanism, "iterations": c.iterations} for c in user.credentials
        ],
    }
