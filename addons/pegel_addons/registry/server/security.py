"""The cluster's users and ACLs, as far as a client can learn them."""

from __future__ import annotations

import asyncio
import logging
import secrets
from collections.abc import Callable, Collection
from hashlib import blake2b
from typing import NamedTuple

from pegel import (
    AsyncClient,
    AuthenticationError,
    BrokerError,
    EncryptionError,
    ErrorCode,
    PegelError,
)
from pegel.metrics.authenticator import NotKnownYetError
from pegel.runtime import Clock
from pegel.security.acl.authorizer import Authorizer
from pegel.security.acl.rules import principals
from pegel_addons.registry.server.core.rights import Rights

_log = logging.getLogger("pegel.registry")

# Seconds for which a password that the cluster has accepted is not tried again. A revoked one
# works for this long.
PASSWORD_SECONDS = 3.0
_PASSWORDS_MAX = 1000
_LOGINS_AT_A_TIME = 4
_LOGIN_TIMEOUT = 5.0
# Seconds between two readings of the ACLs.
ACL_INTERVAL = 5.0


class _LoginResult(NamedTuple):
    """A ``PasswordTest`` whose outcome is known already."""

    is_accepted: bool

    @property
    def held_against(self) -> bytes:
        return bytes([self.is_accepted])

    def run(self) -> bool:
        return self.is_accepted


class ClusterPasswords:
    """Tests a password by logging in with it: brokers do not reveal what they compare it with."""

    def __init__(self, client_of: Callable[[str, str], AsyncClient], clock: Clock) -> None:
        """``client_of`` makes a client for a user and a password."""
        self._client_of, self._clock = client_of, clock
        self._key = secrets.token_bytes()
        self._accepted_until: dict[bytes, float] = {}  # by digest, the oldest first
        self._logins = asyncio.Semaphore(_LOGINS_AT_A_TIME)

    async def test(self, user: str, password: str) -> _LoginResult:
        """Raises NotKnownYetError if the cluster does not answer."""
        digest = blake2b(f"{user}:{password}".encode(), key=self._key).digest()
        if not self._is_known(digest):
            async with self._logins:
                if not self._is_known(digest):  # a client may open many connections at once
                    if not await self._log_in(user, password):
                        return _LoginResult(False)
                    self._remember(digest)
        return _LoginResult(True)

    def _is_known(self, digest: bytes) -> bool:
        return self._accepted_until.get(digest, float("-inf")) > self._clock.monotonic()

    def _remember(self, digest: bytes) -> None:
        self._accepted_until.pop(digest, None)
        self._accepted_until[digest] = self._clock.monotonic() + PASSWORD_SECONDS
        if len(self._accepted_until) > _PASSWORDS_MAX:
            del self._accepted_until[next(iter(self._accepted_until))]

    async def _log_in(self, user: str, password: str) -> bool:
        try:
            async with self._client_of(user, password) as client:
                await client.admin.describe_cluster(timeout=_LOGIN_TIMEOUT)
        except (PegelError, ValueError) as error:  # ValueError: SASL cannot carry these characters
            is_wrong = isinstance(error, AuthenticationError | ValueError)
            if is_wrong and not isinstance(error, EncryptionError):
                return False
            raise NotKnownYetError(str(error)) from None
        return True


class ClusterAcls:
    """A copy of the cluster's ACLs. ``refresh`` must have succeeded before it is used."""

    def __init__(self, client: AsyncClient, super_users: Collection[str]) -> None:
        """``super_users``: names, in addition to those that the brokers reveal."""
        self._client = client
        self._super_users = [f"User:{name}" for name in super_users]
        self._authorizer: Authorizer | None = Authorizer()

    def rights_of(self, user: str, address: str) -> Rights:
        return Rights(self._authorizer, user, address)

    async def refresh(self) -> None:
        """Raises PegelError."""
        admin = self._client.admin
        try:
            rules = await admin.rules()
        except BrokerError as error:
            if error.code != ErrorCode.SECURITY_DISABLED:
                raise
            self._authorizer = None
            return
        broker = (await admin.describe_cluster()).brokers[0]
        entries = await admin.describe_config("broker", str(broker.node_id))
        config = {entry.name: entry.value or "" for entry in entries}
        self._authorizer = Authorizer(
            [*self._super_users, *principals(config.get("super.users", ""))],
            open_without_rules=config.get("allow.everyone.if.no.acl.found", "").lower() == "true",
            rules=rules,
        )

    async def follow(self) -> None:
        """Refresh until cancelled."""
        is_failing = False
        while True:
            await asyncio.sleep(ACL_INTERVAL)
            try:
                await self.refresh()
                is_failing = False
            except Exception as error:  # if this loop ended, revoked rights would stay for ever
                if not is_failing:
                    _log.warning("keeping the ACLs as last read: %s", error)
                is_failing = True
