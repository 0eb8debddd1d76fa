"""``pegel exporter``: Prometheus metrics on topics and consumer groups of any Kafka cluster."""

from __future__ import annotations

import asyncio
import contextlib
import random
import re
import secrets
import sys
from typing import TYPE_CHECKING

import click

if TYPE_CHECKING:
    import ssl
    from collections.abc import Callable

    from pegel.metrics.authenticator import HttpAuthenticator

from pegel.text.parsing.addresses import address_here, is_loopback, write_address
from pegel_tools.cli.shared.login import login_credentials
from pegel_tools.cli.shared.options import chosen_tls, cluster_options, fail, run
from pegel_tools.cli.shared.output import echo
from pegel_tools.cli.shared.signals import ending_signals
from pegel_tools.cli.shared.value_types import LISTENING, SECONDS


def _pattern(_context: click.Context, _option: click.Parameter, text: str) -> re.Pattern[str]:
    try:
        return re.compile(text)
    except re.error as error:
        raise click.BadParameter(f"{text!r} is not a regular expression: {error}") from None


_FILE = click.Path(exists=True, dir_okay=False)
_VISITOR = "prometheus"


def _new_login(host: str) -> str:
    """Return ``user:password`` for the visitors of an exporter that was given no list of them.

    Raises:
        click.UsageError: other hosts can reach the page, so it needs a login that lasts.
    """
    if not is_loopback(host):
        raise click.UsageError(
            "the exporter logs in to the cluster, so its visitors have to log in too: write "
            f"{_VISITOR}:TOKEN to a file, give it as --web-users, and let Prometheus send the token"
        )
    return f"{_VISITOR}:{secrets.token_urlsafe(24)}"


def _guard(
    users: str | None, certificate: str | None, authority: str | None, own_login: str
) -> tuple[HttpAuthenticator | None, Callable[[], ssl.SSLContext] | None]:
    """Authentication and TLS of the page; None if it is open to everybody and unencrypted.

    ``own_login``, unless it is empty, is the only line of a list that stands in for ``users``.
    """
    from pegel.metrics.authenticator import HttpAuthenticator
    from pegel.metrics.users_file import ListedUsers
    from pegel.runtime.clock import RealClock
    from pegel.runtime.disks.disk import RealDisk
    from pegel.security.tls import page_contexts
    from pegel.security.x509 import read_der

    try:
        contexts = page_contexts(certificate, authority) if certificate else None
        now = RealClock().monotonic
        listed = ListedUsers(users, RealDisk().read_small, now, "password") if users else None
    except ValueError as error:
        raise click.UsageError(str(error)) from None
    if own_login:
        listed = ListedUsers("the printed login", lambda _: own_login.encode(), now, "password")
    if listed is None and authority is None:
        return None, contexts
    authenticator = HttpAuthenticator(
        now,
        secrets.token_bytes(),
        passwords=None if listed is None else listed.password_test,
        tokens=None if listed is None else listed.of_token,
        certificates=None if authority is None else lambda der: read_der(der).subject,
    )
    return authenticator, contexts


@click.command(short_help="Serve topics and consumer lag for Prometheus.")
@cluster_options
@click.option(
    "--listen",
    default="127.0.0.1:9308",
    show_default=True,
    metavar="HOST:PORT",
    type=LISTENING,
    help="Address on which to serve /metrics; port 0 picks a free port.",
)
@click.option(
    "--interval",
    default=10.0,
    show_default=True,
    metavar="SECONDS",
    type=SECONDS,
    help="Time between checks of the cluster.",
)
@click.option(
    "--topics",
    default=".*",
    show_default=True,
    callback=_pattern,
    metavar="REGEX",
    help="Topics to export; must match the whole name.",
)
@click.option(
    "--groups",
    default=".*",
    show_default=True,
    callback=_pattern,
    metavar="REGEX",
    help="Consumer groups to export; must match the whole name.",
)
@click.option(
    "--web-users",
    type=_FILE,
    help="Require authentication: a file with lines name:password. Passwords also work as bearer "
    "tokens.",
)
@click.option(
    "--web-certificate",
    type=_FILE,
    help="Serve HTTPS with this certificate and its key (PEM).",
)
@click.option(
    "--web-ca",
    type=_FILE,
    help="Require authentication: accept client certificates signed by this CA (PEM).",
)
def exporter(
    bootstrap: str,
    timeout: float,
    listen: tuple[str, int],
    interval: float,
    topics: re.Pattern[str],
    groups: re.Pattern[str],
    web_users: str | None,
    web_certificate: str | None,
    web_ca: str | None,
) -> None:
    """Serve a cluster's topics and groups at http://HOST:PORT/metrics until Ctrl-C.

    Metrics are named as in kafka_exporter, so its dashboards work. The exporter adds the lag in
    seconds, the time until a group has caught up, and the progress of share groups. Works with
    Apache Kafka as well.

    If the exporter logs in to the cluster, its visitors have to log in too. Without --web-users or
    --web-ca, it then listens only on loopback, and prints a password that is new at each start.

    \b
    pegel exporter --bootstrap localhost:9092
    pegel exporter --topics 'orders.*' --groups 'billing' --interval 5
    pegel exporter --listen :9308 --web-certificate node.pem --web-users users
    """

    from pegel.cluster.cluster import Cluster
    from pegel.config import ClientOptions, parse_bootstrap

    try:
        addresses = parse_bootstrap(bootstrap)
    except ValueError as error:
        raise click.BadParameter(str(error), param_hint="--bootstrap") from None
    credentials, tls = login_credentials(), chosen_tls()
    if web_ca and not web_certificate:
        raise click.UsageError("--web-ca needs HTTPS: give --web-certificate as well")
    logs_in = credentials is not None or (tls is not None and tls.certificate is not None)
    own_login = _new_login(listen[0]) if logs_in and not (web_users or web_ca) else ""
    authenticator, contexts = _guard(web_users, web_certificate, web_ca, own_login)

    async def work() -> None:
        from pegel.queues.admin import ShareGroups
        from pegel.runtime.clock import RealClock
        from pegel.runtime.disks.disk import ThreadDiskQueue
        from pegel.runtime.networks.network import RealNetwork
        from pegel.runtime.tls.encryption import EncryptedNetwork
        from pegel_tools.exporter.collect import ClusterWatch
        from pegel_tools.exporter.serve import Exporter

        network, clock = RealNetwork(), RealClock()
        options = ClientOptions(
            client_id="pegel-exporter",
            request_timeout=timeout,
            connect_timeout=timeout,
            credentials=credentials,
            tls=tls,
        )
        cluster = Cluster(
            addresses, network=network, clock=clock, rng=random.Random(), options=options
        )
        watch = ClusterWatch(
            cluster,
            topics=topics,
            groups=groups,
            timeout=timeout,
            group_kinds=[ShareGroups(cluster)],
        )
        pages = network if contexts is None else EncryptedNetwork(network, to_accept=contexts)
        served = Exporter(watch, clock, pages, ThreadDiskQueue, interval, authenticator)
        try:
            try:
                host, port = await served.start(*listen)
            except OSError as error:
                fail(f"cannot listen on {write_address(*listen)}: {error.strerror or error}")
            protocol = "http" if contexts is None else "https"
            user_info = f"{own_login}@" if own_login else ""
            where = f"{protocol}://{user_info}{address_here(host, port)}/metrics"
            echo(f"serving {where} for {bootstrap}; Ctrl-C stops it")
            sys.stdout.flush()
            task = asyncio.ensure_future(served.run())
            for number in ending_signals():
                asyncio.get_running_loop().add_signal_handler(number, task.cancel)
            with contextlib.suppress(asyncio.CancelledError):
                await task
        finally:
            await served.close()
            await cluster.close()

    run(work(), interrupt_code=0)
