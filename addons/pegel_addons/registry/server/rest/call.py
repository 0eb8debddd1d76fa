"""One request, with its path, parameters and body as the registry's types."""

from __future__ import annotations

import json
import re
from collections.abc import Awaitable, Callable, Mapping, Sequence
from dataclasses import dataclass
from typing import Any, NamedTuple, TypeVar

from pegel_addons.registry.server.core.decisions import Proposal
from pegel_addons.registry.server.core.errors import Code, RegistryError
from pegel_addons.registry.server.core.model import AVRO, NUMBER_MAX, Reference, Schema
from pegel_addons.registry.server.core.rights import Rights
from pegel_addons.registry.server.core.state import LATEST
from pegel_addons.registry.server.rest.parameters import (
    ABSENT,
    DEFAULT_CONTEXT,
    check_context,
    check_schema_fields,
)
from pegel_addons.registry.server.service import Registry

T = TypeVar("T")

# Characters of a subject, and of the name of a reference.
NAME_LENGTH_MAX = 1024
_NUMBER = re.compile(r"-?[0-9]{1,10}")
# Control characters, and what is left of bytes that were not UTF-8.
_UNPRINTABLE = re.compile("[\x00-\x1f\x7f-\x9f\ud800-\udfff]")


@dataclass(frozen=True, slots=True)
class Call:
    """``path`` has the variable parts of the path by name. Methods raise RegistryError."""

    registry: Registry
    rights: Rights
    path: Mapping[str, str]
    query: Mapping[str, str]
    body: bytes

    @property
    def subject(self) -> str:
        return checked_subject(self.path["subject"])

    @property
    def scope(self) -> str | None:
        """The subject, or None if the request is about the whole registry."""
        return self.subject if "subject" in self.path else None

    @property
    def version(self) -> int:
        """A number, or ``LATEST``."""
        text = self.path["version"]
        if text.lower() in {"latest", str(LATEST)}:
            return LATEST
        if not _NUMBER.fullmatch(text) or not 1 <= int(text) <= NUMBER_MAX:
            raise RegistryError(
                Code.INVALID_VERSION,
                f"The version {text!r:.50} is not valid: give a number from 1 to {NUMBER_MAX}, or "
                '"latest".',
            )
        return int(text)

    @property
    def id(self) -> int:
        text = self.path["id"]
        if not _NUMBER.fullmatch(text):
            raise RegistryError(Code.SCHEMA_NOT_FOUND, f"Schema {text!r:.50} not found.")
        return int(text)

    @property
    def format(self) -> str:
        return self.query.get("format", "").lower()

    def flag(self, name: str) -> bool:
        text = self.query.get(name, "").lower()
        if text not in {"true", "false", *ABSENT}:
            raise RegistryError(
                Code.BAD_REQUEST, f"{name} must be true or false, not {text!r:.50}."
            )
        return text == "true"

    def page(self, items: Sequence[T]) -> list[T]:
        """The part that ``offset`` and ``limit`` ask for; a limit below 1 means none."""
        offset, limit = max(0, self._number("offset", 0)), self._number("limit", -1)
        return list(items[offset:] if limit <= 0 else items[offset : offset + limit])

    def _number(self, name: str, default: int) -> int:
        text = self.query.get(name, str(default))
        if not _NUMBER.fullmatch(text):
            raise RegistryError(Code.BAD_REQUEST, f"{name} must be a number, not {text!r:.50}.")
        return int(text)

    def document(self) -> dict[str, Any]:
        """The body, without the fields that are null."""
        try:
            found = json.loads(self.body)
        except (ValueError, RecursionError) as error:
            raise RegistryError(Code.BAD_REQUEST, f"The body is not JSON: {error}") from None
        if not isinstance(found, dict):
            raise RegistryError(Code.BAD_REQUEST, "The body must be a JSON object.")
        return {name: value for name, value in found.items() if value is not None}

    def proposal(self) -> Proposal:
        """The schema in the body, for the subject in the path."""
        document = self.document()
        check_schema_fields(document)
        text, schema_type = document.get("schema"), document.get("schemaType") or AVRO
        if not isinstance(text, str) or not isinstance(schema_type, str):
            raise RegistryError(
                Code.INVALID_SCHEMA,
                'Invalid schema: the field "schema" must be a string, as in '
                '{"schema": "{\\"type\\": \\"string\\"}", "schemaType": "AVRO"}.',
            )
        return Proposal(
            self.subject,
            Schema(schema_type.upper(), text, _references(document.get("references", []))),
            normalize=self.flag("normalize"),
            id=_chosen(document, "id"),
            number=_chosen(document, "version"),
        )


class RawText(NamedTuple):
    """A response that is not encoded as JSON."""

    text: str


Handler = Callable[[Call], Awaitable[object]]
# By method and path, such as "GET /subjects/{subject}/versions".
Routes = Mapping[str, Handler]


def checked_subject(name: str) -> str:
    check_context(name)
    name = name.removeprefix(DEFAULT_CONTEXT)
    if not _is_name(name):
        raise RegistryError(
            Code.INVALID_SUBJECT,
            f"The subject {name!r:.100} is not valid: it must have 1 to {NAME_LENGTH_MAX} "
            "characters in UTF-8, and no control characters.",
        )
    return name


def _is_name(name: object) -> bool:
    if not isinstance(name, str):
        return False
    return 0 < len(name) <= NAME_LENGTH_MAX and not _UNPRINTABLE.search(name)


def _chosen(document: Mapping[str, Any], name: str) -> int | None:
    """Clients send 0 or -1 for a number that they leave to the registry."""
    number = document.get(name, 0)
    if type(number) is not int:
        raise RegistryError(Code.BAD_REQUEST, f"{name} must be a number, not {number!r:.50}.")
    return number if number > 0 else None


def _references(listed: object) -> tuple[Reference, ...]:
    """A reference's version may be ``LATEST``."""
    if not isinstance(listed, list):
        raise RegistryError(Code.INVALID_SCHEMA, "Invalid schema: references must be a list.")
    found: dict[str, Reference] = {}
    for each in listed:
        match each:
            case {"name": name, "subject": str(subject), "version": int(number)} if _is_name(name):
                reference = Reference(name, checked_subject(subject), int(number))
            case _:
                raise RegistryError(
                    Code.INVALID_SCHEMA,
                    "Invalid schema: each reference must have a name, a subject and a version "
                    "number.",
                )
        if found.setdefault(name, reference) != reference:
            raise RegistryError(
                Code.INVALID_SCHEMA, f"Invalid schema: two references have the name {name!r}."
            )
    return tuple(found.values())
