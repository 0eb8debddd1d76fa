"""The test that detects the absence of each safeguard, faster and more reliably than seeds."""

from __future__ import annotations

from dev.simulation.cluster.applications import safeguards as of_consumers

_DIVERGENCE = "tests/broker/replication/test_divergence.py"
_BELOW_MIN_ISR = "test_the_high_watermark_does_not_advance_below_min_isr"
_FAULTS = "tests/broker/log/test_faults.py"
_FAILED_SYNC = "test_after_a_failed_sync_the_log_directory_is_offline"
_CONTROLLER = "tests/controller/control/test_controller.py"
_RECOVERY = "tests/controller/control/test_recovery.py"
_ON_DISK = (
    "tests/broker/replication/test_acknowledging.py::"
    "test_acks_all_means_that_every_in_sync_replica_has_the_record_on_disk"
)
_WRITERS = "tests/broker/replication/test_writers.py"
_EARLIER_LIFE = "test_requests_and_fetches_of_an_earlier_incarnation_are_ignored"
_MINIMUM = "tests/controller/control/test_minimum.py"
_PRODUCER = "tests/client/producer/test_producer.py"
_CLEANUP = "tests/broker/coordinator/group/test_cleanup.py"
_OPEN_OFFSETS = "tests/broker/coordinator/group/test_transactions.py"
_CONSUMER_GROUPS = "tests/broker/coordinator/group/test_consumer_groups.py"
_TRANSACTIONS = "tests/broker/coordinator/transaction/test_promises.py"
_COMPARES = "test_alter_partition_rejects_outdated_epochs"
_MOVES = "tests/controller/control/test_reassignment.py"
_FOLLOWER_LINKS = "tests/broker/replication/test_follower_links.py"
_STANDING = "tests/broker/replication/test_follower_fetch.py"
_CUTS = "tests/system/simulation/test_links.py"
_NO_LEASE = "tests/system/simulation/test_without_controllers.py"
_NEEDS_LEASE = "test_a_leader_needs_its_lease_if_a_replica_outside_the_isr_could_be_elected"
_REPLACED = "tests/system/simulation/test_replaced_leaders.py"
_SLOW = "tests/system/simulation/test_slow_brokers.py"
_HOLD_UPS = "tests/broker/replication/test_hold_ups.py"
_STORIES = "tests/system/simulation/test_scripted.py"
_SHARED_STATE = "tests/controller/addons/locks/test_control.py"
_SESSION = "test_a_session_ends_with_its_keys_unless_it_is_renewed"
_DISASTER = "tests/system/simulation/test_disasters.py::test_a_disaster_breaks_no_promise"
BY_TESTS = {
    **{row.name: f"tests/client/consumer/{row.test}" for row in of_consumers.ROWS},
    "an empty controller that its cluster calls does not form another one": (
        f"{_DISASTER}[former-founder]"
    ),
    "an empty sole voter listens before it forms a cluster": (f"{_DISASTER}[founder]"),
    "a founder that no longer votes is still called": (f"{_DISASTER}[former-founder]"),
    "a sole voter stops when an older cluster calls": (f"{_DISASTER}[only-controller-first]"),
    "a node that formed a second cluster does not serve after a restart": (
        f"{_DISASTER}[only-controller-first]"
    ),
    "a founder that has copied only the start of the log does not lead": (
        "tests/controller/raft/test_founder.py::"
        "test_a_founder_that_has_copied_only_the_start_of_the_log_does_not_lead"
    ),
    "after a recovery, a replica that the metadata does not assign is set aside": (
        f"{_DISASTER}[lost-move]"
    ),
    "after a recovery, a follower sets aside what it truncates": (f"{_DISASTER}[lost-isr]"),
    "after a recovery, a broker with lost metadata stops": (f"{_DISASTER}[lost-history]"),
    "a second process that nobody can reach is not registered": (f"{_DISASTER}[clone]"),
    "a broker whose address leads to its rival stops": (f"{_DISASTER}[clone-first]"),
    "an empty replica is not mistaken for the one that was there before": (
        f"{_MOVES}::test_a_replica_that_returns_empty_does_not_count_as_its_predecessor"
    ),
    "a standby remembers every member's claim to a partition (KIP-848)": (
        "tests/broker/coordinator/runtime/test_any_reading.py::"
        "test_a_member_that_changes_its_subscription_takes_no_partition_from_its_successor"
    ),
    "a standby does not drop a group that was deleted and is back": (
        "tests/broker/coordinator/runtime/test_any_reading.py::"
        "test_a_standby_keeps_the_members_of_a_group_that_was_deleted_and_is_back"
    ),
    "a standby skips no deletion of an offset in an open transaction": (
        "tests/broker/coordinator/runtime/test_any_reading.py::"
        "test_a_deletion_of_an_offset_in_an_open_transaction_is_not_skipped"
    ),
    "a read in a gap finds batches that are not written yet": (
        "tests/broker/log/test_any_place.py::"
        "test_a_read_in_a_gap_finds_the_next_batch_before_it_is_written[empty]"
    ),
    "a full follower learns the log start offset": (
        "tests/broker/replication/test_full_follower.py::"
        "test_a_full_follower_deletes_records_too[neither]"
    ),
    "the fetch of a full follower waits at its leader": (
        "tests/broker/replication/test_full_follower.py::"
        "test_a_full_follower_of_an_idle_leader_is_quiet[follower]"
    ),
    "a full follower pauses if its leader answers at once": (
        "tests/broker/replication/test_full_follower.py::"
        "test_a_full_follower_of_an_idle_leader_is_quiet[leader]"
    ),
    "a follower that has discarded a response is told the offsets again": (
        "tests/broker/replication/test_fetch_sessions.py::"
        "test_a_follower_that_asks_again_without_progress_is_told_the_offsets_again"
    ),
    "a delayed fetch of a follower does not hold back the high watermark": (
        f"{_STANDING}::test_a_delayed_request_does_not_hold_back_the_high_watermark"
    ),
    "a late request from before a follower's restart is ignored": (
        "tests/broker/replication/test_partition.py::test_fetches_from_before_a_restart_are_ignored"
    ),
    "a follower requests discarded records again, even at the same offset": (
        "tests/broker/replication/test_fetcher_session.py::"
        "test_discarded_records_are_requested_again_at_the_same_offset"
    ),
    "a follower that its leader does not know yet has to ask again": (
        f"{_STANDING}::test_a_follower_unknown_to_the_leader_has_to_retry"
    ),
    "a follower replaces a connection without responses": (
        f"{_CUTS}::test_a_cut_between_two_brokers_delays_writes_for_seconds_and_none_after_the_repair[13]"
    ),
    "a controller replaces a connection without responses": (
        f"{_CUTS}::test_a_controller_is_reachable_at_once_after_a_cut[9]"
    ),
    "no more requests are sent on a connection with an overdue response": (
        "tests/client/cluster/network/test_time_outs.py::"
        "test_after_a_timeout_a_broker_gets_a_new_connection"
    ),
    "a follower that is cut off leaves the ISR before replica.lag.time.max.ms": (
        f"{_FOLLOWER_LINKS}::test_a_disconnected_follower_is_removed_sooner_than_a_slow_one"
    ),
    "a follower that cannot write leaves the ISR at once": (
        f"{_STORIES}::test_writes_do_not_wait_for_a_follower_that_cannot_write[write]"
    ),
    "a follower that acks=all needs does not leave the ISR early": (
        f"{_FOLLOWER_LINKS}::test_no_follower_needed_for_min_isr_is_removed_early"
    ),
    "a leader that was paused does not mistake its followers for disconnected": (
        f"{_FOLLOWER_LINKS}::test_a_leader_that_was_paused_does_not_give_up_its_followers"
    ),
    "a follower with a slow disk still shows that it is alive": (
        f"{_CUTS}::test_a_follower_with_a_slow_disk_does_not_count_as_disconnected"
    ),
    "a follower with an unstable link rejoins the ISR later each time": (
        f"{_FOLLOWER_LINKS}::test_a_link_that_fails_repeatedly_is_trusted_later_each_time"
    ),
    "a leader without a lease acknowledges acks=1 only as it would acks=all": (
        f"{_NO_LEASE}::test_a_leader_that_was_replaced_while_it_stalled_acknowledges_nothing"
    ),
    "a leader without a lease stops if other brokers are silent or know that it is fenced": (
        f"{_NO_LEASE}::test_a_leader_stops_as_soon_as_another_broker_knows_that_it_is_fenced"
    ),
    "a leader without a lease needs min.insync.replicas for every write": (
        f"{_NO_LEASE}::{_NEEDS_LEASE}[below the minimum]"
    ),
    "a leader needs its lease if an unclean election could replace it": (
        f"{_NO_LEASE}::{_NEEDS_LEASE}[unclean elections]"
    ),
    "a leader that was asked to resign does not go on without a lease": (
        f"{_REPLACED}::test_a_leader_that_has_handed_over_never_reports_its_old_end[controllers]"
    ),
    "DeleteRecords needs a lease": f"{_NO_LEASE}::test_deleting_records_needs_the_lease",
    "fenced topics need a lease": (f"{_NO_LEASE}::test_a_fenced_topic_needs_the_lease"),
    "a coordinator without a lease responds only once other brokers have confirmed it": (
        f"{_NO_LEASE}::test_a_replaced_coordinator_tells_no_outdated_offsets[controllers]"
    ),
    "a coordinator without a lease expires nobody right after a stall": (
        f"{_NO_LEASE}::test_a_coordinator_expires_nobody_right_after_a_stall"
    ),
    "a slow follower leaves only if min.insync.replicas and a second copy remain": (
        f"{_SLOW}::test_a_slow_follower_stays_if_acks_all_needs_it"
    ),
    "a broker is slow only if the other replicas are not": (
        f"{_HOLD_UPS}::test_nobody_is_slow_if_another_replica_is_late_as_well[follower]"
    ),
    "distance does not make a follower slow": (f"{_SLOW}::test_a_distant_follower_stays"),
    "a leader relies on its lease only until that expires": (
        "tests/broker/replication/test_lease.py::test_a_leader_accepts_writes_until_its_lease_expires"
    ),
    "acks=all waits for the high watermark": _ON_DISK,
    "the event loop does not write while the disk queue is writing": (
        "tests/broker/log/test_at_once.py::test_queued_writes_come_first"
    ),
    "the high watermark never moves back": (
        "tests/broker/replication/test_partition.py::"
        "test_the_high_watermark_is_the_lowest_end_and_never_decreases"
    ),
    "a replica that is being added to the ISR already counts (maximal ISR)": (
        f"{_DIVERGENCE}::test_an_unconfirmed_isr_expansion_counts_for_the_high_watermark[refused]"
    ),
    "a leader counts only records that are on its own disk": _ON_DISK,
    "a follower acknowledges only records that are on its disk": _ON_DISK,
    "a retried batch is not written twice": (
        "tests/broker/log/test_cores.py::test_retries_of_the_last_five_batches_are_recognized"
    ),
    "no batch overtakes one that its producer has to retry": (
        "tests/broker/replication/test_retried_batches.py::"
        "test_no_batch_overtakes_one_that_was_rejected_without_a_lease[a new producer]"
    ),
    "a new leader does not mistake a producer's second batch for its first": (
        "tests/broker/replication/test_retried_batches.py::"
        "test_the_second_batch_is_not_accepted_while_the_old_leader_may_have_the_first"
    ),
    "followers learn the sequence numbers of producers": (
        "tests/broker/replication/test_acknowledging.py::test_the_next_leader_recognizes_a_retry"
    ),
    "a restarted replica knows the sequence numbers of producers": (
        "tests/broker/log/test_compaction.py::"
        "test_a_producers_last_batch_is_kept_for_its_sequence_number"
    ),
    "a replica joins the ISR only after it has caught up": (
        "tests/broker/replication/test_partition.py::test_a_follower_with_all_committed_records_joins_the_isr"
    ),
    "only a refused connection proves that a process is dead, not a timeout": (
        "tests/controller/node/test_port_probe.py::test_only_a_refused_connection_proves_that_a_process_is_dead"
    ),
    "a broker's session lasts longer than its lease": (
        f"{_CONTROLLER}::test_an_unresponsive_leader_is_not_replaced_before_its_lease_expires"
    ),
    "a follower deletes no records that its leader still has": (
        f"{_DIVERGENCE}::test_a_follower_returns_only_committed_records"
    ),
    "a reopened log keeps its start offset": (
        "tests/broker/replication/test_apply_metadata.py::test_a_start_opens_all_replicas_before_it_looks_for_stray_logs"
    ),
    "a standby coordinator forgets records that were truncated": (
        "tests/broker/coordinator/runtime/test_standby.py::"
        "test_a_standby_notices_a_truncation_during_its_read"
    ),
    "a new coordinator finds offsets of topics that were deleted": (
        f"{_CLEANUP}::test_a_new_coordinator_finds_topics_that_were_created_again"
    ),
    "a tombstone never follows a commit that is being replicated": (
        f"{_CLEANUP}::test_a_tombstone_does_not_delete_a_commit_for_the_new_topic"
    ),
    "a new coordinator loads what was committed": (
        "tests/broker/coordinator/runtime/test_runtime.py::"
        "test_only_the_last_record_of_a_key_is_replayed"
    ),
    "acks=all requires min.insync.replicas": f"{_DIVERGENCE}::{_BELOW_MIN_ISR}",
    "the high watermark does not advance below min.insync.replicas": (
        f"{_DIVERGENCE}::{_BELOW_MIN_ISR}"
    ),
    "a rejected ISR change is forgotten only if it was certainly not made": (
        f"{_DIVERGENCE}::test_an_unconfirmed_isr_expansion_counts_for_the_high_watermark[refused]"
    ),
    "flush.messages=1 syncs before acknowledging": f"{_FAULTS}::{_FAILED_SYNC}",
    "nothing is acknowledged after a failed write": f"{_FAULTS}::{_FAILED_SYNC}",
    "a batch out of sequence is rejected": (
        "tests/broker/log/test_cores.py::test_retries_of_the_last_five_batches_are_recognized"
    ),
    "an ISR change based on an old partition epoch is rejected": f"{_CONTROLLER}::{_COMPARES}",
    "a fenced broker cannot join the ISR (KIP-841)": f"{_CONTROLLER}::{_COMPARES}",
    "raising min.insync.replicas invalidates ISR changes in flight": (
        f"{_MINIMUM}::test_a_minimum_that_was_lowered_and_raised_again_is_not_skipped"
    ),
    "lowering min.insync.replicas clears the eligible leader replicas (KIP-966)": (
        f"{_CONTROLLER}::test_lowering_min_isr_ends_the_eligibility_of_removed_replicas[yes]"
    ),
    "a leader proposes no ISR change while its metadata is older than the last response": (
        f"{_MINIMUM}::test_a_move_to_more_replicas_raises_the_minimum_in_the_same_entry"
    ),
    "a broker applies a new min.insync.replicas before the ISR that comes with it": (
        "tests/broker/replication/test_minimum.py::"
        "test_a_higher_minimum_applies_to_the_isr_that_arrives_with_it[yes]"
    ),
    "a controller grants leases only while it has one itself": (
        "tests/system/simulation/test_leases.py::"
        "test_a_controller_that_may_have_been_replaced_grants_no_lease"
    ),
    "a restarted broker does not resume the leadership it had before": (
        "tests/system/simulation/test_scripted.py::"
        "test_a_restarted_leader_that_lost_records_does_not_lead_before_it_has_registered"
    ),
    "a broker that is about to be fenced gets no new lease": (
        f"{_CONTROLLER}::test_a_broker_gets_no_lease_before_it_has_applied_its_fencing"
    ),
    "only replicas in the ISR or ELR can be elected": (
        f"{_CONTROLLER}::test_a_lost_page_cache_removes_a_replica_from_isr_and_elr"
    ),
    "a new controller waits until the leases of the old one have expired": (
        f"{_CONTROLLER}::test_a_new_controller_drops_uncommitted_state_and_renews_sessions"
    ),
    "a host that lost its page cache leaves ISR and ELR": (
        f"{_CONTROLLER}::test_a_lost_page_cache_removes_a_replica_from_isr_and_elr"
    ),
    "a log directory restored from an old copy does not lead": (
        "tests/controller/control/test_last_known.py::"
        "test_an_old_copy_of_a_disk_does_not_lead_before_the_others"
    ),
    "a replica on a new, empty disk does not lead if another may have acknowledged records": (
        "tests/controller/control/test_last_known.py::"
        "test_a_replaced_disk_does_not_lead_if_another_has_the_acknowledged_records"
    ),
    "if no replica can be trusted, the most complete log leads (KIP-966)": (
        f"{_RECOVERY}::test_the_longest_log_leads_even_before_the_last_known_replica"
    ),
    "an election waits for replicas that may have more than the last known leader": (
        f"{_RECOVERY}::test_a_replica_that_left_cleanly_can_lead"
    ),
    "a reported log end counts only until that broker restarts": (
        f"{_RECOVERY}::test_a_log_end_from_an_earlier_incarnation_is_ignored"
    ),
    "a replica reports its log end only while there is no leader": (
        "tests/broker/replication/test_log_ends.py::"
        "test_the_log_end_is_reported_if_nobody_leads_in_the_requested_epoch"
    ),
    "records lost in a power failure are not expected by later starts": (
        "tests/broker/log/test_recovery.py::"
        "test_later_starts_do_not_miss_records_lost_in_a_power_failure"
    ),
    "a leader that was asked to resign accepts no more writes": (
        f"{_WRITERS}::test_a_leader_that_was_asked_to_resign_rejects_writes"
    ),
    "a broker that shuts down accepts no more writes": (
        f"{_WRITERS}::test_a_stopping_broker_rejects_writes"
    ),
    "a request from an earlier registration of a broker is rejected": (
        f"{_CONTROLLER}::{_EARLIER_LIFE}"
    ),
    "an ISR change is rejected if a member has restarted since (KIP-903)": (
        f"{_CONTROLLER}::{_EARLIER_LIFE}"
    ),
    "a lease starts when the heartbeat is sent, not when the response arrives": (
        "tests/broker/membership/test_broker_lifecycle.py::test_a_lease_starts_when_the_heartbeat_is_sent"
    ),
    "leader epochs are truncated together with the log": (
        "tests/broker/log/test_cores.py::test_epoch_lookups_follow_kip_279"
    ),
    "a torn batch at the end of a log is detected by its checksum": (
        "tests/broker/log/test_recovery.py::"
        "test_an_invalid_last_batch_is_truncated_only_if_a_crash_can_explain_it[yes]"
    ),
    "a last batch that is complete but invalid counts as damage": (
        "tests/broker/log/test_recovery.py::test_zeros_instead_of_the_last_batch_are_not_truncated"
    ),
    "damage in the middle of a log is not truncated like a torn end": (
        "tests/broker/log/test_recovery.py::"
        "test_a_corrupt_log_stays_offline_and_does_not_affect_the_others"
    ),
    "a log that ends below its recovery point counts as damaged": (
        "tests/broker/log/test_recovery.py::"
        "test_a_log_that_ends_below_its_recovery_point_is_corrupt[True]"
    ),
    "a consumer rejects damaged records": (
        "tests/client/protocol/record_batch/test_damage.py::test_a_corrupt_record_is_rejected_by_the_consumer"
    ),
    "a read checks the batches from a file": (
        "tests/system/simulation/test_repair.py::test_a_consumer_of_a_damaged_leader_gets_every_record"
    ),
    "a repair copies only from a leader that has proved intact": (
        "tests/system/simulation/test_repair.py::test_nothing_is_copied_from_a_release_that_cannot_check"
    ),
    "a repair keeps the new copy offline until it has caught up": (
        "tests/system/simulation/test_repair.py::test_the_leader_does_not_count_the_old_log_for_the_new_one"
    ),
    "a repair waits until followers have the acknowledged records": (
        "tests/system/simulation/test_repair.py::test_a_damaged_leader_keeps_records_that_only_it_has"
    ),
    "a repair keeps the old files after an unclean election": (
        "tests/system/simulation/test_repair.py::test_old_files_stay_if_the_sources_are_lost_during_the_copy"
    ),
    "a follower checks the batches that it copies": (
        "tests/broker/log/test_recovery.py::test_a_follower_rejects_batches_corrupted_in_transit"
    ),
    "each batch of a producer gets its own sequence numbers": (
        f"{_PRODUCER}::test_records_lost_by_an_unclean_election_do_not_stop_the_producer"
    ),
    "a producer starts a new epoch at sequence number 0": (
        "tests/client/producer/test_idempotence.py::"
        "test_a_new_epoch_begins_at_sequence_0_and_is_not_proven"
    ),
    "a leader tells followers and consumers where logs diverge": (
        f"{_DIVERGENCE}::test_a_consumer_learns_that_records_it_read_were_truncated"
    ),
    "a follower truncates to the point of divergence, not to its high watermark (KIP-101)": (
        f"{_DIVERGENCE}::test_epochs_unknown_to_the_leader_are_skipped_one_by_one"
    ),
    "a truncation considers the leader epochs of both logs (KIP-279)": (
        f"{_DIVERGENCE}::test_a_follower_truncates_to_its_own_end_of_the_common_epoch"
    ),
    "consumers cannot read beyond the high watermark": (
        f"{_DIVERGENCE}::test_a_follower_returns_only_committed_records"
    ),
    "older metadata does not change the role of a replica": (
        "tests/broker/replication/test_partition.py::test_an_older_epoch_is_ignored"
    ),
    "a request with an old leader epoch is rejected": (
        f"{_DIVERGENCE}::test_a_fetch_with_another_leader_epoch_is_rejected"
    ),
    "read_committed consumers stop before an open transaction": (
        "tests/broker/replication/test_read_committed.py::"
        "test_every_replica_returns_records_up_to_the_oldest_open_transaction"
    ),
    "a transaction has ended only when its marker is committed": (
        "tests/broker/log/test_last_stable_offset.py::"
        "test_a_transaction_is_unstable_until_its_marker_is_committed"
    ),
    "the first batch of a transaction is verified with its coordinator (KIP-890)": (
        "tests/broker/log/test_producer_rules.py::"
        "test_the_first_batch_of_a_transaction_needs_verification"
    ),
    "a verification by the coordinator expires with its transaction": (
        "tests/broker/log/test_producer_rules.py::"
        "test_a_late_verification_of_a_completed_transaction_is_ignored"
    ),
    "a late marker does not end the next transaction (KIP-890)": (
        "tests/broker/log/test_producer_rules.py::"
        "test_a_late_marker_does_not_end_the_next_transaction"
    ),
    "a replaced coordinator cannot end transactions": (
        "tests/broker/log/test_producer_rules.py::test_markers_of_an_old_coordinator_are_rejected"
    ),
    "a reopened log knows which transactions were aborted": (
        "tests/broker/log/test_transactions.py::test_the_log_knows_open_and_aborted_transactions[0]"
    ),
    "in compaction, an aborted record does not replace older ones": (
        "tests/broker/log/test_compaction_rules.py::"
        "test_only_committed_transactions_replace_older_records"
    ),
    "compaction keeps a marker while records of its transaction remain": (
        "tests/broker/log/test_compaction_rules.py::test_a_marker_is_removed_some_time_after_its_transaction"
    ),
    "offsets committed in a transaction count only if it commits": (
        f"{_OPEN_OFFSETS}::test_an_aborted_offset_is_never_visible"
    ),
    "the last offset written counts, no matter when its transaction ends": (
        f"{_OPEN_OFFSETS}::test_the_last_written_offset_wins_whichever_transaction_ends_first"
    ),
    "deleted offsets do not return when a transaction commits": (
        f"{_OPEN_OFFSETS}::test_deleted_offsets_do_not_return_with_a_transaction"
    ),
    "a member of an old generation cannot commit in a transaction (KIP-447)": (
        f"{_OPEN_OFFSETS}::test_a_member_can_commit_during_the_next_rebalance"
    ),
    "a new coordinator knows which offsets were aborted": (
        "tests/broker/coordinator/runtime/test_loading.py::"
        "test_only_the_last_record_of_each_key_is_replayed_from_thousands_of_transactions"
    ),
    "a consumer that gets a partition waits for its predecessor's transaction (KIP-447)": (
        "tests/broker/handlers/test_transaction_offsets.py::"
        "test_an_offset_is_unstable_while_a_transaction_may_replace_it"
    ),
    "a member revokes its lost partitions before it gets the next epoch (KIP-848)": (
        f"{_CONSUMER_GROUPS}::test_a_partition_moves_after_its_owner_has_revoked_it"
    ),
    "no member gets a partition that another one still has (KIP-848)": (
        f"{_CONSUMER_GROUPS}::test_a_partition_moves_after_its_owner_has_revoked_it"
    ),
    "members learn only what is committed (KIP-848)": (
        f"{_CONSUMER_GROUPS}::test_members_learn_only_committed_assignments"
    ),
    "changes that the log rejects have no effect on a group (KIP-848)": (
        f"{_CONSUMER_GROUPS}::test_changes_that_the_log_rejects_are_undone"
    ),
    "a replaced leader of a share partition can no longer change its state (KIP-932)": (
        "tests/broker/addons/queues/test_persister.py::"
        "test_a_leader_that_was_replaced_can_write_no_more"
    ),
    "the next leader of a share partition knows which jobs are done (KIP-932)": (
        "tests/broker/addons/queues/test_partition.py::"
        "test_no_record_is_lost_and_none_comes_again_once_accepted[0]"
    ),
    "the next leader of a share partition writes the dead letters that are due (KIP-1191)": (
        "tests/broker/handlers/test_dead_letters.py::"
        "test_the_next_leader_writes_the_letters_that_are_due"
    ),
    "a dead letter is written only once no leader will deliver its job again (KIP-1191)": (
        "tests/broker/handlers/test_dead_letters.py::"
        "test_no_letter_is_written_before_the_persister_knows_of_it"
    ),
    "a job is delivered no more often than the limit allows (KIP-932)": (
        "tests/broker/addons/queues/test_partition.py::"
        "test_a_record_is_given_up_after_its_last_delivery"
    ),
    "a group coordinator applies transaction markers": (
        "tests/broker/coordinator/runtime/test_runtime.py::"
        "test_transactional_writes_and_their_marker_are_replayed_in_log_order"
    ),
    "a broker without support for transactions cannot join a cluster that uses them": (
        "tests/controller/control/test_features.py::"
        "test_a_broker_that_does_not_support_an_enabled_feature_cannot_register"
    ),
    "the outcome of a transaction cannot change once it is decided": (
        f"{_TRANSACTIONS}::test_a_decided_commit_cannot_be_aborted"
    ),
    "a new coordinator completes transactions whose outcome is decided": (
        f"{_TRANSACTIONS}::test_a_new_coordinator_completes_a_decided_transaction"
    ),
    "a transaction begins only after the previous one has ended in all partitions": (
        f"{_TRANSACTIONS}::test_a_transaction_is_complete_once_all_partitions_have_their_marker"
    ),
    "a producer that was replaced cannot end a transaction": (
        f"{_TRANSACTIONS}::test_a_fenced_producer_cannot_write_in_a_transaction"
    ),
    "a producer is fenced when its transaction times out": (
        f"{_TRANSACTIONS}::test_a_producer_is_fenced_when_its_transaction_times_out"
    ),
    "a broker answers a read of shared state with everything that was committed before": (
        "tests/broker/addons/locks/test_access.py::"
        "test_a_read_waits_until_this_broker_has_what_was_committed_before"
    ),
    "a new controller gives each session its full time to live": f"{_SHARED_STATE}::{_SESSION}",
    "a session lasts for its time to live after each renewal": f"{_SHARED_STATE}::{_SESSION}",
    "a watch of shared state fails if it needs changes that are no longer kept": (
        f"{_SHARED_STATE}::test_the_way_back_deletes_everything_but_tokens_still_grow"
    ),
    "a new owner of a lock writes only when no broker accepts an older token": (
        "tests/controller/addons/locks/test_requests.py::"
        "test_everywhere_waits_for_each_broker_that_could_accept_an_older_token"
    ),
    "a lock gets a new owner only when all brokers know that the previous one has left": (
        "tests/broker/addons/locks/test_access.py::"
        "test_a_new_owner_of_a_lock_is_known_to_all_brokers"
    ),
    "a topic with fencing.lock rejects records of the lock's former owners": (
        "tests/broker/addons/locks/test_fenced_topics.py::"
        "test_a_late_write_of_a_former_owner_is_refused_while_its_successor_writes"
    ),
    "changes of shared state beyond the rate limit have to wait": (
        f"{_SHARED_STATE}::test_changes_beyond_the_rate_wait_while_reads_and_ends_of_sessions_do_not"
    ),
    "a controller with a new directory votes only for candidates that know it": (
        "tests/controller/raft/test_new_directories.py::"
        "test_an_empty_directory_that_has_voted_and_was_restarted"
    ),
    "a controller directory that lost acknowledged entries has no vote": (
        f"{_STORIES}::test_a_node_restored_from_an_old_copy_has_no_vote_before_it_has_caught_up"
    ),
    "a broker that belongs to a cluster does not form another one": (
        f"{_STORIES}::test_brokers_without_any_metadata_log_do_not_form_a_new_cluster"
    ),
    "a cluster is formed only when all of its controllers have answered": (
        "tests/system/simulation/test_formation.py::"
        "test_the_first_start_waits_for_the_last_controller_and_may_be_interrupted"
    ),
    "a controller ignores the Raft messages of another metadata log": (
        "tests/system/simulation/test_formation.py::"
        "test_a_controller_with_data_does_not_join_a_cluster_that_was_formed_again[this]"
    ),
    "a broker does not register with the controllers of another metadata log": (
        "tests/system/simulation/test_formation.py::"
        "test_a_broker_with_data_does_not_join_controllers_that_were_all_replaced[running]"
    ),
    "a leader hands over only to a replica with its acknowledged records": (
        "tests/system/simulation/test_chosen_moves.py::"
        "test_a_leader_that_moves_away_stays_until_a_follower_has_the_records"
    ),
    "a stopping leader is followed by the longest log": (
        "tests/system/simulation/test_chosen_moves.py::"
        "test_a_stopping_leader_is_followed_by_the_replica_with_the_records"
    ),
    "a stopping leader waits for a follower with its acknowledged records": (
        "tests/system/simulation/test_chosen_moves.py::"
        "test_a_stopping_leader_waits_until_a_follower_has_the_records"
    ),
    "a broker stops only once it knows of its elections": (
        "tests/system/simulation/test_chosen_moves.py::"
        "test_a_successor_that_stops_before_it_knows_of_its_election_passes_the_records_on"
    ),
    "the epochs after a recovery depend on its time": (
        "tests/system/simulation/test_restored_controller.py::"
        "test_a_broker_that_misses_a_second_recovery_sets_aside_the_records_of_the_first"
    ),
    "a replaced leader's uncommitted records do not win a recovery": (
        "tests/controller/control/test_recovery.py::"
        "test_a_replaced_leader_does_not_win_with_records_that_nobody_has_copied[older]"
    ),
    "a sole voter with a log also listens before it leads": (
        "tests/system/simulation/test_restored_controller.py::"
        "test_a_founder_from_before_the_other_voters_serves_nobody_alone[1.16]"
    ),
    "acks=1 waits for all after the connection to the controller broke": (
        "tests/system/simulation/test_without_controllers.py::"
        "test_a_leader_whose_connections_are_reset_acknowledges_nothing_alone"
    ),
    "a second recovery from one copy repeats no leader epoch": (
        "tests/system/simulation/test_restored_controller.py::"
        "test_a_second_recovery_from_one_copy_repeats_no_epoch_and_no_producer_id[2]"
    ),
    "a sole voter from an old copy stops when a later voter calls": (
        "tests/system/simulation/test_restored_controller.py::"
        "test_a_founder_from_before_the_other_voters_stops_if_they_call_late"
    ),
    "a broker that may have been replaced sends its consumers away": (
        "tests/system/simulation/test_without_controllers.py::"
        "test_an_isolated_leader_sends_its_consumers_away[all]"
    ),
    "an unconfirmed leader does not reject positions beyond its log": (
        f"{_REPLACED}::test_a_replaced_leader_does_not_judge_later_positions"
    ),
    "a leader reports no end offset right after a pause": (
        f"{_REPLACED}::test_a_replaced_leader_never_reports_its_old_end"
    ),
    "a leader that has handed over reports no end offset": (
        f"{_REPLACED}::test_a_leader_that_has_handed_over_never_reports_its_old_end[controllers]"
    ),
    "a controller does not count its own pause against brokers": (
        "tests/system/simulation/test_stalls.py::"
        "test_the_only_controller_fences_nobody_for_its_own_pause"
    ),
    "an empty replica does not lead while another may have the last copy": (
        "tests/controller/control/test_recovery.py::"
        "test_empty_replicas_do_not_lead_while_another_may_have_the_last_copy"
    ),
    "replicas that a replacement put on one rack move apart again": (
        "tests/controller/control/test_rack_return.py::"
        "test_replicas_return_evenly_to_a_rack_that_is_back"
    ),
    "only a leader applies retention": f"{_DISASTER}[follower-retention]",
    "records and producers expire by the time that most clocks show": f"{_DISASTER}[clock-ahead]",
    "tombstones expire by the time that most clocks show": f"{_DISASTER}[clock-ahead]",
    "offsets expire by the time that most clocks show": f"{_DISASTER}[clock-ahead]",
    "transactional ids expire by the time that most clocks show": f"{_DISASTER}[clock-ahead]",
    "a clock that is behind writes no old timestamps": f"{_DISASTER}[clock-behind]",
    "deletions wait after all clocks have jumped": f"{_DISASTER}[clocks-jump]",
    "deletions wait only for a limited time": f"{_DISASTER}[clocks-jump]",
    "a single node notices a jump of its clock across a restart": f"{_DISASTER}[only-clock-jumps]",
    "a transaction from the future times out": f"{_DISASTER}[future-transaction]",
    "an offset beyond a lost end is moved back": f"{_DISASTER}[power-groups]",
    "no client gets an offset before it is checked": f"{_DISASTER}[power-groups]",
    "a queue beyond a lost end is moved back": f"{_DISASTER}[power-queue]",
    "a transaction that its coordinator has forgotten is aborted": f"{_DISASTER}[power-orphan]",
    "a forgotten transaction is not committed with the next one": f"{_DISASTER}[power-repeat]",
    "a transaction that its coordinator knows is not aborted": f"{_DISASTER}[power-synced]",
    "of evenly split clocks, the earlier ones delete": f"{_DISASTER}[split-ahead]",
    "a commit whose marker is lost stays a commit": f"{_DISASTER}[power-markers]",
    "abort markers are synced": f"{_DISASTER}[power-markers]",
    "later records do not join an orphan": f"{_DISASTER}[power-old-markers]",
    "a later marker does not end an orphan": f"{_DISASTER}[power-markers]",
    "after a power cut, offsets wait for their partitions' leaders": f"{_DISASTER}[power-late]",
    "transactions are synced if a topic is": f"{_DISASTER}[power-synced]",
    "files of a topic that the metadata never contained are not deleted": (
        "tests/broker/replication/test_strays.py::"
        "test_logs_of_topics_unknown_to_the_metadata_are_kept"
    ),
}
