"""Feature levels (KIP-584, KIP-1022): what clients can expect besides the versions of the APIs.

Most features have a single level in a release of Pegel, and change with an upgrade of the brokers.
Those in ``pegel_controller.metadata.features`` have a range: the cluster uses a level that all of
its brokers support, or the one set by UpdateFeatures. For the other features, level 0 means that
they are not supported.
"""

from __future__ import annotations

from collections.abc import Mapping, Sequence

from pegel.protocol.errors import ErrorCode
from pegel.protocol.messages.api_versions import FinalizedFeatureKey, SupportedFeatureKey
from pegel.protocol.messages.update_features import (
    FeatureUpdateKey,
    UpdatableFeatureResult,
    UpdateFeaturesRequest,
    UpdateFeaturesResponse,
)
from pegel_broker.handlers.context import Broker
from pegel_broker.handlers.forwarding import ask
from pegel_broker.handlers.registry import handles
from pegel_broker.handlers.request import Request
from pegel_controller.metadata.features import SUPPORTED, Levels, level_of
from pegel_controller.rpc import feature_messages as m

# Tools show ``metadata.version`` as the corresponding release of Kafka: 27 is 4.1. No request
# depends on it, and tools of earlier releases show a level that they do not know as unknown.
LEVELS: Mapping[str, int] = {
    "eligible.leader.replicas.version": 1,
    "kraft.version": 1,
    "metadata.version": 27,
    "streams.version": 0,
    "transaction.version": 0,
}
# Clients with an earlier version of ApiVersions fail on a range that starts with 0 (KAFKA-17492).
_KNOWS_LEVEL_0 = 4
# From this version of UpdateFeatures on, each change has an upgrade type.
_KNOWS_KINDS = 1
_UPGRADE, _DOWNGRADE = 1, 2


def _ranges(broker: Broker) -> dict[str, Levels]:
    changeable = {name: SUPPORTED[name] for name, _ in broker.supported_features}
    return {name: Levels(level, level) for name, level in LEVELS.items()} | changeable


def supported(broker: Broker, version: int) -> list[SupportedFeatureKey]:
    return [
        SupportedFeatureKey(name=name, min_version=lowest, max_version=highest)
        for name, (lowest, highest) in _ranges(broker).items()
        if lowest or version >= _KNOWS_LEVEL_0
    ]


def finalized(broker: Broker) -> list[FinalizedFeatureKey]:
    used = {
        **LEVELS,
        **{name: level_of(broker.image, name) for name, _ in broker.supported_features},
    }
    return [
        FinalizedFeatureKey(name=name, min_version_level=level, max_version_level=level)
        for name, level in used.items()
        if level > 0
    ]


@handles(UpdateFeaturesRequest)
async def update_features(request: Request[UpdateFeaturesRequest]) -> UpdateFeaturesResponse:
    """All updates are applied or none; setting the current level is not an error."""
    message = request.message
    changeable = {name for name, _ in request.broker.supported_features}
    for update in message.feature_updates:
        if update.feature not in changeable:
            why = _refusal(update.feature, update.max_version_level)
            if why:
                return _refused(why)
    updates = [u for u in message.feature_updates if u.feature in changeable]
    if updates:
        asked = m.UpdateFeaturesRequest(
            tuple(_update(one, request.version) for one in updates),
            message.validate_only,
            message.timeout_ms,
        )
        answer = await ask(
            request, "update_features", asked, message.timeout_ms, m.UpdateFeaturesResponse
        )
        if isinstance(answer, ErrorCode):
            return UpdateFeaturesResponse(error_code=answer, error_message=answer.message)
        if answer.error:
            return _refused(answer.message, answer.error)
    return _done(message.feature_updates)


def _update(update: FeatureUpdateKey, version: int) -> m.FeatureUpdate:
    kind = update.upgrade_type
    if version < _KNOWS_KINDS:
        kind = _DOWNGRADE if update.allow_downgrade else _UPGRADE
    return m.FeatureUpdate(update.feature, update.max_version_level, kind)


def _done(updates: Sequence[FeatureUpdateKey]) -> UpdateFeaturesResponse:
    return UpdateFeaturesResponse(
        error_message=None,
        results=[
            UpdatableFeatureResult(feature=name, error_message=None)
            for name in dict.fromkeys(update.feature for update in updates)
        ],
    )


def _refused(why: str, code: int = ErrorCode.INVALID_UPDATE_VERSION) -> UpdateFeaturesResponse:
    return UpdateFeaturesResponse(
        error_code=code,
        error_message=f"No feature was changed: {why}",
    )


def _refusal(feature: str, level: int) -> str:
    if LEVELS.get(feature) == level:
        return ""
    wrong = f"{feature} cannot be set to level {level}. "
    if feature not in LEVELS:
        return wrong + "This release does not support this feature."
    return wrong + f"This release only supports version {LEVELS[feature]}"
