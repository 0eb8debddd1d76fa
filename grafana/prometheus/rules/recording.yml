# Values that several panels and alerts use, computed once.
# The line above each rule is its description in the reference.
groups:
  - name: pegel-recording
    interval: 15s
    rules:
      # Bytes per second that producers write to a topic.
      - record: cluster_topic:pegel_received_bytes:rate5m
        expr: sum by (cluster, job, topic) (rate(pegel_topic_received_bytes_total[5m]))
      # Bytes per second that consumers read from a topic.
      - record: cluster_topic:pegel_sent_bytes:rate5m
        expr: sum by (cluster, job, topic) (rate(pegel_topic_sent_bytes_total[5m]))
      # The 99th percentile of the duration of a node's requests.
      - record: instance_api:pegel_request_duration_seconds:p99_5m
        expr: histogram_quantile(0.99, sum by (cluster, job, instance, api, le) (rate(pegel_request_duration_seconds_bucket[5m])))
      # The 99th percentile of how late a node's event loop is.
      - record: instance:pegel_event_loop_lag_seconds:p99_5m
        expr: histogram_quantile(0.99, sum by (cluster, job, instance, le) (rate(pegel_event_loop_lag_seconds_bucket[5m])))
      # The share of the time in which a node's event loop is busy.
      - record: instance:pegel_event_loop_busy:ratio_rate5m
        expr: rate(pegel_event_loop_busy_seconds_total[5m])
      # The 99th percentile of the duration of a node's flushes.
      - record: instance:pegel_log_flush_duration_seconds:p99_5m
        expr: histogram_quantile(0.99, sum by (cluster, job, instance, le) (rate(pegel_log_flush_duration_seconds_bucket[5m])))
      # The 99th percentile of the time until the controllers commit a change.
      - record: cluster:pegel_raft_commit_duration_seconds:p99_5m
        expr: histogram_quantile(0.99, sum by (cluster, job, le) (rate(pegel_raft_commit_duration_seconds_bucket[5m])))
      # The share of requests that fail. A request counts once, even if several partitions fail; redirects to another leader are not failures.
      - record: cluster:pegel_request_errors:ratio_rate5m
        expr: sum by (cluster, job) (rate(pegel_failed_requests_total{api!="FetchFollower"}[5m])) / sum by (cluster, job) (rate(pegel_requests_total{api!="FetchFollower"}[5m]))
      # The share that fails of Produce, Fetch and OffsetCommit, which heartbeats, polls and monitoring must not hide.
      - record: cluster_api:pegel_request_errors:ratio_rate5m
        expr: sum by (cluster, job, api) (rate(pegel_failed_requests_total{api=~"Produce|Fetch|OffsetCommit"}[5m])) / sum by (cluster, job, api) (rate(pegel_requests_total[5m]))
      # The nodes that Prometheus has tried to scrape in the last day.
      - record: cluster:pegel_targets:count1d
        expr: count by (cluster, job) (last_over_time(up{job="pegel"}[1d]))
      # 1 if each partition has a leader that is scraped and in touch with the active controller.
      - record: cluster:pegel_partitions_reported:bool
        expr: |
          sum by (cluster, job) (max by (cluster, job, instance) (pegel_leader_partitions) unless on (cluster, job, instance) pegel_metadata_outdated == 1)
            >= bool max by (cluster, job) (pegel_controller_partitions and on (cluster, job, instance) pegel_controller_active == 1)
            or 0 * cluster:pegel_targets:count1d
      # `pegel_group_lag_records` without the instance, so that a group keeps its series when its coordinator moves.
      - record: group:pegel_lag_records:max
        expr: max by (cluster, job, group, topic) (pegel_group_lag_records)
      # `pegel_group_lag_seconds` without the instance.
      - record: group:pegel_lag_seconds:max
        expr: max by (cluster, job, group, topic) (pegel_group_lag_seconds)
      # `pegel_group_waiting_seconds` without the instance.
      - record: group:pegel_waiting_seconds:max
        expr: max by (cluster, job, group, topic) (pegel_group_waiting_seconds)
