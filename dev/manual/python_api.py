"""Generates docs/reference/python-api.md from the docstrings; run by ``make docs``.

It shows what ``public_names`` finds to be public.
A synchronous class and its twin for asyncio share one entry, and a member that several classes
inherit is described only once.
"""

from __future__ import annotations

import enum
import inspect
import pkgutil
import re
from collections.abc import Iterable, Iterator
from dataclasses import dataclass, fields, is_dataclass
from typing import Any

from dev.manual.prose import inline, paragraphs
from dev.manual.public_names import describe
from dev.manual.signatures import USUAL_TYPES, common_keywords, parameters, signature
from pegel import ConsumerOptions, PegelError, ProducerOptions, batches

_HEAD = """\
# Python API

`make docs` generates this page from the docstrings.
[The Python client](../guides/python-client.md) is the guide.

- Classes whose names here do not begin with `pegel.` are not imported: other calls return them.
- The page shows the synchronous classes, which work from any thread. With asyncio, write
  `async with` and `async for`, and `await` the methods that each class names.
- The arguments of a class that only holds values are also its attributes.
- Members that are "for Pegel's own use" keep working, but programs do not need them.
- A subclass has the members of its base class too, so every error has `code` and `retriable`.
- A method without a signature has no arguments of its own, and one without `->` returns `None`.
  An argument whose default is `None` accepts `None`.
- An argument without a type has that of its default. With no default or `None`, it is:"""
# Each with a pattern for the modules that define its entries. The last that matches applies.
_SECTIONS = {
    "Clients, producers and consumers": r"",
    "Options and credentials": r"pegel\.(config|security)",
    "Records": r"pegel\.(types|formats|protocol)",
    "Administration": r".*\badmin\b|pegel\.security\.acl",
    "Queues": r"pegel\.(queues|sync\.queue)",
    "Locks and shared values": r"pegel\.(sync\.)?locks",
    "Schemas, tracing and metrics": r"pegel\.(schemas|tracing|metrics)",
    "Whole batches": r"pegel\.batches",
    "Errors": r".*\berrors\b",
    "Testing": r"pegel\.testing|pegel_addons\.fixture",
}
_SYNCHRONOUS = re.compile(r"\bsync\b")
# Only Pegel constructs the classes of this module, so their attributes stand for the constructor.
_RESULTS = "pegel.admin.types"
_CLASS = re.compile(r"\b(?!None\b)[A-Z]\w+")
# These methods pass most of their arguments on to a class that explains them.
_OPTIONS = {"Client.producer": ProducerOptions, "Client.consumer": ConsumerOptions}
_BULLET = re.compile(r"\s- ")
# The docstring of each synchronous class has these words, which the page's rules replace.
_FACADE_WORDS = re.compile(
    r",? without asyncio, from any thread|\s*Names, types and behaviour are those of ``[\w.]+``\."
)
# A guide has the same example as the docstring of each of these classes.
_GUIDES = {
    "pegel.Client": "python-client",
    "pegel.Queue": "queues",
    "Election": "locks",
    "Lock": "locks",
    "pegel.OpenTelemetry": "tracing",
    "pegel.SchemaRegistry": "schema-registry",
    "pegel.testing.LocalCluster": "local-clusters",
}
# Members that one part of Pegel offers to another. The page declares them, but omits their text.
_PLUMBING = {
    "ConsumerOptions": ("needs_classic", "server_assignor", "isolation_level"),
    "ProducerOptions": ("required_acks", "is_idempotent", "codec"),
    "Delivery": ("on_cancelled",),
    "ManyDelivery": ("add", "extend", "tell", "find"),
    "OAuthBearer": ("token",),
    "OpenTelemetry": ("configure",),
    "Deliveries": ("is_in_doubt", "may_still_come"),
    "Kafka": (
        *("missed", "is_broken", "arm", "taken_errors", "story", "close", "begun", "has_read"),
        *("at", "begin_rebalance", "expel", "begin_late_jobs"),
    ),
}
# A shorter list of errors is repeated, because that is quicker to read than a link is to follow.
_WORDS_FOR_A_REFERENCE = 12
_BLOCKS = {
    "__enter__": "`with`",
    "__iter__": "`for`",
    "__aenter__": "`async with`",
    "__aiter__": "`async for`",
    "__await__": "`await`",
}


@dataclass(frozen=True)
class _Entry:
    """A public class or function; ``members`` are the names of its members."""

    name: str
    module: str
    value: Any
    members: tuple[str, ...]


def document() -> str:
    entries = _entries()
    twins = {one.module + one.name: twin for one in entries if (twin := _twin(one, entries))}
    shown = [one for one in entries if one not in twins.values()]
    page = _Page(shown)
    usual = (f"  - `{kind}` for {_names(names)}" for kind, names in USUAL_TYPES.items())
    blocks = ["\n".join([_HEAD, *usual])]
    for section in _SECTIONS:
        blocks.append(f"## {section}")
        own = [one for one in shown if _section(one) == section]
        errors = [one for one in own if _is_kind_of_pegel_error(one.value)]
        for entry in own:
            if entry not in errors:
                blocks += page.describe(entry, twins.get(entry.module + entry.name))
        if errors:
            blocks += ["These are its subclasses, and theirs:"]
            blocks += ["\n".join(map(_error, errors))]
    return "\n\n".join(filter(None, blocks)) + "\n"


def _entries() -> list[_Entry]:
    """Synchronous classes first, as programs begin with them; then what can be imported."""
    of_batches = {
        f"{getattr(batches, name).__module__}:{name}": f"pegel.batches.{name}"
        for name in batches.__all__
    }
    public = describe(also=of_batches)
    names = of_batches | {place: name for name, place in reversed(public["names"].items())}
    members: dict[str, list[str]] = {}
    for key in public["members"]:
        module, _, path = key.partition(":")
        owner, _, member = path.partition(".")
        members.setdefault(f"{module}:{owner}", []).extend([member] if member else [])
    entries = [
        _Entry(
            name=names.get(place, place.partition(":")[2]),
            module=place.partition(":")[0],
            value=pkgutil.resolve_name(place),
            members=tuple(own),
        )
        for place, own in members.items()
    ]
    by_value = {one.value: one for one in entries}

    def order(entry: _Entry) -> tuple[bool, bool, list[str]]:
        """A class follows its base classes."""
        classes = reversed(getattr(entry.value, "__mro__", [entry.value]))
        lineage = [by_value[one].name for one in classes if one in by_value]
        return not _SYNCHRONOUS.search(entry.module), "." not in entry.name, lineage

    return sorted(entries, key=order)


def _section(entry: _Entry) -> str:
    return [name for name, modules in _SECTIONS.items() if re.match(modules, entry.module)][-1]


def _twin(entry: _Entry, entries: list[_Entry]) -> _Entry | None:
    """The class for asyncio that a synchronous class was generated from."""
    if not _SYNCHRONOUS.search(entry.module):
        return None
    names = entry.value.__name__, f"Async{entry.value.__name__}"
    return next((one for one in entries if one is not entry and one.value.__name__ in names), None)


class _Page:
    """Describes entries in the page's order, and refers back to what it has described."""

    def __init__(self, entries: list[_Entry]) -> None:
        self._entries = {one.value: one for one in entries}
        self._member_owners: dict[object, _Entry] = {}
        self._long_signatures: dict[tuple[str, ...], str] = {}
        self._long_errors: dict[str, str] = {}

    def describe(self, entry: _Entry, twin: _Entry | None) -> Iterator[str]:
        value = entry.value
        yield f"### {inline(entry.name)}"
        if not inspect.isclass(value):
            yield signature(value.__name__, value)
            yield from paragraphs(value.__doc__)
            return
        text = paragraphs(_FACADE_WORDS.sub("", _docstring(value)))
        if twin:
            text[1:] = map(_synchronous, paragraphs(_docstring(twin.value))[1:])
        if guide := _GUIDES.get(entry.name):
            text = [_without_example(one, guide) for one in text]
        named = _explained_names(text)
        types: dict[str, str] = {}
        bases = [self._entries[one] for one in value.__mro__[1:] if one in self._entries]
        if issubclass(value, BaseException):
            yield f"A kind of {' and '.join(f'`{base.__name__}`' for base in value.__bases__)}."
        elif entry.module == _RESULTS and is_dataclass(value):
            types = {one.name: str(one.type) for one in fields(value)}
        elif "__init__" in entry.members:
            if is_dataclass(value) or issubclass(value, tuple):
                named |= set(inspect.signature(value).parameters)
            if merged := _with_declarations(text, value):
                text = merged
            elif inspect.signature(value).parameters:
                yield self._signature(entry.name, value.__name__, value)
        if bases and not issubclass(value, BaseException):
            yield f"A kind of {_link(bases[0].name)}."
        yield from text
        own = [name for name in entry.members if not any(name in one.members for one in bases)]
        if uses := [use for name, use in _BLOCKS.items() if name in own]:
            yield f"Works with {' and '.join(uses)}."
        if twin:
            yield _for_asyncio(twin)
        members = (_members(twin) if twin else {}) | _members(entry)
        named.update(name for base in bases for name in base.members)
        typed = {name: f"{name}: {kind}" for name, kind in types.items() if _CLASS.search(kind)}
        plain = [
            typed.get(name, name)
            for name in [*types, *(one for one in members if one not in types)]
            if name in typed or not (name in named or _function(members[name]))
        ]
        if issubclass(value, enum.Enum):
            yield f"Values: {_names(list(value.__members__))}."
            plain = [name for name in plain if name not in value.__members__]
        described = set(re.findall(r"``(\w+)``", " ".join(text))) if not named else set()
        if further := [name for name in plain if name not in described]:
            yield f"{'Attributes' if further == plain else 'Other attributes'}: {_names(further)}."
        yield from self._members(entry, members, bases)

    def _members(
        self, entry: _Entry, members: dict[str, Any], bases: list[_Entry]
    ) -> Iterator[str]:
        new: dict[str, Any] = {}
        shared: dict[str, list[str]] = {}
        for name, member in members.items():
            if not (function := _function(member)):
                continue
            owner = self._member_owners.setdefault(function, entry)
            is_plain_override = not function.__doc__ and any(name in one.members for one in bases)
            if owner is entry and not is_plain_override:
                new[name] = member
            elif owner is not entry and owner not in bases:
                shared.setdefault(owner.name, []).append(name)
        for other, names in shared.items():
            yield f"The methods {_names(names)} are those of {_link(other)}."
        if plumbing := {name: new.pop(name) for name in _PLUMBING.get(entry.value.__name__, ())}:
            declared = (_declaration(name, member) for name, member in plumbing.items())
            yield f"For Pegel's own use: {', '.join(declared)}."
        common = common_keywords([one for one in new.values() if inspect.isfunction(one)])
        if common:
            yield f"Every method also takes {_names(common)} as a keyword argument."
        properties = {name: one for name, one in new.items() if not _is_method(one)}
        if properties:
            yield "*Properties:*"
            yield "\n".join(_property(name, member) for name, member in properties.items())
        for name, member in new.items():
            if name in properties:
                continue
            function, title = _function(member), f"{entry.value.__name__}.{name}"
            yield f"#### {title}"
            if (shown := self._signature(title, name, function, common)) != f"`{name}()`":
                yield shown
            if name not in entry.members:
                yield "Only with asyncio."
            yield from self._text(title, function)

    def _text(self, title: str, function: Any) -> list[str]:
        """A long list of errors that ends several docstrings is shown once."""
        text = paragraphs(function.__doc__)
        start = next((at for at, one in enumerate(text) if one.startswith("*Raises:*")), len(text))
        errors = " ".join(text[start:])
        if len(errors.split()) < _WORDS_FOR_A_REFERENCE:
            return text
        first = self._long_errors.setdefault(errors, title)
        return text if first == title else [*text[:start], f"*Raises:* as {_link(first)}."]

    def _signature(self, title: str, name: str, function: Any, without: Iterable[str] = ()) -> str:
        """A signature that needs several lines is shown once."""
        if options := _OPTIONS.get(title):
            shared = set(parameters(options)) & set(parameters(function)) - {"*"}
            lacking = inspect.signature(options).parameters.keys() - function.__annotations__
            exceptions = f", except for {_names(sorted(lacking))}" if lacking else ""
            rest = f"It also takes the arguments of {_link(f'pegel.{options.__name__}')}"
            return f"{signature(name, function, shared)}\n\n{rest}{exceptions}."
        shown = signature(name, function, without)
        if "\n" not in shown:
            return shown
        key = (*parameters(function, without), shown.splitlines()[-2])
        first = self._long_signatures.setdefault(key, title)
        return shown if first == title else f"The signature is that of {_link(first)}."


def _is_kind_of_pegel_error(value: Any) -> bool:
    return inspect.isclass(value) and PegelError in value.__mro__[1:]


def _error(entry: _Entry) -> str:
    """An item of the tree of errors, which ``_entries`` has sorted by their base classes."""
    (_,) = entry.value.__bases__  # a tree cannot show a second base class
    depth = entry.value.__mro__.index(PegelError) - 1
    text = " ".join(paragraphs(_docstring(entry.value)))
    return f"{'    ' * depth}- `{entry.name}`: {re.sub(_BULLET, ' ', text)}"


def _is_method(member: Any) -> bool:
    return inspect.isfunction(member) or isinstance(member, classmethod | staticmethod)


def _declaration(name: str, member: Any) -> str:
    function = _function(member)
    if _is_method(member):
        return signature(name, function)
    return f"`{name}: {function.__annotations__.get('return', 'Any')}`"


def _property(name: str, member: Any) -> str:
    text = " ".join(paragraphs(_function(member).__doc__))
    return f"- {_declaration(name, member)}: {text}".removesuffix(": ")


def _link(title: str) -> str:
    shown = title.rpartition(".")[2] if title.startswith("pegel.") else title
    return f"[`{shown}`](#{title.lower().replace('.', '')})"


def _names(names: Iterable[str]) -> str:
    return ", ".join(f"`{name}`" for name in names)


def _explained_names(blocks: list[str]) -> set[str]:
    """The attributes that a docstring's section "Attributes" explains."""
    section = "\n".join(blocks).partition("*Attributes:*")[2]
    items = re.findall(r"^(?:- | )([\w, ]+):", section, re.MULTILINE)
    return {name for item in items for name in item.split(", ")}


def _without_example(paragraph: str, guide: str) -> str:
    if paragraph.startswith("```"):
        return f"[The guide](../guides/{guide}.md) has examples."
    return paragraph.removesuffix(" An example:")


def _with_declarations(text: list[str], cls: type) -> list[str] | None:
    """Put each argument's type and default into the list that explains it, instead of a signature.

    Return None unless the class takes only keyword arguments, and has such a list.
    """
    declarations = parameters(cls)
    if declarations[:1] != ["*"] or "*Attributes:*" not in text:
        return None
    left = dict(zip(inspect.signature(cls).parameters, declarations[1:], strict=True))
    at = text.index("*Attributes:*")
    items = []
    for item in text[at + 1].splitlines():
        names, _, meaning = item.removeprefix("- ").partition(": ")
        items.append(f"- {_names([left.pop(name) for name in names.split(', ')])}: {meaning}")
    items += [f"- `{one}`" for one in left.values()]
    return [*text[:at], "*Keyword arguments:*", "\n".join(items), *text[at + 2 :]]


def _synchronous(paragraph: str) -> str:
    """Rewrite an example for the synchronous class, under whose name it stands."""
    if not paragraph.startswith("```"):
        return paragraph
    return re.sub(r"\b(async |await |Async)", "", paragraph)


def _for_asyncio(twin: _Entry) -> str:
    methods = {name: one for name, one in _members(twin).items() if inspect.isfunction(one)}
    awaited = [name for name, one in methods.items() if inspect.iscoroutinefunction(one)]
    if not awaited:
        return ""
    which = "every method" if len(awaited) == len(methods) else _names(awaited)
    name = f" (`{twin.name}`)" if "." in twin.name else ""
    return f"With asyncio{name}, await {which}."


def _members(entry: _Entry) -> dict[str, Any]:
    """What the class has under each name; ``None`` for attributes of its objects."""
    found = {name: inspect.getattr_static(entry.value, name, None) for name in entry.members}
    return {name: member for name, member in found.items() if not name.startswith("_")}


def _function(member: Any) -> Any:
    """That of a method or property, or ``None``."""
    for holder in "fget", "func", "__func__":
        member = getattr(member, holder, member)
    return member if inspect.isfunction(member) else None


def _docstring(cls: type) -> str:
    """Without the one that Python makes up for dataclasses and enumerations."""
    text = vars(cls).get("__doc__") or ""
    return "" if text.startswith((f"{cls.__name__}(", "An enumeration")) else text


if __name__ == "__main__":
    print(document(), end="")
