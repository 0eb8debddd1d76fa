"""What queues (share groups, KIP-932) add to nodes, the commands, health and the bench."""

from __future__ import annotations

from typing import TYPE_CHECKING

from pegel.runtime.addons import AddOn

if TYPE_CHECKING:
    import click

    from pegel_bench.load.workers import Workers
    from pegel_broker.extension.addon import NodeAddOn
    from pegel_tools.cli.groups.command import GroupView
    from pegel_tools.health.collecting.extensions import FeatureCheck, GroupDiagnosis


def _node() -> NodeAddOn:
    from pegel_addons.queues.broker import metrics
    from pegel_addons.queues.broker.handlers import (
        share_fetch,
        share_groups,
        share_offsets,
        share_partitions,
        share_state,
    )
    from pegel_addons.queues.broker.service import Queues, new_share_groups
    from pegel_broker.extension.addon import NodeAddOn

    return NodeAddOn(
        handlers=[share_fetch, share_groups, share_offsets, share_partitions, share_state],
        service=Queues,
        group_kind=new_share_groups,
        group_progress=metrics.ShareGroupProgress.of,
        readings=metrics.readings,
    )


def _work() -> click.Command:
    from pegel_addons.queues.cli.work_command import work

    return work


def _dead_letters() -> click.Command:
    from pegel_addons.queues.cli.dead_letters.command import dead_letters

    return dead_letters


def _group_view() -> GroupView:
    from pegel_addons.queues.cli.group_tables import ShareGroupView

    return ShareGroupView()


def _group_diagnosis() -> GroupDiagnosis:
    from pegel_addons.queues.cli.health import ShareGroupDiagnosis

    return ShareGroupDiagnosis()


def _feature_check() -> FeatureCheck:
    from pegel_addons.queues.cli.health import ShareVersionCheck

    return ShareVersionCheck()


def _workers() -> type[Workers]:
    from pegel_addons.queues.bench.workers import QueueWorkers

    return QueueWorkers


QUEUES = AddOn(
    node=_node,
    commands={"work": _work, "topics.dead-letters": _dead_letters},
    group_views={"share": _group_view},
    group_diagnosis=_group_diagnosis,
    feature_check=_feature_check,
    workers=_workers,
)
