# What Apache Kafka answered. Written by `make conformance RECORD=1`.
Versions:
  of all requests:
  - in: [oldest]
    answers:
    - ApiVersions v0:
        api_keys:
          ADD_OFFSETS_TO_TXN: {max_version: 4}
          ADD_PARTITIONS_TO_TXN: {max_version: 5}
          ADD_RAFT_VOTER: {}
          ALTER_CLIENT_QUOTAS: {max_version: 1}
          ALTER_CONFIGS: {max_version: 2}
          ALTER_PARTITION_REASSIGNMENTS: {}
          ALTER_REPLICA_LOG_DIRS: {max_version: 2}
          ALTER_USER_SCRAM_CREDENTIALS: {}
          API_VERSIONS: {max_version: 4}
          CONSUMER_GROUP_DESCRIBE: {}
          CONSUMER_GROUP_HEARTBEAT: {}
          CREATE_ACLS: {max_version: 3}
          CREATE_DELEGATION_TOKEN: {max_version: 3}
          CREATE_PARTITIONS: {max_version: 3}
          CREATE_TOPICS: {max_version: 7}
          DELETE_ACLS: {max_version: 3}
          DELETE_GROUPS: {max_version: 2}
          DELETE_RECORDS: {max_version: 2}
          DELETE_TOPICS: {max_version: 6}
          DESCRIBE_ACLS: {max_version: 3}
          DESCRIBE_CLIENT_QUOTAS: {max_version: 1}
          DESCRIBE_CLUSTER: {max_version: 1}
          DESCRIBE_CONFIGS: {max_version: 4}
          DESCRIBE_DELEGATION_TOKEN: {max_version: 3}
          DESCRIBE_GROUPS: {max_version: 5}
          DESCRIBE_LOG_DIRS: {max_version: 4}
          DESCRIBE_PRODUCERS: {}
          DESCRIBE_QUORUM: {max_version: 2}
          DESCRIBE_TOPIC_PARTITIONS: {}
          DESCRIBE_TRANSACTIONS: {}
          DESCRIBE_USER_SCRAM_CREDENTIALS: {}
          ELECT_LEADERS: {max_version: 2}
          END_TXN: {max_version: 4}
          EXPIRE_DELEGATION_TOKEN: {max_version: 2}
          FETCH: {max_version: 17}
          FIND_COORDINATOR: {max_version: 6}
          HEARTBEAT: {max_version: 4}
          INCREMENTAL_ALTER_CONFIGS: {max_version: 1}
          INIT_PRODUCER_ID: {max_version: 5}
          JOIN_GROUP: {max_version: 9}
          LEAVE_GROUP: {max_version: 5}
          LIST_CONFIG_RESOURCES: {}
          LIST_GROUPS: {max_version: 5}
          LIST_OFFSETS: {max_version: 9}
          LIST_PARTITION_REASSIGNMENTS: {}
          LIST_TRANSACTIONS: {max_version: 1}
          METADATA: {max_version: 12}
          OFFSET_COMMIT: {max_version: 9}
          OFFSET_DELETE: {}
          OFFSET_FETCH: {max_version: 9}
          OFFSET_FOR_LEADER_EPOCH: {max_version: 4}
          PRODUCE: {max_version: 11}
          REMOVE_RAFT_VOTER: {}
          RENEW_DELEGATION_TOKEN: {max_version: 2}
          SASL_AUTHENTICATE: {max_version: 2}
          SASL_HANDSHAKE: {max_version: 1}
          SYNC_GROUP: {max_version: 5}
          TXN_OFFSET_COMMIT: {max_version: 4}
          UNREGISTER_BROKER: {}
          UPDATE_FEATURES: {max_version: 1}
          WRITE_TXN_MARKERS: {max_version: 1}
ListOffsets:
  nothing in it:
  - in: [0]
    answers:
    - ListOffsets: {}
  both ends:
  - in: [0]
    answers:
    - {CreateTopics v7: fine}
    - ListOffsets:
        topics:
          $a:
            partitions:
              0:
                old_style_offsets: [0]
    - Produce:
        responses:
          $a:
            partition_responses:
              0: {}
    - ListOffsets:
        topics:
          $a:
            partitions:
              0:
                old_style_offsets: [0]
    - ListOffsets:
        topics:
          $a:
            partitions:
              0:
                old_style_offsets: [3]
  several offsets, and none:
  - in: [0]
    answers:
    - {CreateTopics v7: fine}
    - ListOffsets:
        topics:
          $a:
            partitions:
              0:
                old_style_offsets: [0]
    - Produce:
        responses:
          $a:
            partition_responses:
              0: {}
    - DeleteRecords:
        topics:
          $a:
            partitions:
              0: {low_watermark: 1}
    - ListOffsets:
        topics:
          $a:
            partitions:
              0:
                old_style_offsets: [3, 1]
    - ListOffsets:
        topics:
          $a:
            partitions:
              0:
                old_style_offsets: [1]
    - ListOffsets:
        topics:
          $a:
            partitions:
              0: {}
  after the last record:
  - in: [0]
    answers:
    - {CreateTopics v7: fine}
    - Produce:
        responses:
          $a:
            partition_responses:
              0: {}
    - ListOffsets:
        topics:
          $a:
            partitions:
              0:
                old_style_offsets: [3]
  by time:
  - in: [0]
    answers:
    - {CreateTopics v7: fine}
    - Produce:
        responses:
          $a:
            partition_responses:
              0: {}
    - ListOffsets:
        topics:
          $a:
            partitions:
              0: {}
    - ListOffsets:
        topics:
          $a:
            partitions:
              0: {}
  what is not there:
  - in: [0]
    answers:
    - {CreateTopics v7: fine}
    - ListOffsets:
        topics:
          $a:
            partitions:
              0:
                old_style_offsets: [0]
              7: {error_code: UNKNOWN_TOPIC_OR_PARTITION}
          $b:
            partitions:
              0: {error_code: UNKNOWN_TOPIC_OR_PARTITION}
  a timestamp of later versions:
  - in: [0]
    answers:
    - {CreateTopics v7: fine}
    - ListOffsets:
        topics:
          $a:
            partitions:
              0: {error_code: UNSUPPORTED_VERSION}
OffsetCommit:
  without a member:
  - in: [0]
    answers:
    - {CreateTopics v7: fine}
    - OffsetCommit:
        topics:
          $a:
            partitions:
              0: {error_code: UNSUPPORTED_VERSION}
    - OffsetFetch:
        topics:
          $a:
            partitions:
              0: {committed_offset: -1}
  - in: [1]
    answers:
    - {CreateTopics v7: fine}
    - OffsetCommit:
        topics:
          $a:
            partitions:
              0: {}
    - OffsetFetch:
        topics:
          $a:
            partitions:
              0: {committed_offset: 7, metadata: note}
  of a member, and of others:
  - in: [1]
    answers:
    - {CreateTopics v7: fine}
    - JoinGroup v9: {error_code: MEMBER_ID_REQUIRED, protocol_name: null, member_id: $m}
    - {JoinGroup v9: fine}
    - {SyncGroup v5: fine}
    - OffsetCommit:
        topics:
          $a:
            partitions:
              0: {}
    - OffsetCommit:
        topics:
          $a:
            partitions:
              0: {error_code: ILLEGAL_GENERATION}
    - OffsetCommit:
        topics:
          $a:
            partitions:
              0: {error_code: UNKNOWN_MEMBER_ID}
    - OffsetCommit:
        topics:
          $a:
            partitions:
              0: {error_code: UNKNOWN_MEMBER_ID}
    - OffsetFetch:
        topics:
          $a:
            partitions:
              0: {committed_offset: 3}
  with the time of the commit:
  - in: [1]
    answers:
    - {CreateTopics v7: fine}
    - OffsetCommit:
        topics:
          $a:
            partitions:
              0: {}
    - OffsetFetch:
        topics:
          $a:
            partitions:
              0: {committed_offset: 7}
  what is not there, and too much metadata:
  - in: [1]
    answers:
    - {CreateTopics v7: fine}
    - OffsetCommit:
        topics:
          $a:
            partitions:
              0: {}
              7: {error_code: UNKNOWN_TOPIC_OR_PARTITION}
          $b:
            partitions:
              0: {error_code: UNKNOWN_TOPIC_OR_PARTITION}
    - OffsetCommit:
        topics:
          $a:
            partitions:
              0: {error_code: OFFSET_METADATA_TOO_LARGE}
OffsetFetch:
  of a group with offsets:
  - in: [0]
    answers:
    - {CreateTopics v7: fine}
    - {OffsetCommit v9: fine}
    - OffsetFetch:
        topics:
          $a:
            partitions:
              0: {committed_offset: -1, error_code: UNSUPPORTED_VERSION}
CreateTopics:
  nothing in it:
  - in: [0, 1]
    answers:
    - CreateTopics: {}
  one, and the same again:
  - in: [0]
    answers:
    - CreateTopics:
        topics:
          $a: {}
    - Metadata v12:
        topics:
          $a:
            topic_id: $a.id
            partitions:
              0:
                leader_id: $broker1
                leader_epoch: 0
                replica_nodes: [$broker1]
                isr_nodes: [$broker1]
              1:
                leader_id: $broker1
                leader_epoch: 0
                replica_nodes: [$broker1]
                isr_nodes: [$broker1]
    - DescribeConfigs:
        results:
          topic $a:
            configs:
              retention.ms: {value: '5000', config_source: 1}
    - CreateTopics:
        topics:
          $a: {error_code: TOPIC_ALREADY_EXISTS}
  - in: [1]
    answers:
    - CreateTopics:
        topics:
          $a: {error_message: null}
    - Metadata v12:
        topics:
          $a:
            topic_id: $a.id
            partitions:
              0:
                leader_id: $broker1
                leader_epoch: 0
                replica_nodes: [$broker1]
                isr_nodes: [$broker1]
              1:
                leader_id: $broker1
                leader_epoch: 0
                replica_nodes: [$broker1]
                isr_nodes: [$broker1]
    - DescribeConfigs:
        results:
          topic $a:
            configs:
              retention.ms: {value: '5000', config_source: 1}
    - CreateTopics:
        topics:
          $a: {error_code: TOPIC_ALREADY_EXISTS, error_message: Topic '$a' already exists.}
  with its replicas:
  - in: [0]
    answers:
    - CreateTopics:
        topics:
          $a: {}
    - Metadata v12:
        topics:
          $a:
            topic_id: $a.id
            partitions:
              0:
                leader_id: $broker1
                leader_epoch: 0
                replica_nodes: [$broker1]
                isr_nodes: [$broker1]
  - in: [1]
    answers:
    - CreateTopics:
        topics:
          $a: {error_message: null}
    - Metadata v12:
        topics:
          $a:
            topic_id: $a.id
            partitions:
              0:
                leader_id: $broker1
                leader_epoch: 0
                replica_nodes: [$broker1]
                isr_nodes: [$broker1]
  that cannot be:
  - in: [0]
    answers:
    - CreateTopics:
        topics:
          $a: {error_code: INVALID_PARTITIONS}
          $b: {error_code: INVALID_REPLICATION_FACTOR}
          $c: {error_code: INVALID_CONFIG}
          $d!: {error_code: INVALID_TOPIC_EXCEPTION}
  - in: [1]
    answers:
    - CreateTopics:
        topics:
          $a: {error_code: INVALID_PARTITIONS, error_message: Number of partitions was set to an invalid
              non-positive value.}
          $b: {error_code: INVALID_REPLICATION_FACTOR, error_message: 'Unable to replicate the partition
              9 time(s): The target replication factor of 9 cannot be reached because only 1 broker(s)
              are registered.'}
          $c: {error_code: INVALID_CONFIG, error_message: 'Unknown topic config name: no.such'}
          $d!: {error_code: INVALID_TOPIC_EXCEPTION, error_message: 'Topic name is invalid: ''$d!'' contains
              one or more characters other than ASCII alphanumerics, ''.'', ''_'' and ''-'''}
  checked only:
  - in: [1]
    answers:
    - CreateTopics:
        topics:
          $a: {error_message: null}
    - Metadata v12:
        topics:
          $a: {error_code: UNKNOWN_TOPIC_OR_PARTITION}
DeleteTopics:
  nothing in it:
  - in: [0]
    answers:
    - DeleteTopics: {}
  one that is there, and one that is not:
  - in: [0]
    answers:
    - {CreateTopics v7: fine}
    - DeleteTopics:
        responses:
          $a: {}
          $b: {error_code: UNKNOWN_TOPIC_OR_PARTITION}
    - Metadata v12:
        topics:
          $a: {error_code: UNKNOWN_TOPIC_OR_PARTITION}
OffsetForLeaderEpoch:
  the first, one to come, and what is not there:
  - in: [0]
    answers:
    - {CreateTopics v7: fine}
    - Produce:
        responses:
          $a:
            partition_responses:
              0: {}
    - OffsetForLeaderEpoch:
        topics:
          $a:
            partitions:
              0: {end_offset: 2}
    - OffsetForLeaderEpoch:
        topics:
          $a:
            partitions:
              0: {}
    - OffsetForLeaderEpoch:
        topics:
          $a:
            partitions:
              7: {error_code: UNKNOWN_TOPIC_OR_PARTITION}
          $b:
            partitions:
              0: {error_code: UNKNOWN_TOPIC_OR_PARTITION}
  - in: [1]
    answers:
    - {CreateTopics v7: fine}
    - Produce:
        responses:
          $a:
            partition_responses:
              0: {}
    - OffsetForLeaderEpoch:
        topics:
          $a:
            partitions:
              0: {leader_epoch: 0, end_offset: 2}
    - OffsetForLeaderEpoch:
        topics:
          $a:
            partitions:
              0: {}
    - OffsetForLeaderEpoch:
        topics:
          $a:
            partitions:
              7: {error_code: UNKNOWN_TOPIC_OR_PARTITION}
          $b:
            partitions:
              0: {error_code: UNKNOWN_TOPIC_OR_PARTITION}
WriteTxnMarkers:
  that abort a transaction:
  - in: [0]
    answers:
    - {CreateTopics v7: fine}
    - InitProducerId v4: {producer_id: $p}
    - AddPartitionsToTxn v3:
        results_by_topic_v3_and_below:
          $a:
            results_by_partition:
              0: {}
    - Produce v11:
        responses:
          $a:
            partition_responses:
              0: {log_start_offset: 0}
    - WriteTxnMarkers:
        markers:
          $p:
            topics:
              $a:
                partitions:
                  0: {}
              $b:
                partitions:
                  0: {error_code: UNKNOWN_TOPIC_OR_PARTITION}
    - WriteTxnMarkers:
        markers:
          $p:
            topics:
              $a:
                partitions:
                  0: {error_code: TRANSACTION_COORDINATOR_FENCED}
    - ListOffsets v2:
        topics:
          $a:
            partitions:
              0: {offset: 2}
DescribeConfigs:
  of a topic:
  - in: [0]
    answers:
    - {CreateTopics v7: fine}
    - DescribeConfigs:
        results:
          topic $a:
            configs:
              cleanup.policy: {value: delete}
              retention.ms: {value: '5000'}
  of a broker:
  - in: [0]
    answers:
    - DescribeConfigs:
        results:
          broker $broker1:
            configs:
              log.cleanup.policy: {value: delete}
              offsets.topic.num.partitions: {value: '3', read_only: true}
  of what is not there:
  - in: [0]
    answers:
    - DescribeConfigs:
        results:
          topic $a: {error_code: UNKNOWN_TOPIC_OR_PARTITION}
DescribeLogDirs:
  of a topic, and of what is not there:
  - in: [0]
    answers:
    - {CreateTopics v7: fine}
    - Produce:
        responses:
          $a:
            partition_responses:
              0: {}
    - DescribeLogDirs:
        results:
          <directory>:
            topics:
              $a:
                partitions:
                  0: {partition_size: 69}
AlterReplicaLogDirs:
  to a directory that is not there:
  - in: [0]
    answers:
    - {CreateTopics v7: fine}
    - AlterReplicaLogDirs:
        results:
          $a:
            partitions:
              0: {error_code: LOG_DIR_NOT_FOUND}
DescribeAcls:
  without an authorizer:
  - in: [0]
    answers:
    - DescribeAcls: {error_code: SECURITY_DISABLED, error_message: No Authorizer is configured on the
          broker}
CreateAcls:
  without an authorizer:
  - in: [0]
    answers:
    - CreateAcls:
        results:
        - {error_code: SECURITY_DISABLED, error_message: No Authorizer is configured.}
DeleteAcls:
  without an authorizer:
  - in: [0]
    answers:
    - DeleteAcls:
        filter_results:
        - {error_code: SECURITY_DISABLED, error_message: No Authorizer is configured.}
CreateDelegationToken:
  one for a day:
  - in: [0]
    answers:
    - CreateDelegationToken: {error_code: DELEGATION_TOKEN_REQUEST_NOT_ALLOWED, principal_type: User,
        principal_name: ANONYMOUS, issue_timestamp_ms: -1, expiry_timestamp_ms: -1, max_timestamp_ms: -1}
RenewDelegationToken:
  one that is not there:
  - in: [0]
    answers:
    - RenewDelegationToken: {error_code: DELEGATION_TOKEN_REQUEST_NOT_ALLOWED, expiry_timestamp_ms: -1}
ExpireDelegationToken:
  one that is not there:
  - in: [0]
    answers:
    - ExpireDelegationToken: {error_code: DELEGATION_TOKEN_REQUEST_NOT_ALLOWED, expiry_timestamp_ms: -1}
DescribeDelegationToken:
  of all owners:
  - in: [0]
    answers:
    - DescribeDelegationToken: {error_code: DELEGATION_TOKEN_REQUEST_NOT_ALLOWED}
