# What each alert is for, and that it is silent while all is well:
#   promtool test rules floe.test.yml
rule_files:
  - floe.rules.yml
evaluation_interval: 15s

tests:
  # Three nodes that do their work.
  - name: all is well
    interval: 15s
    input_series:
      - {series: 'up{job="floe", instance="a"}', values: "1x80"}
      - {series: 'up{job="floe", instance="b"}', values: "1x80"}
      - {series: 'up{job="floe", instance="c"}', values: "1x80"}
      - {series: 'up{job="other", instance="z"}', values: "0x80"}
      - {series: 'floe_node_info{job="floe", instance="a", node="n1", cluster="C", version="1"}', values: "1x80"}
      - {series: 'floe_node_info{job="floe", instance="b", node="n2", cluster="C", version="1"}', values: "1x80"}
      - {series: 'floe_node_info{job="floe", instance="c", node="n3", cluster="C", version="1"}', values: "1x80"}
      - {series: 'floe_leader{job="floe", instance="a"}', values: "1x80"}
      - {series: 'floe_leader{job="floe", instance="b"}', values: "0x80"}
      - {series: 'floe_leader{job="floe", instance="c"}', values: "0x80"}
      - {series: 'floe_ready{job="floe", instance="a"}', values: "1x80"}
      - {series: 'floe_ready{job="floe", instance="b"}', values: "1x80"}
      - {series: 'floe_ready{job="floe", instance="c"}', values: "1x80"}
      - {series: 'floe_voter{job="floe", instance="a"}', values: "1x80"}
      - {series: 'floe_voter{job="floe", instance="b"}', values: "1x80"}
      - {series: 'floe_voter{job="floe", instance="c"}', values: "1x80"}
      - {series: 'floe_voters{job="floe", instance="a"}', values: "3x80"}
      - {series: 'floe_node_alive{job="floe", instance="a", node="n2"}', values: "1x80"}
      - {series: 'floe_raft_commit_index{job="floe", instance="a"}', values: "0+100x80"}
      - {series: 'floe_applied_index{job="floe", instance="a"}', values: "0+100x80"}
      - {series: 'floe_applied_index{job="floe", instance="b"}', values: "0+100x80"}
      - {series: 'floe_leader_changes_total{job="floe", instance="a"}', values: "1x80"}
      - {series: 'floe_gossip_health_score{job="floe", instance="a"}', values: "0x80"}
      - {series: 'floe_state_differs{job="floe", instance="a"}', values: "0x80"}
      - {series: 'floe_change_seconds_count{job="floe", instance="a", outcome="failed"}', values: "7x80"}
      - {series: 'floe_change_seconds_bucket{job="floe", instance="a", outcome="done", le="0.002"}', values: "0+100x80"}
      - {series: 'floe_change_seconds_bucket{job="floe", instance="a", outcome="done", le="+Inf"}', values: "0+100x80"}
      - {series: 'floe_store_failed{job="floe", instance="a"}', values: "0x80"}
      - {series: 'floe_disk_full{job="floe", instance="a"}', values: "0x80"}
      - {series: 'floe_disk_free_bytes{job="floe", instance="a"}', values: "100000000x80"}
      - {series: 'floe_disk_reserve_bytes{job="floe", instance="a"}', values: "16000000x80"}
      - {series: 'floe_store_stalled_seconds{job="floe", instance="a"}', values: "0x80"}
      - {series: 'floe_store_write_seconds_total{job="floe", instance="a"}', values: "0+1x80"}
      - {series: 'floe_events_dropped_total{job="floe", instance="a", face="ice", reason="queue_full"}', values: "5x80"}
      - {series: 'floe_events_dropped_total{job="floe", instance="a", face="ice", reason="removed"}', values: "0+5x80"}
      - {series: 'floe_subscriber_state{job="floe", instance="a", topic="T", subscriber="s", state="active"}', values: "1x80"}
      - {series: 'floe_subscriber_oldest_seconds{job="floe", instance="a", topic="T", subscriber="s"}', values: "0x80"}
      - {series: 'floe_queue_memory_bytes{job="floe", instance="a"}', values: "200x80"}
      - {series: 'floe_queue_memory_limit_bytes{job="floe", instance="a"}', values: "256x80"}
      - {series: 'floe_spool_bytes{job="floe", instance="a"}', values: "1000x80"}
      - {series: 'floe_spool_limit_bytes{job="floe", instance="a"}', values: "4096x80"}
      - {series: 'floe_spool_errors_total{job="floe", instance="a"}', values: "3x80"}
      - {series: 'floe_publishes_refused_total{job="floe", instance="a"}', values: "3x80"}
      - {series: 'floe_json_failures_total{job="floe", instance="a", client="subscriber"}', values: "3x80"}
      - {series: 'floe_json_failures_total{job="floe", instance="a", client="publisher"}', values: "0+1x80"}
      - {series: 'floe_link_state{job="floe", instance="a", topic="T", target="west/T", state="active"}', values: "1x80"}
      - {series: 'floe_messages_dropped_total{job="floe", instance="a", reason="no_entry"}', values: "5x80"}
      - {series: 'floe_endpoint_dead{job="floe", instance="a", endpoint="e:1"}', values: "0x80"}
      - {series: 'floe_app_failing{job="floe", instance="a", app="x"}', values: "0x80"}
      - {series: 'floe_table_version{job="floe", instance="a"}', values: "50x80"}
      - {series: 'floe_app_version_answered{job="floe", instance="a", app="x"}', values: "50x80"}
      - {series: 'floe_app_alarm{job="floe", instance="a", app="x"}', values: "0x80"}
      - {series: 'floe_tls_expiry_seconds{job="floe", instance="a", of="node"}', values: "28000x80"} # a new one for eight hours
      - {series: 'floe_connections_refused_total{job="floe", instance="a", listener="tcp"}', values: "3x80"}
      - {series: 'floe_bad_input_total{job="floe", instance="a", listener="tcp"}', values: "0+1x80"}
    promql_expr_test:
      - {expr: 'count(ALERTS) or vector(0)', eval_time: 20m, exp_samples: [{labels: "{}", value: 0}]}

  # n3 is killed: it does not answer, and the two that are left may lose no further one.
  - name: a node is gone
    interval: 15s
    input_series:
      - {series: 'up{job="floe", instance="a"}', values: "1x40"}
      - {series: 'up{job="floe", instance="b"}', values: "1x40"}
      - {series: 'up{job="floe", instance="c"}', values: "1x4 0x36"}
      - {series: 'floe_node_info{job="floe", instance="a", node="n1", cluster="C", version="1"}', values: "1x40"}
      - {series: 'floe_node_info{job="floe", instance="b", node="n2", cluster="C", version="1"}', values: "1x40"}
      - {series: 'floe_node_info{job="floe", instance="c", node="n3", cluster="C", version="1"}', values: "1x4 stale"}
      - {series: 'floe_ready{job="floe", instance="a"}', values: "1x40"}
      - {series: 'floe_ready{job="floe", instance="b"}', values: "1x40"}
      - {series: 'floe_ready{job="floe", instance="c"}', values: "1x4 stale"}
      - {series: 'up{job="floe", instance="d"}', values: "1x40"} # it is ready, and does not vote
      - {series: 'floe_node_info{job="floe", instance="d", node="n4", cluster="C", version="1"}', values: "1x40"}
      - {series: 'floe_ready{job="floe", instance="d"}', values: "1x40"}
      - {series: 'floe_voter{job="floe", instance="a"}', values: "1x40"}
      - {series: 'floe_voter{job="floe", instance="b"}', values: "1x40"}
      - {series: 'floe_voter{job="floe", instance="c"}', values: "1x4 stale"}
      - {series: 'floe_voter{job="floe", instance="d"}', values: "0x40"}
      - {series: 'floe_voters{job="floe", instance="a"}', values: "3x40"}
      - {series: 'floe_leader{job="floe", instance="a"}', values: "1x40"}
      - {series: 'floe_node_alive{job="floe", instance="a", node="n3"}', values: "1x4 0x36"}
    alert_rule_test:
      - alertname: FloeNodeDown
        eval_time: 1m30s
      - alertname: FloeNodeDown
        eval_time: 3m
        exp_alerts:
          - exp_labels: {severity: critical, job: floe, instance: c}
            exp_annotations: {summary: "c does not answer", description: "Its queued events wait, and the cluster may tolerate fewer failures. Run `floe status` at another node. Restart the node, or replace it if it is permanently lost. If it has left the cluster, remove its scrape target."}
      - alertname: FloeMajorityAtRisk
        eval_time: 8m
        exp_alerts:
          - exp_labels: {severity: warning, job: floe, cluster: C}
            exp_annotations: {summary: "cluster C can lose no further node", description: "Only 2 voters are ready, so one more failure loses quorum. `floe status` says which to bring back."}
      - alertname: FloeNodesApart # it is gone, not cut off
        eval_time: 8m
      - alertname: FloeNoLeader
        eval_time: 8m

  # Everything else goes wrong at once.
  - name: all is wrong
    interval: 15s
    input_series:
      - {series: 'up{job="floe", instance="a"}', values: "1x80"}
      - {series: 'up{job="floe", instance="b"}', values: "1x80"}
      - {series: 'floe_node_info{job="floe", instance="a", node="n1", cluster="C", version="1"}', values: "1x80"}
      - {series: 'floe_node_info{job="floe", instance="b", node="n2", cluster="C", version="2"}', values: "1x80"}
      - {series: 'floe_leader{job="floe", instance="a"}', values: "0x80"}
      - {series: 'floe_leader{job="floe", instance="b"}', values: "0x80"}
      - {series: 'floe_ready{job="floe", instance="a"}', values: "0x80"}
      - {series: 'floe_node_alive{job="floe", instance="a", node="n2"}', values: "0x80"}
      - {series: 'floe_raft_commit_index{job="floe", instance="a"}', values: "5000x80"}
      - {series: 'floe_applied_index{job="floe", instance="b"}', values: "3000x80"}
      - {series: 'floe_leader_changes_total{job="floe", instance="a"}', values: "0+1x80"}
      - {series: 'floe_gossip_health_score{job="floe", instance="a"}', values: "5x80"}
      - {series: 'floe_state_differs{job="floe", instance="a"}', values: "1x80"}
      - {series: 'floe_change_seconds_count{job="floe", instance="a", outcome="unknown"}', values: "0+1x80"}
      - {series: 'floe_change_seconds_bucket{job="floe", instance="a", outcome="done", le="1.024"}', values: "0+1x80"}
      - {series: 'floe_change_seconds_bucket{job="floe", instance="a", outcome="done", le="4.096"}', values: "0+10x80"}
      - {series: 'floe_change_seconds_bucket{job="floe", instance="a", outcome="done", le="+Inf"}', values: "0+10x80"}
      - {series: 'floe_store_failed{job="floe", instance="a"}', values: "1x80"}
      - {series: 'floe_disk_full{job="floe", instance="a"}', values: "1x80"}
      - {series: 'floe_disk_free_bytes{job="floe", instance="a"}', values: "20000000x80"}
      - {series: 'floe_disk_reserve_bytes{job="floe", instance="a"}', values: "16000000x80"}
      - {series: 'floe_store_stalled_seconds{job="floe", instance="a"}', values: "4x80"}
      - {series: 'floe_store_write_seconds_total{job="floe", instance="a"}', values: "0+12x80"}
      - {series: 'floe_events_dropped_total{job="floe", instance="a", face="ice", reason="queue_full"}', values: "0+5x80"}
      - {series: 'floe_subscriber_state{job="floe", instance="a", topic="T", subscriber="s", state="retrying"}', values: "1x80"}
      - {series: 'floe_subscriber_oldest_seconds{job="floe", instance="a", topic="T", subscriber="s"}', values: "90x80"}
      - {series: 'floe_queue_memory_bytes{job="floe", instance="a"}', values: "200x80"}
      - {series: 'floe_queue_memory_limit_bytes{job="floe", instance="a"}', values: "256x80"}
      - {series: 'floe_spool_bytes{job="floe", instance="a"}', values: "3500x80"}
      - {series: 'floe_spool_limit_bytes{job="floe", instance="a"}', values: "4096x80"}
      - {series: 'floe_spool_errors_total{job="floe", instance="a"}', values: "0+1x80"}
      - {series: 'floe_publishes_refused_total{job="floe", instance="a"}', values: "0+1x80"}
      - {series: 'floe_json_failures_total{job="floe", instance="a", client="subscriber"}', values: "0+1x80"}
      - {series: 'floe_link_state{job="floe", instance="a", topic="T", target="west/T", state="retrying"}', values: "1x80"}
      - {series: 'floe_messages_dropped_total{job="floe", instance="a", reason="no_entry"}', values: "0+5x80"}
      - {series: 'floe_endpoint_dead{job="floe", instance="a", endpoint="e:1"}', values: "1x80"}
      - {series: 'floe_app_failing{job="floe", instance="a", app="x"}', values: "1x80"}
      - {series: 'floe_table_version{job="floe", instance="a"}', values: "50x80"}
      - {series: 'floe_app_version_answered{job="floe", instance="a", app="x"}', values: "40x80"}
      - {series: 'floe_app_alarm{job="floe", instance="a", app="x"}', values: "1x80"}
      - {series: 'floe_renewal_due_seconds{job="floe", instance="a", of="node"}', values: "100000x80"}
      - {series: 'floe_connections_refused_total{job="floe", instance="a", listener="tcp"}', values: "0+1x80"}
      - {series: 'floe_bad_input_total{job="floe", instance="a", listener="tcp"}', values: "0+5x80"}
      - {series: 'process_start_time_seconds{job="floe", instance="a"}', values: "0+15x80"}
      - {series: 'floe_access_denied_total{job="floe", instance="a", protocol="ice", permission="publish"}', values: "0+1x80"}
      - {series: 'floe_warning{job="floe", instance="a", code="standby"}', values: "0x80"}
    promql_expr_test:
      - expr: 'count by (alertname) (ALERTS{alertstate="firing"})'
        eval_time: 20m
        exp_samples:
          - {labels: '{alertname="FloeNoLeader"}', value: 1}
          - {labels: '{alertname="FloeNotReady"}', value: 1}
          - {labels: '{alertname="FloeNodesApart"}', value: 1}
          - {labels: '{alertname="FloeLeaderChanges"}', value: 1}
          - {labels: '{alertname="FloeLag"}', value: 1}
          - {labels: '{alertname="FloeGossipSlow"}', value: 1}
          - {labels: '{alertname="FloeStateDiffers"}', value: 1}
          - {labels: '{alertname="FloeChangesFail"}', value: 1}
          - {labels: '{alertname="FloeChangesSlow"}', value: 1}
          - {labels: '{alertname="FloeStoreFailed"}', value: 1}
          - {labels: '{alertname="FloeDiskFull"}', value: 1}
          - {labels: '{alertname="FloeDiskAlmostFull"}', value: 1}
          - {labels: '{alertname="FloeDiskStalled"}', value: 1}
          - {labels: '{alertname="FloeDiskBusy"}', value: 1}
          - {labels: '{alertname="FloeEventsDropped"}', value: 1}
          - {labels: '{alertname="FloeEventsNotConverted"}', value: 1}
          - {labels: '{alertname="FloePublishesRefused"}', value: 1}
          - {labels: '{alertname="FloeSubscriberFailing"}', value: 1}
          - {labels: '{alertname="FloeSubscriberSlow"}', value: 1}
          - {labels: '{alertname="FloeBacklogNearLimit"}', value: 1}
          - {labels: '{alertname="FloeSpoolFailing"}', value: 1}
          - {labels: '{alertname="FloeLinkFailing"}', value: 1}
          - {labels: '{alertname="FloeMessagesDropped"}', value: 1}
          - {labels: '{alertname="FloeEndpointDead"}', value: 1}
          - {labels: '{alertname="FloeAppFailing"}', value: 1}
          - {labels: '{alertname="FloeAppBehind"}', value: 1}
          - {labels: '{alertname="FloeAppAlarm"}', value: 1}
          - {labels: '{alertname="FloeCertificateEnds"}', value: 1}
          - {labels: '{alertname="FloeCertificateEndsSoon"}', value: 1}
          - {labels: '{alertname="FloeConnectionsRefused"}', value: 1}
          - {labels: '{alertname="FloeBadInput"}', value: 1}
          - {labels: '{alertname="FloeNodeRestarts"}', value: 1}
          - {labels: '{alertname="FloePublishesDenied"}', value: 1}

  - name: an upgrade is not finished
    interval: 1m
    input_series:
      - {series: 'floe_node_info{job="floe", instance="a", node="n1", cluster="C", version="1"}', values: "1x125"}
      - {series: 'floe_node_info{job="floe", instance="b", node="n2", cluster="C", version="2"}', values: "1x125"}
    promql_expr_test:
      - expr: 'count by (alertname) (ALERTS{alertstate="firing"})'
        eval_time: 2h1m
        exp_samples:
          - {labels: '{alertname="FloeVersionsDiffer"}', value: 1}

  - name: a rolling restart moves the leader at each step
    interval: 15s
    input_series:
      - {series: 'floe_leader_changes_total{job="floe", instance="a"}', values: "1x4 2 2 3 3 1 1 2x20"}
    promql_expr_test:
      - {expr: 'count_over_time(ALERTS{alertstate="firing"}[7m])', eval_time: 7m, exp_samples: []}

  - name: a durable backlog nears its share of a small spool
    interval: 15s
    input_series:
      - {series: 'floe_queue_memory_bytes{job="floe", instance="a"}', values: "0x20"}
      - {series: 'floe_queue_memory_limit_bytes{job="floe", instance="a"}', values: "256x20"}
      - {series: 'floe_spool_bytes{job="floe", instance="a"}', values: "800x20"}
      - {series: 'floe_spool_limit_bytes{job="floe", instance="a"}', values: "1024x20"}
    promql_expr_test:
      - expr: count(ALERTS{alertname="FloeBacklogNearLimit", alertstate="firing"})
        eval_time: 3m
        exp_samples:
          - {labels: '{}', value: 1}

  - name: each lasting problem raises one alert for its cluster, until it ends
    interval: 15s
    input_series:
      - {series: 'floe_node_info{job="floe", instance="a", node="n1", cluster="C", version="1"}', values: "1x40"}
      - {series: 'floe_node_info{job="floe", instance="b", node="n2", cluster="C", version="1"}', values: "1x40"}
      - {series: 'floe_problem{job="floe", instance="a", code="events_stranded"}', values: "1x20 0x20"}
      - {series: 'floe_problem{job="floe", instance="b", code="events_stranded"}', values: "1x20 0x20"}
      - {series: 'floe_problem{job="floe", instance="a", code="events_lost"}', values: "1x20 0x20"}
      - {series: 'floe_problem{job="floe", instance="a", code="routes"}', values: "0x40"}
      - {series: 'floe_problem{job="floe", instance="b", code="routes"}', values: "1x20 0x20"}
      - {series: 'floe_problem{job="floe", instance="a", code="spool"}', values: "0x40"}
    promql_expr_test:
      - expr: count by (alertname, code, severity) (ALERTS{alertstate="firing"})
        eval_time: 4m
        exp_samples:
          - {labels: '{alertname="FloeProblem", code="events_lost", severity="critical"}', value: 1}
          - {labels: '{alertname="FloeProblem", code="events_stranded", severity="critical"}', value: 1}
          - {labels: '{alertname="FloeProblem", code="routes", severity="warning"}', value: 1}
      - {expr: ALERTS, eval_time: 6m, exp_samples: []}

  - name: routine work raises no alert
    interval: 15s
    input_series:
      - {series: 'floe_node_info{job="floe", instance="a", node="n1", cluster="C", version="1"}', values: "1x40"}
      - {series: 'floe_problem{job="floe", instance="a", code="delivery_stuck"}', values: "0x4 1x8 0x26"}
      - {series: 'floe_warning{job="floe", instance="a", code="discarded"}', values: "1x40"}
      - {series: 'floe_warning{job="floe", instance="a", code="standby"}', values: "1x40"}
      - {series: 'floe_table_version{job="floe", instance="a"}', values: "50x40"}
      - {series: 'floe_app_version_answered{job="floe", instance="a", app="x"}', values: "0x40"}
      - {series: 'floe_app_failing{job="floe", instance="a", app="x"}', values: "1x40"}
      - {series: 'floe_events_dropped_total{job="floe", instance="a", face="ice", reason="expired"}', values: "0+5x40"}
      - {series: 'floe_access_denied_total{job="floe", instance="a", protocol="ice", permission="publish"}', values: "0x4 1x35"}
      - {series: 'process_start_time_seconds{job="floe", instance="a"}', values: "1x9 2x9 3x9 4x10"}
      - {series: 'process_start_time_seconds{job="other", instance="z"}', values: "0+15x40"}
    promql_expr_test:
      - {expr: 'count_over_time(ALERTS{alertstate="firing"}[10m])', eval_time: 10m, exp_samples: []}

  - name: a hidden subscriber raises an alert without its name
    interval: 15s
    input_series:
      - {series: 'floe_subscriber_state{job="floe", instance="a", state="retrying"}', values: "1x40"}
    alert_rule_test:
      - alertname: FloeSubscriberFailing
        eval_time: 6m
        exp_alerts:
          - exp_labels: {severity: warning, job: floe, instance: a, state: retrying}
            exp_annotations:
              summary: "a subscriber can't be reached from a"
              description: "Its backlog grows. If the subscription is removed, that is discarded, or set aside if it is durable. `floe subscribers` there has the error. Restart the subscriber, or unsubscribe it."

  - name: a group without workers is told apart from one whose workers lag
    interval: 15s
    input_series:
      - {series: 'floe_group_oldest_seconds{job="floe", instance="a", topic="T", group="absent"}', values: "90x40"}
      - {series: 'floe_group_workers{job="floe", instance="a", topic="T", group="absent"}', values: "0x40"}
      - {series: 'floe_group_oldest_seconds{job="floe", instance="a", topic="T", group="silent"}', values: "90x40"}
      - {series: 'floe_group_workers{job="floe", instance="a", topic="T", group="silent"}', values: "2x40"}
      - {series: 'floe_group_oldest_seconds{job="floe", instance="a", topic="T", group="idle"}', values: "0x40"}
      - {series: 'floe_group_workers{job="floe", instance="a", topic="T", group="idle"}', values: "0x40"}
      - {series: 'floe_group_oldest_seconds{job="floe", instance="hidden"}', values: "90x40"}
      - {series: 'floe_group_oldest_seconds{job="floe", instance="deserted"}', values: "90x40"}
      - {series: 'floe_group_workers{job="floe", instance="deserted"}', values: "0x40"}
    promql_expr_test:
      - expr: 'count by (alertname, group) (ALERTS{alertstate="firing", alertname=~"FloeGroup.*"})'
        eval_time: 5m
        exp_samples:
          - {labels: '{alertname="FloeGroupWithoutWorkers", group="absent"}', value: 1}
          - {labels: '{alertname="FloeGroupWithoutWorkers"}', value: 1}
          - {labels: '{alertname="FloeGroupSlow", group="silent"}', value: 1}
          - {labels: '{alertname="FloeGroupSlow"}', value: 1}

  - name: a dead node's scrape target is gone
    interval: 15s
    input_series:
      - {series: 'up{job="floe", instance="a"}', values: "1x60"}
      - {series: 'up{job="floe", instance="c"}', values: "1x4 stale"}
      - {series: 'up{job="floe", instance="d"}', values: "_x40 1x20"}
      - {series: 'floe_node_info{job="floe", instance="a", node="n1", cluster="C", version="1"}', values: "1x60"}
      - {series: 'floe_node_info{job="floe", instance="c", node="n3", cluster="C", version="1"}', values: "1x4 stale"}
      - {series: 'floe_node_info{job="floe", instance="d", node="n3", cluster="C", version="1"}', values: "_x40 1x20"}
      - {series: 'floe_node_alive{job="floe", instance="a", node="n3"}', values: "1x4 0x35 1x20"}
    alert_rule_test:
      - alertname: FloeNodeDown
        eval_time: 4m
      - alertname: FloeNodeDown
        eval_time: 5m
        exp_alerts:
          - exp_labels: {severity: critical, job: floe, cluster: C, node: n3}
            exp_annotations:
              summary: "node n3 of cluster C is down, and has no scrape target"
              description: "Its queued events wait, and the cluster may tolerate fewer failures. Run `floe status` at another node. Start the node, or replace it if it is permanently lost."
      - alertname: FloeNodeDown
        eval_time: 11m

  - name: a dead node raises one alert, although another cluster has a node of that name
    interval: 15s
    input_series:
      - {series: 'up{job="floe", instance="c"}', values: "1x4 0x36"}
      - {series: 'up{job="floe", instance="z"}', values: "1x40"}
      - {series: 'floe_node_info{job="floe", instance="a", node="n1", cluster="C", version="1"}', values: "1x40"}
      - {series: 'floe_node_info{job="floe", instance="c", node="n3", cluster="C", version="1"}', values: "1x4 stale"}
      - {series: 'floe_node_info{job="floe", instance="z", node="n3", cluster="D", version="1"}', values: "1x40"}
      - {series: 'floe_node_alive{job="floe", instance="a", node="n3"}', values: "1x4 0x36"}
    promql_expr_test:
      - expr: 'count by (alertname, instance) (ALERTS)'
        eval_time: 8m
        exp_samples:
          - {labels: '{alertname="FloeNodeDown", instance="c"}', value: 1}

  - name: events wait for a link or a stream, and not only for a queue group
    interval: 15s
    input_series:
      - {series: 'floe_warning{job="floe", instance="growing", code="backlog"}', values: "1x60"}
      - {series: 'floe_warning{job="floe", instance="burst", code="backlog"}', values: "0x60"}
      - {series: 'floe_link_oldest_seconds{job="floe", instance="burst"}', values: "0+15x40 0x20"}
      - {series: 'floe_link_oldest_seconds{job="floe", instance="behind"}', values: "0+15x60"}
      - {series: 'floe_group_oldest_seconds{job="floe", instance="behind", topic="T", group="nightly"}', values: "0+15x60"}
      - {series: 'floe_group_oldest_seconds{job="floe", instance="growing", topic="T", group="prompt"}', values: "1x60"}
      - {series: 'floe_warning{job="floe", instance="group", code="backlog"}', values: "1x60"}
      - {series: 'floe_group_oldest_seconds{job="floe", instance="group", topic="T", group="nightly"}', values: "0+15x60"}
      - {series: 'floe_stream_oldest_seconds{job="floe", instance="stream", kind="node", receiver="n2"}', values: "0+15x60"}
      - {series: 'floe_stream_oldest_seconds{job="floe", instance="burst", kind="node", receiver="n2"}', values: "0+15x8 0x52"}
    promql_expr_test:
      - expr: 'count by (instance) (count_over_time(ALERTS{alertname="FloeEventsWait", alertstate="firing"}[15m]))'
        eval_time: 14m
        exp_samples:
          - {labels: '{instance="growing"}', value: 1}
          - {labels: '{instance="behind"}', value: 1}
          - {labels: '{instance="stream"}', value: 1}
