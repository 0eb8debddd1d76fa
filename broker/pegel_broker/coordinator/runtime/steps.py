"""The size of the steps in which state machines do background work, such as expiration.

A broker has dozens of state machines, and all of them may have such work at the same time. Each
takes one step, waits until its tombstones are committed, and looks at its state again.
"""

# One step writes at most this many tombstones. Encoding and replaying them takes about a
# millisecond.
TOMBSTONES_PER_STEP = 25
# A step ends when it has looked at this many offsets, groups or transactional ids.
CHECKS_PER_STEP = 1_000
# The number of groups that one step restores or releases when this broker starts or stops
# coordinating their partition.
GROUPS_PER_STEP = 250
# Seconds until a step is repeated. A step is repeated if the log has refused its write, or if the
# step could not make progress.
STEP_RETRY = 0.5
# This deadline is always in the past. It lets code that does not know the current time set a timer
# that is due at once.
AT_ONCE = 0.0
