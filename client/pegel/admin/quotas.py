"""Admin calls for client quotas (KIP-546), and for listing throttled clients."""

from __future__ import annotations

import asyncio
from collections.abc import Mapping

from pegel.admin.base import AdminBase
from pegel.admin.types import ClientQuota, ThrottledClient
from pegel.errors import PegelError, UnsupportedFeatureError, UnsupportedVersionError, check_result
from pegel.protocol.messages.alter_client_quotas import (
    AlterClientQuotasRequest,
    AlterClientQuotasResponse,
    EntityData,
    EntryData,
    OpData,
)
from pegel.protocol.messages.describe_client_quotas import (
    DescribeClientQuotasRequest,
    DescribeClientQuotasResponse,
)
from pegel.protocol.messages.describe_throttled import (
    DescribeThrottledRequest,
    DescribeThrottledResponse,
)

_USER, _CLIENT_ID, _ADDRESS = "user", "client-id", "ip"


class QuotaAdmin(AdminBase):
    """The part of ``Admin`` for quotas."""

    async def describe_quotas(self, *, timeout: float | None = None) -> list[ClientQuota]:
        """All quotas of the cluster."""
        response = await self._cluster.ask_any(
            DescribeClientQuotasRequest(),
            DescribeClientQuotasResponse,
            timeout=self._timeout(timeout),
        )
        check_result(response, "quotas", needs="describe-configs")
        found = []
        for entry in response.entries or ():
            names = {part.entity_type: part.entity_name or "" for part in entry.entity}
            limits = {value.key: value.value for value in entry.values}
            found.append(
                ClientQuota(limits, names.get(_USER), names.get(_CLIENT_ID), names.get(_ADDRESS))
            )
        return sorted(found, key=lambda q: (q.address or "", q.user or "", q.client_id or ""))

    async def set_quota(
        self,
        limits: Mapping[str, float | None],
        *,
        user: str | None = None,
        client_id: str | None = None,
        address: str | None = None,
        timeout: float | None = None,
    ) -> None:
        """Set limits, or remove those that are ``None``; other limits of the same clients are kept.

        Args:
            limits: per second, by Kafka's keys: ``producer_byte_rate``, ``consumer_byte_rate``,
                ``request_percentage``, ``controller_mutation_rate``; for an address,
                ``connection_creation_rate``.
            user, client_id: whom the limits apply to; both together mean this user's clients with
                that id. ``""`` sets the default for each user or client id without a limit of its
                own.
            address: an IP address, or ``""``.

        Raises:
            BrokerError: the brokers rejected the change.
        """
        names = {_USER: user, _CLIENT_ID: client_id, _ADDRESS: address}
        entity = [
            EntityData(entity_type=kind, entity_name=name or None)
            for kind, name in names.items()
            if name is not None
        ]
        changes = [
            OpData(key=key, value=rate or 0.0, remove=rate is None) for key, rate in limits.items()
        ]
        response = await self._ask_controller(
            AlterClientQuotasRequest(entries=[EntryData(entity=entity, ops=changes)]),
            AlterClientQuotasResponse,
            timeout=self._timeout(timeout),
        )
        for result in response.entries:
            check_result(result, "the quota", needs="alter-configs")

    async def describe_throttled(self, *, timeout: float | None = None) -> list[ThrottledClient]:
        """Clients that are being throttled now, longest throttle time first.

        Raises:
            UnsupportedFeatureError: the cluster is not a Pegel cluster.
        """
        wait = self._timeout(timeout)
        await self._cluster.metadata.refresh(timeout=wait)
        nodes = sorted(self._cluster.metadata.view.brokers)
        answers = await asyncio.gather(
            *[self._throttled_at(node_id, wait) for node_id in nodes], return_exceptions=True
        )
        found: list[ThrottledClient] = []
        failed: list[BaseException] = []
        for answer in answers:
            if isinstance(answer, BaseException):
                failed.append(answer)
            else:
                found += answer
        unsupported = [e for e in failed if isinstance(e, UnsupportedVersionError)]
        if unsupported and len(unsupported) == len(nodes):
            raise UnsupportedFeatureError(
                "these brokers do not report throttled clients: only Pegel's do"
            ) from None
        for error in failed:  # a broker that has just died throttles nobody
            if not isinstance(error, PegelError) or len(failed) == len(nodes):
                raise error
        return sorted(found, key=lambda one: -one.wait)

    async def _throttled_at(self, node_id: int, timeout: float) -> list[ThrottledClient]:
        response = await self._ask_broker(
            node_id, DescribeThrottledRequest(), DescribeThrottledResponse, timeout
        )
        check_result(response, "waiting clients")
        return [
            ThrottledClient(
                node_id=node_id,
                key=one.key,
                user=one.user,
                client_id=one.client_id,
                rate=one.rate,
                quota=one.quota,
                wait=one.wait_ms / 1000,
            )
            for one in response.clients
        ]
