"""A function that checks values with a JSON Schema, and writes them."""

from __future__ import annotations

import json
from collections.abc import Callable
from typing import Any
from urllib.parse import urljoin

from jsonschema import Draft7Validator
from jsonschema.validators import validator_for
from referencing import Registry, Resource
from referencing.jsonschema import DRAFT7

from pegel.formats import to_json
from pegel.schemas.registry import Source


def json_writer(source: Source, before: bytes) -> Callable[[Any], bytes]:
    """A function that encodes values, and puts ``before`` in front of them.

    It raises jsonschema.ValidationError for a value that does not match. Schemas are never fetched
    from the addresses that they mention.
    """
    schema = json.loads(source.text)
    base = Resource.from_contents(schema, default_specification=DRAFT7).id() or ""
    others: Registry[Any] = Registry().with_resources(
        (uri, Resource.from_contents(json.loads(text), default_specification=DRAFT7))
        for name, text in source.references
        for uri in (name, urljoin(base, name))  # "$ref" is relative to "$id"
    )
    validator = validator_for(schema, default=Draft7Validator)(schema, registry=others)

    def encode(value: Any) -> bytes:
        validator.validate(value)
        return before + to_json(value)

    return encode
