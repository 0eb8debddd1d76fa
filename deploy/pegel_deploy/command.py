"""``pegel deploy``: writes the files for the hosts of a cluster."""

from __future__ import annotations

import os
import shlex
import sys
from collections.abc import Iterator
from contextlib import contextmanager
from pathlib import Path

import click

from pegel.errors import PegelError
from pegel.text.parsing.addresses import parse_address
from pegel.text.parsing.properties_file import PropertiesError
from pegel.text.plurals import counted
from pegel_broker.config.node_config import NodeConfigError
from pegel_broker.security.certificate_authority import NoCryptographyError
from pegel_deploy.authority import DROP_OLD, TRUST_NEW, USE_NEW
from pegel_deploy.files import read
from pegel_deploy.hosts_folder import write_plan
from pegel_deploy.image.conventions import MOUNTED_FILE, ContainerError
from pegel_deploy.kubernetes_folder import write_manifests
from pegel_tools.cli.shared.group import Group
from pegel_tools.cli.shared.options import cluster_options, connect, fail
from pegel_tools.cli.shared.value_types import NODE, SECONDS, Directory

_sync_option = click.option(
    "--sync/--no-sync",
    default=None,
    help="With --no-sync, acks=all waits for no disk (write.caching=true), and records may be lost "
    "if all hosts lose power at once. [default: as before, or --sync]",
)
_registry_option = click.option(
    "--registry/--no-registry",
    default=None,
    help="Also run a schema registry, on port 8081. [default: as before, or --no-registry]",
)


@click.group(cls=Group)
def deploy() -> None:
    """Run a cluster on your own hosts, on Kubernetes or in containers."""


@deploy.command()
@click.argument("hosts", nargs=-1)
@click.option(
    "--output",
    default="pegel-hosts",
    show_default=True,
    type=Directory(Path),
    help="Where to write the files. It holds the cluster's keys: keep it, and keep it secret.",
)
@click.option(
    "--package",
    type=click.Path(dir_okay=False, path_type=Path),
    help="The wheel of Pegel that the hosts install; the first run needs one. In a checkout, `pip "
    "wheel --no-deps --wheel-dir dist .` builds it. [default: that of the last run]",
)
@click.option(
    "--authority",
    type=click.Choice([TRUST_NEW, USE_NEW, DROP_OLD]),
    help="Replace the certificate authority, in these three steps: install the files on all hosts "
    "after each step.",
)
@click.option(
    "--brokers",
    type=click.IntRange(1, 64),
    help="Brokers on each host, to use more of its cores. [default: as before, or 1]",
)
@click.option(
    "--arbiter",
    "arbiters",
    multiple=True,
    metavar="HOST",
    help="A host that only votes, and stores no records. Two brokers and an arbiter survive the "
    "loss of any one of the three. [default: as before, or none]",
)
@click.option(
    "--async",
    "async_hosts",
    multiple=True,
    metavar="HOST",
    help="A distant or slow host. It copies everything, but writes wait for it only while another "
    "host is down (async.brokers in cluster.properties). [default: as before, or none]",
)
@_sync_option
@_registry_option
def plan(
    hosts: tuple[str, ...],
    output: Path,
    package: Path | None,
    authority: str | None,
    brokers: int | None,
    sync: bool | None,
    registry: bool | None = None,
    arbiters: tuple[str, ...] = (),
    async_hosts: tuple[str, ...] = (),
) -> None:
    """Write everything that HOSTS need: settings, certificates, users, service, firewall.

    Use the names by which clients and the other hosts reach them. Run the command again to renew
    certificates, to upgrade, to add a host, or after a change of pegel-hosts/cluster.properties,
    which has your settings for all hosts. Hosts, options, ids, keys and passwords stay.

    \b
    pegel deploy plan broker-1 broker-2 broker-3 --package dist/pegel-*.whl
    for host in broker-1 broker-2 broker-3; do
      tar -C pegel-hosts/$host -c . |
        ssh root@$host 'rm -rf pegel && mkdir pegel &&
        tar -C pegel -x && sh pegel/install.sh' || break
    done
    """
    if package is not None and not package.exists():
        raise click.UsageError(f"--package: there is no {package}")
    with _told(output):
        for host in *hosts, *arbiters, *async_hosts:
            if host.endswith(".whl"):  # the shell has replaced a pattern by several names
                raise click.UsageError(f"--package takes one wheel, but {host} is a second one")
            if parse_address(host, 1, example="a host's name, such as broker-1")[1] != 1:
                raise click.UsageError(f"{host}: leave out the port")
        found, notes = write_plan(
            output,
            hosts,
            package=package,
            authority_step=authority,
            brokers=brokers,
            sync=sync,
            registry=registry,
            arbiters=arbiters,
            async_hosts=async_hosts,
        )
    for note in notes:
        click.echo(note, err=True)
    folders = counted(len({host.name for host in found.hosts}), "host")
    click.echo(
        f"{output} has a folder for {folders}: copy each to its host, and run its install.sh "
        "there as root (`pegel deploy plan --help` has the commands)"
    )


@contextmanager
def _told(output: Path) -> Iterator[None]:
    """Reports errors in one line. Files are replaced as a whole, so the command can be repeated."""
    try:
        yield
    except (NoCryptographyError, ValueError) as error:
        raise click.ClickException(str(error)) from None
    except OSError as error:
        raise click.ClickException(
            f"{error.filename or output}: {error.strerror or error}; fix this, and run the command "
            "again to continue"
        ) from None


@deploy.command()
@click.option(
    "--image", help="The image that you built from deploy/Containerfile, with its registry."
)
@click.option("--namespace", help="A namespace that exists. [default: default]")
@click.option(
    "--nodes",
    type=click.IntRange(1, 1000),
    help="Number of pods. Raise it later to add brokers. [default: 3]",
)
@click.option("--storage", help="Size of each node's volume. [default: 20Gi]")
@click.option("--storage-class", help="Class of the volumes. [default: the cluster's default]")
@_sync_option
@_registry_option
@click.option(
    "--output",
    default="pegel-kubernetes",
    show_default=True,
    type=Directory(Path),
    help="Where to write the files. It holds the cluster's keys: keep it, and keep it secret.",
)
def kubernetes(output: Path, sync: bool | None, **options: str | int | None) -> None:
    """Write the manifests, settings and secrets of a cluster on Kubernetes.

    Run it again to renew the certificate, to change an option, or to check the settings at the end
    of its server.properties. Other options, keys, passwords and your own settings stay.

    \b
    pegel deploy kubernetes --image registry.example/pegel:VERSION
    kubectl apply --kustomize pegel-kubernetes
    """
    given = {name: value for name, value in options.items() if value is not None}
    with _told(output):
        notes = write_manifests(output, given, sync)
    for note in notes:
        click.echo(note, err=True)
    click.echo(f"now run: kubectl apply --kustomize {shlex.quote(str(output))}")


@deploy.command()
@click.option(
    "--mounted",
    default=MOUNTED_FILE,
    show_default=True,
    type=click.Path(dir_okay=False, path_type=Path),
    help="Settings that the environment is added to, if there is such a file.",
)
def container(mounted: Path) -> None:
    """Run a node with the environment variables of an image of Apache Kafka.

    It understands those of apache/kafka, confluentinc/cp-kafka, bitnami/kafka and
    wurstmeister/kafka. In Compose files and with the Kafka modules of Testcontainers, you only
    replace the name of the image.
    """
    from pegel_deploy.image.start import run_container

    with _reported():
        sys.exit(run_container(os.environ, read(mounted) if mounted.exists() else None))


@deploy.command("before-stop", hidden=True)
@click.argument("seconds", type=SECONDS)
@click.argument("node", type=NODE, envvar="KAFKA_NODE_ID")
@cluster_options
async def before_stop(seconds: float, node: int, bootstrap: str, timeout: float) -> None:
    """Wait for at most SECONDS until the cluster can spare NODE, as a pod does before it stops."""
    from pegel_deploy.before_stop import wait_until_spared
    from pegel_tools.health.collecting.examination import examine

    async with connect(bootstrap, timeout) as client:
        why = await wait_until_spared(node, lambda: examine(client, timeout), seconds)
    if why:
        fail(f"the cluster cannot spare node {node}: {why}")


@deploy.command(
    "kafka-script",
    hidden=True,
    context_settings={"ignore_unknown_options": True, "allow_interspersed_args": False},
)
@click.argument("name")
@click.argument("arguments", nargs=-1, type=click.UNPROCESSED)
def kafka_script(name: str, arguments: tuple[str, ...]) -> None:
    """Do what Kafka's script of that name does, in the image."""
    from pegel_deploy.image.scripts.table import run_script

    with _reported():
        run_script(name, list(arguments), click.echo)


@contextmanager
def _reported() -> Iterator[None]:
    try:
        yield
    except (
        ContainerError,
        NodeConfigError,
        OSError,
        PegelError,
        PropertiesError,
        UnicodeError,
    ) as error:
        raise click.ClickException(str(error)) from None
