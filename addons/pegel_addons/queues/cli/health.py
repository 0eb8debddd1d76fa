"""What queues contribute to ``pegel explain`` and to the dry run of lowering a feature."""

from __future__ import annotations

from pegel.admin.describe_groups import SHARE
from pegel.client import AsyncClient
from pegel.protocol import dead_letters
from pegel.text.plurals import counted
from pegel_addons.queues.cli.explain import NOT_OFFERED, explain_share_group
from pegel_tools.copying.group_settings import settings_of_groups
from pegel_tools.health.collecting.groups_in_use import groups_in_use

_FEATURE, _STATE_TOPIC = "share.version", "__share_group_state"


class ShareGroupDiagnosis:
    """A ``GroupDiagnosis``."""

    type = SHARE
    explain = staticmethod(explain_share_group)

    async def why_not_found(self, client: AsyncClient, timeout: float) -> str:
        features = await client.admin.describe_features(timeout=timeout)
        is_off = any(one.name == _FEATURE and not one.level for one in features)
        return NOT_OFFERED if is_off else ""

    async def why_unavailable(self, client: AsyncClient, group: str, timeout: float) -> str:
        topic = await client.admin.describe_topic(_STATE_TOPIC, timeout=timeout)
        lost = [p.partition for p in topic.partitions if p.leader < 0]
        if not lost:
            return ""
        return (
            f"the progress of group {group!r} is not known now: {_STATE_TOPIC}-{lost[0]} has no "
            f"leader; `pegel explain {_STATE_TOPIC} {lost[0]}` says why"
        )


class ShareVersionCheck:
    """A ``FeatureCheck``."""

    feature = _FEATURE

    async def check_downgrade(self, client: AsyncClient, level: int, timeout: float) -> str:
        if level > 0:
            return await _dead_letters(client, timeout)
        return await groups_in_use(client.admin, SHARE, "their workers would stop", timeout)


async def _dead_letters(client: AsyncClient, timeout: float) -> str:
    """Also of groups whose first worker has yet to start."""
    settings = await settings_of_groups(client, timeout)
    found = [group for group, own in settings.items() if own.get(dead_letters.TOPIC_SETTING)]
    if not found:
        return ""
    return (
        f"brokers write dead letters for {counted(len(found), 'group')}, {found[0]!r} first: jobs "
        f"would be given up without a trace. Remove the setting {dead_letters.TOPIC_SETTING}"
    )
