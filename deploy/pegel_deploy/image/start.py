"""Starts the node of a container: its settings, directory and cluster, in this order."""

from __future__ import annotations

import asyncio
import logging
import os
import re
import subprocess
import sys
from collections.abc import Collection, Mapping
from contextlib import ExitStack, suppress
from functools import partial
from pathlib import Path

from pegel.runtime.logging.log_events import set_up_logging
from pegel.text.parsing.addresses import parse_address
from pegel_broker.config.node_config import NodeConfig, NodeConfigError
from pegel_broker.config.server_properties import node_config
from pegel_broker.network.authentication import USERS_FILE_KEY
from pegel_broker.node.configuration import checked_config
from pegel_broker.node.node import Node
from pegel_broker.node.own_controller import refuse_separate_cluster
from pegel_broker.node.run import run_node
from pegel_deploy.files import SECRET, read, save
from pegel_deploy.image import bitnami, storage, volumes
from pegel_deploy.image.conventions import BITNAMI, ContainerError
from pegel_deploy.image.environment import prepare, variable_name
from pegel_deploy.image.forming import Claim
from pegel_deploy.image.membership import membership
from pegel_deploy.image.node_access import access_settings, derived_secrets
from pegel_tools.cli.shared.early_sigterm import exit_on_sigterm

_log = logging.getLogger("pegel.container")

# Log4j's, by the nearest of ours.
_LEVELS = {
    "ALL": "debug",
    "TRACE": "debug",
    "DEBUG": "debug",
    "WARN": "warning",
    "ERROR": "error",
    "FATAL": "error",
    "OFF": "error",
}
# Compose files and Testcontainers wait for these words of Kafka's log; the first are those of
# releases with ZooKeeper.
_STARTED = """\
[KafkaServer id={id}] started (kafka.server.KafkaServer)
[KafkaRaftServer nodeId={id}] Kafka Server started
The broker has been unfenced. Transitioning from RECOVERY to RUNNING."""
_ADVISED_SETTING = re.compile(r"(?<=\n  )[a-z][\w.-]*(?==)")


def run_container(environment: Mapping[str, str], mounted: str | None) -> int:
    """Runs the node until it is stopped, and returns its exit code.

    Args:
        mounted: the text of a properties file that the variables are added to.

    Raises:
        ContainerError, NodeConfigError, OSError, PropertiesError: it cannot start.
    """
    exit_on_sigterm(0)
    found = prepare(environment, mounted, lambda name: read(Path(name)))
    settings = dict(found.settings)
    level = _LEVELS.get(environment.get("KAFKA_LOG4J_ROOT_LOGLEVEL", "").upper(), "info")
    set_up_logging(level, sys.stdout, "text", None)
    chosen = storage.data_directory(found)
    for warning in chosen.warnings:
        _log.warning("%s", warning)
    directory = chosen.path
    settings["data.dir" if settings.get("data.dir") else "log.dirs"] = str(directory)
    volumes.require_writable(directory)
    _log.info(
        "reading the variables as those of %s; user %d keeps the records in %s",
        *(found.convention.name, os.getuid(), directory),
    )
    if found.ignored:
        print(
            f"ignoring settings that do not apply to Pegel: {', '.join(found.ignored)}", flush=True
        )
    earlier = volumes.earlier_run(directory)
    if found.convention is BITNAMI and earlier == volumes.EarlierRun():
        _run_init_scripts(Path(bitnami.INIT_SCRIPTS))
    formatted = storage.read_format(directory)
    settings |= formatted.additions(found)
    controller = _ControllerAddress()
    with ExitStack() as stack:
        if found.zookeeper:
            joining = membership(found.zookeeper, settings, earlier, controller.on_claim)
            settings |= stack.enter_context(joining)
        users = formatted.users | found.users
        settings |= _access(settings, found.node_logins, users, directory / "node.secret")
        config = _config_with_users(settings, users, directory / "first-users")
        refuse_separate_cluster(config, settings)
        set_up_logging(level, sys.stdout, "text", config.node_id)

        def on_ready(_node: Node) -> None:
            print(_STARTED.format(id=config.node_id), flush=True)

        return run_node(config, on_ready, on_created=controller.on_created)


def _access(
    settings: Mapping[str, str],
    node_logins: Collection[tuple[str, str]],
    users: Mapping[str, str],
    file: Path,
) -> dict[str, str]:
    def save_secrets(secrets: list[str]) -> str:
        save(file, "".join(f"{secret}\n" for secret in secrets), SECRET)
        return str(file)

    shared = partial(derived_secrets, node_logins, users)
    return access_settings(node_config(settings), shared, save_secrets)


def _config_with_users(
    settings: dict[str, str], users: Mapping[str, str], file: Path
) -> NodeConfig:
    """Saves the users of a new cluster in ``file``, unless no listener asks for users."""
    config = _checked(settings)
    if not users:
        return config
    if not config.asks_for_users:
        _log.warning("no listener has SASL, so these users are not created: %s", ", ".join(users))
        return config
    for name, password in users.items():
        if re.search(r"^#|[:\r\n]", name) or re.search(r"[\r\n]", password):
            raise ContainerError(
                f"the user {name!r} cannot be created at the start: add it with `pegel users add`"
            )
    save(file, "".join(f"{name}:{password}\n" for name, password in users.items()), SECRET)
    return checked_config(settings | {USERS_FILE_KEY: str(file)})


def _checked(settings: Mapping[str, str]) -> NodeConfig:
    """Like ``checked_config``, but the lines that it advises to add are variables."""
    try:
        return checked_config(settings)
    except NodeConfigError as error:
        problems = (
            _ADVISED_SETTING.sub(lambda name: variable_name(name[0]), problem)
            for problem in error.problems
        )
        raise NodeConfigError(*problems) from None


class _ControllerAddress:
    """Hands the controller's address from the thread that reads ZooKeeper to the node."""

    def __init__(self) -> None:
        self._running: tuple[asyncio.AbstractEventLoop, Node] | None = None

    def on_created(self, node: Node) -> None:
        self._running = asyncio.get_running_loop(), node

    def on_claim(self, claim: Claim) -> None:
        if self._running is None:
            return
        loop, node = self._running
        address = parse_address(claim.controller)
        with suppress(RuntimeError):  # the node has stopped, and its loop is closed
            loop.call_soon_threadsafe(node.move_controller, claim.node_id, address)


def _run_init_scripts(folder: Path) -> None:
    """Like Bitnami's image, before the first start of the broker."""
    for script in sorted(folder.rglob("*.sh")):
        _log.info("running %s", script)
        if code := subprocess.run(["bash", script], check=False).returncode:
            raise ContainerError(f"{script} has failed with exit code {code}")
