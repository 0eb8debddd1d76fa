"""Sets up client authentication from the configuration, and the users that come from files."""

from __future__ import annotations

import asyncio
import logging
from collections.abc import Sequence

from pegel.runtime import World
from pegel.runtime.processes.threads import in_thread
from pegel.security.password_file import UserLine, parse_users
from pegel.security.scram import (
    MIN_ITERATIONS,
    SALT_BYTES,
    Mechanism,
    derive_keys,
    salt_password,
)
from pegel.text.untrusted_text import decode_text
from pegel_broker.config.node_config import ROLE_BROKER, NodeConfig, NodeConfigError
from pegel_broker.handlers.context import Broker
from pegel_broker.security.sasl.sasl import Users
from pegel_broker.security.sasl.session import SaslServer
from pegel_broker.security.token_issuers import Issuers
from pegel_controller.rpc.credential_messages import (
    AlterCredentialsRequest,
    AlterCredentialsResponse,
    CredentialChange,
)
from pegel_controller.rpc.framing import RpcError

_log = logging.getLogger("pegel.broker")

USERS_FILE_KEY = "sasl.bootstrap.users.file"
# In the data directory: the way back for an administrator who is locked out.
RESET_FILE = "reset-users"
# All of them are created in one request, and hashing takes milliseconds for each.
MAX_FIRST_USERS = 1000
_SECRET_BYTES = 32
_RPC_TIMEOUT = 5.0
_PAUSE = 0.01


def new_sasl_server(
    config: NodeConfig, world: World, broker: Broker, issuers: Issuers, listener: str | None = None
) -> SaslServer | None:
    """The SASL server for a client listener, or for the brokers' own if ``listener`` is None.

    Returns None if nobody has to authenticate there.
    """
    mechanisms = config.mechanisms if listener is None else config.mechanisms_at(listener)
    if not mechanisms:
        return None
    name = config.listener_name if listener is None else listener
    lifetime = config.value_at_start("connections.max.reauth.ms", name)
    assert isinstance(lifetime, int)
    return SaslServer(
        Users(lambda: broker.image, world.clock.wall_ms),
        mechanisms,
        world.clock.monotonic,
        failure_delay=config.number_at_start("connection.failed.authentication.delay.ms") / 1000,
        lifetime=lifetime / 1000,
        frame_bytes=config.number_at_start("sasl.server.max.receive.size"),
        issuer=issuers.at(name),
    )


async def prepare_users(config: NodeConfig, world: World, broker: Broker) -> None:
    """Create the brokers' own secret, and the users of a new cluster, before this broker serves.

    Both are created once for the whole cluster: the controller ignores later requests.

    Raises:
        NodeConfigError: the file with the users cannot be used.
    """
    if not config.tells_users_apart:
        return
    path = str(config.value_at_start(USERS_FILE_KEY))
    image = broker.image
    users: list[UserLine] = []
    changes: tuple[CredentialChange, ...] = ()
    if path and not image.credentials:
        users = read_users(world, path)
        changes = await _credentials(world, users)
    elif config.asks_for_users and not config.takes_tokens and not image.credentials:
        _log.warning(
            "clients must authenticate, but there are no users yet. %s", way_to_users(config)
        )
    if image.inter_broker_secret and not changes:
        return
    secret = world.random.randbytes(_SECRET_BYTES)
    request = AlterCredentialsRequest(changes, first_users=True, inter_broker_secret=secret)
    answer = await _save(broker, request, "the first users and the brokers' secret")
    lines = {user.name: user.line for user in users}
    for result in answer.results:
        if result.error:
            line = lines[result.user]
            raise NodeConfigError(f"{path}, line {line}: user {result.user!r}: {result.message}")
    # The committed change has yet to arrive here. Until then nobody could authenticate.
    while not broker.image.inter_broker_secret or (changes and not broker.image.credentials):
        broker.changed.clear()
        await broker.changed.wait()


def resets_users(config: NodeConfig) -> bool:
    """Whether this node sets passwords from the file ``reset-users`` when it starts."""
    return ROLE_BROKER in config.roles and config.tells_users_apart


def warn_of_unused_reset(config: NodeConfig, world: World) -> None:
    """Say why this node will ignore its ``RESET_FILE``, if it has one."""
    path = f"{config.data_dir}/{RESET_FILE}"
    if resets_users(config) or not world.disk.exists(path):
        return
    if ROLE_BROKER in config.roles:
        _log.warning("%s is ignored: clients do not authenticate at this broker", path)
    else:
        _log.warning("%s is ignored: only a broker reads it, and this node has none", path)


async def reset_users(config: NodeConfig, world: World, broker: Broker) -> None:
    """Set the passwords in ``RESET_FILE``, if there is one. A mistake in it stops no broker.

    The file is deleted first: at a later start, it would undo changes and revive deleted users.
    """
    path = f"{config.data_dir}/{RESET_FILE}"
    if not resets_users(config) or not world.disk.exists(path):
        return
    try:
        users = parse_first_users(decode_text(world.disk.read_small(path), path), path)
        world.disk.remove(path)
        world.disk.sync_directory(config.data_dir)
    except (OSError, ValueError) as error:
        _log.error("no password was reset: %s", error)
        return
    existing = set(broker.image.credentials)
    request = AlterCredentialsRequest(await _credentials(world, users))
    for result in (await _save(broker, request, f"the users of {path}")).results:
        if result.error:
            _log.error("%s: user %r: %s", path, result.user, result.message)
        elif result.user in existing:
            _log.warning("the password of user %r was reset from %s", result.user, path)
        else:
            _log.warning("user %r did not exist, and was created from %s", result.user, path)


async def _save(
    broker: Broker, request: AlterCredentialsRequest, what: str
) -> AlterCredentialsResponse:
    while True:
        try:
            # Repeating the request has no effect.
            answer = await broker.controllers.call("alter_credentials", request, _RPC_TIMEOUT)
        except RpcError as error:
            _log.info("cannot save %s yet: %s", what, error)
            await asyncio.sleep(_PAUSE)
        else:
            assert isinstance(answer, AlterCredentialsResponse)
            return answer


def way_to_users(config: NodeConfig) -> str:
    """How to create the first users of a cluster that has none."""
    for listener in config.listeners:
        if not listener.protocol.startswith("SASL_"):
            return f"`pegel users add NAME` creates one, at the listener {listener.name}"
    return f"Stop the cluster, and set {USERS_FILE_KEY} to a file with lines user:password"


async def _credentials(world: World, users: Sequence[UserLine]) -> tuple[CredentialChange, ...]:
    changes = []
    for user in users:
        for mechanism in Mechanism:
            salt = world.random.randbytes(SALT_BYTES)
            salted = await in_thread(salt_password, mechanism, user.secret, salt, MIN_ITERATIONS)
            keys = derive_keys(mechanism, salted)
            changes.append(CredentialChange(user.name, mechanism, MIN_ITERATIONS, salt, *keys))
    return tuple(changes)


def read_users(world: World, path: str) -> list[UserLine]:
    """Raises NodeConfigError."""
    try:
        return parse_first_users(decode_text(world.disk.read_small(path), path), path)
    except OSError as error:
        reason = error.strerror or error
        raise NodeConfigError(f"{USERS_FILE_KEY}={path} cannot be read: {reason}") from None
    except ValueError as error:
        raise NodeConfigError(str(error)) from None


def parse_first_users(text: str, path: str) -> list[UserLine]:
    """Raises ValueError, as ``parse_users`` does."""
    found = parse_users(
        text, path, instead=", or add this user with `pegel users add` if it is intended"
    )
    if len(found) > MAX_FIRST_USERS:
        raise ValueError(
            f"{path}, line {found[MAX_FIRST_USERS].line}: more than {MAX_FIRST_USERS} users; "
            "add the others with `pegel users add`"
        )
    return found
