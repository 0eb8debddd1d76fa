"""Refuses the query parameters and fields of Confluent's API whose effect this registry lacks.

Names that Confluent's registry does not know either are ignored, as they are there: clients send
some.
"""

from __future__ import annotations

from collections.abc import Mapping
from typing import Any

from pegel_addons.registry.server.core.config import has_content
from pegel_addons.registry.server.core.errors import Code, RegistryError
from pegel_addons.registry.server.core.records import CONTEXT_PREFIX

DEFAULT_CONTEXT = ":.:"
# What clients put into a URL for a value that they do not have.
ABSENT = ("", "none", "null", "undefined")
_PARAMETERS = {"findTags": "tags", "ruleType": "rules"}
# Dropping these silently could leave fields unencrypted that rules are meant to encrypt.
_FIELDS = {
    "ruleSet": Code.INVALID_RULE_SET,
    "metadata": Code.INVALID_SCHEMA,
    "schemaTagsToAdd": Code.INVALID_SCHEMA,
    "schemaTagsToRemove": Code.INVALID_SCHEMA,
    "propagateSchemaTags": Code.INVALID_SCHEMA,
}


def check_query(query: Mapping[str, str]) -> None:
    """Raises RegistryError."""
    for name, feature in _PARAMETERS.items():
        if query.get(name, "").lower() not in ABSENT:
            raise RegistryError(
                Code.NOT_PERMITTED, f"This registry does not support {feature}: leave out {name}."
            )
    if query.get("format", "").lower() == "logical":
        raise RegistryError(
            Code.NOT_PERMITTED, "This registry does not support format=logical: leave it out."
        )
    # Each context counts its own ids, so the default context would answer with another schema.
    check_context(query.get("subject", ""))


def check_context(subject: str) -> None:
    """Raises RegistryError."""
    if subject.removeprefix(DEFAULT_CONTEXT).startswith(CONTEXT_PREFIX):
        raise RegistryError(Code.INVALID_SUBJECT, "This registry has only the default context.")


def check_schema_fields(document: Mapping[str, Any]) -> None:
    """Raises RegistryError."""
    for name, code in _FIELDS.items():
        if has_content(document.get(name)):
            raise RegistryError(code, f"This registry does not support {name}: leave it out.")
