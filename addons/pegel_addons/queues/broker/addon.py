"""Queues (share groups, KIP-932), as a node sees them."""

from __future__ import annotations

from pegel_addons.queues.broker import metrics
from pegel_addons.queues.broker.handlers import (
    share_fetch,
    share_groups,
    share_offsets,
    share_partitions,
    share_state,
)
from pegel_addons.queues.broker.service import Queues, new_share_groups
from pegel_broker.extension.addon import AddOn

QUEUES = AddOn(
    handlers=[share_fetch, share_groups, share_offsets, share_partitions, share_state],
    service=Queues,
    group_kind=new_share_groups,
    group_progress=metrics.ShareGroupProgress.of,
    readings=metrics.readings,
)
