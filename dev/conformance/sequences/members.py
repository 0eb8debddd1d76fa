"""Classic consumer groups: members that join, leave, return and lag, and their requests.

A request is sent when the group is known to be ready for it: a JoinGroup or SyncGroup that waits
for others is sent ``later``, and its response is read once they have come.
"""

from __future__ import annotations

from dataclasses import dataclass
from random import Random
from typing import Any

from dev.conformance.script import Step
from dev.conformance.sequences.rules import change_rights, take_back_rights

_NAMES = ("ann", "bob", "cat", "dan", "eve")
_PATIENT_MS = 300_000
# For a group that continues without members that do not return; longer than the others need.
_REBALANCE_MS = 10_000


@dataclass
class _Member:
    """``waits`` for the response to its JoinGroup."""

    name: str
    instance_id: str | None
    protocols: list[dict[str, Any]]
    waits: bool = False

    @property
    def member_id(self) -> str:
        return f"${self.name}"


class Members:
    """Generates the life of the group ``$g``. With ``lagging``, late members are removed. With
    ``rules``, ACLs change while all members know each other."""

    def __init__(self, random: Random, *, lagging: bool = False, rules: bool = False) -> None:
        self._random = random
        self._lagging = lagging
        self._rules = rules
        self._free = list(_NAMES)
        self._members: list[_Member] = []
        self._gone: list[_Member] = []
        # The first member leads; when it leaves, Apache Kafka chooses any other.
        self._leader_stays = True
        self._shared_out = False  # in the current generation
        self._offset = 0
        self._steps: list[Step] = []

    def draw(self) -> tuple[Step, ...]:
        topics = {"$a": {"num_partitions": 1}}
        self._steps.append(Step("CreateTopics", {"topics": topics}, 7, given=True))
        if self._chance(0.2):
            self._commit(None)
        for _ in range(self._random.randint(1, 4)):
            changed = self._change()
            self._ask(0.4)
            if changed:
                self._rejoin()
                self._ask(0.3)
                self._shared_out = self._chance(0.9)
                if self._shared_out:
                    self._share_out()
            self._ask(0.5)
            if self._rules and self._chance(0.7):
                self._steps += change_rights(self._random)
                self._ask(0.8)
                self._steps.append(take_back_rights())
        self._say("DescribeGroups", 5, {"groups": ["$g"]})
        self._say("OffsetFetch", 8, {"groups": [{"group_id": "$g", "topics": {"$a": [0]}}]})
        return tuple(self._steps)

    # -- members

    def _change(self) -> bool:
        """Whether the group starts a rebalance that others have to join."""
        if not self._members or (self._free and self._chance(0.5)):
            return self._arrive()
        if self._chance(0.6):
            return self._leave(self._random.choice(self._members))
        first = self._members[0]
        if self._leader_stays and self._shared_out and first.instance_id is None:
            # The leader rejoins, as when it has learned of a new partition.
            self._join(first, {"member_id": first.member_id}, at_once=len(self._members) == 1)
            return True
        return False

    def _arrive(self) -> bool:
        name = self._free.pop(0)
        instance_id = f"{name}-static" if self._chance(0.25) else None
        topics = self._random.choice(("", {"subscribed": ["$a"]}, {"subscribed": ["$b"]}))
        names = self._random.choice((("range",), ("range", "sticky")))
        protocols = [{"name": name, "metadata": topics} for name in names]
        member = _Member(name, instance_id, protocols)
        alone = not self._members
        self._members.append(member)
        if instance_id is None:
            self._join(member, {}, keep={name: "member_id"}, at_once=True)
            member.waits = False
            self._join(member, {"member_id": member.member_id}, at_once=alone)
        else:
            self._join(member, {}, keep={name: "member_id"}, at_once=alone)
        return True

    def _leave(self, member: _Member) -> bool:
        if member is self._members[0]:
            self._leader_stays = False
        self._members.remove(member)
        self._gone.append(member)
        leaving = {"member_id": member.member_id, "group_instance_id": member.instance_id}
        if member.instance_id is not None and self._chance(0.5):
            leaving["member_id"] = ""
        self._say(
            "LeaveGroup", self._random.choice((4, 5)), {"group_id": "$g", "members": [leaving]}
        )
        if not self._members:
            self._leader_stays = True
        return bool(self._members)

    def _join(
        self,
        member: _Member,
        who: dict[str, Any],
        *,
        keep: dict[str, str] | None = None,
        at_once: bool = False,
    ) -> None:
        data = {
            "group_id": "$g",
            "protocols": member.protocols,
            "group_instance_id": member.instance_id,
            "session_timeout_ms": _PATIENT_MS,
            "rebalance_timeout_ms": _REBALANCE_MS if self._lagging else _PATIENT_MS,
            **who,
        }
        keep = {"gen": "generation_id", **(keep or {})}
        member.waits = not at_once
        if at_once:
            self._say("JoinGroup", 9, data, who=member.name, keep=keep, without=self._by_chance())
            return
        self._say("JoinGroup", 9, data, who=member.name, later=True)
        # It has joined when the group knows it, or waits for the others.
        there = {"groups": {"$g": {"group_state": "PreparingRebalance"}}}
        self._say("DescribeGroups", 5, {"groups": ["$g"]}, until=there)

    def _rejoin(self) -> None:
        """All members join the next generation."""
        late = []
        others = [member for member in self._members if not member.waits]
        self._random.shuffle(others)
        if any(member.waits for member in self._members):
            for member in others:
                if self._lagging and self._chance(0.4):
                    late.append(member)
                    continue
                self._again(member)
        elif len(self._members) > 1 or self._gone:
            for member in others:
                self._again(member)
        if late:
            self._leader_stays = False  # it may be one of them
        for member in [member for member in self._members if member.waits]:
            keep = {"gen": "generation_id", member.name: "member_id"}
            self._answer(member, keep=keep, without=self._by_chance())
            member.waits = False
        for member in late:
            self._members.remove(member)
            self._gone.append(member)

    def _again(self, member: _Member) -> None:
        data = {
            "group_id": "$g",
            "member_id": member.member_id,
            "protocols": member.protocols,
            "group_instance_id": member.instance_id,
            "session_timeout_ms": _PATIENT_MS,
            "rebalance_timeout_ms": _REBALANCE_MS if self._lagging else _PATIENT_MS,
        }
        self._say("JoinGroup", 9, data, who=member.name, later=True)
        member.waits = True

    def _share_out(self) -> None:
        """Each sends an assignment for all: only that of the leader counts."""
        shares = {member.member_id: f"of {member.name}" for member in self._members}
        asked = list(self._members)
        self._random.shuffle(asked)
        for member in asked:
            data = {
                "group_id": "$g",
                "member_id": member.member_id,
                "generation_id": "$gen",
                "group_instance_id": member.instance_id,
                "assignments": shares,
            }
            self._say("SyncGroup", 5, data, who=member.name, later=True)
        for member in asked:
            self._answer(member)

    # -- requests of members

    def _ask(self, probability: float) -> None:
        while self._chance(probability):
            able = [member for member in self._members if not member.waits] + self._gone
            if not able:
                return
            member = self._random.choice(able)
            self._random.choice((self._beat, self._beat, self._commit, self._tell))(member)

    def _beat(self, member: _Member) -> None:
        data = {
            "group_id": "$g",
            "member_id": member.member_id,
            "generation_id": self._generation(),
            "group_instance_id": member.instance_id,
        }
        self._say("Heartbeat", 4, data)

    def _commit(self, member: _Member | None) -> None:
        self._offset += 1
        data: dict[str, Any] = {
            "group_id": "$g",
            "topics": {"$a": {"partitions": {0: self._offset}}},
        }
        if member is not None and self._chance(0.9):
            data |= {
                "member_id": member.member_id,
                "generation_id_or_member_epoch": self._generation(),
                "group_instance_id": member.instance_id,
            }
        self._say("OffsetCommit", 9, data)

    def _tell(self, _member: _Member) -> None:
        self._random.choice((self._describe, self._delete, self._forget))()

    def _describe(self) -> None:
        self._say("DescribeGroups", 5, {"groups": ["$g"]})

    def _delete(self) -> None:
        self._say("DeleteGroups", 2, {"groups_names": ["$g"]})

    def _forget(self) -> None:
        self._say("OffsetDelete", 0, {"group_id": "$g", "topics": {"$a": {"partitions": [0]}}})

    # -- random choices

    def _generation(self) -> str:
        return "$gen" + self._random.choice(("", "", "", "", "-1", "+1"))

    def _by_chance(self) -> list[str]:
        """Fields that reveal the leader, if that is random."""
        return [] if self._leader_stays else ["leader", "members"]

    def _answer(self, member: _Member, **more: Any) -> None:
        self._steps.append(Step("answer", None, who=member.name, **more))

    def _say(self, api: str, version: int, data: dict[str, Any], **more: Any) -> None:
        self._steps.append(Step(api, data, version, **more))

    def _chance(self, probability: float) -> bool:
        return self._random.random() < probability
