"""``pegel groups export-offsets``, and the offsets that a reset takes from a file or a group."""

from __future__ import annotations

from collections.abc import Collection
from typing import TYPE_CHECKING, BinaryIO

import click

from pegel.text.plurals import no_partition
from pegel_tools.cli.shared.login import as_seen
from pegel_tools.cli.shared.options import cluster_options, connect, fail, json_option
from pegel_tools.cli.shared.output import echo, print_json

if TYPE_CHECKING:
    from pegel.admin.admin import Admin
    from pegel.types import TopicPartition


@click.command("export-offsets")
@click.argument("name")
@cluster_options
@json_option()
async def export_offsets(name: str, bootstrap: str, timeout: float, as_json: bool) -> None:
    """Save a group's offsets, to restore them later.

    Each line is topic,partition,offset, as in the CSV of kafka-consumer-groups.sh.

    \b
    pegel groups export-offsets billing > billing.csv
    pegel groups reset-offsets billing --from-file billing.csv --execute
    """
    from pegel_tools.cli.groups.offsets_file import offset_lines

    async with connect(bootstrap, timeout) as client:
        offsets = await _offsets_of(client.admin, name, timeout)
    if as_json:
        rows = [{"topic": t, "partition": n, "offset": at} for (t, n), at in offsets.items()]
        print_json({"group": name, "offsets": rows})
    else:
        for line in offset_lines(offsets):
            echo(line)


async def _offsets_of(admin: Admin, group: str, timeout: float) -> dict[TopicPartition, int]:
    found = await admin.group_offsets(group, missing_ok=True, timeout=timeout)
    if not found:
        await admin.describe_group(group, timeout=timeout)  # a typo is an error of its own
        fail(f"group {group} has no offsets{as_seen()}")
    return {tp: found[tp].offset for tp in sorted(found)}


async def offsets_to_copy(
    admin: Admin, source: str, target: str, timeout: float
) -> dict[TopicPartition, int]:
    found = await admin.describe_groups([source, target], timeout=timeout)
    if source in found and found[source].type == "share" and target not in found:
        fail(
            f"{source} is a share group, but {target} would become a consumer group: "
            "first start and stop one of its workers"
        )
    return await _offsets_of(admin, source, timeout)


def offsets_in(file: BinaryIO, group: str) -> dict[TopicPartition, int]:
    from pegel_tools.cli.groups.offsets_file import BYTES_MAX, parse_offsets

    try:
        return parse_offsets(file.read(BYTES_MAX + 1), group)
    except ValueError as error:
        raise click.BadParameter(str(error), param_hint="--from-file") from None


async def check_partitions(
    admin: Admin, partitions: Collection[TopicPartition], timeout: float
) -> None:
    """Fail unless all of them exist: a commit would change the others, and then fail."""
    topics = await admin.list_topics(internal=True, timeout=timeout)
    counts = {topic.name: len(topic.partitions) for topic in topics}
    for topic, number in partitions:
        if topic not in counts:
            fail(f"there is no topic {topic!r}{as_seen()}; --topic selects the others")
        if number >= counts[topic]:
            fail(no_partition(topic, counts[topic], number))
