"""Hides the values of settings in the cluster's history from clients that may not describe them."""

from __future__ import annotations

from pegel.protocol.messages.describe_events import DescribedEvent, DescribeEventsResponse
from pegel.security.acl.rules import CLUSTER_NAME, Operation, Resource
from pegel.text.secret_settings import HIDDEN
from pegel_broker.handlers.authorization.authorized_request import AuthorizedRequest, after
from pegel_broker.handlers.request import Answer
from pegel_controller.metadata.group_configs import group_of
from pegel_controller.metadata.history import CONFIG_CHANGED
from pegel_controller.metadata.quotas import ENTITY_TYPES

# How the events of ACLs begin. Whoever may describe the cluster may list its ACLs too.
_OF_ACLS = ("added: ", "removed: ")


def describe_events(asking: AuthorizedRequest) -> Answer:
    if not asking.may(Operation.DESCRIBE, Resource.CLUSTER):
        return asking.refuse(Operation.DESCRIBE, Resource.CLUSTER)

    def hide_values(response: DescribeEventsResponse) -> DescribeEventsResponse:
        for event in response.events:
            if event.kind == CONFIG_CHANGED and not event.detail.startswith(_OF_ACLS):
                key, resource, name = _setting_of(event)
                if not asking.may(Operation.DESCRIBE_CONFIGS, resource, name, quietly=True):
                    event.detail = f"{key}={HIDDEN}"
        return response

    return after(asking.go_on(), hide_values)


def _setting_of(event: DescribedEvent) -> tuple[str, Resource, str]:
    """Return the key in the event's ``key=value``, and the resource that has this setting."""
    key = event.detail.partition("=")[0]
    if event.topic:
        return key, Resource.TOPIC, event.topic
    # The keys of groups and quotas may contain "=", but their values do not.
    long_key = event.detail.rpartition("=")[0]
    if key.startswith("group "):
        return long_key, Resource.GROUP, group_of(long_key)
    return long_key if key in ENTITY_TYPES else key, Resource.CLUSTER, CLUSTER_NAME
