"""The conversations in ``conversations/*.yaml``, each in its relevant versions.

A file is an area. Its sections are named after an API or a subject. Conversations about an API run
in its oldest version, its newest one, and those in which its meaning changed (``versions.yaml``),
with everything else in the newest version; the others run once with everything in the oldest and
once with everything in the newest version. "Oldest" is the oldest version that Kafka 4 has.

The areas ``old_*`` are about the versions that only Kafka 3.9 still has. Their conversations run in
each of those, with everything else in the oldest version.
"""

from __future__ import annotations

from collections.abc import Iterable, Iterator, Mapping, Sequence
from dataclasses import dataclass, field, replace
from fnmatch import fnmatchcase
from functools import cache
from pathlib import Path
from typing import Any

import yaml

from pegel.protocol.api_keys import APIS, FIRST_OWN_KEY, ApiKey

FOLDER = Path(__file__).parent
# Actions on a connection, and on its broker; ``crash`` kills and restarts all brokers; after a
# ``failover`` other brokers lead, if there are any; ``wait`` takes milliseconds.
DEEDS = {"close", "kill", "restart", "crash", "failover", "wait"}
_WITH_AUTHORIZER = {"rights", "old_rights", "sequences"}
_OLD = "old_"
OLD_KAFKA = "3.9.1"
OLDEST, NEWEST = "oldest", "newest"
API_KEYS: Mapping[str, ApiKey] = {
    info.name: info.key for info in APIS.values() if info.key < FIRST_OWN_KEY
}
_MODIFIERS = {"as", "at", "later", "until", "keep", "without", "given"}
_Loader = getattr(yaml, "CSafeLoader", yaml.SafeLoader)


@cache
def load(path: Path) -> Any:
    """The data in a file; it must not be modified."""
    return yaml.load(path.read_text(), Loader=_Loader)


@dataclass(frozen=True)
class Step:
    """One request; or, with ``api`` "answer", the response to a ``later`` request; or an action.

    ``who`` is the connection, ``at`` the broker (1 is the first), ``until`` what a response must
    contain to be accepted, ``keep`` the parts of it that get a name for later steps, ``without``
    fields that other conversations check. ``given`` steps are preparation: unless they fail, their
    result is "fine".
    """

    api: str
    data: Any
    version: int | None = None
    who: str = "client"
    at: int = 1
    later: bool = False
    until: Mapping[str, Any] = field(default_factory=dict)
    keep: Mapping[str, str] = field(default_factory=dict)
    without: Sequence[str] = ()
    given: bool = False

    @property
    def label(self) -> str:
        return self.api if self.version is None else f"{self.api} v{self.version}"


@dataclass(frozen=True)
class Conversation:
    """Changes of an ``alone`` conversation affect everybody; a ``slow`` one is not in ``make
    test``."""

    area: str
    section: str
    title: str
    steps: tuple[Step, ...]
    versions: tuple[int | str, ...]
    alone: bool = False
    slow: bool = False
    brokers: int = 1

    @property
    def has_authorizer(self) -> bool:
        """Whether the cluster has an authorizer; without one, requests about ACLs are rejected."""
        return self.area in _WITH_AUTHORIZER

    @property
    def is_old(self) -> bool:
        """Whether the expected answers come from the older Kafka release, ``OLD_KAFKA``."""
        return self.area.startswith(_OLD)

    @property
    def kills(self) -> bool:
        """Whether it kills a broker."""
        return any(step.api in {"kill", "crash"} for step in self.steps)

    @property
    def name(self) -> str:
        return f"{self.area}/{self.section}/{self.title}"

    def version_of(self, api: str, version: int | str) -> int:
        """The version of a request that names none, in a conversation that runs in ``version``."""
        info = APIS[API_KEYS[api]]
        if version == OLDEST or (self.is_old and api != self.section):
            return info.current_from
        return int(version) if api == self.section and version != NEWEST else info.max_version


def conversations(only: str = "*") -> list[Conversation]:
    """All conversations, or those whose name matches or contains ``only``.

    An API without a section in any file gets at least an empty request.
    """
    changes = load(FOLDER / "versions.yaml")
    phrases = load(FOLDER / "phrases.yaml")
    found = [
        conversation
        for path in sorted((FOLDER / "conversations").glob("*.yaml"))
        for conversation in _of_area(path.stem, load(path), changes, phrases)
    ]
    silent = {"nothing in it": [{"<api>": "nothing"}]}
    known = {conversation.section for conversation in found if not conversation.is_old}
    for api in API_KEYS:
        if api not in known:
            section = {api: _filled(silent, {"api": api})}
            found += _of_area("others", section, changes, phrases)
    return [c for c in found if fnmatchcase(c.name, only) or only in c.name]


def soonest(wanted: Iterable[Conversation]) -> list[Conversation]:
    """Quick conversations, in their first and last versions only."""
    return [
        replace(c, versions=tuple(dict.fromkeys((c.versions[0], c.versions[-1]))))
        for c in wanted
        if not c.slow and c.brokers == 1
    ]


def _of_area(
    area: str, sections: Mapping[str, Any], changes: Mapping[str, Any], phrases: Mapping[str, Any]
) -> Iterator[Conversation]:
    for section, contents in sections.items():
        versions: tuple[int | str, ...] = (OLDEST, NEWEST)
        info = APIS[API_KEYS[section]] if section in API_KEYS else None
        if area.startswith(_OLD):
            versions = tuple(range(info.min_version, info.current_from)) if info else (OLDEST,)
        elif info is not None:
            between = changes.get(section, {})
            assert all(info.current_from <= v <= info.max_version for v in between), section
            versions = tuple(sorted({info.current_from, *between, info.max_version}))
        for title, said in _each_told(contents):
            more = said if isinstance(said, Mapping) else {"steps": said}
            options = {key: value for key, value in more.items() if key != "steps"}
            if "versions" in options:
                options["versions"] = tuple(options["versions"])
            steps = tuple(step for each in more["steps"] for step in _steps(each, phrases))
            yield Conversation(area, section, title, steps, **{"versions": versions, **options})


def _each_told(contents: Mapping[str, Any]) -> Iterator[tuple[str, Any]]:
    """Expands a phrase ``for each`` line of the table ``to``."""
    for title, said in contents.items():
        if title != "for each":
            yield title, said
            continue
        options = {key: value for key, value in said.items() if key not in {"phrase", "to"}}
        for it, to in said["to"].items():
            yield it, {**options, "steps": [{said["phrase"]: {"it": it, "to": to}}]}


def _steps(said: Mapping[str, Any], phrases: Mapping[str, Any]) -> Iterator[Step]:
    (name,) = (key for key in said if key not in _MODIFIERS)
    if name in phrases:
        more = {key: said[key] for key in said if key in _MODIFIERS}
        for each in phrases[name]["steps"]:
            filled = _filled(each, _arguments(phrases[name], said[name]))
            yield from _steps({**filled, **more}, phrases)
        return
    api, _, version = name.partition(" v")
    assert api in API_KEYS or api in {"answer", "frame", *DEEDS}, f"{name} is no API, no phrase"
    modifiers = {("who" if key == "as" else key): said[key] for key in said if key in _MODIFIERS}
    yield Step(api, said[name], int(version) if version else None, **modifiers)


def _arguments(phrase: Mapping[str, Any], said: Any) -> Mapping[str, Any]:
    defaults = phrase.get("unless said", {})
    return {**defaults, **said} if isinstance(said, Mapping) else {**defaults, "it": said}


def _filled(data: Any, arguments: Mapping[str, Any]) -> Any:
    """A phrase with ``<it>`` and its other placeholders replaced."""
    if isinstance(data, str) and data[:1] == "<" and data[-1:] == ">":
        return arguments[data[1:-1]]
    if isinstance(data, Mapping):
        return {_filled(key, arguments): _filled(value, arguments) for key, value in data.items()}
    return [_filled(each, arguments) for each in data] if isinstance(data, list) else data
