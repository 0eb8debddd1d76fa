# Records: written, read, looked for by time and by epoch; producers that know what they wrote.

Produce:
  nothing in it:
    - Produce: nothing
  some records:
    - new topic: $a
    - write: {records: [x, y]}
    - write: {records: [z]}
    - read: {}
  a record with all it can have:
    - new topic: $a
    - write: {records: [{key: k, value: v, timestamp: now-5000, headers: {h: "1", i: null}}, {key: "", value: ""}, {key: k, value: null}]}
    - read: {}
  acknowledged by the leader alone:
    - new topic: $a
    - write: {records: [x], acks: 1}
    - read: {}
  acknowledged by nobody:
    - new topic: $a
    - write: {records: [x], acks: 0}
    - read: {}
      until: {responses: {$a.id: {partitions: {0: {high_watermark: 1}}}}}
  acknowledged by nobody and refused:
    - write: {records: [x], acks: 0}
  acknowledged in a way that is none:
    - new topic: $a
    - write: {records: [x], acks: 2}
    - write: {records: [x], acks: -2}
    - read: {}
  to what is not there:
    - new topic: $a
    - write: {it: $b, records: [x]}
    - write: {partition: 7, records: [x]}
    - write: {partition: -1, records: [x]}
  to a topic by an id that nobody has:
    versions: [13]
    steps:
      - Produce: {topic_data: [{topic_id: $b.id, partition_data: {0: {records: [x]}}}]}
      - Produce: {topic_data: [{partition_data: {0: {records: [x]}}}]}
  to several partitions:
    - new topic: {it: $a, partitions: 3}
    - Produce: {topic_data: {$a: {partition_data: {2: {records: [x]}, 0: {records: [y]}, 7: {records: [z]}}}}}
  to one partition twice:
    - new topic: $a
    - Produce: {topic_data: {$a: {partition_data: [{index: 0, records: [x]}, {index: 0, records: [y]}]}}}
    - read: {}
  to one topic twice:
    - new topic: {it: $a, partitions: 2}
    - Produce: {topic_data: [{name: $a, partition_data: {0: {records: [x]}}}, {name: $a, partition_data: {1: {records: [y]}}}]}
    - read: {}
    - read: {partition: 1}
  no records:
    - new topic: $a
    - write: {records: ""}
  two batches:
    - new topic: $a
    - write: {records: {batches: [[x], [y]]}}
    - read: {}
  a batch that is cut off:
    - new topic: $a
    - write: {records: {records: [x], cut: 1}}
    - write: {records: {records: [x], cut: 60}}
    - read: {}
  a batch that was damaged:
    - new topic: $a
    - write: {records: {records: [x], header: {crc: 1}}}
    - read: {}
  a batch that contradicts itself:
    - new topic: $a
    - write: {records: {records: [x], header: {record_count: 2}}}
    - write: {records: {records: [x], header: {last_offset_delta: 1}}}
    - write: {records: {records: [x], header: {record_count: 0}}}
    - write: {records: {records: [x], header: {record_count: -1}}}
    - write: {records: {records: [x, y], header: {record_count: 1, last_offset_delta: 0}}}
    - read: {}
  an offset of its own:
    - new topic: $a
    - write: {records: {records: [x], header: {base_offset: 5}}}
    - read: {}
  old formats:
    - new topic: $a
    - write: {records: {records: [x], header: {magic: 1}}}
    - write: {records: {records: [x], header: {magic: 0}}}
    - write: {records: {records: [x], header: {magic: 3}}}
  what only brokers write:
    - new topic: $a
    - write: {records: {records: [{key: k, value: v}], header: {attributes: 32}}}
    - write: {records: {records: [{key: k, value: v}], header: {attributes: 48}}}
    - write: {records: {records: [x], header: {attributes: 64}}}
    - write: {records: {records: [x], header: {attributes: 8}}}
    - read: {}
  records that are too large once they are decompressed:
    - new topic: {it: $a, configs: {max.decompressed.message.bytes: 1000}}
    - write: {records: {records: ["x*993", "y*993"], codec: gzip}}
    - write: {records: {records: [x, "y*994"], codec: gzip}}
    - write: {records: ["z*2000"]}
    - ListOffsets: {topics: {$a: {partitions: {0: -1}}}}
  a codec that is none:
    - new topic: $a
    - write: {records: {records: [x], header: {attributes: 5}}}
    - write: {records: {records: [x], header: {attributes: 7}}}
  compressed:
    - new topic: $a
    - write: {records: {records: [x, y], codec: gzip}}
    - write: {records: {records: [x, y], codec: snappy}}
    - write: {records: {records: [x, y], codec: lz4}}
    - write: {records: {records: [x, y], codec: zstd}}
    - read: {}
  compressed and not so:
    - new topic: $a
    - write: {records: {records: [x, y], header: {attributes: 1}}}
    - write: {records: {records: [x, y], header: {attributes: 2}}}
    - write: {records: {records: [x, y], header: {attributes: 3}}}
    - write: {records: {records: [x, y], header: {attributes: 4}}}
    - read: {}
  invalid batches after many good ones, not compressed:
    versions: [13]
    steps:
      - invalid batches after many good ones: none
  invalid batches after many good ones, with gzip:
    versions: [13]
    steps:
      - invalid batches after many good ones: gzip
  invalid batches after many good ones, with snappy:
    versions: [13]
    steps:
      - invalid batches after many good ones: snappy
  invalid batches after many good ones, with lz4:
    versions: [13]
    steps:
      - invalid batches after many good ones: lz4
  invalid batches after many good ones, with zstd:
    versions: [13]
    steps:
      - invalid batches after many good ones: zstd
  after many good ones, records that consumers cannot read:
    versions: [13]
    steps:
      - new topic: $a
      - ten good batches: gzip
        given: true
      - write: {records: {records: [x], changed: {0: 16}}}  # a wrong length
      - write: {records: {records: [x], changed: {0: 16}, codec: gzip}}
      - write: {records: {records: [x], changed: {4: 3}}}  # a key of length -2
      - write: {records: {records: [x], changed: {3: 2}}}  # an offset outside the batch
      - write: {records: {records: [x], codec: lz4, lacking: 4}}  # no end mark
  far too large:
    - new topic: $a
    - write: {records: ["x*1048600"]}
    - read: {}
  without a key to a compacted topic:
    - new topic: {it: $a, configs: {cleanup.policy: compact}}
    - write: {records: [x]}
    - write: {records: [{key: k, value: x}, y, {key: l, value: z}, w]}
    - write: {records: {records: [x], codec: gzip}}
    - read: {}
  time stamps far off:
    - new topic: {it: $a, configs: {retention.ms: -1}}
    - write: {records: [{value: x, timestamp: now+7200000}]}
    - write: {records: [x, {value: y, timestamp: now+7200000}]}
    - write: {records: [{value: x, timestamp: 1000}]}
    - write: {records: [{value: x, timestamp: 0}]}
    - write: {records: [{value: x, timestamp: -1}]}
    - write: {records: [{value: x, timestamp: -2}]}
    - read: {}
  a largest time stamp that is another:
    - new topic: $a
    - write: {records: {records: [{value: x, timestamp: now-1000}], header: {max_timestamp: now}}}
    - write: {records: {records: [{value: x, timestamp: now-1000}], header: {max_timestamp: -1}}}
    - read: {}
    - ListOffsets: {topics: {$a: {partitions: {0: -3}}}}
  in a transaction that is none:
    - new topic: $a
    - write: {records: {records: [x], transactional: true, producer_id: 5000000, producer_epoch: 0, base_sequence: 0}}
    - write: {records: {records: [x], transactional: true}}
    - Produce: {transactional_id: $t, topic_data: {$a: {partition_data: {0: {records: [x]}}}}}
  to groups' own topic:
    - Produce: {topic_data: {__consumer_offsets: {partition_data: {0: {records: [{key: k, value: x}]}}}}}
  into a full segment:
    - new topic: {it: $a, configs: {segment.bytes: 1048576}}
    - write: {records: ["x*1040000"]}
    - write: {records: ["x*1040000"]}
    - write: {records: ["x*1048100"]}
    - ListOffsets: {topics: {$a: {partitions: {0: -1}}}}

InitProducerId:
  nothing in it:
    - InitProducerId: nothing
  one and another:
    - InitProducerId: {}
    - InitProducerId: {}
  time-outs that are none:
    - InitProducerId: {transaction_timeout_ms: 0}
    - InitProducerId: {transaction_timeout_ms: -1}
  with an id of its own:
    versions: [3, 5]
    steps:
      - InitProducerId: {}
        keep: {p: producer_id}
      - InitProducerId: {producer_id: $p, producer_epoch: 0}
      - InitProducerId: {producer_id: $p, producer_epoch: -1}
      - InitProducerId: {producer_id: -1, producer_epoch: 3}
  an empty transactional id:
    - InitProducerId: {transactional_id: ""}

Idempotent producers:
  in order:
    - new topic: $a
    - InitProducerId: {}
      keep: {p: producer_id}
    - write: {records: {records: [x, y], producer_id: $p, producer_epoch: 0, base_sequence: 0}}
    - write: {records: {records: [z], producer_id: $p, producer_epoch: 0, base_sequence: 2}}
    - read: {}
  the same again:
    - new topic: $a
    - InitProducerId: {}
      keep: {p: producer_id}
    - write: {records: {records: [x, y], producer_id: $p, producer_epoch: 0, base_sequence: 0}}
    - write: {records: {records: [z], producer_id: $p, producer_epoch: 0, base_sequence: 2}}
    - write: {records: {records: [x, y], producer_id: $p, producer_epoch: 0, base_sequence: 0}}
    - read: {}
  part of the same again:
    - new topic: $a
    - InitProducerId: {}
      keep: {p: producer_id}
    - write: {records: {records: [x, y], producer_id: $p, producer_epoch: 0, base_sequence: 0}}
    - write: {records: {records: [x], producer_id: $p, producer_epoch: 0, base_sequence: 0}}
    - write: {records: {records: [y], producer_id: $p, producer_epoch: 0, base_sequence: 1}}
  the same again after many others:
    - new topic: $a
    - InitProducerId: {}
      keep: {p: producer_id}
    - write: {records: {records: [x], producer_id: $p, producer_epoch: 0, base_sequence: 0}}
    - write: {records: {records: [x], producer_id: $p, producer_epoch: 0, base_sequence: 1}}
    - write: {records: {records: [x], producer_id: $p, producer_epoch: 0, base_sequence: 2}}
    - write: {records: {records: [x], producer_id: $p, producer_epoch: 0, base_sequence: 3}}
    - write: {records: {records: [x], producer_id: $p, producer_epoch: 0, base_sequence: 4}}
    - write: {records: {records: [x], producer_id: $p, producer_epoch: 0, base_sequence: 5}}
    - write: {records: {records: [x], producer_id: $p, producer_epoch: 0, base_sequence: 0}}
    - write: {records: {records: [x], producer_id: $p, producer_epoch: 0, base_sequence: 1}}
  a gap:
    - new topic: $a
    - InitProducerId: {}
      keep: {p: producer_id}
    - write: {records: {records: [x], producer_id: $p, producer_epoch: 0, base_sequence: 0}}
    - write: {records: {records: [y], producer_id: $p, producer_epoch: 0, base_sequence: 5}}
    - read: {}
  not from the start:
    - new topic: $a
    - InitProducerId: {}
      keep: {p: producer_id}
    - write: {records: {records: [x], producer_id: $p, producer_epoch: 0, base_sequence: 7}}
    - write: {records: {records: [y], producer_id: $p, producer_epoch: 0, base_sequence: 8}}
  newer and older epochs:
    - new topic: $a
    - InitProducerId: {}
      keep: {p: producer_id}
    - write: {records: {records: [x], producer_id: $p, producer_epoch: 1, base_sequence: 0}}
    - write: {records: {records: [y], producer_id: $p, producer_epoch: 0, base_sequence: 1}}
    - write: {records: {records: [z], producer_id: $p, producer_epoch: 2, base_sequence: 1}}
    - write: {records: {records: [z], producer_id: $p, producer_epoch: 2, base_sequence: 0}}
  the last sequence of all:
    - new topic: $a
    - InitProducerId: {}
      keep: {p: producer_id}
    - write: {records: {records: [x], producer_id: $p, producer_epoch: 0, base_sequence: 2147483647}}
    - write: {records: {records: [y], producer_id: $p, producer_epoch: 0, base_sequence: 0}}
  without a sequence:
    - new topic: $a
    - write: {records: {records: [x], producer_id: 5000000, producer_epoch: 0, base_sequence: -1}}
    - write: {records: {records: [x], producer_id: 5000000, producer_epoch: -1, base_sequence: 0}}
    - write: {records: {records: [x], producer_id: 5000000, producer_epoch: 0, base_sequence: -5}}
  after its records were deleted:
    - new topic: $a
    - InitProducerId: {}
      keep: {p: producer_id}
    - write: {records: {records: [x, y], producer_id: $p, producer_epoch: 0, base_sequence: 0}}
    - DeleteRecords: {topics: {$a: {partitions: {0: -1}}}}
    - write: {records: {records: [z], producer_id: $p, producer_epoch: 0, base_sequence: 2}}
    - write: {records: {records: [w], producer_id: $p, producer_epoch: 0, base_sequence: 9}}
  two batches in one request:
    - new topic: $a
    - InitProducerId: {}
      keep: {p: producer_id}
    - write: {records: {batches: [{records: [x], producer_id: $p, producer_epoch: 0, base_sequence: 0}, {records: [y], producer_id: $p, producer_epoch: 0, base_sequence: 1}]}}
  that begin anew:
    versions: [newest]
    steps:
      - new topic: $a
      - InitProducerId: {}
        keep: {p: producer_id}
      - write: {records: {records: [x], producer_id: $p, producer_epoch: 0, base_sequence: 0}}
      - InitProducerId: {producer_id: $p, producer_epoch: 0}
      - write: {records: {records: [y], producer_id: $p, producer_epoch: 1, base_sequence: 0}}
      - write: {records: {records: [z], producer_id: $p, producer_epoch: 0, base_sequence: 1}}
      - DescribeProducers: {topics: [{name: $a, partition_indexes: [0]}]}
      - write: {records: {records: [z], producer_id: $p, producer_epoch: 32767, base_sequence: 0}}

Fetch:
  nothing in it:
    - Fetch: nothing
  from the start, the middle and the end:
    - new topic: $a
    - write: {records: [x, y, z]}
    - write: {records: [w]}
    - read: {from: 0}
    - read: {from: 1}
    - read: {from: 3}
    - read: {from: 4}
  beyond the end:
    - new topic: $a
    - write: {records: [x]}
    - read: {from: 2}
    - read: {from: -1}
  what is not there:
    - new topic: $a
    - Fetch: {topics: {$a: {partitions: {7: 0, 0: 0}}, $b: {partitions: {0: 0}}}}
  a topic without a name:
    - Fetch: {topics: [{partitions: {0: 0}}]}
  the same partition twice:
    - new topic: $a
    - write: {records: [x, y]}
    - Fetch: {topics: {$a: {partitions: [{partition: 0, fetch_offset: 0}, {partition: 0, fetch_offset: 1}]}}}
  a few bytes only:
    - new topic: {it: $a, partitions: 2}
    - write: {records: [x]}
    - write: {records: [y]}
    - write: {partition: 1, records: [z]}
    - Fetch: {max_bytes: 1, topics: {$a: {partitions: {0: 0, 1: 0}}}}
    - Fetch: {topics: {$a: {partitions: {0: {fetch_offset: 0, partition_max_bytes: 1}, 1: {fetch_offset: 0, partition_max_bytes: 1}}}}}
    - Fetch: {max_bytes: 0, topics: {$a: {partitions: {0: 0}}}}
    - Fetch: {max_bytes: -1, topics: {$a: {partitions: {0: 0}}}}
    - Fetch: {topics: {$a: {partitions: {0: {fetch_offset: 0, partition_max_bytes: 0}}}}}
    - Fetch: {topics: {$a: {partitions: {0: {fetch_offset: 0, partition_max_bytes: -1}}}}}
  more than there is:
    - new topic: $a
    - write: {records: [x]}
    - Fetch: {min_bytes: 1000000, max_wait_ms: 50, topics: {$a: {partitions: {0: 0}}}}
    - Fetch: {min_bytes: 1, max_wait_ms: 50, topics: {$a: {partitions: {0: 1}}}}
  what comes while it waits:
    - new topic: $a
    - Fetch: {min_bytes: 1, max_wait_ms: 10000, topics: {$a: {partitions: {0: 0}}}}
      as: reader
      later: true
    - write: {records: [x]}
    - answer:
      as: reader
  only what is committed:
    - new topic: $a
    - write: {records: [x]}
    - Fetch: {isolation_level: 1, topics: {$a: {partitions: {0: 0}}}}
    - Fetch: {isolation_level: 1, topics: {$a: {partitions: {0: 1}}}}
    - Fetch: {isolation_level: 1, topics: {$a: {partitions: {0: 2}}}}
    - Fetch: {isolation_level: 9, topics: {$a: {partitions: {0: 0}}}}
  epochs of the leader:
    versions: [9, 11, 12, 17]
    steps:
      - new topic: $a
      - write: {records: [x]}
      - Fetch: {topics: {$a: {partitions: {0: {fetch_offset: 0, current_leader_epoch: 0}}}}}
      - Fetch: {topics: {$a: {partitions: {0: {fetch_offset: 0, current_leader_epoch: 5}}}}}
      - Fetch: {topics: {$a: {partitions: {0: {fetch_offset: 0, current_leader_epoch: -2}}}}}
  logs that diverge:
    versions: [12, 17]
    steps:
      - new topic: $a
      - write: {records: [x]}
      - Fetch: {topics: {$a: {partitions: {0: {fetch_offset: 1, last_fetched_epoch: 0}}}}}
      - Fetch: {topics: {$a: {partitions: {0: {fetch_offset: 1, last_fetched_epoch: 5}}}}}
      - Fetch: {topics: {$a: {partitions: {0: {fetch_offset: 2, last_fetched_epoch: 0}}}}}
  a session:
    versions: [7, 11, 12, 13, 17]
    steps:
      - new topic: {it: $a, partitions: 2}
      - write: {records: [x]}
      - Fetch: {session_epoch: 0, topics: {$a: {partitions: {0: 0, 1: 0}}}}
        keep: {s: session_id}
      - Fetch: {session_id: $s, session_epoch: 1}
      - Fetch: {session_id: $s, session_epoch: 2, topics: {$a: {partitions: {0: 1}}}}
      - Fetch: {session_id: $s, session_epoch: 3}
      - write: {partition: 1, records: [y]}
      - Fetch: {session_id: $s, session_epoch: 4}
      - Fetch: {session_id: $s, session_epoch: 5, forgotten_topics_data: {$a: {partitions: [1]}}}
      - Fetch: {session_id: $s, session_epoch: 6}
      - Fetch: {session_id: $s, session_epoch: -1}
      - Fetch: {session_id: $s, session_epoch: 7}
  a session out of step:
    versions: [7, 12, 17]
    steps:
      - new topic: $a
      - Fetch: {session_epoch: 0, topics: {$a: {partitions: {0: 0}}}}
        keep: {s: session_id}
      - Fetch: {session_id: $s, session_epoch: 5}
      - Fetch: {session_id: $s, session_epoch: 1}
      - Fetch: {session_id: 77, session_epoch: 1}
  as a follower that is none:
    - new topic: $a
    - write: {records: [x]}
    - Fetch: {replica_id: 77, replica_state: {replica_id: 77}, topics: {$a: {partitions: {0: 0}}}}
    - Fetch: {replica_id: $broker1, replica_state: {replica_id: $broker1}, topics: {$a: {partitions: {0: 0}}}}
    - Fetch: {replica_id: -2, replica_state: {replica_id: -2}, topics: {$a: {partitions: {0: 0}}}}
  after the topic was deleted:
    - new topic: $a
    - write: {records: [x]}
    - DeleteTopics v6: {topics: [$a]}
    - read: {}
  in another cluster:
    versions: [12, 17]
    steps:
      - new topic: $a
      - Fetch: {cluster_id: elsewhere, topics: {$a: {partitions: {0: 0}}}}
  beyond all offsets:
    - new topic: $a
    - write: {records: [x]}
    - read: {from: 9223372036854775807}

ListOffsets:
  nothing in it:
    - ListOffsets: nothing
  both ends:
    - new topic: $a
    - write: {records: [x, y, z]}
    - ListOffsets: {topics: {$a: {partitions: {0: -2}}}}
    - ListOffsets: {topics: {$a: {partitions: {0: -1}}}}
  of an empty partition:
    - new topic: $a
    - ListOffsets: {topics: {$a: {partitions: {0: -2}}}}
    - ListOffsets: {topics: {$a: {partitions: {0: -1}}}}
    - ListOffsets: {topics: {$a: {partitions: {0: 0}}}}
    - ListOffsets: {topics: {$a: {partitions: {0: -3}}}}
    - ListOffsets: {topics: {$a: {partitions: {0: -4}}}}
    - ListOffsets: {topics: {$a: {partitions: {0: -5}}}}
  by time:
    - new topic: $a
    - write: {records: [{value: x, timestamp: now-3000}, {value: y, timestamp: now-1000}, {value: z, timestamp: now-2000}]}
    - write: {records: [{value: w, timestamp: now-500}]}
    - ListOffsets: {topics: {$a: {partitions: {0: now-9000}}}}
    - ListOffsets: {topics: {$a: {partitions: {0: now-3000}}}}
    - ListOffsets: {topics: {$a: {partitions: {0: now-2500}}}}
    - ListOffsets: {topics: {$a: {partitions: {0: now-1000}}}}
    - ListOffsets: {topics: {$a: {partitions: {0: now-700}}}}
    - ListOffsets: {topics: {$a: {partitions: {0: now}}}}
  the largest time stamp:
    - new topic: $a
    - write: {records: [{value: x, timestamp: now-3000}, {value: y, timestamp: now-1000}, {value: z, timestamp: now-2000}]}
    - write: {records: [{value: w, timestamp: now-1000}]}
    - ListOffsets: {topics: {$a: {partitions: {0: -3}}}}
  the largest time stamp of a compressed batch:
    - new topic: $a
    - write: {records: {codec: gzip, records: [{value: x, timestamp: now-3000}, {value: y, timestamp: now-1000}, {value: z, timestamp: now-2000}]}}
    - ListOffsets: {topics: {$a: {partitions: {0: -3}}}}
    - ListOffsets: {topics: {$a: {partitions: {0: now-2500}}}}
  of the log on this broker:
    - new topic: $a
    - write: {records: [x]}
    - ListOffsets: {topics: {$a: {partitions: {0: -4}}}}
    - ListOffsets: {topics: {$a: {partitions: {0: -5}}}}
    - ListOffsets: {topics: {$a: {partitions: {0: -6}}}}
    - ListOffsets: {topics: {$a: {partitions: {0: -7}}}}
  what is not there:
    - new topic: $a
    - ListOffsets: {topics: {$a: {partitions: {7: -1, 0: -1}}, $b: {partitions: {0: -1}}}}
  the same partition twice:
    - new topic: $a
    - write: {records: [x]}
    - ListOffsets: {topics: {$a: {partitions: [{partition_index: 0, timestamp: -1}, {partition_index: 0, timestamp: -2}]}}}
  only what is committed:
    - new topic: $a
    - write: {records: [x]}
    - ListOffsets: {isolation_level: 1, topics: {$a: {partitions: {0: -1}}}}
    - ListOffsets: {isolation_level: 1, topics: {$a: {partitions: {0: now}}}}
  epochs of the leader:
    versions: [4, 10]
    steps:
      - new topic: $a
      - ListOffsets: {topics: {$a: {partitions: {0: {timestamp: -1, current_leader_epoch: 0}}}}}
      - ListOffsets: {topics: {$a: {partitions: {0: {timestamp: -1, current_leader_epoch: 5}}}}}
      - ListOffsets: {topics: {$a: {partitions: {0: {timestamp: -1, current_leader_epoch: -2}}}}}
  as a debugger and as a follower:
    - new topic: $a
    - ListOffsets: {replica_id: -2, topics: {$a: {partitions: {0: -1}}}}
    - ListOffsets: {replica_id: 77, topics: {$a: {partitions: {0: -1}}}}
  times that are none:
    - new topic: $a
    - write: {records: [x]}
    - ListOffsets: {topics: {$a: {partitions: {0: 9223372036854775807}}}}
    - ListOffsets: {topics: {$a: {partitions: {0: -100}}}}

OffsetForLeaderEpoch:
  nothing in it:
    - OffsetForLeaderEpoch: nothing
  the first, one to come and none:
    - new topic: $a
    - write: {records: [x, y]}
    - OffsetForLeaderEpoch: {topics: {$a: {partitions: {0: 0}}}}
    - OffsetForLeaderEpoch: {topics: {$a: {partitions: {0: 5}}}}
    - OffsetForLeaderEpoch: {topics: {$a: {partitions: {0: -1}}}}
  of an empty partition:
    - new topic: $a
    - OffsetForLeaderEpoch: {topics: {$a: {partitions: {0: 0}}}}
  what is not there:
    - new topic: $a
    - OffsetForLeaderEpoch: {topics: {$a: {partitions: {7: 0}}, $b: {partitions: {0: 0}}}}
  epochs of the leader:
    - new topic: $a
    - write: {records: [x]}
    - OffsetForLeaderEpoch: {topics: {$a: {partitions: {0: {leader_epoch: 0, current_leader_epoch: 0}}}}}
    - OffsetForLeaderEpoch: {topics: {$a: {partitions: {0: {leader_epoch: 0, current_leader_epoch: 5}}}}}
  the same partition twice:
    - new topic: $a
    - OffsetForLeaderEpoch: {topics: {$a: {partitions: [{partition: 0, leader_epoch: 0}, {partition: 0, leader_epoch: 0}]}}}
  the largest of all:
    - new topic: $a
    - write: {records: [x]}
    - OffsetForLeaderEpoch: {topics: {$a: {partitions: {0: 2147483647}}}}
