"""The authorizer of one broker, if configured: follows the cluster's ACLs and logs denials."""

from __future__ import annotations

import logging
from collections import Counter
from collections.abc import Callable, Mapping

from pegel.runtime.logging.log_events import Event
from pegel.security.acl.authorizer import Authorizer
from pegel.security.acl.rules import (
    CLUSTER_NAME,
    Operation,
    Resource,
    words,
)
from pegel_broker.config.principal import BROKER
from pegel_controller.config import Value
from pegel_controller.config.principals import principals
from pegel_controller.metadata.image import MetadataImage
from pegel_controller.metadata.rights import forget_removed_rules, kept, rule_of

_log = logging.getLogger("pegel.authorizer")

# Clients repeat denied requests, so the same denial is logged only once in this many seconds.
LOGGED_AGAIN_AFTER = 60.0
# Number of denials remembered for that; further ones are counted in the next log line.
MAX_LOGGED = 1_000


class BrokerAuthorizer:
    """Decides what clients may do.

    ``rules`` follow the metadata. ``refused``: number of denials by resource type.
    """

    def __init__(self, authorizer: Authorizer, now: Callable[[], float]) -> None:
        self.rules = authorizer
        self.super_users = authorizer.super_users
        self.allows = authorizer.allows
        self.refused: Counter[Resource] = Counter()
        self._now = now
        self._kept: Mapping[str, str] = {}
        self._logged: dict[tuple[str, int, int, str], None] = {}
        self._logged_since = now()
        self._not_logged = 0

    def follow(self, image: MetadataImage) -> None:
        """Apply the ACLs of this image."""
        rules = kept(image)
        if rules is self._kept:
            return
        for key in self._kept.keys() - rules.keys():
            self.rules.remove(rule_of(key))
        for key in sorted(rules.keys() - self._kept.keys()):
            self.rules.add(rule_of(key))
        self._kept = rules
        forget_removed_rules(len(rules))

    def acts_for_cluster(self, principal: str, address: str) -> bool:
        """Whether a client may send inter-broker requests."""
        return self.allows(
            principal, address, Operation.CLUSTER_ACTION, Resource.CLUSTER, CLUSTER_NAME
        )

    def on_refused(
        self,
        principal: str,
        peer: str,
        api: str,
        operation: Operation,
        resource: Resource,
        name: str,
    ) -> None:
        """Count a denial, and log it."""
        self.refused[resource] += 1
        now = self._now()
        if now - self._logged_since >= LOGGED_AGAIN_AFTER:
            self._logged.clear()
            self._logged_since = now
        name = name[:249]  # the maximum length of a topic name
        what = (principal, operation, resource, name)
        if what in self._logged or len(self._logged) >= MAX_LOGGED:
            self._not_logged += 1
            return
        self._logged[what] = None
        more = {"refused_before": self._not_logged} if self._not_logged else {}
        self._not_logged = 0
        _log.warning(
            Event(
                "authorization_failed",
                principal=repr(principal),
                peer=peer,
                api=api,
                operation=words(operation),
                resource=words(resource),
                name=repr(name),
                **more,
            )
        )


def new_authorizer(
    value: Callable[[str], Value], now: Callable[[], float]
) -> BrokerAuthorizer | None:
    """None if no authorizer is configured; ``value`` returns broker configs."""
    if not value("authorizer.class.name"):
        return None
    everybody = value("allow.everyone.if.no.acl.found") is True
    supers = [BROKER, *principals(str(value("super.users")))]
    return BrokerAuthorizer(Authorizer(supers, open_without_rules=everybody), now)
