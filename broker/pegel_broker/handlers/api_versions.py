"""ApiVersions: the APIs and versions that this broker supports.

A client may start with a version that is too new. It then gets a response in version 0 that lists
the supported versions (KIP-511). From version 3 on, the client's name and version are validated.
From version 5 on, a client can say whom it means to reach. If the address now belongs to another
broker or cluster, the client is sent back to its bootstrap servers (KIP-1242).
"""

from __future__ import annotations

import functools
import re

from pegel.cluster.network.connection import CLIENT_NAME
from pegel.protocol.api_keys import FIRST_OWN_KEY, ApiKey
from pegel.protocol.errors import ErrorCode
from pegel.protocol.messages.api_versions import (
    ApiVersion,
    ApiVersionsRequest,
    ApiVersionsResponse,
)
from pegel_broker.handlers import features
from pegel_broker.handlers.context import Broker
from pegel_broker.handlers.registry import advertised, handles
from pegel_broker.handlers.request import Answer, Request

# KIP-511: valid names and versions of client software.
_SOFTWARE = re.compile(r"[a-zA-Z0-9](?:[a-zA-Z0-9\-.]*[a-zA-Z0-9])?")


@handles(ApiVersionsRequest)
def api_versions(request: Request[ApiVersionsRequest]) -> Answer:
    """Respond only after the connection's earlier batches have been checked, as Kafka does.

    A producer with acks=0 can then take the response as proof that none of them was refused.
    """
    if request.broker.replicas.validation_queue.has_batches_of(request.peer):
        return _respond_after_batches(request)
    return _response(request)


async def _respond_after_batches(request: Request[ApiVersionsRequest]) -> ApiVersionsResponse:
    await request.broker.replicas.validation_queue.wait_for_batches_of(request.peer)
    return _response(request)


def _response(request: Request[ApiVersionsRequest]) -> ApiVersionsResponse:
    message = request.message
    if request.version >= 3 and not _is_valid(message):
        return ApiVersionsResponse(error_code=ErrorCode.INVALID_REQUEST)
    if message.cluster_id is not None and not _is_meant(request.broker, message):
        return ApiVersionsResponse(error_code=ErrorCode.REBOOTSTRAP_REQUIRED)
    answer = supported_apis(ErrorCode.NONE, own=message.client_software_name == CLIENT_NAME)
    if request.version >= 3:
        answer.supported_features = features.supported(request.broker, request.version)
        answer.finalized_features = features.finalized(request.broker)
        answer.finalized_features_epoch = request.broker.image.index
    return answer


def _is_valid(message: ApiVersionsRequest) -> bool:
    software = message.client_software_name, message.client_software_version
    both_or_neither = (message.cluster_id is None) == (message.node_id == -1)
    return both_or_neither and all(map(_SOFTWARE.fullmatch, software))


def _is_meant(broker: Broker, message: ApiVersionsRequest) -> bool:
    return message.cluster_id == broker.image.cluster_id and message.node_id == broker.node_id


# librdkafka before 2.10 assumes that a broker without Produce version 0 does not support
# compression. So these versions are advertised, as in Kafka; if one is really used, the connection
# is closed.
_NAMED_FROM = {ApiKey.PRODUCE: 0}


def refused() -> ApiVersionsResponse:
    """The response to an unsupported version of ApiVersions: lists those that can be used."""
    known = [api for api in _supported_apis(False) if api.api_key == ApiKey.API_VERSIONS]
    return ApiVersionsResponse(error_code=ErrorCode.UNSUPPORTED_VERSION, api_keys=known)


def supported_apis(error: ErrorCode, *, own: bool = False) -> ApiVersionsResponse:
    """Every API that has a handler, with its versions; ``own``: for Pegel's client.

    Other clients do not get API keys that Kafka lacks: some use the keys as array indexes.
    """
    return ApiVersionsResponse(error_code=error, api_keys=_supported_apis(own))


@functools.cache
def _supported_apis(own: bool) -> list[ApiVersion]:
    return [
        ApiVersion(
            api_key=key,
            min_version=_NAMED_FROM.get(info.key, info.min_version),
            max_version=info.max_version,
        )
        for key, info in sorted(advertised().items())
        if own or key < FIRST_OWN_KEY
    ]
