"""Reads the sites and routes of a TOML file, and checks that they can work together. Pure."""

from __future__ import annotations

import difflib
import re
import tomllib
from collections.abc import Collection, Mapping, Sequence
from typing import Any, NamedTuple

from pegel.config import parse_bootstrap
from pegel.consumer.topics import parse_topics
from pegel.text.parsing.sizes import parse_rate
from pegel.text.untrusted_text import decode_text
from pegel_addons.mirror.routing.routes import SITE_NAME, Route

# Named like the options of all other commands.
FILE_KEYS = (
    "command_config",
    "password_file",
    "token_file",
    "tls_ca",
    "tls_certificate",
    "tls_key",
)
_TEXT_KEYS = ("bootstrap", "user", "mechanism", "token_endpoint", "token_scope", *FILE_KEYS)
_ROUTE_KEYS = ("from", "to", "topics", "groups", "same_names", "both_ways", "limit")
_TOPIC_PATTERN = re.compile(r"[A-Za-z0-9._*?\[\]!-]+")
_EXAMPLE = 'a line such as bootstrap = "edge-1:9092"'


class Site(NamedTuple):
    """How to reach a cluster; ``login`` has the other keys of its section."""

    bootstrap: str
    login: Mapping[str, str]
    tls: bool = False


class Plan(NamedTuple):
    """Sites by name, and the routes between them."""

    sites: Mapping[str, Site]
    routes: Sequence[Route]


def read_plan(data: bytes) -> Plan:
    """Raises ValueError, with a message for the file's author."""
    text = decode_text(data, "it")
    try:
        document = tomllib.loads("\n".join(re.split(r"\r\n?|\n", text)))
    except tomllib.TOMLDecodeError as error:
        hint = "; replace its curly quotes by straight ones" if re.search("[“”‘’]", text) else ""
        hint += "; replace its no-break spaces by plain ones" if "\xa0" in text else ""
        raise ValueError(f"it is not valid TOML: {error}{hint}") from None
    return plan_of(document)


def plan_of(document: Mapping[str, Any]) -> Plan:
    """From a parsed file, or from the same keys of a command line. Raises ValueError."""
    document = _known(document, ("sites", "routes"), "the file")
    sites, routes = document.get("sites"), document.get("routes")
    if not isinstance(sites, dict) or not sites:
        raise ValueError(f"each cluster needs a section [sites.NAME] with {_EXAMPLE}")
    if not isinstance(routes, list) or not routes:
        raise ValueError('each route needs a section [[routes]] with from = "…" and to = "…"')
    plan = Plan(
        {name: _site(name, section) for name, section in sites.items()},
        [route for section in routes for route in _routes(section, sites)],
    )
    pairs = [(route.source, route.destination) for route in plan.routes]
    for route in plan.routes:
        if pairs.count((route.source, route.destination)) > 1:
            raise ValueError(f"there are two routes {route}: give one of them all the topics")
        if route.same_names and (route.destination, route.source) in pairs:
            raise ValueError(
                f"{route} keeps the names of topics, so records would be copied in a loop if it "
                "ran both ways"
            )
    return plan


def _known(section: object, keys: Collection[str], where: str) -> dict[str, Any]:
    """The section with its keys in lower case and with underscores, as ``keys`` are."""
    if not isinstance(section, Mapping):
        raise ValueError(f"{where} must be a section with keys, not {section!r}")
    found = {}
    for typed, value in section.items():
        key = typed.lower().replace("-", "_")
        if key in found:
            raise ValueError(f"{where} has {key} twice")
        if key not in keys:
            near = difflib.get_close_matches(key, keys, n=1)
            advice = f"did you mean {near[0]}?" if near else f"it can have {', '.join(keys)}"
            raise ValueError(f"{where} has the unknown key {typed!r}; {advice}")
        found[key] = value
    return found


def _site(name: str, section: object) -> Site:
    if not SITE_NAME.fullmatch(name):
        raise ValueError(
            f"the name of a site must have up to 40 letters, digits, - and _, not {name!r}"
        )
    where = f"site {name}"
    keys = _known(section, (*_TEXT_KEYS, "tls"), where)
    tls = _flag(keys, "tls", where)
    keys.pop("tls", None)
    if isinstance(keys.get("bootstrap"), list):
        keys["bootstrap"] = ",".join(map(str, keys["bootstrap"]))
    for key, value in keys.items():
        if not isinstance(value, str):
            raise ValueError(f"{where}: {key} must be a text in quotes, not {value!r}")
    if "bootstrap" not in keys:
        raise ValueError(f"{where} needs {_EXAMPLE}")
    try:
        parse_bootstrap(keys["bootstrap"])
    except ValueError as error:
        raise ValueError(f"{where}: {error}") from None
    return Site(keys.pop("bootstrap"), keys, tls or any(key.startswith("tls_") for key in keys))


def _routes(section: object, sites: Collection[str]) -> list[Route]:
    keys = _known(section, _ROUTE_KEYS, "a route")
    for end in ("from", "to"):
        if not isinstance(keys.get(end), str) or keys[end] not in sites:
            found = f", not {keys[end]!r}" if end in keys else ""
            raise ValueError(
                f"a route needs `{end}` with one of the sites {', '.join(sites)}{found}"
            )
    where = f"route {keys['from']} -> {keys['to']}"
    if keys["from"] == keys["to"]:
        raise ValueError(f"{where} needs two sites with different names")
    topics = _patterns(keys, "topics", where) if "topics" in keys else ("*",)
    if not topics:
        raise ValueError(f"{where} has no topics; leave the key out to copy all")
    for pattern in topics:
        if not pattern.startswith("^") and not _TOPIC_PATTERN.fullmatch(pattern):
            raise ValueError(f"{where}: {pattern!r} is neither a topic nor a pattern like logs-*")
    try:
        rate = parse_rate(str(keys["limit"])) if "limit" in keys else None
    except ValueError as error:
        raise ValueError(f"{where}: limit: {error}") from None
    route = Route(
        keys["from"],
        keys["to"],
        topics,
        _patterns(keys, "groups", where),
        _flag(keys, "same_names", where),
        rate,
    )
    return [route, route.reversed()] if _flag(keys, "both_ways", where) else [route]


def _patterns(keys: Mapping[str, Any], key: str, where: str) -> tuple[str, ...]:
    value = keys.get(key, [])
    texts = [value] if isinstance(value, str) else value
    if not isinstance(texts, list | tuple) or not all(isinstance(text, str) for text in texts):
        raise ValueError(
            f'{where}: {key} must be a list such as ["orders", "logs-*"], not {value!r}'
        )
    parts = (part for text in texts for part in ([text] if text[:1] == "^" else text.split(",")))
    patterns = tuple(part.strip() for part in parts if part.strip())
    try:
        parse_topics(pattern for pattern in patterns if pattern.startswith("^"))
    except ValueError as error:
        raise ValueError(f"{where}: {error}") from None
    return patterns


def _flag(keys: Mapping[str, Any], key: str, where: str) -> bool:
    value = keys.get(key, False)
    if not isinstance(value, bool):
        raise ValueError(f"{where}: {key} must be true or false without quotes, not {value!r}")
    return value
