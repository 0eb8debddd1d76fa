"""Options that several commands of ``pegel topics`` have."""

from __future__ import annotations

from functools import partial

import click

from pegel_tools.cli.shared.value_types import PARTITIONS, REPLICAS
from pegel_tools.cli.shared.vocabulary import aliased_option

ONE_PER_TOPIC = "Print one JSON document, or one per line for several topics."
partitions_option = partial(click.option, "-p", "--partitions", type=PARTITIONS)
replication_option = partial(
    aliased_option,
    "-r",
    "--replication",
    also=["--replication-factor"],
    type=REPLICAS,
)
