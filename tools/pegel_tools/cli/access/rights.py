"""``pegel rights``: ACLs, which say who may do what."""

from __future__ import annotations

from collections.abc import Callable, Sequence
from typing import TYPE_CHECKING, Any, TypeVar

import click

from pegel.security.acl.authorizer import SUPER_USER
from pegel_tools.cli.shared.group import Group
from pegel_tools.cli.shared.near_names import near_name
from pegel_tools.cli.shared.options import arguments_checked, cluster_options, connect, json_option
from pegel_tools.cli.shared.output import echo, highlight, print_json, print_table

if TYPE_CHECKING:
    from pegel.admin.types import Explanation
    from pegel.client import AsyncClient
    from pegel.security.acl.rules import Rule

F = TypeVar("F", bound=Callable[..., Any])


@click.group(cls=Group, short_help="Allow and deny operations (ACLs), and see which rule decides.")
def rights() -> None:
    """Manage ACLs, the rules that say who may do what.

    Brokers enforce them if they have an authorizer (`pegel up --rights`). Operations that no rule
    allows are reserved for super users and brokers. To read as a member of a group, a user needs
    the right to read both the topic and the group.

    \b
    pegel rights allow alice read orders --group billing
    pegel rights allow alice write 'orders-*'    all topics with this prefix
    pegel rights deny '*' delete '*'             nobody may delete any topic
    pegel rights explain alice write orders      which rule decides?
    pegel rights list alice
    pegel rights remove alice write 'orders-*'

    Operations are read, write, create, delete, alter, describe, describe-configs, alter-configs and
    all. The right to read, write, delete or alter something includes the right to describe it.
    """


def _resources(function: F) -> F:
    """The resource of an ACL: a topic as an argument, others as options."""
    for option in (
        click.option("--cluster", is_flag=True, help="The cluster itself: brokers, users, rights."),
        click.option("--transaction", metavar="ID", help="A transactional id."),
        click.option("--group", metavar="NAME", help="A consumer group."),
    ):
        function = option(function)
    return function


def _change(function: F) -> F:
    for part in (
        json_option(),
        cluster_options,
        click.option(
            "--from",
            "host",
            default="*",
            show_default=True,
            metavar="ADDRESS",
            help="Address from which the user connects, or a range such as 10.0.0.0/8.",
        ),
        _resources,
        click.argument("topic", required=False),
        click.argument("operation"),
        click.argument("who", metavar="USER"),
    ):
        function = part(function)
    return function


@rights.command()
@_change
async def allow(who: str, bootstrap: str, timeout: float, as_json: bool, **what: Any) -> None:
    """Allow a user an operation on a topic, a group, a transactional id or the cluster.

    A name that ends with * stands for all names with that prefix. The user * is everybody.

    \b
    pegel rights allow alice read orders --group billing
    pegel rights allow '*' describe '*' --from 10.0.0.0/8
    """
    await _add("allow", who, bootstrap, timeout, as_json, what)


@rights.command()
@_change
async def deny(who: str, bootstrap: str, timeout: float, as_json: bool, **what: Any) -> None:
    """Deny a user an operation, whatever other rules allow.

    \b
    pegel rights deny bob write 'orders-*'
    """
    await _add("deny", who, bootstrap, timeout, as_json, what)


async def _add(
    method: str, who: str, bootstrap: str, timeout: float, as_json: bool, what: dict[str, Any]
) -> None:
    async with connect(bootstrap, timeout) as client:
        with arguments_checked():
            _tell(await getattr(client.admin, method)(who, **what, timeout=timeout), as_json)
        await _note_unknown_user(client, who, timeout)


async def _note_unknown_user(client: AsyncClient, who: str, timeout: float) -> None:
    """Only warn: the user may be added later, or log in with a certificate or a token."""
    from pegel.errors import PegelError

    name = who.removeprefix("User:")
    if name in {"*", "ANONYMOUS"} or ":" in name or "=" in name:  # no name of a password user
        return
    try:
        names = [user.name for user in await client.admin.describe_users(timeout=timeout)]
    except PegelError:  # the rule was added, and listing users needs another right
        return
    if name not in names:
        near = near_name(name, names)
        advice = f"did you mean {near!r}?" if near else "`pegel users add` adds one"
        echo(f"pegel: there is no user {name!r} with a password yet; {advice}", err=True)


@rights.command()
@click.argument("who", metavar="[USER]", required=False)
@click.argument("operation", required=False)
@click.argument("topic", required=False)
@_resources
@click.option("--from", "host", metavar="ADDRESS", help="Only rules for this address or range.")
@cluster_options
@json_option()
async def remove(
    who: str | None, bootstrap: str, timeout: float, as_json: bool, **what: Any
) -> None:
    """Remove rules, whether they allow or deny. What you leave out matches anything.

    \b
    pegel rights remove alice write orders       only this one
    pegel rights remove alice                    all rules for alice
    pegel rights remove --group billing          all rules about this group
    """
    async with connect(bootstrap, timeout) as client:
        with arguments_checked():
            gone = await client.admin.remove_rules(who, **what, timeout=timeout)
    if as_json or not gone:
        _tell(gone, as_json, "there is no such rule")
    for rule in () if as_json else gone:
        echo(f"removed: {_sentence(rule)}")


@rights.command("list")
@click.argument("who", metavar="[USER]", required=False)
@click.option("--topic", metavar="NAME", help="Only rules that apply to this topic.")
@_resources
@cluster_options
@json_option()
async def list_rules(
    who: str | None, bootstrap: str, timeout: float, as_json: bool, **what: Any
) -> None:
    """List rules: all, those for a user, or those about something.

    \b
    pegel rights list --topic orders    also shows those for 'ord*' and '*'
    """
    async with connect(bootstrap, timeout) as client:
        with arguments_checked():
            found = await client.admin.rules(who, **what, timeout=timeout)
    if as_json or not found:
        _tell(found, as_json, "there is no such rule; add one with `pegel rights allow`")
        return
    rows = []
    for rule in found:
        told = _document(rule)
        name = f"{told['name']}*" if told["pattern"] == "prefixed" else told["name"]
        may = "may" if told["permission"] == "allow" else highlight("may not", "red")
        rows.append([told["user"], may, told["operation"], told["resource"], name, told["host"]])
    print_table(["user", "", "operation", "resource", "name", "from"], rows)


@rights.command()
@click.argument("who", metavar="USER")
@click.argument("operation")
@click.argument("topic", required=False)
@_resources
@click.option(
    "--from",
    "host",
    default="127.0.0.1",
    show_default=True,
    metavar="ADDRESS",
    help="Address from which the user connects.",
)
@cluster_options
@json_option()
async def explain(who: str, bootstrap: str, timeout: float, as_json: bool, **what: Any) -> None:
    """Show whether a user may do something, and which rule decides.

    \b
    pegel rights explain alice write orders
    """
    async with connect(bootstrap, timeout) as client:
        with arguments_checked():
            found = await client.admin.explain_right(who, **what, timeout=timeout)
    if as_json:
        print_json({"decisions": [_decided(one) for one in found]})
    for one in () if as_json else found:
        may = highlight("yes", "green") if one.decision.allowed else highlight("no", "red")
        echo(f"{one.about}: {may}, {_why(one)}")


def _why(told: Explanation) -> str:
    from pegel.security.acl.authorizer import BY_RULE

    decision = told.decision
    if decision.reason == BY_RULE and decision.rule is not None:
        return _sentence(decision.rule)
    if decision.reason == SUPER_USER:
        return "a super user may do everything"
    if decision.allowed:
        return f"{decision.reason}, so everybody may"
    return decision.reason


def _decided(told: Explanation) -> dict[str, object]:
    decision = told.decision
    rule = None if decision.rule is None else _document(decision.rule)
    return {
        "about": told.about,
        "allowed": decision.allowed,
        "reason": decision.reason,
        "rule": rule,
    }


def _tell(rules: Sequence[Rule], as_json: bool, nothing: str = "") -> None:
    if as_json:
        print_json({"rules": [_document(rule) for rule in rules]})
    elif not rules:
        echo(nothing)
    for rule in () if as_json else rules:
        echo(_sentence(rule))


def _sentence(rule: Rule) -> str:
    from pegel.security.acl.wording import sentence

    return sentence(rule)


def _document(rule: Rule) -> dict[str, str]:
    from pegel.security.acl.rules import (
        Operation,
        Pattern,
        Permission,
        Resource,
    )
    from pegel.security.acl.wording import KINDS, spelled, words_of

    return {
        "user": rule.principal.removeprefix("User:"),
        "permission": Permission(rule.permission).name.lower(),
        "operation": spelled(Operation(rule.operation)),
        "resource": KINDS.get(Resource(rule.resource)) or words_of(rule.resource),
        "pattern": Pattern(rule.pattern).name.lower(),
        "name": rule.name,
        "host": rule.host,
    }
