"""``pegel cluster quorum recover``: one controller continues if a majority is lost for good."""

from __future__ import annotations

import os
from pathlib import Path
from pwd import getpwuid
from random import SystemRandom

import click

from pegel.runtime.disk import LockedError, RealDisk
from pegel_broker.local_cluster.directory_lock import NODE_LOCK
from pegel_broker.node.server_command import read_config


@click.command(short_help="Continue with one controller if a majority is lost for good.")
@click.option(
    "--config",
    "config_file",
    required=True,
    type=click.Path(dir_okay=False),
    help="The properties file of the controller that continues.",
)
@click.option("--apply", is_flag=True, help="Do it. Without this, only say what would happen.")
def recover(config_file: str, apply: bool) -> None:
    """Make one stopped controller the only voter, so that the cluster has a leader again.

    Only for a cluster in which a majority of the controllers has lost its disks for good. Metadata
    changes that only the lost controllers had are gone. If several controllers still have the
    metadata log, run this command on each of them without --apply, and use the one whose log ends
    at the highest epoch and, if those are equal, at the highest offset.

    \b
    pegel cluster quorum recover --config node-1/server.properties            show
    pegel cluster quorum recover --config node-1/server.properties --apply
    pegel server --config node-1/server.properties
    pegel cluster quorum add 2@host:9093              each other controller, once it runs
    """
    from pegel_controller.raft.errors import RaftError
    from pegel_controller.raft.options import RaftOptions
    from pegel_controller.raft.sole_voter import continue_alone, log_end
    from pegel_controller.raft.wal import WriteAheadLog

    config = read_config(config_file)
    node_id, home = config.node_id, Path(config.data_dir)
    folder = home / "raft"
    _check_user(home)
    if not any(folder.glob("*.wal")):
        raise click.ClickException(
            f"{folder} has no metadata log: run this on a controller that still has one"
        )
    disk = RealDisk()
    try:
        lock = disk.lock(str(home / NODE_LOCK))
    except LockedError as error:
        raise click.ClickException(
            f"node {node_id} is running (pid {error.holder}): stop it first"
        ) from None
    try:
        log = WriteAheadLog(disk, str(folder), RaftOptions().segment_bytes)
        found = log.recover()
        end = log_end(found)
        if end is None:
            raise click.ClickException(
                f"the metadata log in {folder} is empty: run this on a controller that has one"
            )
        voters = end.voters or tuple(sorted(config.controllers))
        click.echo(
            f"the metadata log of node {node_id} ends at epoch {end.term}, offset {end.index}; "
            f"its voters are {', '.join(map(str, voters))}"
        )
        if voters == (node_id,):
            click.echo(f"node {node_id} is the only voter already: start it")
        elif apply:
            continue_alone(log, found, node_id, SystemRandom())
            click.echo(
                f"node {node_id} is the only voter now. Start it, then each other controller, and "
                "let those vote again with `pegel cluster quorum add ID@HOST:PORT`"
            )
        else:
            click.echo(
                f"--apply makes node {node_id} the only voter. Do that only if a majority of these "
                "controllers is lost for good: metadata changes that only they had are lost"
            )
        log.close()
    except (RaftError, OSError) as error:
        raise click.ClickException(f"the metadata log cannot be used: {error}") from None
    finally:
        lock.close()


def _check_user(home: Path) -> None:
    """Reading the log replaces its last file, which then belongs to whoever runs this."""
    owner = home.stat().st_uid if home.exists() else os.geteuid()
    if owner != os.geteuid():
        try:
            name = getpwuid(owner).pw_name
        except KeyError:  # of a container
            name = f"#{owner}"
        raise click.ClickException(
            f"{home} belongs to the user {name}, and the node could not open files of another one: "
            f"run this with `sudo -u '{name}'`, or as root with `runuser -u '{name}' --`"
        )
