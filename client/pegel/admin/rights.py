"""Admin calls for Kafka's ACLs (KIP-140, KIP-290), with operations and resources as words."""

from __future__ import annotations

from collections.abc import Sequence
from typing import Any

from pegel.admin.base import AdminBase
from pegel.admin.listings import despite_moves
from pegel.admin.types import ConfigResourceType, Explanation
from pegel.errors import broker_error, check_result
from pegel.protocol.errors import ErrorCode, Result
from pegel.protocol.messages.create_acls import AclCreation, CreateAclsRequest, CreateAclsResponse
from pegel.protocol.messages.delete_acls import (
    DeleteAclsFilter,
    DeleteAclsRequest,
    DeleteAclsResponse,
)
from pegel.protocol.messages.describe_acls import DescribeAclsRequest, DescribeAclsResponse
from pegel.protocol.messages.describe_configs import (
    DescribeConfigsRequest,
    DescribeConfigsResource,
    DescribeConfigsResponse,
)
from pegel.security.acl import wording
from pegel.security.acl.authorizer import Authorizer
from pegel.security.acl.hosts import ANY_HOST, problem_of_address
from pegel.security.acl.rules import (
    WIDER_RIGHTS,
    Filter,
    Operation,
    Pattern,
    Permission,
    Right,
    Rule,
    principals,
)

_SUPER_USERS, _OPEN = "super.users", "allow.everyone.if.no.acl.found"


class RightsAdmin(AdminBase):
    """The part of ``Admin`` for ACLs."""

    async def allow(
        self,
        user: str,
        operation: str,
        *,
        topic: str | None = None,
        group: str | None = None,
        transaction: str | None = None,
        cluster: bool = False,
        host: str = "*",
        timeout: float | None = None,
    ) -> list[Rule]:
        """Allow a user an operation on each of the given resources; returns the rules added.

        Args:
            user: "*" means everybody.
            operation: "read", "write", "create", "delete", "alter", "describe", "describe-configs",
                "alter-configs", "all"; for the cluster also "idempotent-write".
            topic, group, transaction: a name, "orders-*" for all with this prefix, or "*".
            host: the client address or range ("10.0.0.0/8") that the rule applies to.

        Raises:
            ValueError: an unknown operation, or one that does not apply to such a resource.
            BrokerError: SECURITY_DISABLED if the brokers have no authorizer.
        """
        on = wording.named(topic, group, transaction, cluster=cluster)
        what = wording.operation(operation)
        rules = list(wording.rules(user, what, on, host, Permission.ALLOW))
        await self.add_rules(rules, timeout=timeout)
        return rules

    async def deny(
        self,
        user: str,
        operation: str,
        *,
        topic: str | None = None,
        group: str | None = None,
        transaction: str | None = None,
        cluster: bool = False,
        host: str = "*",
        timeout: float | None = None,
    ) -> list[Rule]:
        """Like ``allow``, but denies the operation; this overrides any rule that allows it."""
        on = wording.named(topic, group, transaction, cluster=cluster)
        what = wording.operation(operation)
        rules = list(wording.rules(user, what, on, host, Permission.DENY))
        await self.add_rules(rules, timeout=timeout)
        return rules

    async def add_rules(self, rules: Sequence[Rule], *, timeout: float | None = None) -> None:
        """Add these rules; one that already exists is not an error.

        Raises:
            BrokerError: a rule was rejected, with the reason; the others were added.
        """
        creations = [
            AclCreation(
                resource_type=rule.resource,
                resource_name=rule.name,
                resource_pattern_type=rule.pattern,
                principal=rule.principal,
                host=rule.host,
                operation=rule.operation,
                permission_type=rule.permission,
            )
            for rule in rules
        ]
        response = await self._ask_controller(
            CreateAclsRequest(creations=creations),
            CreateAclsResponse,
            timeout=self._timeout(timeout),
        )
        for rule, result in zip(rules, response.results, strict=True):
            _check(result, wording.sentence(rule), "alter")

    async def rules(
        self,
        user: str | None = None,
        *,
        topic: str | None = None,
        group: str | None = None,
        transaction: str | None = None,
        cluster: bool = False,
        timeout: float | None = None,
    ) -> list[Rule]:
        """The rules for a user, and those that apply to a resource, by its name or by a prefix.

        Without arguments, all rules are returned.
        """
        on = wording.named(topic, group, transaction, cluster=cluster)
        who = None if user is None else wording.principal(user)
        found: dict[Rule, None] = {}
        for resource, pattern, name in on:
            # For a name, all rules that apply to it; for a prefix, only rules for exactly that
            # prefix.
            match = Pattern.MATCH if pattern == Pattern.LITERAL else Pattern.PREFIXED
            wanted = Filter(resource, match, name, who)
            found |= dict.fromkeys(await self._rules(wanted, timeout))
        if not on:
            found |= dict.fromkeys(await self._rules(Filter(principal=who), timeout))
        return sorted(found)

    async def _rules(self, wanted: Filter, timeout: float | None) -> list[Rule]:
        request = DescribeAclsRequest(
            resource_type_filter=wanted.resource,
            resource_name_filter=wanted.name,
            pattern_type_filter=wanted.pattern,
            principal_filter=wanted.principal,
            host_filter=wanted.host,
            operation=wanted.operation,
            permission_type=wanted.permission,
        )
        response = await self._cluster.ask_any(
            request, DescribeAclsResponse, timeout=self._timeout(timeout)
        )
        _check(response, "rules", "describe")
        return [_rule(resource, acl) for resource in response.resources for acl in resource.acls]

    async def remove_rules(
        self,
        user: str | None = None,
        operation: str | None = None,
        *,
        topic: str | None = None,
        group: str | None = None,
        transaction: str | None = None,
        cluster: bool = False,
        host: str | None = None,
        timeout: float | None = None,
    ) -> list[Rule]:
        """Remove the allow and deny rules for exactly these resources; return the removed rules.

        Arguments that are omitted match anything: with only a user, all of that user's rules are
        removed.

        Raises:
            ValueError: no argument is given, which would remove every rule.
        """
        on = wording.named(topic, group, transaction, cluster=cluster)
        if user is None and operation is None and not on and host is None:
            raise ValueError("this would remove all rules: give a user, an operation or a resource")
        who = None if user is None else wording.principal(user)
        what = Operation.ANY if operation is None else wording.operation(operation)
        filters = [
            DeleteAclsFilter(
                resource_type_filter=wanted.resource,
                resource_name_filter=wanted.name,
                pattern_type_filter=wanted.pattern,
                principal_filter=who,
                host_filter=host,
                operation=what,
                permission_type=Permission.ANY,
            )
            for wanted in ([Filter(*place) for place in on] or [Filter()])
        ]
        response = await self._ask_controller(
            DeleteAclsRequest(filters=filters), DeleteAclsResponse, timeout=self._timeout(timeout)
        )
        gone = []
        for result in response.filter_results:
            _check(result, "rules", "alter")
            gone += [_rule(acl, acl) for acl in result.matching_acls]
        return sorted(gone)

    async def explain_right(
        self,
        user: str,
        operation: str,
        *,
        topic: str | None = None,
        group: str | None = None,
        transaction: str | None = None,
        cluster: bool = False,
        host: str = "127.0.0.1",
        timeout: float | None = None,
    ) -> list[Explanation]:
        """Whether a user connecting from ``host`` may do this, and which rule decides.

        Names are taken literally: "orders-*" is a topic with that name. Apache Kafka does not
        reveal its super users; they may do everything, whatever this returns.
        """
        on = wording.named(topic, group, transaction, cluster=cluster, exact=True)
        what = wording.operation(operation)
        if problem := problem_of_address(host):
            raise ValueError(problem)
        supers, is_open = await self._settings(timeout)
        found = []
        for rule in list(wording.rules(user, what, on, ANY_HOST, Permission.ALLOW)):
            right = Right(what, rule.resource, rule.name)
            authorizer = Authorizer(supers, open_without_rules=is_open)
            for one in filter(None, (right, WIDER_RIGHTS.get(right[:2]))):
                about = Filter(one.resource, Pattern.MATCH, one.name or None)
                for known in await self._rules(about, timeout):
                    authorizer.add(known)
            decision = authorizer.explain(rule.principal, host, right)
            found.append(Explanation(wording.about(rule), decision))
        return found

    async def _settings(self, timeout: float | None) -> tuple[list[str], bool]:
        """The super users, and whether everybody may use a resource that has no rules."""
        return await despite_moves(self._cluster, self._read_settings, self._timeout(timeout))

    async def _read_settings(self, timeout: float) -> tuple[list[str], bool]:
        metadata = self._cluster.metadata
        await metadata.refresh(timeout=timeout)
        broker = min(metadata.view.brokers)
        resource = DescribeConfigsResource(
            resource_type=ConfigResourceType.BROKER,
            resource_name=str(broker),
            configuration_keys=[_SUPER_USERS, _OPEN],
        )
        response = await self._ask_broker(
            broker, DescribeConfigsRequest(resources=[resource]), DescribeConfigsResponse, timeout
        )
        found: dict[str, str] = {}
        for result in response.results:
            _check(result, f"broker {broker}", "describe-configs")
            found |= {entry.name: entry.value or "" for entry in result.configs}
        is_open = found.get(_OPEN, "").strip().lower() == "true"
        return principals(found.get(_SUPER_USERS, "")), is_open


def _rule(resource: Any, acl: Any) -> Rule:
    """Return the rule that these parts of a response describe."""
    return Rule(
        resource=resource.resource_type,
        pattern=resource.pattern_type,
        name=resource.resource_name,
        principal=acl.principal,
        host=acl.host,
        operation=acl.operation,
        permission=acl.permission_type,
    )


def _check(result: Result, what: str, needs: str) -> None:
    if result.error_code == ErrorCode.SECURITY_DISABLED:
        message = (
            "the brokers have no authorizer, so everybody may do everything: start them with "
            "`pegel up --rights`, or set authorizer.class.name"
        )
        raise broker_error(result.error_code, what, message)
    check_result(result, what, needs=needs)
