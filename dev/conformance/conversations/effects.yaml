# What settings do, and not only what is told of them.

Settings of a topic:
  max.message.bytes:
    - new topic: {it: $a, configs: {max.message.bytes: 200}}
    - write: {records: ["x*100"]}
    - write: {records: ["x*300"]}
    - write: {records: {codec: gzip, records: ["x*300"]}}
    - set: {of: topic $a, it: {max.message.bytes: 1000}}
    - write: {records: ["x*300"]}
  message.timestamp.type:
    - new topic: {it: $a, configs: {message.timestamp.type: LogAppendTime, retention.ms: -1}}
    - write: {records: [{value: x, timestamp: 1000}, {value: y, timestamp: 2000}]}
    - write: {records: {codec: gzip, records: [{value: x, timestamp: 1000}]}}
    - read: {}
    - ListOffsets: {topics: {$a: {partitions: {0: 1500}}}}
    - ListOffsets v10: {topics: {$a: {partitions: {0: -3}}}}
    - set: {of: topic $a, it: {message.timestamp.type: CreateTime}}
    - write: {records: [{value: z, timestamp: 3000}]}
    - read: {from: 3}
  message.timestamp.before.max.ms:
    - new topic: {it: $a, configs: {message.timestamp.before.max.ms: 60000}}
    - write: {records: [{value: x, timestamp: now-3600000}]}
    - write: {records: [{value: x, timestamp: now-1000}]}
  message.timestamp.after.max.ms:
    - new topic: {it: $a, configs: {message.timestamp.after.max.ms: 36000000}}
    - write: {records: [{value: x, timestamp: now+7200000}]}
    - write: {records: [{value: x, timestamp: now+72000000}]}
  compression.type:
    - new topic: {it: $a, configs: {compression.type: zstd}}
    - write: {records: [x]}
    - write: {records: {codec: gzip, records: [y]}}
    - set: {of: topic $a, it: {compression.type: uncompressed}}
    - write: {records: {codec: gzip, records: [z]}}
    - set: {of: topic $a, it: {compression.type: producer}}
    - write: {records: {codec: gzip, records: [w]}}
    - read: {}
  min.insync.replicas:
    - new topic: {it: $a, configs: {min.insync.replicas: 2}}
    - write: {records: [x]}
    - write: {records: [x], acks: 1}
    - set: {of: topic $a, it: {min.insync.replicas: 1}}
    - write: {records: [x]}
    - read: {}
  cleanup.policy:
    - new topic: $a
    - write: {records: [x]}
    - set: {of: topic $a, it: {cleanup.policy: compact}}
    - write: {records: [x]}
    - write: {records: [{key: k, value: x}]}
    - set: {of: topic $a, it: {cleanup.policy: "compact,delete"}}
    - write: {records: [x]}
  retention.ms:
    slow: true
    steps:
      - new topic: {it: $a, configs: {retention.ms: 1000}}
      - write: {records: [{value: x, timestamp: now-100000}]}
      - ListOffsets v10: {topics: {$a: {partitions: {0: -2}}}}
        until: {topics: {$a: {partitions: {0: {offset: 1}}}}}
      - write: {records: [{value: y, timestamp: now+100000}]}
      - read: {from: 1}
  retention.bytes:
    slow: true
    steps:
      - new topic: {it: $a, configs: {retention.bytes: 1500000, segment.bytes: 1048576}}
      - write: {records: ["x*1000000"]}
        without: [log_start_offset]
      - write: {records: ["x*1000000"]}
        without: [log_start_offset]
      - write: {records: ["x*1000000"]}
        without: [log_start_offset]
      - write: {records: ["x*1000000"]}
        without: [log_start_offset]
      - ListOffsets v10: {topics: {$a: {partitions: {0: -2}}}}
        until: {topics: {$a: {partitions: {0: {offset: 2}}}}}
  compaction:
    slow: true
    steps:
      - new topic: {it: $a, configs: {cleanup.policy: compact, min.cleanable.dirty.ratio: 0, segment.bytes: 1048576}}
      - write: {records: [{key: k, value: old}, {key: l, value: old}]}
      - write: {records: [{key: k, value: new}]}
      - write: {records: [{key: m, value: "x*1040000"}]}
      - write: {records: [{key: n, value: "x*1040000"}]}
      - Fetch: {max_bytes: 200, topics: {$a: {partitions: {0: 0}}}}
        until: {responses: {$a: {partitions: {0: {records: [{offset: 0, records: [{key: l, value: old}], last_offset_delta: 1}, {offset: 2, records: [{key: k, value: new}]}]}}}}}
  segment.ms:  # without a new segment the old record would stay as long as the new one
    slow: true
    steps:
      - new topic: {it: $a, configs: {segment.ms: 1000, retention.ms: 50000}}
      - write: {records: [{value: x, timestamp: now-100000}, {value: y, timestamp: now-100000}]}
        without: [log_start_offset]
      - write: {records: [z]}
        without: [log_start_offset]
      - ListOffsets v10: {topics: {$a: {partitions: {0: -2}}}}
        until: {topics: {$a: {partitions: {0: {offset: 2}}}}}
  min.compaction.lag.ms:  # the newer value of l is too young to count
    slow: true
    steps:
      - new topic: {it: $a, configs: {cleanup.policy: compact, min.cleanable.dirty.ratio: 0, segment.bytes: 1048576, min.compaction.lag.ms: 3600000}}
      - write: {records: [{key: k, value: old, timestamp: now-7200000}, {key: l, value: old, timestamp: now-7200000}]}
      - write: {records: [{key: k, value: new, timestamp: now-7200000}]}
      - write: {records: [{key: m, value: "x*1040000", timestamp: now-7200000}]}
      - write: {records: [{key: l, value: new}]}
      - write: {records: [{key: n, value: "x*1040000"}]}
      - write: {records: [{key: o, value: "x*1040000"}]}
      - Fetch: {max_bytes: 200, topics: {$a: {partitions: {0: 0}}}}
        until: {responses: {$a: {partitions: {0: {records: [{offset: 0, last_offset_delta: 1, records: [{key: l, value: old}], timestamps: [now-7200000]}, {offset: 2, records: [{key: k, value: new}], timestamps: [now-7200000]}]}}}}}
  max.compaction.lag.ms:
    slow: true
    steps:
      - new topic: {it: $a, configs: {cleanup.policy: compact, min.cleanable.dirty.ratio: 1, max.compaction.lag.ms: 1000}}
      - write: {records: [{key: k, value: old, timestamp: now-7200000}, {key: l, value: old, timestamp: now-7200000}]}
      - write: {records: [{key: k, value: new, timestamp: now-7200000}]}
      - write: {records: [{key: m, value: "x*1000"}]}
      - Fetch: {max_bytes: 200, topics: {$a: {partitions: {0: 0}}}}
        until: {responses: {$a: {partitions: {0: {records: [{offset: 0, last_offset_delta: 1, records: [{key: l, value: old}], timestamps: [now-7200000]}, {offset: 2, records: [{key: k, value: new}], timestamps: [now-7200000]}]}}}}}
  delete.retention.ms:
    slow: true
    steps:
      - new topic: {it: $a, configs: {cleanup.policy: compact, min.cleanable.dirty.ratio: 0, delete.retention.ms: 0, segment.ms: 1000}}
      - write: {records: [{key: k, value: old, timestamp: now-7200000}]}
      - write: {records: [{key: k, value: null, timestamp: now-7200000}]}
      - write: {records: [{key: l, value: new, timestamp: now-3600000}]}
      - ListOffsets v10: {topics: {$a: {partitions: {0: 0}}}}
        until: {topics: {$a: {partitions: {0: {offset: 1}}}}}
      - write: {records: [{key: m, value: new}]}
      - ListOffsets v10: {topics: {$a: {partitions: {0: 0}}}}
        until: {topics: {$a: {partitions: {0: {offset: 2}}}}}
  segment.index.bytes and index.interval.bytes:  # a full index ends a segment, and only what is closed is deleted
    slow: true
    steps:
      - new topic: {it: $a, configs: {segment.index.bytes: 24, index.interval.bytes: 0, retention.ms: -1}}
      - new topic: {it: $b, configs: {segment.index.bytes: 24, index.interval.bytes: 1000000, retention.ms: -1}}
      - old and new: $a
      - old and new: $b
      - set: {of: topic $a, it: {retention.ms: 50000}}
      - set: {of: topic $b, it: {retention.ms: 50000}}
      - ListOffsets v10: {topics: {$a: {partitions: {0: -2}}}}
        until: {topics: {$a: {partitions: {0: {offset: 6}}}}}
      - ListOffsets v10: {topics: {$b: {partitions: {0: -2}}}}
  flush.messages and flush.ms:  # when records are synced no client can see: they are written and read as ever
    - new topic: {it: $a, configs: {flush.messages: 1, flush.ms: 0}}
    - write: {records: [x, y]}
    - write: {records: [z], acks: 1}
    - read: {}
  levels of compression:  # clients see the codec alone: how small a batch gets is up to the library
    - new topic: {it: $a, configs: {compression.type: gzip, compression.gzip.level: 9}}
    - write: {records: ["x*1000"]}
    - set: {of: topic $a, it: {compression.type: lz4, compression.lz4.level: 17}}
    - write: {records: ["x*1000"]}
    - set: {of: topic $a, it: {compression.type: zstd, compression.zstd.level: 22}}
    - write: {records: ["x*1000"]}
    - read: {}
  unclean.leader.election.enable:  # nothing happens while there is a leader; replicas.yaml has one without
    - new topic: {it: $a, configs: {unclean.leader.election.enable: "true"}}
    - write: {records: [x]}
    - ElectLeaders: {election_type: 1, topic_partitions: {$a: [0]}}
    - read: {}
  # What no client can see: file.delete.delay.ms (when files of deleted segments go), preallocate (whether a new
  # one has its size from the start), segment.jitter.ms (chance), min.cleanable.dirty.ratio but for when compaction
  # begins. local.* and remote.* want a store that neither side is given.

Settings of brokers:
  message.max.bytes:
    alone: true
    steps:
      - new topic: $a
      - set: {of: "broker ", it: {message.max.bytes: 200}}
      - write: {records: ["x*300"]}
      - set: {of: "broker ", it: {message.max.bytes: {config_operation: 1, value: null}}}
      - write: {records: ["x*300"]}
  log.message.timestamp.type:
    alone: true
    steps:
      - set: {of: "broker ", it: {log.message.timestamp.type: LogAppendTime}}
      - new topic: {it: $a, configs: {retention.ms: -1}}
      - write: {records: [{value: x, timestamp: 1000}]}
      - set: {of: "broker ", it: {log.message.timestamp.type: {config_operation: 1, value: null}}}
      - read: {}
  log.cleanup.policy:
    alone: true
    steps:
      - set: {of: "broker ", it: {log.cleanup.policy: compact}}
      - new topic: $a
      - write: {records: [x]}
      - set: {of: "broker ", it: {log.cleanup.policy: {config_operation: 1, value: null}}}
      - write: {records: [x]}
  compression.type:
    alone: true
    steps:
      - new topic: $a
      - set: {of: "broker ", it: {compression.type: gzip}}
      - write: {records: [x]}
      - set: {of: "broker ", it: {compression.type: {config_operation: 1, value: null}}}
      - read: {}
  log.retention.ms:
    alone: true
    slow: true
    steps:
      - new topic: $a
      - set: {of: "broker ", it: {log.retention.ms: 1000}}
      - write: {records: [{value: x, timestamp: now-7200000}]}
        without: [log_start_offset]
      - ListOffsets v10: {topics: {$a: {partitions: {0: -2}}}}
        until: {topics: {$a: {partitions: {0: {offset: 1}}}}}
      - set: {of: "broker ", it: {log.retention.ms: {config_operation: 1, value: null}}}

The life of a topic:
  deleted and made again:
    - new topic: $a
    - write: {records: [x, y]}
    - Fetch v17: {session_epoch: 0, topics: {$a: {partitions: {0: 0}}}}
      keep: {s: session_id, old: responses.0.topic_id}
    - DeleteTopics v6: {topics: [$a]}
    - new topic: $a
    - Fetch v17: {session_id: $s, session_epoch: 1}
    - Fetch v17: {topics: [{topic_id: $old, partitions: {0: 0}}]}
    - Produce v13: {topic_data: [{topic_id: $old, partition_data: {0: {records: [x]}}}]}
    - Metadata v12: {topics: [{name: null, topic_id: $old}]}
      without: [brokers, cluster_id, controller_id]
    - read: {}
  grown while it is read:
    - new topic: $a
    - write: {records: [x]}
    - CreatePartitions v3: {topics: {$a: {count: 2, assignments: null}}}
    - write: {partition: 1, records: [y]}
    - read: {partition: 1}
