"""What a recovery of the quorum writes into the metadata, and how brokers recognize it. Pure.

The surviving controller may lack the end of the history, which brokers have already acted on. So
the recovered history must not repeat the numbers of the lost one: leader epochs jump to the next
multiple of ``EPOCH_STEP``, and producer ids jump too. An epoch thereby also tells whether a batch
was written before a recovery, when the metadata may not know who has it.

The recovered ISRs may be outdated too, so a recovery leaves every partition without a leader. The
controller then compares the replicas' logs (``control/recovery.py``). That comparison also reveals
epochs of an earlier recovery which the survivor does not know of. A broker that is away may have
such epochs too, so the first leader's epoch also depends on the time (``first_epoch``).

Only records that every release knows are used.
"""

from __future__ import annotations

from collections.abc import Iterator

from pegel.monitoring.reasons import Reason
from pegel_controller.metadata.image import NO_LEADER, MetadataImage, PartitionState
from pegel_controller.metadata.log_id import RESOURCE_LOG
from pegel_controller.metadata.records import (
    ConfigRecord,
    PartitionChangeRecord,
    ProducerIdsRecord,
    Record,
)

EPOCH_STEP = 1_000_000
# The first leader after a recovery skips one epoch for each second of the wall clock, modulo this
# number. Epochs have only 31 bits, so they cannot contain the whole time.
SKIPPED_EPOCHS_MAX = 400_000
PRODUCER_ID_STEP = 1_000_000_000
# Producer ids also jump by this much for each millisecond of the wall clock, so that two recoveries
# from one copy continue with different ids. No cluster hands out ids at that rate.
PRODUCER_IDS_PER_MS = 100
# A log whose epoch is ahead of the metadata by more than this many recoveries counts as damaged.
UNKNOWN_RECOVERIES_MAX = 20
# Its value is "NUMBER:INDEX": the count of recoveries, and up to which index the survivor of the
# last one knew its log to be committed.
_KEY = "recovery"
# The wall clock of the last recovery, in milliseconds. It tells apart two recoveries from one copy.
_TIME_KEY = "recovery.time"


def recovery_of(image: MetadataImage) -> str:
    """Identifies the last recovery; empty if there was none."""
    return image.configs.get((RESOURCE_LOG, ""), {}).get(_KEY, "")


def recovery_time_of(image: MetadataImage) -> str:
    """The time of the last recovery; empty if there was none, or an earlier release made it."""
    return image.configs.get((RESOURCE_LOG, ""), {}).get(_TIME_KEY, "")


def _parse(recovery: str) -> tuple[int, int]:
    number, _, index = recovery.partition(":")
    return (int(number), int(index)) if number.isdecimal() and index.isdecimal() else (0, 0)


def recovery_records(image: MetadataImage, commit_index: int, wall_ms: int) -> Iterator[Record]:
    """The records that continue ``image``, which has the whole log of the survivor."""
    number, _ = _parse(recovery_of(image))
    yield ConfigRecord(RESOURCE_LOG, "", _KEY, f"{number + 1}:{commit_index}")
    yield ConfigRecord(RESOURCE_LOG, "", _TIME_KEY, str(wall_ms))
    skipped_ids = PRODUCER_ID_STEP + wall_ms * PRODUCER_IDS_PER_MS
    yield ProducerIdsRecord(-1, -1, image.next_producer_id + skipped_ids)
    for topic_id, topic in image.topics_by_id.items():
        for partition, state in enumerate(topic.partitions):
            complete = state.isr + state.elr
            yield PartitionChangeRecord(
                topic_id=topic_id,
                partition=partition,
                isr=(),
                elr=(),
                last_known_elr=complete or state.last_known_elr,
                leader=NO_LEADER,
                leader_epoch=epoch_after_recovery(state.leader_epoch),
                partition_epoch=state.partition_epoch + 1,
                leader_recovery_state=state.leader_recovery_state,
                reason=Reason.QUORUM_RECOVERED,
                is_last_known_empty=state.is_last_known_empty and not complete,
            )


def epoch_after_recovery(epoch: int) -> int:
    """Return the next multiple of ``EPOCH_STEP`` that is at least half a step ahead."""
    return ((epoch + EPOCH_STEP // 2) // EPOCH_STEP + 1) * EPOCH_STEP


def first_epoch(image: MetadataImage, epoch: int) -> int:
    """Return the epoch at which the last recovery's leaders begin, in the step of ``epoch``."""
    wall_ms = recovery_time_of(image)
    skipped = 1 + int(wall_ms) // 1000 % SKIPPED_EPOCHS_MAX if wall_ms.isdecimal() else 0
    return epoch - epoch % EPOCH_STEP + skipped


def awaits_first_leader(state: PartitionState) -> bool:
    """Whether a recovery has taken the partition's leader, and no other has been elected since."""
    is_recovery_epoch = state.leader_epoch > 0 and state.leader_epoch % EPOCH_STEP == 0
    return is_recovery_epoch and bool(state.last_known_elr) and not state.isr and not state.elr


def highest_possible_epoch(state: PartitionState) -> int:
    """Return the highest leader epoch that an undamaged log of this partition can contain."""
    unknown = UNKNOWN_RECOVERIES_MAX * EPOCH_STEP if awaits_first_leader(state) else 0
    return state.leader_epoch + unknown


def is_part_of(image: MetadataImage, recovery: str, recovery_time: str = "") -> bool:
    """Whether ``image`` is known to be on the history of a controller that reports ``recovery``."""
    own = recovery_of(image)
    if not recovery or not image.index:
        return True
    if recovery == own:
        return recovery_time in ("", recovery_time_of(image))
    number, commit_index = _parse(recovery)
    return number == _parse(own)[0] + 1 and image.index <= commit_index


def is_later(theirs: str, ours: str) -> bool:
    """Whether the history with the recovery ``theirs`` was recovered more often than ``ours``."""
    return _parse(theirs)[0] > _parse(ours)[0]


def is_rival(image: MetadataImage, recovery: str, recovery_time: str) -> bool:
    """Whether another history was recovered as often as that of ``image``, but separately."""
    is_same_number = _parse(recovery)[0] == _parse(recovery_of(image))[0]
    return is_same_number and not is_part_of(image, recovery, recovery_time)


def predates_recovery(image: MetadataImage, batch_epoch: int, leader_epoch: int) -> bool:
    """Whether the quorum was recovered between a batch and its partition's ``leader_epoch``."""
    if EPOCH_STEP <= batch_epoch < first_epoch(image, leader_epoch) <= leader_epoch:
        return True
    return max(batch_epoch, 0) // EPOCH_STEP < leader_epoch // EPOCH_STEP
