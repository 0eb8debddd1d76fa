"""``pegel state``: small values that all programs of a cluster see."""

from __future__ import annotations

import sys
from typing import TYPE_CHECKING

import click

from pegel_tools.cli.shared.group import Group
from pegel_tools.cli.shared.login import as_seen
from pegel_tools.cli.shared.options import (
    arguments_checked,
    cluster_options,
    connect,
    json_option,
    run,
)
from pegel_tools.cli.shared.output import echo, is_output_closed, print_json, print_table, put_bytes
from pegel_tools.cli.shared.value_types import REVISION

if TYPE_CHECKING:
    from pegel.locks.entries import StateEntry

# Longer values are cut in tables.
_SHOWN = 60


@click.group(cls=Group, short_help="Read, change and watch small values that all programs share.")
def state() -> None:
    """Read, change and watch small values that all programs share, such as flags and settings.

    Programs read them with `client.state["feature/x"]`.

    \b
    pegel state put feature/x on
    pegel state get feature/x
    pegel state list feature/
    pegel state watch feature/       prints each change until Ctrl-C
    pegel state delete feature/x
    """


@state.command("list")
@click.argument("prefix", default="")
@cluster_options
@json_option()
async def list_values(prefix: str, bootstrap: str, timeout: float, as_json: bool) -> None:
    """List values by key, all of them or those whose keys begin with PREFIX.

    Keys that begin with locks/ and elections/ are those of `pegel locks list`.
    """
    async with connect(bootstrap, timeout) as client:
        snapshot = await client.state.entries(prefix, timeout=timeout)
    found = list(snapshot.entries.values())
    if as_json:
        print_json({"revision": snapshot.revision, "entries": [_document(e) for e in found]})
    elif not found:
        none = f"no key begins with {prefix}" if prefix else "there are no values"
        echo(f"{none}{as_seen()}")
    else:
        rows = [[e.key, _text(e.value), e.version, e.revision] for e in found]
        print_table(["key", "value", "version", "revision"], rows, right=(2, 3))


@state.command()
@click.argument("key")
@cluster_options
@json_option()
async def get(key: str, bootstrap: str, timeout: float, as_json: bool) -> None:
    """Print the value of KEY; to a file or pipe, exactly as it is.

    \b
    pegel state get feature/x
    pegel state get certificate > certificate.der
    """
    from pegel.errors import PegelError

    async with connect(bootstrap, timeout) as client:
        with arguments_checked():
            entry = await client.state.get(key, timeout=timeout)
    if entry is None:
        raise PegelError(f"there is no {key!r}: `pegel state list` shows the existing keys")
    if as_json:
        print_json(_document(entry))
    elif sys.stdout.isatty():
        echo(entry.value.decode(errors="backslashreplace"))
    else:
        sys.stdout.buffer.write(entry.value)
        sys.stdout.buffer.flush()


@state.command()
@click.argument("key")
@click.argument("value", required=False)
@click.option("--new", is_flag=True, help="Fail if the key exists.")
@cluster_options
def put(key: str, value: str | None, new: bool, bootstrap: str, timeout: float) -> None:
    """Write VALUE to KEY; without a VALUE, write standard input.

    \b
    pegel state put feature/x on
    pegel state put certificate < certificate.der
    """
    data = sys.stdin.buffer.read() if value is None else value.encode(errors="surrogateescape")

    async def work() -> None:
        from pegel.errors import PegelError

        async with connect(bootstrap, timeout) as client:
            with arguments_checked():
                if not new:
                    await client.state.put(key, data, timeout=timeout)
                elif not await client.state.compare_and_set(key, None, data, timeout=timeout):
                    raise PegelError(f"{key!r} exists, and was not changed")

    run(work())


@state.command()
@click.argument("keys", metavar="KEY…", nargs=-1, required=True)
@cluster_options
async def delete(keys: tuple[str, ...], bootstrap: str, timeout: float) -> None:
    """Delete keys, in one transaction."""
    async with connect(bootstrap, timeout) as client:
        with arguments_checked():
            await client.state.transaction(delete=keys, timeout=timeout)


@state.command()
@click.argument("prefix", default="")
@click.option(
    "--from-revision",
    type=REVISION,
    metavar="N",
    help="Start with the changes of this revision. [default: the next change]",
)
@cluster_options
@json_option("Print one JSON document per change.")
def watch(
    prefix: str, from_revision: int | None, bootstrap: str, timeout: float, as_json: bool
) -> None:
    """Print each change of the keys that begin with PREFIX, until Ctrl-C.

    \b
    pegel state watch feature/
    pegel state watch --json | jq -r .key
    """

    async def work() -> None:
        async with connect(bootstrap, timeout) as client:
            async for change in client.state.watch(prefix, from_revision=from_revision):
                if as_json:
                    entry = None if change.entry is None else _document(change.entry)
                    print_json({"revision": change.revision, "key": change.key, "entry": entry})
                elif change.entry is None:
                    echo(f"{change.revision}  {change.key} deleted")
                else:
                    echo(f"{change.revision}  {change.key} = {_text(change.entry.value)}")
                if is_output_closed():
                    return

    run(work(), interrupt_code=0)


def _text(value: bytes) -> str:
    text = value[: 4 * _SHOWN].decode(errors="backslashreplace")
    return text if len(text) <= _SHOWN and len(value) <= 4 * _SHOWN else f"{text[:_SHOWN]}…"


def _document(entry: StateEntry) -> dict[str, object]:
    """The value as text, or in base64 under a name that says so."""
    document: dict[str, object] = {"key": entry.key}
    put_bytes(document, "value", entry.value)
    return {**document, "revision": entry.revision, "version": entry.version}
