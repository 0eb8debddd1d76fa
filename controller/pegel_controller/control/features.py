"""Feature levels (KIP-584): a new cluster uses the highest level that all its brokers support.

If a feature has metadata records of its own, all controllers must support it too. The level is
chosen once. After that, only an operator changes it.

A broker that does not support the level in use cannot join, because it would respond as if the
feature did not exist. As in Apache Kafka, any broker can join if the level is 0. So lowering the
level to 0 allows a rollback to an older release, after which the feature is no longer offered.
An older broker may also join if the cluster does not yet use anything that the current level adds.
The level is then lowered to match.
"""

from __future__ import annotations

from collections.abc import Mapping

from pegel.protocol import dead_letters
from pegel.protocol.errors import ErrorCode
from pegel_controller.config.topic_keys import FENCING_LOCK
from pegel_controller.control.async_brokers import what_uses_async_brokers
from pegel_controller.control.proposed_state import ProposedState
from pegel_controller.metadata.extension import SHARED_STATE
from pegel_controller.metadata.features import (
    NOT_OFFERED,
    OF_CONTROLLERS,
    REPLICATION,
    SHARE_GROUPS,
    SUPPORTED,
    level_of,
)
from pegel_controller.metadata.group_configs import configs_of, groups_with_configs
from pegel_controller.metadata.records import FeatureRecord, Record
from pegel_controller.rpc.feature_messages import (
    FeatureUpdate,
    UpdateFeaturesRequest,
    UpdateFeaturesResponse,
)

# This maps each feature to the highest level that a broker supports. Features that the broker does
# not know are left out.
SupportedFeatures = Mapping[str, int]
# This maps each controller to the feature levels that it supports, or to None if it has not
# reported them.
Controllers = Mapping[int, SupportedFeatures | None]
# These are Kafka's upgrade types. Type 2 is a safe downgrade, and type 3 an unsafe downgrade.
UPGRADE, UNSAFE_DOWNGRADE = 1, 3
DOWNGRADES = {2, UNSAFE_DOWNGRADE}


def why_not(proposed: ProposedState, supported_features: SupportedFeatures) -> str:
    """Return the reason why a broker with these feature levels cannot join, or "" if it can."""
    for name in SUPPORTED:
        level = level_of(proposed.image, name)
        able = max(0, supported_features.get(name, NOT_OFFERED))
        if level > able and _level_in_use(proposed, name) > able:
            return (
                f"this cluster uses {name} {level}, which the broker's release does not support: "
                f"start the release of the others, or first lower it with `pegel cluster features "
                f"downgrade {name} {able}`"
            )
    return ""


def _level_in_use(proposed: ProposedState, name: str) -> int:
    """Return the lowest feature level that covers what the cluster actually uses.

    The level that adds dead letters is needed only if some group has a dead-letter topic.
    """
    image, setting = proposed.image, dead_letters.TOPIC_SETTING
    level = level_of(image, name)
    if name == REPLICATION:
        return level if what_uses_async_brokers(proposed) else 0
    if (name, level) != (SHARE_GROUPS, dead_letters.SHARE_VERSION):
        return level
    topics = (configs_of(image, g, [setting]).get(setting) for g in groups_with_configs(image))
    return level if any(topics) else level - 1


def settle(
    proposed: ProposedState, known: Mapping[int, SupportedFeatures], controllers: Controllers
) -> list[Record]:
    """Adjust the feature levels to what the nodes support. Apply the records to ``proposed``."""
    records: list[Record] = []
    for name in SUPPORTED:
        level = level_of(proposed.image, name)
        if level > 0:
            nodes = [*known.values(), *(controllers.values() if name in OF_CONTROLLERS else ())]
            least = min((each.get(name, 0) for each in nodes if each is not None), default=level)
            if least < level and _level_in_use(proposed, name) <= least:
                records.append(FeatureRecord(name, least))
            continue
        # If a broker has not been in contact since this controller became active, nothing is known
        # about that broker. Such a broker may run any release.
        can = [known.get(broker, {}).get(name) for broker in proposed.image.brokers]
        if can and name in OF_CONTROLLERS:
            can += [(able or {}).get(name) for able in controllers.values()]
        able = [highest for highest in can if highest is not None]
        if level == NOT_OFFERED and able and len(able) == len(can):
            records.append(FeatureRecord(name, min(SUPPORTED[name].highest, *able)))
        elif level == 0 and (
            any(b in known and name not in known[b] for b in proposed.image.brokers)
            or (
                name in OF_CONTROLLERS
                and any(able is not None and name not in able for able in controllers.values())
            )
        ):
            records.append(FeatureRecord(name, NOT_OFFERED))
    proposed.apply(records)
    return records


def update(
    proposed: ProposedState,
    known: Mapping[int, SupportedFeatures],
    controllers: Controllers,
    request: UpdateFeaturesRequest,
) -> tuple[list[Record], UpdateFeaturesResponse]:
    """Apply all of the updates or none."""
    records: list[Record] = []
    for asked in request.updates:
        why = _refusal(proposed, known, controllers, asked)
        if why:
            text = f"{asked.name} cannot be set to level {asked.level}. {why}"
            return [], UpdateFeaturesResponse(ErrorCode.INVALID_UPDATE_VERSION, text)
        if asked.level != max(0, level_of(proposed.image, asked.name)):
            records.append(FeatureRecord(asked.name, asked.level))
    if request.validate_only:
        return [], UpdateFeaturesResponse()
    proposed.apply(records)
    return records, UpdateFeaturesResponse()


def _refusal(
    proposed: ProposedState,
    known: Mapping[int, SupportedFeatures],
    controllers: Controllers,
    asked: FeatureUpdate,
) -> str:
    if asked.kind != UPGRADE and asked.kind not in DOWNGRADES:
        return "Ask for an upgrade, a safe downgrade or an unsafe downgrade."
    if asked.level < 0:
        return "Levels begin at 0."
    supported = SUPPORTED.get(asked.name)
    if supported is None:
        return "This release does not support this feature."
    lowest, highest = supported
    if not lowest <= asked.level <= highest:
        return f"This release only supports versions {lowest}-{highest}"
    current = max(0, level_of(proposed.image, asked.name))
    for broker in sorted(proposed.image.brokers) if asked.level > current else ():
        if broker not in known:
            return f"Broker {broker} has not reported its features, and may not support this one."
        able = known[broker].get(asked.name, 0)
        if asked.level > able:
            return f"Broker {broker} " + (
                f"only supports versions 0-{able}" if able else "does not support this feature."
            )
    if asked.level > current and asked.name in OF_CONTROLLERS:
        for controller, supported_features in sorted(controllers.items()):
            if supported_features is None:
                return (
                    f"Controller {controller} has not reported its features, and may not support "
                    "this one."
                )
            if asked.level > supported_features.get(asked.name, 0):
                return f"Controller {controller} does not support this feature."
    if asked.level < current and asked.kind == UPGRADE:
        return "That is below its current level: ask for a downgrade."
    if asked.name == SHARED_STATE and asked.level < current:
        fenced = [
            name for (_, name), values in proposed.image.configs.items() if values.get(FENCING_LOCK)
        ]
        if fenced:
            return f"The topic {min(fenced)} needs it: first remove its {FENCING_LOCK}."
        state = proposed.image.extension
        if asked.kind != UNSAFE_DOWNGRADE and state is not None and (lost := state.contents()):
            return f"{lost} would be deleted: only an unsafe downgrade (--unsafe) does that."
    is_lowered = asked.level < current
    if asked.name == REPLICATION and is_lowered and (user := what_uses_async_brokers(proposed)):
        return f"{user} needs it: first remove async.brokers there."
    if asked.level > current and asked.kind != UPGRADE:
        return "That is above its current level: ask for an upgrade."
    return ""
