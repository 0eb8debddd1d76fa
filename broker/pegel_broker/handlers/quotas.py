"""DescribeClientQuotas, AlterClientQuotas (KIP-546), and a list of throttled clients."""

from __future__ import annotations

from operator import itemgetter

from pegel.protocol.errors import ErrorCode
from pegel.protocol.messages.alter_client_quotas import (
    AlterClientQuotasRequest,
    AlterClientQuotasResponse,
    EntityData,
    EntryData,
    EntryDataResult,
)
from pegel.protocol.messages.describe_client_quotas import (
    ComponentData,
    DescribeClientQuotasRequest,
    DescribeClientQuotasResponse,
    ValueData,
)
from pegel.protocol.messages.describe_client_quotas import EntryData as DescribedEntry
from pegel.protocol.messages.describe_throttled import (
    DescribeThrottledRequest,
    DescribeThrottledResponse,
    ThrottledClient,
)
from pegel.security.acl.hosts import canonical
from pegel_broker.handlers.forwarding import ask
from pegel_broker.handlers.registry import handles
from pegel_broker.handlers.request import Request
from pegel_controller.metadata.quotas import ENTITY_TYPES, IP, Entity, quotas
from pegel_controller.rpc.quota_messages import (
    AlterQuotasRequest,
    AlterQuotasResponse,
    QuotaAlteration,
    QuotaResult,
)

MATCH_EXACT, MATCH_DEFAULT, MATCH_SPECIFIED = range(3)  # how a filter matches a part of an entity
_ALTER_TIMEOUT_MS = 30_000


@handles(DescribeClientQuotasRequest)
def describe_quotas(request: Request[DescribeClientQuotasRequest]) -> DescribeClientQuotasResponse:
    """Entities that match all filter components; ``strict``: and have no other parts."""
    message = request.message
    error, why = _wrong(message.components)
    if error:
        return DescribeClientQuotasResponse(error_code=error, error_message=why, entries=None)
    return DescribeClientQuotasResponse(
        entries=[
            DescribedEntry(
                entity=[
                    EntityData(entity_type=kind, entity_name=name) for kind, name in sorted(entity)
                ],
                values=[ValueData(key=key, value=value) for key, value in limits.items()],
            )
            for entity, limits in quotas(request.broker.image).items()
            if _fits(entity, message)
        ]
    )


def _wrong(components: list[ComponentData]) -> tuple[ErrorCode, str]:
    seen: set[str] = set()
    for component in components:
        kind = component.entity_type
        if not kind:
            return ErrorCode.INVALID_REQUEST, "Invalid empty entity type."
        if kind in seen:
            why = f"The filter names {kind} twice."
            return ErrorCode.INVALID_REQUEST, why
        if kind not in ENTITY_TYPES:
            return ErrorCode.UNSUPPORTED_VERSION, f"Unsupported entity type {kind}"
        if component.match_type not in {MATCH_EXACT, MATCH_DEFAULT, MATCH_SPECIFIED}:
            return ErrorCode.INVALID_REQUEST, f"Unknown match type {component.match_type}"
        if (component.match_type == MATCH_EXACT) != (component.match is not None):
            why = (
                "An exact match needs a name."
                if component.match is None
                else f"{_NAMES[component.match_type]} takes no name."
            )
            return ErrorCode.INVALID_REQUEST, why
        seen.add(kind)
    if IP in seen and len(seen) > 1:
        why = "Ask for the quotas of addresses separately from those of users and client ids."
        return ErrorCode.INVALID_REQUEST, why
    return ErrorCode.NONE, ""


_NAMES = {MATCH_DEFAULT: "MATCH_TYPE_DEFAULT", MATCH_SPECIFIED: "MATCH_TYPE_SPECIFIED"}


def _fits(entity: Entity, asked: DescribeClientQuotasRequest) -> bool:
    names = dict(entity)
    if asked.strict and len(names) != len(asked.components):
        return False
    return all(
        c.entity_type in names
        and (c.match_type == MATCH_SPECIFIED or names[c.entity_type] == _name(c))
        for c in asked.components
    )


def _name(component: ComponentData) -> str | None:
    """An address is stored in the form that brokers use for client addresses."""
    name = component.match
    return canonical(name) if component.entity_type == IP and name is not None else name


@handles(AlterClientQuotasRequest)
async def alter_quotas(request: Request[AlterClientQuotasRequest]) -> AlterClientQuotasResponse:
    message = request.message
    alterations = tuple(_alteration(entry) for entry in message.entries)
    if not alterations:
        return AlterClientQuotasResponse()
    asked = AlterQuotasRequest(alterations, message.validate_only)
    answer = await ask(request, "alter_quotas", asked, _ALTER_TIMEOUT_MS, AlterQuotasResponse)
    if isinstance(answer, ErrorCode):
        results = [QuotaResult(a.entity, answer, answer.message) for a in alterations]
    else:
        results = list(answer.results)
    return AlterClientQuotasResponse(entries=[_result(result) for result in results])


def _alteration(entry: EntryData) -> QuotaAlteration:
    return QuotaAlteration(
        tuple((part.entity_type, part.entity_name) for part in entry.entity),
        tuple((o.key, None if o.remove else o.value) for o in entry.ops),
    )


def _result(result: QuotaResult) -> EntryDataResult:
    return EntryDataResult(
        error_code=result.error,
        error_message=result.message,
        entity=[
            EntityData(entity_type=kind, entity_name=name)
            for kind, name in sorted(result.entity, key=itemgetter(0))
        ],
    )


@handles(DescribeThrottledRequest)
def describe_throttled(request: Request[DescribeThrottledRequest]) -> DescribeThrottledResponse:
    """The clients that this broker is throttling."""
    message, broker = request.message, request.broker
    found = broker.quotas.throttled(broker.world.clock.monotonic())
    return DescribeThrottledResponse(
        clients=[
            ThrottledClient(
                key=one.kind,
                user=one.user,
                client_id=one.client_id,
                rate=one.rate,
                quota=one.limit,
                wait_ms=round(one.seconds_left * 1000),
            )
            for one in found[: max(0, message.limit)]
        ]
    )
