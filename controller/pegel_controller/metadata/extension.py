"""The place in the metadata for an add-on: its records, its state, and its part of snapshots.

The stored formats have one such place, and it is reserved for the add-on ``locks``. The core passes
the add-on's records to its state, and never looks inside either.

A node without the add-on stops with ``MissingAddOnError`` at its records, and at a snapshot of a
cluster that uses it. Skipping them would free every lock as soon as that node becomes the active
controller.
"""

from __future__ import annotations

from collections.abc import Callable, Iterator, Mapping
from dataclasses import dataclass
from typing import Protocol

from pegel_controller.metadata.records import Record

# The feature (KIP-584) that enables the extension. Its records are written only while the level is
# above 0, which requires that every node has the add-on. Lowering it to 0 clears the state.
SHARED_STATE = "state.version"


class ExtensionState(Protocol):
    """The add-on's part of a metadata image. Immutable, like the image."""

    def cleared(self) -> ExtensionState | None:
        """What remains when the feature is disabled."""
        ...

    def contents(self) -> str:
        """What ``cleared`` would delete, in words for operators; empty if nothing."""
        ...

    def snapshot_parts(self) -> Iterator[bytes]:
        """The encoded state in small parts, so that encoding can pause between them."""
        ...


class ExtensionRecord(Record):
    """Base of the add-on's records, whose types are in ``EXTENSION_RECORD_TYPES``."""

    __slots__ = ()

    def applied_to(self, state: ExtensionState | None) -> ExtensionState | None:
        """The state after this record. None stands for the state of a new cluster."""
        raise NotImplementedError


@dataclass(frozen=True, slots=True)
class MetadataExtension:
    """Decodes what the add-on has stored.

    Attributes:
        record_types: its records, by type.
        decode_state: the inverse of ``ExtensionState.snapshot_parts``. Raises ValueError.
    """

    record_types: Mapping[int, type[ExtensionRecord]]
    decode_state: Callable[[bytes], ExtensionState]


@dataclass(frozen=True, slots=True)
class UndecodedState:
    """What a disabled extension has left in a snapshot, on a node without the add-on.

    It goes into later snapshots unchanged, so that it is there if the add-on returns.
    """

    data: bytes

    def cleared(self) -> UndecodedState:
        return self

    def contents(self) -> str:
        return ""

    def snapshot_parts(self) -> Iterator[bytes]:
        yield self.data
