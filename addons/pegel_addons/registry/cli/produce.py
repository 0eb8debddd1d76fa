"""``pegel produce``, with the options that write records with a schema."""

from __future__ import annotations

from collections.abc import Callable
from pathlib import Path
from typing import TYPE_CHECKING, Any

import click

from pegel.schemas.extra import INSTALL_COMMAND
from pegel.text.untrusted_text import decode_text
from pegel_addons.registry.cli.copies import CopiedLines
from pegel_addons.registry.cli.option import chosen_registry, schema_registry_option
from pegel_tools.cli.records.produce import produce as plain
from pegel_tools.cli.shared.options import fail

if TYPE_CHECKING:
    from pegel.producer.lines import Split
    from pegel.schemas.registry import New, Registry
    from pegel_addons.registry.cli.encoders import Encode

_LATEST = "latest"
_TYPES = {".avsc": "AVRO", ".proto": "PROTOBUF", ".json": "JSON"}
_FILE_BYTES_MAX = 4 << 20
_EXAMPLE = """echo '{"euros": 10}' | pegel produce payments --value-schema payment.avsc"""


def _schema_options(field: str) -> Callable[[Callable[..., None]], Callable[..., None]]:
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


@click.command(
    params=list(plain.params),
    context_settings=plain.context_settings,
    help=f"{(plain.help or '').rstrip()}\n    {_EXAMPLE}",
)
@_schema_options("value")
@_schema_options("key")
@schema_registry_option
def produce(
    schema_registry: str | None,
    value_schema: str | None,
    value_message: str | None,
    key_schema: str | None,
    key_message: str | None,
    **options: Any,
) -> None:
    assert plain.callback is not None
    chosen = {"key": (key_schema, key_message), "value": (value_schema, value_message)}
    for field, (schema, message) in chosen.items():
        if message is not None and schema is None:
            raise click.UsageError(f"--{field}-message needs --{field}-schema")

    def with_notes(split: Split) -> Split:
        if not options["json_lines"]:
            return split
        copied = [field for field, (schema, _) in chosen.items() if schema is None]
        return CopiedLines(split, copied, lambda note: click.echo(note, err=True))

    if key_schema is None and value_schema is None:
        source = click.get_current_context().get_parameter_source("schema_registry")
        if source is click.core.ParameterSource.COMMANDLINE:
            raise click.UsageError("--schema-registry needs --value-schema or --key-schema")
        plain.callback(**options, adapt=with_notes if options["json_lines"] else None)
        return
    if not schema_registry:
        raise click.UsageError("a schema needs a registry: add --schema-registry URL")
    sources = options["key_separator"], options["key"], options["key_field"]
    has_keys = options["json_lines"] or any(source is not None for source in sources)
    if key_schema is not None and not has_keys:
        raise click.UsageError(
            "--key-schema needs keys: add --key-separator, --key-field or --json-lines"
        )

    from pegel.schemas.registry import Registry
    from pegel_addons.registry.cli.lines import EncodedLines

    registry = Registry(*chosen_registry(schema_registry))
    wanted = {
        field: (None if schema == _LATEST else _read(schema, f"--{field}-schema"), message)
        for field, (schema, message) in chosen.items()
        if schema is not None
    }

    def with_schemas(split: Split) -> Split:
        encoders = {
            field: _encoder(registry, f"{options['topic']}-{field}", new, message)
            for field, (new, message) in wanted.items()
        }
        return with_notes(EncodedLines(split, encoders))

    plain.callback(**options, adapt=with_schemas)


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
    from pegel_addons.registry.cli.encoders import encoder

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
