"""How hostile one history is. Each seed draws its own mix, as an average mix hides rare faults."""

from __future__ import annotations

import random
from collections.abc import Iterable

# The values from which a seed chooses, for each fault; the first one disables it.
CHOICES: dict[str, tuple[float, ...]] = {
    # For each message.
    "lost": (0.0, 0.02, 0.1, 0.3),
    "doubled": (0.0, 0.1),
    "slow_message": (0.0, 0.05, 0.2),
    "slow_message_max": (0.03, 0.6, 0.6, 1.5),  # seconds
    "slow_sync_max": (0.01, 0.01, 0.1, 0.5, 2.0),  # seconds, on up to two servers
    # In each interval of a disturbance.
    "crash": (0.0, 0.01, 0.05),
    "power": (0.0, 0.0, 0.01, 0.03),  # several servers at once
    "down_max": (0.05, 0.5, 3.0),  # seconds
    "cut": (0.0, 0.03, 0.1),
    # At the most critical moments.
    "leader_crash": (0.0, 0.02, 0.1),  # while a sync is in progress
    "cut_new_leader": (0.0, 0.0, 0.3, 0.7),
    "part_leaders": (0.0, 0.0, 0.5),  # a deposed leader learns nothing of its successor
    "slow_leader": (0.0, 0.0, 0.7),  # the new leader has the slow disk
    "bounce_voters": (0.0, 0.0, 0.7),  # followers restart as one of them starts an election
    "strike": (0.0, 0.0, 0.1, 0.3),  # when the first server applies an entry
    "peer_lost": (0.0, 0.5, 1.0),  # other servers notice a crash immediately
    "race_read": (0.0, 0.5),  # a deposed leader reads while its successor commits
    # How the cluster is used.
    "propose": (0.05, 0.2, 0.6),
    "eager": (0.0, 0.5),  # a new leader immediately gets proposals and membership changes
    "read": (0.0, 0.2),
    "membership": (0.0, 0.0, 0.1, 0.4),
    "transfer": (0.0, 0.0, 0.02, 0.1),
    "compact_after": (50, 12, 2),
    "append_bytes_max": (1000, 3, 1),
}


# A voter loses its disk. Drawn separately, so that existing seeds keep their other faults.
LOST_DISK = "lost_disk"

FIRST_VOTERS = ((1, 2, 3), (1, 2, 3), (1, 2, 3, 4), (1, 2, 3, 4, 5))
FAULTS = tuple(CHOICES)[: tuple(CHOICES).index("race_read") + 1]  # the rest is usage
CUTS = ("nothing", "leader", "server", "longest", "links", "link", "leader's link")

# Known ways to break a Raft that lacks one rule. Seeds can start from one of them.
STORIES: dict[str, dict[str, float]] = {
    # Entries of an older term reach a majority, their leader dies, and an older log wins (5.4.2).
    "figure 8": {"cut_new_leader": 0.7, "eager": 1.0, "append_bytes_max": 1, "strike": 0.5},
    # A restarted voter forgets that it has heard from a leader whose lease is still valid.
    "forgetful voter": {"bounce_voters": 0.7, "cut": 0.03, "propose": 0.05},
    # After a leadership transfer, the old leader does not learn of its successor, and gets a read.
    "deposed reader": {"transfer": 0.1, "part_leaders": 0.5, "race_read": 1.0, "cut": 0.01},
    # A leadership transfer takes effect long after the leader has abandoned it.
    "late hand-over": {"transfer": 0.03, "slow_message": 0.3, "slow_message_max": 1.5},
    # A leader commits entries before its own disk has them, and dies.
    "slow leader": {
        "slow_leader": 0.7,
        "slow_sync_max": 0.5,
        "strike": 0.3,
        "cut": 0.01,
        "lost": 0.1,
        "propose": 0.2,
    },
    # With an even number of voters, leaders make membership changes without knowing of each
    # other's.
    "rival memberships": {
        "membership": 0.4,
        "eager": 1.0,
        "cut_new_leader": 0.3,
        "strike": 0.2,
        "cut": 0.01,
    },
}


class Faults:
    """The faults of one seed; ``without`` removes some by name, to shrink a failing seed."""

    lost: float
    doubled: float
    slow_message: float
    slow_message_max: float
    slow_sync_max: float
    crash: float
    power: float
    down_max: float
    cut: float
    leader_crash: float
    cut_new_leader: float
    part_leaders: float
    slow_leader: float
    bounce_voters: float
    strike: float
    peer_lost: float
    race_read: float
    propose: float
    eager: float
    read: float
    membership: float
    transfer: float
    compact_after: float
    append_bytes_max: float

    def __init__(
        self, r: random.Random, without: Iterable[str] = (), story: str | None = None
    ) -> None:
        for name, values in CHOICES.items():
            setattr(self, name, r.choice(values))
        drawn = r.choice((*STORIES, *([""] * len(STORIES))))
        self.story = drawn if story is None else story
        if self.story:  # with a few of the drawn faults in addition to its own
            others = [name for name in FAULTS if r.random() < 0.8]
            for name in others:
                setattr(self, name, CHOICES[name][0])
            for name, value in STORIES[self.story].items():
                setattr(self, name, value)
        for name in without:
            setattr(self, name, CHOICES[name][0])
        self.cuts = r.sample(CUTS, r.randint(1, len(CUTS)))
        self.voters = r.choice(FIRST_VOTERS)
        if self.story == "forgetful voter":
            self.cuts, self.voters = ["leader's link"], (1, 2, 3)
        if self.story == "rival memberships":
            self.voters = (1, 2, 3, 4)
