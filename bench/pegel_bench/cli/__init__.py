"""``pegel bench``: throughput, latency and failover of a cluster, alone or compared to another."""

from __future__ import annotations

import sys
from itertools import pairwise

import click

from pegel_bench.cli import faults, features, records, scale, tuning
from pegel_tools.cli.shared.group import Group

_COMMANDS = [
    records.ack_modes,
    records.throughput,
    records.latency,
    records.consume,
    records.end_to_end,
    features.transactions,
    features.rebalance,
    features.queue,
    features.clients,
    faults.failover,
    faults.pressure,
    faults.impaired,
    scale.footprint,
    scale.crowd,
    scale.sweep,
    tuning.baseline,
    tuning.profile,
]
_EVERYDAY = ("acks", "end-to-end", "throughput", "latency", "consume", "failover")


class _BenchGroup(Group):
    """Runs ``acks`` if no command is named."""

    def parse_args(self, ctx: click.Context, args: list[str]) -> list[str]:
        if not args or (args[0].startswith("-") and args[0] not in ctx.help_option_names):
            self._refuse_late_command(ctx, args)
            args = ["acks", *args]
        return super().parse_args(ctx, args)

    def format_commands(self, ctx: click.Context, formatter: click.HelpFormatter) -> None:
        others = [name for name in self.list_commands(ctx) if name not in _EVERYDAY]
        for title, names in (("Commands", _EVERYDAY), ("Special measurements", others)):
            rows = [(name, self.commands[name].get_short_help_str(sys.maxsize)) for name in names]
            with formatter.section(title):
                formatter.write_dl(rows)

    def _refuse_late_command(self, ctx: click.Context, args: list[str]) -> None:
        with_values = {
            name
            for command in self.commands.values()
            for option in command.params
            if isinstance(option, click.Option) and not option.is_flag
            for name in option.opts
        }
        for before, word in pairwise(args):
            if word in self.commands and before not in with_values:
                raise click.UsageError(
                    f"options must follow the command: pegel bench {word} [OPTIONS]", ctx
                )


@click.group(cls=_BenchGroup, commands=_COMMANDS)
def bench() -> None:
    """Measure a Kafka-compatible cluster.

    \b
    pegel bench                              compares the ack modes
    pegel bench --delay-ms 20                with brokers in several regions
    pegel bench --no-sync                    without waiting for the disks
    pegel bench --find-rate --max-p99-ms 50  finds each mode's highest rate
    pegel bench end-to-end --groups 2        a load like your application's
    pegel bench throughput --compare kafka   takes turns with Apache Kafka
    pegel bench latency -b host:9092         measures an existing cluster

    acks, throughput, latency and end-to-end have the same options, with different defaults. `pegel
    bench acks --help` lists them, such as --seconds, --linger-ms and --html. An option that the
    raw client cannot follow chooses another --client.

    The command starts a cluster of its own, unless --bootstrap or PEGEL_BOOTSTRAP names one.

    Latencies are measured from the time at which a request was scheduled. After each run, the
    command checks that all acknowledged records are in the log, and fails if one is missing.
    """
