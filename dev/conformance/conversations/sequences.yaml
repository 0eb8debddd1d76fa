# What random sequences of requests have found, without what it does not need: see
# `make conformance SEQUENCES=N`, which adds to this with RECORD=1.

producers:
  a refused batch admits none to the next transaction:
    versions: [newest]
    steps:
      - new topic: {it: $a, partitions: 2}
      - begin: $t
      - Produce v12: {transactional_id: $t, topic_data: {$a: {partition_data: {0: {records: {records: [a], transactional: true, producer_id: $p, producer_epoch: 0, base_sequence: 5}}}}}}
      - ends: true
      - told: $t
      - Produce v12: {transactional_id: $t, topic_data: {$a: {partition_data: {1: {records: {records: [b], transactional: true, producer_id: $p, producer_epoch: 0, base_sequence: 0}}}}}}
      - Produce v12: {transactional_id: $t, topic_data: {$a: {partition_data: {0: {records: {records: [c], transactional: true, producer_id: $p, producer_epoch: 0, base_sequence: 0}}}}}}
      - told: $t
      - ends: true
      - told: $t
      - Fetch v12: {isolation_level: 1, topics: {$a: {partitions: {0: 0, 1: 0}}}}
  a wrong epoch takes nothing from the right one:
    versions: [newest]
    steps:
      - new topic: $a
      - begin: $t
      - Produce v12: {transactional_id: $t, topic_data: {$a: {partition_data: {0: {records: {records: [a], transactional: true, producer_id: $p, producer_epoch: 2, base_sequence: 0}}}}}}
      - Produce v12: {transactional_id: $t, topic_data: {$a: {partition_data: {0: {records: {records: [b], transactional: true, producer_id: $p, producer_epoch: 0, base_sequence: 0}}}}}}
      - ends: true
      - told: $t
      - Fetch v12: {isolation_level: 1, topics: {$a: {partitions: {0: 0}}}}
  batches after a wrong epoch:
    versions: [newest]
    steps:
      - new topic: $a
      - begin: $t
      - Produce v12: {transactional_id: $t, topic_data: {$a: {partition_data: {0: {records: {records: [a], transactional: true, producer_id: $p, producer_epoch: 0, base_sequence: 0}}}}}}
      - Produce v12: {transactional_id: $t, topic_data: {$a: {partition_data: {0: {records: {records: [b], transactional: true, producer_id: $p, producer_epoch: 1, base_sequence: 0}}}}}}
      - Produce v12: {transactional_id: $t, topic_data: {$a: {partition_data: {0: {records: {records: [c], transactional: true, producer_id: $p, producer_epoch: 0, base_sequence: 1}}}}}}
  an old instance that goes on:
    versions: [newest]
    steps:
      - new topic: $a
      - begin: $t
      - begin: $t
      - joins: {it: $a, epoch: 1}
      - InitProducerId v5: {transactional_id: $t, transaction_timeout_ms: 60000, producer_id: $p, producer_epoch: 0}
      - told: $t
  a transaction whose first record was deleted:
    versions: [newest]
    steps:
      - new topic: $a
      - begin: $t
      - Produce v12: {transactional_id: $t, topic_data: {$a: {partition_data: {0: {records: {records: [a, b], transactional: true, producer_id: $p, producer_epoch: 0, base_sequence: 0}}}}}}
      - DeleteRecords v2: {topics: {$a: {partitions: {0: 1}}}}
      - Fetch v12: {topics: {$a: {partitions: {0: 1}}}}
  aborted transactions behind an open one:
    versions: [newest]
    steps:
      - new topic: $a
      - begin: $t
      - Produce v12: {transactional_id: $t, topic_data: {$a: {partition_data: {0: {records: {records: [a], transactional: true, producer_id: $p, producer_epoch: 0, base_sequence: 0}}}}}}
      - EndTxn v5: {transactional_id: $t, producer_id: $p, producer_epoch: 0, committed: false}
      - told: $t
      - InitProducerId v5: {transactional_id: $u, transaction_timeout_ms: 60000}
        keep: {q: producer_id}
      - Produce v12: {transactional_id: $u, topic_data: {$a: {partition_data: {0: {records: {records: [b], transactional: true, producer_id: $q, producer_epoch: 0, base_sequence: 0}}}}}}
      - Produce v12: {transactional_id: $t, topic_data: {$a: {partition_data: {0: {records: {records: [c], transactional: true, producer_id: $p, producer_epoch: 1, base_sequence: 0}}}}}}
      - EndTxn v5: {transactional_id: $t, producer_id: $p, producer_epoch: 1, committed: false}
      - told: $t
      - Fetch v12: {isolation_level: 1, topics: {$a: {partitions: {0: 0}}}}
  a batch after an abort that a marker of another coordinator holds up:
    versions: [newest]
    steps:
      - new topic: $a
      - InitProducerId v5: {transactional_id: $t, transaction_timeout_ms: 600000}
        keep: {p: producer_id, e: producer_epoch}
      - WriteTxnMarkers v1: {markers: [{producer_id: $p, producer_epoch: $e, transaction_result: false, topics: {$a: [0]}, coordinator_epoch: 1}]}
      - AddPartitionsToTxn v3: {v3_and_below_transactional_id: $t, v3_and_below_producer_id: $p, v3_and_below_producer_epoch: $e, v3_and_below_topics: {$a: [0]}}
      - Produce v10: {transactional_id: $t, topic_data: {$a: {partition_data: {0: {records: {records: ['5'], producer_id: $p, producer_epoch: $e, base_sequence: 3, transactional: true}}}}}}
      - EndTxn v3: {transactional_id: $t, producer_id: $p, producer_epoch: $e, committed: false}
      - Produce v10: {transactional_id: $t, topic_data: {$a: {partition_data: {0: {records: {records: ['6', '7'], producer_id: $p, producer_epoch: $e, base_sequence: 4, transactional: true}}}}}}
  an old batch after a refused one of the next epoch:
    versions: [newest]
    steps:
      - new topic: $a
      - InitProducerId v5: {transactional_id: $t, transaction_timeout_ms: 600000}
        keep: {p: producer_id, e: producer_epoch}
      - WriteTxnMarkers v2: {markers: [{producer_id: $p, producer_epoch: $e, transaction_result: true, topics: {$a: [0]}, coordinator_epoch: 1, transaction_version: 1}]}
      - Produce v13: {transactional_id: $t, topic_data: {$a: {partition_data: {0: {records: {records: ['1'], producer_id: $p, producer_epoch: $e, base_sequence: 0, transactional: true}}}}}}
      - EndTxn v5: {transactional_id: $t, producer_id: $p, producer_epoch: $e, committed: true}
        keep: {e: producer_epoch}
      - Produce v12: {transactional_id: $t, topic_data: {$a: {partition_data: {0: {records: {records: ['2'], producer_id: $p, producer_epoch: $e, base_sequence: 0, transactional: true}}}}}}
      - Produce v12: {transactional_id: $t, topic_data: {$a: {partition_data: {0: {records: {records: ['3'], producer_id: $p, producer_epoch: $e-1, base_sequence: 1, transactional: true}}}}}}
groups:
  offsets of members that do not say what they read:
    versions: [newest]
    steps:
      - new topic: $a
      - join: {}
      - OffsetDelete: {group_id: $g, topics: {$a: {partitions: [0]}}}
  offsets that are deleted while a group rebalances:
    versions: [newest]
    steps:
      - new topic: $a
      - join: {metadata: {subscribed: [$b]}}
      - JoinGroup v9: {group_id: $g, protocols: [{name: range, metadata: {subscribed: [$a]}}]}
        as: bob
        keep: {bob: member_id}
      - JoinGroup v9: {group_id: $g, member_id: $bob, protocols: [{name: range, metadata: {subscribed: [$a]}}]}
        as: bob
        later: true
      - DescribeGroups v5: {groups: [$g]}
        until: {groups: {$g: {group_state: PreparingRebalance}}}
      - OffsetDelete: {group_id: $g, topics: {$a: {partitions: [0]}}}
  a group that has lost its only offset:
    versions: [newest]
    steps:
      - new topic: $a
      - OffsetCommit v9: {group_id: $g, topics: {$a: {partitions: {0: 3}}}}
      - OffsetDelete: {group_id: $g, topics: {$a: {partitions: [0]}}}
      - DescribeGroups v5: {groups: [$g]}
      - OffsetCommit v9: {group_id: $g, topics: {$a: {partitions: {0: 4}}}, member_id: bob, generation_id_or_member_epoch: 1}
