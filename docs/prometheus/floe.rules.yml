# Alerts on a floe cluster, for Prometheus 2.42 and newer. Every node is a target; what its job is called is free.
# See ../operate/monitoring.md#alerts.
#
# critical: somebody has to act now. warning: somebody has to act today.
groups:
  - name: floe-cluster
    rules:
      - alert: FloeNodeDown
        # floe_node_info tells which targets are floe's, for a day after one went.
        expr: up == 0 and on (job, instance) last_over_time(floe_node_info[1d])
        for: 1m
        labels:
          severity: critical
        annotations:
          summary: "{{ $labels.instance }} does not answer"
          description: "Restart the node. If it is permanently lost, run `floe remove ID` and add another."
      - alert: FloeNoLeader
        expr: max by (job, cluster) (floe_leader * on (job, instance) group_left (cluster) floe_node_info) == 0
        for: 30s
        labels:
          severity: critical
        annotations:
          summary: "cluster {{ $labels.cluster }} has no leader"
          description: "Events and messages still flow, but changes fail. Restore a majority of the voters: `floe status` at any node says who is missing."
      - alert: FloeMajorityAtRisk
        expr: |
          sum by (job, cluster) (floe_ready * on (job, instance) floe_voter * on (job, instance) group_left (cluster) floe_node_info)
            <= floor(max by (job, cluster) (floe_voters * on (job, instance) group_left (cluster) floe_node_info) / 2) + 1
          and max by (job, cluster) (floe_voters * on (job, instance) group_left (cluster) floe_node_info) >= 3
        for: 5m
        labels:
          severity: warning
        annotations:
          summary: "cluster {{ $labels.cluster }} can lose no further node"
          description: "Only {{ $value }} voters are ready. One more failure loses quorum."
      - alert: FloeNotReady
        expr: floe_ready == 0
        for: 2m
        labels:
          severity: warning
        annotations:
          summary: "{{ $labels.instance }} does not keep up with a leader"
          description: "It is drained, or serves its last state. `floe status` there says why; /readyz does, too."
      - alert: FloeNodesApart
        expr: floe_node_alive == 0 and on (job, node) (up == 1) * on (job, instance) group_left (node) floe_node_info
        for: 1m
        labels:
          severity: warning
        annotations:
          summary: "{{ $labels.instance }} does not reach node {{ $labels.node }}, although it is up"
          description: "The network between the two is cut: the peer port has to be open for tcp and udp, both ways."
      - alert: FloeLeaderChanges
        expr: increase(floe_leader_changes_total[15m]) > 4
        labels:
          severity: warning
        annotations:
          summary: "{{ $labels.instance }} saw {{ $value | printf \"%.0f\" }} leader changes within 15 minutes"
          description: "Slow disks, a busy machine or a bad network cause election timeouts; consider a slower `--timing`."
      - alert: FloeLag
        expr: |
          max by (job, cluster) (floe_raft_commit_index * on (job, instance) group_left (cluster) floe_node_info)
            - on (job, cluster) group_right () (floe_applied_index * on (job, instance) group_left (cluster) floe_node_info) > 1000
        for: 2m
        labels:
          severity: warning
        annotations:
          summary: "{{ $labels.instance }} lacks {{ $value }} changes"
          description: "It delivers by an older graph than the others."
      - alert: FloeGossipSlow
        expr: floe_gossip_health_score >= 4
        for: 5m
        labels:
          severity: warning
        annotations:
          summary: "{{ $labels.instance }} misses gossip deadlines"
          description: "Check it for CPU starvation and packet loss."
      - alert: FloeStateDiffers
        expr: floe_state_differs == 1
        labels:
          severity: critical
        annotations:
          summary: "the state of {{ $labels.instance }} differs from that of the others"
          description: "Keep its data directory for a bug report, and replace the node."
      - alert: FloeVersionsDiffer
        expr: count by (job, cluster) (count by (job, cluster, version) (floe_node_info)) > 1
        for: 2h
        labels:
          severity: warning
        annotations:
          summary: "cluster {{ $labels.cluster }} runs {{ $value }} versions of floe"
          description: "Finish the upgrade: new features wait for the last node."
      - alert: FloeChangesFail
        expr: sum by (job, instance) (increase(floe_change_seconds_count{outcome=~"failed|unknown"}[5m])) > 0
        for: 5m
        labels:
          severity: warning
        annotations:
          summary: "changes through {{ $labels.instance }} fail"
          description: "`floe status` there says why."
      - alert: FloeChangesSlow
        expr: histogram_quantile(0.99, sum by (job, instance, le) (rate(floe_change_seconds_bucket{outcome="done"}[5m]))) > 1
        for: 5m
        labels:
          severity: warning
        annotations:
          summary: "changes through {{ $labels.instance }} take {{ $value | humanizeDuration }}"
          description: "Each change waits for the slowest healthy node: check FloeDiskBusy and the network."

  - name: floe-disk
    rules:
      - alert: FloeStoreFailed
        expr: floe_store_failed == 1
        labels:
          severity: critical
        annotations:
          summary: "the disk of {{ $labels.instance }} failed"
          description: "The node delivers from memory and has withdrawn from Raft. Repair the disk and restart the node."
      - alert: FloeDiskFull
        expr: floe_disk_full == 1
        labels:
          severity: critical
        annotations:
          summary: "{{ $labels.instance }} refuses changes for lack of disk space"
          description: "Free space on the file system of its data directory; the node then resumes."
      - alert: FloeDiskAlmostFull
        expr: floe_disk_free_bytes < 2 * floe_disk_reserve_bytes
        for: 5m
        labels:
          severity: warning
        annotations:
          summary: "{{ $labels.instance }} has {{ $value | humanize1024 }}B of disk left"
          description: "Below the reserve it refuses changes."
      - alert: FloeDiskStalled
        expr: floe_store_stalled_seconds > 1
        for: 15s
        labels:
          severity: critical
        annotations:
          summary: "the disk of {{ $labels.instance }} has not answered for {{ $value | humanizeDuration }}"
          description: "A leader gives up leadership after --disk-stall."
      - alert: FloeDiskBusy
        expr: rate(floe_store_write_seconds_total[5m]) > 0.5
        for: 10m
        labels:
          severity: warning
        annotations:
          summary: "{{ $labels.instance }} waits for its disk {{ $value | humanizePercentage }} of the time"
          description: "Give the data directory a dedicated or faster disk."

  - name: floe-events
    rules:
      - alert: FloeEventsDropped
        expr: sum by (job, instance, reason) (increase(floe_events_dropped_total{reason!="removed"}[5m])) > 0
        labels:
          severity: warning
        annotations:
          summary: "{{ $labels.instance }} dropped events: {{ $labels.reason }}"
          description: "{{ $value | printf \"%.0f\" }} within 5 minutes. `floe top` and `floe subscribers` there say whose."
      - alert: FloePublishesRefused
        expr: increase(floe_publishes_refused_total[5m]) > 0
        labels:
          severity: warning
        annotations:
          summary: "{{ $labels.instance }} refuses publishes to a durable topic"
          description: "`floe status` there says why. If the spool is full, bring back the subscriber or make room."
      - alert: FloeSubscriberFailing
        expr: floe_subscriber_state{state=~"retrying|removing"} > 0
        for: 5m
        labels:
          severity: warning
        annotations:
          summary: "{{ $labels.subscriber }} of topic {{ $labels.topic }} can't be reached from {{ $labels.instance }}"
          description: "`floe subscribers {{ $labels.topic }}` there has the error."
      - alert: FloeSubscriberSlow
        expr: floe_subscriber_oldest_seconds > 30
        for: 1m
        labels:
          severity: warning
        annotations:
          summary: "events for {{ $labels.subscriber }} of topic {{ $labels.topic }} wait {{ $value | humanizeDuration }} at {{ $labels.instance }}"
          description: "Its backlog overflows to disk, and is dropped from when the spool is full."
      - alert: FloeBacklogNearLimit
        expr: >-
          (floe_queue_memory_bytes + floe_spool_bytes) / (floe_queue_memory_limit_bytes + floe_spool_limit_bytes) > 0.75
          or floe_spool_bytes / floe_spool_limit_bytes > 0.75
        for: 1m
        labels:
          severity: warning
        annotations:
          summary: "backlogs take {{ $value | humanizePercentage }} of their space at {{ $labels.instance }}"
          description: "`floe status` lists the largest. Its durable topic refuses events from 80% of the spool on; other events are dropped when memory is full too."
      - alert: FloeSpoolFailing
        expr: increase(floe_spool_errors_total[5m]) > 0
        labels:
          severity: warning
        annotations:
          summary: "the spool of {{ $labels.instance }} fails, hangs or is corrupt"
          description: "The log has the error. Backlogs are limited to memory while it lasts."
      - alert: FloeLinkFailing
        expr: floe_link_state{state=~"retrying|removing"} > 0
        for: 2m
        labels:
          severity: warning
        annotations:
          summary: "the link from {{ $labels.topic }} to {{ $labels.target }} does not get through from {{ $labels.instance }}"
          description: "`floe links {{ $labels.topic }}` there has the error."

  - name: floe-messages
    rules:
      - alert: FloeMessagesDropped
        expr: sum by (job, instance, reason) (increase(floe_messages_dropped_total[5m])) > 0
        labels:
          severity: warning
        annotations:
          summary: "{{ $labels.instance }} dropped RMR messages: {{ $labels.reason }}"
          description: "{{ $value | printf \"%.0f\" }} within 5 minutes. `floe trace message` says where a message would go."
      - alert: FloeEndpointDead
        expr: floe_endpoint_dead == 1
        for: 2m
        labels:
          severity: warning
        annotations:
          summary: "{{ $labels.instance }} does not reach the endpoint {{ $labels.endpoint }}"
          description: "Route groups skip it; messages with no other destination are dropped."
      - alert: FloeAppFailing
        expr: floe_app_failing == 1
        for: 2m
        labels:
          severity: warning
        annotations:
          summary: "{{ $labels.instance }} can't give {{ $labels.app }} its route table"
          description: "`floe routes apps` has the error."
      - alert: FloeAppBehind
        expr: floe_table_version - on (job, instance) group_right () floe_app_version_answered > 0
        for: 1m
        labels:
          severity: warning
        annotations:
          summary: "{{ $labels.app }} uses an outdated route table"
          description: "It did not acknowledge the newest one; `floe routes apps` has more."
      - alert: FloeAppAlarm
        expr: floe_app_alarm == 1
        for: 1m
        labels:
          severity: warning
        annotations:
          summary: "{{ $labels.app }} says that it drops messages"
          description: "It is too slow for what it is sent."

  - name: floe-access
    rules:
      - alert: FloeCertificateEnds
        expr: floe_renewal_due_seconds < 14 * 86400
        labels:
          severity: warning
        annotations:
          summary: "a certificate of {{ $labels.instance }} ({{ $labels.of }}) expires in {{ $value | humanizeDuration }}"
          description: "Replace the file; a node needs no restart. floe status names the certificate or token."
      - alert: FloeCertificateEndsSoon
        expr: floe_renewal_due_seconds{of!~"client|token"} < 2 * 86400
        labels:
          severity: critical
        annotations:
          summary: "a certificate of {{ $labels.instance }} ({{ $labels.of }}) expires in {{ $value | humanizeDuration }}"
          description: "Peers and clients will then reject it. Replace the file; a node needs no restart."
      - alert: FloeConnectionsRefused
        expr: increase(floe_connections_refused_total[5m]) > 0
        labels:
          severity: warning
        annotations:
          summary: "{{ $labels.instance }} has too many connections on {{ $labels.listener }}"
          description: "New clients are turned away."
      - alert: FloeBadInput
        expr: increase(floe_bad_input_total[15m]) > 100
        labels:
          severity: warning
        annotations:
          summary: "{{ $labels.instance }} receives bad input on {{ $labels.listener }}"
          description: "The log says from where. A scanner, a wrong port, or a client of another version."
