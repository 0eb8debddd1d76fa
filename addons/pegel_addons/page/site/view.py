"""A view of the cluster as browsers get it, and the differences between two views. Pure.

Browsers get a view as JSON: the brokers, and for each topic one row per partition. A difference has
the same form with only the changes, and lists deleted topics.
"""

from __future__ import annotations

from collections.abc import Sequence

from pegel_tools.health.judging.view import Row, View


def document(view: View) -> dict[str, object]:
    """The whole view, as sent to browsers."""
    return _head(view) | {
        "topics": {name: list(rows.values()) for name, rows in view.topics.items()},
        "gone": [],
    }


def difference(before: View, after: View) -> dict[str, object]:
    """What a browser that shows ``before`` needs to show ``after``; {} if nothing has changed."""
    changed: dict[str, Sequence[Row]] = {}
    for name, rows in after.topics.items():
        old = before.topics.get(name)
        if old is rows:
            continue
        if old is None:
            changed[name] = list(rows.values())
        elif found := [row for number, row in rows.items() if old.get(number) != row]:
            changed[name] = found
    gone = [name for name in before.topics if name not in after.topics]
    told: dict[str, object] = {}
    head = _head(after)
    if head != _head(before):
        told |= head
    if changed or gone:
        told |= {"topics": changed, "gone": gone}
    return told


def _head(view: View) -> dict[str, object]:
    return {
        "cluster": view.cluster_id,
        "controller": view.controller,
        "brokers": [broker._asdict() for broker in view.brokers],
        "internal": sorted(view.internal),
    }
