# What Apache Kafka answered. Written by `make conformance RECORD=1`.
Whom to ask:
  a follower:
  - in: [oldest]
    answers:
    - {CreateTopics v7: fine}
    - Produce:
        responses:
          $a:
            partition_responses:
              0: {}
    - Produce:
        responses:
          $a:
            partition_responses:
              0: {error_code: NOT_LEADER_OR_FOLLOWER, base_offset: -1}
    - ListOffsets:
        topics:
          $a:
            partitions:
              0: {error_code: NOT_LEADER_OR_FOLLOWER}
    - OffsetForLeaderEpoch:
        topics:
          $a:
            partitions:
              0: {error_code: NOT_LEADER_OR_FOLLOWER}
    - DeleteRecords:
        topics:
          $a:
            partitions:
              0: {low_watermark: -1, error_code: NOT_LEADER_OR_FOLLOWER}
    - DescribeProducers:
        topics:
          $a:
            partitions:
              0: {}
    - Fetch:
        responses:
          $a:
            partitions:
              0:
                error_code: NOT_LEADER_OR_FOLLOWER
                high_watermark: -1
                aborted_transactions: null
                records: []
  - in: [newest]
    answers:
    - {CreateTopics v7: fine}
    - Produce:
        responses:
          $a:
            partition_responses:
              0: {log_start_offset: 0}
    - Produce:
        responses:
          $a:
            partition_responses:
              0:
                error_code: NOT_LEADER_OR_FOLLOWER
                base_offset: -1
                current_leader: {leader_id: $broker1, leader_epoch: 0}
        node_endpoints:
          $broker1: {host: <host>, port: <port>}
    - ListOffsets:
        topics:
          $a:
            partitions:
              0: {error_code: NOT_LEADER_OR_FOLLOWER}
    - OffsetForLeaderEpoch:
        topics:
          $a:
            partitions:
              0: {error_code: NOT_LEADER_OR_FOLLOWER}
    - DeleteRecords:
        topics:
          $a:
            partitions:
              0: {low_watermark: -1, error_code: NOT_LEADER_OR_FOLLOWER}
    - DescribeProducers:
        topics:
          $a:
            partitions:
              0: {}
    - Fetch:
        responses:
          $a:
            partitions:
              0:
                high_watermark: 1
                last_stable_offset: 1
                log_start_offset: 0
                aborted_transactions: null
                records:
                - offset: 0
                  records: [x]
  who has no replica:
  - in: [oldest]
    answers:
    - {CreateTopics v7: fine}
    - Produce:
        responses:
          $a:
            partition_responses:
              0: {}
    - Produce:
        responses:
          $a:
            partition_responses:
              0: {error_code: NOT_LEADER_OR_FOLLOWER, base_offset: -1}
    - Fetch:
        responses:
          $a:
            partitions:
              0:
                error_code: NOT_LEADER_OR_FOLLOWER
                high_watermark: -1
                aborted_transactions: null
                records: []
    - ListOffsets:
        topics:
          $a:
            partitions:
              0: {error_code: NOT_LEADER_OR_FOLLOWER}
    - DeleteRecords:
        topics:
          $a:
            partitions:
              0: {low_watermark: -1, error_code: NOT_LEADER_OR_FOLLOWER}
    - DescribeLogDirs:
        results:
          <directory>: {}
  - in: [newest]
    answers:
    - {CreateTopics v7: fine}
    - Produce:
        responses:
          $a:
            partition_responses:
              0: {log_start_offset: 0}
    - Produce:
        responses:
          $a:
            partition_responses:
              0:
                error_code: NOT_LEADER_OR_FOLLOWER
                base_offset: -1
                current_leader: {leader_id: $broker1, leader_epoch: 0}
        node_endpoints:
          $broker1: {host: <host>, port: <port>}
    - Fetch:
        responses:
          $a:
            partitions:
              0:
                error_code: NOT_LEADER_OR_FOLLOWER
                high_watermark: -1
                current_leader: {leader_id: $broker1, leader_epoch: 0}
                aborted_transactions: null
                records: []
        node_endpoints:
          $broker1: {host: <host>, port: <port>}
    - ListOffsets:
        topics:
          $a:
            partitions:
              0: {error_code: NOT_LEADER_OR_FOLLOWER}
    - DeleteRecords:
        topics:
          $a:
            partitions:
              0: {low_watermark: -1, error_code: NOT_LEADER_OR_FOLLOWER}
    - DescribeLogDirs:
        results:
          <directory>: {total_bytes: <bytes>, usable_bytes: <bytes>}
  for settings of another broker:
  - in: [newest]
    answers:
    - DescribeConfigs:
        results:
          broker $broker3: {error_code: INVALID_REQUEST, error_message: 'Unexpected broker id, expected
              1 or empty string, but received 3'}
    - IncrementalAlterConfigs:
        responses:
          broker $broker3: {error_code: INVALID_REQUEST, error_message: 'Unexpected broker id, expected
              1, but received 3'}
New topics:
  on some of the brokers and on more than there are:
  - in: [oldest]
    answers:
    - CreateTopics:
        topics:
          $a: {error_message: null}
    - CreateTopics:
        topics:
          $b: {error_code: INVALID_REPLICATION_FACTOR, error_message: 'Unable to replicate the partition
              4 time(s): The target replication factor of 4 cannot be reached because only 3 broker(s)
              are registered or some brokers have all their log directories cordoned.'}
  - in: [newest]
    answers:
    - CreateTopics:
        topics:
          $a: {topic_id: $a.id, error_message: null, num_partitions: 2, replication_factor: 2}
    - CreateTopics:
        topics:
          $b: {error_code: INVALID_REPLICATION_FACTOR, error_message: 'Unable to replicate the partition
              4 time(s): The target replication factor of 4 cannot be reached because only 3 broker(s)
              are registered or some brokers have all their log directories cordoned.'}
  by hand and uneven:
  - in: [oldest, newest]
    answers:
    - CreateTopics:
        topics:
          $a: {error_code: INVALID_REPLICA_ASSIGNMENT, error_message: 'The manual partition assignment
              includes a partition with 1 replica(s), but this is not consistent with previous partitions,
              which have 2 replica(s).'}
    - {CreateTopics v7: fine}
    - CreatePartitions:
        results:
          $b: {error_code: INVALID_REPLICA_ASSIGNMENT, error_message: 'The manual partition assignment
              includes a partition with 1 replica(s), but this is not consistent with previous partitions,
              which have 2 replica(s).'}
    - CreatePartitions:
        results:
          $b: {}
    - Metadata v12:
        topics:
          $b:
            topic_id: $b.id
            partitions:
              0:
                leader_id: $broker1
                leader_epoch: 0
                replica_nodes: [$broker1, $broker2]
                isr_nodes: [$broker1, $broker2]
              1:
                leader_id: $broker3
                leader_epoch: 0
                replica_nodes: [$broker3, $broker1]
                isr_nodes: [$broker1, $broker3]
Moves:
  to other brokers:
  - in: [oldest]
    answers:
    - {CreateTopics v7: fine}
    - Produce:
        responses:
          $a:
            partition_responses:
              0: {}
    - AlterPartitionReassignments:
        responses:
          $a:
            partitions:
              0: {}
    - ListPartitionReassignments: {}
    - Metadata v12:
        topics:
          $a:
            topic_id: $a.id
            partitions:
              0:
                leader_id: $broker2
                leader_epoch: 1
                replica_nodes: [$broker2, $broker3]
                isr_nodes: [$broker2, $broker3]
    - Fetch:
        responses:
          $a:
            partitions:
              0:
                high_watermark: 1
                last_stable_offset: 1
                aborted_transactions: null
                records:
                - offset: 0
                  records: [x]
  - in: [newest]
    answers:
    - {CreateTopics v7: fine}
    - Produce:
        responses:
          $a:
            partition_responses:
              0: {log_start_offset: 0}
    - AlterPartitionReassignments:
        responses:
          $a:
            partitions:
              0: {}
    - ListPartitionReassignments: {}
    - Metadata v12:
        topics:
          $a:
            topic_id: $a.id
            partitions:
              0:
                leader_id: $broker2
                leader_epoch: 1
                replica_nodes: [$broker2, $broker3]
                isr_nodes: [$broker2, $broker3]
    - Fetch:
        responses:
          $a:
            partitions:
              0:
                high_watermark: 1
                last_stable_offset: 1
                log_start_offset: 0
                aborted_transactions: null
                records:
                - offset: 0
                  records: [x]
  to as many as before:
  - in: [newest]
    answers:
    - {CreateTopics v7: fine}
    - AlterPartitionReassignments:
        allow_replication_factor_change: false
        responses:
          $a:
            partitions:
              0: {error_code: INVALID_REPLICATION_FACTOR, error_message: The replication factor is changed
                  from 1 to 2}
    - AlterPartitionReassignments:
        allow_replication_factor_change: false
        responses:
          $a:
            partitions:
              0: {}
    - Metadata v12:
        topics:
          $a:
            topic_id: $a.id
            partitions:
              0:
                leader_id: $broker2
                leader_epoch: 1
                replica_nodes: [$broker2]
                isr_nodes: [$broker2]
  to more brokers and to fewer:
  - in: [newest]
    answers:
    - {CreateTopics v7: fine}
    - Produce:
        responses:
          $a:
            partition_responses:
              0: {log_start_offset: 0}
    - AlterPartitionReassignments:
        responses:
          $a:
            partitions:
              0: {}
    - ListPartitionReassignments: {}
    - Metadata v12:
        topics:
          $a:
            topic_id: $a.id
            partitions:
              0:
                leader_id: $broker1
                leader_epoch: 0
                replica_nodes: [$broker1, $broker2, $broker3]
                isr_nodes: [$broker1, $broker2, $broker3]
    - AlterPartitionReassignments:
        responses:
          $a:
            partitions:
              0: {}
    - Metadata v12:
        topics:
          $a:
            topic_id: $a.id
            partitions:
              0:
                leader_id: $broker3
                leader_epoch: 1
                replica_nodes: [$broker3]
                isr_nodes: [$broker3]
    - Fetch:
        responses:
          $a:
            partitions:
              0:
                high_watermark: 1
                last_stable_offset: 1
                log_start_offset: 0
                aborted_transactions: null
                records:
                - offset: 0
                  records: [x]
Leaders:
  the first replica leads again:
  - in: [oldest, newest]
    answers:
    - {CreateTopics v7: fine}
    - AlterPartitionReassignments:
        responses:
          $a:
            partitions:
              0: {}
    - Metadata v12:
        topics:
          $a:
            topic_id: $a.id
            partitions:
              0:
                leader_id: $broker1
                leader_epoch: 0
                replica_nodes: [$broker2, $broker1]
                isr_nodes: [$broker1, $broker2]
    - ElectLeaders:
        replica_election_results:
          $a:
            partition_result:
              0: {error_message: null}
    - Metadata v12:
        topics:
          $a:
            topic_id: $a.id
            partitions:
              0:
                leader_id: $broker2
                leader_epoch: 1
                replica_nodes: [$broker2, $broker1]
                isr_nodes: [$broker1, $broker2]
    - ElectLeaders:
        replica_election_results:
          $a:
            partition_result:
              0: {error_code: ELECTION_NOT_NEEDED, error_message: Leader election not needed for topic
                  partition.}
Deaths:
  of a leader:
  - in: [newest]
    answers:
    - {CreateTopics v7: fine}
    - Produce:
        responses:
          $a:
            partition_responses:
              0: {log_start_offset: 0}
    - {kill: done}
    - Metadata v12:
        topics:
          $a:
            topic_id: $a.id
            partitions:
              0:
                leader_id: $broker1
                leader_epoch: 1
                replica_nodes: [$broker3, $broker1, $broker2]
                isr_nodes: [$broker1, $broker2]
                offline_replicas: [$broker3]
    - Produce:
        responses:
          $a:
            partition_responses:
              0: {base_offset: 1, log_start_offset: 0}
    - Fetch:
        responses:
          $a:
            partitions:
              0:
                high_watermark: 2
                last_stable_offset: 2
                log_start_offset: 0
                aborted_transactions: null
                records:
                - offset: 0
                  records: [x]
                - offset: 1
                  records: [y]
                  leader_epoch: 1
    - {restart: done}
    - DescribeTopicPartitions:
        topics:
          $a:
            topic_id: $a.id
            partitions:
              0:
                replica_nodes: [$broker3, $broker1, $broker2]
                isr_nodes: [$broker1, $broker2, $broker3]
                eligible_leader_replicas: []
                last_known_elr: []
            topic_authorized_operations: 3576
  of the only replica:
  - in: [newest]
    answers:
    - {CreateTopics v7: fine}
    - Produce:
        responses:
          $a:
            partition_responses:
              0: {log_start_offset: 0}
    - {kill: done}
    - Metadata v12:
        topics:
          $a:
            topic_id: $a.id
            partitions:
              0:
                error_code: LEADER_NOT_AVAILABLE
                leader_id: -1
                leader_epoch: 1
                replica_nodes: [$broker3]
                offline_replicas: [$broker3]
    - Produce:
        responses:
          $a:
            partition_responses:
              0:
                error_code: NOT_LEADER_OR_FOLLOWER
                base_offset: -1
                current_leader: {leader_epoch: 1}
    - ElectLeaders:
        replica_election_results:
          $a:
            partition_result:
              0: {error_code: PREFERRED_LEADER_NOT_AVAILABLE, error_message: The preferred leader was
                  not available.}
    - ElectLeaders:
        replica_election_results:
          $a:
            partition_result:
              0: {error_code: ELIGIBLE_LEADERS_NOT_AVAILABLE, error_message: Eligible topic partition
                  leaders are not available.}
    - {restart: done}
    - Metadata v12:
        topics:
          $a:
            topic_id: $a.id
            partitions:
              0:
                leader_id: $broker3
                leader_epoch: 2
                replica_nodes: [$broker3]
                isr_nodes: [$broker3]
    - Fetch:
        responses:
          $a:
            partitions:
              0:
                high_watermark: 1
                last_stable_offset: 1
                log_start_offset: 0
                aborted_transactions: null
                records:
                - offset: 0
                  records: [x]
  of a broker that is unregistered while it lives:
  - in: [newest]
    answers:
    - {CreateTopics v7: fine}
    - {CreateTopics v7: fine}
    - UnregisterBroker: {error_message: ''}
    - Metadata v12:
        topics:
          $a:
            topic_id: $a.id
            partitions:
              0:
                leader_id: $broker1
                leader_epoch: 0
                replica_nodes: [$broker1, $broker2, $broker3]
                isr_nodes: [$broker1, $broker2]
                offline_replicas: [$broker3]
    - Produce:
        responses:
          $a:
            partition_responses:
              0: {log_start_offset: 0}
    - {kill: done}
    - {restart: done}
    - Metadata v12:
        topics:
          $a:
            topic_id: $a.id
            partitions:
              0:
                leader_id: $broker1
                leader_epoch: 0
                replica_nodes: [$broker1, $broker2, $broker3]
                isr_nodes: [$broker1, $broker2, $broker3]
    - DescribeTopicPartitions:
        topics:
          $b:
            topic_id: $b.id
            partitions:
              0:
                leader_id: $broker1
                leader_epoch: 0
                replica_nodes: [$broker1, $broker3]
                eligible_leader_replicas: []
            topic_authorized_operations: 3576
  of all that are in sync:
  - in: [newest]
    answers:
    - {CreateTopics v7: fine}
    - {Produce v12: fine}
    - {Produce v12: fine}
    - {Produce v12: fine}
    - IncrementalAlterConfigs:
        responses:
          topic $a: {error_message: null}
    - IncrementalAlterConfigs:
        responses:
          broker $broker3: {error_message: null}
    - AlterPartitionReassignments:
        responses:
          $a:
            partitions:
              0: {}
    - {kill: done}
    - Metadata v12:
        topics:
          $a:
            topic_id: $a.id
            partitions:
              0:
                error_code: LEADER_NOT_AVAILABLE
                leader_id: -1
                leader_epoch: 1
                replica_nodes: [$broker3, $broker2]
                offline_replicas: [$broker3]
    - IncrementalAlterConfigs:
        responses:
          topic $a: {error_message: null}
    - Metadata v12:
        topics:
          $a:
            topic_id: $a.id
            partitions:
              0:
                leader_id: $broker2
                leader_epoch: 2
                replica_nodes: [$broker3, $broker2]
                isr_nodes: [$broker2]
                offline_replicas: [$broker3]
    - {restart: done}
    - IncrementalAlterConfigs:
        responses:
          broker $broker3: {error_message: null}
    - DescribeTopicPartitions:
        topics:
          $a:
            topic_id: $a.id
            partitions:
              0:
                replica_nodes: [$broker3, $broker2]
                isr_nodes: [$broker2, $broker3]
                eligible_leader_replicas: []
                last_known_elr: []
            topic_authorized_operations: 3576
Throttles:
  of a move:
  - in: [newest]
    answers:
    - {CreateTopics v7: fine}
    - {CreateTopics v7: fine}
    - {Produce v12: fine}
    - {Produce v12: fine}
    - {Produce v12: fine}
    - {Produce v12: fine}
    - {Produce v12: fine}
    - {Produce v12: fine}
    - IncrementalAlterConfigs:
        responses:
          topic $a: {error_message: null}
    - IncrementalAlterConfigs:
        responses:
          broker $broker1: {error_message: null}
    - AlterPartitionReassignments:
        responses:
          $a:
            partitions:
              0: {}
    - AlterPartitionReassignments:
        responses:
          $b:
            partitions:
              0: {}
    - ListPartitionReassignments: {}
    - ListPartitionReassignments:
        topics:
          $a:
            partitions:
              0:
                replicas: [$broker1, $broker2]
                adding_replicas: [$broker2]
    - IncrementalAlterConfigs:
        responses:
          broker $broker1: {error_message: null}
    - ListPartitionReassignments: {}
