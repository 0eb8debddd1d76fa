# What Apache Kafka answered. Written by `make conformance RECORD=1`.
Produce:
  nothing in it:
  - in: [3, 7, 8, 10, 12, 13]
    answers:
    - {Produce: no answer}
  some records:
  - in: [3]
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
                log_start_offset: 0
                aborted_transactions: null
                records:
                - offset: 0
                  records: [x, y]
                - offset: 2
                  records: [z]
  - in: [7, 8, 10, 12, 13]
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
  a record with all it can have:
  - in: [3]
    answers:
    - {CreateTopics v7: fine}
    - Produce:
        responses:
          $a:
            partition_responses:
              0: {}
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
                  records:
                  - key: k
                    value: v
                    headers: {h: '1', i: null}
                  - {key: '', value: ''}
                  - {key: k, value: null}
                  timestamps: [now-5000, now, now]
  - in: [7, 8, 10, 12, 13]
    answers:
    - {CreateTopics v7: fine}
    - Produce:
        responses:
          $a:
            partition_responses:
              0: {log_start_offset: 0}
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
                  records:
                  - key: k
                    value: v
                    headers: {h: '1', i: null}
                  - {key: '', value: ''}
                  - {key: k, value: null}
                  timestamps: [now-5000, now, now]
  acknowledged by the leader alone:
  - in: [3]
    answers:
    - {CreateTopics v7: fine}
    - Produce:
        responses:
          $a:
            partition_responses:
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
  - in: [7, 8, 10, 12, 13]
    answers:
    - {CreateTopics v7: fine}
    - Produce:
        responses:
          $a:
            partition_responses:
              0: {log_start_offset: 0}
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
  acknowledged by nobody:
  - in: [3, 7, 8, 10, 12, 13]
    answers:
    - {CreateTopics v7: fine}
    - {Produce: no answer}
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
  acknowledged by nobody and refused:
  - in: [3, 7, 8, 10, 12, 13]
    answers:
    - {Produce: the connection is closed}
  acknowledged in a way that is none:
  - in: [3, 7, 8, 10, 12, 13]
    answers:
    - {CreateTopics v7: fine}
    - Produce:
        responses:
          $a:
            partition_responses:
              0: {error_code: INVALID_REQUIRED_ACKS, base_offset: -1}
    - Produce:
        responses:
          $a:
            partition_responses:
              0: {error_code: INVALID_REQUIRED_ACKS, base_offset: -1}
    - Fetch:
        responses:
          $a:
            partitions:
              0:
                last_stable_offset: 0
                log_start_offset: 0
                aborted_transactions: null
                records: []
  to what is not there:
  - in: [3, 7, 8, 10, 12]
    answers:
    - {CreateTopics v7: fine}
    - Produce:
        responses:
          $b:
            partition_responses:
              0: {error_code: UNKNOWN_TOPIC_OR_PARTITION, base_offset: -1}
    - Produce:
        responses:
          $a:
            partition_responses:
              7: {error_code: UNKNOWN_TOPIC_OR_PARTITION, base_offset: -1}
    - Produce:
        responses:
          $a:
            partition_responses:
              -1: {error_code: UNKNOWN_TOPIC_OR_PARTITION, base_offset: -1}
  - in: [13]
    answers:
    - {CreateTopics v7: fine}
    - Produce:
        responses:
          <unknown id>:
            partition_responses:
              0: {error_code: UNKNOWN_TOPIC_ID, base_offset: -1}
    - Produce:
        responses:
          $a:
            partition_responses:
              7: {error_code: UNKNOWN_TOPIC_OR_PARTITION, base_offset: -1}
    - Produce:
        responses:
          $a:
            partition_responses:
              -1: {error_code: UNKNOWN_TOPIC_OR_PARTITION, base_offset: -1}
  to a topic by an id that nobody has:
  - in: [13]
    answers:
    - Produce:
        responses:
          <unknown id>:
            partition_responses:
              0: {error_code: UNKNOWN_TOPIC_ID, base_offset: -1}
    - Produce:
        responses:
          <none>:
            partition_responses:
              0: {error_code: UNKNOWN_TOPIC_ID, base_offset: -1}
  to several partitions:
  - in: [3]
    answers:
    - {CreateTopics v7: fine}
    - Produce:
        responses:
          $a:
            partition_responses:
              0: {}
              2: {}
              7: {error_code: UNKNOWN_TOPIC_OR_PARTITION, base_offset: -1}
  - in: [7, 8, 10, 12, 13]
    answers:
    - {CreateTopics v7: fine}
    - Produce:
        responses:
          $a:
            partition_responses:
              0: {log_start_offset: 0}
              2: {log_start_offset: 0}
              7: {error_code: UNKNOWN_TOPIC_OR_PARTITION, base_offset: -1}
  to one partition twice:
  - in: [3]
    answers:
    - {CreateTopics v7: fine}
    - Produce:
        responses:
          $a:
            partition_responses:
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
                  records: [y]
  - in: [7, 8, 10, 12, 13]
    answers:
    - {CreateTopics v7: fine}
    - Produce:
        responses:
          $a:
            partition_responses:
              0: {log_start_offset: 0}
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
                  records: [y]
  to one topic twice:
  - in: [3]
    answers:
    - {CreateTopics v7: fine}
    - Produce:
        responses:
          $a:
            partition_responses:
              0: {}
              1: {}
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
  - in: [7, 8, 10, 12, 13]
    answers:
    - {CreateTopics v7: fine}
    - Produce:
        responses:
          $a:
            partition_responses:
              0: {log_start_offset: 0}
              1: {log_start_offset: 0}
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
  no records:
  - in: [3, 7, 8, 10, 12, 13]
    answers:
    - {CreateTopics v7: fine}
    - Produce:
        responses:
          $a:
            partition_responses:
              0: {error_code: INVALID_RECORD, base_offset: -1}
  two batches:
  - in: [3, 7, 8, 10, 12, 13]
    answers:
    - {CreateTopics v7: fine}
    - Produce:
        responses:
          $a:
            partition_responses:
              0: {error_code: INVALID_RECORD, base_offset: -1}
    - Fetch:
        responses:
          $a:
            partitions:
              0:
                last_stable_offset: 0
                log_start_offset: 0
                aborted_transactions: null
                records: []
  a batch that is cut off:
  - in: [3, 7, 8, 10, 12, 13]
    answers:
    - {CreateTopics v7: fine}
    - Produce:
        responses:
          $a:
            partition_responses:
              0: {error_code: INVALID_RECORD, base_offset: -1}
    - Produce:
        responses:
          $a:
            partition_responses:
              0: {error_code: INVALID_RECORD, base_offset: -1}
    - Fetch:
        responses:
          $a:
            partitions:
              0:
                last_stable_offset: 0
                log_start_offset: 0
                aborted_transactions: null
                records: []
  a batch that was damaged:
  - in: [3, 7, 8, 10, 12, 13]
    answers:
    - {CreateTopics v7: fine}
    - Produce:
        responses:
          $a:
            partition_responses:
              0: {error_code: CORRUPT_MESSAGE, base_offset: -1}
    - Fetch:
        responses:
          $a:
            partitions:
              0:
                last_stable_offset: 0
                log_start_offset: 0
                aborted_transactions: null
                records: []
  a batch that contradicts itself:
  - in: [3]
    answers:
    - {CreateTopics v7: fine}
    - Produce:
        responses:
          $a:
            partition_responses:
              0: {error_code: INVALID_RECORD, base_offset: -1}
    - Produce:
        responses:
          $a:
            partition_responses:
              0: {error_code: INVALID_RECORD, base_offset: -1}
    - Produce:
        responses:
          $a:
            partition_responses:
              0: {error_code: INVALID_RECORD, base_offset: -1}
    - Produce:
        responses:
          $a:
            partition_responses:
              0: {error_code: INVALID_RECORD, base_offset: -1}
    - Produce:
        responses:
          $a:
            partition_responses:
              0: {error_code: INVALID_RECORD, base_offset: -1}
    - Fetch:
        responses:
          $a:
            partitions:
              0:
                last_stable_offset: 0
                log_start_offset: 0
                aborted_transactions: null
                records: []
  - in: [7, 8, 10, 12, 13]
    answers:
    - {CreateTopics v7: fine}
    - Produce:
        responses:
          $a:
            partition_responses:
              0: {error_code: INVALID_RECORD, base_offset: -1, log_start_offset: 0}
    - Produce:
        responses:
          $a:
            partition_responses:
              0: {error_code: INVALID_RECORD, base_offset: -1, log_start_offset: 0}
    - Produce:
        responses:
          $a:
            partition_responses:
              0: {error_code: INVALID_RECORD, base_offset: -1, log_start_offset: 0}
    - Produce:
        responses:
          $a:
            partition_responses:
              0: {error_code: INVALID_RECORD, base_offset: -1, log_start_offset: 0}
    - Produce:
        responses:
          $a:
            partition_responses:
              0: {error_code: INVALID_RECORD, base_offset: -1, log_start_offset: 0}
    - Fetch:
        responses:
          $a:
            partitions:
              0:
                last_stable_offset: 0
                log_start_offset: 0
                aborted_transactions: null
                records: []
  an offset of its own:
  - in: [3]
    answers:
    - {CreateTopics v7: fine}
    - Produce:
        responses:
          $a:
            partition_responses:
              0: {error_code: INVALID_RECORD, base_offset: -1}
    - Fetch:
        responses:
          $a:
            partitions:
              0:
                last_stable_offset: 0
                log_start_offset: 0
                aborted_transactions: null
                records: []
  - in: [7, 8, 10, 12, 13]
    answers:
    - {CreateTopics v7: fine}
    - Produce:
        responses:
          $a:
            partition_responses:
              0: {error_code: INVALID_RECORD, base_offset: -1, log_start_offset: 0}
    - Fetch:
        responses:
          $a:
            partitions:
              0:
                last_stable_offset: 0
                log_start_offset: 0
                aborted_transactions: null
                records: []
  old formats:
  - in: [3, 7]
    answers:
    - {CreateTopics v7: fine}
    - Produce:
        responses:
          $a:
            partition_responses:
              0: {error_code: INVALID_RECORD, base_offset: -1}
    - Produce:
        responses:
          $a:
            partition_responses:
              0: {error_code: INVALID_RECORD, base_offset: -1}
    - Produce:
        responses:
          $a:
            partition_responses:
              0: {error_code: CORRUPT_MESSAGE, base_offset: -1}
  - in: [8, 10, 12, 13]
    answers:
    - {CreateTopics v7: fine}
    - Produce:
        responses:
          $a:
            partition_responses:
              0: {error_code: INVALID_RECORD, base_offset: -1}
    - Produce:
        responses:
          $a:
            partition_responses:
              0: {error_code: INVALID_RECORD, base_offset: -1}
    - Produce:
        responses:
          $a:
            partition_responses:
              0: {error_code: CORRUPT_MESSAGE, base_offset: -1, error_message: 'Invalid magic found in
                  record: 3'}
  what only brokers write:
  - in: [3]
    answers:
    - {CreateTopics v7: fine}
    - Produce:
        responses:
          $a:
            partition_responses:
              0: {error_code: INVALID_RECORD, base_offset: -1}
    - Produce:
        responses:
          $a:
            partition_responses:
              0: {error_code: TRANSACTIONAL_ID_AUTHORIZATION_FAILED, base_offset: -1}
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
                  attributes: [none, delete horizon]
                - offset: 1
                  records: [x]
  - in: [7, 8, 10, 12, 13]
    answers:
    - {CreateTopics v7: fine}
    - Produce:
        responses:
          $a:
            partition_responses:
              0: {error_code: INVALID_RECORD, base_offset: -1, log_start_offset: 0}
    - Produce:
        responses:
          $a:
            partition_responses:
              0: {error_code: TRANSACTIONAL_ID_AUTHORIZATION_FAILED, base_offset: -1}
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
                  attributes: [none, delete horizon]
                - offset: 1
                  records: [x]
  records that are too large once they are decompressed:
  - in: [3]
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
              0: {error_code: INVALID_RECORD, base_offset: -1}
    - Produce:
        responses:
          $a:
            partition_responses:
              0: {base_offset: 2}
    - ListOffsets:
        topics:
          $a:
            partitions:
              0: {offset: 3, leader_epoch: 0}
  - in: [7, 8, 10, 12, 13]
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
              0: {error_code: INVALID_RECORD, base_offset: -1, log_start_offset: 0}
    - Produce:
        responses:
          $a:
            partition_responses:
              0: {base_offset: 2, log_start_offset: 0}
    - ListOffsets:
        topics:
          $a:
            partitions:
              0: {offset: 3, leader_epoch: 0}
  a codec that is none:
  - in: [3]
    answers:
    - {CreateTopics v7: fine}
    - Produce:
        responses:
          $a:
            partition_responses:
              0: {error_code: UNKNOWN_SERVER_ERROR, base_offset: -1}
    - Produce:
        responses:
          $a:
            partition_responses:
              0: {error_code: UNKNOWN_SERVER_ERROR, base_offset: -1}
  - in: [7, 8, 10, 12, 13]
    answers:
    - {CreateTopics v7: fine}
    - Produce:
        responses:
          $a:
            partition_responses:
              0: {error_code: UNKNOWN_SERVER_ERROR, base_offset: -1, log_start_offset: 0}
    - Produce:
        responses:
          $a:
            partition_responses:
              0: {error_code: UNKNOWN_SERVER_ERROR, base_offset: -1, log_start_offset: 0}
  compressed:
  - in: [3]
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
              0: {base_offset: 4}
    - Produce:
        responses:
          $a:
            partition_responses:
              0: {error_code: UNSUPPORTED_COMPRESSION_TYPE, base_offset: -1}
    - Fetch:
        responses:
          $a:
            partitions:
              0:
                high_watermark: 6
                last_stable_offset: 6
                log_start_offset: 0
                aborted_transactions: null
                records:
                - offset: 0
                  records: [x, y]
                  attributes: [gzip]
                - offset: 2
                  records: [x, y]
                  attributes: [snappy]
                - offset: 4
                  records: [x, y]
                  attributes: [lz4]
  - in: [7, 8, 10, 12, 13]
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
              0: {base_offset: 4, log_start_offset: 0}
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
                high_watermark: 8
                last_stable_offset: 8
                log_start_offset: 0
                aborted_transactions: null
                records:
                - offset: 0
                  records: [x, y]
                  attributes: [gzip]
                - offset: 2
                  records: [x, y]
                  attributes: [snappy]
                - offset: 4
                  records: [x, y]
                  attributes: [lz4]
                - offset: 6
                  records: [x, y]
                  attributes: [zstd]
  compressed and not so:
  - in: [3]
    answers:
    - {CreateTopics v7: fine}
    - Produce:
        responses:
          $a:
            partition_responses:
              0: {error_code: UNKNOWN_SERVER_ERROR, base_offset: -1}
    - Produce:
        responses:
          $a:
            partition_responses:
              0: {error_code: UNKNOWN_SERVER_ERROR, base_offset: -1}
    - Produce:
        responses:
          $a:
            partition_responses:
              0: {error_code: UNKNOWN_SERVER_ERROR, base_offset: -1}
    - Produce:
        responses:
          $a:
            partition_responses:
              0: {error_code: UNSUPPORTED_COMPRESSION_TYPE, base_offset: -1}
    - Fetch:
        responses:
          $a:
            partitions:
              0:
                last_stable_offset: 0
                log_start_offset: 0
                aborted_transactions: null
                records: []
  - in: [7, 8, 10, 12, 13]
    answers:
    - {CreateTopics v7: fine}
    - Produce:
        responses:
          $a:
            partition_responses:
              0: {error_code: UNKNOWN_SERVER_ERROR, base_offset: -1, log_start_offset: 0}
    - Produce:
        responses:
          $a:
            partition_responses:
              0: {error_code: UNKNOWN_SERVER_ERROR, base_offset: -1, log_start_offset: 0}
    - Produce:
        responses:
          $a:
            partition_responses:
              0: {error_code: UNKNOWN_SERVER_ERROR, base_offset: -1, log_start_offset: 0}
    - Produce:
        responses:
          $a:
            partition_responses:
              0: {error_code: UNKNOWN_SERVER_ERROR, base_offset: -1, log_start_offset: 0}
    - Fetch:
        responses:
          $a:
            partitions:
              0:
                last_stable_offset: 0
                log_start_offset: 0
                aborted_transactions: null
                records: []
  invalid batches after many good ones, not compressed:
  - in: [13]
    answers:
    - {CreateTopics v7: fine}
    - {Produce: fine}
    - {Produce: fine}
    - {Produce: fine}
    - {Produce: fine}
    - {Produce: fine}
    - {Produce: fine}
    - {Produce: fine}
    - {Produce: fine}
    - {Produce: fine}
    - {Produce: fine}
    - {Produce: fine}
    - {Produce: fine}
    - {Produce: fine}
    - {Produce: fine}
    - {Produce: fine}
    - {Produce: fine}
    - {Produce: fine}
    - {Produce: fine}
    - {Produce: fine}
    - {Produce: fine}
    - Produce:
        responses:
          $a:
            partition_responses:
              0: {error_code: INVALID_RECORD, base_offset: -1, log_start_offset: 0}
    - Produce:
        responses:
          $a:
            partition_responses:
              0: {error_code: INVALID_RECORD, base_offset: -1, log_start_offset: 0}
    - Produce:
        responses:
          $a:
            partition_responses:
              0: {error_code: INVALID_RECORD, base_offset: -1, log_start_offset: 0}
    - Produce:
        responses:
          $a:
            partition_responses:
              0: {error_code: INVALID_RECORD, base_offset: -1, log_start_offset: 0}
    - Produce:
        responses:
          $a:
            partition_responses:
              0: {error_code: INVALID_RECORD, base_offset: -1, log_start_offset: 0}
    - Produce:
        responses:
          $a:
            partition_responses:
              0: {error_code: CORRUPT_MESSAGE, base_offset: -1}
    - Produce:
        responses:
          $a:
            partition_responses:
              0:
                error_code: INVALID_TIMESTAMP
                base_offset: -1
                log_start_offset: 0
                record_errors:
                  1: {batch_index_error_message: 'Timestamp <number> of message with offset 1 is out of
                      range. The timestamp should be within [<number>, <number>]'}
                error_message: One or more records have been rejected due to invalid timestamp
    - Produce:
        responses:
          $a:
            partition_responses:
              0:
                error_code: INVALID_TIMESTAMP
                base_offset: -1
                log_start_offset: 0
                record_errors:
                  1: {batch_index_error_message: 'Timestamp <number> of message with offset 1 is out of
                      range. The timestamp should be within [<number>, <number>]'}
                error_message: One or more records have been rejected due to invalid timestamp
    - ListOffsets:
        topics:
          $a:
            partitions:
              0: {offset: 400, leader_epoch: 0}
  invalid batches after many good ones, with gzip:
  - in: [13]
    answers:
    - {CreateTopics v7: fine}
    - {Produce: fine}
    - {Produce: fine}
    - {Produce: fine}
    - {Produce: fine}
    - {Produce: fine}
    - {Produce: fine}
    - {Produce: fine}
    - {Produce: fine}
    - {Produce: fine}
    - {Produce: fine}
    - {Produce: fine}
    - {Produce: fine}
    - {Produce: fine}
    - {Produce: fine}
    - {Produce: fine}
    - {Produce: fine}
    - {Produce: fine}
    - {Produce: fine}
    - {Produce: fine}
    - {Produce: fine}
    - Produce:
        responses:
          $a:
            partition_responses:
              0: {error_code: UNKNOWN_SERVER_ERROR, base_offset: -1, log_start_offset: 0}
    - Produce:
        responses:
          $a:
            partition_responses:
              0: {error_code: INVALID_RECORD, base_offset: -1, log_start_offset: 0}
    - Produce:
        responses:
          $a:
            partition_responses:
              0: {error_code: INVALID_RECORD, base_offset: -1, log_start_offset: 0}
    - Produce:
        responses:
          $a:
            partition_responses:
              0: {error_code: INVALID_RECORD, base_offset: -1, log_start_offset: 0}
    - Produce:
        responses:
          $a:
            partition_responses:
              0: {error_code: INVALID_RECORD, base_offset: -1, log_start_offset: 0}
    - Produce:
        responses:
          $a:
            partition_responses:
              0: {error_code: CORRUPT_MESSAGE, base_offset: -1}
    - Produce:
        responses:
          $a:
            partition_responses:
              0:
                error_code: INVALID_TIMESTAMP
                base_offset: -1
                log_start_offset: 0
                record_errors:
                  1: {batch_index_error_message: 'Timestamp <number> of message with offset 1 is out of
                      range. The timestamp should be within [<number>, <number>]'}
                error_message: One or more records have been rejected due to invalid timestamp
    - Produce:
        responses:
          $a:
            partition_responses:
              0:
                error_code: INVALID_TIMESTAMP
                base_offset: -1
                log_start_offset: 0
                record_errors:
                  1: {batch_index_error_message: 'Timestamp <number> of message with offset 1 is out of
                      range. The timestamp should be within [<number>, <number>]'}
                error_message: One or more records have been rejected due to invalid timestamp
    - ListOffsets:
        topics:
          $a:
            partitions:
              0: {offset: 400, leader_epoch: 0}
  invalid batches after many good ones, with snappy:
  - in: [13]
    answers:
    - {CreateTopics v7: fine}
    - {Produce: fine}
    - {Produce: fine}
    - {Produce: fine}
    - {Produce: fine}
    - {Produce: fine}
    - {Produce: fine}
    - {Produce: fine}
    - {Produce: fine}
    - {Produce: fine}
    - {Produce: fine}
    - {Produce: fine}
    - {Produce: fine}
    - {Produce: fine}
    - {Produce: fine}
    - {Produce: fine}
    - {Produce: fine}
    - {Produce: fine}
    - {Produce: fine}
    - {Produce: fine}
    - {Produce: fine}
    - Produce:
        responses:
          $a:
            partition_responses:
              0: {error_code: UNKNOWN_SERVER_ERROR, base_offset: -1, log_start_offset: 0}
    - Produce:
        responses:
          $a:
            partition_responses:
              0: {error_code: INVALID_RECORD, base_offset: -1, log_start_offset: 0}
    - Produce:
        responses:
          $a:
            partition_responses:
              0: {error_code: INVALID_RECORD, base_offset: -1, log_start_offset: 0}
    - Produce:
        responses:
          $a:
            partition_responses:
              0: {error_code: INVALID_RECORD, base_offset: -1, log_start_offset: 0}
    - Produce:
        responses:
          $a:
            partition_responses:
              0: {error_code: INVALID_RECORD, base_offset: -1, log_start_offset: 0}
    - Produce:
        responses:
          $a:
            partition_responses:
              0: {error_code: CORRUPT_MESSAGE, base_offset: -1}
    - Produce:
        responses:
          $a:
            partition_responses:
              0:
                error_code: INVALID_TIMESTAMP
                base_offset: -1
                log_start_offset: 0
                record_errors:
                  1: {batch_index_error_message: 'Timestamp <number> of message with offset 1 is out of
                      range. The timestamp should be within [<number>, <number>]'}
                error_message: One or more records have been rejected due to invalid timestamp
    - Produce:
        responses:
          $a:
            partition_responses:
              0:
                error_code: INVALID_TIMESTAMP
                base_offset: -1
                log_start_offset: 0
                record_errors:
                  1: {batch_index_error_message: 'Timestamp <number> of message with offset 1 is out of
                      range. The timestamp should be within [<number>, <number>]'}
                error_message: One or more records have been rejected due to invalid timestamp
    - ListOffsets:
        topics:
          $a:
            partitions:
              0: {offset: 400, leader_epoch: 0}
  invalid batches after many good ones, with lz4:
  - in: [13]
    answers:
    - {CreateTopics v7: fine}
    - {Produce: fine}
    - {Produce: fine}
    - {Produce: fine}
    - {Produce: fine}
    - {Produce: fine}
    - {Produce: fine}
    - {Produce: fine}
    - {Produce: fine}
    - {Produce: fine}
    - {Produce: fine}
    - {Produce: fine}
    - {Produce: fine}
    - {Produce: fine}
    - {Produce: fine}
    - {Produce: fine}
    - {Produce: fine}
    - {Produce: fine}
    - {Produce: fine}
    - {Produce: fine}
    - {Produce: fine}
    - Produce:
        responses:
          $a:
            partition_responses:
              0: {error_code: UNKNOWN_SERVER_ERROR, base_offset: -1, log_start_offset: 0}
    - Produce:
        responses:
          $a:
            partition_responses:
              0: {error_code: INVALID_RECORD, base_offset: -1, log_start_offset: 0}
    - Produce:
        responses:
          $a:
            partition_responses:
              0: {error_code: INVALID_RECORD, base_offset: -1, log_start_offset: 0}
    - Produce:
        responses:
          $a:
            partition_responses:
              0: {error_code: INVALID_RECORD, base_offset: -1, log_start_offset: 0}
    - Produce:
        responses:
          $a:
            partition_responses:
              0: {error_code: INVALID_RECORD, base_offset: -1, log_start_offset: 0}
    - Produce:
        responses:
          $a:
            partition_responses:
              0: {error_code: CORRUPT_MESSAGE, base_offset: -1}
    - Produce:
        responses:
          $a:
            partition_responses:
              0:
                error_code: INVALID_TIMESTAMP
                base_offset: -1
                log_start_offset: 0
                record_errors:
                  1: {batch_index_error_message: 'Timestamp <number> of message with offset 1 is out of
                      range. The timestamp should be within [<number>, <number>]'}
                error_message: One or more records have been rejected due to invalid timestamp
    - Produce:
        responses:
          $a:
            partition_responses:
              0:
                error_code: INVALID_TIMESTAMP
                base_offset: -1
                log_start_offset: 0
                record_errors:
                  1: {batch_index_error_message: 'Timestamp <number> of message with offset 1 is out of
                      range. The timestamp should be within [<number>, <number>]'}
                error_message: One or more records have been rejected due to invalid timestamp
    - ListOffsets:
        topics:
          $a:
            partitions:
              0: {offset: 400, leader_epoch: 0}
  invalid batches after many good ones, with zstd:
  - in: [13]
    answers:
    - {CreateTopics v7: fine}
    - {Produce: fine}
    - {Produce: fine}
    - {Produce: fine}
    - {Produce: fine}
    - {Produce: fine}
    - {Produce: fine}
    - {Produce: fine}
    - {Produce: fine}
    - {Produce: fine}
    - {Produce: fine}
    - {Produce: fine}
    - {Produce: fine}
    - {Produce: fine}
    - {Produce: fine}
    - {Produce: fine}
    - {Produce: fine}
    - {Produce: fine}
    - {Produce: fine}
    - {Produce: fine}
    - {Produce: fine}
    - Produce:
        responses:
          $a:
            partition_responses:
              0: {error_code: UNKNOWN_SERVER_ERROR, base_offset: -1, log_start_offset: 0}
    - Produce:
        responses:
          $a:
            partition_responses:
              0: {error_code: INVALID_RECORD, base_offset: -1, log_start_offset: 0}
    - Produce:
        responses:
          $a:
            partition_responses:
              0: {error_code: INVALID_RECORD, base_offset: -1, log_start_offset: 0}
    - Produce:
        responses:
          $a:
            partition_responses:
              0: {error_code: INVALID_RECORD, base_offset: -1, log_start_offset: 0}
    - Produce:
        responses:
          $a:
            partition_responses:
              0: {error_code: INVALID_RECORD, base_offset: -1, log_start_offset: 0}
    - Produce:
        responses:
          $a:
            partition_responses:
              0: {error_code: CORRUPT_MESSAGE, base_offset: -1}
    - Produce:
        responses:
          $a:
            partition_responses:
              0:
                error_code: INVALID_TIMESTAMP
                base_offset: -1
                log_start_offset: 0
                record_errors:
                  1: {batch_index_error_message: 'Timestamp <number> of message with offset 1 is out of
                      range. The timestamp should be within [<number>, <number>]'}
                error_message: One or more records have been rejected due to invalid timestamp
    - Produce:
        responses:
          $a:
            partition_responses:
              0:
                error_code: INVALID_TIMESTAMP
                base_offset: -1
                log_start_offset: 0
                record_errors:
                  1: {batch_index_error_message: 'Timestamp <number> of message with offset 1 is out of
                      range. The timestamp should be within [<number>, <number>]'}
                error_message: One or more records have been rejected due to invalid timestamp
    - ListOffsets:
        topics:
          $a:
            partitions:
              0: {offset: 400, leader_epoch: 0}
  after many good ones, records that consumers cannot read:
  - in: [13]
    answers:
    - {CreateTopics v7: fine}
    - {Produce: fine}
    - {Produce: fine}
    - {Produce: fine}
    - {Produce: fine}
    - {Produce: fine}
    - {Produce: fine}
    - {Produce: fine}
    - {Produce: fine}
    - {Produce: fine}
    - {Produce: fine}
    - Produce:
        responses:
          $a:
            partition_responses:
              0: {error_code: INVALID_RECORD, base_offset: -1, log_start_offset: 0}
    - Produce:
        responses:
          $a:
            partition_responses:
              0: {base_offset: 200, log_start_offset: 0}
    - Produce:
        responses:
          $a:
            partition_responses:
              0: {base_offset: 201, log_start_offset: 0}
    - Produce:
        responses:
          $a:
            partition_responses:
              0: {base_offset: 202, log_start_offset: 0}
    - Produce:
        responses:
          $a:
            partition_responses:
              0: {error_code: UNKNOWN_SERVER_ERROR, base_offset: -1, log_start_offset: 0}
  far too large:
  - in: [3, 7, 8, 10, 12, 13]
    answers:
    - {CreateTopics v7: fine}
    - Produce:
        responses:
          $a:
            partition_responses:
              0: {error_code: MESSAGE_TOO_LARGE, base_offset: -1}
    - Fetch:
        responses:
          $a:
            partitions:
              0:
                last_stable_offset: 0
                log_start_offset: 0
                aborted_transactions: null
                records: []
  without a key to a compacted topic:
  - in: [3]
    answers:
    - {CreateTopics v7: fine}
    - Produce:
        responses:
          $a:
            partition_responses:
              0: {error_code: INVALID_RECORD, base_offset: -1}
    - Produce:
        responses:
          $a:
            partition_responses:
              0: {error_code: INVALID_RECORD, base_offset: -1}
    - Produce:
        responses:
          $a:
            partition_responses:
              0: {error_code: INVALID_RECORD, base_offset: -1}
    - Fetch:
        responses:
          $a:
            partitions:
              0:
                last_stable_offset: 0
                log_start_offset: 0
                aborted_transactions: null
                records: []
  - in: [7]
    answers:
    - {CreateTopics v7: fine}
    - Produce:
        responses:
          $a:
            partition_responses:
              0: {error_code: INVALID_RECORD, base_offset: -1, log_start_offset: 0}
    - Produce:
        responses:
          $a:
            partition_responses:
              0: {error_code: INVALID_RECORD, base_offset: -1, log_start_offset: 0}
    - Produce:
        responses:
          $a:
            partition_responses:
              0: {error_code: INVALID_RECORD, base_offset: -1, log_start_offset: 0}
    - Fetch:
        responses:
          $a:
            partitions:
              0:
                last_stable_offset: 0
                log_start_offset: 0
                aborted_transactions: null
                records: []
  - in: [8, 10, 12, 13]
    answers:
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
    - Produce:
        responses:
          $a:
            partition_responses:
              0:
                error_code: INVALID_RECORD
                base_offset: -1
                log_start_offset: 0
                record_errors:
                  1: {batch_index_error_message: Compacted topic cannot accept message without key in
                      topic partition $a-0}
                  3: {batch_index_error_message: Compacted topic cannot accept message without key in
                      topic partition $a-0}
                error_message: 'One or more records have been rejected due to 2 record errors in total,
                  and only showing the first three errors at most: [RecordError(batchIndex=1, message=''Compacted
                  topic cannot accept message without key in topic partition $a-0''), RecordError(batchIndex=3,
                  message=''Compacted topic cannot accept message without key in topic partition $a-0'')]'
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
    - Fetch:
        responses:
          $a:
            partitions:
              0:
                last_stable_offset: 0
                log_start_offset: 0
                aborted_transactions: null
                records: []
  time stamps far off:
  - in: [3]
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
              0: {error_code: INVALID_TIMESTAMP, base_offset: -1}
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
                  timestamps: [1000]
                - offset: 1
                  records: [x]
                  timestamps: [0]
                - offset: 2
                  records: [x]
                  timestamps: [-1]
                - offset: 3
                  records: [x]
                  timestamps: [-2]
                  max_timestamp: -1
  - in: [7]
    answers:
    - {CreateTopics v7: fine}
    - Produce:
        responses:
          $a:
            partition_responses:
              0: {error_code: INVALID_TIMESTAMP, base_offset: -1, log_start_offset: 0}
    - Produce:
        responses:
          $a:
            partition_responses:
              0: {error_code: INVALID_TIMESTAMP, base_offset: -1, log_start_offset: 0}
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
                  timestamps: [1000]
                - offset: 1
                  records: [x]
                  timestamps: [0]
                - offset: 2
                  records: [x]
                  timestamps: [-1]
                - offset: 3
                  records: [x]
                  timestamps: [-2]
                  max_timestamp: -1
  - in: [8, 10, 12, 13]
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
              0:
                error_code: INVALID_TIMESTAMP
                base_offset: -1
                log_start_offset: 0
                record_errors:
                  1: {batch_index_error_message: 'Timestamp <number> of message with offset 1 is out of
                      range. The timestamp should be within [<number>, <number>]'}
                error_message: One or more records have been rejected due to invalid timestamp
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
                  timestamps: [1000]
                - offset: 1
                  records: [x]
                  timestamps: [0]
                - offset: 2
                  records: [x]
                  timestamps: [-1]
                - offset: 3
                  records: [x]
                  timestamps: [-2]
                  max_timestamp: -1
  a largest time stamp that is another:
  - in: [3]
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
                  timestamps: [now-1000]
                - offset: 1
                  records: [x]
                  timestamps: [now-1000]
    - ListOffsets:
        topics:
          $a:
            partitions:
              0: {timestamp: now-1000, offset: 0, leader_epoch: 0}
  - in: [7, 8, 10, 12, 13]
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
                  timestamps: [now-1000]
                - offset: 1
                  records: [x]
                  timestamps: [now-1000]
    - ListOffsets:
        topics:
          $a:
            partitions:
              0: {timestamp: now-1000, offset: 0, leader_epoch: 0}
  in a transaction that is none:
  - in: [3]
    answers:
    - {CreateTopics v7: fine}
    - Produce:
        responses:
          $a:
            partition_responses:
              0: {error_code: TRANSACTIONAL_ID_AUTHORIZATION_FAILED, base_offset: -1}
    - Produce:
        responses:
          $a:
            partition_responses:
              0: {error_code: TRANSACTIONAL_ID_AUTHORIZATION_FAILED, base_offset: -1}
    - Produce:
        responses:
          $a:
            partition_responses:
              0: {}
  - in: [7, 8, 10, 12, 13]
    answers:
    - {CreateTopics v7: fine}
    - Produce:
        responses:
          $a:
            partition_responses:
              0: {error_code: TRANSACTIONAL_ID_AUTHORIZATION_FAILED, base_offset: -1}
    - Produce:
        responses:
          $a:
            partition_responses:
              0: {error_code: TRANSACTIONAL_ID_AUTHORIZATION_FAILED, base_offset: -1}
    - Produce:
        responses:
          $a:
            partition_responses:
              0: {log_start_offset: 0}
  to groups' own topic:
  - in: [3, 7, 8, 10, 12]
    answers:
    - Produce:
        responses:
          __consumer_offsets:
            partition_responses:
              0: {error_code: INVALID_TOPIC_EXCEPTION, base_offset: -1}
  - in: [13]
    answers:
    - Produce:
        responses:
          <unknown id>:
            partition_responses:
              0: {error_code: UNKNOWN_TOPIC_ID, base_offset: -1}
  into a full segment:
  - in: [3]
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
    - ListOffsets:
        topics:
          $a:
            partitions:
              0: {offset: 3, leader_epoch: 0}
  - in: [7, 8, 10, 12, 13]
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
    - ListOffsets:
        topics:
          $a:
            partitions:
              0: {offset: 3, leader_epoch: 0}
InitProducerId:
  nothing in it:
  - in: [0, 3, 5]
    answers:
    - InitProducerId: {error_code: INVALID_REQUEST, producer_epoch: -1}
  one and another:
  - in: [0, 3, 5]
    answers:
    - InitProducerId: {producer_id: <id>}
    - InitProducerId: {producer_id: <id>}
  time-outs that are none:
  - in: [0, 3, 5]
    answers:
    - InitProducerId: {producer_id: <id>}
    - InitProducerId: {producer_id: <id>}
  with an id of its own:
  - in: [3, 5]
    answers:
    - InitProducerId: {producer_id: $p}
    - InitProducerId: {producer_id: <id>}
    - InitProducerId: {error_code: INVALID_REQUEST, producer_epoch: -1}
    - InitProducerId: {error_code: INVALID_REQUEST, producer_epoch: -1}
  an empty transactional id:
  - in: [0, 3, 5]
    answers:
    - InitProducerId: {error_code: INVALID_REQUEST, producer_epoch: -1}
Idempotent producers:
  in order:
  - in: [oldest]
    answers:
    - {CreateTopics v7: fine}
    - InitProducerId: {producer_id: $p}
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
                  producer_id: $p
                  producer_epoch: 0
                  base_sequence: 0
                - offset: 2
                  records: [z]
                  producer_id: $p
                  producer_epoch: 0
                  base_sequence: 2
  - in: [newest]
    answers:
    - {CreateTopics v7: fine}
    - InitProducerId: {producer_id: $p}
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
                  producer_id: $p
                  producer_epoch: 0
                  base_sequence: 0
                - offset: 2
                  records: [z]
                  producer_id: $p
                  producer_epoch: 0
                  base_sequence: 2
  the same again:
  - in: [oldest]
    answers:
    - {CreateTopics v7: fine}
    - InitProducerId: {producer_id: $p}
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
              0: {log_append_time_ms: now}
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
                  producer_id: $p
                  producer_epoch: 0
                  base_sequence: 0
                - offset: 2
                  records: [z]
                  producer_id: $p
                  producer_epoch: 0
                  base_sequence: 2
  - in: [newest]
    answers:
    - {CreateTopics v7: fine}
    - InitProducerId: {producer_id: $p}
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
              0: {log_append_time_ms: now, log_start_offset: 0}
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
                  producer_id: $p
                  producer_epoch: 0
                  base_sequence: 0
                - offset: 2
                  records: [z]
                  producer_id: $p
                  producer_epoch: 0
                  base_sequence: 2
  part of the same again:
  - in: [oldest]
    answers:
    - {CreateTopics v7: fine}
    - InitProducerId: {producer_id: $p}
    - Produce:
        responses:
          $a:
            partition_responses:
              0: {}
    - Produce:
        responses:
          $a:
            partition_responses:
              0: {error_code: OUT_OF_ORDER_SEQUENCE_NUMBER, base_offset: -1}
    - Produce:
        responses:
          $a:
            partition_responses:
              0: {error_code: OUT_OF_ORDER_SEQUENCE_NUMBER, base_offset: -1}
  - in: [newest]
    answers:
    - {CreateTopics v7: fine}
    - InitProducerId: {producer_id: $p}
    - Produce:
        responses:
          $a:
            partition_responses:
              0: {log_start_offset: 0}
    - Produce:
        responses:
          $a:
            partition_responses:
              0: {error_code: OUT_OF_ORDER_SEQUENCE_NUMBER, base_offset: -1, log_start_offset: 0}
    - Produce:
        responses:
          $a:
            partition_responses:
              0: {error_code: OUT_OF_ORDER_SEQUENCE_NUMBER, base_offset: -1, log_start_offset: 0}
  the same again after many others:
  - in: [oldest]
    answers:
    - {CreateTopics v7: fine}
    - InitProducerId: {producer_id: $p}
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
              0: {error_code: OUT_OF_ORDER_SEQUENCE_NUMBER, base_offset: -1}
    - Produce:
        responses:
          $a:
            partition_responses:
              0: {base_offset: 1, log_append_time_ms: now}
  - in: [newest]
    answers:
    - {CreateTopics v7: fine}
    - InitProducerId: {producer_id: $p}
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
              0: {error_code: OUT_OF_ORDER_SEQUENCE_NUMBER, base_offset: -1, log_start_offset: 0}
    - Produce:
        responses:
          $a:
            partition_responses:
              0: {base_offset: 1, log_append_time_ms: now, log_start_offset: 0}
  a gap:
  - in: [oldest]
    answers:
    - {CreateTopics v7: fine}
    - InitProducerId: {producer_id: $p}
    - Produce:
        responses:
          $a:
            partition_responses:
              0: {}
    - Produce:
        responses:
          $a:
            partition_responses:
              0: {error_code: OUT_OF_ORDER_SEQUENCE_NUMBER, base_offset: -1}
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
                  producer_id: $p
                  producer_epoch: 0
                  base_sequence: 0
  - in: [newest]
    answers:
    - {CreateTopics v7: fine}
    - InitProducerId: {producer_id: $p}
    - Produce:
        responses:
          $a:
            partition_responses:
              0: {log_start_offset: 0}
    - Produce:
        responses:
          $a:
            partition_responses:
              0: {error_code: OUT_OF_ORDER_SEQUENCE_NUMBER, base_offset: -1, log_start_offset: 0}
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
                  producer_id: $p
                  producer_epoch: 0
                  base_sequence: 0
  not from the start:
  - in: [oldest]
    answers:
    - {CreateTopics v7: fine}
    - InitProducerId: {producer_id: $p}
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
  - in: [newest]
    answers:
    - {CreateTopics v7: fine}
    - InitProducerId: {producer_id: $p}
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
  newer and older epochs:
  - in: [oldest]
    answers:
    - {CreateTopics v7: fine}
    - InitProducerId: {producer_id: $p}
    - Produce:
        responses:
          $a:
            partition_responses:
              0: {}
    - Produce:
        responses:
          $a:
            partition_responses:
              0: {error_code: INVALID_PRODUCER_EPOCH, base_offset: -1}
    - Produce:
        responses:
          $a:
            partition_responses:
              0: {error_code: OUT_OF_ORDER_SEQUENCE_NUMBER, base_offset: -1}
    - Produce:
        responses:
          $a:
            partition_responses:
              0: {base_offset: 1}
  - in: [newest]
    answers:
    - {CreateTopics v7: fine}
    - InitProducerId: {producer_id: $p}
    - Produce:
        responses:
          $a:
            partition_responses:
              0: {log_start_offset: 0}
    - Produce:
        responses:
          $a:
            partition_responses:
              0: {error_code: INVALID_PRODUCER_EPOCH, base_offset: -1, log_start_offset: 0}
    - Produce:
        responses:
          $a:
            partition_responses:
              0: {error_code: OUT_OF_ORDER_SEQUENCE_NUMBER, base_offset: -1, log_start_offset: 0}
    - Produce:
        responses:
          $a:
            partition_responses:
              0: {base_offset: 1, log_start_offset: 0}
  the last sequence of all:
  - in: [oldest]
    answers:
    - {CreateTopics v7: fine}
    - InitProducerId: {producer_id: $p}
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
  - in: [newest]
    answers:
    - {CreateTopics v7: fine}
    - InitProducerId: {producer_id: $p}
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
  without a sequence:
  - in: [oldest]
    answers:
    - {CreateTopics v7: fine}
    - Produce:
        responses:
          $a:
            partition_responses:
              0: {error_code: INVALID_RECORD, base_offset: -1}
    - Produce:
        responses:
          $a:
            partition_responses:
              0: {}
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
              0: {error_code: INVALID_RECORD, base_offset: -1, log_start_offset: 0}
    - Produce:
        responses:
          $a:
            partition_responses:
              0: {log_start_offset: 0}
    - Produce:
        responses:
          $a:
            partition_responses:
              0: {error_code: INVALID_RECORD, base_offset: -1, log_start_offset: 0}
  after its records were deleted:
  - in: [oldest]
    answers:
    - {CreateTopics v7: fine}
    - InitProducerId: {producer_id: $p}
    - Produce:
        responses:
          $a:
            partition_responses:
              0: {}
    - DeleteRecords:
        topics:
          $a:
            partitions:
              0: {low_watermark: 2}
    - Produce:
        responses:
          $a:
            partition_responses:
              0: {base_offset: 2}
    - Produce:
        responses:
          $a:
            partition_responses:
              0: {error_code: OUT_OF_ORDER_SEQUENCE_NUMBER, base_offset: -1}
  - in: [newest]
    answers:
    - {CreateTopics v7: fine}
    - InitProducerId: {producer_id: $p}
    - Produce:
        responses:
          $a:
            partition_responses:
              0: {log_start_offset: 0}
    - DeleteRecords:
        topics:
          $a:
            partitions:
              0: {low_watermark: 2}
    - Produce:
        responses:
          $a:
            partition_responses:
              0: {base_offset: 2, log_start_offset: 2}
    - Produce:
        responses:
          $a:
            partition_responses:
              0: {error_code: OUT_OF_ORDER_SEQUENCE_NUMBER, base_offset: -1, log_start_offset: 2}
  two batches in one request:
  - in: [oldest, newest]
    answers:
    - {CreateTopics v7: fine}
    - InitProducerId: {producer_id: $p}
    - Produce:
        responses:
          $a:
            partition_responses:
              0: {error_code: INVALID_RECORD, base_offset: -1}
  that begin anew:
  - in: [newest]
    answers:
    - {CreateTopics v7: fine}
    - InitProducerId: {producer_id: $p}
    - Produce:
        responses:
          $a:
            partition_responses:
              0: {log_start_offset: 0}
    - InitProducerId: {producer_id: <id>}
    - Produce:
        responses:
          $a:
            partition_responses:
              0: {base_offset: 1, log_start_offset: 0}
    - Produce:
        responses:
          $a:
            partition_responses:
              0: {error_code: INVALID_PRODUCER_EPOCH, base_offset: -1, log_start_offset: 0}
    - DescribeProducers:
        topics:
          $a:
            partitions:
              0:
                active_producers:
                  $p: {producer_epoch: 1, last_sequence: 0, last_timestamp: now, coordinator_epoch: -1}
    - Produce:
        responses:
          $a:
            partition_responses:
              0: {base_offset: 2, log_start_offset: 0}
Fetch:
  nothing in it:
  - in: [4, 7, 11, 12, 13, 18]
    answers:
    - Fetch: {}
  from the start, the middle and the end:
  - in: [4]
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
              0: {base_offset: 3, log_start_offset: 0}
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
                  records: [x, y, z]
                - offset: 3
                  records: [w]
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
                  records: [x, y, z]
                - offset: 3
                  records: [w]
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
                  records: [w]
    - Fetch:
        responses:
          $a:
            partitions:
              0:
                high_watermark: 4
                last_stable_offset: 4
                aborted_transactions: null
                records: []
  - in: [7, 11, 12, 13, 18]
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
                  records: [x, y, z]
                - offset: 3
                  records: [w]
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
                  records: [x, y, z]
                - offset: 3
                  records: [w]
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
                  records: [w]
    - Fetch:
        responses:
          $a:
            partitions:
              0:
                high_watermark: 4
                last_stable_offset: 4
                log_start_offset: 0
                aborted_transactions: null
                records: []
  beyond the end:
  - in: [4, 7, 11, 12, 13, 18]
    answers:
    - {CreateTopics v7: fine}
    - Produce:
        responses:
          $a:
            partition_responses:
              0: {log_start_offset: 0}
    - Fetch:
        responses:
          $a:
            partitions:
              0:
                error_code: OFFSET_OUT_OF_RANGE
                high_watermark: -1
                aborted_transactions: null
                records: []
    - Fetch:
        responses:
          $a:
            partitions:
              0:
                error_code: OFFSET_OUT_OF_RANGE
                high_watermark: -1
                aborted_transactions: null
                records: []
  what is not there:
  - in: [4]
    answers:
    - {CreateTopics v7: fine}
    - Fetch:
        responses:
          $a:
            partitions:
              0:
                last_stable_offset: 0
                aborted_transactions: null
                records: []
              7:
                error_code: UNKNOWN_TOPIC_OR_PARTITION
                high_watermark: -1
                records: []
          $b:
            partitions:
              0:
                error_code: UNKNOWN_TOPIC_OR_PARTITION
                high_watermark: -1
                records: []
  - in: [7, 11, 12]
    answers:
    - {CreateTopics v7: fine}
    - Fetch:
        responses:
          $a:
            partitions:
              0:
                last_stable_offset: 0
                log_start_offset: 0
                aborted_transactions: null
                records: []
              7:
                error_code: UNKNOWN_TOPIC_OR_PARTITION
                high_watermark: -1
                records: []
          $b:
            partitions:
              0:
                error_code: UNKNOWN_TOPIC_OR_PARTITION
                high_watermark: -1
                records: []
  - in: [13, 18]
    answers:
    - {CreateTopics v7: fine}
    - Fetch:
        responses:
          $a:
            partitions:
              0:
                last_stable_offset: 0
                log_start_offset: 0
                aborted_transactions: null
                records: []
          $a (2):
            partitions:
              7:
                error_code: UNKNOWN_TOPIC_OR_PARTITION
                high_watermark: -1
                records: []
          <unknown id>:
            partitions:
              0:
                error_code: UNKNOWN_TOPIC_ID
                high_watermark: -1
                records: []
  a topic without a name:
  - in: [4, 7, 11, 12]
    answers:
    - Fetch:
        responses:
          ? ''
          : partitions:
              0:
                error_code: UNKNOWN_TOPIC_OR_PARTITION
                high_watermark: -1
                records: []
  - in: [13, 18]
    answers:
    - Fetch:
        responses:
          <none>:
            partitions:
              0:
                error_code: UNKNOWN_TOPIC_ID
                high_watermark: -1
                records: []
  the same partition twice:
  - in: [4]
    answers:
    - {CreateTopics v7: fine}
    - Produce:
        responses:
          $a:
            partition_responses:
              0: {log_start_offset: 0}
    - Fetch:
        responses:
          $a:
            partitions:
              0:
                high_watermark: 2
                last_stable_offset: 2
                aborted_transactions: null
                records:
                - offset: 0
                  records: [x, y]
  - in: [7, 11, 12, 13, 18]
    answers:
    - {CreateTopics v7: fine}
    - Produce:
        responses:
          $a:
            partition_responses:
              0: {log_start_offset: 0}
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
                  records: [x, y]
  a few bytes only:
  - in: [4]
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
              1: {log_start_offset: 0}
    - Fetch:
        responses:
          $a:
            partitions:
              0:
                high_watermark: 2
                last_stable_offset: 2
                aborted_transactions: null
                records:
                - offset: 0
                  records: [x]
              1:
                high_watermark: 1
                last_stable_offset: 1
                aborted_transactions: null
                records: []
    - Fetch:
        responses:
          $a:
            partitions:
              0:
                high_watermark: 2
                last_stable_offset: 2
                aborted_transactions: null
                records:
                - offset: 0
                  records: [x]
              1:
                high_watermark: 1
                last_stable_offset: 1
                aborted_transactions: null
                records: []
    - Fetch:
        responses:
          $a:
            partitions:
              0:
                high_watermark: 2
                last_stable_offset: 2
                aborted_transactions: null
                records:
                - offset: 0
                  records: [x]
    - Fetch:
        responses:
          $a:
            partitions:
              0:
                error_code: UNKNOWN_SERVER_ERROR
                high_watermark: -1
                aborted_transactions: null
                records: []
    - Fetch:
        responses:
          $a:
            partitions:
              0:
                high_watermark: 2
                last_stable_offset: 2
                aborted_transactions: null
                records:
                - offset: 0
                  records: [x]
    - Fetch:
        responses:
          $a:
            partitions:
              0:
                error_code: UNKNOWN_SERVER_ERROR
                high_watermark: -1
                aborted_transactions: null
                records: []
  - in: [7, 11, 12, 13, 18]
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
              1: {log_start_offset: 0}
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
              1:
                high_watermark: 1
                last_stable_offset: 1
                log_start_offset: 0
                aborted_transactions: null
                records: []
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
              1:
                high_watermark: 1
                last_stable_offset: 1
                log_start_offset: 0
                aborted_transactions: null
                records: []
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
    - Fetch:
        responses:
          $a:
            partitions:
              0:
                error_code: UNKNOWN_SERVER_ERROR
                high_watermark: -1
                aborted_transactions: null
                records: []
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
    - Fetch:
        responses:
          $a:
            partitions:
              0:
                error_code: UNKNOWN_SERVER_ERROR
                high_watermark: -1
                aborted_transactions: null
                records: []
  more than there is:
  - in: [4]
    answers:
    - {CreateTopics v7: fine}
    - Produce:
        responses:
          $a:
            partition_responses:
              0: {log_start_offset: 0}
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
    - Fetch:
        responses:
          $a:
            partitions:
              0:
                high_watermark: 1
                last_stable_offset: 1
                aborted_transactions: null
                records: []
  - in: [7, 11, 12, 13, 18]
    answers:
    - {CreateTopics v7: fine}
    - Produce:
        responses:
          $a:
            partition_responses:
              0: {log_start_offset: 0}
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
    - Fetch:
        responses:
          $a:
            partitions:
              0:
                high_watermark: 1
                last_stable_offset: 1
                log_start_offset: 0
                aborted_transactions: null
                records: []
  what comes while it waits:
  - in: [4]
    answers:
    - {CreateTopics v7: fine}
    - Produce:
        responses:
          $a:
            partition_responses:
              0: {log_start_offset: 0}
    - answer:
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
  - in: [7, 11, 12, 13, 18]
    answers:
    - {CreateTopics v7: fine}
    - Produce:
        responses:
          $a:
            partition_responses:
              0: {log_start_offset: 0}
    - answer:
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
  only what is committed:
  - in: [4]
    answers:
    - {CreateTopics v7: fine}
    - Produce:
        responses:
          $a:
            partition_responses:
              0: {log_start_offset: 0}
    - Fetch:
        responses:
          $a:
            partitions:
              0:
                high_watermark: 1
                last_stable_offset: 1
                records:
                - offset: 0
                  records: [x]
    - Fetch:
        responses:
          $a:
            partitions:
              0:
                high_watermark: 1
                last_stable_offset: 1
                records: []
    - Fetch:
        responses:
          $a:
            partitions:
              0:
                error_code: OFFSET_OUT_OF_RANGE
                high_watermark: -1
                aborted_transactions: null
                records: []
    - Fetch:
        responses:
          $a:
            partitions:
              0:
                error_code: UNKNOWN_SERVER_ERROR
                high_watermark: -1
                records: []
  - in: [7, 11, 12]
    answers:
    - {CreateTopics v7: fine}
    - Produce:
        responses:
          $a:
            partition_responses:
              0: {log_start_offset: 0}
    - Fetch:
        responses:
          $a:
            partitions:
              0:
                high_watermark: 1
                last_stable_offset: 1
                log_start_offset: 0
                records:
                - offset: 0
                  records: [x]
    - Fetch:
        responses:
          $a:
            partitions:
              0:
                high_watermark: 1
                last_stable_offset: 1
                log_start_offset: 0
                records: []
    - Fetch:
        responses:
          $a:
            partitions:
              0:
                error_code: OFFSET_OUT_OF_RANGE
                high_watermark: -1
                aborted_transactions: null
                records: []
    - Fetch:
        error_code: UNKNOWN_SERVER_ERROR
        responses:
          $a:
            partitions:
              0:
                error_code: UNKNOWN_SERVER_ERROR
                high_watermark: -1
                records: []
  - in: [13, 18]
    answers:
    - {CreateTopics v7: fine}
    - Produce:
        responses:
          $a:
            partition_responses:
              0: {log_start_offset: 0}
    - Fetch:
        responses:
          $a:
            partitions:
              0:
                high_watermark: 1
                last_stable_offset: 1
                log_start_offset: 0
                records:
                - offset: 0
                  records: [x]
    - Fetch:
        responses:
          $a:
            partitions:
              0:
                high_watermark: 1
                last_stable_offset: 1
                log_start_offset: 0
                records: []
    - Fetch:
        responses:
          $a:
            partitions:
              0:
                error_code: OFFSET_OUT_OF_RANGE
                high_watermark: -1
                aborted_transactions: null
                records: []
    - Fetch: {error_code: UNKNOWN_SERVER_ERROR}
  epochs of the leader:
  - in: [9, 11, 12, 17]
    answers:
    - {CreateTopics v7: fine}
    - Produce:
        responses:
          $a:
            partition_responses:
              0: {log_start_offset: 0}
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
    - Fetch:
        responses:
          $a:
            partitions:
              0:
                error_code: UNKNOWN_LEADER_EPOCH
                high_watermark: -1
                aborted_transactions: null
                records: []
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
  logs that diverge:
  - in: [12, 17]
    answers:
    - {CreateTopics v7: fine}
    - Produce:
        responses:
          $a:
            partition_responses:
              0: {log_start_offset: 0}
    - Fetch:
        responses:
          $a:
            partitions:
              0:
                high_watermark: 1
                last_stable_offset: 1
                log_start_offset: 0
                aborted_transactions: null
                records: []
    - Fetch:
        responses:
          $a:
            partitions:
              0:
                error_code: OFFSET_OUT_OF_RANGE
                high_watermark: -1
                aborted_transactions: null
                records: []
    - Fetch:
        responses:
          $a:
            partitions:
              0:
                high_watermark: 1
                last_stable_offset: 1
                log_start_offset: 0
                diverging_epoch: {epoch: 0, end_offset: 1}
                aborted_transactions: null
                records: []
  a session:
  - in: [7, 11, 12, 13, 17]
    answers:
    - {CreateTopics v7: fine}
    - Produce:
        responses:
          $a:
            partition_responses:
              0: {log_start_offset: 0}
    - Fetch:
        session_id: $s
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
              1:
                last_stable_offset: 0
                log_start_offset: 0
                aborted_transactions: null
                records: []
    - Fetch:
        session_id: $s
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
    - Fetch: {session_id: $s}
    - Fetch: {session_id: $s}
    - Produce:
        responses:
          $a:
            partition_responses:
              1: {log_start_offset: 0}
    - Fetch:
        session_id: $s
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
    - Fetch: {session_id: $s}
    - Fetch: {session_id: $s}
    - Fetch: {}
    - Fetch: {error_code: FETCH_SESSION_ID_NOT_FOUND}
  a session out of step:
  - in: [7, 12, 17]
    answers:
    - {CreateTopics v7: fine}
    - Fetch:
        session_id: $s
        responses:
          $a:
            partitions:
              0:
                last_stable_offset: 0
                log_start_offset: 0
                aborted_transactions: null
                records: []
    - Fetch: {error_code: INVALID_FETCH_SESSION_EPOCH}
    - Fetch: {session_id: $s}
    - Fetch: {error_code: FETCH_SESSION_ID_NOT_FOUND}
  as a follower that is none:
  - in: [4]
    answers:
    - {CreateTopics v7: fine}
    - Produce:
        responses:
          $a:
            partition_responses:
              0: {log_start_offset: 0}
    - Fetch:
        responses:
          $a:
            partitions:
              0:
                error_code: NOT_LEADER_OR_FOLLOWER
                high_watermark: -1
                aborted_transactions: null
                records: []
    - Fetch:
        responses:
          $a:
            partitions:
              0:
                error_code: NOT_LEADER_OR_FOLLOWER
                high_watermark: -1
                aborted_transactions: null
                records: []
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
  - in: [7, 11, 12, 13]
    answers:
    - {CreateTopics v7: fine}
    - Produce:
        responses:
          $a:
            partition_responses:
              0: {log_start_offset: 0}
    - Fetch:
        responses:
          $a:
            partitions:
              0:
                error_code: NOT_LEADER_OR_FOLLOWER
                high_watermark: -1
                aborted_transactions: null
                records: []
    - Fetch:
        responses:
          $a:
            partitions:
              0:
                error_code: NOT_LEADER_OR_FOLLOWER
                high_watermark: -1
                aborted_transactions: null
                records: []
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
  - in: [18]
    answers:
    - {CreateTopics v7: fine}
    - Produce:
        responses:
          $a:
            partition_responses:
              0: {log_start_offset: 0}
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
  after the topic was deleted:
  - in: [4, 7, 11, 12]
    answers:
    - {CreateTopics v7: fine}
    - Produce:
        responses:
          $a:
            partition_responses:
              0: {log_start_offset: 0}
    - DeleteTopics v6:
        responses:
          $a: {topic_id: $a.id}
    - Fetch:
        responses:
          $a:
            partitions:
              0:
                error_code: UNKNOWN_TOPIC_OR_PARTITION
                high_watermark: -1
                records: []
  - in: [13, 18]
    answers:
    - {CreateTopics v7: fine}
    - Produce:
        responses:
          $a:
            partition_responses:
              0: {log_start_offset: 0}
    - DeleteTopics v6:
        responses:
          $a: {topic_id: $a.id}
    - Fetch:
        responses:
          $a:
            partitions:
              0:
                error_code: UNKNOWN_TOPIC_ID
                high_watermark: -1
                records: []
  in another cluster:
  - in: [12, 17]
    answers:
    - {CreateTopics v7: fine}
    - Fetch:
        responses:
          $a:
            partitions:
              0:
                last_stable_offset: 0
                log_start_offset: 0
                aborted_transactions: null
                records: []
  beyond all offsets:
  - in: [4, 7, 11, 12, 13, 18]
    answers:
    - {CreateTopics v7: fine}
    - Produce:
        responses:
          $a:
            partition_responses:
              0: {log_start_offset: 0}
    - Fetch:
        responses:
          $a:
            partitions:
              0:
                error_code: OFFSET_OUT_OF_RANGE
                high_watermark: -1
                aborted_transactions: null
                records: []
ListOffsets:
  nothing in it:
  - in: [1, 4, 7, 8, 9, 11]
    answers:
    - ListOffsets: {}
  both ends:
  - in: [1]
    answers:
    - {CreateTopics v7: fine}
    - Produce:
        responses:
          $a:
            partition_responses:
              0: {log_start_offset: 0}
    - ListOffsets:
        topics:
          $a:
            partitions:
              0: {offset: 0}
    - ListOffsets:
        topics:
          $a:
            partitions:
              0: {offset: 3}
  - in: [4, 7, 8, 9, 11]
    answers:
    - {CreateTopics v7: fine}
    - Produce:
        responses:
          $a:
            partition_responses:
              0: {log_start_offset: 0}
    - ListOffsets:
        topics:
          $a:
            partitions:
              0: {offset: 0, leader_epoch: 0}
    - ListOffsets:
        topics:
          $a:
            partitions:
              0: {offset: 3, leader_epoch: 0}
  of an empty partition:
  - in: [1]
    answers:
    - {CreateTopics v7: fine}
    - ListOffsets:
        topics:
          $a:
            partitions:
              0: {offset: 0}
    - ListOffsets:
        topics:
          $a:
            partitions:
              0: {offset: 0}
    - ListOffsets:
        topics:
          $a:
            partitions:
              0: {}
    - ListOffsets:
        topics:
          $a:
            partitions:
              0: {error_code: UNSUPPORTED_VERSION}
    - ListOffsets:
        topics:
          $a:
            partitions:
              0: {error_code: UNSUPPORTED_VERSION}
    - ListOffsets:
        topics:
          $a:
            partitions:
              0: {error_code: UNSUPPORTED_VERSION}
  - in: [4]
    answers:
    - {CreateTopics v7: fine}
    - ListOffsets:
        topics:
          $a:
            partitions:
              0: {offset: 0, leader_epoch: 0}
    - ListOffsets:
        topics:
          $a:
            partitions:
              0: {offset: 0, leader_epoch: 0}
    - ListOffsets:
        topics:
          $a:
            partitions:
              0: {}
    - ListOffsets:
        topics:
          $a:
            partitions:
              0: {error_code: UNSUPPORTED_VERSION}
    - ListOffsets:
        topics:
          $a:
            partitions:
              0: {error_code: UNSUPPORTED_VERSION}
    - ListOffsets:
        topics:
          $a:
            partitions:
              0: {error_code: UNSUPPORTED_VERSION}
  - in: [7]
    answers:
    - {CreateTopics v7: fine}
    - ListOffsets:
        topics:
          $a:
            partitions:
              0: {offset: 0, leader_epoch: 0}
    - ListOffsets:
        topics:
          $a:
            partitions:
              0: {offset: 0, leader_epoch: 0}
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
    - ListOffsets:
        topics:
          $a:
            partitions:
              0: {error_code: UNSUPPORTED_VERSION}
    - ListOffsets:
        topics:
          $a:
            partitions:
              0: {error_code: UNSUPPORTED_VERSION}
  - in: [8]
    answers:
    - {CreateTopics v7: fine}
    - ListOffsets:
        topics:
          $a:
            partitions:
              0: {offset: 0, leader_epoch: 0}
    - ListOffsets:
        topics:
          $a:
            partitions:
              0: {offset: 0, leader_epoch: 0}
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
    - ListOffsets:
        topics:
          $a:
            partitions:
              0: {offset: 0, leader_epoch: 0}
    - ListOffsets:
        topics:
          $a:
            partitions:
              0: {error_code: UNSUPPORTED_VERSION}
  - in: [9, 11]
    answers:
    - {CreateTopics v7: fine}
    - ListOffsets:
        topics:
          $a:
            partitions:
              0: {offset: 0, leader_epoch: 0}
    - ListOffsets:
        topics:
          $a:
            partitions:
              0: {offset: 0, leader_epoch: 0}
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
    - ListOffsets:
        topics:
          $a:
            partitions:
              0: {offset: 0, leader_epoch: 0}
    - ListOffsets:
        topics:
          $a:
            partitions:
              0: {}
  by time:
  - in: [1]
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
              0: {base_offset: 3, log_start_offset: 0}
    - ListOffsets:
        topics:
          $a:
            partitions:
              0: {timestamp: now-3000, offset: 0}
    - ListOffsets:
        topics:
          $a:
            partitions:
              0: {timestamp: now-3000, offset: 0}
    - ListOffsets:
        topics:
          $a:
            partitions:
              0: {timestamp: now-1000, offset: 1}
    - ListOffsets:
        topics:
          $a:
            partitions:
              0: {timestamp: now-1000, offset: 1}
    - ListOffsets:
        topics:
          $a:
            partitions:
              0: {timestamp: now-500, offset: 3}
    - ListOffsets:
        topics:
          $a:
            partitions:
              0: {}
  - in: [4, 7, 8, 9, 11]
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
              0: {base_offset: 3, log_start_offset: 0}
    - ListOffsets:
        topics:
          $a:
            partitions:
              0: {timestamp: now-3000, offset: 0, leader_epoch: 0}
    - ListOffsets:
        topics:
          $a:
            partitions:
              0: {timestamp: now-3000, offset: 0, leader_epoch: 0}
    - ListOffsets:
        topics:
          $a:
            partitions:
              0: {timestamp: now-1000, offset: 1, leader_epoch: 0}
    - ListOffsets:
        topics:
          $a:
            partitions:
              0: {timestamp: now-1000, offset: 1, leader_epoch: 0}
    - ListOffsets:
        topics:
          $a:
            partitions:
              0: {timestamp: now-500, offset: 3, leader_epoch: 0}
    - ListOffsets:
        topics:
          $a:
            partitions:
              0: {}
  the largest time stamp:
  - in: [1, 4]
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
              0: {base_offset: 3, log_start_offset: 0}
    - ListOffsets:
        topics:
          $a:
            partitions:
              0: {error_code: UNSUPPORTED_VERSION}
  - in: [7, 8, 9, 11]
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
              0: {base_offset: 3, log_start_offset: 0}
    - ListOffsets:
        topics:
          $a:
            partitions:
              0: {timestamp: now-1000, offset: 1, leader_epoch: 0}
  the largest time stamp of a compressed batch:
  - in: [1]
    answers:
    - {CreateTopics v7: fine}
    - Produce:
        responses:
          $a:
            partition_responses:
              0: {log_start_offset: 0}
    - ListOffsets:
        topics:
          $a:
            partitions:
              0: {error_code: UNSUPPORTED_VERSION}
    - ListOffsets:
        topics:
          $a:
            partitions:
              0: {timestamp: now-1000, offset: 1}
  - in: [4]
    answers:
    - {CreateTopics v7: fine}
    - Produce:
        responses:
          $a:
            partition_responses:
              0: {log_start_offset: 0}
    - ListOffsets:
        topics:
          $a:
            partitions:
              0: {error_code: UNSUPPORTED_VERSION}
    - ListOffsets:
        topics:
          $a:
            partitions:
              0: {timestamp: now-1000, offset: 1, leader_epoch: 0}
  - in: [7, 8, 9, 11]
    answers:
    - {CreateTopics v7: fine}
    - Produce:
        responses:
          $a:
            partition_responses:
              0: {log_start_offset: 0}
    - ListOffsets:
        topics:
          $a:
            partitions:
              0: {timestamp: now-1000, offset: 1, leader_epoch: 0}
    - ListOffsets:
        topics:
          $a:
            partitions:
              0: {timestamp: now-1000, offset: 1, leader_epoch: 0}
  of the log on this broker:
  - in: [1, 4, 7]
    answers:
    - {CreateTopics v7: fine}
    - Produce:
        responses:
          $a:
            partition_responses:
              0: {log_start_offset: 0}
    - ListOffsets:
        topics:
          $a:
            partitions:
              0: {error_code: UNSUPPORTED_VERSION}
    - ListOffsets:
        topics:
          $a:
            partitions:
              0: {error_code: UNSUPPORTED_VERSION}
    - ListOffsets:
        topics:
          $a:
            partitions:
              0: {error_code: UNSUPPORTED_VERSION}
    - ListOffsets:
        topics:
          $a:
            partitions:
              0: {error_code: UNSUPPORTED_VERSION}
  - in: [8]
    answers:
    - {CreateTopics v7: fine}
    - Produce:
        responses:
          $a:
            partition_responses:
              0: {log_start_offset: 0}
    - ListOffsets:
        topics:
          $a:
            partitions:
              0: {offset: 0, leader_epoch: 0}
    - ListOffsets:
        topics:
          $a:
            partitions:
              0: {error_code: UNSUPPORTED_VERSION}
    - ListOffsets:
        topics:
          $a:
            partitions:
              0: {error_code: UNSUPPORTED_VERSION}
    - ListOffsets:
        topics:
          $a:
            partitions:
              0: {error_code: UNSUPPORTED_VERSION}
  - in: [9]
    answers:
    - {CreateTopics v7: fine}
    - Produce:
        responses:
          $a:
            partition_responses:
              0: {log_start_offset: 0}
    - ListOffsets:
        topics:
          $a:
            partitions:
              0: {offset: 0, leader_epoch: 0}
    - ListOffsets:
        topics:
          $a:
            partitions:
              0: {}
    - ListOffsets:
        topics:
          $a:
            partitions:
              0: {error_code: UNSUPPORTED_VERSION}
    - ListOffsets:
        topics:
          $a:
            partitions:
              0: {error_code: UNSUPPORTED_VERSION}
  - in: [11]
    answers:
    - {CreateTopics v7: fine}
    - Produce:
        responses:
          $a:
            partition_responses:
              0: {log_start_offset: 0}
    - ListOffsets:
        topics:
          $a:
            partitions:
              0: {offset: 0, leader_epoch: 0}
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
    - ListOffsets:
        topics:
          $a:
            partitions:
              0: {error_code: UNSUPPORTED_VERSION}
  what is not there:
  - in: [1]
    answers:
    - {CreateTopics v7: fine}
    - ListOffsets:
        topics:
          $a:
            partitions:
              0: {offset: 0}
              7: {error_code: UNKNOWN_TOPIC_OR_PARTITION}
          $b:
            partitions:
              0: {error_code: UNKNOWN_TOPIC_OR_PARTITION}
  - in: [4, 7, 8, 9, 11]
    answers:
    - {CreateTopics v7: fine}
    - ListOffsets:
        topics:
          $a:
            partitions:
              0: {offset: 0, leader_epoch: 0}
              7: {error_code: UNKNOWN_TOPIC_OR_PARTITION}
          $b:
            partitions:
              0: {error_code: UNKNOWN_TOPIC_OR_PARTITION}
  the same partition twice:
  - in: [1, 4, 7, 8, 9, 11]
    answers:
    - {CreateTopics v7: fine}
    - Produce:
        responses:
          $a:
            partition_responses:
              0: {log_start_offset: 0}
    - ListOffsets:
        topics:
          $a:
            partitions:
              0: {error_code: INVALID_REQUEST}
  only what is committed:
  - in: [1]
    answers:
    - {CreateTopics v7: fine}
    - Produce:
        responses:
          $a:
            partition_responses:
              0: {log_start_offset: 0}
    - ListOffsets:
        topics:
          $a:
            partitions:
              0: {offset: 1}
    - ListOffsets:
        topics:
          $a:
            partitions:
              0: {timestamp: now, offset: 0}
  - in: [4, 7, 8, 9, 11]
    answers:
    - {CreateTopics v7: fine}
    - Produce:
        responses:
          $a:
            partition_responses:
              0: {log_start_offset: 0}
    - ListOffsets:
        topics:
          $a:
            partitions:
              0: {offset: 1, leader_epoch: 0}
    - ListOffsets:
        topics:
          $a:
            partitions:
              0: {timestamp: now, offset: 0, leader_epoch: 0}
  epochs of the leader:
  - in: [4, 10]
    answers:
    - {CreateTopics v7: fine}
    - ListOffsets:
        topics:
          $a:
            partitions:
              0: {offset: 0, leader_epoch: 0}
    - ListOffsets:
        topics:
          $a:
            partitions:
              0: {error_code: UNKNOWN_LEADER_EPOCH}
    - ListOffsets:
        topics:
          $a:
            partitions:
              0: {error_code: FENCED_LEADER_EPOCH}
  as a debugger and as a follower:
  - in: [1]
    answers:
    - {CreateTopics v7: fine}
    - ListOffsets:
        topics:
          $a:
            partitions:
              0: {offset: 0}
    - ListOffsets:
        topics:
          $a:
            partitions:
              0: {offset: 0}
  - in: [4, 7, 8, 9, 11]
    answers:
    - {CreateTopics v7: fine}
    - ListOffsets:
        topics:
          $a:
            partitions:
              0: {offset: 0, leader_epoch: 0}
    - ListOffsets:
        topics:
          $a:
            partitions:
              0: {offset: 0, leader_epoch: 0}
  times that are none:
  - in: [1, 4, 7, 8, 9, 11]
    answers:
    - {CreateTopics v7: fine}
    - Produce:
        responses:
          $a:
            partition_responses:
              0: {log_start_offset: 0}
    - ListOffsets:
        topics:
          $a:
            partitions:
              0: {}
    - ListOffsets:
        topics:
          $a:
            partitions:
              0: {error_code: UNSUPPORTED_VERSION}
OffsetForLeaderEpoch:
  nothing in it:
  - in: [2, 4]
    answers:
    - OffsetForLeaderEpoch: {}
  the first, one to come and none:
  - in: [2, 4]
    answers:
    - {CreateTopics v7: fine}
    - Produce:
        responses:
          $a:
            partition_responses:
              0: {log_start_offset: 0}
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
              0: {}
  of an empty partition:
  - in: [2, 4]
    answers:
    - {CreateTopics v7: fine}
    - OffsetForLeaderEpoch:
        topics:
          $a:
            partitions:
              0: {leader_epoch: 0, end_offset: 0}
  what is not there:
  - in: [2, 4]
    answers:
    - {CreateTopics v7: fine}
    - OffsetForLeaderEpoch:
        topics:
          $a:
            partitions:
              7: {error_code: UNKNOWN_TOPIC_OR_PARTITION}
          $b:
            partitions:
              0: {error_code: UNKNOWN_TOPIC_OR_PARTITION}
  epochs of the leader:
  - in: [2, 4]
    answers:
    - {CreateTopics v7: fine}
    - Produce:
        responses:
          $a:
            partition_responses:
              0: {log_start_offset: 0}
    - OffsetForLeaderEpoch:
        topics:
          $a:
            partitions:
              0: {leader_epoch: 0, end_offset: 1}
    - OffsetForLeaderEpoch:
        topics:
          $a:
            partitions:
              0: {error_code: UNKNOWN_LEADER_EPOCH}
  the same partition twice:
  - in: [2, 4]
    answers:
    - {CreateTopics v7: fine}
    - OffsetForLeaderEpoch:
        topics:
          $a:
            partitions:
              0: {leader_epoch: 0, end_offset: 0}
              0 (2): {leader_epoch: 0, end_offset: 0}
  the largest of all:
  - in: [2, 4]
    answers:
    - {CreateTopics v7: fine}
    - Produce:
        responses:
          $a:
            partition_responses:
              0: {log_start_offset: 0}
    - OffsetForLeaderEpoch:
        topics:
          $a:
            partitions:
              0: {}
