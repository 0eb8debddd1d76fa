# Accepted differences from Apache Kafka, each with its reason. `make docs` generates
# docs/reference/differences.md from this list; a test checks that the page is up to date.
#
# `where` has patterns for the conversations, and for the fields of their responses: a difference that
# matches one is accepted. It is `{}` if no conversation shows the difference. `group` is the section
# of the page: `missing` features, what Pegel does `otherwise`, and `rare` requests.

Streams groups:
  group: missing
  text: >-
    Kafka Streams uses the classic protocol (`group.protocol=classic`, its default). With `group.protocol=streams`
    it stops, with an error that says so.
  where:
    "tools/Streams*/*": ["*"]
    "*": ["*api_keys.STREAMS_GROUP_*"]
    "settings/DescribeConfigs/of a group": ["*(missing)"]

Delegation tokens:
  group: missing
  text: >-
    Pegel responds like a Kafka cluster without delegation tokens.
  where: {}

Kerberos, and JKS key stores:
  group: missing
  text: >-
    [SASL](../operations/sasl.md) and [TLS](../operations/tls.md) name the alternatives.
  where:
    "settings/DescribeConfigs/all of a broker": ["*.sasl.enabled.mechanisms.value"]

Several log directories:
  group: missing
  text: >-
    A broker has one log directory. Replicas move between brokers, not between disks.
  where:
    "settings/Each setting of brokers/cordoned.log.dirs": ["*"]

Feature levels:
  group: missing
  text: >-
    `kafka-features` can change only `transaction.version`, `group.version`, `share.version` and Pegel's own `state.version` and `replication.version`,
    which a cluster also raises automatically once all of its nodes support them. The others are fixed in each release.
  where:
    "*": ["*: supported_features*", "*: finalized_features*"]

Settings of missing parts:
  group: missing
  text: >-
    Those of Kafka's threads, plug-ins and the like are [idle or fixed](settings.md#supported-idle-and-fixed-settings).
  where:
    "settings/DescribeConfigs/all of a broker": ["DescribeConfigs: *(missing)", "DescribeConfigs: *.read_only"]
    "settings/Each setting of brokers/background.threads": ["*"]
    "settings/Each setting of brokers/log.cleaner.io.buffer.*": ["*"]
    "settings/Each setting of brokers/log.cleaner.threads": ["*"]
    "settings/Each setting of brokers/log.preallocate": ["*(missing)"]
    "settings/Each setting of brokers/log.segment.delete.delay.ms": ["*(missing)"]
    "settings/Each setting of brokers/num.io.threads": ["*"]
    "settings/Each setting of brokers/metric.reporters": ["*(missing)"]
    "settings/Each setting of brokers/num.recovery.threads.per.data.dir": ["*(missing)"]
    "settings/Each setting of brokers/num.replica.fetchers": ["*(missing)"]
    "settings/Each setting of brokers/queued.max.requests": ["*(missing)"]
    "settings/Each setting of brokers/transaction.partition.verification.enable": ["*(missing)"]
    "settings/Each setting of brokers/config.providers": ["*(missing)"]
    "settings/Each setting of brokers/follower.fetch.last.tiered.offset.enable": ["*(missing)"]
    "settings/Each setting of brokers/group.*.assignment.interval.ms": ["*(missing)"]
    "settings/Each setting of brokers/log.local.retention.*": ["*(missing)"]
    "settings/Each setting of brokers/log.remote.*": ["*(missing)"]
    "settings/Each setting of brokers/num.network.threads": ["*(missing)"]
    "settings/Each setting of brokers/principal.builder.class": ["*(missing)"]
    "settings/Each setting of brokers/remote.*": ["*(missing)"]
    "settings/Each setting of brokers/*.coordinator.cached.buffer.max.bytes": ["*(missing)"]
    "settings/Each setting of brokers/sasl.jaas.config": ["*"]
    "settings/Each setting of brokers/sasl.[kl]*": ["*(missing)"]
    "settings/Each setting of brokers/sasl.mechanism.inter.broker.protocol": ["*(missing)"]
    "settings/Each setting of brokers/ssl.*": ["*(missing)"]

Settings that need a restart:
  group: missing
  text: >-
    Kafka can change `sasl.enabled.mechanisms` and the location of certificates while a broker runs. Pegel needs a restart.
  where:
    "settings/Each setting of brokers/ssl.*": ["*.read_only"]
    "settings/Each setting of brokers/sasl.enabled.mechanisms": ["*"]

Admin requests to controllers:
  group: missing
  text: >-
    Controllers do not speak Kafka's protocol, so `--bootstrap-controller` and `bootstrap.controllers` fail at once.
    Use `--bootstrap-server`, also for `kafka-metadata-quorum` and `kafka-features`.
  where: {}

Client metrics:
  group: missing
  text: >-
    Brokers do not collect the metrics of clients (KIP-714). So `kafka-client-metrics` cannot create a subscription.
  where: {}

Tiered storage:
  group: missing
  text: >-
    Older segments cannot be moved to remote storage.
  where:
    "*": ["*.remote.*", "*.local.retention.*"]

acks=all waits for the disks:
  group: otherwise
  text: >-
    The config [`write.caching=true`](../concepts/replication.md#syncs), which Kafka does not have, gives Kafka's behaviour.
  where:
    "topics/*": ["CreateTopics: *.write.caching (only here)"]

Writes can leave out distant brokers:
  group: otherwise
  text: >-
    Replicas on [`async.brokers`](../concepts/semi-sync.md), which Kafka does not have, are listed as in sync, but are not elected.
  where:
    "topics/*": ["CreateTopics: *.async.brokers (only here)"]

A share group's topic is created again:
  group: otherwise
  text: >-
    If a topic that a share group has worked on is deleted and created again, the group begins with its first record,
    as in an added partition. Kafka follows `share.auto.offset.reset`, and by default skips what is written before
    a member fetches.
  where: {}

Failures are detected sooner:
  group: otherwise
  text: >-
    Kafka takes 9 seconds to [fence](../concepts/elections.md#a-partitions-leader) a broker, 30 to drop a silent
    follower, and 5 minutes to return leadership. [The defaults](settings.md#brokers) of `broker.session.timeout.ms`,
    `broker.heartbeat.interval.ms`, `leader.imbalance.check.interval.seconds` and `replica.fetch.wait.max.ms` differ.
  where:
    "settings/DescribeConfigs/all of a broker":
      - "*.broker.heartbeat.interval.ms.value"
      - "*.broker.session.timeout.ms.value"
      - "*.leader.imbalance.check.interval.seconds.value"
      - "*.replica.fetch.wait.max.ms.value"

A slow broker leaves the ISR:
  group: otherwise
  text: >-
    A broker that [keeps holding up writes](../concepts/replication.md#a-slow-broker) is left out. In Kafka, writes
    with acks=all wait for a follower until it is 30 seconds behind.
  where: {}

Writes without a controller:
  group: otherwise
  text: >-
    A leader that [no controller answers](../concepts/elections.md#without-a-majority) needs all in-sync replicas, even for
    acks=1. In Kafka, such a leader goes on
    acknowledging acks=1 alone, and those records are lost if it has been replaced.
  where: {}

Followers fetch more at once:
  group: otherwise
  text: >-
    `replica.fetch.max.bytes` is 4 MiB, not 1.
  where:
    "settings/DescribeConfigs/all of a broker": ["*.replica.fetch.max.bytes.value"]

Replication of acks=1 and acks=0 is batched:
  group: otherwise
  text: >-
    Small batches go to the followers every 10 ms while no consumer reads the partition. A request for its log
    end offset (ListOffsets) and a consumer's first fetch are answered once the followers have the records, or
    after 0.1 s.
  where: {}

A former leader without a rack keeps no waiting consumers:
  group: otherwise
  text: >-
    It serves the committed records that it has, and answers a fetch that would wait for more with
    NOT_LEADER_OR_FOLLOWER, so that the consumer finds the new leader. A consumer that names a rack may stay.
  where: {}

The request versions of Kafka 3.9 and of Kafka 4:
  group: otherwise
  text: >-
    Brokers serve [both](clients.md#old-clients), while Kafka 4 has removed many old versions.
  where:
    "cluster/*": ["*api_keys.*.min_version"]
    "old_versions/Versions/*": ["*.max_version", "*(only here)", "*.FETCH.min_version"]

Old versions with another meaning:
  group: otherwise
  text: >-
    For a timestamp, version 0 of ListOffsets returns the first offset at or after that time, and its list has at most one
    more offset: the log's start. Kafka 3.9 lists the starts of the segments that were last written before that time.
    Version 0 of DescribeConfigs marks defaults, which Kafka 3.9 never does. The timestamp in version 1 of OffsetCommit is
    ignored, so it cannot make an offset expire early.
  where:
    "old_versions/ListOffsets/by time": ["*.old_style_offsets"]
    "old_versions/DescribeConfigs/*": ["*.is_default"]

Limits where Kafka has none:
  group: otherwise
  text: >-
    `max.connections`, `queued.max.request.bytes` and `group.max.size` are [finite by default](settings.md#brokers).
  where:
    "settings/DescribeConfigs/all of a broker":
      - "*.group.max.size.value"
      - "*.max.connections.value"
      - "*.queued.max.request.bytes.value"
    "settings/Each setting of brokers/max.connections": ["*.value"]

The number of partitions of internal topics is fixed:
  group: otherwise
  text: >-
    `__consumer_offsets` and `__transaction_state` cannot get more partitions, because their number decides
    which partition has the offsets of a group. Kafka adds partitions, and loses the offsets at its next start.
    These topics also cannot be deleted while each of their partitions has a leader.
  where: {}

Large groups:
  group: otherwise
  text: >-
    If a coordinator's changes to a group do not fit into a record batch, it compresses them. So larger groups,
    assignments and commits are accepted.
  where:
    "groups/SyncGroup/far too much": ["*"]

Expiry of offsets:
  group: otherwise
  text: >-
    An offset stays beyond `offsets.retention.minutes` for as long as the log has its position, up to
    [a bound](limits.md#unused-groups) that also covers share groups. In Kafka, a group that pauses for a week skips or
    repeats records.
  where: {}

A new password:
  group: otherwise
  text: >-
    It [closes the user's connections](../operations/sasl.md#users-and-passwords). In Kafka, they stay open.
  where: {}

Share groups:
  group: otherwise
  text: >-
    `share.partition.max.record.locks` is never exceeded. Records that a share group has completed do not count
    towards it, so one slow record does not hold up the others. The last time that a record may be delivered, it
    is delivered alone. A group's start offset is always up to date; in Kafka, it moves with the next
    acknowledgement. A group whose offsets were deleted starts anew; in Kafka, partition leaders may continue
    from what they have in memory.
  where:
    "share_groups/ShareFetch/as many as the limit of locks allows": ["*.records", "*.acquired_records"]
    "share_groups/DescribeShareGroupOffsets/of a group that works": ["*.start_offset"]
    "share_groups/DeleteShareGroupOffsets/while the group has members, and after that": ["*.acquired_records"]

Share sessions:
  group: rare
  text: >-
    A share session belongs to its connection. If a member continues on another connection, it begins a new session, and its
    records are released at once. In Kafka, they stay locked until the lock expires.
  where:
    "share_groups/ShareFetch/on another connection": ["*"]

Tokens without an expected audience:
  group: otherwise
  text: >-
    A broker starts without `sasl.oauthbearer.expected.audience`, and then accepts tokens that name no audience. Kafka
    refuses to start, unless `sasl.oauthbearer.allow.unverified.audience` is set.
  where: {}

Records above the limit for decompression:
  group: otherwise
  text: >-
    `max.decompressed.message.bytes` applies only to new records. In Kafka, stored records above the limit also stop
    compaction and searches by timestamp.
  where: {}

Retention:
  group: otherwise
  text: >-
    Only leaders apply retention, by the time that most nodes' clocks show. Segments may end before `segment.bytes`. In Kafka, each replica deletes by its own clock.
  where: {}

Offsets beyond a lost end:
  group: otherwise
  text: >-
    Brokers [correct offsets and transactions](limits.md#a-log-loses-its-end). For that, abort markers are synced, and `__transaction_state`
    has receipts for commit markers, as records of type 20000. Kafka does none of this.
  where: {}

Complete lists:
  group: otherwise
  text: >-
    ListGroups and ListTransactions omit, without an error, what no broker coordinates at that moment. Pegel's own client learns of such omissions through tagged fields.
  where: {}

Large patterns:
  group: otherwise
  text: >-
    Patterns for topics and transactional ids have the syntax of RE2, as in Kafka. Pegel rejects one that needs more
    than 256 KiB, or would hold up a broker for more than 0.4 seconds.
  where: {}

ACLs for host names:
  group: otherwise
  text: >-
    They are rejected. Kafka accepts them, but they never match, because brokers know clients by their
    addresses.
  where: {}

Additional settings:
  group: otherwise
  text: >-
    Kafka's tools show Pegel's own settings like all others.
  where:
    "settings/DescribeConfigs/all of a broker": ["DescribeConfigs: *(only here)"]
    "settings/DescribeConfigs/* of a topic": ["DescribeConfigs: *(only here)"]
    "topics/*": ["CreateTopics: *.fencing.lock (only here)"]

Dead letters:
  group: otherwise
  text: >-
    Brokers write [dead letters](../guides/dead-letters.md) as Kafka does. If a letter
    cannot be written, Kafka gives the job up without one; Pegel keeps trying. Below `share.version` 2, Kafka accepts a
    group's dead-letter topic and ignores it; Pegel rejects it.
  where: {}

Settings that need no restart:
  group: otherwise
  text: >-
    `connections.max.idle.ms`, `group.initial.rebalance.delay.ms` and `offset.metadata.max.bytes` can be changed while
    brokers run.
  where: {}

Topics get three replicas and a minimum of two:
  group: otherwise
  text: >-
    That is [the default](../guides/topics.md#durability-acks-and-mininsyncreplicas) here, and Kafka's are one and one.
  where: {}

Replicas of a lost broker are replaced:
  group: otherwise
  text: >-
    They are [rebuilt on other brokers](../operations/scaling.md#remove-or-replace-a-broker), at once if the broker is
    unregistered. In Kafka, the partition has one replica less
    until somebody reassigns it.
  where:
    "replicas/Deaths/of a broker that is unregistered while it lives": ["DescribeTopicPartitions: *.$b.*"]

Topics are ready when the response arrives:
  group: otherwise
  text: >-
    When a request creates a topic automatically, Kafka answers the first request with an error, and the client
    retries. Pegel waits until every live broker knows the topic, as it does for CreateTopics and changes of
    settings. So a program that uses a
    new topic without retrying works here, and may fail on Kafka. To find out, run its tests with
    [`--kafka-version`](../guides/pytest.md#options).
  where:
    "topics/Metadata/of one that is made by asking": ["*"]

Clients above their quota:
  group: otherwise
  text: >-
    Pegel returns the records of a fetch, and then throttles the client for as long as Kafka would. Kafka
    returns no records, and the client asks again. Connections beyond an address's
    [quota](../operations/quotas.md) are rejected at once, and such a quota names no host name.
  where:
    "tools/AlterClientQuotas/of an address": ["AlterClientQuotas: entries"]
    "tools/AlterClientQuotas/refused": ["AlterClientQuotas: entries"]

Error messages:
  group: otherwise
  text: >-
    The messages differ, so programs should check the error codes, which are Kafka's.
  where:
    "*": ["*error_message (*)"]

Documentation of settings:
  group: otherwise
  text: >-
    The descriptions of settings that `kafka-configs` shows are written for Pegel.
  where:
    "settings/DescribeConfigs/with documentation": ["*.documentation"]

Duplicates in a request:
  group: rare
  text: >-
    They are processed and answered once, except in Produce and Fetch, which answer each. Contradictory
    duplicates are rejected.
  where:
    "groups/DescribeGroups/that are not there": ["*"]
    "records/Produce/to one topic twice": ["Produce: *"]
    "records/Fetch/the same partition twice": ["Fetch: *"]
    "groups/OffsetFetch/of several groups": ["*(2)*"]
    "topics/ElectLeaders/the same twice": ["*(2)*"]
    "topics/AlterPartitionReassignments/the same twice": ["*"]
    "cluster/AlterUserScramCredentials/the same user twice": ["*"]
    "cluster/DescribeQuorum/the same twice": ["*"]
    "tools/DescribeProducers/the same partition twice": ["*(2)*"]

Elections without effect:
  group: rare
  text: >-
    The response to an election of all preferred leaders contains only partitions whose leader changed.
  where:
    "topics/ElectLeaders/of all": ["*replica_election_results*"]

Creating a topic with a timeout of 0:
  group: rare
  text: >-
    Kafka returns REQUEST_TIMED_OUT but creates the topic. Pegel waits for up to a second and reports success.
  where:
    "topics/CreateTopics/no time": ["*"]

Requests that trigger errors in Kafka:
  group: rare
  text: >-
    If Kafka returns UNKNOWN_SERVER_ERROR, or nothing at all, because of a bug, Pegel returns a specific
    error or the requested result.
  where:
    "tools/DescribeAcls/nothing in it": ["*"]
    "groups/JoinGroup/the same protocol twice": ["JoinGroup"]
    "settings/AlterConfigs/the same topic twice": ["AlterConfigs"]
    "topics/DescribeTopicPartitions/topics that are not there": ["*"]
    "records/Fetch/a few bytes only": ["Fetch: *"]
    "settings/IncrementalAlterConfigs/in a way that is none": ["*error_code"]
    "records/Fetch/only what is committed": ["*"]
    "topics/Metadata/by id": ["*<none>*", "*error_code", "*brokers*", "*cluster_id", "*controller_id"]

Voters without a directory id:
  group: rare
  text: >-
    AddRaftVoter and RemoveRaftVoter may leave out the id of the controller's directory, which Kafka
    rejects. They then mean that controller's present directory.
  where:
    "cluster/AddRaftVoter/one that is there": ["*error_code"]
    "cluster/RemoveRaftVoter/*": ["*error_code"]

Unregistering a controller:
  group: rare
  text: >-
    UnregisterController is rejected for every voter, and succeeds for any other id, because Pegel knows
    controllers only as voters. Kafka returns CONTROLLER_ID_NOT_REGISTERED for an unknown id.
  where:
    "cluster/UnregisterController/one that is not there": ["*"]

Two batches for one partition in a Produce request:
  group: rare
  text: >-
    Both are written in order, and each is acknowledged. Kafka drops the first one and answers for the second.
  where:
    "records/Produce/to one partition twice": ["Produce: *(2)*", "Fetch: *"]

The response to a failed Fetch:
  group: rare
  text: >-
    It always contains the partition's offsets and leader. In Kafka, it
    contains neither.
  where:
    "records/Fetch/beyond the end": ["Fetch: *"]
    "records/Fetch/beyond all offsets": ["Fetch: *"]
    "records/Fetch/logs that diverge": ["Fetch: *"]
    "records/Fetch/what is not there": ["Fetch: *"]
    "records/Fetch/epochs of the leader": ["*current_leader*", "*node_endpoints*"]
    "records/Fetch/a topic without a name": ["Fetch: *"]
    "records/Fetch/after the topic was deleted": ["Fetch: *"]
    "records/Fetch/only what is committed": ["Fetch: *watermark", "Fetch: *_offset", "Fetch: *aborted_transactions"]
    "topics/DeleteRecords/the first few": ["Fetch: *"]
    "effects/The life of a topic/deleted and made again": ["Fetch v17: *"]
    "sequences/*": ["Fetch v12: *.aborted_transactions"]

Settings of another broker:
  group: rare
  text: >-
    Any broker accepts changes to another broker's settings. In Kafka, a broker accepts only changes to its own.
  where:
    "replicas/Whom to ask/for settings of another broker": ["IncrementalAlterConfigs: *"]

Leader epochs after a reassignment:
  group: rare
  text: >-
    If a reassignment removes the leader, the leader epoch grows by two, and in Kafka by one.
  where:
    "replicas/Moves/*": ["Metadata v12: *.leader_epoch"]

Leader epochs without a leader:
  group: rare
  text: >-
    If a partition has no leader, the response to Produce does not contain the leader epoch.
  where:
    "replicas/Deaths/of the only replica": ["Produce: *.current_leader (missing)"]

Fetches that claim to be from a replica:
  group: rare
  text: >-
    Without authentication, anyone who claims to be a replica is served as one; Kafka returns
    NOT_LEADER_OR_FOLLOWER. With authentication, only brokers may fetch as replicas and, if there is no
    authorizer, write transaction markers (WriteTxnMarkers).
  where:
    "records/Fetch/as a follower that is none": ["*"]

Unusual invalid batches:
  group: rare
  text: >-
    They are rejected as in Kafka, but sometimes with another error code. Pegel corrects a base offset other
    than 0 and attributes that only brokers may set, because some programs pass batches on unchanged.
  where:
    "records/Produce/an offset of its own": ["*"]
    "records/Produce/old formats": ["Produce: *error_code"]
    "records/Produce/what only brokers write": ["Produce: *", "Fetch: *records"]
    "records/Produce/a codec that is none": ["Produce: *error_code"]
    "records/Produce/compressed and not so": ["Produce: *error_code"]
    "records/Produce/invalid batches after many good ones, with *": ["Produce: *error_code"]
    "records/Produce/time stamps far off": ["Fetch: *records"]
    "records/Idempotent producers/without a sequence": ["Produce: *"]
    "*": ["Produce: *.log_start_offset"]
    "sequences/*": ["Produce v*.log_start_offset"]

Records that consumers cannot read:
  group: rare
  text: >-
    Pegel rejects them with INVALID_RECORD. Kafka stores a few kinds, at which some consumers then stop.
  where:
    "records/Produce/after many good ones, records that consumers cannot read": ["Produce: *"]

A batch that was already acknowledged:
  group: rare
  text: >-
    If an idempotent producer sends it again, the response contains its offset but not its append time.
  where:
    "records/Idempotent producers/the same again*": ["*log_append_time_ms"]
    "sequences/*": ["Produce*log_append_time_ms"]

Old instances of a transactional producer:
  group: rare
  text: >-
    They are fenced if they try to continue (InitProducerId with an epoch) while their successor has an open
    transaction. Kafka aborts the successor's transaction first.
  where:
    "sequences/producers/an old instance that goes on": ["*"]

Rejected batches of a transaction:
  group: rare
  text: >-
    A rejected batch has no effect on later ones. In Kafka, a rejected batch with a newer epoch, or outside a
    transaction, causes later batches of the same producer to be rejected with OUT_OF_ORDER_SEQUENCE_NUMBER. A
    batch that is rejected because its partition has already seen a newer epoch may still begin a transaction.
  where:
    "sequences/producers/batches after a wrong epoch": ["Produce*"]
    "sequences/producers/an old batch after a refused one of the next epoch": ["Produce*"]

Batches behind one that was rejected:
  group: rare
  text: >-
    If the first batch of an idempotent producer is rejected for a temporary reason, the batches in flight
    behind it are rejected too, until the first one is sent again. Kafka accepts them, and then rejects the
    first one as out of order.
  where: {}

Transactions that time out together:
  group: rare
  text: >-
    Their markers are written in any order, as in Kafka.
  where: {}

Transactions that cannot end:
  group: rare
  text: >-
    If a partition has seen a newer epoch of the producer than the transaction coordinator knows, the
    transaction still ends in its other partitions. Kafka waits forever.
  where: {}

Offsets that are committed while their transaction ends:
  group: rare
  text: >-
    TxnOffsetCommit up to version 4 returns COORDINATOR_LOAD_IN_PROGRESS, after which all clients retry. Kafka returns
    CONCURRENT_TRANSACTIONS, which is a fatal error for Java clients before 3.4.
  where: {}

Producers that are fenced while their transaction ends:
  group: rare
  text: >-
    EndTxn waits until the transaction has ended. If that takes long because a partition is offline, the
    producer gets CONCURRENT_TRANSACTIONS and retries. Kafka returns PRODUCER_FENCED at once.
  where: {}

Aborted transactions beyond the last stable offset:
  group: rare
  text: >-
    Responses to `read_committed` consumers end at that offset, and do not list transactions that were aborted
    beyond it. Kafka lists some.
  where:
    "sequences/producers/aborted transactions behind an open one": ["Fetch*aborted_transactions*"]

Writes to a partition that is not in the transaction:
  group: rare
  text: >-
    They are rejected with TRANSACTION_ABORTABLE, or with INVALID_TXN_STATE if the client is too old to know
    that code. Kafka may return either code to any client.
  where: {}

Transactions whose first records were deleted:
  group: rare
  text: >-
    The last stable offset is then the log start offset. Kafka returns the base offset of the batch that
    contains this offset.
  where:
    "sequences/producers/a transaction whose first record was deleted": ["Fetch*last_stable_offset"]

The first rebalance of a group:
  group: rare
  text: >-
    It completes at once if `group.initial.rebalance.delay.ms` is 0. Kafka may still return PreparingRebalance for a
    moment.
  where: {}

Groups that have lost their last offset:
  group: rare
  text: >-
    Such a group without members disappears when offsets expire, or when its coordinator changes. In Kafka,
    the new coordinator may still know it.
  where: {}

The leader epoch of a log without records:
  group: rare
  text: >-
    After all records were deleted, ListOffsets still returns the leader epoch for the first offset. Kafka may no
    longer know it after a restart.
  where: {}

Offsets that are deleted while a group rebalances:
  group: rare
  text: >-
    They are kept if a current member subscribes to the topic. Kafka checks the members of the previous
    generation.
  where:
    "sequences/groups/offsets that are deleted while a group rebalances": ["OffsetDelete*"]

The last timestamp of a producer:
  group: rare
  text: >-
    DescribeProducers returns the latest timestamp of all the producer's records. Kafka returns that of its last
    batch or marker.
  where:
    "sequences/*": ["DescribeProducers*last_timestamp"]

The first batch of a leader epoch:
  group: rare
  text: >-
    When compaction has removed all its records, the empty batch is kept: followers use it to find where the
    epoch began.
  where: {}  # clients pass over them

Patterns that only RE2 accepts:
  group: rare
  text: >-
    A pattern may contain `\C` (any byte), and two groups with the same name. Kafka uses RE2's port to Java, which
    rejects both.
  where:
    "transactions/Patterns/that only RE2 accepts": ["*"]

Negative leader epochs:
  group: rare
  text: >-
    Any negative `current_leader_epoch` means that the client does not know the epoch; in Kafka only -1 does.
  where:
    "records/ListOffsets/epochs of the leader": ["*"]
