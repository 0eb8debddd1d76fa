"""``pegel cluster quorum recover``: one controller continues if a majority is lost for good."""

from __future__ import annotations

import asyncio
import os
from contextlib import closing
from pathlib import Path
from pwd import getpwuid
from random import SystemRandom

import click

from pegel.runtime.clock import RealClock
from pegel.runtime.disks.disk import File, LockedError, RealDisk, RealFile
from pegel.text.parsing import properties_file
from pegel_broker.config.node_config import NodeConfig, NodeConfigError
from pegel_broker.log.checkpoint_files import META_PROPERTIES_FILE
from pegel_broker.membership.known_controllers import CONFIGURED_FILE, read_controllers
from pegel_broker.node.server_command import read_config
from pegel_deploy.local_cluster.directory_lock import NODE_LOCK
from pegel_tools.cli.shared.value_types import Directory
from pegel_tools.cli.shared.vocabulary import preview_options


@click.command(short_help="Continue with one controller if a majority is lost for good.")
@click.option(
    "--config",
    "config_file",
    type=click.Path(dir_okay=False),
    help="The properties file of the controller that continues.",
)
@click.option(
    "--data-dir",
    type=Directory(),
    help="Instead of --config, as in a container: its data directory. Needs --node-id.",
)
@click.option("--node-id", type=click.IntRange(min=0), help="Its id, with --data-dir.")
@click.option(
    "--restored",
    is_flag=True,
    help="Its data directory was restored from a copy: recover even if it is the only voter.",
)
@preview_options("Recover the quorum.", default=False)
def recover(
    config_file: str | None,
    data_dir: str | None,
    node_id: int | None,
    restored: bool,
    execute: bool,
) -> None:
    """Make one stopped controller the only voter, so that the cluster has a leader again.

    Only for a cluster in which a majority of the controllers has lost its disks for good. Metadata
    changes that only the lost controllers had are gone; brokers set aside records that depend on
    them. If several controllers still have the metadata log, run this command on each of them
    without --execute, and use the one whose log ends at the highest epoch and, if those are equal,
    at the highest offset. The command refuses while another controller answers and has a leader.

    \b
    pegel cluster quorum recover --config node-1/server.properties        show
    pegel cluster quorum recover --config node-1/server.properties --execute
    pegel server --config node-1/server.properties
    pegel cluster quorum add 2@host:9093    each other controller, once it runs
    """
    from pegel_broker.node.installed import ADDONS
    from pegel_controller.node.quorum_recovery import recover_quorum
    from pegel_controller.raft.errors import RaftError
    from pegel_controller.raft.options import RaftOptions
    from pegel_controller.raft.sole_voter import log_end
    from pegel_controller.raft.synced_end import SyncedEnd
    from pegel_controller.raft.wal import WriteAheadLog

    node_id, home, config = _find_node(config_file, data_dir, node_id)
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

    def log_on(chosen: RealDisk) -> closing[WriteAheadLog]:
        if restored:
            # In a copy of a running node, this note may be newer than the log.
            SyncedEnd(chosen, str(folder)).remove()
        return closing(WriteAheadLog(chosen, str(folder), RaftOptions().segment_bytes))

    try:
        with log_on(_UnchangedDisk()) as log:
            end = log_end(log.recover())
        if end is None:
            raise click.ClickException(
                f"the metadata log in {folder} is empty: run this on a controller that has one"
            )
        voters = end.voters or tuple(sorted(config.controllers if config else ()))
        click.echo(
            f"the metadata log of node {node_id} ends at epoch {end.term}, offset {end.index}; "
            f"its voters are {', '.join(map(str, voters)) or 'those in its settings'}"
        )
        is_needed = voters != (node_id,) or restored
        if is_needed:
            _refuse_if_led(node_id, home, config, voters)
        if not is_needed:
            click.echo(
                f"node {node_id} is the only voter already: start it. If its data directory "
                "was restored from a copy, run this with --restored first"
            )
        elif execute:
            extension = next((one.controller.metadata for one in ADDONS if one.controller), None)
            with log_on(disk) as log:
                recover_quorum(
                    log,
                    log.recover(),
                    node_id,
                    random=SystemRandom(),
                    wall_ms=RealClock().wall_ms(),
                    extension=extension,
                )
            click.echo(
                f"node {node_id} is the only voter now. Before you start it, stop every other "
                "controller that still has a metadata log, and move its directory `raft` away. "
                "Then start them all, and let the others vote again with `pegel cluster quorum add "
                "ID@HOST:PORT`. Brokers that are still running may stop: start them again"
            )
        else:
            click.echo(
                f"--execute makes node {node_id} the only voter. "
                "Do that only if a majority of these "
                "controllers is lost for good: metadata changes that only they had are lost. A "
                "controller that does not answer may only be stopped or cut off"
            )
    except (RaftError, OSError, ValueError) as error:
        raise click.ClickException(f"the metadata log cannot be used: {error}") from None
    finally:
        lock.close()


class _UnchangedDisk(RealDisk):
    """Discards what opening a metadata log writes, such as the repair of a torn tail."""

    def __init__(self) -> None:
        super().__init__()
        self._removed: set[str] = set()

    def open(self, path: str, *, create: bool = False) -> File:
        return _DiscardingFile(os.open(os.devnull, os.O_RDWR))

    def write_file(self, path: str, data: bytes, *, mode: int = 0o644) -> None:
        pass

    def remove(self, path: str) -> None:
        self._removed.add(path)

    def exists(self, path: str) -> bool:
        return path not in self._removed and super().exists(path)


class _DiscardingFile(RealFile):
    """Writes to the null device, and skips truncations and syncs, which that device refuses."""

    def truncate(self, size: int) -> None:
        pass

    def sync(self) -> None:
        pass


def _refuse_if_led(
    node_id: int, home: Path, config: NodeConfig | None, voters: tuple[int, ...]
) -> None:
    """A recovery would stop a cluster that works, and discard its newest metadata."""
    from pegel_controller.node.controller_addresses import merge_controllers
    from pegel_deploy.local_cluster.other_controllers import ask_for_leaders

    joined = read_controllers(RealDisk(), str(home))
    saved = merge_controllers({}, read_controllers(RealDisk(), str(home), CONFIGURED_FILE))
    others = merge_controllers(config.controllers if config else saved, joined)
    others.pop(node_id, None)
    try:
        leaders = asyncio.run(ask_for_leaders(node_id, others, config))
    except NodeConfigError as error:
        raise click.ClickException(f"the other controllers cannot be asked: {error}") from None
    for other, leader in leaders.items():
        if leader is None and config is None:
            raise click.ClickException(
                f"controller {other} is running, but does not report whether it has a leader, so "
                "nothing was changed. It may need TLS or the node secret: run this with --config. "
                "Or stop the other controllers first, if `pegel cluster quorum` finds no leader"
            )
        if leader not in (None, -1, node_id):
            raise click.ClickException(
                f"controller {other} answers, and its leader is controller {leader}: the quorum "
                f"works, so nothing was changed. Start node {node_id} as it is. If it does not "
                "rejoin, start it without its directory `raft`. To give up the metadata of the "
                "running controllers instead, stop them first"
            )
    if config is None and (unasked := sorted(set(voters) - {node_id} - set(others))):
        click.echo(
            f"without --config, this command cannot check whether {', '.join(map(str, unasked))} "
            "still have a leader: `pegel cluster quorum` must find none"
        )


def _find_node(
    config_file: str | None, data_dir: str | None, node_id: int | None
) -> tuple[int, Path, NodeConfig | None]:
    """The node's id, its data directory, and its settings if they are known."""
    if config_file is not None and data_dir is None and node_id is None:
        config = read_config(config_file)
        return config.node_id, Path(config.data_dir), config
    if config_file is not None or data_dir is None or node_id is None:
        raise click.UsageError("give either --config, or --data-dir and --node-id")
    meta = Path(data_dir, "log", META_PROPERTIES_FILE)
    if meta.exists():  # a dedicated controller has none
        owner = properties_file.parse(meta.read_text(errors="replace")).get("node.id")
        if owner not in (None, str(node_id)):
            raise click.ClickException(f"{data_dir} belongs to node {owner}, not {node_id}")
    beside = Path(data_dir, "server.properties")  # where `pegel up` keeps the settings
    return node_id, Path(data_dir), read_config(str(beside)) if beside.exists() else None


def _check_user(home: Path) -> None:
    """The lock, and the files that a recovery replaces, would belong to whoever runs this."""
    owner = home.stat().st_uid if home.exists() else os.geteuid()
    if owner != os.geteuid():
        try:
            name = getpwuid(owner).pw_name
        except KeyError:  # of a container
            name = f"#{owner}"
        raise click.ClickException(
            f"{home} belongs to the user {name}, and the node could not open files that another "
            f"user creates: run this with `sudo -u '{name}'`, or as root with `runuser -u '{name}' "
            "--`"
        )
