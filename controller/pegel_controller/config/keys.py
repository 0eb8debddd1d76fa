"""How a config is declared, and how its values are validated."""

from __future__ import annotations

import re
from collections.abc import Callable, Iterable
from dataclasses import dataclass
from enum import Enum
from functools import lru_cache
from typing import Literal

from pegel.text.secret_settings import HIDDEN, holds_secret
from pegel_controller.config.kinds import ConfigType, Value, read, write


class Effect(Enum):
    """What an accepted config does."""

    WORKS = "works"
    # It tunes something that does not exist here; accepted, and logged once.
    IDLE = "idle"
    # It selects something that has only one option here; any other value is rejected.
    FIXED = "fixed"


class InvalidConfigError(ValueError):
    """Clients get the message with INVALID_CONFIG."""


@dataclass(frozen=True, slots=True, eq=False)
class ConfigKey:
    """`minimum` and `maximum` are inclusive; `choices` is for strings and list items.

    `default` None: unset. `coarser`: names that set the same thing in larger units, with their
    factors; they apply only if `name` is not set in the same place. Unless the effect is WORKS,
    `why` gives the reason; for FIXED, `choices` are the accepted values.
    """

    name: str
    type: ConfigType
    default: str | None
    doc: str
    scope: Literal["topic", "broker", "group"] = "broker"
    broker_synonym: str = ""
    dynamic: bool = False
    minimum: float | None = None
    maximum: float | None = None
    choices: tuple[str, ...] = ()
    also: tuple[int, ...] = ()  # valid values outside the range
    coarser: tuple[tuple[str, int], ...] = ()
    check: Callable[[Value], str] | None = None  # the problem with a typed value, or ""
    listed: bool = True  # whether DescribeConfigs lists it even if unset
    effect: Effect = Effect.WORKS
    why: str = ""
    aliases: tuple[tuple[str, str], ...] = ()  # other names of choices, which Kafka accepts


def table(keys: Iterable[ConfigKey]) -> dict[str, ConfigKey]:
    """Configs by name; asserts that each is declared only once."""
    found: dict[str, ConfigKey] = {}
    for key in keys:
        assert key.name not in found, f"{key.name} is declared twice"
        found[key.name] = key
    return found


def _invalid(key: ConfigKey, text: str, why: str) -> InvalidConfigError:
    if holds_secret(key.name):
        text = HIDDEN
    return InvalidConfigError(f"{key.name} cannot be {text or 'empty'}: {why}")


def parse(key: ConfigKey, text: str) -> Value:
    """The typed value. Raises `InvalidConfigError`."""
    try:
        value = read(key.type, text)
    except ValueError as error:
        raise _invalid(key, text, str(error)) from None
    value = _without_aliases(key, value)
    if key.effect is Effect.FIXED:
        if write(value) not in (*key.choices, write_default(key)):
            raise _invalid(key, text, key.why)
        return value
    if isinstance(value, list):
        return _check_items(key, value)
    if key.choices and value not in key.choices:
        raise _invalid(key, text, f"choose one of {', '.join(filter(None, key.choices))}")
    if isinstance(value, int | float) and value not in key.also:
        if key.minimum is not None and value < key.minimum:
            raise _invalid(key, text, f"it must be at least {key.minimum}")
        if key.maximum is not None and value > key.maximum:
            raise _invalid(key, text, f"it must be at most {key.maximum}")
    if key.check is not None and (wrong := key.check(value)):
        raise _invalid(key, text, wrong)
    return value


def _without_aliases(key: ConfigKey, value: Value) -> Value:
    names = dict(key.aliases)
    if isinstance(value, list):
        return [names.get(item, item) for item in value]
    return names.get(value, value) if isinstance(value, str) else value


def _check_items(key: ConfigKey, items: list[str]) -> list[str]:
    """An empty list is valid, an empty item is not; duplicates are removed."""
    if key.choices:
        if "" in items:
            raise InvalidConfigError(f"the list in {key.name} has an empty item")
        for item in items:
            if item not in key.choices:
                raise _invalid(key, item, f"choose one of {', '.join(filter(None, key.choices))}")
        items = list(dict.fromkeys(items))
    if key.check is not None and (wrong := key.check(items)):
        raise _invalid(key, ",".join(items), wrong)
    return items


def write_default(key: ConfigKey) -> str:
    return key.default or ""


def default_value(key: ConfigKey) -> Value:
    """The value that applies if it is not set anywhere; empty if there is no default."""
    if key.default is not None:
        return parse(key, key.default)
    return [] if key.type is ConfigType.LIST else ""


def recover(key: ConfigKey, text: str) -> Value | None:
    """Parse a stored value, which may predate today's rules; None if it has no meaning.

    Releases up to 0.1 parsed numbers as Python does (`1_000`) and accepted any list of replicas.
    What they stored must keep its meaning: if a retention fell back to its default, data would be
    deleted.

    Results are cached, so callers must not modify a returned list.
    """
    return (_recover_short if len(text) <= 100 else _recover_long)(key, text)


def _recover(key: ConfigKey, text: str) -> Value | None:
    try:
        return parse(key, text)
    except InvalidConfigError:
        pass
    try:
        if key.type in (ConfigType.INT, ConfigType.LONG, ConfigType.SHORT):
            return int(text)
        if key.type is ConfigType.DOUBLE:
            return float(text)
        return read(key.type, text) if key.type is ConfigType.LIST and not key.choices else None
    except ValueError:
        return None


_recover_short = lru_cache(maxsize=4096)(_recover)
# Tools set new lists of throttled replicas for each move, and one list can take 300 KB.
_recover_long = lru_cache(maxsize=8)(_recover)


_REPLICAS = re.compile(r"[0-9]+:[0-9]+")


def broker_ids(value: Value) -> str:
    """Return "" if each item of the list can be a broker's id; otherwise, what to write."""
    assert isinstance(value, list)
    is_valid = all(re.fullmatch("[0-9]{1,10}", item) for item in value)
    return "" if is_valid else "write the ids of brokers, such as 3 or 4,5"


def throttled_replicas(value: Value) -> str:
    """A check: all replicas, or partition:broker each."""
    assert isinstance(value, list)
    if value == ["*"] or all(map(_REPLICAS.fullmatch, value)):
        return ""
    return "write * for all replicas, or partition:broker,partition:broker"
