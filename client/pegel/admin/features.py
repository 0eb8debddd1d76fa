"""Admin calls for finalized features (KIP-584): what the brokers of a cluster agree on."""

from __future__ import annotations

import asyncio

from pegel.admin.base import AdminBase, brokers_share_ms
from pegel.admin.types import Feature
from pegel.cluster.network.connection import CLIENT_NAME
from pegel.errors import check_result
from pegel.protocol.messages.api_versions import ApiVersionsRequest, ApiVersionsResponse
from pegel.protocol.messages.update_features import (
    FeatureUpdateKey,
    UpdateFeaturesRequest,
    UpdateFeaturesResponse,
)
from pegel.runtime.version import NUMBER

_UPGRADE, _SAFE_DOWNGRADE, _UNSAFE_DOWNGRADE = 1, 2, 3
# Older versions cannot tell a downgrade from an upgrade.
_KINDS_FROM = 1


class FeatureAdmin(AdminBase):
    """The part of ``Admin`` for features."""

    async def describe_features(self, *, timeout: float | None = None) -> list[Feature]:
        """Return all features, sorted by name; Apache Kafka before 2.7 has none.

        During an upgrade, brokers support different levels; the result shows the levels of the
        newest brokers.

        Raises:
            PegelError: no broker responds.
        """
        wait = self._timeout(timeout)
        await self._cluster.metadata.refresh(timeout=wait)
        request = ApiVersionsRequest(
            client_software_name=CLIENT_NAME, client_software_version=NUMBER
        )
        answers = await asyncio.gather(
            *(
                self._ask_broker(node_id, request, ApiVersionsResponse, wait)
                for node_id in sorted(self._cluster.metadata.view.brokers)
            ),
            return_exceptions=True,
        )
        responses = [answer for answer in answers if isinstance(answer, ApiVersionsResponse)]
        if not responses:
            raise next(
                (e for e in answers if isinstance(e, BaseException)),
                self._cluster.metadata.no_answer(wait),
            )
        found: dict[str, Feature] = {}
        for response in responses:
            levels = {one.name: one.max_version_level for one in response.finalized_features}
            for one in response.supported_features:
                level = levels.get(one.name, 0)
                known = found.get(one.name)
                if known is None or (one.max_version, level) > (known.highest, known.level):
                    found[one.name] = Feature(one.name, level, one.min_version, one.max_version)
        return sorted(found.values())

    async def update_feature(
        self,
        name: str,
        level: int,
        *,
        downgrade: bool = False,
        unsafe: bool = False,
        validate_only: bool = False,
        timeout: float | None = None,
    ) -> None:
        """Set the level of a feature for all brokers.

        Args:
            downgrade: set this if the level is lower than the current level.
            unsafe: downgrade even if the brokers know that metadata would be lost.

        Raises:
            BrokerError: the brokers refused the change.
        """
        wait = self._timeout(timeout)
        kind = (_UNSAFE_DOWNGRADE if unsafe else _SAFE_DOWNGRADE) if downgrade else _UPGRADE
        update = FeatureUpdateKey(feature=name, max_version_level=level, upgrade_type=kind)
        request = UpdateFeaturesRequest(
            feature_updates=[update], validate_only=validate_only, timeout_ms=brokers_share_ms(wait)
        )
        response = await self._ask_controller(
            request, UpdateFeaturesResponse, timeout=wait, min_version=_KINDS_FROM
        )
        check_result(response, f"feature {name!r}", needs="alter")
        for result in response.results:
            check_result(result, f"feature {name!r}", needs="alter")
