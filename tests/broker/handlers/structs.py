"""Builds messages from plain values, and reads plain values from them."""

from operator import attrgetter


def build(kind, values: dict):
    """Makes a message or a struct from nested dictionaries."""
    made, elements = kind(), {field.name: field.element for field in kind.fields}
    for name, value in values.items():
        element = elements[name]
        if element is None or value is None:
            setattr(made, name, value)
        elif isinstance(value, list):
            setattr(made, name, [build(element, one) for one in value])
        else:
            setattr(made, name, build(element, value))
    return made


def each(field: str, *values: object, **others: object) -> list[dict]:
    return [{field: value, **others} for value in values]


def column(items, *fields: str) -> list:
    return list(map(attrgetter(*fields), items))
