"""DescribeConfigs, IncrementalAlterConfigs, AlterConfigs for topics, brokers and their loggers."""

from __future__ import annotations

import logging
from collections.abc import Callable, Sequence
from typing import TypeVar

from pegel.protocol.errors import ErrorCode
from pegel.protocol.messages import alter_configs as full
from pegel.protocol.messages import incremental_alter_configs as incremental
from pegel.protocol.messages.describe_configs import (
    DescribeConfigsRequest,
    DescribeConfigsResource,
    DescribeConfigsResourceResult,
    DescribeConfigsResponse,
    DescribeConfigsResult,
    DescribeConfigsSynonym,
)
from pegel.protocol.schema import Message
from pegel.runtime.scheduling.steps import Steps
from pegel_broker.handlers import loggers
from pegel_broker.handlers.context import Broker
from pegel_broker.handlers.forwarding import ask
from pegel_broker.handlers.registry import handles
from pegel_broker.handlers.request import Request
from pegel_broker.handlers.turns import CONFIGS_COST, stepwise
from pegel_controller.config import (
    BROKER_CONFIGS,
    ConfigEntry,
    ConfigKey,
    ConfigSource,
    ConfigType,
    Effect,
    describe_broker_config,
    describe_cluster_config,
    describe_group_config,
    describe_topic_config,
)
from pegel_controller.control.configs import (
    RESOURCE_CLIENT_METRICS,
    SET,
    named_twice,
)
from pegel_controller.control.topics import TopicError, check_name
from pegel_controller.metadata.image import RESOURCE_BROKER, RESOURCE_GROUP, RESOURCE_TOPIC
from pegel_controller.rpc import messages as m

_log = logging.getLogger("pegel.broker")
T = TypeVar("T")

RESOURCE_BROKER_LOGGER = 8
ALTER_TIMEOUT_MS = 30_000


# -- describe


@handles(DescribeConfigsRequest)
@stepwise
def describe_configs(request: Request[DescribeConfigsRequest]) -> Steps[DescribeConfigsResponse]:
    """Duplicate requests for a resource are answered only once."""
    message = request.message
    wanted = {
        (r.resource_type, r.resource_name, tuple(r.configuration_keys or ())): r
        for r in message.resources
    }
    results = []
    for resource in wanted.values():
        results.append(_describe(request.broker, resource, message))
        yield CONFIGS_COST
    return DescribeConfigsResponse(results=results)


def _describe(
    broker: Broker, resource: DescribeConfigsResource, message: DescribeConfigsRequest
) -> DescribeConfigsResult:
    kind, name = resource.resource_type, resource.resource_name
    result = DescribeConfigsResult(resource_type=kind, resource_name=name)
    try:
        entries = _entries(broker, kind, name)
    except TopicError as error:
        result.error_code, result.error_message = error.code, error.message
        return result
    keys = resource.configuration_keys or None  # an empty list also means all of them
    result.configs = [
        _entry(key, entry, message)
        for key, entry in sorted(entries.items())
        if keys is None or key in keys
    ]
    return result


def _entries(broker: Broker, kind: int, name: str) -> dict[str, ConfigEntry]:
    """Raises `TopicError`."""
    if kind == RESOURCE_TOPIC:
        check_name(name)
        if name not in broker.image.topics_by_name:
            missing = ErrorCode.UNKNOWN_TOPIC_OR_PARTITION
            raise TopicError(missing, missing.message)
        return describe_topic_config(broker.image, name, broker.static_configs, broker.node_id)
    if kind == RESOURCE_BROKER and not name:
        return describe_cluster_config(broker.image)
    if kind == RESOURCE_BROKER:
        _check_own(broker, name, " or leave the name empty")
        return describe_broker_config(broker.image, broker.node_id, broker.static_configs)
    if kind == RESOURCE_BROKER_LOGGER:
        _check_own(broker, name)
        return {logger: _level(logger, level) for logger, level in loggers.levels().items()}
    if kind == RESOURCE_GROUP and name:
        return describe_group_config(broker.image, name, broker.static_configs, broker.node_id)
    if kind not in (RESOURCE_GROUP, RESOURCE_CLIENT_METRICS):
        raise TopicError(ErrorCode.INVALID_REQUEST, f"Unsupported resource type: {kind}")
    if not name:
        raise TopicError(ErrorCode.INVALID_REQUEST, "The name must not be empty")
    return {}  # client metrics have no configs here


def _check_own(broker: Broker, name: str, also: str = "") -> None:
    """A broker's static configs are known only to itself."""
    if name != str(broker.node_id):
        message = (
            f"This broker can only describe its own configs: specify {broker.node_id}{also}, not "
            f"{name!r}"
        )
        raise TopicError(ErrorCode.INVALID_REQUEST, message)


def _level(logger: str, level: str) -> ConfigEntry:
    key = ConfigKey(logger, ConfigType.UNKNOWN, None, "The lowest level that is logged.")
    return ConfigEntry(key, level, ConfigSource.DYNAMIC_BROKER_LOGGER_CONFIG, ())


def _entry(
    name: str, entry: ConfigEntry, message: DescribeConfigsRequest
) -> DescribeConfigsResourceResult:
    return DescribeConfigsResourceResult(
        name=name,
        value=entry.value,
        read_only=entry.read_only,
        config_source=entry.source,
        is_sensitive=entry.sensitive,
        synonyms=[
            DescribeConfigsSynonym(name=s.name, value=s.value, source=s.source)
            for s in entry.synonyms
        ]
        if message.include_synonyms
        else [],
        config_type=entry.key.type,
        documentation=entry.key.doc if message.include_documentation else None,
    )


# -- alter


async def _alter(
    request: Request[Message],
    wanted: Sequence[m.ConfigResource],
    response: Callable[..., T],
    *,
    validate_only: bool,
    replace: bool,
) -> list[T]:
    """A ``response`` for each resource, in the order of the request.

    Log levels are changed in this process; the controller decides on everything else, except for
    what only a broker's own files can show to be unsafe.
    """
    twice = named_twice(wanted)

    def decide_here(resource: m.ConfigResource) -> m.ConfigResourceResult | None:
        if (resource.resource_type, resource.resource_name) in twice:
            return None
        if resource.resource_type == RESOURCE_BROKER_LOGGER and not replace:
            return _alter_levels(request.broker, resource, validate_only)
        return _refuse_unsafe(request.broker, resource)

    here = [decide_here(r) for r in wanted]
    there = tuple(r for r, own in zip(wanted, here, strict=True) if own is None)
    asked = m.AlterConfigsRequest(there, validate_only, replace)
    from_controller = iter(await _ask_controller(request, asked))
    results = [next(from_controller) if own is None else own for own in here]
    if not validate_only:
        _tell_idle(wanted, results)
    return [
        response(
            error_code=r.error,
            error_message=r.message or None,
            resource_type=r.resource_type,
            resource_name=r.resource_name,
        )
        for r in results
    ]


async def _ask_controller(
    request: Request[Message], asked: m.AlterConfigsRequest
) -> Sequence[m.ConfigResourceResult]:
    if not asked.resources:
        return ()
    answer = await ask(request, "alter_configs", asked, ALTER_TIMEOUT_MS, m.AlterConfigsResponse)
    if isinstance(answer, ErrorCode):
        return [
            m.ConfigResourceResult(r.resource_type, r.resource_name, answer, answer.message)
            for r in asked.resources
        ]
    return answer.resources


def _refuse_unsafe(broker: Broker, resource: m.ConfigResource) -> m.ConfigResourceResult | None:
    kind, name = resource.resource_type, resource.resource_name
    values = {one.key: one.value or "" for one in resource.operations if one.operation == SET}
    if kind == RESOURCE_BROKER and (problem := broker.settings_problem(values)):
        return m.ConfigResourceResult(kind, name, ErrorCode.INVALID_CONFIG, problem)
    return None


def _alter_levels(
    broker: Broker, resource: m.ConfigResource, validate_only: bool
) -> m.ConfigResourceResult:
    try:
        _check_own(broker, resource.resource_name)
        error, message = loggers.change(resource.operations, validate_only=validate_only)
    except TopicError as refused:
        error, message = refused.code, refused.message
    return m.ConfigResourceResult(resource.resource_type, resource.resource_name, error, message)


def _tell_idle(
    wanted: Sequence[m.ConfigResource], results: Sequence[m.ConfigResourceResult]
) -> None:
    """Log which accepted configs have no effect, and why."""
    for resource, result in zip(wanted, results, strict=True):
        if result.error or resource.resource_type != RESOURCE_BROKER:
            continue
        for operation in resource.operations:
            key = BROKER_CONFIGS.get(operation.key)
            if key is not None and key.effect is Effect.IDLE and operation.value is not None:
                _log.info("%s is accepted, but has no effect: %s", key.name, key.why)


@handles(incremental.IncrementalAlterConfigsRequest)
async def incremental_alter_configs(
    request: Request[incremental.IncrementalAlterConfigsRequest],
) -> incremental.IncrementalAlterConfigsResponse:
    message = request.message
    resources = [
        m.ConfigResource(
            r.resource_type,
            r.resource_name,
            tuple(m.ConfigOperation(c.name, c.config_operation, c.value) for c in r.configs),
        )
        for r in message.resources
    ]
    return incremental.IncrementalAlterConfigsResponse(
        responses=await _alter(
            request,
            resources,
            incremental.AlterConfigsResourceResponse,
            validate_only=message.validate_only,
            replace=False,
        )
    )


@handles(full.AlterConfigsRequest)
async def alter_configs(request: Request[full.AlterConfigsRequest]) -> full.AlterConfigsResponse:
    """The older API, which replaces all configs of a resource."""
    message = request.message
    resources = [
        m.ConfigResource(
            r.resource_type,
            r.resource_name,
            tuple(m.ConfigOperation(c.name, 0, c.value) for c in r.configs),
        )
        for r in message.resources
    ]
    return full.AlterConfigsResponse(
        responses=await _alter(
            request,
            resources,
            incremental.AlterConfigsResourceResponse,
            validate_only=message.validate_only,
            replace=True,
        )
    )
