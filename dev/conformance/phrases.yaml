# Steps that many conversations share. `<it>` is what stands behind the phrase, or its key `it`.

new topic:
  unless said: {partitions: 1, configs: {}}
  steps:
    - CreateTopics v7: {topics: {<it>: {num_partitions: <partitions>, configs: <configs>}}}
      given: true

new topic by hand:  # with its replicas by partition
  steps:
    - CreateTopics v7: {topics: {<it>: {num_partitions: -1, replication_factor: -1, assignments: <of>}}}
      given: true

topic:
  steps:
    - Metadata v12: {topics: [{name: <it>}], allow_auto_topic_creation: false}
      without: [brokers, cluster_id, controller_id]

write:
  unless said: {it: $a, partition: 0, acks: -1}
  steps:
    - Produce: {acks: <acks>, topic_data: {<it>: {partition_data: {<partition>: {records: <records>}}}}}

ten good batches:  # of records that differ in length
  steps:
    - write: &good {records: {records: [], varied: 20, codec: <it>}}
    - write: *good
    - write: *good
    - write: *good
    - write: *good
    - write: *good
    - write: *good
    - write: *good
    - write: *good
    - write: *good

invalid batches after many good ones:  # in a first record "x", byte 5 is the value's length and byte 7 counts the headers
  steps:
    - new topic: {it: $a, configs: {message.timestamp.before.max.ms: 600000}}
    - ten good batches: <it>
      given: true
    - ten good batches: <it>
      given: true
    - write: {records: {records: [x], varied: 19, codec: <it>, lacking: 12}}
    - write: {records: {records: [x], varied: 19, codec: <it>, changed: {5: 126}}}
    - write: {records: {records: [x], varied: 19, codec: <it>, changed: {7: 1}}}
    - write: {records: {records: [x], varied: 19, codec: <it>, header: {record_count: 21, last_offset_delta: 20}}}
    - write: {records: {records: [x], varied: 19, codec: <it>, header: {record_count: 19, last_offset_delta: 18}}}
    - write: {records: {records: [x], varied: 19, codec: <it>, header: {crc: 1}}}
    - write: {records: {records: [x, {value: y, timestamp: now+7200000}], varied: 18, codec: <it>, header: {max_timestamp: now}}}
    - write: {records: {records: [x, {value: y, timestamp: now-7200000}], varied: 18, codec: <it>}}
    - ListOffsets: {topics: {$a: {partitions: {0: -1}}}}

read:
  unless said: {it: $a, partition: 0, from: 0}
  steps:
    - Fetch: {topics: {<it>: {partitions: {<partition>: {fetch_offset: <from>}}}}}

large:  # a batch of a million bytes
  steps:
    - Produce v12: {topic_data: {<it>: {partition_data: {0: {records: ["x*1000000"]}}}}}
      given: true

old and new:  # six old batches and one of today
  steps:
    - Produce v12: {topic_data: {<it>: {partition_data: {0: {records: [{value: a, timestamp: now-100006}]}}}}}
      given: true
    - Produce v12: {topic_data: {<it>: {partition_data: {0: {records: [{value: b, timestamp: now-100005}]}}}}}
      given: true
    - Produce v12: {topic_data: {<it>: {partition_data: {0: {records: [{value: c, timestamp: now-100004}]}}}}}
      given: true
    - Produce v12: {topic_data: {<it>: {partition_data: {0: {records: [{value: d, timestamp: now-100003}]}}}}}
      given: true
    - Produce v12: {topic_data: {<it>: {partition_data: {0: {records: [{value: e, timestamp: now-100002}]}}}}}
      given: true
    - Produce v12: {topic_data: {<it>: {partition_data: {0: {records: [{value: f, timestamp: now-100001}]}}}}}
      given: true
    - Produce v12: {topic_data: {<it>: {partition_data: {0: {records: [{value: g, timestamp: now}]}}}}}
      given: true

settings:  # some settings of a resource
  steps:
    - DescribeConfigs: {include_synonyms: true, resources: {<of>: {configuration_keys: <it>}}}

set:
  steps:
    - IncrementalAlterConfigs: {resources: {<of>: {configs: <it>}}}

join:  # the one member of a group $g; from v4 on it is given its id first
  unless said: {metadata: "", it: $g}
  steps:
    - JoinGroup v9: {group_id: <it>, protocols: [{name: range, metadata: <metadata>}]}
      keep: {m: member_id}
    - JoinGroup v9: {group_id: <it>, member_id: $m, protocols: [{name: range, metadata: <metadata>}]}
      given: true
    - SyncGroup v5: {group_id: <it>, member_id: $m, generation_id: 1, assignments: {$m: mine}}
      given: true

commit:  # offsets of nobody's
  unless said: {it: $g, of: $a}
  steps:
    - OffsetCommit v9: {group_id: <it>, topics: {<of>: {partitions: {0: 5}}}}
      given: true

topic setting:  # set, told and taken back
  steps:
    - new topic: $a
    - IncrementalAlterConfigs: {resources: {topic $a: {configs: {<it>: <to>}}}}
    - settings: {of: topic $a, it: [<it>]}
    - IncrementalAlterConfigs: {resources: {topic $a: {configs: {<it>: {config_operation: 1, value: null}}}}}
    - settings: {of: topic $a, it: [<it>]}

broker setting:  # for all brokers and for one, told and taken back
  steps:
    - IncrementalAlterConfigs: {resources: {"broker ": {configs: {<it>: <to>}}}}
    - IncrementalAlterConfigs: {resources: {broker $broker1: {configs: {<it>: <to>}}}}
    - settings: {of: "broker ", it: [<it>]}
    - settings: {of: broker $broker1, it: [<it>]}
    - IncrementalAlterConfigs: {resources: {"broker ": {configs: {<it>: {config_operation: 1, value: null}}}}}
    - IncrementalAlterConfigs: {resources: {broker $broker1: {configs: {<it>: {config_operation: 1, value: null}}}}}
    - settings: {of: broker $broker1, it: [<it>]}

share group:  # $g, whose member m may work on five records of $a
  unless said: {it: $g, configs: {share.auto.offset.reset: earliest}}
  steps:
    - new topic: $a
    - IncrementalAlterConfigs v1: {resources: {group $g: {configs: <configs>}}}
      given: true
    - Produce v12: {topic_data: {$a: {partition_data: {0: {records: [v, w, x, y, z]}}}}}
      given: true
    - ShareGroupHeartbeat: {group_id: <it>, member_id: m, subscribed_topic_names: [$a]}
      until: {assignment: {topic_partitions: {$a: {partitions: [0]}}}}
      keep: {e: member_epoch}
      given: true

24 more:  # records in one batch
  steps:
    - Produce v12: {topic_data: {<it>: {partition_data: {0: {records: [a, b, c, d, e, f, g, h, i, j, k, l, m, n, o, p, q, r, s, t, u, v, w, x]}}}}}
      given: true

takes:  # the first records, in a new share session
  unless said: {it: m, most: 10}
  steps:
    - ShareFetch: {group_id: $g, member_id: <it>, max_records: <most>, share_acquire_mode: 1, topics: [{topic_id: $a.id, partitions: [{}]}]}
      until: {responses: {$a: {partitions: {0: {}}}}}

settles:  # one or more records, as the member m in the session's next request
  unless said: {it: 1, by: m, epoch: 1, first: 0, last: 0}
  steps:
    - ShareAcknowledge: {group_id: $g, member_id: <by>, share_session_epoch: <epoch>, topics: [{topic_id: $a.id, partitions: {0: {acknowledgement_batches: [{first_offset: <first>, last_offset: <last>, acknowledge_types: [<it>]}]}}}]}

# -- transactions: of a producer with id $t, whose producer id is $p

begin:  # of the producer with this transactional id
  unless said: {it: $t, timeout: 60000}
  steps:
    - FindCoordinator v5: {key_type: 1, coordinator_keys: [<it>]}
      given: true
    - InitProducerId v5: {transactional_id: <it>, transaction_timeout_ms: <timeout>}
      keep: {p: producer_id}

joins:  # partition 0 of the topic, as an older client says it
  unless said: {it: $a, epoch: 0, id: $p}
  steps:
    - AddPartitionsToTxn v3: {v3_and_below_transactional_id: $t, v3_and_below_producer_id: <id>, v3_and_below_producer_epoch: <epoch>, v3_and_below_topics: {<it>: [0]}}

writes:  # one record in the transaction
  unless said: {it: x, to: $a, epoch: 0, sequence: 0, id: $p}
  steps:
    - Produce v11: {transactional_id: $t, topic_data: {<to>: {partition_data: {0: {records: {records: [<it>], transactional: true, producer_id: <id>, producer_epoch: <epoch>, base_sequence: <sequence>}}}}}}

ends:  # as an older client says it
  unless said: {epoch: 0, id: $p}
  steps:
    - EndTxn v4: {transactional_id: $t, producer_id: <id>, producer_epoch: <epoch>, committed: <it>}

mark:  # end the transaction in partition 0 as its coordinator does
  unless said: {to: $a, epoch: 0, id: $p, coordinator: 0, version: 0, commit: false}
  steps:
    - WriteTxnMarkers v2: {markers: [{producer_id: <id>, producer_epoch: <epoch>, transaction_result: <commit>, coordinator_epoch: <coordinator>, transaction_version: <version>, topics: {<to>: [0]}}]}
told:  # what the coordinator knows of a transactional id, once all markers are written
  steps:
    - DescribeTransactions v0: {transactional_ids: [<it>]}
      without: [transaction_start_time_ms]
