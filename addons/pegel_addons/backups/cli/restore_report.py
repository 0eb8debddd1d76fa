"""What ``pegel backup restore`` prints: its plan, and what it has done."""

from __future__ import annotations

from collections.abc import Iterator, Mapping

from pegel.text.plurals import counted, some
from pegel_addons.backups.restoring.plan import Plan, TopicPlan
from pegel_addons.backups.restoring.restore import Restored
from pegel_addons.backups.storage.format import time_text
from pegel_tools.cli.shared.output import echo, print_json, print_table
from pegel_tools.sizes import size_text

_BATCHES_NAMED = 10


def report_plan(plan: Plan, *, as_json: bool) -> None:
    """The answer to ``--dry-run``."""
    groups = sorted({*plan.groups, *plan.share_groups})
    if as_json:
        print_json(
            {
                "dry_run": True,
                "executed": False,
                "settings_from_ms": plan.moment.taken_ms,
                "same_offsets": plan.same_offsets,
                "topics": [_described(topic) for topic in plan.topics],
                "groups": groups,
                "notes": plan.notes,
            }
        )
        return
    if plan.topics:
        columns = ["topic", "action", "partitions", "replicas", "size", "settings"]
        print_table(columns, [_row(topic) for topic in plan.topics], right=range(2, 5))
    if groups:
        echo(f"would set the offsets of {counted(len(groups), 'group')}: {some(groups)}")
    if plan.is_whole:
        echo(f"would restore {plan.moment.access_text}")
    if plan.topics and not plan.same_offsets:
        echo("these brokers would assign new offsets")
    for note in plan.notes:
        echo(note)
    echo(
        f"the backup of {time_text(plan.moment.taken_ms)} can be restored; nothing was written, "
        "because of --dry-run"
    )


def _action(topic: TopicPlan) -> str:
    return "create" if topic.existing is None else "keep" if topic.is_complete else "fill"


def _described(topic: TopicPlan) -> dict[str, object]:
    return {
        "topic": topic.name,
        "name_in_backup": topic.checked.topic.name,
        "action": _action(topic),
        "partitions": len(topic.checked.partitions),
        "replication": topic.replication,
        "bytes": topic.size,
        "settings": topic.settings,
    }


def _row(topic: TopicPlan) -> list[object]:
    settings = " ".join(f"{key}={value}" for key, value in sorted(topic.settings.items()))
    partitions = len(topic.checked.partitions)
    size = size_text(topic.size)
    return [topic.name, _action(topic), partitions, topic.replication, size, settings]


def report_restored(done: Restored, plan: Plan, *, as_json: bool) -> None:
    if as_json:
        print_json(
            {
                "executed": True,
                "topics": done.topics,
                "groups": done.groups,
                "bytes_written": done.bytes_written,
                "same_offsets": done.same_offsets,
                "settings_from_ms": done.moment.taken_ms,
                "users_without_password": done.without_password,
                "acls_left_out": done.rules_left_out,
                "groups_left_out": done.groups_left_out,
                "values_left_out": done.values_left_out,
                "settings_refused": done.settings_refused,
                "low_tokens": done.has_low_tokens,
                "unreadable": done.unreadable,
                "notes": plan.notes,
            }
        )
        return
    when = time_text(done.moment.taken_ms)
    if done.topics or done.moment.topics:
        echo(
            f"restored {counted(done.topics, 'topic')} ({size_text(done.bytes_written)}) and the "
            f"offsets of {counted(done.groups, 'group')}; everything but the records is as of "
            f"{when}"
        )
    else:
        echo(f"restored {done.moment.access_text} as of {when}")
    for line in (*plan.notes, *_differences(done)):
        echo(line)


def _differences(done: Restored) -> Iterator[str]:
    """What these brokers could not take as it was."""
    if done.topics and not done.same_offsets:
        yield "these brokers have assigned new offsets; those of groups were changed accordingly"
    if done.groups_left_out:
        names = ", ".join(done.groups_left_out)
        yield f"left out, because these brokers do not support share groups: {names}"
    for group, why in sorted(done.settings_refused.items()):
        yield f"the settings of group {group} were left out: {why}"
    if done.rules_left_out:
        left_out = counted(done.rules_left_out, "ACL")
        yield f"{left_out} left out, because these brokers have no authorizer"
    if done.values_left_out:
        left_out = counted(done.values_left_out, "value")
        yield f"{left_out} of shared state left out, because these brokers do not support it"
    for partition, batches in done.unreadable.items():
        offsets = _offsets_text(batches)
        yield f"{partition}: records that cannot be read were left out, at offsets {offsets}"
    if done.without_password:
        names = ", ".join(done.without_password)
        yield f"these users need a new password (pegel users add): {names}"


def damage_text(damaged: Mapping[str, list[tuple[int, int]]]) -> str:
    """Why a restore, or its dry run, exits with 1."""
    where = "; ".join(f"{name} at offsets {_offsets_text(one)}" for name, one in damaged.items())
    return (
        f"the backup lacks records that were damaged when it copied them: {where}. No other "
        "records are affected. If the original topic still exists, keep it, and back up again"
    )


def _offsets_text(batches: list[tuple[int, int]]) -> str:
    offsets = ", ".join(f"{first} to {last}" for first, last in batches[:_BATCHES_NAMED])
    more = len(batches) - _BATCHES_NAMED
    return f"{offsets} and {more} more (see --json)" if more > 0 else offsets
