"""The safeguards of the tested code, and a way to remove each one: a mutant for each.

A safeguard is identified by module, class (or None), function, the text to remove and its
replacement. The mutated function is compiled in its own module, and replaces the original there and
in every module that imported it; production code has no switch for this. Those of the Raft core are
in ``tests/controller/raft/simulated/test_sensitivity.py``.
"""

from __future__ import annotations

import importlib
import inspect
import sys
import textwrap
from collections.abc import Callable, Iterator
from contextlib import contextmanager
from dataclasses import dataclass
from typing import Any

from dev.simulation.cluster.applications import safeguards as of_consumers


@dataclass(frozen=True, slots=True)
class Safeguard:
    """``function`` of the class ``owner``, or of the module, without ``old``."""

    name: str
    module: str
    owner: str | None
    function: str
    old: str
    new: str


class SafeguardMovedError(AssertionError):
    """The text no longer occurs exactly once: update the registry to match the code."""


@contextmanager
def without(safeguard: Safeguard) -> Iterator[None]:
    """Run the block without the safeguard."""
    module = importlib.import_module(safeguard.module)
    holder = getattr(module, safeguard.owner) if safeguard.owner else module
    original = inspect.getattr_static(holder, safeguard.function)
    wrap: Callable[[Any], Any] = lambda function: function  # noqa: E731
    plain = original
    if isinstance(original, property):
        wrap, plain = property, original.fget
    elif isinstance(original, classmethod):
        wrap, plain = classmethod, original.__func__
    source = textwrap.dedent(inspect.getsource(plain))
    if source.count(safeguard.old) != 1:
        raise SafeguardMovedError(
            f"{safeguard.name}: {source.count(safeguard.old)} times in {safeguard.function}"
        )
    lines = source.replace(safeguard.old, safeguard.new).splitlines()
    while lines[0].startswith("@"):
        del lines[0]
    scope: dict[str, Any] = {}
    text = "from __future__ import annotations\n" + "\n".join(lines)
    exec(compile(text, f"<without {safeguard.name}>", "exec"), vars(module), scope)
    mutated = scope[safeguard.function]
    replaced: list[tuple[Any, str, Any]] = [(holder, safeguard.function, original)]
    setattr(holder, safeguard.function, wrap(mutated))
    if not safeguard.owner:
        for other in list(sys.modules.values()):
            if other is not module and getattr(other, safeguard.function, None) is original:
                setattr(other, safeguard.function, mutated)
                replaced.append((other, safeguard.function, original))
    try:
        yield
    finally:
        for where, name, value in replaced:
            setattr(where, name, value)


# name, location, removed text, replacement
_TABLE: list[tuple[str, str, str, str]] = [
    # -- wrong clocks and power cuts
    (
        "only a leader applies retention",
        "pegel_broker.log.manager.log_manager:LogManager.retention",
        "leads=leads(log)",
        "leads=True",
    ),
    (
        "records and producers expire by the time that most clocks show",
        "pegel_broker.node.log_maintenance:LogMaintenance._apply_retention",
        "self._clock.expiry_ms()",
        "self._clock.wall_ms()",
    ),
    (
        "tombstones expire by the time that most clocks show",
        "pegel_broker.log.compaction.cleaner:Cleaner._rules",
        "expiry_ms=self._expiry_ms(),",
        "",
    ),
    (
        "offsets expire by the time that most clocks show",
        "pegel_broker.coordinator.group.cleanup:_expired",
        "now.expiry_ms",
        "now.wall_ms",
    ),
    (
        "transactional ids expire by the time that most clocks show",
        "pegel_broker.coordinator.transaction.shard:TransactionShard._expire",
        "now.expiry_ms",
        "now.wall_ms",
    ),
    (
        "a clock that is behind writes no old timestamps",
        "pegel_broker.membership.cluster_clock:ClusterClock.wall_ms",
        "if own_ms < agreed_ms - TOLERANCE_MS",
        "if False",
    ),
    (
        "deletions wait after all clocks have jumped",
        "pegel_broker.membership.cluster_clock:ClusterClock.expiry_ms",
        " - self.held_back_ms()",
        "",
    ),
    (
        "deletions wait only for a limited time",
        "pegel_broker.membership.cluster_clock:ClusterClock._note_jumps",
        "while jumps and",
        "while False and",
    ),
    (
        "a single node notices a jump of its clock across a restart",
        "pegel_broker.membership.cluster_clock:ClusterClock._compare",
        "and saved is not None",
        "and False",
    ),
    (
        "a transaction from the future times out",
        "pegel_broker.coordinator.transaction.shard:TransactionShard._set_timeout",
        "known.timeout_ms",
        "2**62",
    ),
    (
        "an offset beyond a lost end is moved back",
        "pegel_broker.coordinator.lost_ends.offsets:OffsetCheck._commit",
        "old.offset > end",
        "False",
    ),
    (
        "no client gets an offset before it is checked",
        "pegel_broker.handlers.group_offsets:_shard_of",
        "if coordinators.offset_check.must_wait(shard, group_id, wanted):",
        "if False:",
    ),
    (
        "a queue beyond a lost end is moved back",
        "pegel_broker.addons.queues.leader.leader:ShareLeader._forget_lost_records",
        "if _reaches_beyond(persisted, end):",
        "if False:",
    ),
    (
        "a transaction that its coordinator has forgotten is aborted",
        "pegel_broker.coordinator.lost_ends.transactions:OrphanCheck._check_all",
        "self._end(suspect, commits=False)",
        "pass",
    ),
    (
        "a forgotten transaction is not committed with the next one",
        "pegel_broker.coordinator.lost_ends.transactions:OrphanCheck.end_older",
        "if orphan is None or",
        "if True or",
    ),
    (
        "a transaction that its coordinator knows is not aborted",
        "pegel_broker.coordinator.lost_ends.transactions:OrphanCheck._check_all",
        "_will_mark(state, suspect)",
        "False",
    ),
    (
        "transactions are synced if a topic is",
        "pegel_broker.replication.partition.metadata_cache:MetadataCache.topic_config",
        "self._syncs_transactions()",
        "False",
    ),
    (
        "of evenly split clocks, the earlier ones delete",
        "pegel_broker.membership.cluster_clock:ClusterClock.held_back_ms",
        "not self._is_confirmed or ",
        "",
    ),
    (
        "a commit whose marker is lost stays a commit",
        "pegel_broker.coordinator.lost_ends.transactions:OrphanCheck._check_all",
        "commits=True",
        "commits=False",
    ),
    (
        "abort markers are synced",
        "pegel_broker.log.partition_log:PartitionLog._end_transaction",
        "self._writer.sync_soon()",
        "pass",
    ),
    (
        "later records do not join an orphan",
        "pegel_broker.coordinator.transaction_verification:TransactionVerification.ask",
        "self._coordinators.orphans.is_unchecked(replica, producer_id)",
        "False",
    ),
    (
        "a later marker does not end an orphan",
        "pegel_broker.handlers.markers:_write",
        "broker.coordinators.orphans.must_wait(replica, marker, retries=is_from_coordinator)",
        "False",
    ),
    (
        "after a power cut, offsets wait for their partitions' leaders",
        "pegel_broker.coordinator.lost_ends.offsets:OffsetCheck.on_loaded",
        "self._has_lost_power()",
        "False",
    ),
    # -- acknowledgements
    (
        "a leader relies on its lease only until that expires",
        "pegel_broker.replication.partition.lease:Lease.holds",
        "now < self._until",
        "not self.is_revoked",
    ),
    (
        "a leader without a lease acknowledges acks=1 only as it would acks=all",
        "pegel_broker.replication.leader.appending:Appender.acks_instead_of_one",
        "else ACKS_ALL",
        "else ACKS_LEADER",
    ),
    (
        "a leader without a lease stops if other brokers are silent or know that it is fenced",
        "pegel_broker.replication.partition.standing:witnessed_standing",
        " and not witnesses.doubt(leader.maximal_isr)",
        "",
    ),
    (
        "a leader without a lease needs min.insync.replicas for every write",
        "pegel_broker.replication.leader.without_lease:WithoutLease._is_successor_in_sync",
        "if not replica.core.has_enough_in_sync(replica.min_insync_replicas):",
        "if False:",
    ),
    (
        "a leader needs its lease if an unclean election could replace it",
        "pegel_broker.replication.leader.without_lease:WithoutLease._is_successor_in_sync",
        "or not self._allows_unclean(replica)",
        "or True",
    ),
    (
        "a leader that was asked to resign does not go on without a lease",
        "pegel_broker.replication.partition.standing:witnessed_standing",
        " and not leader.resigned",
        "",
    ),
    (
        "DeleteRecords needs a lease",
        "pegel_broker.replication.leader.delete_records:RecordDeletion.delete_records",
        "self._authority.standing(replica, now).final is not SERVE",
        "not isinstance(replica.core.state, Leader)",
    ),
    (
        "fenced topics need a lease",
        "pegel_broker.replication.leader.appending:Appender._refusal",
        "standing.final is not SERVE",
        "False",
    ),
    (
        "a coordinator without a lease responds only once other brokers have confirmed it",
        "pegel_broker.replication.leader.authority:Authority.confirmation",
        "return self._without_lease.confirmation()",
        "return None",
    ),
    (
        "a coordinator without a lease expires nobody right after a stall",
        "pegel_broker.replication.partition.standing:witnessed_standing",
        "if is_recent",
        "if True",
    ),
    (
        "a leader that was asked to resign accepts no more writes",
        "pegel_broker.replication.leader.authority:Authority.standing",
        " or state.resigned",
        "",
    ),
    (
        "acks=all waits for the high watermark",
        "pegel_broker.replication.leader.producing:ProduceRequests._acknowledge",
        "everybody = acks == ACKS_ALL",
        "everybody = False",
    ),
    (
        "acks=all requires min.insync.replicas",
        "pegel_broker.replication.partition.partition:Partition.has_enough_in_sync",
        "len(state.isr) >= min(min_insync_replicas, state.replication_factor)",
        "True",
    ),
    (
        "the event loop does not write while the disk queue is writing",
        "pegel_broker.log.directory.log_directory:LogDirectory._may_write_at_once",
        "self._writing is None and now >= self._at_once_from and self.writes.is_idle",
        "now >= self._at_once_from",
    ),
    (
        "the high watermark waits for all in-sync replicas",
        "pegel_broker.replication.partition.partition:Partition.advance",
        "reached = min(reached, state.followers[replica].log_end_offset)",
        "pass",
    ),
    (
        "the high watermark never moves back",
        "pegel_broker.replication.partition.partition:Partition._advance_to",
        "if high_watermark <= self.high_watermark",
        "if high_watermark == self.high_watermark",
    ),
    (
        "the high watermark does not advance below min.insync.replicas",
        "pegel_broker.replication.partition.partition:Partition.advance",
        "if len(state.isr) <",
        "if False and len(state.isr) <",
    ),
    (
        "a replica that is being added to the ISR already counts (maximal ISR)",
        "pegel_broker.replication.partition.partition:Leader.maximal_isr",
        "if self.proposed is None:",
        "if True:",
    ),
    (
        "a leader counts only records that are on its own disk",
        "pegel_broker.replication.partition.replica:LocalReplica.advance",
        "log.stable_offset",
        "log.log_end_offset",
    ),
    (
        "a follower acknowledges only records that are on its disk",
        "pegel_broker.replication.follower.copying:RecordCopier.unwritten",
        "log.stable_offset < log.log_end_offset",
        "False",
    ),
    (
        "flush.messages=1 syncs before acknowledging",
        "pegel_broker.log.directory.log_directory:write_all",
        "for segment in batch.sync:",
        "for segment in ():",
    ),
    (
        "nothing is acknowledged after a failed write",
        "pegel_broker.log.directory.log_directory:LogDirectory._on_written",
        "if outcome.error is not None:",
        "if False:",
    ),
    (
        "a leader hands over only to a replica with its acknowledged records",
        "pegel_controller.control.handover:_successor",
        "if (key, r) not in handicaps.missing",
        "",
    ),
    (
        "a stopping leader is followed by the longest log",
        "pegel_controller.control.successors:Handicaps.best",
        "self.missing.get(replica, 0)",
        "0",
    ),
    (
        "a stopping leader waits for a follower with its acknowledged records",
        "pegel_controller.control.shutdowns:_lacks_successor",
        "return bool(candidates) and",
        "return False and",
    ),
    (
        "a broker stops only once it knows of its elections",
        "pegel_controller.control.shutdowns:Shutdowns._is_outdated",
        "return is_being_elected or",
        "return False and",
    ),
    (
        "the epochs after a recovery depend on its time",
        "pegel_controller.metadata.quorum_recovery:first_epoch",
        " + skipped",
        "",
    ),
    (
        "a replaced leader's uncommitted records do not win a recovery",
        "pegel_controller.control.recovery:_is_stale",
        "return newest < epoch and",
        "return False and",
    ),
    (
        "a sole voter with a log also listens before it leads",
        "pegel_controller.raft.node:RaftNode.__init__",
        "if options.forming_wait:",
        "if server.is_empty and options.forming_wait:",
    ),
    (
        "acks=1 waits for all after the connection to the controller broke",
        "pegel_broker.replication.leader.authority:Authority.on_controller_disconnected",
        "= True",
        "= False",
    ),
    (
        "a second recovery from one copy repeats no leader epoch",
        "pegel_controller.control.recovery:Recoveries.with_unused_epoch",
        "if round_ is not None and",
        "if False and",
    ),
    (
        "a sole voter from an old copy stops when a later voter calls",
        "pegel_controller.node.formation:Formation.check_callers",
        "if is_same_history and",
        "if False and",
    ),
    (
        "a broker that may have been replaced sends its consumers away",
        "pegel_broker.replication.leader.reading:ConsumerReader.read",
        "standing.at_end is REFUSE",
        "False",
    ),
    (
        "an unconfirmed leader does not reject positions beyond its log",
        "pegel_broker.replication.leader.reading:ConsumerReader.read",
        "standing.beyond is REFUSE",
        "False",
    ),
    (
        "a leader reports no end offset right after a pause",
        "pegel_broker.replication.leader.list_offsets:list_offset",
        "rule is WAIT",
        "False",
    ),
    (
        "a leader that has handed over reports no end offset",
        "pegel_broker.replication.partition.standing:witnessed_standing",
        "if leader.resigned else",
        "if False else",
    ),
    (
        "a controller does not count its own pause against brokers",
        "pegel_controller.node.leadership:Leadership._puts_off",
        "return times <= PUT_OFF_MAX",
        "return False",
    ),
    # -- duplicates and order
    (
        "a retried batch is not written twice",
        "pegel_broker.log.producers.producer_state:ProducerTable.check",
        "for batch in reversed(producer.batches):",
        "for batch in ():",
    ),
    (
        "a batch out of sequence is rejected",
        "pegel_broker.log.producers.producer_state:ProducerTable.check",
        "if first != expected:",
        "if False:",
    ),
    (
        "no batch overtakes one that its producer has to retry",
        "pegel_broker.replication.leader.appending:Appender.append",
        "self._retried_batches or",
        "False or",
    ),
    (
        "a new leader does not mistake a producer's second batch for its first",
        "pegel_broker.replication.partition.partition:Partition.is_new",
        "return ",
        "return False and ",
    ),
    (
        "followers learn the sequence numbers of producers",
        "pegel_broker.log.partition_log:PartitionLog._append",
        "if header.producer_id >= 0:",
        "if header.producer_id >= 0 and header.partition_leader_epoch < 0:",
    ),
    (
        "a restarted replica knows the sequence numbers of producers",
        "pegel_broker.log.producers.replay:ProducerReplay.finish",
        "return self._table",
        "return ProducerTable()",
    ),
    # -- in-sync replicas
    (
        "a replica joins the ISR only after it has caught up",
        "pegel_broker.replication.partition.isr:ReplicaProgress.may_join",
        "return ",
        "return True or ",
    ),
    (
        "a rejected ISR change is forgotten only if it was certainly not made",
        "pegel_broker.replication.partition.partition:Partition.on_isr_refused",
        "and definite",
        "",
    ),
    (
        "an ISR change based on an old partition epoch is rejected",
        "pegel_controller.control.elections:_check",
        "if item.partition_epoch < old.partition_epoch:",
        "if False:",
    ),
    (
        "an ISR change is rejected if a member has restarted since (KIP-903)",
        "pegel_controller.control.elections:_check",
        "if member.broker_epoch not in (-1, broker.broker_epoch):",
        "if False:",
    ),
    (
        "a fenced broker cannot join the ISR (KIP-841)",
        "pegel_controller.control.elections:_check",
        "if broker is None or not broker.eligible_for((item.topic_id, item.partition)):",
        "if broker is None:",
    ),
    (
        "raising min.insync.replicas invalidates ISR changes in flight",
        "pegel_controller.control.elections:adopt_minimum",
        "if old.leader != NO_LEADER and",
        "if False and",
    ),
    (
        "lowering min.insync.replicas clears the eligible leader replicas (KIP-966)",
        "pegel_controller.control.elections:adopt_minimum",
        "elif (old.elr or old.last_known_elr) and",
        "elif False and",
    ),
    (
        "a leader proposes no ISR change while its metadata is older than the last response",
        "pegel_broker.replication.partition.partition:Partition.wanted_isr",
        "if state.reported_partition_epoch < state.partition_epoch:",
        "if False:",
    ),
    (
        "a broker applies a new min.insync.replicas before the ISR that comes with it",
        "pegel_broker.replication.manager:ReplicaManager.apply",
        "self._configs.apply_minimums(delta)",
        "pass",
    ),
    # -- broken connections
    (
        "a delayed fetch of a follower does not hold back the high watermark",
        "pegel_broker.replication.partition.replica:LocalReplica.ask_again",
        "if waiter is not but_for",
        "if False",
    ),
    (
        "a late request from before a follower's restart is ignored",
        "pegel_broker.replication.partition.partition:Partition.on_fetch",
        "if UNKNOWN_EPOCH < broker_epoch < progress.broker_epoch:",
        "if False:",
    ),
    (
        "a follower requests discarded records again, even at the same offset",
        "pegel_broker.replication.follower.fetcher_session:FetcherSession.leave_out",
        "following.asked = None",
        "pass",
    ),
    (
        "a follower that its leader does not know yet has to ask again",
        "pegel_broker.replication.partition.replica:LocalReplica.check_follower",
        "if follower not in state.followers:",
        "if False:",
    ),
    (
        "a follower replaces a connection without responses",
        "pegel_broker.replication.follower.leader_connection:LeaderConnection.abandon",
        "_settle(self._awaited, None)",
        "pass",
    ),
    (
        "a controller replaces a connection without responses",
        "pegel_controller.rpc.links:_Link.is_silent",
        "return ",
        "return False and ",
    ),
    (
        "no more requests are sent on a connection with an overdue response",
        "pegel.cluster.network.pool:ConnectionPool.ready",
        "if connection.overdue:",
        "if False:",
    ),
    (
        "a follower that is cut off leaves the ISR before replica.lag.time.max.ms",
        "pegel_broker.replication.partition.follower_links:FollowerLinks.trouble",
        "if follower in self.silent:",
        "if False:",
    ),
    (
        "a follower that cannot write leaves the ISR at once",
        "pegel_broker.replication.partition.alter_partition:AlterPartitionManager.on_room",
        "full.add(follower)",
        "pass",
    ),
    (
        "a slow follower leaves only if min.insync.replicas and a second copy remain",
        "pegel_broker.replication.partition.partition:Partition.wanted_isr",
        "max(enough, COPIES_MIN)",
        "0",
    ),
    (
        "a broker is slow only if the other replicas are not",
        "pegel_broker.replication.partition.hold_ups:HoldUps._evidence_against",
        "CONTRAST * median_high(others)",
        "0",
    ),
    (
        "distance does not make a follower slow",
        "pegel_broker.replication.partition.pace:ReplicaPace._check_samples",
        " + 2 * self._round_trip(broker)",
        "",
    ),
    (
        "a follower that acks=all needs does not leave the ISR early",
        "pegel_broker.replication.partition.partition:Partition.wanted_isr",
        "if len(wanted - followers) >= needed:",
        "if True:",
    ),
    (
        "a leader that was paused does not mistake its followers for disconnected",
        "pegel_broker.replication.partition.follower_links:FollowerLinks.look",
        "max(at, awake)",
        "at",
    ),
    (
        "a follower with a slow disk still shows that it is alive",
        "pegel_broker.replication.follower.fetcher:ReplicaFetcher._keep_alive",
        "self._leader.send(request)",
        "pass",
    ),
    (
        "a follower with an unstable link rejoins the ISR later each time",
        "pegel_broker.replication.partition.follower_links:FollowerLinks.trouble",
        "self._probations[follower].lasts(now)",
        "False",
    ),
    (
        "an empty replica is not mistaken for the one that was there before",
        "pegel_controller.control.partitions:change_to",
        "resigned or goes",
        "resigned",
    ),
    # -- leader election
    (
        "only replicas in the ISR or ELR can be elected",
        "pegel_controller.control.partitions:_elect",
        "for replica in trusted:",
        "for replica in old.replicas:",
    ),
    (
        "a replica on a new, empty disk does not lead if another may have acknowledged records",
        "pegel_controller.control.partitions:_last_known",
        "if was_known and not (emptied and (trusted or known)):",
        "if was_known:",
    ),
    (
        "if no replica can be trusted, the most complete log leads (KIP-966)",
        "pegel_controller.control.recovery:Recoveries._elect",
        "ranking = self.ranking(proposed, key)",
        "ranking = (first,)",
    ),
    (
        "an election waits for replicas that may have more than the last known leader",
        "pegel_controller.control.recovery:Recoveries._elect",
        "if late and now < round_.since + self.timeout:",
        "if first not in ends:",
    ),
    (
        "a reported log end counts only until that broker restarts",
        "pegel_controller.control.recovery:Recoveries.ends",
        "and brokers[replica].broker_epoch == epoch",
        "",
    ),
    (
        "a replica reports its log end only while there is no leader",
        "pegel_broker.replication.metadata.log_ends:log_ends",
        "isinstance(state, Idle) and state.epoch == epoch and",
        "",
    ),
    (
        "records lost in a power failure are not expected by later starts",
        "pegel_broker.log.manager.open_directory:_lower_high_watermarks",
        "if rows != checkpointed:",
        "if False:",
    ),
    (
        "a host that lost its page cache leaves ISR and ELR",
        "pegel_controller.control.brokers:_lost_data",
        "return not request.clean_shutdown",
        "return False and not request.clean_shutdown",
    ),
    (
        "a log directory restored from an old copy does not lead",
        "pegel_controller.control.brokers:_is_old_copy",
        "return bool(known)",
        "return False and bool(known)",
    ),
    (
        "only a refused connection proves that a process is dead, not a timeout",
        "pegel_controller.node.port_probe:process_is_gone",
        "except (OSError, TimeoutError):\n            return False",
        "except (OSError, TimeoutError):\n            return True",
    ),
    (
        "a broker's session lasts longer than its lease",
        "pegel_controller.control.brokers:BrokerControl.heartbeat",
        "session.deadline = now + self._timeout_of(broker_id)",
        "session.deadline = now + 0.45",
    ),
    (
        "a new controller waits until the leases of the old one have expired",
        "pegel_controller.control.brokers:BrokerControl.take_over",
        "now + self.options.first_heartbeat_timeout",
        "now + 0.05",
    ),
    (
        "a controller grants leases only while it has one itself",
        "pegel_controller.node.leadership:Leadership.respond",
        "if not result.records and not self._raft.lease_valid(self._clock.monotonic()):",
        "if False:",
    ),
    (
        "a lease starts when the heartbeat is sent, not when the response arrives",
        "pegel_broker.membership.broker_lifecycle:BrokerSession._heartbeat",
        "self._listener.on_lease(sent_at +",
        "self._listener.on_lease(self._world.clock.monotonic() +",
    ),
    (
        "a broker that is about to be fenced gets no new lease",
        "pegel_controller.control.brokers:BrokerControl.heartbeat",
        "0 if fenced else",
        "",
    ),
    (
        "a broker that shuts down accepts no more writes",
        "pegel_broker.replication.partition.lease:Lease.retire",
        "self._retired = True",
        "return",
    ),
    (
        "a request from an earlier registration of a broker is rejected",
        "pegel_controller.control.brokers:check_epoch",
        "if broker.broker_epoch == broker_epoch",
        "if True",
    ),
    (
        "a restarted broker does not resume the leadership it had before",
        "pegel_broker.membership.broker_lifecycle:BrokerSession._has_this_incarnation",
        "return broker is not None",
        "return True or broker is not None",
    ),
    # -- diverging logs
    (
        "a request with an old leader epoch is rejected",
        "pegel_broker.replication.partition.partition:Partition.check_leader",
        "if 0 <= current_leader_epoch != state.epoch:",
        "if False:",
    ),
    (
        "a leader tells followers and consumers where logs diverge",
        "pegel_broker.replication.leader.reading:FetchReader._diverges",
        "if epoch < item.last_fetched_epoch or end_offset < item.fetch_offset:",
        "if False:",
    ),
    (
        "a follower truncates to the point of divergence, not to its high watermark (KIP-101)",
        "pegel_broker.replication.follower.copying:RecordCopier._truncation_offset",
        "epoch, end = data",
        "return replica.core.high_watermark\n    epoch, end = data",
    ),
    (
        "a truncation considers the leader epochs of both logs (KIP-279)",
        "pegel_broker.replication.follower.copying:RecordCopier._truncation_offset",
        "return min(end, own_end)",
        "return end",
    ),
    (
        "older metadata does not change the role of a replica",
        "pegel_broker.replication.partition.partition:Partition.update",
        "if epoch < state.epoch:",
        "if False:",
    ),
    (
        "leader epochs are truncated together with the log",
        "pegel_broker.log.leader_epochs:LeaderEpochs.truncate_from_end",
        "while self._starts and",
        "while False and",
    ),
    (
        "consumers cannot read beyond the high watermark",
        "pegel_broker.replication.leader.reading:ConsumerReader.read",
        "stable if plan.read_committed else committed",
        "log.log_end_offset",
    ),
    # -- disks
    (
        "a torn batch at the end of a log is detected by its checksum",
        "pegel_broker.log.segments.recovery:scan_batches",
        "if problem is None and checksums:",
        "if False:",
    ),
    (
        "a last batch that is complete but invalid counts as damage",
        "pegel_broker.log.segments.recovery:is_damage",
        "valid_after or not cut_short",
        "valid_after",
    ),
    (
        "damage in the middle of a log is not truncated like a torn end",
        "pegel_broker.log.segments.recovery:is_damage",
        "if next_offset < recovery_point:",
        "if False:",
    ),
    (
        "a log that ends below its recovery point counts as damaged",
        "pegel_broker.log.loading.load:_Loader.load",
        "if end < options.recovery_point:",
        "if False:",
    ),
    (
        "a follower checks the batches that it copies",
        "pegel_broker.log.partition_log:PartitionLog.append_as_follower",
        "check_batch(records, position, header)",
        "pass",
    ),
    (
        "a read checks the batches from a file",
        "pegel_broker.log.read.checked_read:CheckedRead._run",
        "self.check_of(found).feed(records)",
        "pass",
    ),
    (
        "a repair copies only from a leader that has proved intact",
        "pegel_broker.replication.repair.decision:decide",
        "now.is_withdrawn and is_leader_intact and obstacle is None",
        "now.is_withdrawn and state.leader in now.verdicts",
    ),
    (
        "a repair keeps the new copy offline until it has caught up",
        "pegel_broker.replication.repair.replica_repair:ReplicaRepair._may_return",
        "source is None",
        "True",
    ),
    (
        "a repair waits until followers have the acknowledged records",
        "pegel_broker.replication.repair.replica_repair:ReplicaRepair._withdraw",
        "not context.succession.may_any_succeed(replica)",
        "False",
    ),
    (
        "a repair keeps the old files after an unclean election",
        "pegel_broker.replication.repair.old_files:_may_be_last_copy",
        "has_lost_records or ",
        "",
    ),
    (
        "a consumer rejects damaged records",
        "pegel.protocol.record_batch.decode:BatchReader.__init__",
        "check_batch(",
        "(lambda *a, **k: None)(",
    ),
    # -- guarantees for consumers
    *((row.name, row.where, row.old, row.new) for row in of_consumers.ROWS),
    (
        "a follower deletes no records that its leader still has",
        "pegel_broker.replication.follower.copying:RecordCopier._take_offsets",
        """if data.log_start_offset > log.log_start_offset:
        start = min(data.log_start_offset, replica.core.high_watermark)""",
        """if replica.core.high_watermark > log.log_start_offset:
        start = replica.core.high_watermark""",
    ),
    (
        "a reopened log keeps its start offset",
        "pegel_broker.log.loading.load:_Loader.load",
        "log_start_offset=start,",
        "log_start_offset=max(start, min(options.high_watermark, end)),",
    ),
    (
        "a new coordinator loads what was committed",
        "pegel_broker.coordinator.runtime.replaying:replay_batches",
        "machine.replay(record)",
        "pass",
    ),
    (
        "a standby coordinator forgets records that were truncated",
        "pegel_broker.coordinator.runtime.standby:Standby._is_outdated",
        "self.log.epoch_at(self.offset - 1) != self._epoch",
        "False",
    ),
    (
        "a new coordinator finds offsets of topics that were deleted",
        "pegel_broker.coordinator.group.cleanup:Cleanup.forget_topics",
        "if deleted is None:",
        "if False:",
    ),
    (
        "a tombstone never follows a commit that is being replicated",
        "pegel_broker.coordinator.group.cleanup:Cleanup._add_tombstone",
        "tombstone.key not in self._committing",
        "True",
    ),
    (
        "a consumer retries after an error",
        "pegel.consumer.fetcher:Fetcher._on_failed",
        "self._cluster.retry_pause(state.attempts)",
        "1e9",
    ),
    # -- transactions
    (
        "read_committed consumers stop before an open transaction",
        "pegel_broker.log.partition_log:PartitionLog.last_stable_offset",
        "first is None or first >= high_watermark",
        "True",
    ),
    (
        "a transaction has ended only when its marker is committed",
        "pegel_broker.log.producers.last_stable_offset:OpenTransactions.end",
        "del self._open[first_offset]",
        "del self._open[first_offset]; self.on_committed(marker_offset + 1)",
    ),
    (
        "the first batch of a transaction is verified with its coordinator (KIP-890)",
        "pegel_broker.log.producers.verification:VerificationState.is_for",
        "return self._granted_epoch == epoch",
        "return True",
    ),
    (
        "a verification by the coordinator expires with its transaction",
        "pegel_broker.log.producers.producer_state:ProducerTable.end_transaction",
        "del self._verification[producer_id]",
        "pass",
    ),
    (
        "a late marker does not end the next transaction (KIP-890)",
        "pegel_broker.log.producers.producer_state:ProducerTable.check_marker",
        "epoch == producer.epoch != _LAST_EPOCH",
        "False",
    ),
    (
        "a replaced coordinator cannot end transactions",
        "pegel_broker.log.producers.producer_state:ProducerTable.check_marker",
        "if coordinator_epoch < producer.coordinator_epoch:",
        "if False:",
    ),
    (
        "a reopened log knows which transactions were aborted",
        "pegel_broker.log.loading.load:_Loader._load_aborted",
        "entries_between(replay.aborted, base, end)",
        'b""',
    ),
    (
        "in compaction, an aborted record does not replace older ones",
        "pegel_broker.log.compaction.decisions:Transactions.is_aborted",
        "at >= 0 and header.base_offset < ranges[at][1]",
        "False",
    ),
    (
        "compaction keeps a marker while records of its transaction remain",
        "pegel_broker.log.compaction.decisions:Transactions.end",
        "is_left = header.producer_id in self._begun",
        "is_left = False",
    ),
    (
        "offsets committed in a transaction count only if it commits",
        "pegel_broker.coordinator.group.offsets:OffsetTable.end",
        "if committed and offset is not None:",
        "if offset is not None:",
    ),
    (
        "the last offset written counts, no matter when its transaction ends",
        "pegel_broker.coordinator.group.offsets:OffsetTable.put",
        "written.update(dict.fromkeys(written))",
        "pass",
    ),
    (
        "deleted offsets do not return when a transaction commits",
        "pegel_broker.coordinator.group.offsets:OffsetTable.remove",
        "self._open.pop((topic, partition), None)",
        "pass",
    ),
    (
        "a member of an old generation cannot commit in a transaction (KIP-447)",
        "pegel_broker.coordinator.group.classic.requests:may_commit_in_transaction",
        "generation != group.generation",
        "False",
    ),
    (
        "a member revokes its lost partitions before it gets the next epoch (KIP-848)",
        "pegel_broker.coordinator.group.consumer.reconcile:_advance",
        "if lost and reported.has_any(lost):",
        "if False:",
    ),
    (
        "no member gets a partition that another one still has (KIP-848)",
        "pegel_broker.coordinator.group.consumer.rebalance:advance",
        "(topic_id, partition) not in group.owners",
        "True",
    ),
    (
        "a standby remembers every member's claim to a partition (KIP-848)",
        "pegel_broker.coordinator.group.consumer.claims:Claims.claim",
        "self._contested.setdefault(key, {holder})",
        "{member_id}",
    ),
    (
        "a standby does not drop a group that was deleted and is back",
        "pegel_broker.coordinator.group.registry:Groups.replay",
        " or group.is_deleted:",
        ":",
    ),
    (
        "a standby skips no deletion of an offset in an open transaction",
        "pegel_broker.coordinator.runtime.loading:Stretch.left",
        "if place < self._plain[key][0]",
        "if False",
    ),
    (
        "a read in a gap finds batches that are not written yet",
        "pegel_broker.log.partition_log:PartitionLog.read",
        "if 0 <= first <= offset or offset >= state.written_offset:",
        "if 0 <= first <= offset:",
    ),
    (
        "a full follower learns the log start offset",
        "pegel_broker.replication.follower.fetcher_session:FetchedPartition.may_fetch",
        "self.delayed)",
        "self.delayed or self.lacks_room)",
    ),
    (
        "the fetch of a full follower waits at its leader",
        "pegel_broker.handlers.fetch:_min_bytes",
        "max(max_bytes, 1) if follower else max_bytes",
        "max_bytes",
    ),
    (
        "a full follower pauses if its leader answers at once",
        "pegel_broker.replication.follower.fetcher:ReplicaFetcher._pause_without_room",
        "if remaining > 0:",
        "if False:",
    ),
    (
        "a follower that has discarded a response is told the offsets again",
        "pegel_broker.replication.leader.fetch_session:FetchSession.update",
        "known.high_watermark = -2",
        "pass",
    ),
    (
        "members learn only what is committed (KIP-848)",
        "pegel_broker.coordinator.group.modern.changes:CommitOrder.finish",
        "if not waiting:",
        "if True:",
    ),
    (
        "changes that the log rejects have no effect on a group (KIP-848)",
        "pegel_broker.coordinator.group.modern.changes:CommitOrder.refused",
        "write.changes.undo()",
        "pass",
    ),
    (
        "a replaced leader of a share partition can no longer change its state (KIP-932)",
        "pegel_broker.addons.queues.state.shard:ShareStateShard.write",
        "value.leader_epoch < known_leader",
        "False",
    ),
    (
        "the next leader of a share partition knows which jobs are done (KIP-932)",
        "pegel_broker.addons.queues.leader.partition:SharePartition._complete",
        "self._changed.append((first, last))",
        "pass",
    ),
    (
        "the next leader of a share partition writes the dead letters that are due (KIP-1191)",
        "pegel_broker.addons.queues.state.runs:Runs.apply",
        "in (DeliveryState.AVAILABLE, DeliveryState.ARCHIVING)",
        "== DeliveryState.AVAILABLE",
    ),
    (
        "a dead letter is written only once no leader will deliver its job again (KIP-1191)",
        "pegel_broker.addons.queues.leader.archiver:Archiver._archive",
        "if error := await persisted():",
        "if error := None:",
    ),
    (
        "a job is delivered no more often than the limit allows (KIP-932)",
        "pegel_broker.addons.queues.leader.partition:SharePartition._release",
        "if run.deliveries >= self.limits.max_deliveries:",
        "if False:",
    ),
    (
        "a new coordinator knows which offsets were aborted",
        "pegel_broker.coordinator.runtime.loading:Stretch.end",
        "if committed:",
        "if True:",
    ),
    (
        "a consumer that gets a partition waits for its predecessor's transaction (KIP-447)",
        "pegel_broker.handlers.group_offsets:_offsets",
        "if require_stable and shard.is_open(group_id, topic, partition):",
        "if False:",
    ),
    (
        "a group coordinator applies transaction markers",
        "pegel_broker.coordinator.runtime.runtime:CoordinatorRuntime._on_marker",
        "shard.pending.append(",
        "id(",
    ),
    (
        "a broker without support for transactions cannot join a cluster that uses them",
        "pegel_controller.control.features:why_not",
        "if level > able and _level_in_use(proposed, name) > able:",
        "if False:",
    ),
    (
        "the outcome of a transaction cannot change once it is decided",
        "pegel_broker.coordinator.transaction.shard:TransactionShard._is_busy",
        "self._state(transactional_id) in PREPARED",
        "False",
    ),
    (
        "a new coordinator completes transactions whose outcome is decided",
        "pegel_broker.coordinator.transaction.shard:TransactionShard.on_loaded",
        "self._follow_up(now, transactional_id, effects)",
        "pass",
    ),
    (
        "a transaction begins only after the previous one has ended in all partitions",
        "pegel_broker.coordinator.transaction.shard:TransactionShard.on_marked",
        "if not unmarked:",
        "if True:",
    ),
    (
        "a producer that was replaced cannot end a transaction",
        "pegel_broker.coordinator.transaction.decisions:check_producer",
        "known.producer_epoch != producer.producer_epoch",
        "False",
    ),
    (
        "a producer is fenced when its transaction times out",
        "pegel_broker.coordinator.transaction.metadata:TransactionMetadata.prepared",
        "if version or fence:",
        "if version:",
    ),
    # -- shared state
    (
        "a broker answers a read of shared state with everything that was committed before",
        "pegel_broker.addons.locks.access:StateAccess._applied_by",
        "while not has_it(self._image):",
        "while False:",
    ),
    (
        "a change of shared state that a client repeats is made once",
        "pegel_controller.addons.locks.requests:StateRequests.serve",
        "if answer is not None:",
        "if False:",
    ),
    (
        "a new controller gives each session its full time to live",
        "pegel_controller.addons.locks.control:StateControl.take_over",
        "now + session.ttl_ms / 1000",
        "now + 0.05",
    ),
    (
        "a session lasts for its time to live after each renewal",
        "pegel_controller.addons.locks.control:StateControl.renew",
        "self._set_deadline(session_id, now + session.ttl_ms / 1000)",
        "pass",
    ),
    (
        "a watch of shared state fails if it needs changes that are no longer kept",
        "pegel_controller.addons.locks.shared_state:SharedState.covers",
        "return (",
        "return True or (",
    ),
    (
        "a new owner of a lock writes only when no broker accepts an older token",
        "pegel_controller.addons.locks.requests:StateRequests._wait_for_all_brokers",
        "if self._controller.brokers_behind(index):",
        "if False:",
    ),
    (
        "a lock gets a new owner only when all brokers know that the previous one has left",
        "pegel_broker.addons.locks.access:StateAccess.current",
        "if everywhere and image.index > index:",
        "if False:",
    ),
    (
        "a topic with fencing.lock rejects records of the lock's former owners",
        "pegel_broker.addons.locks.fenced_topics:check_tokens",
        "if reasons:",
        "if False:",
    ),
    (
        "changes of shared state beyond the rate limit have to wait",
        "pegel_controller.addons.locks.control:StateControl._check",
        "self._rates.check(now)",
        "pass",
    ),
    # -- lost or restored disks
    (
        "a controller with a new directory votes only for candidates that know it",
        "pegel_controller.raft.server_state:ServerState.may_vote_for_any",
        "if self.is_new and self.directory:",
        "if False:",
    ),
    (
        "a controller directory that lost acknowledged entries has no vote",
        "pegel_controller.raft.following:Following._lacks_confirmed",
        "return request.previous_index <= confirmed or self._server.log.last_index < confirmed",
        "return False",
    ),
    (
        "a broker that belongs to a cluster does not form another one",
        "pegel_broker.node.controller_part:ControllerPart.__init__",
        "may_form=not directory.has_joined",
        "may_form=True",
    ),
    (
        "a cluster is formed only when all of its controllers have answered",
        "pegel_controller.raft.election:Election._has_heard_all",
        "return all(",
        "return any(",
    ),
    (
        "a controller ignores the Raft messages of another metadata log",
        "pegel_controller.node.node:ControllerNode.on_raft_message",
        "if not are_different(self.log_id(), log_id):",
        "if True:",
    ),
    (
        "a broker does not register with the controllers of another metadata log",
        "pegel_controller.rpc.channel:ControllerChannel._connect_if_active",
        "if are_different(self.log_id(), response.log_id):",
        "if False:",
    ),
    (
        "an empty replica does not lead while another may have the last copy",
        "pegel_controller.control.recovery:Recoveries._elect",
        "if late and state.is_last_known_empty and",
        "if False and",
    ),
    (
        "replicas that a replacement put on one rack move apart again",
        "pegel_controller.control.rack_return:RackReturn.plan",
        "if state.stand_ins and",
        "if False and",
    ),
    (
        "files of a topic that the metadata never contained are not deleted",
        "pegel_broker.replication.metadata.open_replica:drop_log",
        "log.topic_id not in image.removed_topics",
        "False",
    ),
    # -- the client
    (
        "each batch of a producer gets its own sequence numbers",
        "pegel.producer.idempotence:SequenceState.take",
        "self.next_sequence = (first + count) % SEQUENCES",
        "self.next_sequence = first",
    ),
    (
        "a producer starts a new epoch at sequence number 0",
        "pegel.producer.idempotence:SequenceState.renew",
        "self.next_sequence = self.written_to = 0",
        "self.written_to = 0",
    ),
    # -- lost disks, recoveries and clones
    (
        "an empty controller that its cluster calls does not form another one",
        "pegel_controller.node.formation:Formation.on_hello",
        "self._raft.on_cluster_exists()",
        "pass",
    ),
    (
        "an empty sole voter listens before it forms a cluster",
        "pegel_controller.raft.node:RaftNode.__init__",
        "if options.forming_wait:",
        "if False:",
    ),
    (
        "a founder that no longer votes is still called",
        "pegel_controller.node.controller_addresses:ControllerAddresses.former",
        "and i in brokers",
        "and False",
    ),
    (
        "a sole voter stops when an older cluster calls",
        "pegel_controller.node.formation:Formation.on_other_node",
        "if status.is_voter and",
        "if False and",
    ),
    (
        "a node that formed a second cluster does not serve after a restart",
        "pegel_broker.node.data_directory:DataDirectory._refuse_if_formed_again",
        "if disk.exists(path):",
        "if False:",
    ),
    (
        "a founder that has copied only the start of the log does not lead",
        "pegel_controller.raft.server_state:ServerState.is_voter",
        " and not has_joined_empty",
        "",
    ),
    (
        "after a recovery, a replica that the metadata does not assign is set aside",
        "pegel_broker.replication.metadata.open_replica:drop_log",
        "may_be_last_copy or ",
        "",
    ),
    (
        "after a recovery, a follower sets aside what it truncates",
        "pegel_broker.log.write.truncating:LogTruncation._keep_copy",
        "if not truncation.keeps_copy or",
        "if True or",
    ),
    (
        "after a recovery, a broker with lost metadata stops",
        "pegel_broker.node.node:Node._may_follow",
        "if self.session is None or",
        "if True or",
    ),
    (
        "a second process that nobody can reach is not registered",
        "pegel_controller.node.requests:ControllerRequests._register",
        "if request.address_check == AddressCheck.NOT_PASSED:",
        "if False:",
    ),
    (
        "a broker whose address leads to its rival stops",
        "pegel_broker.node.broker_part:BrokerPart._on_address_checked",
        "if problem and",
        "if False and",
    ),
]

# Detected by the cluster simulation within a few seeds from this one on. Every run of CI checks
# those that no test in ``BY_TESTS`` detects, the long run checks all.
QUICK = {
    "a leader needs its lease if an unclean election could replace it": 0,
    "a coordinator without a lease responds only once other brokers have confirmed it": 1,
    "a leader that was asked to resign accepts no more writes": 2,
    "a lease starts when the heartbeat is sent, not when the response arrives": 4,
    "a leader without a lease acknowledges acks=1 only as it would acks=all": 3,
    "acks=all waits for the high watermark": 20,
    "the high watermark waits for all in-sync replicas": 0,
    "the high watermark never moves back": 0,
    "a replica that is being added to the ISR already counts (maximal ISR)": 0,
    "a leader counts only records that are on its own disk": 2,
    "a follower acknowledges only records that are on its disk": 0,
    "a retried batch is not written twice": 7,
    "followers learn the sequence numbers of producers": 0,
    "a restarted replica knows the sequence numbers of producers": 15,
    "a replica joins the ISR only after it has caught up": 0,
    "only a refused connection proves that a process is dead, not a timeout": 1,
    "a broker's session lasts longer than its lease": 1,
    "a follower deletes no records that its leader still has": 0,
    "a reopened log keeps its start offset": 2,
    "a new coordinator loads what was committed": 15,
    "a standby remembers every member's claim to a partition (KIP-848)": 22,
    "a read in a gap finds batches that are not written yet": 1,
    "a full follower learns the log start offset": 4,
    "the fetch of a full follower waits at its leader": 8,
    "a full follower pauses if its leader answers at once": 4,
    "a consumer retries after an error": 4,
    "a change of shared state that a client repeats is made once": 43,
    "a session lasts for its time to live after each renewal": 3,
}


def _safeguard(name: str, where: str, old: str, new: str) -> Safeguard:
    module, _, function = where.partition(":")
    owner, _, method = function.rpartition(".")
    return Safeguard(name, module, owner or None, method, old, new)


SAFEGUARDS: dict[str, Safeguard] = {row[0]: _safeguard(*row) for row in _TABLE}
assert len(SAFEGUARDS) == len(_TABLE), "names are unique"
