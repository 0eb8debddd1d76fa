"""Checks that the log found on disk belongs to the replica in the metadata.

Files are deleted only if the metadata says that their topic was deleted or that the partition moved
to other brokers. Files of an unknown topic are set aside: the metadata may be older than the files,
or belong to a cluster that was formed anew. Records from before a recovery of the controller quorum
are set aside too: the metadata that assigned them to this broker may be lost, and they may be the
only copy.
"""

from __future__ import annotations

import logging
from uuid import UUID

from pegel_broker.log.config import LogConfig
from pegel_broker.log.manager.log_manager import LogManager
from pegel_broker.log.partition_log import PartitionLog
from pegel_controller.metadata.image import MetadataImage, PartitionState
from pegel_controller.metadata.quorum_recovery import highest_possible_epoch, predates_recovery

_log = logging.getLogger("pegel.broker")

# A log has this placeholder as its topic id if its ``partition.metadata`` file was only partly
# written.
_TORN = UUID(int=0)


def drop_log(
    logs: LogManager, image: MetadataImage, log: PartitionLog, *, was_in_sync: bool = False
) -> None:
    """Remove a log that the metadata does not assign to this broker.

    ``was_in_sync`` means that the replica was in the ISR until now, so the other replicas have all
    of its records.
    """
    topic = image.topics_by_id.get(log.topic_id)
    # Under another name, the folder is a copy that somebody has made.
    if topic is None or topic.name != log.topic or log.partition >= len(topic.partitions):
        keeps_files = log.topic_id not in image.removed_topics
    else:
        leader_epoch = topic.partitions[log.partition].leader_epoch
        last_epoch = log.epochs.epoch_for(log.log_end_offset - 1)
        may_be_last_copy = not was_in_sync and predates_recovery(image, last_epoch, leader_epoch)
        keeps_files = may_be_last_copy or log.latest_epoch > leader_epoch
    if log.offline is None and log.log_start_offset == log.log_end_offset:
        keeps_files = False  # the log is empty
    if keeps_files:
        _log.error(
            "%s is set aside as %s-%d.ID-stray: the metadata may be older than these files. "
            "`pegel backup salvage` brings the records back",
            log.folder,
            log.topic,
            log.partition,
        )
    logs.delete(log.topic, log.partition, keeps_files=keeps_files)


def open_log(
    logs: LogManager,
    image: MetadataImage,
    node_id: int,
    key: tuple[str, int],
    topic_id: UUID,
    state: PartitionState,
    config: LogConfig,
) -> PartitionLog:
    """Open the existing log of this replica, or create one.

    No checksum covers the topic id or a batch's leader epoch. So a log counts as damaged if its
    topic id or its epochs contradict the metadata. A damaged log is taken offline and left
    unchanged. This preserves records that other replicas may lack, and keeps those replicas from
    truncating their logs to match epochs that never existed.
    """
    topic, number = key
    is_counted_on = node_id in state.isr + state.elr + state.last_known_elr
    if is_counted_on:  # An empty log could lead, and the other replicas would truncate theirs.
        logs.refuse_if_vanished(topic, number)
    found = logs.get(topic, number)
    if found is None or (found.offline is not None and found.topic_id in {topic_id, _TORN}):
        return logs.create(topic, number, topic_id, config)
    if found.topic_id not in {topic_id, _TORN}:
        # The topic may have been deleted and created again while this broker was down.
        if is_counted_on and found.topic_id not in image.removed_topics:
            found.fail(
                f"{found.folder} is damaged: it has topic id {found.topic_id}, but the cluster has "
                f"{topic_id}, of which this replica may have held acknowledged records"
            )
            return found
        _log.info("%s-%d belongs to a deleted topic of the same name", topic, number)
        drop_log(logs, image, found)
    elif found.topic_id == _TORN and image.removed_topics and not is_counted_on:
        # The log may belong to a deleted topic of the same name, and no election waits for it.
        drop_log(logs, image, found)
    elif found.latest_epoch > highest_possible_epoch(state):
        found.fail(
            f"{found.folder} is damaged: it has batches of leader epoch {found.latest_epoch}, but "
            f"the cluster has only reached {state.leader_epoch}"
        )
        return found
    return logs.create(topic, number, topic_id, config)
