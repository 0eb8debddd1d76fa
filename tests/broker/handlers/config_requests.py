"""Requests that describe and change settings."""

from __future__ import annotations

from dev.support.node import RawClient
from pegel.protocol.messages import incremental_alter_configs as incremental
from pegel.protocol.messages.describe_configs import (
    DescribeConfigsRequest,
    DescribeConfigsResource,
    DescribeConfigsResponse,
    DescribeConfigsResult,
)


async def describe(
    client: RawClient, *resources: tuple[int, str], keys: list[str] | None = None, version: int = 4
) -> list[DescribeConfigsResult]:
    request = DescribeConfigsRequest(
        resources=[
            DescribeConfigsResource(resource_type=kind, resource_name=name, configuration_keys=keys)
            for kind, name in resources
        ],
        include_synonyms=True,
        include_documentation=version >= 3,
    )
    return (await client.ask(request, version, DescribeConfigsResponse)).results


async def alter(
    client: RawClient,
    *resources: tuple[int, str, list[tuple[str, int, str | None]]],
    validate_only: bool = False,
) -> list[tuple[int, str | None]]:
    request = incremental.IncrementalAlterConfigsRequest(
        resources=[
            incremental.AlterConfigsResource(
                resource_type=kind,
                resource_name=name,
                configs=[
                    incremental.AlterableConfig(name=k, config_operation=op, value=v)
                    for k, op, v in operations
                ],
            )
            for kind, name, operations in resources
        ],
        validate_only=validate_only,
    )
    response = await client.ask(request, 1, incremental.IncrementalAlterConfigsResponse)
    return [(r.error_code, r.error_message) for r in response.responses]
