"""The fields of Confluent's configuration, and what this registry does with each of them."""

from __future__ import annotations

from collections.abc import Mapping
from typing import Any

POLICIES = ("STRICT", "LENIENT")
# ``validateRules`` has nothing to act on, since no rules are accepted.
FLAGS = ("normalize", "validateNewSchemas", "validateRules")
# These would put rules into every new version.
RULE_SETS = ("defaultRuleSet", "overrideRuleSet")
# What a setting does in Confluent's registry, and not in this one.
UNSUPPORTED = {
    "alias": "make the subject an alias of another one",
    "aliasForDeks": "share encryption keys with another subject",
    "compatibilityGroup": "compare only versions with equal metadata",
    "defaultMetadata": "add metadata to new versions",
    "overrideMetadata": "add metadata to new versions",
    "defaultRuleSet": "add rules to new versions",
    "overrideRuleSet": "add rules to new versions",
    "validateFields": "check for reserved field names",
}


def has_content(value: object) -> bool:
    """Clients send false, empty lists and objects of nulls for features that they do not use."""
    return any(value.values()) if isinstance(value, dict) else bool(value)


def effective(config: Mapping[str, Any]) -> dict[str, Any]:
    """The settings that apply here. Another registry may have stored more."""
    return {
        name: value
        for name, value in config.items()
        if name in {"compatibilityLevel", *FLAGS}
        or (name == "compatibilityPolicy" and value in POLICIES)
    }
