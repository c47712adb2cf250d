# Prometheus alerting rules for wetware. See docs/reference/monitoring.md. Test them with: promtool test rules alerts_test.yaml
# Every node reports the wetware_cluster_* metrics, so these rules take their maximum, never their sum.
# If one scrape job covers several clusters, give their targets a `cluster` label.
groups:
  - name: wetware-work
    rules:
      - alert: WetwareServiceCrashLooping
        expr: max by (job, cluster) (wetware_cluster_problems{kind="crash_loop"}) > 0
        for: 2m
        labels: {severity: critical}
        annotations:
          summary: A service is in a crash loop. Its last exit is in `ww ui` and `ww service ls`.
      - alert: WetwareReplicasUnavailable
        expr: max by (job, cluster) (wetware_cluster_problems{kind="unavailable"}) > 0
        for: 5m
        labels: {severity: critical}
        annotations:
          summary: A service has too few ready replicas. The cause is in `ww ui` and `ww service ls`.
      - alert: WetwareServiceUnhealthy
        expr: max by (job, cluster) (wetware_cluster_problems{kind="unhealthy"}) > 0
        for: 5m
        labels: {severity: critical}
        annotations:
          summary: A service sends many 5xx responses or fails its health check. See `ww ui` and `ww service ls`.
      - alert: WetwareUpdateRolledBack
        expr: max by (job, cluster) (wetware_cluster_problems{kind="rollback"}) > 0
        labels: {severity: warning}
        annotations:
          summary: An update of a service was rolled back. The cause is in `ww ui` and `ww service ls`.
      - alert: WetwareJobsFailing
        expr: max by (job, cluster) (increase(wetware_cluster_jobs_finished_total{outcome="failed"}[15m])) > 0
        labels: {severity: warning}
        annotations:
          summary: A job failed its last attempt. Its traceback is in `ww ui` and `ww job show`.
      - alert: WetwareFunctionsFailing
        expr: max by (job, cluster) (increase(wetware_cluster_functions_finished_total{outcome="failed"}[15m])) > 0
        labels: {severity: warning}
        annotations:
          summary: A durable function failed. Its traceback is in `ww ui` and `ww function show`.
      - alert: WetwareWorkCannotStart
        expr: max by (job, cluster) (wetware_cluster_problems{kind="blocked"}) > 0
        for: 5m
        labels: {severity: warning}
        annotations:
          summary: No node starts a job or function. The reason is in `ww ui` and `ww doctor`.
      - alert: WetwareJobBacklog
        expr: max by (job, cluster) (wetware_cluster_oldest_waiting_job_age_seconds) > 3600
        labels: {severity: warning}
        annotations:
          summary: A job has been due for over an hour. Add nodes, or raise the queue's concurrency or rate.
      - alert: WetwareActorMessagesFailed
        expr: max by (job, cluster) (wetware_actor_failed_messages) > 0
        labels: {severity: warning}
        annotations:
          summary: A message to a durable actor has failed, or keeps failing. `ww doctor` names its class.
      - alert: WetwareActorMessagesOverdue
        expr: max by (job, cluster) (wetware_actor_oldest_due_message_age_seconds) > 600
        labels: {severity: warning}
        annotations:
          summary: A message to a durable actor has been due for over ten minutes. `ww doctor` names its class.
      - alert: WetwareScheduleMissed
        expr: >-
          max by (job, cluster) (increase(wetware_cluster_schedule_runs_missed_total[15m])) > 0
          or max by (job, cluster) (wetware_cluster_problems{kind="overdue_schedule"}) > 0
        labels: {severity: warning}
        annotations:
          summary: A schedule skipped a run or is overdue. Its runs are in `ww ui`.
      - alert: WetwareApprovalUnanswered
        expr: >-
          max by (job, cluster) (wetware_cluster_oldest_approval_age_seconds) > 3600
          or max by (job, cluster) (wetware_leash_oldest_approval_age_seconds) > 3600
        labels: {severity: warning}
        annotations:
          summary: An approval request has been open for over an hour. Answer it in `ww ui` or with `ww approve`.

  - name: wetware-store
    rules:
      - alert: WetwareStoreVoterLost
        expr: max by (job, cluster) (wetware_store_voters - wetware_store_voters_reachable) > 0
        for: 3m
        labels: {severity: warning}
        annotations:
          summary: A voter of the key-value store is unreachable. `ww kv status` names it.
      - alert: WetwareStoreUnavailable
        expr: >-
          max by (job, cluster) (wetware_store_has_quorum * wetware_store_has_leader) == 0
          or min by (job, cluster) (wetware_store_is_reachable) == 0
        for: 1m
        labels: {severity: critical}
        annotations:
          summary: The key-value store is unavailable, so no work starts. See `ww kv status`.
      - alert: WetwareStoreReplicaLagging
        expr: max by (job, cluster) (wetware_store_committed_index) - on (job, cluster) group_right wetware_store_applied_index > 10000
        for: 10m
        labels: {severity: warning}
        annotations:
          summary: A replica is far behind the leader. Check its disk and network.
      - alert: WetwareStoreNearlyFull
        expr: max by (job, cluster) (wetware_store_size_bytes / wetware_store_size_max_bytes) > 0.8
        for: 5m
        labels: {severity: critical}
        annotations:
          summary: The key-value store is over 80% full. Remove results, or set `keep` on the queues that `ww doctor` names.
      - alert: WetwareStoreWritesSlow
        expr: histogram_quantile(0.99, rate(wetware_store_write_duration_seconds_bucket[5m])) > 0.5
        for: 10m
        labels: {severity: warning}
        annotations:
          summary: Over 1% of writes take more than 0.5 s. Check the disks and network of the voters.
      - alert: WetwareStoreReplicaWarning
        expr: wetware_store_warnings > 0
        for: 5m
        labels: {severity: warning}
        annotations:
          summary: A replica has failed or was set aside, or a node is missing from the policy. See `ww kv status`.

  - name: wetware-node
    rules:
      - alert: WetwareNodeDown
        # Any target that has reported wetware_info counts as a node, whatever its scrape job is called.
        expr: up == 0 and on (job, instance) last_over_time(wetware_info[1d])
        for: 3m
        labels: {severity: critical}
        annotations:
          summary: A node or gateway does not respond to scrapes.
      - alert: WetwareMetricsMissing
        expr: wetware_collector_failures > 0
        for: 5m
        labels: {severity: warning}
        annotations:
          summary: A node cannot collect all metrics, so other alerts may not fire. Run `ww doctor`.
      - alert: WetwareBlobSpaceNearlyFull
        expr: (wetware_blob_space_pinned_bytes or wetware_blob_space_used_bytes) / wetware_blob_space_max_bytes > 0.8
        for: 15m
        labels: {severity: warning}
        annotations:
          summary: Blobs that cannot be evicted fill 80% of the blob space. At 90%, new sandboxes are refused.
      - alert: WetwareEventLoopLagging
        expr: histogram_quantile(0.9, rate(wetware_event_loop_lag_seconds_bucket[5m])) > 0.25
        for: 10m
        labels: {severity: warning}
        annotations:
          summary: A node's event loop is overloaded, which delays all of its calls and heartbeats.
      - alert: WetwareHttpErrors
        expr: >-
          sum by (job, cluster) (rate(wetware_http_responses_total{status="5xx"}[5m]))
          / sum by (job, cluster) (rate(wetware_http_responses_total[5m])) > 0.05
        for: 5m
        labels: {severity: critical}
        annotations:
          summary: Over 5% of HTTP responses are server errors. The logs of services are in `ww ui`.

  - name: wetware-gateway
    rules:
      - alert: WetwareGatewayUnhealthy
        expr: wetware_gateway_healthy == 0
        for: 3m
        labels: {severity: critical}
        annotations:
          summary: A gateway reaches no node, or one of its processes does not respond. See its log.
      - alert: WetwareGatewayErrors
        expr: >-
          sum by (job, cluster) (rate(wetware_gateway_requests_total{outcome=~"failed|unavailable"}[5m]))
          / sum by (job, cluster) (rate(wetware_gateway_requests_total{outcome!~"denied|visit"}[5m])) > 0.05
        for: 5m
        labels: {severity: critical}
        annotations:
          summary: Over 5% of the gateways' requests fail or find no capacity. See their logs, or add nodes.
