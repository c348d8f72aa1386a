# Alerts on a floe cluster, for Prometheus 2.42 and newer. Every node is a target; what its job is called is free.
# ../reference/alerts.md is generated from this file. A summary says what is wrong. A description says what is at risk,
# and which command comes first.
#
# critical: somebody has to act now. warning: somebody has to act today.
groups:
  # These two rules cover every code, so a problem that no specific rule detects still raises an alert. Three minutes
  # outlast the restart of a linked cluster, and leave seven of the ten minutes for which a loss is reported.
  - name: floe-status
    rules:
      - alert: FloeProblem
        expr: |
          max by (job, cluster, code) (
            floe_problem{code=~"events_lost|events_stranded"} * on (job, instance) group_left (cluster) floe_node_info
          ) == 1
        for: 3m
        labels:
          severity: critical
        annotations:
          summary: "cluster {{ $labels.cluster }} has lost or stranded events: {{ $labels.code }}"
          description: "Subscribers or queue groups lack these events. Run `floe status` now, because the report of a loss ends after ten minutes."
      - alert: FloeProblem
        expr: |
          max by (job, cluster, code) (
            floe_problem{code!~"events_lost|events_stranded"} * on (job, instance) group_left (cluster) floe_node_info
          ) == 1
        for: 3m
        labels:
          severity: warning
        annotations:
          summary: "cluster {{ $labels.cluster }} has a problem: {{ $labels.code }}"
          description: "The manual's alert reference gives the risk of each code. `floe status` names the node and the remedy."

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
          description: "Its queued events wait, and the cluster may tolerate fewer failures. Run `floe status` at another node. Restart the node, or replace it if it is permanently lost. If it has left the cluster, remove its scrape target."
      - alert: FloeNodeDown
        # For members without a scrape target, such as an evicted pod. Three minutes outlast the move of a pod.
        expr: |
          min by (job, cluster, node) (floe_node_alive * on (job, instance) group_left (cluster) floe_node_info) == 0
          unless on (job, cluster, node) floe_node_info
          unless on (job, cluster, node) (last_over_time(floe_node_info[1d]) and on (job, instance) up == 0)
        for: 3m
        labels:
          severity: critical
        annotations:
          summary: "node {{ $labels.node }} of cluster {{ $labels.cluster }} is down, and has no scrape target"
          description: "Its queued events wait, and the cluster may tolerate fewer failures. Run `floe status` at another node. Start the node, or replace it if it is permanently lost."
      - alert: FloeNodeRestarts
        expr: changes(process_start_time_seconds[15m]) > 3 and on (job, instance) last_over_time(floe_node_info[15m])
        labels:
          severity: warning
        annotations:
          summary: "{{ $labels.instance }} restarted {{ $value }} times within 15 minutes"
          description: "Each crash loses the most recent ordinary events. Find the cause in the log, as with `journalctl -u floe`, and check the memory limit."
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
          description: "Only {{ $value }} voters are ready, so one more failure loses quorum. `floe status` says which to bring back."
      - alert: FloeNotReady
        expr: floe_ready == 0
        for: 2m
        labels:
          severity: warning
        annotations:
          summary: "{{ $labels.instance }} does not keep up with a leader"
          description: "It is drained, or serves its last state. `floe status` there says why; /readyz does, too."
      - alert: FloeNodesApart
        expr: |
          floe_node_alive * on (job, instance) group_left (cluster) floe_node_info == 0
          and on (job, cluster, node) floe_node_info
        for: 1m
        labels:
          severity: warning
        annotations:
          summary: "{{ $labels.instance }} does not reach node {{ $labels.node }}, although it is up"
          description: "Events between the two can be lost. `floe status` there has the error. The peer port must be open for TCP and UDP, both ways."
      - alert: FloeLeaderChanges
        # A node can count four changes in one rolling restart of three, and increase extrapolates that to a little more.
        expr: increase(floe_leader_changes_total[15m]) > 5
        for: 1m
        labels:
          severity: warning
        annotations:
          summary: "{{ $labels.instance }} saw {{ $value | printf \"%.0f\" }} leader changes within 15 minutes"
          description: "Changes wait during each election. Look for a slow node in `floe status`. If disks, CPU or the network stay slow, use a slower `--timing`."
      - alert: FloeLag
        expr: |
          max by (job, cluster) (floe_raft_commit_index * on (job, instance) group_left (cluster) floe_node_info)
            - on (job, cluster) group_right () (floe_applied_index * on (job, instance) group_left (cluster) floe_node_info) > 1000
        for: 2m
        labels:
          severity: warning
        annotations:
          summary: "{{ $labels.instance }} lacks {{ $value }} changes"
          description: "It delivers by an older graph than the others. Run `floe status` there, and check its disk and network."
      - alert: FloeGossipSlow
        expr: floe_gossip_health_score >= 4
        for: 5m
        labels:
          severity: warning
        annotations:
          summary: "{{ $labels.instance }} misses gossip deadlines"
          description: "Other nodes may take it for dead. Run `floe status` there, and check it for CPU starvation and packet loss."
      - alert: FloeStateDiffers
        expr: floe_state_differs == 1
        labels:
          severity: critical
        annotations:
          summary: "the state of {{ $labels.instance }} differs from that of the others"
          description: "It may misroute events and messages. Run `floe debug report.tar.gz` and keep its data directory for a bug report. Then replace the node."
      - alert: FloeVersionsDiffer
        expr: count by (job, cluster) (count by (job, cluster, version) (floe_node_info)) > 1
        for: 2h
        labels:
          severity: warning
        annotations:
          summary: "cluster {{ $labels.cluster }} runs {{ $value }} versions of floe"
          description: "New features wait for the last node. `floe status` shows which nodes to upgrade."
      - alert: FloeChangesFail
        expr: sum by (job, instance) (increase(floe_change_seconds_count{outcome=~"failed|unknown"}[5m])) > 0
        for: 5m
        labels:
          severity: warning
        annotations:
          summary: "changes through {{ $labels.instance }} fail"
          description: "Its clients cannot create topics, subscribe or change routes. `floe status` there says why."
      - alert: FloeChangesSlow
        expr: histogram_quantile(0.99, sum by (job, instance, le) (rate(floe_change_seconds_bucket{outcome="done"}[5m]))) > 1
        for: 5m
        labels:
          severity: warning
        annotations:
          summary: "changes through {{ $labels.instance }} take {{ $value | humanizeDuration }}"
          description: "Changes may time out, because each waits for the slowest healthy node. Find that node with `floe status`, and check its disk and network."

  - name: floe-disk
    rules:
      - alert: FloeStoreFailed
        expr: floe_store_failed == 1
        labels:
          severity: critical
        annotations:
          summary: "the disk of {{ $labels.instance }} failed"
          description: "The node delivers from memory and has withdrawn from Raft. `floe status` there has the error. Repair the disk and restart the node."
      - alert: FloeDiskFull
        expr: floe_disk_full == 1
        labels:
          severity: critical
        annotations:
          summary: "{{ $labels.instance }} refuses changes for lack of disk space"
          description: "Its clients cannot create topics, subscribe or change routes. `floe status` there names the directory. Free space on that file system; the node then resumes."
      - alert: FloeDiskAlmostFull
        expr: floe_disk_free_bytes < 2 * floe_disk_reserve_bytes
        for: 5m
        labels:
          severity: warning
        annotations:
          summary: "{{ $labels.instance }} has {{ $value | humanize1024 }}B of disk left"
          description: "Below the reserve it refuses changes. `floe status` there shows whether backlogs take the space."
      - alert: FloeDiskStalled
        expr: floe_store_stalled_seconds > 1
        for: 15s
        labels:
          severity: critical
        annotations:
          summary: "the disk of {{ $labels.instance }} has not answered for {{ $value | humanizeDuration }}"
          description: "The node withdraws from Raft after `--disk-stall`. `floe status` there names the directory; check its device."
      - alert: FloeDiskBusy
        expr: rate(floe_store_write_seconds_total[5m]) > 0.5
        for: 10m
        labels:
          severity: warning
        annotations:
          summary: "{{ $labels.instance }} waits for its disk {{ $value | humanizePercentage }} of the time"
          description: "Changes slow down. `floe history --all` shows what causes the writes. Give the data directory a dedicated or faster disk."

  - name: floe-events
    rules:
      - alert: FloeEventsDropped
        expr: sum by (job, instance, reason) (increase(floe_events_dropped_total{reason!~"removed|expired"}[5m])) > 0
        labels:
          severity: warning
        annotations:
          summary: "{{ $labels.instance }} dropped events: {{ $labels.reason }}"
          description: "Subscribers, queue groups or links have missed {{ $value | printf \"%.0f\" }} events within 5 minutes. `floe top` and `floe status` there say which."
      - alert: FloeEventsNotConverted
        expr: increase(floe_json_failures_total{client="subscriber"}[5m]) > 0
        labels:
          severity: warning
        annotations:
          summary: "{{ $labels.instance }} cannot convert events to JSON"
          description: "Subscribers got errors in place of their values. `floe status` there says why. Use `floe slice load`."
      - alert: FloePublishesRefused
        expr: increase(floe_publishes_refused_total[5m]) > 0
        labels:
          severity: warning
        annotations:
          summary: "{{ $labels.instance }} refuses publishes to a durable topic"
          description: "An event is lost unless its publisher sends it again. `floe status` there says why. If the spool is full, bring back the subscriber or workers, or make room."
      - alert: FloeSubscriberFailing
        expr: floe_subscriber_state{state=~"retrying|removing"} > 0
        for: 5m
        labels:
          severity: warning
        annotations:
          summary: "{{ if $labels.topic }}{{ $labels.subscriber }} of topic {{ $labels.topic }}{{ else }}a subscriber{{ end }} can't be reached from {{ $labels.instance }}"
          description: "Its backlog grows. If the subscription is removed, that is discarded, or set aside if it is durable. `floe subscribers{{ with $labels.topic }} {{ . }}{{ end }}` there has the error. Restart the subscriber, or unsubscribe it."
      - alert: FloeSubscriberSlow
        expr: floe_subscriber_oldest_seconds > 30
        for: 1m
        labels:
          severity: warning
        annotations:
          summary: "events for {{ if $labels.topic }}{{ $labels.subscriber }} of topic {{ $labels.topic }}{{ else }}a subscriber{{ end }} wait {{ $value | humanizeDuration }} at {{ $labels.instance }}"
          description: "Its backlog overflows to disk, and events are dropped or refused when the spool is full. `floe status` lists the largest backlogs."
      - alert: FloeGroupWithoutWorkers
        expr: floe_group_oldest_seconds > 30 and floe_group_workers == 0
        for: 1m
        labels:
          severity: warning
        annotations:
          summary: "{{ if $labels.topic }}queue group {{ $labels.group }} of topic {{ $labels.topic }}{{ else }}a queue group{{ end }} has no worker, and its events wait at {{ $labels.instance }}"
          description: "Its backlog grows, and publishes are refused when the spool is full. Start a worker, or run `floe group remove`. If `floe group list` shows a worker, its node is cut off from this one."
      - alert: FloeGroupSlow
        expr: floe_group_oldest_seconds > 30 unless floe_group_workers == 0
        for: 1m
        labels:
          severity: warning
        annotations:
          summary: "events for {{ if $labels.topic }}queue group {{ $labels.group }} of topic {{ $labels.topic }}{{ else }}a queue group{{ end }} wait {{ $value | humanizeDuration }} at {{ $labels.instance }}"
          description: "Its workers are too slow, or do not acknowledge. `floe status` says which, and `floe group list` counts them. Add workers, or check that they call Ack. One long job that calls InProgress, or a long delay in a Nak, also raises this alert."
      - alert: FloeEventsWait
        # A burst may need minutes to cross a slow link. The warning covers a link whose backlog keeps growing.
        # A queue group raises that warning too, but has its own alerts, which can be silenced by its name.
        expr: |
          count by (job, instance) (
            (floe_warning{code="backlog"} == 1 unless on (job, instance) floe_group_oldest_seconds > 30)
            or floe_stream_oldest_seconds > 30 or floe_link_oldest_seconds > 600
          )
        for: 3m
        labels:
          severity: warning
        annotations:
          summary: "events keep waiting at {{ $labels.instance }}"
          description: "A link, a subscriber or another node takes them too slowly or not at all, and they are dropped or refused when the spool is full. `floe status` there lists the largest backlogs."
      - alert: FloeBacklogNearLimit
        expr: >-
          (floe_queue_memory_bytes + floe_spool_bytes) / (floe_queue_memory_limit_bytes + floe_spool_limit_bytes) > 0.75
          or floe_spool_bytes / floe_spool_limit_bytes > 0.75
        for: 1m
        labels:
          severity: warning
        annotations:
          summary: "backlogs take {{ $value | humanizePercentage }} of their space at {{ $labels.instance }}"
          description: "A durable topic refuses events from 80% of the spool on; other events are dropped when memory is full too. `floe status` lists the largest backlogs."
      - alert: FloeSpoolFailing
        expr: increase(floe_spool_errors_total[5m]) > 0
        labels:
          severity: warning
        annotations:
          summary: "the spool of {{ $labels.instance }} fails, hangs or is corrupt"
          description: "Backlogs are limited to memory while it lasts. `floe status` there and the log have the error."
      - alert: FloeLinkFailing
        expr: floe_link_state{state=~"retrying|removing"} > 0
        for: 2m
        labels:
          severity: warning
        annotations:
          summary: "{{ if $labels.topic }}the link from {{ $labels.topic }} to {{ $labels.target }}{{ else }}a link{{ end }} does not get through from {{ $labels.instance }}"
          description: "The far side gets no events, and the backlog grows. `floe status` there names the link and the error."

  - name: floe-messages
    rules:
      - alert: FloeMessagesDropped
        expr: sum by (job, instance, reason) (increase(floe_messages_dropped_total[5m])) > 0
        labels:
          severity: warning
        annotations:
          summary: "{{ $labels.instance }} dropped RMR messages: {{ $labels.reason }}"
          description: "Applications have missed {{ $value | printf \"%.0f\" }} messages within 5 minutes. `floe trace message` says where a message would go."
      - alert: FloeEndpointDead
        expr: floe_endpoint_dead == 1
        for: 2m
        labels:
          severity: warning
        annotations:
          summary: "{{ $labels.instance }} does not reach the endpoint {{ $labels.endpoint }}"
          description: "Route groups skip it; messages with no other destination are dropped. `floe routes show` lists its routes. Start the application, or change them."
      - alert: FloeAppFailing
        expr: floe_app_failing == 1 unless on (job, instance) floe_warning{code="standby"} == 1
        for: 2m
        labels:
          severity: warning
        annotations:
          summary: "{{ $labels.instance }} can't give {{ $labels.app }} its route table"
          description: "It is down, or routes by an old table. `floe routes apps` has the error. If it will not return, remove it at its manager, and run `floe routes forget {{ $labels.app }}`."
      - alert: FloeAppBehind
        expr: |
          floe_table_version - on (job, instance) group_right () floe_app_version_answered > 0
          unless on (job, instance) floe_warning{code="standby"} == 1
        for: 1m
        labels:
          severity: warning
        annotations:
          summary: "{{ $labels.app }} uses an outdated route table"
          description: "It may send messages to the wrong endpoints. `floe routes apps` shows which table it has acknowledged."
      - alert: FloeAppAlarm
        expr: floe_app_alarm == 1
        for: 1m
        labels:
          severity: warning
        annotations:
          summary: "{{ $labels.app }} says that it drops messages"
          description: "It loses messages, because it is too slow for its traffic. `floe top` shows the rates of relayed messages."

  - name: floe-access
    rules:
      - alert: FloeCertificateEnds
        expr: floe_renewal_due_seconds < 14 * 86400
        labels:
          severity: warning
        annotations:
          summary: "a certificate of {{ $labels.instance }} ({{ $labels.of }}) expires in {{ $value | humanizeDuration }}"
          description: "Its connections will then be refused. For a token, this alert ends at that moment. `floe status` names the certificate or token. Replace the file; a node needs no restart."
      - alert: FloeCertificateEndsSoon
        expr: floe_renewal_due_seconds{of!~"client|token"} < 2 * 86400
        labels:
          severity: critical
        annotations:
          summary: "a certificate of {{ $labels.instance }} ({{ $labels.of }}) expires in {{ $value | humanizeDuration }}"
          description: "Peers and clients will then reject it. `floe status` names the file. Replace it; a node needs no restart."
      - alert: FloePublishesDenied
        # A single denial leaves the range before the alert fires.
        expr: sum by (job, instance, protocol) (increase(floe_access_denied_total{permission="publish"}[2m])) > 0
        for: 3m
        labels:
          severity: warning
        annotations:
          summary: "{{ $labels.instance }} keeps denying publishes over {{ $labels.protocol }}"
          description: "The events are dropped, and a oneway publisher is not told. Compare `floe access list` with the principal and topic in the node's log."
      - alert: FloeConnectionsRefused
        expr: increase(floe_connections_refused_total[5m]) > 0
        labels:
          severity: warning
        annotations:
          summary: "{{ $labels.instance }} has too many connections on {{ $labels.listener }}"
          description: "New clients are turned away. `floe clients` shows who holds the connections."
      - alert: FloeBadInput
        expr: increase(floe_bad_input_total[15m]) > 100
        labels:
          severity: warning
        annotations:
          summary: "{{ $labels.instance }} receives bad input on {{ $labels.listener }}"
          description: "A client with a wrong port or version gets no service, unless this is only a scanner. Find its address in the log, as with `journalctl -u floe`."
