"""Admin calls for users: SCRAM credentials (KIP-554), which are also used for PLAIN."""

from __future__ import annotations

import os
from collections.abc import Sequence

from pegel.admin.base import AdminBase
from pegel.admin.types import UserCredential, UserDescription
from pegel.arguments.checks import check_names
from pegel.errors import BrokerError, PegelError, broker_error, check_result
from pegel.protocol.errors import ErrorCode
from pegel.protocol.messages.alter_user_scram_credentials import (
    AlterUserScramCredentialsRequest,
    AlterUserScramCredentialsResponse,
    ScramCredentialDeletion,
    ScramCredentialUpsertion,
)
from pegel.protocol.messages.describe_user_scram_credentials import (
    DescribeUserScramCredentialsRequest,
    DescribeUserScramCredentialsResponse,
    UserName,
)
from pegel.runtime.processes.threads import in_thread
from pegel.security.scram import BROKER_USER, MIN_ITERATIONS, SALT_BYTES, Mechanism, salt_password


class UserAdmin(AdminBase):
    """The part of ``Admin`` for users."""

    async def describe_users(
        self, users: Sequence[str] | None = None, *, timeout: float | None = None
    ) -> list[UserDescription]:
        """Users (``None``: all), with the mechanisms for which each has a credential.

        Raises:
            BrokerError: one of the users does not exist.
        """
        check_names("users", users)
        request = DescribeUserScramCredentialsRequest(
            users=None if users is None else [UserName(name=name) for name in users]
        )
        response = await self._cluster.ask_any(
            request, DescribeUserScramCredentialsResponse, timeout=self._timeout(timeout)
        )
        check_result(response, "users", needs="describe")
        found = []
        for result in response.results:
            check_result(result, f"user {result.user!r}")
            credentials = tuple(
                UserCredential(_name(info.mechanism), info.iterations)
                for info in sorted(result.credential_infos, key=lambda info: info.mechanism)
            )
            found.append(UserDescription(result.user, credentials))
        return sorted(found, key=lambda user: user.name)

    async def set_user(
        self,
        name: str,
        password: str,
        *,
        mechanisms: Sequence[str] = ("SCRAM-SHA-256", "SCRAM-SHA-512"),
        iterations: int = MIN_ITERATIONS,
        timeout: float | None = None,
    ) -> None:
        """Add a user, or change a user's password, which closes the user's connections.

        Brokers receive only what they need to check the password, not the password itself. With
        other ``iterations``, or fewer mechanisms, than the defaults, anybody can find out that this
        user exists.

        Raises:
            ValueError: an unknown mechanism, or a name or password that is empty or contains NUL.
            BrokerError: the credential was rejected, with the reason.
        """
        check_names("mechanisms", mechanisms)
        for what, value in (("name", name), ("password", password)):
            if not value or "\0" in value:
                raise ValueError(f"the {what} is empty, or contains a NUL character")
        changes: list[ScramCredentialUpsertion] = []
        for mechanism in [Mechanism.of(name) for name in mechanisms]:
            salt = os.urandom(SALT_BYTES)
            salted = await in_thread(salt_password, mechanism, password, salt, iterations)
            changes.append(
                ScramCredentialUpsertion(
                    name=name,
                    mechanism=mechanism,
                    iterations=iterations,
                    salt=salt,
                    salted_password=salted,
                )
            )
        for done, change in enumerate(changes):
            # Apache Kafka accepts only one change per user in a request.
            request = AlterUserScramCredentialsRequest(upsertions=[change])
            try:
                await self._alter_users(request, timeout)
            except PegelError as error:
                if done:
                    names = ", ".join(_name(c.mechanism) for c in changes[:done])
                    error.add_note(f"the new password of {name!r} only applies to {names}")
                raise

    async def delete_user(self, name: str, *, timeout: float | None = None) -> None:
        """Delete a user's credentials. Pegel closes the user's connections, Apache Kafka does not.

        Raises:
            BrokerError: the user does not exist.
        """
        try:
            known = await self.describe_users([name], timeout=timeout)
        except BrokerError as error:
            if error.code is not ErrorCode.RESOURCE_NOT_FOUND:
                raise
            raise broker_error(error.code, f"user {name!r}", "there is no such user") from None
        changes = [
            ScramCredentialDeletion(name=name, mechanism=Mechanism.of(credential.mechanism))
            for user in known
            for credential in user.credentials
        ]
        try:  # all at once, so that a refusal leaves all of them
            await self._alter_users(AlterUserScramCredentialsRequest(deletions=changes), timeout)
        except BrokerError as error:
            if error.code is not ErrorCode.DUPLICATE_RESOURCE:
                raise
            for change in changes:  # Apache Kafka takes one change of a user in a request
                request = AlterUserScramCredentialsRequest(deletions=[change])
                await self._alter_users(request, timeout)

    async def replace_broker_secret(self, *, timeout: float | None = None) -> None:
        """Replace the secret that brokers authenticate to each other with.

        The old secret becomes invalid. Clients are not affected. Only Pegel has such a secret.

        Raises:
            BrokerError: there is no such secret, or a broker's release cannot replace it.
        """
        change = ScramCredentialDeletion(name=BROKER_USER, mechanism=Mechanism.SCRAM_SHA_256)
        await self._alter_users(AlterUserScramCredentialsRequest(deletions=[change]), timeout)

    async def _alter_users(
        self, request: AlterUserScramCredentialsRequest, timeout: float | None
    ) -> None:
        response = await self._ask_controller(
            request, AlterUserScramCredentialsResponse, timeout=self._timeout(timeout)
        )
        for result in response.results:
            check_result(result, f"user {result.user!r}", needs="alter")


def _name(mechanism: int) -> str:
    return Mechanism(mechanism).sasl_name if mechanism in set(Mechanism) else f"({mechanism})"
