"""ListConfigResources: the resources that have configs (KIP-714, KIP-1142)."""

from __future__ import annotations

from pegel.protocol.errors import ErrorCode
from pegel.protocol.messages.list_config_resources import (
    ConfigResource,
    ListConfigResourcesRequest,
    ListConfigResourcesResponse,
)
from pegel_broker.handlers.context import Broker
from pegel_broker.handlers.registry import handles
from pegel_broker.handlers.request import Request
from pegel_controller.metadata.group_configs import groups_with_configs
from pegel_controller.metadata.image import RESOURCE_BROKER, RESOURCE_GROUP, RESOURCE_TOPIC

# Kafka's numbers of resource types that exist only if they have configs.
CLIENT_METRICS = 16
BROKER_LOGGER = 8
KINDS = (RESOURCE_TOPIC, RESOURCE_BROKER, BROKER_LOGGER, CLIENT_METRICS, RESOURCE_GROUP)


@handles(ListConfigResourcesRequest)
def list_config_resources(
    request: Request[ListConfigResourcesRequest],
) -> ListConfigResourcesResponse:
    """Version 0 requests client metrics; from version 1 on, an empty list means all types."""
    message = request.message
    wanted = dict.fromkeys(message.resource_types) or dict.fromkeys(KINDS)
    if request.version == 0:
        wanted = {CLIENT_METRICS: None}
    if not set(wanted) <= set(KINDS):
        return ListConfigResourcesResponse(error_code=ErrorCode.UNSUPPORTED_VERSION)
    return ListConfigResourcesResponse(
        config_resources=[
            ConfigResource(resource_name=name, resource_type=kind)
            for kind in wanted
            for name in _names(request.broker, kind)
        ]
    )


def _names(broker: Broker, kind: int) -> list[str]:
    if kind == RESOURCE_TOPIC:
        return sorted(broker.image.topics_by_name)
    if kind in {RESOURCE_BROKER, BROKER_LOGGER}:
        return [str(broker_id) for broker_id in sorted(broker.image.brokers)]
    return groups_with_configs(broker.image) if kind == RESOURCE_GROUP else []
