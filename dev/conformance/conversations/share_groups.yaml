# Share groups (KIP-932): members, the records that they get and what they say of them, offsets.

ShareGroupHeartbeat:
  a member joins, stays and leaves:
    - share group: $g
    - ShareGroupHeartbeat: {group_id: $g, member_id: m, member_epoch: $e}
      without: [member_epoch]
    - ShareGroupDescribe: {group_ids: [$g]}
      without: [group_epoch, assignment_epoch, member_epoch]
    - ShareGroupHeartbeat: {group_id: $g, member_id: m, member_epoch: -1}
    - ShareGroupDescribe: {group_ids: [$g]}
      without: [group_epoch, assignment_epoch]
  epochs from the past and the future:
    - share group: $g
    - ShareGroupHeartbeat: {group_id: $g, member_id: m, member_epoch: $e+7}
    - ShareGroupHeartbeat: {group_id: $g, member_id: m, member_epoch: 1}
    - ShareGroupHeartbeat: {group_id: $g, member_id: stranger, member_epoch: 2}
    - ShareGroupHeartbeat: {group_id: $g, member_id: stranger, member_epoch: -1}
    - ShareGroupHeartbeat: {group_id: $h, member_id: m, member_epoch: 2}
    - ShareGroupHeartbeat: {group_id: $h, member_id: m, member_epoch: -1}
  what cannot be:
    - new topic: $a
    - ShareGroupHeartbeat: {group_id: $g, subscribed_topic_names: [$a]}
    - ShareGroupHeartbeat: {group_id: "", member_id: m, subscribed_topic_names: [$a]}
    - ShareGroupHeartbeat: {group_id: $g, member_id: m, rack_id: "", subscribed_topic_names: [$a]}
    - ShareGroupHeartbeat: {group_id: $g, member_id: m}
    - ShareGroupHeartbeat: {group_id: $g, member_id: m, member_epoch: -2, subscribed_topic_names: [$a]}
    - ShareGroupHeartbeat: {group_id: $g, member_id: m, subscribed_topic_names: []}
  a group of another kind:
    - new topic: $a
    - join: {}
    - ShareGroupHeartbeat: {group_id: $g, member_id: m, subscribed_topic_names: [$a]}
    - ConsumerGroupHeartbeat: {group_id: $h, member_id: m, rebalance_timeout_ms: 30000, subscribed_topic_names: [$a], topic_partitions: []}
      given: true
    - ShareGroupHeartbeat: {group_id: $h, member_id: m, subscribed_topic_names: [$a]}
    - ShareGroupHeartbeat: {group_id: $i, member_id: m, subscribed_topic_names: [$a]}
      given: true
    - ConsumerGroupHeartbeat: {group_id: $i, member_id: m, rebalance_timeout_ms: 30000, subscribed_topic_names: [$a], topic_partitions: []}
    - JoinGroup: {group_id: $i}
    - ShareGroupDescribe: {group_ids: [$g, $h]}

ShareFetch:
  records are taken and accepted:
    - share group: $g
    - takes: m
    - settles: {last: 1}
    - ShareFetch: {group_id: $g, member_id: m, share_session_epoch: 2}
  what is accepted with the next request:
    - share group: $g
    - takes: {it: m, most: 2}
    - ShareFetch: {group_id: $g, member_id: m, share_session_epoch: 1, topics: [{topic_id: $a.id, partitions: {0: {acknowledgement_batches: [{last_offset: 1, acknowledge_types: [1]}]}}}]}
    - ShareFetch: {group_id: $g, member_id: m, share_session_epoch: 2, topics: [{topic_id: $a.id, partitions: {0: {acknowledgement_batches: [{last_offset: 1, acknowledge_types: [1]}]}}}]}
  epochs of the session:
    - share group: $g
    - takes: {it: m, most: 1}
    - ShareFetch: {group_id: $g, member_id: m, share_session_epoch: 3}
    - ShareFetch: {group_id: $g, member_id: m, share_session_epoch: 1}
    - ShareFetch: {group_id: $g, member_id: m, share_session_epoch: 1}
    - ShareFetch: {group_id: $g, member_id: stranger, share_session_epoch: 1}
    - ShareFetch: {group_id: $g, member_id: m, share_session_epoch: -1}
    - ShareFetch: {group_id: $g, member_id: m, share_session_epoch: 2}
  on another connection:
    - share group: $g
    - takes: {it: m, most: 1}
    - ShareFetch: {group_id: $g, member_id: m, share_session_epoch: 1}
      as: other
  a partition that is not there:
    - share group: $g
    - ShareFetch: {group_id: $g, member_id: m, topics: [{topic_id: $a.id, partitions: [7]}]}
  a topic that is not there:
    - share group: $g
    - ShareFetch: {group_id: $g, member_id: m, topics: [{topic_id: $unknown.id, partitions: [0]}]}
  acknowledgements with the first request:
    - share group: $g
    - ShareFetch: {group_id: $g, member_id: m, topics: [{topic_id: $a.id, partitions: {0: {acknowledgement_batches: [{acknowledge_types: [1]}]}}}]}
  delivered as often as the limit says:
    - share group: {it: $g, configs: {share.auto.offset.reset: earliest, share.delivery.count.limit: "2"}}
    - takes: {it: m, most: 1}
    - settles: 2
    - ShareFetch: {group_id: $g, member_id: m, share_session_epoch: 2, max_records: 1, share_acquire_mode: 1}
    - settles: {it: 2, epoch: 3}
    - ShareFetch: {group_id: $g, member_id: m, share_session_epoch: 4, max_records: 1, share_acquire_mode: 1}
  as many as the limit of locks allows:
    - share group: {it: $g, configs: {share.auto.offset.reset: earliest, share.partition.max.record.locks: "100"}}
    - 24 more: $a
    - 24 more: $a
    - 24 more: $a
    - 24 more: $a
    - 24 more: $a
    - takes: {it: m, most: 90}
    - ShareFetch: {group_id: $g, member_id: m, share_session_epoch: 1, max_records: 90, share_acquire_mode: 1}
    - ShareFetch: {group_id: $g, member_id: m, share_session_epoch: 2, max_records: 90, share_acquire_mode: 1}
    - settles: {epoch: 3, last: 4}
    - ShareFetch: {group_id: $g, member_id: m, share_session_epoch: 4, max_records: 90, share_acquire_mode: 1}
  a group that begins with new records:
    - share group: {it: $g, configs: {share.auto.offset.reset: latest}}
    - ShareFetch: {group_id: $g, member_id: m, topics: [{topic_id: $a.id, partitions: [0]}]}
      until: {responses: {$a: {partitions: {0: {}}}}}
      given: true
    - Produce v12: {topic_data: {$a: {partition_data: {0: {records: [new]}}}}}
      given: true
    - ShareFetch: {group_id: $g, member_id: m, max_wait_ms: 10000, share_session_epoch: 1}

ShareAcknowledge:
  a record of another member:
    - share group: $g
    - takes: {it: m, most: 2}
    - takes: {it: n, most: 1}
      as: other
    - settles: {by: n, first: 0, last: 0}
      as: other
    - settles: {by: n, epoch: 2, first: 2, last: 2}
      as: other
    - settles: {last: 1}
  accepted before, not delivered yet, and in part:
    - share group: $g
    - takes: {it: m, most: 3}
    - settles: {}
    - settles: {epoch: 2}
    - settles: {epoch: 3, first: 4, last: 4}
    - settles: {epoch: 4, first: 1, last: 4}
    - settles: {epoch: 5, first: 1, last: 2}
  what cannot be said:
    - share group: $g
    - takes: m
    - settles: {it: 9}
    - settles: {it: -1, epoch: 2}
    - settles: {epoch: 3, first: 2, last: 1}
    - settles: {epoch: 4, first: -1, last: 0}
    - ShareAcknowledge: {group_id: $g, member_id: m, share_session_epoch: 5, topics: [{topic_id: $a.id, partitions: {0: {acknowledgement_batches: [{last_offset: 2, acknowledge_types: [1, 1]}]}}}]}
    - ShareAcknowledge: {group_id: $g, member_id: m, share_session_epoch: 6, topics: [{topic_id: $a.id, partitions: {0: {acknowledgement_batches: [{first_offset: 2, last_offset: 2, acknowledge_types: [1]}, {first_offset: 1, last_offset: 1, acknowledge_types: [1]}]}}}]}
    - ShareAcknowledge: {group_id: $g, member_id: m, share_session_epoch: 7, topics: [{topic_id: $a.id, partitions: {0: {acknowledgement_batches: [{last_offset: 0, acknowledge_types: []}]}}}]}
  epochs of the session:
    - share group: $g
    - takes: m
    - settles: {epoch: 0}
    - settles: {epoch: 5}
    - settles: {by: stranger}
    - settles: {epoch: -1}
    - settles: {epoch: 1}
  a record that is rejected, and one that was a gap:
    - share group: $g
    - takes: {it: m, most: 2}
    - settles: {it: 3}
    - settles: {it: 0, epoch: 2, first: 1, last: 1}
    - ShareFetch: {group_id: $g, member_id: m, share_session_epoch: 3, max_records: 1, share_acquire_mode: 1}
  locks are renewed:
    versions: [2]
    steps:
      - share group: $g
      - takes: {it: m, most: 1}
      - ShareAcknowledge: {group_id: $g, member_id: m, share_session_epoch: 1, is_renew_ack: true, topics: [{topic_id: $a.id, partitions: {0: {acknowledgement_batches: [{acknowledge_types: [4]}]}}}]}
      - ShareAcknowledge: {group_id: $g, member_id: m, share_session_epoch: 2, topics: [{topic_id: $a.id, partitions: {0: {acknowledgement_batches: [{acknowledge_types: [4]}]}}}]}
      - settles: {epoch: 3}

DescribeShareGroupOffsets:
  of a group that works:
    - share group: $g
    - takes: {it: m, most: 3}
    - settles: {last: 1}
    - DescribeShareGroupOffsets: {groups: [{group_id: $g, topics: null}]}
    - DescribeShareGroupOffsets: {groups: [{group_id: $g, topics: {$a: {partitions: [0]}}}]}
    - DescribeShareGroupOffsets: {groups: [{group_id: $g, topics: {$b: {partitions: [0]}}}]}
    - DescribeShareGroupOffsets: {groups: [{group_id: $g, topics: []}]}
  of groups of other kinds:
    - join: {}
    - DescribeShareGroupOffsets: {groups: [{group_id: $g, topics: null}, {group_id: "", topics: null}]}

AlterShareGroupOffsets:
  while the group has members, and after that:
    - share group: $g
    - AlterShareGroupOffsets: {group_id: $g, topics: [{topic_name: $a, partitions: [{partition_index: 0, start_offset: 3}]}]}
    - ShareGroupHeartbeat: {group_id: $g, member_id: m, member_epoch: -1}
    - AlterShareGroupOffsets: {group_id: $g, topics: [{topic_name: $a, partitions: [{partition_index: 0, start_offset: 3}]}]}
    - DescribeShareGroupOffsets: {groups: [{group_id: $g, topics: null}]}
    - ShareGroupHeartbeat: {group_id: $g, member_id: m, subscribed_topic_names: [$a]}
      given: true
    - takes: {it: m, most: 1}
  what cannot be:
    - share group: $g
    - ShareGroupHeartbeat: {group_id: $g, member_id: m, member_epoch: -1}
      given: true
    - AlterShareGroupOffsets: {group_id: $g, topics: [{topic_name: $a, partitions: [{partition_index: 7, start_offset: 0}]}]}
    - AlterShareGroupOffsets: {group_id: $g, topics: [{topic_name: $b, partitions: [{partition_index: 0, start_offset: 0}]}]}
    - AlterShareGroupOffsets: {group_id: $g, topics: [{topic_name: $a, partitions: [{partition_index: 0, start_offset: -5}]}]}
    - AlterShareGroupOffsets: {group_id: $g, topics: []}
    - join: $h
    - AlterShareGroupOffsets: {group_id: $h, topics: [{topic_name: $a, partitions: [{partition_index: 0, start_offset: 0}]}]}

DeleteShareGroupOffsets:
  while the group has members, and after that:
    - share group: $g
    - takes: {it: m, most: 2}
    - settles: {last: 1}
    - DeleteShareGroupOffsets: {group_id: $g, topics: [{topic_name: $a}]}
    - ShareGroupHeartbeat: {group_id: $g, member_id: m, member_epoch: -1}
    - DeleteShareGroupOffsets: {group_id: $g, topics: [{topic_name: $a}, {topic_name: $b}]}
    - DescribeShareGroupOffsets: {groups: [{group_id: $g, topics: null}]}
    - DeleteShareGroupOffsets: {group_id: $g, topics: [{topic_name: $a}]}
    - ShareGroupHeartbeat: {group_id: $g, member_id: m, subscribed_topic_names: [$a]}
      given: true
    - takes: {it: m, most: 1}
  a group that is deleted:
    - share group: $g
    - DeleteGroups: {groups_names: [$g]}
    - ShareGroupHeartbeat: {group_id: $g, member_id: m, member_epoch: -1}
    - DeleteGroups: {groups_names: [$g]}
    - ShareGroupDescribe: {group_ids: [$g]}
