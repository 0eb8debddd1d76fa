"""``pegel server --check``: reads the files that a node's settings name, as its start would.

It opens no port and leaves the data directory alone, so the node may be running meanwhile.
"""

from __future__ import annotations

from collections.abc import Iterator

from pegel.runtime import World
from pegel.runtime.tls.certificates import PemError
from pegel_broker.config.logins import shared_authority_problem
from pegel_broker.config.node_config import CONTROLLER_PREFIX, NodeConfig, NodeConfigError
from pegel_broker.monitoring.http.authenticator import listed_tokens
from pegel_broker.network.authentication import USERS_FILE_KEY, read_users
from pegel_broker.security.node_secrets import read_secrets
from pegel_broker.security.tls import NodeTls
from pegel_controller.config import value_now
from pegel_controller.metadata.image import MetadataImage


def file_problems(config: NodeConfig, world: World) -> list[str]:
    """Why the node would not start, one line each."""
    problems = list(_certificate_problems(config, world))
    for read in read_secrets, listed_tokens, _read_first_users:
        try:
            read(config, world)
        except NodeConfigError as error:
            problems += error.problems
    return list(dict.fromkeys(problems))


def _certificate_problems(config: NodeConfig, world: World) -> Iterator[str]:
    tls = NodeTls(
        world.disk.read_small,
        lambda name, listener: value_now(MetadataImage(), config.settings, name, listener=listener),
    )
    encrypted = {each.name: each.encrypted for each in config.listeners}
    encrypted |= {"": config.encrypts_pages, CONTROLLER_PREFIX: config.encrypts_controllers}
    for listener in filter(encrypted.get, encrypted):
        try:
            _ = tls.at(listener).contexts
        except PemError as error:
            yield str(error)
            return
    if problem := shared_authority_problem(config, lambda listener: tls.at(listener).authorities):
        yield problem


def _read_first_users(config: NodeConfig, world: World) -> None:
    """The file may be deleted once the cluster has users."""
    path = str(config.value_at_start(USERS_FILE_KEY))
    if path and (world.disk.exists(path) or not world.disk.exists(config.data_dir)):
        read_users(world, path)
