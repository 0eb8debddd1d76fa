"""ACLs as stored in the metadata.

Each rule is a config of a dedicated resource, so that every release can replay and keep it. That
resource has an empty name: older releases take unknown names for broker ids.
"""

from __future__ import annotations

import re
from collections.abc import Mapping
from enum import IntEnum
from functools import cache, lru_cache
from urllib.parse import quote, unquote

from pegel.security.acl.rules import (
    Operation,
    Pattern,
    Permission,
    Resource,
    Rule,
)
from pegel_controller.metadata.image import MetadataImage
from pegel_controller.metadata.records import ConfigRecord

RESOURCE_RIGHTS = 100
PLACE = (RESOURCE_RIGHTS, "")
_NOTHING: Mapping[str, str] = {}
# Characters that need no quoting in a name, besides letters and digits.
_PLAIN = ":*/=,@+#"
_is_plain = re.compile(rf"[-.\w{_PLAIN}]*", re.ASCII).fullmatch


def record_of(key: str, *, removed: bool = False) -> ConfigRecord:
    return ConfigRecord(*PLACE, key, None if removed else "set")


def key_of(rule: Rule) -> str:
    """Readable, since events show it: ``allow User:alice read topic literal orders *``."""
    form = _key_form(rule.permission, rule.operation, rule.resource, rule.pattern)
    words = rule.principal, rule.name, rule.host
    if _is_plain("".join(words)):  # quoting is slow
        return form.format(*words)
    return form.format(*[quote(word, _PLAIN) for word in words])


@cache
def _key_form(permission: int, operation: int, resource: int, pattern: int) -> str:
    """The words for these numbers, with places for the principal, the name and the host."""
    what = f"{Operation(operation).name} {Resource(resource).name} {Pattern(pattern).name}"
    return f"{Permission(permission).name} {{}} {what} {{}} {{}}".lower()


@lru_cache(maxsize=100_000)
def rule_of(key: str) -> Rule:
    """Inverse of ``key_of``."""
    permission, principal, operation, resource, pattern, name, host = key.split(" ")
    if "%" in key:
        name, principal, host = unquote(name), unquote(principal), unquote(host)
    return Rule(
        _named(Resource, resource),
        _named(Pattern, pattern),
        name,
        principal,
        host,
        _named(Operation, operation),
        _named(Permission, permission),
    )


@cache
def _named(kind: type[IntEnum], word: str) -> int:
    return kind[word.upper()]


def forget_removed_rules(existing: int) -> None:
    """Empty the cache of ``rule_of`` if most of its rules no longer exist."""
    if rule_of.cache_info().currsize > 2 * existing + 1_000:
        rule_of.cache_clear()


def kept(image: MetadataImage) -> Mapping[str, str]:
    """All rules by key; the same object until one of them changes."""
    return image.configs.get(PLACE, _NOTHING)
