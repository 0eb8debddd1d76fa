"""``pegel registry``: a schema registry for any Kafka cluster."""

from __future__ import annotations

import asyncio
import contextlib
import json
import logging
import os
import random
import secrets
import sys
from collections.abc import Sequence
from dataclasses import replace
from typing import TYPE_CHECKING, NamedTuple

import click

from pegel.text.parsing.addresses import address_here, write_address
from pegel.text.parsing.sizes import parse_size
from pegel_addons.registry.server.core.decisions import Policy
from pegel_addons.registry.server.extra import missing_extra
from pegel_addons.registry.server.formats.schemas import LEVELS
from pegel_tools.cli.shared.login import login_credentials
from pegel_tools.cli.shared.options import chosen_tls, cluster_options, fail, run
from pegel_tools.cli.shared.output import echo
from pegel_tools.cli.shared.signals import ending_signals
from pegel_tools.cli.shared.value_types import LISTENING, WAIT, Typed

if TYPE_CHECKING:
    from pegel import AsyncClient, ClientOptions
    from pegel.runtime import Network
    from pegel_addons.registry.server.server import Access

_FILE = click.Path(exists=True, dir_okay=False)
_DEFAULT = Policy()
_FOR_SERVING = frozenset(
    (
        "listen",
        "web_certificate",
        "web_ca",
        "web_tokens",
        "is_open",
        "super_users",
        "wait",
        "until_eof",
    )
)


class _Web(NamedTuple):
    """The files of the options that begin with ``--web``."""

    certificate: str | None
    authority: str | None
    tokens: str | None

    @property
    def knows_users(self) -> bool:
        return bool(self.authority or self.tokens)


@click.command(short_help="Run a schema registry for Avro, Protobuf and JSON Schema.")
@cluster_options
@click.option(
    "--listen",
    default="127.0.0.1:8081",
    show_default=True,
    metavar="HOST:PORT",
    type=LISTENING,
    help="Address on which to serve; port 0 picks a free port.",
)
@click.option(
    "--topic",
    default="_schemas",
    show_default=True,
    help="Topic that stores the schemas. It is created if it does not exist.",
)
@click.option(
    "--compatibility",
    default=_DEFAULT.level,
    type=click.Choice(LEVELS, case_sensitive=False),
    metavar="LEVEL",
    help="Compatibility level until one is set through the API: NONE, or BACKWARD, FORWARD or "
    f"FULL, each also with _TRANSITIVE. [default: {_DEFAULT.level}]",
)
@click.option(
    "--max-versions",
    default=_DEFAULT.versions_max,
    show_default=True,
    type=click.IntRange(1),
    metavar="N",
    help="Limit on the versions of all subjects together.",
)
@click.option(
    "--max-bytes",
    default=f"{_DEFAULT.bytes_max >> 20}MiB",
    show_default=True,
    type=Typed("size", parse_size),
    metavar="SIZE",
    help="Limit on the size of all schemas together; they are kept in memory.",
)
@click.option("--web-certificate", type=_FILE, help="Serve HTTPS with this certificate and key.")
@click.option(
    "--web-ca", type=_FILE, help="Accept users with a client certificate signed by this CA (PEM)."
)
@click.option(
    "--web-tokens",
    type=_FILE,
    help="Accept users with a bearer token, such as Prometheus: a file with lines name:token.",
)
@click.option(
    "--open",
    "is_open",
    is_flag=True,
    help="Let everybody do everything. Otherwise, if the registry has to log in to the cluster, "
    "its clients have to as well, and the cluster's ACLs apply.",
)
@click.option(
    "--super-user",
    "super_users",
    multiple=True,
    metavar="NAME",
    help="A user who may do everything; may be repeated. Needed for the super users of Apache "
    "Kafka, which does not reveal them.",
)
@click.option(
    "--wait",
    default="0",
    type=WAIT,
    metavar="SECONDS",
    help="Keep trying for this long if the cluster is not ready yet.",
)
@click.option(
    "--check-takeover",
    is_flag=True,
    help="Do not serve: read the topic of another registry, and report every schema and setting "
    "that would be treated differently. Writes nothing. Exits with 0 only if there is none.",
)
@click.option("--json", "as_json", is_flag=True, help="Print one JSON document when it is ready.")
@click.option(
    "--until-eof",
    is_flag=True,
    help="Stop when standard input closes, so that it never outlives the program that started it.",
)
@click.option("--also-http", is_flag=True, hidden=True, help="Accept HTTP beside HTTPS.")
@click.option("--announce", hidden=True, help="A further line to print when it is ready.")
def registry(
    bootstrap: str,
    timeout: float,
    listen: tuple[str, int],
    topic: str,
    compatibility: str,
    max_versions: int,
    max_bytes: int,
    web_certificate: str | None,
    web_ca: str | None,
    web_tokens: str | None,
    is_open: bool,
    super_users: tuple[str, ...],
    wait: float,
    check_takeover: bool,
    as_json: bool,
    until_eof: bool,
    also_http: bool,
    announce: str | None,
) -> None:
    """Serve the REST API of Confluent's schema registry until Ctrl-C.

    Schemas are stored in a topic, in Confluent's format. Any number of copies can run at once.
    Works with Apache Kafka as well.

    \b
    pegel registry
    pegel registry --bootstrap kafka.example:9092 --listen :8081
    pegel registry --bootstrap kafka.example:9092 --check-takeover
    """
    from pegel import AsyncClient, ClientOptions
    from pegel.config import parse_bootstrap
    from pegel.runtime.clock import RealClock
    from pegel.runtime.logging.log_events import set_up_logging
    from pegel.types import check_topic_name
    from pegel_addons.registry.server.server import running_registry
    from pegel_addons.registry.server.storage.topic import UnsafeTopicError

    if problem := missing_extra():
        fail(problem)
    try:
        parse_bootstrap(bootstrap)
        check_topic_name(topic)
    except ValueError as error:
        raise click.UsageError(str(error)) from None
    options = ClientOptions(
        client_id="pegel-registry",
        request_timeout=timeout,
        connect_timeout=timeout,
        topic_grace=0.5,
        credentials=login_credentials(),
        tls=chosen_tls(),
    )
    policy = Policy(level=compatibility, versions_max=max_versions, bytes_max=max_bytes)
    if check_takeover:
        _check_takeover(bootstrap, options, topic, policy, as_json=as_json)
        return
    web = _Web(web_certificate, web_ca, web_tokens)
    _check_access(options, web, is_open=is_open)
    set_up_logging("info", sys.stderr)

    async def serve() -> None:
        network = _network(web, also_http=also_http)
        async with AsyncClient(bootstrap, options=options) as client:
            access = None if is_open else _access(client, bootstrap, options, web, super_users)
            running = running_registry(
                client,
                topic=topic,
                policy=policy,
                access=access,
                network=network,
                address=listen,
                clock=RealClock(),
                rng=random.Random(),
                wait=wait,
            )
            try:
                async with running as bound:
                    url = f"http{'s' * bool(web_certificate)}://{address_here(*bound)}"
                    ready = f"schema registry at {url}, stored in {topic}; Ctrl-C stops it"
                    echo(json.dumps({"url": url}) if as_json else ready)
                    if announce:
                        echo(announce)
                    sys.stdout.flush()
                    await asyncio.Event().wait()
            except UnsafeTopicError as error:
                raise click.ClickException(str(error)) from None
            except OSError as error:
                raise click.ClickException(
                    f"cannot listen on {write_address(*listen)}: {error.strerror or error}"
                ) from None

    async def work() -> None:
        task = asyncio.create_task(serve())
        _cancel_when_told(task, until_eof=until_eof)
        with contextlib.suppress(asyncio.CancelledError):
            await task

    run(work(), interrupt_code=0)


def _check_takeover(
    bootstrap: str, options: ClientOptions, topic: str, policy: Policy, *, as_json: bool
) -> None:
    from pegel import AsyncClient, TopicNotFoundError
    from pegel.runtime.clock import RealClock
    from pegel_addons.registry.cli.takeover.check import check_takeover, print_report

    context = click.get_current_context()
    for option in context.command.params:
        source = context.get_parameter_source(option.name or "")
        if option.name in _FOR_SERVING and source is click.core.ParameterSource.COMMANDLINE:
            raise click.UsageError(f"--check-takeover does not serve: leave out {option.opts[0]}")
    logging.getLogger("pegel.registry").setLevel(logging.ERROR)  # skipped records are in the report

    async def work() -> None:
        async with AsyncClient(bootstrap, options=options) as client:
            try:
                report = await check_takeover(client, topic, policy, RealClock())
            except TopicNotFoundError:
                raise click.ClickException(
                    f"there is no topic {topic}: pass the old kafkastore.topic as --topic"
                ) from None
        print_report(report, as_json=as_json)
        if report.differences:
            raise click.exceptions.Exit(1)

    run(work())


def _cancel_when_told(task: asyncio.Task[None], *, until_eof: bool) -> None:
    loop = asyncio.get_running_loop()
    for number in ending_signals():
        loop.add_signal_handler(number, task.cancel)

    def on_input() -> None:
        if not os.read(sys.stdin.fileno(), 4096):
            loop.remove_reader(sys.stdin.fileno())
            task.cancel()

    if until_eof:
        try:
            loop.add_reader(sys.stdin.fileno(), on_input)
        except OSError:
            raise click.UsageError("--until-eof needs a pipe as standard input") from None


def _check_access(options: ClientOptions, web: _Web, *, is_open: bool) -> None:
    if web.authority and not web.certificate:
        raise click.UsageError("--web-ca needs HTTPS: give --web-certificate as well")
    if web.knows_users and is_open:
        raise click.UsageError("--open lets everybody in: leave out --web-ca and --web-tokens")
    has_certificate = options.tls is not None and options.tls.certificate is not None
    if has_certificate and options.credentials is None and not (web.knows_users or is_open):
        raise click.UsageError(
            "the cluster knows its users by their certificates: give --web-certificate and "
            "--web-ca, so that the registry does too, or --open to let everybody in"
        )


def _network(web: _Web, *, also_http: bool) -> Network:
    from pegel.runtime.networks.network import RealNetwork
    from pegel.runtime.tls.encryption import EncryptedNetwork, OptionallyEncryptedNetwork
    from pegel.security.tls import page_contexts

    if web.certificate is None:
        return RealNetwork()
    try:
        contexts = page_contexts(web.certificate, web.authority)
    except ValueError as error:
        raise click.UsageError(str(error)) from None
    kind = OptionallyEncryptedNetwork if also_http else EncryptedNetwork
    return kind(RealNetwork(), to_accept=contexts)


def _access(
    client: AsyncClient,
    bootstrap: str,
    options: ClientOptions,
    web: _Web,
    super_users: Sequence[str],
) -> Access | None:
    """None if the cluster does not tell users apart."""
    from pegel import AsyncClient, Plain, Scram256, Scram512
    from pegel.metrics.authenticator import HttpAuthenticator
    from pegel.metrics.users_file import ListedUsers
    from pegel.runtime.clock import RealClock
    from pegel.runtime.disks.disk import RealDisk
    from pegel.security.x509 import read_der
    from pegel_addons.registry.server.security import ClusterAcls, ClusterPasswords
    from pegel_addons.registry.server.server import Access

    own = options.credentials
    if own is None and not web.knows_users:
        return None
    mechanism = type(own) if isinstance(own, Plain | Scram256) else Scram512

    def client_of(user: str, password: str) -> AsyncClient:
        theirs = replace(options, credentials=mechanism(user, password))
        return AsyncClient(bootstrap, options=theirs)

    clock = RealClock()
    try:
        listed = web.tokens and ListedUsers(
            web.tokens, RealDisk().read_small, clock.monotonic, "token"
        )
    except ValueError as error:
        raise click.UsageError(str(error)) from None
    authenticator = HttpAuthenticator(
        clock.monotonic,
        secrets.token_bytes(),
        passwords=None if own is None else ClusterPasswords(client_of, clock).test,
        tokens=listed.of_token if listed else None,
        certificates=None if web.authority is None else lambda der: read_der(der).subject,
    )
    return Access(authenticator, ClusterAcls(client, super_users))
