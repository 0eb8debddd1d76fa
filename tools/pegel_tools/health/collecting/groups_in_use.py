"""Finds the groups that would lose their protocol if a feature was turned off."""

from __future__ import annotations

from pegel.admin.admin import Admin
from pegel.text.plurals import counted
from pegel_tools.health.collecting.listings import listed_groups

_WITHOUT_MEMBERS = ("Empty", "Dead")


async def groups_in_use(admin: Admin, kind: str, consequence: str, timeout: float) -> str:
    """Names the groups of this kind that have members; empty if there are known to be none."""
    groups, why_incomplete = await listed_groups(admin, timeout)
    found = [
        one.group
        for one in groups
        if one.type.lower() == kind and one.state not in _WITHOUT_MEMBERS
    ]
    if not found:
        return (
            f"cannot tell whether groups use it, because {why_incomplete}" if why_incomplete else ""
        )
    return f"used by {counted(len(found), 'group')}, {found[0]!r} first: {consequence}"
