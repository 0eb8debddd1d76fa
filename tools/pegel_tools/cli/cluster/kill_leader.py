"""``pegel cluster kill-leader``: a failover to watch, in a cluster of ``pegel up``."""

from __future__ import annotations

import asyncio
import os
import signal
from pathlib import Path
from typing import TYPE_CHECKING

import click

from pegel.runtime.scheduling.timeouts import time_limit
from pegel.text.plurals import no_partition
from pegel_tools.cli.shared.options import cluster_options, connect
from pegel_tools.cli.shared.output import echo
from pegel_tools.cli.shared.value_types import Directory
from pegel_tools.cli.shared.vocabulary import partition_argument
from pegel_tools.health.local_nodes import DATA_DIR, LocalNodes, local_nodes

if TYPE_CHECKING:
    from pegel.client import AsyncClient

_POLL_SECONDS = 0.02


@click.command("kill-leader")
@click.argument("topic")
@partition_argument(default=0)
@click.option(
    "--data-dir",
    default=DATA_DIR,
    show_default=True,
    type=Directory(),
    help="Data directory of the cluster, as given to `pegel up`.",
)
@cluster_options
async def kill_leader(
    topic: str, partition: int, data_dir: str, bootstrap: str, timeout: float
) -> None:
    """Kill the broker that leads a partition in a local cluster, and wait for the next leader.

    The broker gets SIGKILL, so it hands nothing over. Only nodes of a `pegel up` on this machine
    can be killed. PARTITION is 0 unless given.

    \b
    pegel cluster kill-leader orders
    pegel cluster kill-leader orders 2
    """
    from pegel.errors import PegelError

    name = f"{topic}-{partition}"
    async with connect(bootstrap, timeout) as client:
        cluster = await client.admin.describe_cluster(timeout=timeout)
        here = local_nodes(cluster.cluster_id, Path(data_dir))
        if not here.roles:
            raise click.ClickException(
                f"{_why_not_local(bootstrap, Path(data_dir))}: run this where you ran `pegel up`, "
                "or give its --data-dir"
            )
        leader = await _leader(client, topic, partition, timeout)
        if leader < 0:
            raise click.ClickException(
                f"{name} has no leader; `pegel explain {topic} {partition}` says why"
            )
        pid = here.pid(leader)
        if pid is None:
            raise click.ClickException(f"broker {leader} leads {name}, but is not running here")
        if await _is_needed_for_majority(client, leader, here, timeout):
            echo(
                f"warning: without node {leader}, the controllers have no majority, so no leader "
                "can be elected until a node is started again",
                err=True,
            )
        os.kill(pid, signal.SIGKILL)
        echo(f"killed broker {leader}, the leader of {name}")
        echo(f"start it again with: {here.start(leader)}")
        try:
            async with time_limit(timeout):
                while (now := await _leader(client, topic, partition, timeout)) in {-1, leader}:  # noqa: ASYNC110
                    await asyncio.sleep(_POLL_SECONDS)
        except (TimeoutError, PegelError):
            raise click.ClickException(
                f"no other broker took over {name}: that needs another replica in sync, and a "
                "majority of the controllers"
            ) from None
        echo(f"broker {now} leads {name} now")


def _why_not_local(bootstrap: str, data_dir: Path) -> str:
    if not data_dir.is_dir():
        return f"there is no directory {data_dir.absolute()}"
    return f"the cluster at {bootstrap} is not the one in {data_dir}"


async def _is_needed_for_majority(
    client: AsyncClient, node_id: int, here: LocalNodes, timeout: float
) -> bool:
    from pegel.errors import NoControllerError

    try:
        voters = [v.node_id for v in (await client.admin.describe_quorum(timeout=timeout)).voters]
    except NoControllerError:
        return True
    left = [voter for voter in voters if voter != node_id and here.pid(voter) is not None]
    return 2 * len(left) <= len(voters)


async def _leader(client: AsyncClient, topic: str, partition: int, timeout: float) -> int:
    partitions = (await client.admin.describe_topic(topic, timeout=timeout)).partitions
    for one in partitions:
        if one.partition == partition:
            return one.leader
    raise click.ClickException(no_partition(topic, len(partitions), partition))
