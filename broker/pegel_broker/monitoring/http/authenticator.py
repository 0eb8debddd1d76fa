"""Authentication and authorization for a node's HTTP pages, according to its configs."""

from __future__ import annotations

from collections.abc import Callable
from contextlib import suppress

from pegel.metrics.authenticator import HttpAuthenticator, NotKnownYetError
from pegel.metrics.users_file import ListedUsers
from pegel.runtime import World
from pegel.security.acl.rules import CLUSTER_NAME, Operation, Resource
from pegel_broker.config.node_config import (
    ROLE_BROKER,
    TOKENS_KEY,
    WAYS_KEY,
    NodeConfig,
    NodeConfigError,
)
from pegel_broker.monitoring.metrics.components import NodeComponents
from pegel_broker.network.listeners import RULES, principal_of
from pegel_broker.security.authorizer import new_authorizer
from pegel_broker.security.sasl.issuer import Issuer
from pegel_broker.security.sasl.sasl import PasswordCheck, Users
from pegel_broker.security.sasl.tokens import TokenRefusedError
from pegel_controller.metadata.image import MetadataImage

_KEY_BYTES = 32


def listed_tokens(config: NodeConfig, world: World) -> ListedUsers | None:
    """None if the node has no token file. Raises NodeConfigError if it cannot be used."""
    path = str(config.value_at_start(TOKENS_KEY))
    if not path:
        return None
    try:
        return ListedUsers(path, world.disk.read_small, world.clock.monotonic, "token")
    except ValueError as error:
        raise NodeConfigError(f"{TOKENS_KEY}: {error}") from None


def new_authenticator(
    config: NodeConfig,
    world: World,
    components: Callable[[], NodeComponents],
    issuer: Issuer | None,
) -> HttpAuthenticator | None:
    """Return what checks logins to the HTTP pages, or None if the pages never need a login.

    ``components`` returns the parts of the node that are running now.

    Raises:
        NodeConfigError: the token file cannot be used.
    """
    ways = config.page_logins
    # The settings of a dedicated controller need not show that clients log in at the brokers.
    asks_metadata = not (ways or ROLE_BROKER in config.roles or config.value_at_start(WAYS_KEY))
    if asks_metadata:
        ways = ("basic",)
    if not ways:
        return None

    def is_required() -> bool:
        if not asks_metadata:
            return True
        controller = components().controller
        # Brokers create this secret only if they authenticate their clients.
        return controller is not None and bool(controller.image.inter_broker_secret)

    now, listed = world.clock.monotonic, listed_tokens(config, world)
    users = Users(lambda: _image(components()))

    async def check(user: str, password: str) -> PasswordCheck:
        return PasswordCheck(user, password, users.any_of(user))

    async def bearer(token: bytes) -> str | None:
        user = None if listed is None else await listed.of_token(token)
        if user is None and issuer is not None:
            with suppress(TokenRefusedError):
                user = (await issuer.prove(token.decode("latin-1"))).user
        return user

    authorizer = new_authorizer(config.value_at_start, now)

    def may_look(user: str, address: str) -> bool:
        """The pages show the names of all topics and groups."""
        if authorizer is None:
            return True
        principal = f"User:{user}"
        if principal not in authorizer.super_users:
            authorizer.follow(_image(components()))
        return authorizer.allows(
            principal, address, Operation.DESCRIBE, Resource.CLUSTER, CLUSTER_NAME
        )

    def called(certificate: bytes) -> str:
        return principal_of(str(config.value_at_start(RULES)), certificate).removeprefix("User:")

    return HttpAuthenticator(
        now,
        world.random.randbytes(_KEY_BYTES),
        passwords=check if "basic" in ways else None,
        tokens=bearer if "bearer" in ways else None,
        certificates=called if "certificate" in ways else None,
        may_look=may_look,
        is_required=is_required,
        failure_delay=config.number_at_start("connection.failed.authentication.delay.ms") / 1000,
    )


def _image(node: NodeComponents) -> MetadataImage:
    """The metadata, which includes users and ACLs.

    Raises:
        NotKnownYetError: the node has none yet, and so its own pages name no topic and no group.
    """
    if node.session is not None and node.session.image.cluster_id:
        return node.session.image
    if node.session is None and node.controller is not None and node.ready:
        return node.controller.image
    raise NotKnownYetError("this node has not loaded the cluster's users yet")
