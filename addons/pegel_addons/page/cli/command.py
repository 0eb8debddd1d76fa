"""``pegel page``: the live page of any Kafka cluster."""

from __future__ import annotations

import asyncio
import contextlib
import errno
import secrets
import sys

import click
from click.core import ParameterSource

from pegel.text.parsing.addresses import address_here, write_address
from pegel_tools.cli.schemas.option import schema_registry_option, schemas_at
from pegel_tools.cli.shared.options import cluster_options, connect, fail, run
from pegel_tools.cli.shared.output import echo
from pegel_tools.cli.shared.signals import ending_signals
from pegel_tools.cli.shared.value_types import LISTENING


@click.command(short_help="Serve a live page of any Kafka cluster.")
@cluster_options
@click.option(
    "--listen",
    default="127.0.0.1:9099",
    show_default=True,
    metavar="HOST:PORT",
    type=LISTENING,
    help="Address on which to serve the page. Port 0 picks a free port, and so does the default if "
    "9099 is taken.",
)
@click.option(
    "--only-look", is_flag=True, help="Show brokers, leaders and offsets, but no records or groups."
)
@schema_registry_option
def page(
    bootstrap: str,
    timeout: float,
    listen: tuple[str, int],
    only_look: bool,
    schema_registry: str | None,
) -> None:
    """Show a cluster live in a browser until Ctrl-C. The page cannot change anything.

    It also works with Apache Kafka, but without the progress of each follower and without history,
    which its brokers do not report. The printed address has a secret, which is new at each start:
    whoever has it sees what your user may see.

    \b
    pegel page --bootstrap kafka.example:9092
    """
    schemas = schemas_at(schema_registry)
    source = click.get_current_context().get_parameter_source("listen")
    may_move = source is ParameterSource.DEFAULT
    secret = secrets.token_hex(16)

    async def work() -> None:
        from pegel.metrics.access import Access
        from pegel.runtime.clock import RealClock
        from pegel.runtime.disks.disk import ThreadDiskQueue
        from pegel.runtime.networks.network import RealNetwork
        from pegel_addons.page.site.serve import new_page_server

        async with connect(bootstrap, timeout) as client:  # report errors immediately
            await client.admin.describe_cluster(timeout=timeout)
        server, site = new_page_server(
            lambda: connect(bootstrap, timeout),
            Access.LOOK if only_look else Access.READ,
            RealClock(),
            RealNetwork(),
            ThreadDiskQueue,
            schemas,
            secret=secret,
        )
        try:
            try:
                host, port = await server.start(*listen)
            except OSError as error:
                if not may_move or error.errno != errno.EADDRINUSE:
                    fail(f"cannot listen on {write_address(*listen)}: {error.strerror or error}")
                host, port = await server.start(listen[0], 0)
            url = f"http://{address_here(host, port)}/{secret}/"
            echo(f"see it in a browser: {url}; Ctrl-C stops it")
            sys.stdout.flush()
            stopped = asyncio.Event()
            for number in ending_signals():
                asyncio.get_running_loop().add_signal_handler(number, stopped.set)
            with contextlib.suppress(asyncio.CancelledError):
                await stopped.wait()
        finally:
            await site.close()
            await server.close()

    run(work(), interrupt_code=0)
