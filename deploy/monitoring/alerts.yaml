# Alert rules for Prometheus. The runbook for each alert is in docs/operations/monitor.md.
groups:
  - name: whippet
    rules:
      - alert: WhippetDown
        expr: up{job="whippet"} == 0
        for: 1m
        labels: {severity: critical}
        annotations: {summary: "{{ $labels.instance }} is unreachable."}
      - alert: WhippetNoMetadataLeader
        expr: sum by (job) (whippet_metadata_leader) == 0
        for: 1m
        labels: {severity: critical}
        annotations: {summary: "{{ $labels.job }} has no metadata leader: logins and topic changes fail."}
      - alert: WhippetPartitionsWithoutPrimary
        expr: whippet_replicas{condition="leaderless"} > 0
        for: 1m
        labels: {severity: critical}
        annotations: {summary: "{{ $value }} partitions have no known primary on {{ $labels.instance }}."}
      - alert: WhippetReplicaBroken
        expr: whippet_replicas{condition=~"fenced|failed"} > 0
        for: 1m
        labels: {severity: critical}
        annotations: {summary: "{{ $value }} replicas on {{ $labels.instance }} are {{ $labels.condition }}."}
      - alert: WhippetReplicaBehind
        expr: whippet_replicas{condition=~"lagging|suspect|starting"} > 0
        for: 15m
        labels: {severity: warning}
        annotations: {summary: "{{ $value }} replicas on {{ $labels.instance }} have been {{ $labels.condition }} for 15 minutes."}
      - alert: WhippetUnderReplicated
        expr: sum by (job) (whippet_under_replicated_partitions) > 0
        for: 15m
        labels: {severity: warning}
        annotations: {summary: "{{ $value }} partitions of {{ $labels.job }} have fewer replicas than their replication factor."}
      - alert: WhippetMoveStalled
        expr: sum by (job) (whippet_moves_stalled) > 0
        for: 10m
        labels: {severity: warning}
        annotations: {summary: "{{ $value }} replica moves of {{ $labels.job }} make no progress."}
      - alert: WhippetNodeInTransition
        expr: sum by (job, state) (whippet_nodes{state=~"joining|draining"}) > 0 unless on (job) sum by (job) (rate(whippet_moved_bytes_total[5m])) > 0
        for: 30m
        labels: {severity: warning}
        annotations: {summary: "{{ $value }} nodes of {{ $labels.job }} have been {{ $labels.state }} for 30 minutes, and no data is being copied."}
      - alert: WhippetNotReady
        expr: whippet_ready == 0
        for: 10m
        labels: {severity: warning}
        annotations: {summary: "{{ $labels.instance }} is not ready to serve traffic."}
      - alert: WhippetLeaderMovesOften
        expr: changes(whippet_metadata_leader[30m]) > 4
        labels: {severity: warning}
        annotations: {summary: "{{ $labels.instance }} gained or lost metadata leadership {{ $value }} times in 30 minutes."}
      - alert: WhippetClockDisagrees
        expr: whippet_clock_disagrees == 1
        for: 2m
        labels: {severity: warning}
        annotations: {summary: "The clock of {{ $labels.instance }} differs from most of its peers by more than a minute: it expires nothing."}
      - alert: WhippetExpiryDelayed
        expr: whippet_clock_expiry_delay_seconds > 3600
        for: 10m
        labels: {severity: warning}
        annotations: {summary: "{{ $labels.instance }} keeps data {{ $value | humanizeDuration }} longer since its clock stepped forward."}
      - alert: WhippetDiskStalled
        expr: max by (job, name) (whippet_node_fault{fault=~"disk hung|disk slow"}) == 1
        for: 1m
        labels: {severity: critical}
        annotations: {summary: "The disk of node {{ $labels.name }} hangs, or is far slower than the others."}
      - alert: WhippetDiskFull
        expr: whippet_disk_full == 1
        labels: {severity: critical}
        annotations: {summary: "The disk of {{ $labels.instance }} is full: sends are rejected."}
      - alert: WhippetDiskFillsUp
        expr: predict_linear(whippet_disk_free_bytes[6h], 24 * 3600) < whippet_disk_reserve_bytes and whippet_disk_free_bytes / whippet_disk_size_bytes < 0.4
        for: 1h
        labels: {severity: warning}
        annotations: {summary: "The disk of {{ $labels.instance }} will be full within a day."}
      - alert: WhippetBusy
        expr: rate(whippet_memory_full_total{account!~"cache|indexes|links"}[5m]) > 1
        for: 10m
        labels: {severity: warning}
        annotations: {summary: "{{ $labels.instance }} is applying backpressure: the memory budget {{ $labels.account }} is exhausted."}
      - alert: WhippetSlowFlushes
        expr: histogram_quantile(0.99, sum by (instance, le) (rate(whippet_flush_duration_seconds_bucket[5m]))) > 0.5
        for: 10m
        labels: {severity: warning}
        annotations: {summary: "p99 flush latency is {{ $value | humanizeDuration }} on {{ $labels.instance }}."}
      - alert: WhippetSlowSends
        expr: histogram_quantile(0.99, sum by (instance, le) (rate(whippet_request_duration_seconds_bucket{command="message.send"}[5m]))) > 1
        for: 10m
        labels: {severity: warning}
        annotations: {summary: "p99 send latency is {{ $value | humanizeDuration }} on {{ $labels.instance }}."}
      - alert: WhippetSlowKafkaProduce
        expr: histogram_quantile(0.99, sum by (instance, le) (rate(whippet_kafka_request_duration_seconds_bucket{api="Produce"}[5m]))) > 1
        for: 10m
        labels: {severity: warning}
        annotations: {summary: "p99 latency of Kafka Produce requests is {{ $value | humanizeDuration }} on {{ $labels.instance }}."}
      - alert: WhippetGroupBehind
        expr: max by (job, stream, topic, group) (whippet_partition_lag_seconds) > 600
        for: 10m
        labels: {severity: warning}
        annotations: {summary: "Group {{ $labels.group }} on {{ $labels.stream }}/{{ $labels.topic }} has a lag of {{ $value | humanizeDuration }}."}
      - alert: WhippetQueueBehind
        expr: max by (job, stream, topic, queue) (whippet_queue_oldest_message_age_seconds) > 900
        for: 5m
        labels: {severity: warning}
        annotations: {summary: "Queue {{ $labels.queue }} on {{ $labels.stream }}/{{ $labels.topic }} has a message that is {{ $value | humanizeDuration }} old."}
      - alert: WhippetQueueFull
        expr: sum by (job, stream, topic, queue) (whippet_queue_full_partitions) > 0
        for: 10m
        labels: {severity: warning}
        annotations: {summary: "Queue {{ $labels.queue }} on {{ $labels.stream }}/{{ $labels.topic }} delivers no new messages in {{ $value }} partitions."}
      - alert: WhippetQueueDeadLettersStuck
        expr: sum by (job, stream, topic, queue) (whippet_queue_dead_messages) > 0
        for: 10m
        labels: {severity: warning}
        annotations: {summary: "Queue {{ $labels.queue }} on {{ $labels.stream }}/{{ $labels.topic }} cannot send {{ $value }} messages to its dead-letter topic."}
      - alert: WhippetQueueMessagesTrimmed
        expr: increase(whippet_queue_messages_total{event="trimmed"}[1h]) > 0
        labels: {severity: warning}
        annotations: {summary: "{{ $labels.instance }} deleted messages that a queue had not finished."}
      - alert: WhippetTransactionBlocksConsumers
        expr: max by (job, stream, topic) (whippet_partition_blocked_seconds) > 300
        for: 1m
        labels: {severity: warning}
        annotations: {summary: "A transaction that has been open for {{ $value | humanizeDuration }} holds back the consumers of {{ $labels.stream }}/{{ $labels.topic }}."}
      - alert: WhippetCoordinatorOffline
        expr: whippet_offline_coordinators > 0
        for: 2m
        labels: {severity: critical}
        annotations: {summary: "{{ $value }} coordinators on {{ $labels.instance }} have no leader: their Kafka groups and transactions are stopped."}
      - alert: WhippetTransactionLost
        expr: increase(whippet_transaction_lost_aborts_total[1h]) > 0 or (whippet_transaction_lost_aborts_total > 0 unless whippet_transaction_lost_aborts_total offset 1h)
        labels: {severity: critical}
        annotations: {summary: "{{ $labels.instance }} aborted a transaction after log entries were lost: it may be committed in other partitions."}
      - alert: WhippetSegmentsDamaged
        expr: whippet_segments_damaged > 0
        labels: {severity: critical}
        annotations: {summary: "{{ $labels.instance }} has {{ $value }} corrupt segments that it could not repair."}
      - alert: WhippetSegmentsRepaired
        expr: increase(whippet_segment_repairs_total[1h]) > 0
        labels: {severity: warning}
        annotations: {summary: "{{ $labels.instance }} has repaired corrupt data: its disk may be failing."}
      - alert: WhippetTieredUploadsStalled
        expr: max by (job, stream, topic) (whippet_tiered_pending_age_seconds) > 900
        labels: {severity: warning}
        annotations: {summary: "A partition of {{ $labels.stream }}/{{ $labels.topic }} has waited {{ $value | humanizeDuration }} for an upload."}
      - alert: WhippetTieredObjectsMissing
        expr: max by (job) (whippet_tiered_missing_objects) > 0
        labels: {severity: critical}
        annotations: {summary: "{{ $value }} objects of tiered topics are missing, corrupt or archived."}
      - alert: WhippetTieredForeignClaim
        expr: max by (job) (whippet_tiered_foreign_claims) > 0
        labels: {severity: critical}
        annotations: {summary: "A copy of this cluster uses its object store, so no object is deleted."}
      - alert: WhippetTieredCollectionFailing
        expr: max by (job) (whippet_tiered_collection_failing) > 0
        for: 30m
        labels: {severity: warning}
        annotations: {summary: "The metadata leader cannot delete old objects or write recovery points."}
      - alert: WhippetMirrorLag
        expr: max by (job, mirror, topic) (whippet_mirror_lag_seconds) > 60
        for: 5m
        labels: {severity: warning}
        annotations: {summary: "Topic {{ $labels.topic }} of mirror {{ $labels.mirror }} is {{ $value | humanizeDuration }} behind its source."}
      - alert: WhippetMirrorOffsetsStale
        expr: max by (job, mirror) (whippet_mirror_offset_sync_age_seconds) > 60
        for: 5m
        labels: {severity: warning}
        annotations: {summary: "The group offsets of mirror {{ $labels.mirror }} are {{ $value | humanizeDuration }} old."}
      - alert: WhippetMirrorStopped
        expr: max by (job, mirror, topic) (whippet_mirror_stopped) > 0
        labels: {severity: critical}
        annotations: {summary: "Topic {{ $labels.topic }} of mirror {{ $labels.mirror }} has stopped following its source."}
      - alert: WhippetMirrorSkippedOffsets
        expr: increase(whippet_mirror_skipped_offsets_total[1h]) > 0 or (whippet_mirror_skipped_offsets_total > 0 unless whippet_mirror_skipped_offsets_total offset 1h)
        labels: {severity: critical}
        annotations: {summary: "The source of mirror {{ $labels.mirror }} deleted records of {{ $labels.topic }} before they were copied."}
      - alert: WhippetMirrorStrandedRecords
        expr: max by (job, mirror, topic) (whippet_mirror_stranded_offsets) > 0
        labels: {severity: critical}
        annotations: {summary: "The source of mirror {{ $labels.mirror }} has {{ $value }} offsets that the promoted topic {{ $labels.topic }} lacks."}
      - alert: WhippetSignInsRefused
        expr: rate(whippet_refused_sign_ins_total[5m]) > 0.2
        for: 10m
        labels: {severity: warning}
        annotations: {summary: "{{ $labels.instance }} rejects {{ $value | humanize }} logins per second."}
      - alert: WhippetAuditEventsDropped
        expr: increase(whippet_audit_dropped_total[10m]) > 0
        labels: {severity: warning}
        annotations: {summary: "The audit log of {{ $labels.instance }} is incomplete: its file is too slow or cannot be written."}
