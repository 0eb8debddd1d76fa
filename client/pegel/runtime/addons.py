"""What an add-on can contribute, and the add-ons that are installed."""

from __future__ import annotations

from collections.abc import Callable, Mapping
from typing import Any, NamedTuple

from pegel.runtime import entry_points

_GROUP = "pegel.addons"
# Imports one part of an add-on, and returns it. Only higher packages know the part's type.
Part = Callable[[], Any]


class AddOn(NamedTuple):
    """All contributions of one add-on; each is optional.

    Each part is a function that imports its code, so a process loads only the parts that it uses.
    The comments say what the functions return.
    """

    # A ``NodeAddOn``, with the parts for brokers and controllers.
    node: Part | None = None
    # A command for each name. "topics.dead-letters" is `pegel topics dead-letters`.
    commands: Mapping[str, Part] = {}
    # A ``GroupView`` for each type of group, such as "share". `pegel groups` prints such groups
    # through that view.
    group_views: Mapping[str, Part] = {}
    # The ``TopicCheck``, ``GroupDiagnosis`` and ``FeatureCheck`` that `pegel cluster health` runs.
    topic_check: Part | None = None
    group_diagnosis: Part | None = None
    feature_check: Part | None = None
    # The functions that create the ``ClusterPage`` and the ``LocalRegistry`` of `pegel up`.
    cluster_page: Part | None = None
    local_registry: Part | None = None
    # The class of the ``Workers`` of `pegel chaos` and `pegel soak`.
    workers: Part | None = None
    # A dictionary of the pytest fixture's classes by name; ``pegel.testing.suite`` exports them.
    fixture_types: Part | None = None


def installed() -> list[AddOn]:
    """Return all add-ons, in the order of their names. Raises InstallationError."""
    return [named(name) for name in entry_points.names(_GROUP)]


def named(name: str) -> AddOn:
    """Return the add-on with this name. Raises InstallationError."""
    addon: AddOn = entry_points.load(_GROUP, name)
    return addon
