"""Every spelling of a Protobuf schema finds the same id, and no other schema does."""

from __future__ import annotations

from collections.abc import Iterable
from random import Random
from typing import NamedTuple

from dev.campaigns.addons.registry.schema_changes.tally import Tally
from dev.support.registry_core import Subjects
from pegel_addons.registry.server.core.model import PROTOBUF, Schema
from pegel_addons.registry.server.formats.schemas import parse

# The ways to write each type inside the message ``shop.Order``.
_TYPES = {
    "int32": ("int32",),
    "string": ("string",),
    "Item": ("Item", "Order.Item", "shop.Order.Item", ".shop.Order.Item"),
    "Kind": ("Kind", ".shop.Kind"),
    "Date": ("google.type.Date", ".google.type.Date"),
}
_OPTIONS = (
    '(confluent.field_meta) = { params: [{ key: "unit", value: "%s" }] }',
    "(.confluent.field_meta) = { params { value: '%s' key: 'unit' } }",
)


class _Field(NamedTuple):
    """``label`` may also be "map", or "oneof" for the fields of the only oneof."""

    name: str
    number: int
    type: str
    label: str
    unit: str


class _File(NamedTuple):
    fields: tuple[_Field, ...]
    nested: tuple[str, ...] = ("Item", "Note")


def _file(random: Random) -> _File:
    labels = ["", "oneof", *random.choices(("", "optional", "repeated", "map", "oneof"), k=4)]
    numbers = random.sample(range(1, 40), len(labels))
    units = ["cm", *random.choices(("", "kg"), k=len(labels) - 1)]
    return _File(
        tuple(
            _Field(f"f{at}", numbers[at], random.choice(list(_TYPES)), label, units[at])
            for at, label in enumerate(labels)
        )
    )


def _changed(file: _File, random: Random) -> _File:
    first, *others = file.fields
    changed = (
        first._replace(name="renamed"),
        first._replace(number=50),
        first._replace(type=random.choice([each for each in _TYPES if each != first.type])),
        first._replace(label=random.choice(("optional", "repeated", "oneof"))),
        first._replace(unit="mm"),
    )
    files = [file._replace(fields=(field, *others)) for field in changed]
    return random.choice([*files, file._replace(nested=file.nested[::-1])])


def _text(file: _File, random: Random, normalize: bool) -> str:
    fields = random.sample(file.fields, len(file.fields)) if normalize else file.fields
    # Without normalizing, map entries keep their positions: before the other nested messages.
    spells_entries = random.random() < 0.5
    lines, in_oneof, entries = [], [], []
    for field in fields:
        kind, label = random.choice(_TYPES[field.type]), field.label
        if label == "map" and spells_entries:
            body = f"option map_entry = true; string key = 1; {kind} value = 2;"
            entries.append(f"message {field.name.title()}Entry {{ {body} }}")
            label, kind = "repeated", f"{field.name.title()}Entry"
        elif label == "map":
            label, kind = "", f"map<string, {kind}>"
        number = random.choice((str(field.number), hex(field.number)))
        option = f" [{random.choice(_OPTIONS) % field.unit}]" if field.unit else ""
        line = f"{kind} {field.name} = {number}{option};"
        in_oneof += [line] * (label == "oneof")
        lines += [f"{label} {line}"] * (label != "oneof")
    lines.insert(random.randint(0, len(lines)), f"oneof way {{ {' '.join(in_oneof)} }}")
    nested = [f"message {name} {{}}" for name in file.nested]
    parts = [lines, entries, nested]
    body = " ".join(line for part in random.sample(parts, 3) if normalize for line in part)
    values = random.sample(("B = 1;", "C = 2;"), 2) if normalize else ["B = 1;", "C = 2;"]
    imports = ["google/type/date.proto", "google/protobuf/empty.proto"]
    imports += ["confluent/meta.proto"] * random.randint(0, 1)
    statements = [
        *(f'import "{name}";' for name in imports),
        "package shop;",
        f"enum Kind {{ A = 0; {' '.join(values)} }}",
        f"message Order {{ {body or ' '.join(lines + entries + nested)} }}",
    ]
    text = " ".join(['syntax = "proto3";', *random.sample(statements, len(statements))])
    return text.replace("; ", random.choice((";", ";\r\n", "; // int32 x = 1;\n", "; /* } */ ")))


def check(seeds: Iterable[int]) -> Tally:
    tally = Tally()
    for seed in seeds:
        random, subjects, normalize = Random(seed), Subjects(), seed % 2 == 1
        file = _file(random)
        text, again, other = (
            _text(each, random, normalize) for each in (file, file, _changed(file, random))
        )
        if random.random() < 0.3:
            compiled = parse(PROTOBUF, again, {})
            # A descriptor is the same schema only if its messages keep their positions.
            if not normalize or compiled.positions == parse(PROTOBUF, text, {}).positions:
                again = compiled.formatted("serialized")
        first = subjects.register("s", Schema(PROTOBUF, text), normalize=normalize)
        for sent, is_same in (again, True), (other, False):
            is_found = subjects.register("s", Schema(PROTOBUF, sent), normalize=normalize) == first
            tally.counts["same" if is_found else "different"] += 1
            if is_found != is_same:
                tally.fail(seed, f"found: {is_found}", text, sent)
    return tally
