"""DescribeAcls, CreateAcls, DeleteAcls.

Without an authorizer, these return Kafka's error SECURITY_DISABLED: every client may do everything.
"""

from __future__ import annotations

import logging
from collections.abc import Sequence

from pegel.protocol.errors import ErrorCode
from pegel.protocol.messages.create_acls import (
    AclCreationResult,
    CreateAclsRequest,
    CreateAclsResponse,
)
from pegel.protocol.messages.delete_acls import (
    DeleteAclsFilterResult,
    DeleteAclsMatchingAcl,
    DeleteAclsRequest,
    DeleteAclsResponse,
)
from pegel.protocol.messages.describe_acls import (
    AclDescription,
    DescribeAclsRequest,
    DescribeAclsResource,
    DescribeAclsResponse,
)
from pegel.protocol.schema import Message
from pegel.runtime.logging.log_events import Event
from pegel.runtime.scheduling.steps import Steps
from pegel.security.acl.rules import Filter, Rule, problem_of_filter
from pegel_broker.handlers.forwarding import ask
from pegel_broker.handlers.registry import handles
from pegel_broker.handlers.request import Request
from pegel_broker.handlers.turns import stepwise
from pegel_controller.metadata.rights import kept, key_of, rule_of
from pegel_controller.rpc.rights_messages import (
    AlterRightsRequest,
    AlterRightsResponse,
    RuleFields,
)

_log = logging.getLogger("pegel.authorizer")

_DISABLED = ErrorCode.SECURITY_DISABLED
# Kafka's words, here and for DescribeAcls: programs such as Dekaf's tests search for them.
_NO_AUTHORIZER = "No Authorizer is configured."
_ALTER_TIMEOUT_MS = 30_000
# Log lines per request.
MAX_LOGGED = 100


@handles(DescribeAclsRequest)
@stepwise
def describe_acls(request: Request[DescribeAclsRequest]) -> Steps[DescribeAclsResponse]:
    message = request.message
    if request.broker.authorizer is None:
        return DescribeAclsResponse(
            error_code=_DISABLED, error_message="No Authorizer is configured on the broker"
        )
    wanted = Filter(
        resource=message.resource_type_filter,
        pattern=message.pattern_type_filter,
        name=message.resource_name_filter,
        principal=message.principal_filter,
        host=message.host_filter,
        operation=message.operation,
        permission=message.permission_type,
    )
    if problem := problem_of_filter(wanted):
        return DescribeAclsResponse(error_code=ErrorCode.INVALID_REQUEST, error_message=problem)
    found = []
    for key in kept(request.broker.image):
        yield 1
        if wanted.takes(rule := rule_of(key)):
            found.append(rule)
    resources: dict[object, DescribeAclsResource] = {}
    for rule in sorted(found):
        yield 1
        if rule[:3] not in resources:
            kind, pattern, name = rule[:3]
            resources[rule[:3]] = DescribeAclsResource(
                resource_type=kind, pattern_type=pattern, resource_name=name
            )
        resources[rule[:3]].acls.append(
            AclDescription(
                principal=rule.principal,
                host=rule.host,
                operation=rule.operation,
                permission_type=rule.permission,
            )
        )
    return DescribeAclsResponse(resources=list(resources.values()))


@handles(CreateAclsRequest)
async def create_acls(request: Request[CreateAclsRequest]) -> CreateAclsResponse:
    message = request.message
    wanted = [
        (
            a.resource_type,
            a.resource_pattern_type,
            a.resource_name,
            a.principal,
            a.host,
            a.operation,
            a.permission_type,
        )
        for a in message.creations
    ]
    results: Sequence[tuple[int, str]]
    if request.broker.authorizer is None:
        results = [(_DISABLED, _NO_AUTHORIZER)] * len(wanted)
    else:
        answer = await _alter(request, AlterRightsRequest(add=tuple(wanted)))
        if isinstance(answer, ErrorCode):
            results = [(answer, answer.message)] * len(wanted)
        else:
            results = [(r.error, r.message) for r in answer.added]
            added = [w for w, (code, _) in zip(wanted, results, strict=True) if not code]
            _tell(request, "rule_added", added)
    return CreateAclsResponse(
        results=[AclCreationResult(error_code=code, error_message=text) for code, text in results]
    )


@handles(DeleteAclsRequest)
async def delete_acls(request: Request[DeleteAclsRequest]) -> DeleteAclsResponse:
    message = request.message
    if request.broker.authorizer is None:
        return _failed(message, _DISABLED, _NO_AUTHORIZER)
    wanted = tuple(
        (
            f.resource_type_filter,
            f.pattern_type_filter,
            f.resource_name_filter,
            f.principal_filter,
            f.host_filter,
            f.operation,
            f.permission_type,
        )
        for f in message.filters
    )
    answer = await _alter(request, AlterRightsRequest(remove=wanted))
    if isinstance(answer, ErrorCode):
        return _failed(message, answer, answer.message)
    _tell(request, "rule_removed", [rule for result in answer.removed for rule in result.removed])
    return DeleteAclsResponse(
        filter_results=[
            DeleteAclsFilterResult(
                error_code=result.error,
                error_message=result.message or None,
                matching_acls=[
                    DeleteAclsMatchingAcl(
                        error_message=None,
                        resource_type=rule.resource,
                        resource_name=rule.name,
                        pattern_type=rule.pattern,
                        principal=rule.principal,
                        host=rule.host,
                        operation=rule.operation,
                        permission_type=rule.permission,
                    )
                    for rule in map(Rule._make, result.removed)
                ],
            )
            for result in answer.removed
        ]
    )


def _failed(message: DeleteAclsRequest, code: ErrorCode, text: str) -> DeleteAclsResponse:
    return DeleteAclsResponse(
        filter_results=[
            DeleteAclsFilterResult(error_code=code, error_message=text) for _ in message.filters
        ]
    )


async def _alter(
    request: Request[Message], asked: AlterRightsRequest
) -> AlterRightsResponse | ErrorCode:
    return await ask(request, "alter_rights", asked, _ALTER_TIMEOUT_MS, AlterRightsResponse)


def _tell(request: Request[Message], event: str, changed: Sequence[RuleFields]) -> None:
    """Log who added or removed which ACL, one line each: there is no other record of it."""
    for rule in changed[:MAX_LOGGED]:
        text = repr(key_of(Rule(*rule)))
        _log.info(Event(event, by=repr(request.principal), peer=request.peer, rule=text))
    if len(changed) > MAX_LOGGED:
        _log.info(Event(f"{event}s", by=repr(request.principal), more=len(changed) - MAX_LOGGED))
