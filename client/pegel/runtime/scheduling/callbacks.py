"""A stand-in for the callbacks of an object that has ended.

A callback to the object's owner forms a reference cycle, which only a full garbage collection
frees. Nodes hardly ever run one.
"""


def ignore(*_arguments: object) -> None:
    """Do nothing."""
