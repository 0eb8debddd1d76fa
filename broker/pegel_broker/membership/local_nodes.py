"""What the nodes of one `pegel up` know about their cluster, from the files in its directory."""

from __future__ import annotations

from collections.abc import Mapping
from pathlib import Path

import click

from pegel.runtime.disks.disk import RealDisk
from pegel_broker.membership import known_controllers, removed_brokers_file

# Properties that only brokers have, and not nodes that are only controllers.
_OF_BROKERS = "listeners", "sasl.bootstrap.users.file", "authorizer.class.name", "super.users"


def removed_brokers(directory: Path) -> set[int]:
    """Brokers that were removed from the cluster, as far as the brokers in ``directory`` know."""
    disk = RealDisk()
    files = directory.glob(f"node-*/{removed_brokers_file.FILE}")
    heard = (removed_brokers_file.read_departures(disk, str(file.parent)) for file in files)
    return removed_brokers_file.gone(heard)


def joined_controllers(directory: Path) -> dict[int, tuple[str, int] | None]:
    """Controllers that joined, and None for those that no longer vote; from the newest file."""
    files = sorted(
        directory.glob(f"node-*/{known_controllers.FILE}"), key=lambda file: file.stat().st_mtime_ns
    )
    if not files:
        return {}
    return known_controllers.read_controllers(RealDisk(), str(files[-1].parent))


def as_still_known(file: Path, values: Mapping[str, str]) -> dict[str, str]:
    """The properties in ``file`` as the next `pegel up` would write them.

    With the old ones, a removed broker would register again and get replicas.

    Raises:
        click.ClickException: the node is not a voter either.
    """
    home = file.absolute().parent
    directory, node_id = home.parent, values.get("node.id", "")
    roles = values.get("process.roles", "")
    ours = home.name == f"node-{node_id}" and (directory / "cluster.json").exists()
    if not ours or "broker" not in roles or int(node_id) not in removed_brokers(directory):
        return dict(values)
    votes = (
        "controller" in roles and joined_controllers(directory).get(int(node_id), ()) is not None
    )
    if not votes:
        raise click.ClickException(
            f"broker {node_id} was removed from the cluster: `pegel cluster add` adds another"
        )
    click.echo(
        f"pegel: broker {node_id} was removed from the cluster, so its node is only a controller "
        "now; `pegel cluster add` adds another broker",
        err=True,
    )
    left = {key: value for key, value in values.items() if key not in _OF_BROKERS}
    return {**left, "process.roles": "controller"}


def advice_on_missing_file(missing: str | None) -> str:
    """Advice if a node's properties file is missing; "" if it does not belong to `pegel up`."""
    home = Path(missing or "").absolute().parent
    if not home.name.startswith("node-") or not (home.parent / "cluster.json").exists():
        return ""
    node_id = home.name.removeprefix("node-")
    return (
        f". Restart `pegel up`: it creates node {node_id} again, which then gets its records and "
        "its vote back from the others"
    )
