"""Parses JSON Schemas of the drafts 4, 6, 7, 2019-09 and 2020-12."""

from __future__ import annotations

import json
from collections.abc import Iterator, Mapping
from typing import Self

from pegel_addons.registry.server.formats.json_graph import graph
from pegel_addons.registry.server.formats.json_rules import problems
from pegel_addons.registry.server.formats.json_text import dump, excerpt, load
from pegel_addons.registry.server.formats.limits import Budget, InvalidSchemaError
from pegel_addons.registry.server.formats.parsed import ParsedSchema, Roles, all_references


class JsonSchema(ParsedSchema):
    """``text`` has no white space."""

    schema_type = "JSON"

    def __init__(self, text: str, references: Mapping[str, ParsedSchema]) -> None:
        """Raises InvalidSchemaError."""
        document = load(text)
        if not isinstance(document, dict | bool):
            raise InvalidSchemaError(f"a JSON Schema must be an object, not {excerpt(document)}")
        others = [(name, load(other.text)) for name, other in all_references(references)]
        self._root = graph(document, others)
        super().__init__(dump(document), references)

    @property
    def normalized_text(self) -> str:
        return dump(load(self.text), sort_keys=True)

    def identity(self, *, normalize: bool) -> str:
        """The order of keys counts without ``normalize``: tools turn it into that of columns."""
        return self.normalized_text if normalize else self.text

    def sketch(self, text: str) -> object:
        try:
            return json.loads(text)
        except (ValueError, RecursionError):
            return None

    def problems_reading(self, writer: Self, roles: Roles, budget: Budget) -> Iterator[str]:
        return problems(self._root, writer._root, roles, budget)

    def lenient_problems(self, writer: Self, roles: Roles, budget: Budget) -> Iterator[str]:
        return problems(self._root, writer._root, roles, budget, lenient=True)
