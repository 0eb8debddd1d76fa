"""What a recovery of the quorum writes into the metadata, and how brokers recognize it. Pure.

The surviving controller may lack the end of the history, which brokers have already acted on. So
the recovered history must not repeat the numbers of the lost one: leader epochs jump to the next
multiple of ``EPOCH_STEP``, and producer ids jump too. An epoch thereby also tells whether a batch
was written before a recovery, when the metadata may not know who has it.

Only records that every release knows are used.
"""

from __future__ import annotations

from collections.abc import Iterator

from pegel_controller.metadata.image import MetadataImage
from pegel_controller.metadata.log_id import RESOURCE_LOG
from pegel_controller.metadata.records import (
    ConfigRecord,
    PartitionChangeRecord,
    ProducerIdsRecord,
    Record,
)

EPOCH_STEP = 1_000_000
PRODUCER_ID_STEP = 1_000_000_000
REASON = "quorum recovered"
# Its value is "NUMBER:INDEX": the count of recoveries, and up to which index the survivor of the
# last one knew its log to be committed.
_KEY = "recovery"


def recovery_of(image: MetadataImage) -> str:
    """Identifies the last recovery; empty if there was none."""
    return image.configs.get((RESOURCE_LOG, ""), {}).get(_KEY, "")


def _parse(recovery: str) -> tuple[int, int]:
    number, _, index = recovery.partition(":")
    return (int(number), int(index)) if number.isdecimal() and index.isdecimal() else (0, 0)


def recovery_records(image: MetadataImage, commit_index: int) -> Iterator[Record]:
    """The records that continue ``image``, which has the whole log of the survivor."""
    number, _ = _parse(recovery_of(image))
    yield ConfigRecord(RESOURCE_LOG, "", _KEY, f"{number + 1}:{commit_index}")
    yield ProducerIdsRecord(-1, -1, image.next_producer_id + PRODUCER_ID_STEP)
    for topic_id, topic in image.topics_by_id.items():
        for partition, state in enumerate(topic.partitions):
            yield PartitionChangeRecord(
                topic_id=topic_id,
                partition=partition,
                isr=state.isr,
                elr=state.elr,
                last_known_elr=state.last_known_elr,
                leader=state.leader,
                # At least half a step ahead, even if the epoch was close to a multiple.
                leader_epoch=((state.leader_epoch + EPOCH_STEP // 2) // EPOCH_STEP + 1)
                * EPOCH_STEP,
                partition_epoch=state.partition_epoch + 1,
                leader_recovery_state=state.leader_recovery_state,
                reason=REASON,
                is_last_known_empty=state.is_last_known_empty,
            )


def is_part_of(image: MetadataImage, recovery: str) -> bool:
    """Whether ``image`` is known to be on the history of a controller that reports ``recovery``."""
    own = recovery_of(image)
    if not recovery or recovery == own or not image.index:
        return True
    number, commit_index = _parse(recovery)
    return number == _parse(own)[0] + 1 and image.index <= commit_index


def is_later(theirs: str, ours: str) -> bool:
    """Whether the history with the recovery ``theirs`` was recovered more often than ``ours``."""
    return _parse(theirs)[0] > _parse(ours)[0]


def predates_recovery(batch_epoch: int, leader_epoch: int) -> bool:
    """Whether the quorum was recovered between a batch and its partition's ``leader_epoch``."""
    return max(batch_epoch, 0) // EPOCH_STEP < leader_epoch // EPOCH_STEP
