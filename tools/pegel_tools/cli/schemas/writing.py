"""The options with which ``pegel produce`` writes records with a schema."""

from __future__ import annotations

from collections.abc import Callable, Mapping
from pathlib import Path
from typing import TYPE_CHECKING

import click

from pegel.schemas.extra import INSTALL_COMMAND
from pegel.text.untrusted_text import decode_text
from pegel_tools.cli.schemas.copies import CopiedLines
from pegel_tools.cli.schemas.option import chosen_registry
from pegel_tools.cli.shared.options import fail
from pegel_tools.cli.shared.output import echo

if TYPE_CHECKING:
    from pegel.producer.lines import Split
    from pegel.schemas.registry import New, Registry
    from pegel_tools.cli.schemas.encoders import Encode

_LATEST = "latest"
_TYPES = {".avsc": "AVRO", ".proto": "PROTOBUF", ".json": "JSON"}
_FILE_BYTES_MAX = 4 << 20


def schema_options(field: str) -> Callable[[Callable[..., None]], Callable[..., None]]:
    """Add the options for the schema of the "key" or the "value"."""
    schema = click.option(
        f"--{field}-schema",
        metavar="FILE|latest",
        help=f"Each {field} is JSON, and is written with this schema: a file that ends in .avsc "
        f"(Avro), .proto or .json (JSON Schema), which is registered under TOPIC-{field}, or the "
        "latest version of that subject.",
    )
    message = click.option(
        f"--{field}-message",
        metavar="NAME",
        help=f"The Protobuf message of each {field}. [default: the first in the schema]",
    )
    return lambda function: schema(message(function))


def schema_adapter(
    topic: str,
    schema_registry: str | None,
    chosen: Mapping[str, tuple[str | None, str | None]],
    *,
    json_lines: bool,
    has_keys: bool,
) -> Callable[[Split], Split] | None:
    """Check the options, and return what changes the splitting of lines, if anything does.

    Args:
        chosen: the schema and the Protobuf message that were given for "key" and for "value".

    Raises:
        click.UsageError: the options do not fit together, or a schema cannot be read.
    """
    for field, (schema, message) in chosen.items():
        if message is not None and schema is None:
            raise click.UsageError(f"--{field}-message needs --{field}-schema")

    def with_notes(split: Split) -> Split:
        if not json_lines:
            return split
        copied = [field for field, (schema, _) in chosen.items() if schema is None]
        return CopiedLines(split, copied, lambda note: echo(note, err=True))

    if all(schema is None for schema, _ in chosen.values()):
        source = click.get_current_context().get_parameter_source("schema_registry")
        if source is click.core.ParameterSource.COMMANDLINE:
            raise click.UsageError("--schema-registry needs --value-schema or --key-schema")
        return with_notes if json_lines else None
    if not schema_registry:
        raise click.UsageError("a schema needs a registry: add --schema-registry URL")
    if chosen["key"][0] is not None and not has_keys:
        raise click.UsageError(
            "--key-schema needs keys: add --key-separator, --key-field or --json-lines"
        )

    from pegel.schemas.registry import Registry
    from pegel_tools.cli.schemas.lines import EncodedLines

    registry = Registry(*chosen_registry(schema_registry))
    wanted = {
        field: (None if schema == _LATEST else _read(schema, f"--{field}-schema"), message)
        for field, (schema, message) in chosen.items()
        if schema is not None
    }

    def with_schemas(split: Split) -> Split:
        encoders = {
            field: _encoder(registry, f"{topic}-{field}", new, message)
            for field, (new, message) in wanted.items()
        }
        return with_notes(EncodedLines(split, encoders))

    return with_schemas


def _read(name: str, option: str) -> New:
    """Raises click.BadParameter."""
    kind = _TYPES.get(Path(name).suffix.lower())
    try:
        if kind is None:
            raise ValueError(f"give a file that ends in {', '.join(_TYPES)}, or the word {_LATEST}")
        with open(name, "rb") as file:
            data = file.read(_FILE_BYTES_MAX + 1)
        if len(data) > _FILE_BYTES_MAX:
            raise ValueError(f"it is larger than {_FILE_BYTES_MAX >> 20} MiB")
        return {"schema": decode_text(data, "it"), "schemaType": kind, "references": []}
    except (OSError, ValueError) as error:
        reason = error.strerror if isinstance(error, OSError) else error
        raise click.BadParameter(f"{name}: {reason}", param_hint=option) from None


def _encoder(registry: Registry, subject: str, new: New | None, message: str | None) -> Encode:
    """Registers ``new``; without it, uses the latest version. Exits if that fails."""
    from pegel.errors import SchemaRegistryError
    from pegel_tools.cli.schemas.encoders import encoder

    try:
        if new is None:
            number, _ = registry.latest(subject)
        else:
            number, _ = registry.enter(subject, new, register=True)
        return encoder(number, registry.schema(number), message)
    except SchemaRegistryError as error:
        problem = str(error)
    except ImportError:
        problem = f"writing with a schema needs more packages: {INSTALL_COMMAND}"
    except Exception as error:  # libraries raise anything for a schema that they cannot use
        problem = f"the schema cannot be used: {error}"
    return fail(f"{subject}: {' '.join(problem.split())}")
