"""Explains the effect of removing a node on the controller quorum."""

from __future__ import annotations

from collections.abc import Collection

_ADD = "`pegel cluster add --controller`, then the `pegel cluster quorum add …` that it prints"


def after_leaving(node_id: int, voters: Collection[int]) -> str:
    """A message after ``node_id`` was removed from the quorum; ``voters`` are those that remain.

    A majority is required, so an even number of voters is no safer than one fewer.
    """
    left, said = len(voters), f"controller {node_id} no longer votes"
    if not left or left % 2:
        return said
    loss = "either" if left == 2 else f"any {left // 2}"
    return (
        f"{said}; {left} still vote, and the loss of {loss} stops the controllers: add a voter "
        f"with {_ADD}"
    )


def steps_to_remove(node_id: int, voters: Collection[int]) -> str:
    """How to retire a drained broker that runs. Fewer than three voters can spare none."""
    steps = f"stop it, then run `pegel cluster remove {node_id}`"
    if node_id not in voters or len(voters) >= 3:
        return steps
    first = f"add another voter ({_ADD}), and " if len(voters) == 1 else ""
    return (
        f"the cluster cannot work without its vote, so first {first}run "
        f"`pegel cluster quorum remove {node_id}`. Only after that, {steps}"
    )


def files_of_removed(node_id: int, voters: Collection[int]) -> str:
    """What to do with the files of a removed broker; a node that still votes must keep them."""
    if node_id not in voters:
        return "its files stay where they are until you delete them"
    first = f"add another voter first ({_ADD}), then " if len(voters) % 2 else ""
    return (
        "its node still votes on the metadata, so keep its files. Before you delete them: "
        f"{first}`pegel cluster quorum remove {node_id}`"
    )
