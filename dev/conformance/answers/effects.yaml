# What Apache Kafka answered. Written by `make conformance RECORD=1`.
Settings of a topic:
  max.message.bytes:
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
              0: {error_code: MESSAGE_TOO_LARGE, base_offset: -1}
    - Produce:
        responses:
          $a:
            partition_responses:
              0: {base_offset: 1}
    - IncrementalAlterConfigs:
        responses:
          topic $a: {error_message: null}
    - Produce:
        responses:
          $a:
            partition_responses:
              0: {base_offset: 2}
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
              0: {error_code: MESSAGE_TOO_LARGE, base_offset: -1}
    - Produce:
        responses:
          $a:
            partition_responses:
              0: {base_offset: 1, log_start_offset: 0}
    - IncrementalAlterConfigs:
        responses:
          topic $a: {error_message: null}
    - Produce:
        responses:
          $a:
            partition_responses:
              0: {base_offset: 2, log_start_offset: 0}
  message.timestamp.type:
  - in: [oldest]
    answers:
    - {CreateTopics v7: fine}
    - Produce:
        responses:
          $a:
            partition_responses:
              0: {log_append_time_ms: <time>}
    - Produce:
        responses:
          $a:
            partition_responses:
              0: {base_offset: 2, log_append_time_ms: <time>}
    - Fetch:
        responses:
          $a:
            partitions:
              0:
                high_watermark: 3
                last_stable_offset: 3
                aborted_transactions: null
                records:
                - offset: 0
                  records: [x, y]
                  timestamps: [<time>, <time>]
                  attributes: [none, append time]
                - offset: 2
                  records: [x]
                  timestamps: [<time>]
                  attributes: [gzip, append time]
    - ListOffsets:
        topics:
          $a:
            partitions:
              0: {timestamp: <time>, offset: 0}
    - ListOffsets v10:
        topics:
          $a:
            partitions:
              0: {timestamp: <time>, offset: 2, leader_epoch: 0}
    - IncrementalAlterConfigs:
        responses:
          topic $a: {error_message: null}
    - Produce:
        responses:
          $a:
            partition_responses:
              0: {base_offset: 3}
    - Fetch:
        responses:
          $a:
            partitions:
              0:
                high_watermark: 4
                last_stable_offset: 4
                aborted_transactions: null
                records:
                - offset: 3
                  records: [z]
                  timestamps: [3000]
  - in: [newest]
    answers:
    - {CreateTopics v7: fine}
    - Produce:
        responses:
          $a:
            partition_responses:
              0: {log_append_time_ms: <time>, log_start_offset: 0}
    - Produce:
        responses:
          $a:
            partition_responses:
              0: {base_offset: 2, log_append_time_ms: <time>, log_start_offset: 0}
    - Fetch:
        responses:
          $a:
            partitions:
              0:
                high_watermark: 3
                last_stable_offset: 3
                log_start_offset: 0
                aborted_transactions: null
                records:
                - offset: 0
                  records: [x, y]
                  timestamps: [<time>, <time>]
                  attributes: [none, append time]
                - offset: 2
                  records: [x]
                  timestamps: [<time>]
                  attributes: [gzip, append time]
    - ListOffsets:
        topics:
          $a:
            partitions:
              0: {timestamp: <time>, offset: 0, leader_epoch: 0}
    - ListOffsets v10:
        topics:
          $a:
            partitions:
              0: {timestamp: <time>, offset: 2, leader_epoch: 0}
    - IncrementalAlterConfigs:
        responses:
          topic $a: {error_message: null}
    - Produce:
        responses:
          $a:
            partition_responses:
              0: {base_offset: 3, log_start_offset: 0}
    - Fetch:
        responses:
          $a:
            partitions:
              0:
                high_watermark: 4
                last_stable_offset: 4
                log_start_offset: 0
                aborted_transactions: null
                records:
                - offset: 3
                  records: [z]
                  timestamps: [3000]
  message.timestamp.before.max.ms:
  - in: [oldest]
    answers:
    - {CreateTopics v7: fine}
    - Produce:
        responses:
          $a:
            partition_responses:
              0: {error_code: INVALID_TIMESTAMP, base_offset: -1}
    - Produce:
        responses:
          $a:
            partition_responses:
              0: {}
  - in: [newest]
    answers:
    - {CreateTopics v7: fine}
    - Produce:
        responses:
          $a:
            partition_responses:
              0:
                error_code: INVALID_TIMESTAMP
                base_offset: -1
                log_start_offset: 0
                record_errors:
                  0: {batch_index_error_message: 'Timestamp <number> of message with offset 0 is out of
                      range. The timestamp should be within [<number>, <number>]'}
                error_message: One or more records have been rejected due to invalid timestamp
    - Produce:
        responses:
          $a:
            partition_responses:
              0: {log_start_offset: 0}
  message.timestamp.after.max.ms:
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
              0: {error_code: INVALID_TIMESTAMP, base_offset: -1}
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
                error_code: INVALID_TIMESTAMP
                base_offset: -1
                log_start_offset: 0
                record_errors:
                  0: {batch_index_error_message: 'Timestamp <number> of message with offset 0 is out of
                      range. The timestamp should be within [<number>, <number>]'}
                error_message: One or more records have been rejected due to invalid timestamp
  compression.type:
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
              0: {base_offset: 1}
    - IncrementalAlterConfigs:
        responses:
          topic $a: {error_message: null}
    - Produce:
        responses:
          $a:
            partition_responses:
              0: {base_offset: 2}
    - IncrementalAlterConfigs:
        responses:
          topic $a: {error_message: null}
    - Produce:
        responses:
          $a:
            partition_responses:
              0: {base_offset: 3}
    - Fetch:
        responses:
          $a:
            partitions:
              0:
                high_watermark: 4
                last_stable_offset: 4
                aborted_transactions: null
                records:
                - offset: 0
                  records: [x]
                  attributes: [zstd]
                - offset: 1
                  records: [y]
                  attributes: [zstd]
                - offset: 2
                  records: [z]
                - offset: 3
                  records: [w]
                  attributes: [gzip]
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
              0: {base_offset: 1, log_start_offset: 0}
    - IncrementalAlterConfigs:
        responses:
          topic $a: {error_message: null}
    - Produce:
        responses:
          $a:
            partition_responses:
              0: {base_offset: 2, log_start_offset: 0}
    - IncrementalAlterConfigs:
        responses:
          topic $a: {error_message: null}
    - Produce:
        responses:
          $a:
            partition_responses:
              0: {base_offset: 3, log_start_offset: 0}
    - Fetch:
        responses:
          $a:
            partitions:
              0:
                high_watermark: 4
                last_stable_offset: 4
                log_start_offset: 0
                aborted_transactions: null
                records:
                - offset: 0
                  records: [x]
                  attributes: [zstd]
                - offset: 1
                  records: [y]
                  attributes: [zstd]
                - offset: 2
                  records: [z]
                - offset: 3
                  records: [w]
                  attributes: [gzip]
  min.insync.replicas:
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
              0: {base_offset: 1}
    - IncrementalAlterConfigs:
        responses:
          topic $a: {error_message: null}
    - Produce:
        responses:
          $a:
            partition_responses:
              0: {base_offset: 2}
    - Fetch:
        responses:
          $a:
            partitions:
              0:
                high_watermark: 3
                last_stable_offset: 3
                aborted_transactions: null
                records:
                - offset: 0
                  records: [x]
                - offset: 1
                  records: [x]
                - offset: 2
                  records: [x]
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
              0: {base_offset: 1, log_start_offset: 0}
    - IncrementalAlterConfigs:
        responses:
          topic $a: {error_message: null}
    - Produce:
        responses:
          $a:
            partition_responses:
              0: {base_offset: 2, log_start_offset: 0}
    - Fetch:
        responses:
          $a:
            partitions:
              0:
                high_watermark: 3
                last_stable_offset: 3
                log_start_offset: 0
                aborted_transactions: null
                records:
                - offset: 0
                  records: [x]
                - offset: 1
                  records: [x]
                - offset: 2
                  records: [x]
  cleanup.policy:
  - in: [oldest]
    answers:
    - {CreateTopics v7: fine}
    - Produce:
        responses:
          $a:
            partition_responses:
              0: {}
    - IncrementalAlterConfigs:
        responses:
          topic $a: {error_message: null}
    - Produce:
        responses:
          $a:
            partition_responses:
              0: {error_code: INVALID_RECORD, base_offset: -1}
    - Produce:
        responses:
          $a:
            partition_responses:
              0: {base_offset: 1}
    - IncrementalAlterConfigs:
        responses:
          topic $a: {error_message: null}
    - Produce:
        responses:
          $a:
            partition_responses:
              0: {error_code: INVALID_RECORD, base_offset: -1}
  - in: [newest]
    answers:
    - {CreateTopics v7: fine}
    - Produce:
        responses:
          $a:
            partition_responses:
              0: {log_start_offset: 0}
    - IncrementalAlterConfigs:
        responses:
          topic $a: {error_message: null}
    - Produce:
        responses:
          $a:
            partition_responses:
              0:
                error_code: INVALID_RECORD
                base_offset: -1
                log_start_offset: 0
                record_errors:
                  0: {batch_index_error_message: Compacted topic cannot accept message without key in
                      topic partition $a-0}
                error_message: 'One or more records have been rejected due to 1 record errors in total,
                  and only showing the first three errors at most: [RecordError(batchIndex=0, message=''Compacted
                  topic cannot accept message without key in topic partition $a-0'')]'
    - Produce:
        responses:
          $a:
            partition_responses:
              0: {base_offset: 1, log_start_offset: 0}
    - IncrementalAlterConfigs:
        responses:
          topic $a: {error_message: null}
    - Produce:
        responses:
          $a:
            partition_responses:
              0:
                error_code: INVALID_RECORD
                base_offset: -1
                log_start_offset: 0
                record_errors:
                  0: {batch_index_error_message: Compacted topic cannot accept message without key in
                      topic partition $a-0}
                error_message: 'One or more records have been rejected due to 1 record errors in total,
                  and only showing the first three errors at most: [RecordError(batchIndex=0, message=''Compacted
                  topic cannot accept message without key in topic partition $a-0'')]'
  retention.ms:
  - in: [oldest]
    answers:
    - {CreateTopics v7: fine}
    - Produce:
        responses:
          $a:
            partition_responses:
              0: {}
    - ListOffsets v10:
        topics:
          $a:
            partitions:
              0: {offset: 1, leader_epoch: 0}
    - Produce:
        responses:
          $a:
            partition_responses:
              0: {base_offset: 1}
    - Fetch:
        responses:
          $a:
            partitions:
              0:
                high_watermark: 2
                last_stable_offset: 2
                aborted_transactions: null
                records:
                - offset: 1
                  records: [y]
                  timestamps: [now+100000]
  - in: [newest]
    answers:
    - {CreateTopics v7: fine}
    - Produce:
        responses:
          $a:
            partition_responses:
              0: {log_start_offset: 0}
    - ListOffsets v10:
        topics:
          $a:
            partitions:
              0: {offset: 1, leader_epoch: 0}
    - Produce:
        responses:
          $a:
            partition_responses:
              0: {base_offset: 1, log_start_offset: 1}
    - Fetch:
        responses:
          $a:
            partitions:
              0:
                high_watermark: 2
                last_stable_offset: 2
                log_start_offset: 1
                aborted_transactions: null
                records:
                - offset: 1
                  records: [y]
                  timestamps: [now+100000]
  retention.bytes:
  - in: [oldest, newest]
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
              0: {base_offset: 1}
    - Produce:
        responses:
          $a:
            partition_responses:
              0: {base_offset: 2}
    - Produce:
        responses:
          $a:
            partition_responses:
              0: {base_offset: 3}
    - ListOffsets v10:
        topics:
          $a:
            partitions:
              0: {offset: 2, leader_epoch: 0}
  compaction:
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
              0: {base_offset: 2}
    - Produce:
        responses:
          $a:
            partition_responses:
              0: {base_offset: 3}
    - Produce:
        responses:
          $a:
            partition_responses:
              0: {base_offset: 4}
    - Fetch:
        responses:
          $a:
            partitions:
              0:
                high_watermark: 5
                last_stable_offset: 5
                aborted_transactions: null
                records:
                - offset: 0
                  last_offset_delta: 1
                  records:
                  - {key: l, value: old}
                - offset: 2
                  records:
                  - {key: k, value: new}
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
              0: {base_offset: 2, log_start_offset: 0}
    - Produce:
        responses:
          $a:
            partition_responses:
              0: {base_offset: 3, log_start_offset: 0}
    - Produce:
        responses:
          $a:
            partition_responses:
              0: {base_offset: 4, log_start_offset: 0}
    - Fetch:
        responses:
          $a:
            partitions:
              0:
                high_watermark: 5
                last_stable_offset: 5
                log_start_offset: 0
                aborted_transactions: null
                records:
                - offset: 0
                  last_offset_delta: 1
                  records:
                  - {key: l, value: old}
                - offset: 2
                  records:
                  - {key: k, value: new}
  segment.ms:
  - in: [oldest, newest]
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
              0: {base_offset: 2}
    - ListOffsets v10:
        topics:
          $a:
            partitions:
              0: {offset: 2, leader_epoch: 0}
  min.compaction.lag.ms:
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
              0: {base_offset: 2}
    - Produce:
        responses:
          $a:
            partition_responses:
              0: {base_offset: 3}
    - Produce:
        responses:
          $a:
            partition_responses:
              0: {base_offset: 4}
    - Produce:
        responses:
          $a:
            partition_responses:
              0: {base_offset: 5}
    - Produce:
        responses:
          $a:
            partition_responses:
              0: {base_offset: 6}
    - Fetch:
        responses:
          $a:
            partitions:
              0:
                high_watermark: 7
                last_stable_offset: 7
                aborted_transactions: null
                records:
                - offset: 0
                  records:
                  - {key: k, value: old}
                  - {key: l, value: old}
                  timestamps: [now-7200000, now-7200000]
                - offset: 2
                  records:
                  - {key: k, value: new}
                  timestamps: [now-7200000]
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
              0: {base_offset: 2, log_start_offset: 0}
    - Produce:
        responses:
          $a:
            partition_responses:
              0: {base_offset: 3, log_start_offset: 0}
    - Produce:
        responses:
          $a:
            partition_responses:
              0: {base_offset: 4, log_start_offset: 0}
    - Produce:
        responses:
          $a:
            partition_responses:
              0: {base_offset: 5, log_start_offset: 0}
    - Produce:
        responses:
          $a:
            partition_responses:
              0: {base_offset: 6, log_start_offset: 0}
    - Fetch:
        responses:
          $a:
            partitions:
              0:
                high_watermark: 7
                last_stable_offset: 7
                log_start_offset: 0
                aborted_transactions: null
                records:
                - offset: 0
                  records:
                  - {key: k, value: old}
                  - {key: l, value: old}
                  timestamps: [now-7200000, now-7200000]
                - offset: 2
                  records:
                  - {key: k, value: new}
                  timestamps: [now-7200000]
  max.compaction.lag.ms:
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
              0: {base_offset: 2}
    - Produce:
        responses:
          $a:
            partition_responses:
              0: {base_offset: 3}
    - Fetch:
        responses:
          $a:
            partitions:
              0:
                high_watermark: 4
                last_stable_offset: 4
                aborted_transactions: null
                records:
                - offset: 0
                  last_offset_delta: 1
                  records:
                  - {key: l, value: old}
                  timestamps: [now-7200000]
                - offset: 2
                  records:
                  - {key: k, value: new}
                  timestamps: [now-7200000]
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
              0: {base_offset: 2, log_start_offset: 0}
    - Produce:
        responses:
          $a:
            partition_responses:
              0: {base_offset: 3, log_start_offset: 0}
    - Fetch:
        responses:
          $a:
            partitions:
              0:
                high_watermark: 4
                last_stable_offset: 4
                log_start_offset: 0
                aborted_transactions: null
                records:
                - offset: 0
                  last_offset_delta: 1
                  records:
                  - {key: l, value: old}
                  timestamps: [now-7200000]
                - offset: 2
                  records:
                  - {key: k, value: new}
                  timestamps: [now-7200000]
  delete.retention.ms:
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
              0: {base_offset: 1}
    - Produce:
        responses:
          $a:
            partition_responses:
              0: {base_offset: 2}
    - ListOffsets v10:
        topics:
          $a:
            partitions:
              0: {timestamp: now-7200000, offset: 1, leader_epoch: 0}
    - Produce:
        responses:
          $a:
            partition_responses:
              0: {base_offset: 3}
    - ListOffsets v10:
        topics:
          $a:
            partitions:
              0: {timestamp: now-3600000, offset: 2, leader_epoch: 0}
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
              0: {base_offset: 1, log_start_offset: 0}
    - Produce:
        responses:
          $a:
            partition_responses:
              0: {base_offset: 2, log_start_offset: 0}
    - ListOffsets v10:
        topics:
          $a:
            partitions:
              0: {timestamp: now-7200000, offset: 1, leader_epoch: 0}
    - Produce:
        responses:
          $a:
            partition_responses:
              0: {base_offset: 3, log_start_offset: 0}
    - ListOffsets v10:
        topics:
          $a:
            partitions:
              0: {timestamp: now-3600000, offset: 2, leader_epoch: 0}
  segment.index.bytes and index.interval.bytes:
  - in: [oldest, newest]
    answers:
    - {CreateTopics v7: fine}
    - {CreateTopics v7: fine}
    - {Produce v12: fine}
    - {Produce v12: fine}
    - {Produce v12: fine}
    - {Produce v12: fine}
    - {Produce v12: fine}
    - {Produce v12: fine}
    - {Produce v12: fine}
    - {Produce v12: fine}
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
          topic $b: {error_message: null}
    - ListOffsets v10:
        topics:
          $a:
            partitions:
              0: {offset: 6, leader_epoch: 0}
    - ListOffsets v10:
        topics:
          $b:
            partitions:
              0: {offset: 0, leader_epoch: 0}
  flush.messages and flush.ms:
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
              0: {base_offset: 2}
    - Fetch:
        responses:
          $a:
            partitions:
              0:
                high_watermark: 3
                last_stable_offset: 3
                aborted_transactions: null
                records:
                - offset: 0
                  records: [x, y]
                - offset: 2
                  records: [z]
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
              0: {base_offset: 2, log_start_offset: 0}
    - Fetch:
        responses:
          $a:
            partitions:
              0:
                high_watermark: 3
                last_stable_offset: 3
                log_start_offset: 0
                aborted_transactions: null
                records:
                - offset: 0
                  records: [x, y]
                - offset: 2
                  records: [z]
  levels of compression:
  - in: [oldest]
    answers:
    - {CreateTopics v7: fine}
    - Produce:
        responses:
          $a:
            partition_responses:
              0: {}
    - IncrementalAlterConfigs:
        responses:
          topic $a: {error_message: null}
    - Produce:
        responses:
          $a:
            partition_responses:
              0: {base_offset: 1}
    - IncrementalAlterConfigs:
        responses:
          topic $a: {error_message: null}
    - Produce:
        responses:
          $a:
            partition_responses:
              0: {base_offset: 2}
    - Fetch:
        responses:
          $a:
            partitions:
              0:
                high_watermark: 3
                last_stable_offset: 3
                aborted_transactions: null
                records:
                - offset: 0
                  records: [x*1000]
                  attributes: [gzip]
                - offset: 1
                  records: [x*1000]
                  attributes: [lz4]
                - offset: 2
                  records: [x*1000]
                  attributes: [zstd]
  - in: [newest]
    answers:
    - {CreateTopics v7: fine}
    - Produce:
        responses:
          $a:
            partition_responses:
              0: {log_start_offset: 0}
    - IncrementalAlterConfigs:
        responses:
          topic $a: {error_message: null}
    - Produce:
        responses:
          $a:
            partition_responses:
              0: {base_offset: 1, log_start_offset: 0}
    - IncrementalAlterConfigs:
        responses:
          topic $a: {error_message: null}
    - Produce:
        responses:
          $a:
            partition_responses:
              0: {base_offset: 2, log_start_offset: 0}
    - Fetch:
        responses:
          $a:
            partitions:
              0:
                high_watermark: 3
                last_stable_offset: 3
                log_start_offset: 0
                aborted_transactions: null
                records:
                - offset: 0
                  records: [x*1000]
                  attributes: [gzip]
                - offset: 1
                  records: [x*1000]
                  attributes: [lz4]
                - offset: 2
                  records: [x*1000]
                  attributes: [zstd]
  unclean.leader.election.enable:
  - in: [oldest]
    answers:
    - {CreateTopics v7: fine}
    - Produce:
        responses:
          $a:
            partition_responses:
              0: {}
    - ElectLeaders:
        replica_election_results:
          $a:
            partition_result:
              0: {error_code: ELECTION_NOT_NEEDED, error_message: Leader election not needed for topic
                  partition.}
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
    - ElectLeaders:
        replica_election_results:
          $a:
            partition_result:
              0: {error_code: ELECTION_NOT_NEEDED, error_message: Leader election not needed for topic
                  partition.}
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
Settings of brokers:
  message.max.bytes:
  - in: [oldest]
    answers:
    - {CreateTopics v7: fine}
    - IncrementalAlterConfigs:
        responses:
          'broker ': {error_message: null}
    - Produce:
        responses:
          $a:
            partition_responses:
              0: {error_code: MESSAGE_TOO_LARGE, base_offset: -1}
    - IncrementalAlterConfigs:
        responses:
          'broker ': {error_message: null}
    - Produce:
        responses:
          $a:
            partition_responses:
              0: {}
  - in: [newest]
    answers:
    - {CreateTopics v7: fine}
    - IncrementalAlterConfigs:
        responses:
          'broker ': {error_message: null}
    - Produce:
        responses:
          $a:
            partition_responses:
              0: {error_code: MESSAGE_TOO_LARGE, base_offset: -1}
    - IncrementalAlterConfigs:
        responses:
          'broker ': {error_message: null}
    - Produce:
        responses:
          $a:
            partition_responses:
              0: {log_start_offset: 0}
  log.message.timestamp.type:
  - in: [oldest]
    answers:
    - IncrementalAlterConfigs:
        responses:
          'broker ': {error_message: null}
    - {CreateTopics v7: fine}
    - Produce:
        responses:
          $a:
            partition_responses:
              0: {log_append_time_ms: <time>}
    - IncrementalAlterConfigs:
        responses:
          'broker ': {error_message: null}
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
                  timestamps: [<time>]
                  attributes: [none, append time]
  - in: [newest]
    answers:
    - IncrementalAlterConfigs:
        responses:
          'broker ': {error_message: null}
    - {CreateTopics v7: fine}
    - Produce:
        responses:
          $a:
            partition_responses:
              0: {log_append_time_ms: <time>, log_start_offset: 0}
    - IncrementalAlterConfigs:
        responses:
          'broker ': {error_message: null}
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
                  timestamps: [<time>]
                  attributes: [none, append time]
  log.cleanup.policy:
  - in: [oldest]
    answers:
    - IncrementalAlterConfigs:
        responses:
          'broker ': {error_message: null}
    - {CreateTopics v7: fine}
    - Produce:
        responses:
          $a:
            partition_responses:
              0: {error_code: INVALID_RECORD, base_offset: -1}
    - IncrementalAlterConfigs:
        responses:
          'broker ': {error_message: null}
    - Produce:
        responses:
          $a:
            partition_responses:
              0: {}
  - in: [newest]
    answers:
    - IncrementalAlterConfigs:
        responses:
          'broker ': {error_message: null}
    - {CreateTopics v7: fine}
    - Produce:
        responses:
          $a:
            partition_responses:
              0:
                error_code: INVALID_RECORD
                base_offset: -1
                log_start_offset: 0
                record_errors:
                  0: {batch_index_error_message: Compacted topic cannot accept message without key in
                      topic partition $a-0}
                error_message: 'One or more records have been rejected due to 1 record errors in total,
                  and only showing the first three errors at most: [RecordError(batchIndex=0, message=''Compacted
                  topic cannot accept message without key in topic partition $a-0'')]'
    - IncrementalAlterConfigs:
        responses:
          'broker ': {error_message: null}
    - Produce:
        responses:
          $a:
            partition_responses:
              0: {log_start_offset: 0}
  compression.type:
  - in: [oldest]
    answers:
    - {CreateTopics v7: fine}
    - IncrementalAlterConfigs:
        responses:
          'broker ': {error_message: null}
    - Produce:
        responses:
          $a:
            partition_responses:
              0: {}
    - IncrementalAlterConfigs:
        responses:
          'broker ': {error_message: null}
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
                  attributes: [gzip]
  - in: [newest]
    answers:
    - {CreateTopics v7: fine}
    - IncrementalAlterConfigs:
        responses:
          'broker ': {error_message: null}
    - Produce:
        responses:
          $a:
            partition_responses:
              0: {log_start_offset: 0}
    - IncrementalAlterConfigs:
        responses:
          'broker ': {error_message: null}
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
                  attributes: [gzip]
  log.retention.ms:
  - in: [oldest, newest]
    answers:
    - {CreateTopics v7: fine}
    - IncrementalAlterConfigs:
        responses:
          'broker ': {error_message: null}
    - Produce:
        responses:
          $a:
            partition_responses:
              0: {}
    - ListOffsets v10:
        topics:
          $a:
            partitions:
              0: {offset: 1, leader_epoch: 0}
    - IncrementalAlterConfigs:
        responses:
          'broker ': {error_message: null}
The life of a topic:
  deleted and made again:
  - in: [oldest]
    answers:
    - {CreateTopics v7: fine}
    - Produce:
        responses:
          $a:
            partition_responses:
              0: {}
    - Fetch v17:
        session_id: $s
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
                  records: [x, y]
    - DeleteTopics v6:
        responses:
          $a: {topic_id: $a.id}
    - {CreateTopics v7: fine}
    - Fetch v17:
        session_id: $s
        responses:
          $a:
            partitions:
              0:
                error_code: INCONSISTENT_TOPIC_ID
                high_watermark: -1
                aborted_transactions: null
                records: []
    - Fetch v17:
        responses:
          $a:
            partitions:
              0:
                error_code: UNKNOWN_TOPIC_ID
                high_watermark: -1
                records: []
    - Produce v13:
        responses:
          $a:
            partition_responses:
              0: {error_code: UNKNOWN_TOPIC_ID, base_offset: -1}
    - Metadata v12:
        topics:
          $a: {error_code: UNKNOWN_TOPIC_ID, name: null}
    - Fetch:
        responses:
          $a:
            partitions:
              0:
                last_stable_offset: 0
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
    - Fetch v17:
        session_id: $s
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
                  records: [x, y]
    - DeleteTopics v6:
        responses:
          $a: {topic_id: $a.id}
    - {CreateTopics v7: fine}
    - Fetch v17:
        session_id: $s
        responses:
          $a:
            partitions:
              0:
                error_code: INCONSISTENT_TOPIC_ID
                high_watermark: -1
                aborted_transactions: null
                records: []
    - Fetch v17:
        responses:
          $a:
            partitions:
              0:
                error_code: UNKNOWN_TOPIC_ID
                high_watermark: -1
                records: []
    - Produce v13:
        responses:
          $a:
            partition_responses:
              0: {error_code: UNKNOWN_TOPIC_ID, base_offset: -1}
    - Metadata v12:
        topics:
          $a: {error_code: UNKNOWN_TOPIC_ID, name: null}
    - Fetch:
        responses:
          $a.id (2):
            partitions:
              0:
                last_stable_offset: 0
                log_start_offset: 0
                aborted_transactions: null
                records: []
  grown while it is read:
  - in: [oldest]
    answers:
    - {CreateTopics v7: fine}
    - Produce:
        responses:
          $a:
            partition_responses:
              0: {}
    - CreatePartitions v3:
        results:
          $a: {}
    - Produce:
        responses:
          $a:
            partition_responses:
              1: {}
    - Fetch:
        responses:
          $a:
            partitions:
              1:
                high_watermark: 1
                last_stable_offset: 1
                aborted_transactions: null
                records:
                - offset: 0
                  records: [y]
  - in: [newest]
    answers:
    - {CreateTopics v7: fine}
    - Produce:
        responses:
          $a:
            partition_responses:
              0: {log_start_offset: 0}
    - CreatePartitions v3:
        results:
          $a: {}
    - Produce:
        responses:
          $a:
            partition_responses:
              1: {log_start_offset: 0}
    - Fetch:
        responses:
          $a:
            partitions:
              1:
                high_watermark: 1
                last_stable_offset: 1
                log_start_offset: 0
                aborted_transactions: null
                records:
                - offset: 0
                  records: [y]
