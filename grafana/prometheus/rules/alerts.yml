# Pegel's alerts, for Prometheus 2.42 or newer. Each has a section of its name in the runbook.
#
# `keep_firing_for` bridges a restart or a failover, during which an alert's series are missing.
#   PegelBrokerDown and PegelClusterMissing report a longer silence.
# `unless … offset` adds a counter's first value, which `increase` cannot see. Its range keeps
#   a missed scrape from making an old value look new.
# `and changes(pegel_start_time_seconds…)` adds a counter that is back at its old value after a restart.
# `unless pegel_metadata_outdated == 1` leaves out a node that is cut off, and believes that it leads.
# `max by (cluster, job, instance)` counts a node once: after Prometheus has restarted with other
#   labels, its old and new series overlap for five minutes.
groups:
  - name: pegel-critical
    rules:
      - alert: PegelBrokerDown
        expr: up{job="pegel"} == 0 unless on (cluster, job, instance) last_over_time(pegel_node_info{roles="controller"}[1d])
        for: 30s
        keep_firing_for: 5m
        labels:
          severity: critical
        annotations:
          summary: '{{ $labels.instance }} is down'
          description: 'Prometheus cannot scrape this node.'
          runbook: docs/runbook.md#pegelbrokerdown

      - alert: PegelControllerDown
        expr: up{job="pegel"} == 0 and on (cluster, job, instance) last_over_time(pegel_node_info{roles="controller"}[1d])
        for: 30s
        keep_firing_for: 5m
        labels:
          severity: critical
        annotations:
          summary: 'The controller {{ $labels.instance }} is down'
          description: 'Prometheus cannot scrape this dedicated controller. It has no partitions, but the quorum lacks its vote.'
          runbook: docs/runbook.md#pegelcontrollerdown

      - alert: PegelNodeRestarting
        expr: changes(pegel_start_time_seconds[30m]) > 3
        labels:
          severity: critical
        annotations:
          summary: '{{ $labels.instance }} has restarted {{ $value }} times in 30 minutes'
          description: 'The node keeps crashing or being killed, for example at its memory limit.'
          runbook: docs/runbook.md#pegelnoderestarting

      # A Prometheus that has just started may take a minute for its first scrape.
      - alert: PegelClusterMissing
        expr: |
          cluster:pegel_targets:count1d unless on (cluster, job) up
          or absent(up{job="pegel"}) unless on () cluster:pegel_targets:count1d
        for: 2m
        labels:
          severity: critical
        annotations:
          summary: 'Prometheus finds no node of {{ or $labels.cluster "Pegel" }}'
          description: 'All have left its targets, or their job is not called pegel. No other alert can begin.'
          runbook: docs/runbook.md#pegelclustermissing

      # Nodes are scraped at different moments, so the scrapes can miss a controller that answers all nodes.
      # If all controllers are dead, only the brokers can tell.
      - alert: PegelNoActiveController
        expr: |
          sum by (cluster, job) (pegel_controller_active) == 0 unless max by (cluster, job) (pegel_metadata_outdated) == 0
          or min by (cluster, job) (pegel_metadata_outdated) == 1
        for: 15s
        keep_firing_for: 5m
        labels:
          severity: critical
        annotations:
          summary: '{{ $labels.cluster }} has no active controller'
          description: 'Elections, new topics and ISR changes are impossible. A partition can be written until one of its in-sync replicas fails.'
          runbook: docs/runbook.md#pegelnoactivecontroller

      # A new leader counts only after a minute, when its predecessor has been scraped again.
      - alert: PegelSeveralActiveControllers
        expr: sum by (cluster, job) (max by (cluster, job, instance) (pegel_controller_active and pegel_controller_active offset 1m == 1)) > 1
        for: 15s
        keep_firing_for: 5m
        labels:
          severity: critical
        annotations:
          summary: '{{ $value }} controllers of {{ $labels.cluster }} report that they are active'
          description: 'Only one may be active, but several have been for more than a minute.'
          runbook: docs/runbook.md#pegelseveralactivecontrollers

      - alert: PegelOfflinePartitions
        expr: max by (cluster, job) (pegel_controller_offline_partitions and pegel_controller_active == 1) > 0
        for: 15s
        keep_firing_for: 5m
        labels:
          severity: critical
        annotations:
          summary: '{{ $value }} partitions of {{ $labels.cluster }} have no leader'
          description: 'Nobody can write or read them.'
          runbook: docs/runbook.md#pegelofflinepartitions

      - alert: PegelUnderMinIsr
        expr: sum by (cluster, job) (max by (cluster, job, instance) (pegel_under_min_isr_partitions unless pegel_metadata_outdated == 1)) > 0
        for: 30s
        keep_firing_for: 5m
        labels:
          severity: critical
        annotations:
          summary: '{{ $value }} partitions of {{ $labels.cluster }} reject writes with acks=all'
          description: 'Their ISR is smaller than min.insync.replicas.'
          runbook: docs/runbook.md#pegelunderminisr

      - alert: PegelUncleanElection
        expr: |
          sum by (cluster, job) (increase(pegel_controller_leader_elections_total{type="unclean"}[10m])) > 0
          or sum by (cluster, job) (pegel_controller_leader_elections_total{type="unclean"} unless last_over_time(pegel_controller_leader_elections_total{type="unclean"}[5m] offset 10m) > 0) > 0
          or sum by (cluster, job) (pegel_controller_leader_elections_total{type="unclean"} and ignoring (type) changes(pegel_start_time_seconds[10m]) > 0) > 0
        labels:
          severity: critical
        annotations:
          summary: 'Unclean elections in {{ $labels.cluster }}'
          description: 'A replica that may lack acknowledged records became leader.'
          runbook: docs/runbook.md#pegeluncleanelection

      - alert: PegelRaftWithoutLeader
        expr: max by (cluster, job) (pegel_raft_leader_id) < 0
        for: 15s
        keep_firing_for: 5m
        labels:
          severity: critical
        annotations:
          summary: 'The controllers of {{ $labels.cluster }} have no leader'
          description: 'No majority of controllers can be reached.'
          runbook: docs/runbook.md#pegelraftwithoutleader

      # The node stops after one more scrape.
      - alert: PegelLogDirectoryOffline
        expr: last_over_time(pegel_log_dir_offline[1h]) == 1
        labels:
          severity: critical
        annotations:
          summary: 'Log directory {{ $labels.dir }} of {{ $labels.instance }} is offline'
          description: 'A write or a sync failed; its replicas are offline.'
          runbook: docs/runbook.md#pegellogdirectoryoffline

      - alert: PegelLogCorruption
        expr: pegel_log_damaged_replica > 0
        keep_firing_for: 5m
        labels:
          severity: critical
        annotations:
          summary: 'Damaged log files on {{ $labels.instance }}'
          description: 'A replica is damaged, and has not been repaired yet. {{ $labels.finding }}'
          runbook: docs/runbook.md#pegellogcorruption

      - alert: PegelHighWatermarkWentBack
        expr: |
          sum by (cluster, job, instance) (increase(pegel_high_watermark_backwards_total[1h])) > 0
          or sum by (cluster, job, instance) (pegel_high_watermark_backwards_total unless last_over_time(pegel_high_watermark_backwards_total[5m] offset 1h) > 0) > 0
          or sum by (cluster, job, instance) (pegel_high_watermark_backwards_total and changes(pegel_start_time_seconds[1h]) > 0) > 0
        labels:
          severity: critical
        annotations:
          summary: 'Committed records were truncated on {{ $labels.instance }}'
          description: 'A follower was truncated below its high watermark.'
          runbook: docs/runbook.md#pegelhighwatermarkwentback

      - alert: PegelDiskNearlyFull
        expr: pegel_log_dir_free_bytes / pegel_log_dir_total_bytes < 0.05
        for: 1m
        keep_firing_for: 5m
        labels:
          severity: critical
        annotations:
          summary: '{{ $value | humanizePercentage }} free on {{ $labels.dir }} of {{ $labels.instance }}'
          description: 'When the disk is full, the broker rejects writes.'
          runbook: docs/runbook.md#pegeldisknearlyfull

      - alert: PegelDiskFull
        expr: pegel_log_dir_full == 1
        keep_firing_for: 5m
        labels:
          severity: critical
        annotations:
          summary: '{{ $labels.instance }} rejects writes: the disk of {{ $labels.dir }} is full'
          description: 'Everything else continues, and writes resume once there is space.'
          runbook: docs/runbook.md#pegeldiskfull

      - alert: PegelGroupLostRecords
        expr: max by (cluster, job, group, topic) (pegel_group_lost_records) > 0
        keep_firing_for: 5m
        labels:
          severity: critical
        annotations:
          summary: 'Group {{ $labels.group }} has lost up to {{ $value | humanize }} records of {{ $labels.topic }}'
          description: 'They were deleted before the group had committed them.'
          runbook: docs/runbook.md#pegelgrouplostrecords

  - name: pegel-warning
    rules:
      # Records with old timestamps use up the retention at once, so the group must be late too.
      - alert: PegelGroupNearRetention
        expr: |
          max by (cluster, job, group, topic) (pegel_group_retention_used_ratio) > 0.5
          and max by (cluster, job, group, topic) (pegel_group_waiting_seconds) > 30
        for: 1m
        keep_firing_for: 5m
        labels:
          severity: warning
        annotations:
          summary: 'Group {{ $labels.group }} is behind by {{ $value | humanizePercentage }} of what {{ $labels.topic }} retains'
          description: 'From 100 % on, records are deleted before the group has read them.'
          runbook: docs/runbook.md#pegelgroupnearretention

      - alert: PegelDiskFillsIn4Hours
        expr: |
          predict_linear(pegel_log_dir_free_bytes[1h], 4 * 3600) < 0
          and pegel_log_dir_free_bytes / pegel_log_dir_total_bytes < 0.5
        for: 10m
        keep_firing_for: 5m
        labels:
          severity: warning
        annotations:
          summary: '{{ $labels.dir }} of {{ $labels.instance }} will be full within 4 hours'
          description: 'At the speed of the last hour.'
          runbook: docs/runbook.md#pegeldiskfillsin4hours

      - alert: PegelUnderReplicated
        expr: sum by (cluster, job) (max by (cluster, job, instance) (pegel_under_replicated_partitions unless pegel_metadata_outdated == 1)) > 0
        for: 1m
        keep_firing_for: 5m
        labels:
          severity: warning
        annotations:
          summary: '{{ $value }} partitions of {{ $labels.cluster }} are under-replicated'
          description: 'One more failure may stop writes.'
          runbook: docs/runbook.md#pegelunderreplicated

      - alert: PegelSlowBroker
        expr: max by (cluster, job, slow_broker) (pegel_slow_broker_held_up_seconds)
        for: 30s
        keep_firing_for: 5m
        labels:
          severity: warning
        annotations:
          summary: 'Broker {{ $labels.slow_broker }} of {{ $labels.cluster }} is slow'
          description: 'It was late with records for {{ $value | printf "%.1f" }} of the last 30 seconds. It has left the ISRs that can spare it, so these partitions have one copy less.'
          runbook: docs/runbook.md#pegelslowbroker

      - alert: PegelAsyncReplicaBehind
        expr: max by (cluster, job, async_broker) (pegel_async_replica_lag_seconds unless on (cluster, job, instance) pegel_metadata_outdated == 1) > 5
        for: 1m
        keep_firing_for: 5m
        labels:
          severity: warning
        annotations:
          summary: 'The asynchronous broker {{ $labels.async_broker }} of {{ $labels.cluster }} is {{ $value | humanizeDuration }} behind'
          description: 'If another replica fails now, writes wait until this broker has caught up. If all others are lost, so are the records of that time.'
          runbook: docs/runbook.md#pegelasyncreplicabehind

      - alert: PegelIsrFlapping
        expr: |
          max by (cluster, job) (changes(pegel_isr_shrinks_total[10m])) > 5
          and max by (cluster, job) (changes(pegel_isr_expands_total[10m])) > 5
        labels:
          severity: warning
        annotations:
          summary: 'Replicas of {{ $labels.cluster }} keep leaving and joining the ISR'
          description: 'This happened more than five times in ten minutes, counting simultaneous changes once: a follower is close to replica.lag.time.max.ms, or is fenced repeatedly.'
          runbook: docs/runbook.md#pegelisrflapping

      - alert: PegelPreferredLeaderImbalance
        expr: max by (cluster, job) (pegel_controller_preferred_leader_imbalance and pegel_controller_active == 1) > 0.1
        for: 10m
        keep_firing_for: 5m
        labels:
          severity: warning
        annotations:
          summary: '{{ $value | humanizePercentage }} of the partitions of {{ $labels.cluster }} are not led by their preferred leader'
          description: 'The load is not distributed as planned.'
          runbook: docs/runbook.md#pegelpreferredleaderimbalance

      - alert: PegelFencedBrokers
        expr: max by (cluster, job) (pegel_controller_brokers{state="fenced"} and ignoring (state) pegel_controller_active == 1) > 0
        for: 1m
        keep_firing_for: 5m
        labels:
          severity: warning
        annotations:
          summary: '{{ $value }} brokers of {{ $labels.cluster }} are fenced'
          description: 'They are registered, but do not serve clients.'
          runbook: docs/runbook.md#pegelfencedbrokers

      # A partition without a leader has no series of remaining bytes, and makes no progress either.
      - alert: PegelReassignmentStuck
        expr: |
          max by (cluster, job, topic, partition) (pegel_controller_partition_reassigning)
          and max by (cluster, job, topic, partition) (pegel_controller_partition_reassigning offset 5m)
          unless max by (cluster, job, topic, partition) (pegel_partition_reassignment_remaining_bytes)
            < max by (cluster, job, topic, partition) (pegel_partition_reassignment_remaining_bytes offset 5m)
        for: 5m
        labels:
          severity: warning
        annotations:
          summary: 'The reassignment of {{ $labels.topic }}-{{ $labels.partition }} in {{ $labels.cluster }} makes no progress'
          description: 'For ten minutes, its new replicas have not come closer to the leader.'
          runbook: docs/runbook.md#pegelreassignmentstuck

      - alert: PegelRaftLeaderFlapping
        expr: max by (cluster, job) (increase(pegel_raft_leader_changes_total[10m])) > 5
        labels:
          severity: warning
        annotations:
          summary: 'The Raft leader of {{ $labels.cluster }} changed {{ $value }} times in 10 minutes'
          description: 'Each change briefly interrupts elections and metadata changes.'
          runbook: docs/runbook.md#pegelraftleaderflapping

      - alert: PegelSlowRaftCommit
        expr: cluster:pegel_raft_commit_duration_seconds:p99_5m > 0.25
        for: 5m
        keep_firing_for: 5m
        labels:
          severity: warning
        annotations:
          summary: 'Metadata of {{ $labels.cluster }} takes {{ $value | humanizeDuration }} to commit'
          description: 'Most controllers are slow to sync or to respond.'
          runbook: docs/runbook.md#pegelslowraftcommit

      - alert: PegelSlowFsync
        expr: instance:pegel_log_flush_duration_seconds:p99_5m > 0.5
        for: 5m
        keep_firing_for: 5m
        labels:
          severity: warning
        annotations:
          summary: 'Syncs of {{ $labels.instance }} take {{ $value | humanizeDuration }}'
          description: 'Acknowledgements that wait for the disk take as long.'
          runbook: docs/runbook.md#pegelslowfsync

      - alert: PegelSlowRequests
        expr: sum by (cluster, job, instance) (rate(pegel_slow_requests_total[5m])) > 0.1
        for: 2m
        keep_firing_for: 5m
        labels:
          severity: warning
        annotations:
          summary: '{{ $labels.instance }} has slow requests'
          description: 'More than one request every ten seconds takes longer than request.slow.log.ms.'
          runbook: docs/runbook.md#pegelslowrequests

      - alert: PegelRequestErrors
        expr: max by (cluster, job) (cluster:pegel_request_errors:ratio_rate5m or cluster_api:pegel_request_errors:ratio_rate5m) > 0.05
        for: 2m
        keep_firing_for: 5m
        labels:
          severity: warning
        annotations:
          summary: '{{ $value | humanizePercentage }} of the requests to {{ $labels.cluster }} fail'
          description: 'That is the share of all requests from clients, or of their writes, reads or commits alone. Errors that are normal while a leader moves are not counted.'
          runbook: docs/runbook.md#pegelrequesterrors

      # `for` is longer than the range, so that a single burst does not count.
      - alert: PegelClientsLockedOut
        expr: |
          sum by (cluster, job) (
            rate(pegel_protocol_errors_total{listener="client"}[5m]) + rate(pegel_connections_refused_total[5m])
            or rate(pegel_authentications_total{outcome="failed"}[5m])
          ) > 0.02
        for: 10m
        keep_firing_for: 5m
        labels:
          severity: warning
        annotations:
          summary: 'Clients keep failing to connect to {{ $labels.cluster }}'
          description: 'Their TLS handshakes or logins fail, or brokers close their connections.'
          runbook: docs/runbook.md#pegelclientslockedout

      - alert: PegelEventLoopSaturated
        expr: instance:pegel_event_loop_lag_seconds:p99_5m > 0.25 or instance:pegel_event_loop_busy:ratio_rate5m > 0.9
        for: 2m
        keep_firing_for: 5m
        labels:
          severity: warning
        annotations:
          summary: 'The event loop of {{ $labels.instance }} is saturated'
          description: 'It runs late, or is fully busy.'
          runbook: docs/runbook.md#pegeleventloopsaturated

      - alert: PegelMetadataErrors
        expr: |
          sum by (cluster, job, instance) (increase(pegel_metadata_errors_total[10m])) > 0
          or sum by (cluster, job, instance) (pegel_metadata_errors_total unless last_over_time(pegel_metadata_errors_total[5m] offset 10m) > 0) > 0
          or sum by (cluster, job, instance) (pegel_metadata_errors_total and changes(pegel_start_time_seconds[10m]) > 0) > 0
        labels:
          severity: warning
        annotations:
          summary: '{{ $labels.instance }} cannot apply metadata changes'
          description: 'For example, it cannot create a replica.'
          runbook: docs/runbook.md#pegelmetadataerrors

      - alert: PegelLagGrowing
        expr: |
          last_over_time(group:pegel_waiting_seconds:max[2m]) > 60
          and deriv(group:pegel_waiting_seconds:max[10m]) > 0
        for: 5m
        keep_firing_for: 5m
        labels:
          severity: warning
        annotations:
          summary: 'Group {{ $labels.group }} is {{ $value | humanizeDuration }} behind on {{ $labels.topic }}, and its lag is growing'
          description: 'It reads more slowly than producers write.'
          runbook: docs/runbook.md#pegellaggrowing

      - alert: PegelStalledConsumer
        expr: |
          last_over_time(group:pegel_waiting_seconds:max[2m])
          and min_over_time(group:pegel_waiting_seconds:max[10m]) > 0
          and deriv(group:pegel_waiting_seconds:max[10m]) > 0.9
        for: 5m
        keep_firing_for: 5m
        labels:
          severity: warning
        annotations:
          summary: 'Group {{ $labels.group }} does not read {{ $labels.topic }}'
          description: 'It has unread records, but commits no offsets.'
          runbook: docs/runbook.md#pegelstalledconsumer

      - alert: PegelJobsGivenUp
        expr: |
          sum by (cluster, job, group) (increase(pegel_share_group_failed_records_total[10m])) > 0
          or sum by (cluster, job, group) (pegel_share_group_failed_records_total unless last_over_time(pegel_share_group_failed_records_total[5m] offset 10m) > 0) > 0
          or sum by (cluster, job, group) (pegel_share_group_failed_records_total and ignoring (group) changes(pegel_start_time_seconds[10m]) > 0) > 0
        labels:
          severity: warning
        annotations:
          summary: 'Group {{ $labels.group }} has given jobs up'
          description: 'They are dead letters now, or are dropped if the group has no topic for those.'
          runbook: docs/runbook.md#pegeljobsgivenup

      - alert: PegelDeadLettersStuck
        expr: pegel_share_group_archiving_records > 0
        for: 5m
        keep_firing_for: 5m
        labels:
          severity: warning
        annotations:
          summary: '{{ $labels.instance }} cannot write the dead letters of {{ $value }} jobs'
          description: 'When too many jobs of a partition wait for their letters, its workers get no more jobs.'
          runbook: docs/runbook.md#pegeldeadlettersstuck

      # `for` is longer than the range, so that a deployment of consumers does not count.
      - alert: PegelRebalanceStorm
        expr: sum by (cluster, job) (increase(pegel_group_rebalances_total[5m])) > 15
        for: 10m
        labels:
          severity: warning
        annotations:
          summary: 'Consumer groups of {{ $labels.cluster }} keep rebalancing'
          description: 'Members stop reading during each rebalance.'
          runbook: docs/runbook.md#pegelrebalancestorm

      - alert: PegelHangingTransaction
        expr: max by (cluster, job) (pegel_oldest_transaction_seconds unless pegel_metadata_outdated == 1) > 1200
        for: 1m
        keep_firing_for: 5m
        labels:
          severity: warning
        annotations:
          summary: 'A transaction has blocked read_committed consumers in {{ $labels.cluster }} for {{ $value | humanizeDuration }} since its last write'
          description: 'That is longer than a transaction may be open by default, so it may never end by itself.'
          runbook: docs/runbook.md#pegelhangingtransaction

      - alert: PegelFileDescriptors
        expr: process_open_fds{job="pegel"} / process_max_fds{job="pegel"} > 0.8
        for: 2m
        keep_firing_for: 5m
        labels:
          severity: warning
        annotations:
          summary: '{{ $labels.instance }} uses {{ $value | humanizePercentage }} of its file descriptors'
          description: 'When none are left, it can neither accept connections nor open segments.'
          runbook: docs/runbook.md#pegelfiledescriptors

      - alert: PegelMemoryNearLimit
        expr: process_resident_memory_bytes / pegel_memory_limit_bytes > 0.85
        for: 1m
        keep_firing_for: 5m
        labels:
          severity: warning
        annotations:
          summary: '{{ $labels.instance }} uses {{ $value | humanizePercentage }} of its memory limit'
          description: 'At the limit, the kernel kills or throttles the node. The page cache is not counted.'
          runbook: docs/runbook.md#pegelmemorynearlimit

      - alert: PegelReplicasNearLimit
        expr: pegel_replica_partitions / pegel_replica_partitions_max > 0.8
        for: 5m
        keep_firing_for: 5m
        labels:
          severity: warning
        annotations:
          summary: '{{ $labels.instance }} has {{ $value | humanizePercentage }} of the replicas that it has room for'
          description: 'At the bound, new topics, partitions and moves are refused, and no lost replica is rebuilt on this broker.'
          runbook: docs/runbook.md#pegelreplicasnearlimit

      - alert: PegelDroppedSeries
        expr: pegel_metrics_series_dropped > 0
        for: 5m
        keep_firing_for: 5m
        labels:
          severity: warning
        annotations:
          summary: '{{ $labels.instance }} omits {{ $value }} series from its metrics'
          description: 'It has more replicas, topics or groups than it exports individually.'
          runbook: docs/runbook.md#pegeldroppedseries

      - alert: PegelCertificateExpires
        expr: pegel_certificate_expiry_timestamp_seconds - time() < 14 * 86400
        keep_firing_for: 5m
        labels:
          severity: warning
        annotations:
          summary: 'The certificate of {{ $labels.instance }}, or of its CA, expires in {{ $value | humanizeDuration }}'
          description: 'Clients and other nodes will then refuse to connect.'
          runbook: docs/runbook.md#pegelcertificateexpires

      - alert: PegelBackupTooOld
        expr: time() - max by (cluster, job) (pegel_last_backup_timestamp_seconds) > 3 * 3600
        for: 1m
        keep_firing_for: 5m
        labels:
          severity: warning
        annotations:
          summary: 'The last complete backup of {{ $labels.cluster }} is {{ $value | humanizeDuration }} old'
          description: 'What was written since then could not be restored.'
          runbook: docs/runbook.md#pegelbackuptooold

      - alert: PegelControllerBehind
        expr: max by (cluster, job, follower) (pegel_raft_follower_behind_seconds) > 10
        for: 30s
        keep_firing_for: 5m
        labels:
          severity: warning
        annotations:
          summary: 'Controller {{ $labels.follower }} of {{ $labels.cluster }} lacks part of the metadata log'
          description: 'Its vote cannot help to commit changes: one more failure may stop the controllers.'
          runbook: docs/runbook.md#pegelcontrollerbehind

      - alert: PegelCutLink
        expr: max by (cluster, job) (pegel_controller_cut_links and pegel_controller_active == 1) > 0
        for: 15s
        keep_firing_for: 5m
        labels:
          severity: warning
        annotations:
          summary: '{{ $value }} pairs of nodes of {{ $labels.cluster }} cannot reach each other'
          description: 'Other nodes can reach both. The effect of another failure depends on which node fails.'
          runbook: docs/runbook.md#pegelcutlink

      - alert: PegelClockOff
        expr: max by (cluster, job) (pegel_clock_ahead_seconds) - min by (cluster, job) (pegel_clock_ahead_seconds) > 1
        for: 1m
        keep_firing_for: 5m
        labels:
          severity: warning
        annotations:
          summary: 'The clocks of {{ $labels.cluster }} are {{ $value | humanizeDuration }} apart'
          description: 'Records get wrong timestamps, which affects retention and searches by time.'
          runbook: docs/runbook.md#pegelclockoff

  - name: pegel-mirror
    rules:
      - alert: PegelMirrorDown
        expr: pegel_mirror_connected == 0 or up{job="pegel-mirror"} == 0
        for: 5m
        keep_firing_for: 5m
        labels:
          severity: warning
        annotations:
          summary: 'The mirror on {{ $labels.instance }} does not copy'
          description: 'It is not running, or cannot reach one of its clusters. Records wait in the source.'
          runbook: docs/runbook.md#pegelmirrordown

      - alert: PegelMirrorBehind
        expr: pegel_mirror_stopped_partitions > 0 or pegel_mirror_lag_seconds > 900
        for: 5m
        keep_firing_for: 5m
        labels:
          severity: warning
        annotations:
          summary: 'The copy of {{ $labels.topic }} from {{ $labels.source }} to {{ $labels.destination }} is behind'
          description: 'A partition is stopped, or records have waited for more than 15 minutes.'
          runbook: docs/runbook.md#pegelmirrorbehind

      - alert: PegelMirrorRetention
        expr: |
          pegel_mirror_retention_left_seconds < 86400
          and pegel_mirror_lag_seconds > pegel_mirror_retention_left_seconds / 4
        for: 1m
        keep_firing_for: 5m
        labels:
          severity: critical
        annotations:
          summary: 'In {{ $value | humanizeDuration }}, {{ $labels.source }} may delete records of {{ $labels.topic }} that are not copied'
          description: 'They would never reach {{ $labels.destination }}.'
          runbook: docs/runbook.md#pegelmirrorretention

      - alert: PegelMirrorLoss
        expr: (pegel_mirror_last_incident_timestamp_seconds unless pegel_mirror_last_incident_timestamp_seconds == last_over_time(pegel_mirror_last_incident_timestamp_seconds[5m] offset 1h)) > time() - 86400
        for: 15s
        labels:
          severity: critical
        annotations:
          summary: 'The copy of {{ $labels.topic }} from {{ $labels.source }} to {{ $labels.destination }} may be incomplete'
          description: 'Records were deleted before they were copied, or a topic was deleted, created again or truncated.'
          runbook: docs/runbook.md#pegelmirrorloss

      - alert: PegelMirrorNeedsAttention
        expr: pegel_mirror_alarms > 0
        for: 10m
        keep_firing_for: 5m
        labels:
          severity: warning
        annotations:
          summary: 'The route from {{ $labels.source }} to {{ $labels.destination }} needs attention'
          description: 'A copy differs from its source, or a group could not continue exactly in the destination.'
          runbook: docs/runbook.md#pegelmirrorneedsattention
