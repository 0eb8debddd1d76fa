"""The error with which a node refuses to start, or stops."""

from __future__ import annotations


class NodeError(Exception):
    """The node cannot start or continue. The text is one line for people."""
