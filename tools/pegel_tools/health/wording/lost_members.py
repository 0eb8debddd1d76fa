"""Says which members of a group were killed, hang or are cut off. Pure.

A group keeps such members until their sessions end, and nobody else gets what only they have.
"""

from __future__ import annotations

from collections.abc import Collection, Sequence

from pegel.admin.types import GroupActivity, GroupDescription, GroupMember
from pegel.text.plurals import span

NO_ACTIVITY = GroupActivity({}, {})  # only Pegel's brokers tell
_SPELT = 5  # members that are listed in a sentence


class Members:
    """The members of a group: ``alive``, ``lost``, or ``unheard`` by a new coordinator.

    If the brokers do not tell when they last heard members, all count as alive. ``role`` is what
    they are called.
    """

    def __init__(self, group: GroupDescription, activity: GroupActivity, role: str) -> None:
        self._activity, self._role = activity.members, role
        self._names = group.member_names()
        self.alive: list[GroupMember] = []
        self.lost: list[GroupMember] = []
        self.unheard: list[GroupMember] = []
        for member in group.members:
            found = self._activity.get(member.member_id)
            if found is not None and found.is_lost:
                self.lost.append(member)
            elif found is None or found.was_heard:
                self.alive.append(member)
            else:
                self.unheard.append(member)

    def ask_again(self) -> str:
        """Members send a heartbeat every few seconds; who is silent after that is lost."""
        since = span(round(max(map(self._silence, self.unheard))))
        return (
            f"the group's coordinator has been in charge for {since}, and has not heard from "
            f"{self.name(*self.unheard)} yet; ask again in a few seconds"
        )

    def _silence(self, member: GroupMember) -> float:
        return self._activity[member.member_id].silence

    def has_activity(self, member: GroupMember) -> bool:
        """Whether it is known that a member is alive or not."""
        return member.member_id in self._activity

    def age(self, member: GroupMember) -> float | None:
        """For how many seconds it has been a member at least, if the brokers tell."""
        return self._activity[member.member_id].age

    def unassigned(self, topic: str) -> str:
        """What to do about partitions that no member has, such as those of one just removed."""
        start = f"start one that subscribes to {topic}"
        if not self.alive:
            return start
        if any(tp.topic == topic for member in self.alive for tp in member.partitions):
            return f"another {self._role} that subscribes to {topic} is about to take over"
        return f"if a running one subscribes to {topic}, it is about to take over; if not, {start}"

    def not_waiting(self) -> list[GroupMember]:
        """Those alive that have not rejoined during a rebalance, as far as that is known."""
        known = [(m, self._activity.get(m.member_id)) for m in self.alive]
        return [m for m, activity in known if activity and activity.session_left is not None]

    def name(self, *members: GroupMember) -> str:
        """``worker a at 10.0.0.1``, ``workers a at 10.0.0.1, b at 10.0.0.2``."""
        named = [f"{self._names[m.member_id]} at {m.host}" for m in members[:_SPELT]]
        more = len(members) - _SPELT
        end = f" and {more} more" if more > 0 else ""
        return f"{self._role}{'s' if len(members) > 1 else ''} {', '.join(named)}{end}"

    def why_lost(self, members: Sequence[GroupMember]) -> str:
        """What is known about these members, all of which are lost."""
        told = []
        for is_connected in (False, True):
            chosen = [
                m for m in members if self._activity[m.member_id].is_connected is is_connected
            ]
            if not chosen:
                continue
            silence = f"no heartbeat for {span(round(min(map(self._silence, chosen))))}"
            is_one = len(chosen) == 1
            if is_connected:
                what = "was killed, hangs or is" if is_one else "were killed, hang or are"
                why = silence
            else:
                is_static = any(member.instance_id for member in chosen)  # these do not leave
                ended = "stopped, killed" if is_static else "killed"
                what = f"was {ended} or is" if is_one else f"were {ended} or are"
                closed = "connection closed" if is_one else "connections closed"
                why = f"{closed}, {silence}"
            told.append(f"{self.name(*chosen)} {what} cut off ({why})")
        return " and ".join(told)

    def until_removed(self, members: Collection[GroupMember]) -> str:
        """``its session ends, in 33 s at most``."""
        whose = "its session ends" if len(members) == 1 else "their sessions end"
        left = [self._activity[m.member_id].session_left for m in members]
        known = [seconds for seconds in left if seconds is not None]
        return f"{whose}, in {span(round(max(known)))} at most" if known else whose
