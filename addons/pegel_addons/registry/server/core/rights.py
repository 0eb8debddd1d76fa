"""What a user may do with subjects. It follows from the cluster's ACLs for the subjects' topics."""

from __future__ import annotations

from pegel.security.acl.authorizer import Authorizer
from pegel.security.acl.rules import Operation, Resource, Right
from pegel_addons.registry.server.core.errors import Code, RegistryError
from pegel_addons.registry.server.core.state import State


def topic_of(subject: str) -> str:
    """Serializers name subjects TOPIC-key and TOPIC-value; any other counts as a topic itself."""
    topic, _, part = subject.rpartition("-")
    return topic if topic and part in {"key", "value"} else subject


class Rights:
    """Of one user at one address. Without an ``authorizer``, everybody may do everything."""

    def __init__(self, authorizer: Authorizer | None, user: str, address: str) -> None:
        self._authorizer, self._user, self._address = authorizer, user, address

    def may_read(self, state: State, subject: str) -> bool:
        """Whoever may read a schema may also read those that it refers to."""
        seen, waiting = {subject}, [subject]
        while waiting:
            name = waiting.pop()
            if self._has(Right(Operation.DESCRIBE, Resource.TOPIC, topic_of(name))):
                return True
            for version in state.versions(name, deleted=True):
                referrers = {other.subject for other in state.referrers(version)} - seen
                seen |= referrers
                waiting += sorted(referrers)
        return False

    def check_read(self, state: State, subject: str) -> None:
        """Raises RegistryError."""
        if not self.may_read(state, subject):
            self.check(Operation.DESCRIBE, subject)

    def check(self, operation: Operation, subject: str | None) -> None:
        """Without a subject, the right is needed for the cluster. Raises RegistryError."""
        if subject is None:
            right, where = Right(operation, Resource.CLUSTER), "--cluster"
        else:
            right = Right(operation, Resource.TOPIC, topic_of(subject))
            where = right.name
        if not self._has(right):
            word = operation.name.lower().replace("_", "-")
            raise RegistryError(
                Code.FORBIDDEN,
                f"{self._user} lacks the right for this: "
                f"`pegel rights allow {self._user} {word} {where}` gives it.",
            )

    def _has(self, right: Right) -> bool:
        return self._authorizer is None or self._authorizer.allows(
            f"User:{self._user}", self._address, *right
        )
