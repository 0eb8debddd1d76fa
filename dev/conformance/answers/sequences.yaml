# What Apache Kafka answered. Written by `make conformance RECORD=1`.
producers:
  a refused batch admits none to the next transaction:
  - in: [newest]
    answers:
    - {CreateTopics v7: fine}
    - {FindCoordinator v5: fine}
    - InitProducerId v5: {producer_id: $p}
    - Produce v12:
        responses:
          $a:
            partition_responses:
              0: {error_code: OUT_OF_ORDER_SEQUENCE_NUMBER, base_offset: -1, log_start_offset: 0}
    - EndTxn v4: {}
    - DescribeTransactions v0:
        transaction_states:
          $t: {transaction_state: CompleteCommit, transaction_timeout_ms: 60000, producer_id: $p}
    - Produce v12:
        responses:
          $a:
            partition_responses:
              1: {log_start_offset: 0}
    - Produce v12:
        responses:
          $a:
            partition_responses:
              0: {base_offset: 1, log_start_offset: 0}
    - DescribeTransactions v0:
        transaction_states:
          $t:
            transaction_state: Ongoing
            transaction_timeout_ms: 60000
            producer_id: $p
            topics:
              $a:
                partitions: [0, 1]
    - EndTxn v4: {}
    - DescribeTransactions v0:
        transaction_states:
          $t: {transaction_state: CompleteCommit, transaction_timeout_ms: 60000, producer_id: $p}
    - Fetch v12:
        responses:
          $a:
            partitions:
              0:
                high_watermark: 3
                last_stable_offset: 3
                log_start_offset: 0
                records:
                - offset: 0
                  records:
                  - {key: "\0\0\0\x01", value: "\0\0\0\0\0\0"}
                  timestamps: [<time>]
                  attributes: [none, transactional, control]
                  producer_id: $p
                  producer_epoch: 0
                  base_sequence: -1
                - offset: 1
                  records: [c]
                  attributes: [none, transactional]
                  producer_id: $p
                  producer_epoch: 0
                  base_sequence: 0
                - offset: 2
                  records:
                  - {key: "\0\0\0\x01", value: "\0\0\0\0\0\0"}
                  timestamps: [<time>]
                  attributes: [none, transactional, control]
                  producer_id: $p
                  producer_epoch: 0
                  base_sequence: -1
              1:
                high_watermark: 2
                last_stable_offset: 2
                log_start_offset: 0
                records:
                - offset: 0
                  records: [b]
                  attributes: [none, transactional]
                  producer_id: $p
                  producer_epoch: 0
                  base_sequence: 0
                - offset: 1
                  records:
                  - {key: "\0\0\0\x01", value: "\0\0\0\0\0\0"}
                  timestamps: [<time>]
                  attributes: [none, transactional, control]
                  producer_id: $p
                  producer_epoch: 0
                  base_sequence: -1
  a wrong epoch takes nothing from the right one:
  - in: [newest]
    answers:
    - {CreateTopics v7: fine}
    - {FindCoordinator v5: fine}
    - InitProducerId v5: {producer_id: $p}
    - Produce v12:
        responses:
          $a:
            partition_responses:
              0: {error_code: INVALID_PRODUCER_EPOCH, base_offset: -1}
    - Produce v12:
        responses:
          $a:
            partition_responses:
              0: {log_start_offset: 0}
    - EndTxn v4: {}
    - DescribeTransactions v0:
        transaction_states:
          $t: {transaction_state: CompleteCommit, transaction_timeout_ms: 60000, producer_id: $p}
    - Fetch v12:
        responses:
          $a:
            partitions:
              0:
                high_watermark: 2
                last_stable_offset: 2
                log_start_offset: 0
                records:
                - offset: 0
                  records: [b]
                  attributes: [none, transactional]
                  producer_id: $p
                  producer_epoch: 0
                  base_sequence: 0
                - offset: 1
                  records:
                  - {key: "\0\0\0\x01", value: "\0\0\0\0\0\0"}
                  timestamps: [<time>]
                  attributes: [none, transactional, control]
                  producer_id: $p
                  producer_epoch: 0
                  base_sequence: -1
  batches after a wrong epoch:
  - in: [newest]
    answers:
    - {CreateTopics v7: fine}
    - {FindCoordinator v5: fine}
    - InitProducerId v5: {producer_id: $p}
    - Produce v12:
        responses:
          $a:
            partition_responses:
              0: {log_start_offset: 0}
    - Produce v12:
        responses:
          $a:
            partition_responses:
              0: {error_code: INVALID_PRODUCER_EPOCH, base_offset: -1}
    - Produce v12:
        responses:
          $a:
            partition_responses:
              0: {error_code: OUT_OF_ORDER_SEQUENCE_NUMBER, base_offset: -1, log_start_offset: 0}
  an old instance that goes on:
  - in: [newest]
    answers:
    - {CreateTopics v7: fine}
    - {FindCoordinator v5: fine}
    - InitProducerId v5: {producer_id: $p}
    - {FindCoordinator v5: fine}
    - InitProducerId v5: {producer_id: $p, producer_epoch: 1}
    - AddPartitionsToTxn v3:
        results_by_topic_v3_and_below:
          $a:
            results_by_partition:
              0: {}
    - InitProducerId v5: {error_code: PRODUCER_FENCED, producer_epoch: -1}
    - DescribeTransactions v0:
        transaction_states:
          $t: {transaction_state: CompleteAbort, transaction_timeout_ms: 60000, producer_id: $p, producer_epoch: 2}
  a transaction whose first record was deleted:
  - in: [newest]
    answers:
    - {CreateTopics v7: fine}
    - {FindCoordinator v5: fine}
    - InitProducerId v5: {producer_id: $p}
    - Produce v12:
        responses:
          $a:
            partition_responses:
              0: {log_start_offset: 0}
    - DeleteRecords v2:
        topics:
          $a:
            partitions:
              0: {low_watermark: 1}
    - Fetch v12:
        responses:
          $a:
            partitions:
              0:
                high_watermark: 2
                last_stable_offset: 0
                log_start_offset: 1
                aborted_transactions: null
                records:
                - offset: 0
                  records: [a, b]
                  attributes: [none, transactional]
                  producer_id: $p
                  producer_epoch: 0
                  base_sequence: 0
  aborted transactions behind an open one:
  - in: [newest]
    answers:
    - {CreateTopics v7: fine}
    - {FindCoordinator v5: fine}
    - InitProducerId v5: {producer_id: $p}
    - Produce v12:
        responses:
          $a:
            partition_responses:
              0: {log_start_offset: 0}
    - EndTxn v5: {producer_id: $p, producer_epoch: 1}
    - DescribeTransactions v0:
        transaction_states:
          $t: {transaction_state: CompleteAbort, transaction_timeout_ms: 60000, producer_id: $p, producer_epoch: 1}
    - InitProducerId v5: {producer_id: $q}
    - Produce v12:
        responses:
          $a:
            partition_responses:
              0: {base_offset: 2, log_start_offset: 0}
    - Produce v12:
        responses:
          $a:
            partition_responses:
              0: {base_offset: 3, log_start_offset: 0}
    - EndTxn v5: {producer_id: $p, producer_epoch: 2}
    - DescribeTransactions v0:
        transaction_states:
          $t: {transaction_state: CompleteAbort, transaction_timeout_ms: 60000, producer_id: $p, producer_epoch: 2}
    - Fetch v12:
        responses:
          $a:
            partitions:
              0:
                high_watermark: 5
                last_stable_offset: 2
                log_start_offset: 0
                aborted_transactions:
                  $p: {}
                  $p (2): {first_offset: 3}
                records:
                - offset: 0
                  records: [a]
                  attributes: [none, transactional]
                  producer_id: $p
                  producer_epoch: 0
                  base_sequence: 0
                - offset: 1
                  records:
                  - {key: "\0\0\0\0", value: "\0\0\0\0\0\0"}
                  timestamps: [<time>]
                  attributes: [none, transactional, control]
                  producer_id: $p
                  producer_epoch: 1
                  base_sequence: -1
  a batch after an abort that a marker of another coordinator holds up:
  - in: [newest]
    answers:
    - {CreateTopics v7: fine}
    - InitProducerId v5: {producer_id: $p}
    - WriteTxnMarkers v1:
        markers:
          $p:
            topics:
              $a:
                partitions:
                  0: {}
    - AddPartitionsToTxn v3:
        results_by_topic_v3_and_below:
          $a:
            results_by_partition:
              0: {}
    - Produce v10:
        responses:
          $a:
            partition_responses:
              0: {error_code: OUT_OF_ORDER_SEQUENCE_NUMBER, base_offset: -1, log_start_offset: 0}
    - EndTxn v3: {}
    - Produce v10:
        responses:
          $a:
            partition_responses:
              0: {error_code: NOT_ENOUGH_REPLICAS, base_offset: -1, error_message: 'Unable to verify the
                  partition has been added to the transaction. Underlying error: CONCURRENT_TRANSACTIONS'}
  an old batch after a refused one of the next epoch:
  - in: [newest]
    answers:
    - {CreateTopics v7: fine}
    - InitProducerId v5: {producer_id: $p}
    - WriteTxnMarkers v2:
        markers:
          $p:
            topics:
              $a:
                partitions:
                  0: {}
    - Produce v13:
        responses:
          $a:
            partition_responses:
              0: {base_offset: 1, log_start_offset: 0}
    - EndTxn v5: {producer_id: $p, producer_epoch: 1}
    - Produce v12:
        responses:
          $a:
            partition_responses:
              0: {error_code: CONCURRENT_TRANSACTIONS, base_offset: -1}
    - Produce v12:
        responses:
          $a:
            partition_responses:
              0: {error_code: OUT_OF_ORDER_SEQUENCE_NUMBER, base_offset: -1, log_start_offset: 0}
groups:
  offsets of members that do not say what they read:
  - in: [newest]
    answers:
    - {CreateTopics v7: fine}
    - JoinGroup v9: {error_code: MEMBER_ID_REQUIRED, protocol_name: null, member_id: $m}
    - {JoinGroup v9: fine}
    - {SyncGroup v5: fine}
    - OffsetDelete:
        topics:
          $a:
            partitions:
              0: {error_code: GROUP_SUBSCRIBED_TO_TOPIC}
  offsets that are deleted while a group rebalances:
  - in: [newest]
    answers:
    - {CreateTopics v7: fine}
    - JoinGroup v9: {error_code: MEMBER_ID_REQUIRED, protocol_name: null, member_id: $m}
    - {JoinGroup v9: fine}
    - {SyncGroup v5: fine}
    - JoinGroup v9: {error_code: MEMBER_ID_REQUIRED, protocol_name: null, member_id: $bob}
    - DescribeGroups v5:
        groups:
          $g:
            group_state: PreparingRebalance
            protocol_type: consumer
            members:
              $bob: {client_id: raw, client_host: <host>}
              $m: {client_id: raw, client_host: <host>, member_assignment: mine}
    - OffsetDelete:
        topics:
          $a:
            partitions:
              0: {}
  a group that has lost its only offset:
  - in: [newest]
    answers:
    - {CreateTopics v7: fine}
    - OffsetCommit v9:
        topics:
          $a:
            partitions:
              0: {}
    - OffsetDelete:
        topics:
          $a:
            partitions:
              0: {}
    - DescribeGroups v5:
        groups:
          $g: {group_state: Empty}
    - OffsetCommit v9:
        topics:
          $a:
            partitions:
              0: {error_code: UNKNOWN_MEMBER_ID}
