"""Parses and checks the values of options."""

from __future__ import annotations

import os
import re
from collections.abc import Callable, Mapping, Sequence
from importlib.util import find_spec
from itertools import permutations
from string import ascii_letters
from typing import Any

import click
from click.core import ParameterSource

from pegel.text.parsing.ack_modes import parse_acks
from pegel_tools.cli.shared.command_config import chosen_properties
from pegel_tools.cli.shared.value_types import Number

ACKS = ("0", "1", "all")
DRIVERS = ("raw", "pegel", "librdkafka")
METRICS_PORT = 9310  # where Pegel's configuration of Prometheus looks for a benchmark
# Exit codes.
RUN_FAILED, WRONG_OPTION, LIMIT_MISSED = 1, 2, 3
UNFINISHED = 4  # the run succeeded, but a file was not written or a topic was not deleted
INTERRUPTED = 130  # as in a shell


class OutputFile(click.Path):
    """A file for results, checked for being writable before the run starts."""

    def __init__(self) -> None:
        super().__init__(dir_okay=False)

    def convert(self, value: Any, param: click.Parameter | None, ctx: click.Context | None) -> Any:
        path = os.fsdecode(super().convert(value, param, ctx))
        there = os.path.lexists(path)
        try:
            with open(path, "ab"):
                pass
            if not there:
                os.unlink(path)
        except OSError as error:
            self.fail(f"{path} cannot be written: {error.strerror}", param, ctx)
        return path


class Amount(Number):
    """A number, which may end with the unit that the option's name has."""

    def __init__(self, unit: str, **limits: Any) -> None:
        super().__init__(**limits)
        self.name, self._unit = f"number of {unit}", unit.lower()

    def convert(
        self, value: Any, param: click.Parameter | None, ctx: click.Context | None
    ) -> float:
        return super().convert(str(value).lower().strip().removesuffix(self._unit), param, ctx)


# Before Click 8.4, ParamType takes no type argument.
class ListOf(click.ParamType):  # type: ignore[type-arg]
    """One number of the type ``each``, or several with commas; always converted to a list."""

    name = "list"

    def __init__(self, each: Any, *, has_units: bool = False) -> None:
        self._each, self._has_units = each, has_units

    def convert(self, value: Any, param: click.Parameter | None, ctx: click.Context | None) -> Any:
        parts = [part.strip() for part in str(value).split(",")]
        try:
            for part in parts:
                float((self._has_units and part.rstrip(f"{ascii_letters}/ ")) or part)
        except ValueError:
            self.fail(
                f"{value!r} is not a plain number such as 1000, or a list such as 100,1000",
                param,
                ctx,
            )
        if any(re.fullmatch("0[0-9]{2} ?[a-zA-Z/]*", part) for part in parts[1:]):
            self.fail(
                f"commas separate the values: write {''.join(parts)}, not {value}", param, ctx
            )
        return list(dict.fromkeys(self._each.convert(part, param, ctx) for part in parts))


def write_results(path: str, write: Callable[[str], object]) -> bool:
    """Returns False after reporting an error: the other results still have to be shown."""
    try:
        write(path)
    except OSError as error:
        click.echo(f"pegel: {path} cannot be written: {error.strerror or error}", err=True)
        return False
    return True


def numbers(text: str, hint: str, *, least: int = 1) -> list[int]:
    """Parse ``1,3,100``. Raises click.BadParameter."""
    try:
        found = [int(part) for part in text.split(",")]
    except ValueError:
        found = []
    if not found or min(found) < least:
        raise click.BadParameter(f"{text!r} is not a list such as 1,3,100", param_hint=hint)
    return found


def choices(text: str, allowed: tuple[str, ...], hint: str) -> list[str]:
    """Parse a list of members of ``allowed``. Raises click.BadParameter."""
    names = [part.strip() for part in text.split(",")]
    if hint == "--acks":
        try:
            names = [str(parse_acks(name)) for name in names]
        except ValueError as error:
            raise click.BadParameter(str(error), param_hint=hint) from None
    found = list(dict.fromkeys(names))
    for name in found:
        if name not in allowed:
            raise click.BadParameter(
                f"{name!r} is not one of {', '.join(allowed)}", param_hint=hint
            )
    return found


def check_drivers(
    drivers: list[str], client_settings: Mapping[str, str] | None = None, *, reads: bool = False
) -> None:
    """Raises click.BadParameter: a driver's package is missing, or librdkafka rejects a setting.

    ``reads``: the settings are those of a consumer, not of a producer.
    """
    if "aiokafka" in drivers and find_spec("aiokafka") is None:
        raise click.BadParameter(
            "the package aiokafka is missing: pip install aiokafka", param_hint="--client"
        )
    if "librdkafka" in drivers:
        try:
            import confluent_kafka
        except ImportError:
            raise click.BadParameter(
                "librdkafka needs the package confluent-kafka: pip install confluent-kafka",
                param_hint="--client",
            ) from None
        client = confluent_kafka.Consumer if reads else confluent_kafka.Producer
        try:
            # Without a connection, it would print complaints to the terminal.
            quiet = {"log_level": 0} | ({"group.id": "check"} if reads else {})
            client(quiet | dict(client_settings or {}))
        except confluent_kafka.KafkaException as error:
            raise click.BadParameter(
                f"librdkafka says: {error.args[0].str()}", param_hint="--client-set"
            ) from None
    elif client_settings:
        raise click.BadParameter(
            "these are settings of librdkafka: add --client librdkafka", param_hint="--client-set"
        )


def given(name: str) -> bool:
    """Whether the user set this parameter, on the command line or through the environment."""
    source = click.get_current_context().get_parameter_source(name)
    return source is not None and source is not click.core.ParameterSource.DEFAULT


def typed(name: str) -> bool:
    """Whether the user set this parameter on the command line."""
    return click.get_current_context().get_parameter_source(name) is ParameterSource.COMMANDLINE


def bootstrap_source() -> str:
    """Where the address of the existing cluster comes from."""
    if not typed("bootstrap"):
        return "PEGEL_BOOTSTRAP"
    file = chosen_properties()
    if file and file.bootstrap == click.get_current_context().params["bootstrap"]:
        return f"bootstrap.servers in {file.path}"
    return "--bootstrap"


def how_to_start_own() -> str:
    """Advice for a user who has named an existing cluster, but needs brokers started here."""
    steps = [f"leave {bootstrap_source()} out"] if typed("bootstrap") else []
    if os.environ.get("PEGEL_BOOTSTRAP"):
        steps.append("unset PEGEL_BOOTSTRAP")
    return " and ".join(steps)


def check_files(compared: Sequence[str] = ()) -> None:
    """Raises click.UsageError: results would overwrite an input, or other results."""
    context = click.get_current_context()
    files = [
        (option, os.path.realpath(path))
        for option in context.command.params
        if isinstance(option.type, click.Path) and (path := context.params.get(option.name or ""))
    ]
    files += [(click.Option(["--compare"]), os.path.realpath(path)) for path in compared]
    for (output, written), (other, path) in permutations(files, 2):
        if isinstance(output.type, OutputFile) and written == path:
            raise click.UsageError(
                f"{output.opts[0]} would overwrite the file of {other.opts[0]}: choose another name"
            )


def check_processes(processes: int, partitions: int) -> None:
    if processes > partitions:
        raise click.BadParameter(
            f"each load generator has partitions of its own: {processes} of them need as many "
            f"partitions, not {partitions}",
            param_hint="--processes",
        )
