# Unit tests of alerts.yaml: promtool test rules alerts_test.yaml
# In each case, nothing fires after 20 minutes, despite brief or small disturbances, and exactly one alert after 40.
rule_files: [alerts.yaml]
evaluation_interval: 1m
tests:
  - name: WetwareServiceCrashLooping
    interval: 1m
    input_series:
      - {series: 'wetware_cluster_problems{kind="crash_loop"}', values: 0x20 1x40}
    promql_expr_test:
      - &quiet {expr: &firing 'count by (alertname) (ALERTS{alertstate="firing"})', eval_time: 20m, exp_samples: []}
      - {expr: *firing, eval_time: 40m, exp_samples: [{labels: '{alertname="WetwareServiceCrashLooping"}', value: 1}]}
  - name: WetwareReplicasUnavailable
    interval: 1m
    input_series:
      - {series: 'wetware_cluster_problems{kind="unavailable"}', values: 0x16 1x3 0 1x40}
    promql_expr_test:
      - *quiet
      - {expr: *firing, eval_time: 40m, exp_samples: [{labels: '{alertname="WetwareReplicasUnavailable"}', value: 1}]}
  - name: WetwareServiceUnhealthy
    interval: 1m
    input_series:
      - {series: 'wetware_cluster_problems{kind="unhealthy"}', values: 0x16 1x3 0 1x40}
    promql_expr_test:
      - *quiet
      - {expr: *firing, eval_time: 40m, exp_samples: [{labels: '{alertname="WetwareServiceUnhealthy"}', value: 1}]}
  - name: WetwareActorMessagesFailed
    interval: 1m
    input_series:
      - {series: wetware_actor_failed_messages, values: 0x20 1x40}
    promql_expr_test:
      - *quiet
      - {expr: *firing, eval_time: 40m, exp_samples: [{labels: '{alertname="WetwareActorMessagesFailed"}', value: 1}]}
  - name: WetwareActorMessagesOverdue
    interval: 1m
    input_series:
      - {series: wetware_actor_oldest_due_message_age_seconds, values: 300x20 700x40}
    promql_expr_test:
      - *quiet
      - {expr: *firing, eval_time: 40m, exp_samples: [{labels: '{alertname="WetwareActorMessagesOverdue"}', value: 1}]}
  - name: WetwareUpdateRolledBack
    interval: 1m
    input_series:
      - {series: 'wetware_cluster_problems{kind="rollback"}', values: 0x20 1x40}
    promql_expr_test:
      - *quiet
      - {expr: *firing, eval_time: 40m, exp_samples: [{labels: '{alertname="WetwareUpdateRolledBack"}', value: 1}]}
  - name: WetwareJobsFailing
    interval: 1m
    input_series:
      - {series: 'wetware_cluster_jobs_finished_total{outcome="failed"}', values: 7x30 8x30}
      - {series: 'wetware_cluster_jobs_finished_total{outcome="done"}', values: 0+9x60}
    promql_expr_test:
      - *quiet
      - {expr: *firing, eval_time: 40m, exp_samples: [{labels: '{alertname="WetwareJobsFailing"}', value: 1}]}
  - name: WetwareFunctionsFailing
    interval: 1m
    input_series:
      - {series: 'wetware_cluster_functions_finished_total{outcome="failed"}', values: 7x30 8x30}
    promql_expr_test:
      - *quiet
      - {expr: *firing, eval_time: 40m, exp_samples: [{labels: '{alertname="WetwareFunctionsFailing"}', value: 1}]}
  - name: WetwareWorkCannotStart
    interval: 1m
    input_series:
      - {series: 'wetware_cluster_problems{kind="blocked"}', values: 0x16 1x3 0 1x40}
    promql_expr_test:
      - *quiet
      - {expr: *firing, eval_time: 40m, exp_samples: [{labels: '{alertname="WetwareWorkCannotStart"}', value: 1}]}
  - name: WetwareJobBacklog
    interval: 1m
    input_series:
      - {series: 'wetware_cluster_oldest_waiting_job_age_seconds', values: 2000+60x60}
    promql_expr_test:
      - *quiet
      - {expr: *firing, eval_time: 40m, exp_samples: [{labels: '{alertname="WetwareJobBacklog"}', value: 1}]}
  - name: WetwareScheduleMissed
    interval: 1m
    input_series:
      - {series: 'wetware_cluster_schedule_runs_missed_total', values: 2x30 3x30}
    promql_expr_test:
      - *quiet
      - {expr: *firing, eval_time: 40m, exp_samples: [{labels: '{alertname="WetwareScheduleMissed"}', value: 1}]}
  - name: WetwareApprovalUnanswered
    interval: 1m
    input_series:
      - {series: 'wetware_cluster_oldest_approval_age_seconds', values: 2000+60x60}
    promql_expr_test:
      - *quiet
      - {expr: *firing, eval_time: 40m, exp_samples: [{labels: '{alertname="WetwareApprovalUnanswered"}', value: 1}]}
  - name: WetwareStoreVoterLost
    interval: 1m
    input_series:
      - {series: 'wetware_store_voters', values: 3x60}
      - {series: 'wetware_store_voters_reachable', values: 3x18 2 2 3 2x40}
    promql_expr_test:
      - *quiet
      - {expr: *firing, eval_time: 40m, exp_samples: [{labels: '{alertname="WetwareStoreVoterLost"}', value: 1}]}
  - name: WetwareStoreUnavailable
    interval: 1m
    input_series:
      - {series: 'wetware_store_has_quorum', values: 1x60}
      - {series: 'wetware_store_has_leader', values: 1x19 0 1 0x40}
    promql_expr_test:
      - *quiet
      - {expr: *firing, eval_time: 40m, exp_samples: [{labels: '{alertname="WetwareStoreUnavailable"}', value: 1}]}
  - name: WetwareStoreUnavailable
    interval: 1m
    input_series:
      - {series: 'wetware_store_is_reachable', values: 1x19 0 1 0x40}
    promql_expr_test:
      - *quiet
      - {expr: *firing, eval_time: 40m, exp_samples: [{labels: '{alertname="WetwareStoreUnavailable"}', value: 1}]}
  - name: WetwareStoreReplicaLagging
    interval: 1m
    input_series:
      - {series: 'wetware_store_committed_index', values: 0x20 50000x40}
      - {series: 'wetware_store_applied_index', values: 0x60}
    promql_expr_test:
      - *quiet
      - {expr: *firing, eval_time: 40m, exp_samples: [{labels: '{alertname="WetwareStoreReplicaLagging"}', value: 1}]}
  - name: WetwareStoreNearlyFull
    interval: 1m
    input_series:
      - {series: 'wetware_store_size_bytes', values: 70x20 90x40}
      - {series: 'wetware_store_size_max_bytes', values: 100x60}
    promql_expr_test:
      - *quiet
      - {expr: *firing, eval_time: 40m, exp_samples: [{labels: '{alertname="WetwareStoreNearlyFull"}', value: 1}]}
  - name: WetwareStoreWritesSlow
    interval: 1m
    input_series:
      - {series: 'wetware_store_write_duration_seconds_bucket{le="0.1"}', values: 0+9x20 180x40}
      - {series: 'wetware_store_write_duration_seconds_bucket{le="1.0"}', values: 0+9x60}
      - {series: 'wetware_store_write_duration_seconds_bucket{le="+Inf"}', values: 0+9x60}
    promql_expr_test:
      - *quiet
      - {expr: *firing, eval_time: 40m, exp_samples: [{labels: '{alertname="WetwareStoreWritesSlow"}', value: 1}]}
  - name: WetwareStoreReplicaWarning
    interval: 1m
    input_series:
      - {series: 'wetware_store_warnings', values: 0x20 1x40}
    promql_expr_test:
      - *quiet
      - {expr: *firing, eval_time: 40m, exp_samples: [{labels: '{alertname="WetwareStoreReplicaWarning"}', value: 1}]}
  - name: WetwareNodeDown
    interval: 1m
    input_series:
      - {series: 'up', values: 1x20 0x40}
      - {series: 'wetware_info', values: 1x20}
    promql_expr_test:
      - *quiet
      - {expr: *firing, eval_time: 40m, exp_samples: [{labels: '{alertname="WetwareNodeDown"}', value: 1}]}
  - name: WetwareMetricsMissing
    interval: 1m
    input_series:
      - {series: 'wetware_collector_failures', values: 0x20 1x40}
    promql_expr_test:
      - *quiet
      - {expr: *firing, eval_time: 40m, exp_samples: [{labels: '{alertname="WetwareMetricsMissing"}', value: 1}]}
  - name: WetwareBlobSpaceNearlyFull
    interval: 1m
    input_series:
      - {series: 'wetware_blob_space_used_bytes', values: 99x60}
      - {series: 'wetware_blob_space_pinned_bytes', values: 50x20 85x40}
      - {series: 'wetware_blob_space_max_bytes', values: 100x60}
    promql_expr_test:
      - *quiet
      - {expr: *firing, eval_time: 40m, exp_samples: [{labels: '{alertname="WetwareBlobSpaceNearlyFull"}', value: 1}]}
  - name: WetwareEventLoopLagging
    interval: 1m
    input_series:
      - {series: 'wetware_event_loop_lag_seconds_bucket{le="0.1"}', values: 0+9x20 180x40}
      - {series: 'wetware_event_loop_lag_seconds_bucket{le="1.0"}', values: 0+9x60}
      - {series: 'wetware_event_loop_lag_seconds_bucket{le="+Inf"}', values: 0+9x60}
    promql_expr_test:
      - *quiet
      - {expr: *firing, eval_time: 40m, exp_samples: [{labels: '{alertname="WetwareEventLoopLagging"}', value: 1}]}
  - name: WetwareHttpErrors
    interval: 1m
    input_series:
      - {series: 'wetware_http_responses_total{status="2xx"}', values: 0+100x60}
      - {series: 'wetware_http_responses_total{status="5xx"}', values: 0+1x20 40+20x40}
    promql_expr_test:
      - *quiet
      - {expr: *firing, eval_time: 40m, exp_samples: [{labels: '{alertname="WetwareHttpErrors"}', value: 1}]}
  - name: WetwareGatewayUnhealthy
    interval: 1m
    input_series:
      - {series: 'wetware_gateway_healthy', values: 1x18 0x1 1 0x40}
    promql_expr_test:
      - *quiet
      - {expr: *firing, eval_time: 40m, exp_samples: [{labels: '{alertname="WetwareGatewayUnhealthy"}', value: 1}]}
  - name: WetwareGatewayErrors
    interval: 1m
    input_series:
      - {series: 'wetware_gateway_requests_total{outcome="ok"}', values: 0+100x60}
      - {series: 'wetware_gateway_requests_total{outcome="denied"}', values: 0+1000x60}
      - {series: 'wetware_gateway_requests_total{outcome="failed"}', values: 0+1x20 24+4x40}
      - {series: 'wetware_gateway_requests_total{outcome="unavailable"}', values: 0+1x20 24+4x40}
    promql_expr_test:
      - *quiet
      - {expr: *firing, eval_time: 40m, exp_samples: [{labels: '{alertname="WetwareGatewayErrors"}', value: 1}]}
  - name: a condition that all nodes report fires one alert
    interval: 1m
    input_series:
      - {series: 'wetware_cluster_problems{kind="crash_loop", job="wetware", instance="a"}', values: 1x10}
      - {series: 'wetware_cluster_problems{kind="crash_loop", job="wetware", instance="b"}', values: 1x10}
      - {series: 'wetware_cluster_problems{kind="crash_loop", job="wetware", instance="c"}', values: 1x10}
    promql_expr_test:
      - {expr: *firing, eval_time: 10m, exp_samples: [{labels: '{alertname="WetwareServiceCrashLooping"}', value: 1}]}
