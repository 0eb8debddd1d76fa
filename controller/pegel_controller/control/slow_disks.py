"""Decides whether a broker with a slow disk should keep its partitions. Pure.

Fencing takes all of a broker's partitions at once. That helps only where other replicas are better
off, and those may be on the same device. A partition without such a replica would go offline,
although it can still serve reads, and writes that need no sync.
"""

from collections.abc import Mapping

from pegel_controller.control.proposed_state import ProposedState

# A broker is better off if its disk is at least this many times as fast.
_FASTER_BY = 4


def should_keep_partitions(
    proposed: ProposedState, broker: int, own_ms: int, slow_disk_ms: Mapping[int, int]
) -> bool:
    """Whether fencing would harm some partition of this broker, and help none.

    ``slow_disk_ms`` has that field of each live broker's heartbeat. A partition is harmed if no
    replica in its ISR is better off. It is helped if all the others in its ISR are, or enough for
    its ``min.insync.replicas``.
    """
    faster = {other for other, ms in slow_disk_ms.items() if ms * _FASTER_BY <= own_ms}
    if not faster:
        return True
    would_harm = False
    for key in proposed.partitions_of(broker):
        isr = proposed.partition(key).isr
        if broker not in isr:
            continue
        better_off = sum(replica in faster for replica in isr)
        if not better_off:
            would_harm = True
        elif better_off == len(isr) - 1 or better_off >= proposed.policy(key[0])[0]:
            return False
    return would_harm
