# Alerting rules for Ekiden. Page someone for `critical` alerts; handle `warning` alerts the same day.
#
# Each alert has a runbook, which also works offline: `ekiden runbook NAME`.
# Most rules have three parts: a condition on metrics, `unless` its problem is muted, `or` the leader lists that problem.
# The first works without a leader, and sets the labels and timing on which routes and silences depend.
# Only the leader exports `ekiden_problem`, so a range bridges a leader change where `for` is much longer than that range.
# The list does not know scrape addresses, so `or on ()` uses it only while no scraped target has the condition.
# To test the rules, run `promtool test rules alerts.test.yml`.

groups:
  - name: ekiden-control-plane
    rules:
      - alert: EkidenNoLeader
        expr: (sum(ekiden_raft_leading) or vector(0)) < 1
        for: 1m
        labels: { severity: critical }
        annotations:
          summary: The cluster has no leader and accepts no changes.
          description: Containers keep running, but nothing is deployed, scaled or replaced until a majority of the servers is available.
          runbook: ekiden runbook EkidenNoLeader

      - alert: EkidenMemberDown
        expr: >-
          up{job="ekiden-members"} == 0
          unless on (instance) label_replace(max_over_time(ekiden_problem{alert="EkidenMemberDown",muted="true"}[1m]), "instance", "$1", "subject", "(.*)")
          or on () max by (instance) (label_replace(ekiden_problem{alert="EkidenMemberDown",muted="false"}, "instance", "$1", "subject", "(.*)"))
        for: 2m
        labels: { severity: warning }
        annotations:
          summary: Server {{ $labels.instance }} is unreachable.
          description: In a three-server cluster, losing one more server leaves the cluster without a leader.
          runbook: ekiden runbook EkidenMemberDown

      - alert: EkidenCommandsRefused
        expr: sum by (instance) (rate(ekiden_raft_refused_total[5m])) > 0.1
        for: 5m
        labels: { severity: critical }
        annotations:
          summary: Server {{ $labels.instance }} is rejecting writes.
          description: '{{ printf "%.1f" $value }} commands per second fail because of quorum loss, overload or a full disk.'
          runbook: ekiden runbook EkidenCommandsRefused

      - alert: EkidenDiskSlow
        expr: histogram_quantile(0.99, sum by (instance, le) (rate(ekiden_raft_sync_seconds_bucket[5m]))) > 0.1
        for: 10m
        labels: { severity: warning }
        annotations:
          summary: Disk writes on server {{ $labels.instance }} take {{ $value | humanizeDuration }} (99th percentile).
          description: Every change waits for a majority of the servers to write it to disk. Much slower disks cause leader elections.
          runbook: ekiden runbook EkidenDiskSlow

      - alert: EkidenClocksApart
        expr: >-
          abs(ekiden_clock_ahead_seconds) > 2
          unless on (instance) label_replace(max_over_time(ekiden_problem{alert="EkidenClocksApart",muted="true"}[1m]), "instance", "$1", "subject", "(.*)")
          or on () max by (instance) (label_replace(max_over_time(ekiden_problem{alert="EkidenClocksApart",muted="false"}[1m]), "instance", "$1", "subject", "(.*)"))
        for: 10m
        labels: { severity: warning }
        annotations:
          summary: The clock of server {{ $labels.instance }} is wrong.
          description: Timeouts are not affected, but schedules, expiry dates and displayed times can be wrong.
          runbook: ekiden runbook EkidenClocksApart

      - alert: EkidenCertificateRunsOut
        expr: >-
          min by (instance) (ekiden_link_certificate_until_seconds or ekiden_agent_certificate_until_seconds) - time() < 10 * 86400
          or min by (instance) (ekiden_http_certificate_until_seconds) - time() < 2 * 86400
        for: 10m
        labels: { severity: warning }
        annotations:
          summary: A certificate of {{ $labels.instance }} expires in {{ $value | humanizeDuration }} and has not been renewed.
          description: After it expires, TLS connections with that process fail. Containers keep running.
          runbook: ekiden runbook EkidenCertificateRunsOut

      - alert: EkidenBackupOld
        expr: >-
          time() - ekiden_backup_last_success_seconds > 2 * ekiden_backup_every_seconds
          unless on (instance) label_replace(max_over_time(ekiden_problem{alert="EkidenBackupOld",muted="true"}[1m]), "instance", "$1", "subject", "(.*)")
          or on () max by (instance) (label_replace(max_over_time(ekiden_problem{alert="EkidenBackupOld",muted="false"}[1m]), "instance", "$1", "subject", "(.*)"))
        for: 10m
        labels: { severity: warning }
        annotations:
          summary: Server {{ $labels.instance }} has no recent backup.
          description: If all servers are lost, so are the changes since that backup. The backup directory may be full or not mounted.
          runbook: ekiden runbook EkidenBackupOld

      - alert: EkidenErrors
        expr: >-
          sum(rate(ekiden_http_request_duration_seconds_count{status="5xx"}[5m]))
          / sum(rate(ekiden_http_request_duration_seconds_count[5m])) > 0.05
        for: 5m
        labels: { severity: warning }
        annotations:
          summary: '{{ $value | humanizePercentage }} of API requests are failing.'
          description: Clients such as CI jobs are getting 5xx responses.
          runbook: ekiden runbook EkidenErrors

  - name: ekiden-nodes
    rules:
      - alert: EkidenNodeLost
        expr: >-
          max by (node) (ekiden_node_status{status="lost"}) == 1
          unless on (node) label_replace(max_over_time(ekiden_problem{alert="EkidenNodeLost",muted="true"}[1m]), "node", "$1", "subject", "(.*)")
          or max by (node) (label_replace(max_over_time(ekiden_problem{alert="EkidenNodeLost",muted="false",severity!="notice"}[1m]), "node", "$1", "subject", "(.*)"))
        for: 5m
        labels: { severity: warning }
        annotations:
          summary: Node {{ $labels.node }} is lost.
          description: Its agent stopped sending heartbeats. Its instances were rescheduled on other nodes, as far as capacity allows.
          runbook: ekiden runbook EkidenNodeLost

      - alert: EkidenManyNodesSilent
        expr: >-
          max(ekiden_breaker_open) == 1
          unless on () max_over_time(ekiden_problem{alert="EkidenManyNodesSilent",muted="true"}[1m])
          or max(ekiden_problem{alert="EkidenManyNodesSilent",muted="false"})
        for: 1m
        labels: { severity: critical }
        annotations:
          summary: The node-loss circuit breaker has tripped because many nodes are unresponsive.
          description: A network partition is more likely than failed nodes. No node is marked lost and nothing is replaced until the breaker closes.
          runbook: ekiden runbook EkidenManyNodesSilent

      - alert: EkidenNodeDegraded
        expr: >-
          max by (node) (ekiden_node_status{status="degraded"}) == 1
          unless on (node) label_replace(max_over_time(ekiden_problem{alert=~"Ekiden(NodeDegraded|DockerAway|DiskPressure|ConsulAway)",muted="true"}[1m]), "node", "$1", "subject", "(.*)")
          or max by (node) (label_replace(max_over_time(ekiden_problem{alert="EkidenNodeDegraded",muted="false",severity!="notice"}[1m]), "node", "$1", "subject", "(.*)"))
        for: 10m
        labels: { severity: warning }
        annotations:
          summary: Node {{ $labels.node }} is degraded and accepts no new instances.
          description: Its existing instances keep running. Run `ekiden node list` for the reason.
          runbook: ekiden runbook EkidenNodeDegraded

      - alert: EkidenDiskPressure
        expr: >-
          max by (node) (ekiden_node_condition{condition="disk-pressure"}) == 1
          unless on (node) label_replace(max_over_time(ekiden_problem{alert="EkidenDiskPressure",muted="true"}[1m]), "node", "$1", "subject", "(.*)")
          or max by (node) (label_replace(max_over_time(ekiden_problem{alert="EkidenDiskPressure",muted="false",severity!="notice"}[1m]), "node", "$1", "subject", "(.*)"))
        for: 5m
        labels: { severity: warning }
        annotations:
          summary: Docker's disk on node {{ $labels.node }} is nearly full.
          description: The node accepts no new instances. If the disk fills up, running instances fail too.
          runbook: ekiden runbook EkidenDiskPressure

      - alert: EkidenNodeClockWrong
        expr: >-
          max by (node) (ekiden_node_condition{condition="clock-wrong"}) == 1
          unless on (node) label_replace(max_over_time(ekiden_problem{alert="EkidenNodeClockWrong",muted="true"}[1m]), "node", "$1", "subject", "(.*)")
          or max by (node) (label_replace(max_over_time(ekiden_problem{alert="EkidenNodeClockWrong",muted="false"}[1m]), "node", "$1", "subject", "(.*)"))
        for: 10m
        labels: { severity: warning }
        annotations:
          summary: The clock of node {{ $labels.node }} differs from the leader's by more than 5 s.
          description: Its log timestamps are wrong, and certificates may appear to have expired.
          runbook: ekiden runbook EkidenNodeClockWrong

      - alert: EkidenAgentDown
        expr: up{job="ekiden-agents"} == 0
        for: 5m
        labels: { severity: warning }
        annotations:
          summary: Prometheus cannot reach the agent at {{ $labels.instance }}.
          description: Unless the node is also lost, only its metrics are affected.
          runbook: ekiden runbook EkidenAgentDown

      - alert: EkidenGatewayDown
        expr: >-
          up{job="ekiden-gateways"} == 0
          or on () max by (instance) (label_replace(ekiden_problem{alert="EkidenGatewayDown",muted="false"}, "instance", "$1", "subject", "(.*)"))
        for: 1m
        labels: { severity: critical }
        annotations:
          summary: The gateway at {{ $labels.instance }} is unreachable.
          description: Without its gateway, a node's instances get no routed traffic and cannot reach other apps by name.
          runbook: ekiden runbook EkidenGatewayDown

      - alert: EkidenDockerAway
        expr: >-
          sum by (instance) (rate(ekiden_agent_docker_seconds_count{result="away"}[5m])) > 0
          or on () max by (instance) (label_replace(max_over_time(ekiden_problem{alert="EkidenDockerAway",muted="false",severity!="notice"}[1m]), "instance", "$1", "subject", "(.*)"))
        for: 5m
        labels: { severity: critical }
        annotations:
          summary: The Docker daemon at {{ $labels.instance }} is not responding.
          description: The node cannot start or stop containers. Running containers continue if live-restore is enabled.
          runbook: ekiden runbook EkidenDockerAway

      - alert: EkidenConsulAway
        expr: >-
          sum by (instance) (rate(ekiden_agent_consul_requests_total{result="failed"}[5m])) > 0
          or on () max by (instance) (label_replace(max_over_time(ekiden_problem{alert="EkidenConsulAway",muted="false",severity!="notice"}[1m]), "instance", "$1", "subject", "(.*)"))
        for: 5m
        labels: { severity: critical }
        annotations:
          summary: Consul requests from the agent at {{ $labels.instance }} are failing.
          description: New instances on this node are not registered, and stopped instances stay registered.
          runbook: ekiden runbook EkidenConsulAway

      - alert: EkidenLittleRoom
        expr: >-
          (sum(max by (node) (ekiden_node_memory_bytes{kind="used"}))
          / sum(max by (node) (ekiden_node_memory_bytes{kind="capacity"})) > 0.9
          or
          sum(max by (node) (ekiden_node_cpu_cores{kind="used"}))
          / sum(max by (node) (ekiden_node_cpu_cores{kind="capacity"})) > 0.9)
          unless on () max_over_time(ekiden_problem{alert="EkidenLittleRoom",muted="true"}[1m])
          or max(max_over_time(ekiden_problem{alert="EkidenLittleRoom",muted="false"}[1m]))
        for: 15m
        labels: { severity: warning }
        annotations:
          summary: Over 90% of the cluster's memory or CPU is reserved.
          description: If a node is lost, its instances may not fit elsewhere. Rolling updates that need an extra instance may have to wait.
          runbook: ekiden runbook EkidenLittleRoom

  - name: ekiden-apps
    rules:
      - alert: EkidenAppDown
        expr: >-
          max by (app) (ekiden_app_instances{state="wanted"}) > 0
          and max by (app) (ekiden_app_instances{state="serving"}) == 0
          unless on (app) label_replace(max_over_time(ekiden_problem{code=~"app-down|app-unchecked",muted="true"}[1m]), "app", "$1", "subject", "(.*)")
          or max by (app) (label_replace(ekiden_problem{alert="EkidenAppDown",muted="false"}, "app", "$1", "subject", "(.*)"))
        for: 2m
        labels: { severity: critical }
        annotations:
          summary: '{{ $labels.app }} has no healthy instances.'
          description: Run `ekiden explain {{ $labels.app }}` for the cause.
          runbook: ekiden runbook EkidenAppDown

      - alert: EkidenAppCrashLooping
        expr: >-
          max by (app) (ekiden_app_status{status="crash-looping"}) == 1
          unless on (app) label_replace(max_over_time(ekiden_problem{alert="EkidenAppCrashLooping",muted="true"}[1m]), "app", "$1", "subject", "(.*)")
          or max by (app) (label_replace(max_over_time(ekiden_problem{alert="EkidenAppCrashLooping",muted="false"}[1m]), "app", "$1", "subject", "(.*)"))
        for: 5m
        labels: { severity: warning }
        annotations:
          summary: Instances of {{ $labels.app }} keep exiting after they start.
          description: Run `ekiden logs {{ $labels.app }}` to see their last log lines.
          runbook: ekiden runbook EkidenAppCrashLooping

      - alert: EkidenAppWaiting
        expr: >-
          max by (app) (ekiden_app_status{status=~"waiting|delayed"}) == 1
          unless on (app) label_replace(max_over_time(ekiden_problem{alert="EkidenAppWaiting",muted="true"}[1m]), "app", "$1", "subject", "(.*)")
          or max by (app) (label_replace(max_over_time(ekiden_problem{alert="EkidenAppWaiting",muted="false"}[1m]), "app", "$1", "subject", "(.*)"))
        for: 10m
        labels: { severity: warning }
        annotations:
          summary: '{{ $labels.app }} is missing instances and cannot start them.'
          description: Run `ekiden queue {{ $labels.app }}` to see the reason for each node.
          runbook: ekiden runbook EkidenAppWaiting

      - alert: EkidenAppDegraded
        expr: >-
          max by (app) (ekiden_app_status{status=~"degraded|lost"}) == 1
          unless on (app) label_replace(max_over_time(ekiden_problem{code=~"app-(degraded|down|unchecked)|no-synchronous-standby|replica-out-of-sync",muted="true"}[1m]), "app", "$1", "subject", "(.*)")
          or max by (app) (label_replace(max_over_time(ekiden_problem{alert="EkidenAppDegraded",muted="false"}[1m]), "app", "$1", "subject", "(.*)"))
        for: 10m
        labels: { severity: warning }
        annotations:
          summary: '{{ $labels.app }} has fewer healthy instances than desired.'
          description: Run `ekiden app show {{ $labels.app }}` to see which are unhealthy.
          runbook: ekiden runbook EkidenAppDegraded

      - alert: EkidenDeploymentFailed
        expr: >-
          sum(increase(ekiden_deployment_seconds_count{result="failed"}[15m])) > 0
          unless on () max_over_time(ekiden_problem{alert="EkidenDeploymentFailed",muted="true"}[1m])
          or max(max_over_time(ekiden_problem{alert="EkidenDeploymentFailed",muted="false"}[1m]))
        labels: { severity: warning }
        annotations:
          summary: A deployment failed in the last 15 minutes.
          description: Run `ekiden deployment list --all` to see which one failed and why.
          runbook: ekiden runbook EkidenDeploymentFailed

      - alert: EkidenOutOfMemory
        expr: sum by (app) (increase(ekiden_instance_oom_kills_total[10m])) > 0
        labels: { severity: warning }
        annotations:
          summary: The kernel killed processes of {{ $labels.app }} because they ran out of memory.
          description: The app's memory limit is too low, or the app leaks memory.
          runbook: ekiden runbook EkidenOutOfMemory

      - alert: EkidenMemoryNearLimit
        expr: max by (app, node, slot) (ekiden_instance_memory_bytes / ekiden_instance_memory_limit_bytes) > 0.95
        for: 15m
        labels: { severity: warning }
        annotations:
          summary: An instance of {{ $labels.app }} on {{ $labels.node }} uses {{ $value | humanizePercentage }} of its memory limit.
          description: The kernel kills the instance if it exceeds the limit.
          runbook: ekiden runbook EkidenMemoryNearLimit

      - alert: EkidenCpuShort
        expr: max by (app, node) (rate(ekiden_instance_cpu_waiting_seconds_total[5m])) > 0.5
        for: 15m
        labels: { severity: warning }
        annotations:
          summary: '{{ $labels.app }} on {{ $labels.node }} spends {{ $value | humanizePercentage }} of its time waiting for a CPU core.'
          description: The node is overloaded, which slows down its instances.
          runbook: ekiden runbook EkidenCpuShort

      - alert: EkidenBudgetSpent
        expr: >-
          max by (group) (ekiden_budget{kind="spent"}) / max by (group) (ekiden_budget{kind="limit"}) >= 0.8
          unless on (group) label_replace(max_over_time(ekiden_problem{alert="EkidenBudgetSpent",muted="true"}[1m]), "group", "$1", "subject", "(.*)")
          or max by (group) (label_replace(max_over_time(ekiden_problem{alert="EkidenBudgetSpent",muted="false"}[1m]), "group", "$1", "subject", "(.*)"))
        for: 10m
        labels: { severity: warning }
        annotations:
          summary: '{{ $labels.group }} has spent at least 80% of its budget for this month.'
          description: Its apps keep running, even after the budget is used up.
          runbook: ekiden runbook EkidenBudgetSpent

      - alert: EkidenBudgetForecast
        expr: >-
          max by (group) (ekiden_budget{kind="forecast"}) / max by (group) (ekiden_budget{kind="limit"}) > 1
          unless on (group) label_replace(max_over_time(ekiden_problem{alert="EkidenBudgetForecast",muted="true"}[1m]), "group", "$1", "subject", "(.*)")
          or max by (group) (label_replace(max_over_time(ekiden_problem{alert="EkidenBudgetForecast",muted="false"}[1m]), "group", "$1", "subject", "(.*)"))
        for: 30m
        labels: { severity: warning }
        annotations:
          summary: '{{ $labels.group }} will exceed its budget for this month.'
          description: The forecast assumes that its apps go on at their current cost.
          runbook: ekiden runbook EkidenBudgetForecast

      - alert: EkidenRouteCertificateExpiring
        expr: >-
          max by (name) (ekiden_route_certificate_until_seconds) - time()
          < clamp_max(max by (name) (ekiden_route_certificate_lifetime_seconds) / 6, 14 * 86400)
          unless on (name) label_replace(max_over_time(ekiden_problem{alert="EkidenRouteCertificateExpiring",muted="true"}[1m]), "name", "$1", "subject", "(.*)")
          or max by (name) (label_replace(max_over_time(ekiden_problem{alert="EkidenRouteCertificateExpiring",muted="false"}[1m]), "name", "$1", "subject", "(.*)"))
        for: 10m
        labels: { severity: warning }
        annotations:
          summary: The certificate for {{ $labels.name }} expires soon and has not been renewed.
          description: After it expires, clients reject HTTPS connections to that host.
          runbook: ekiden runbook EkidenRouteCertificateExpiring

      - alert: EkidenRouteCertificateFailing
        expr: >-
          max by (name) (ekiden_route_certificate_failures) > 0
          unless on (name) label_replace(max_over_time(ekiden_problem{alert="EkidenRouteCertificateFailing",muted="true"}[1m]), "name", "$1", "subject", "(.*)")
          or max by (name) (label_replace(max_over_time(ekiden_problem{alert="EkidenRouteCertificateFailing",muted="false"}[1m]), "name", "$1", "subject", "(.*)"))
        for: 30m
        labels: { severity: warning }
        annotations:
          summary: The certificate for {{ $labels.name }} cannot be obtained.
          description: An earlier certificate stays in use. Without one, clients get a self-signed certificate.
          runbook: ekiden runbook EkidenRouteCertificateFailing

      - alert: EkidenDataBackupFailing
        # Only the leader exports these series, so the range bridges a leader change.
        expr: >-
          max by (app) (max_over_time(ekiden_app_backup_status{status=~"failed|late|unknown"}[2m])) > 0
          unless on (app) label_replace(max_over_time(ekiden_problem{alert="EkidenDataBackupFailing",muted="true"}[1m]), "app", "$1", "subject", "(.*)")
          or max by (app) (label_replace(max_over_time(ekiden_problem{alert="EkidenDataBackupFailing",muted="false"}[1m]), "app", "$1", "subject", "(.*)"))
        for: 10m
        labels: { severity: warning }
        annotations:
          summary: The scheduled backup of {{ $labels.app }} has failed or is late.
          description: If its volume is lost, so are the changes since the last backup. Earlier backups are kept.
          runbook: ekiden runbook EkidenDataBackupFailing

      - alert: EkidenWalArchiveFailing
        expr: >-
          max by (app) (max_over_time(ekiden_agent_wal_archive_failing[2m])) > 0
          unless on (app) label_replace(max_over_time(ekiden_problem{alert="EkidenWalArchiveFailing",muted="true"}[1m]), "app", "$1", "subject", "(.*)")
          or max by (app) (label_replace(max_over_time(ekiden_problem{alert="EkidenWalArchiveFailing",muted="false"}[1m]), "app", "$1", "subject", "(.*)"))
        for: 5m
        labels: { severity: critical }
        annotations:
          summary: The continuous backup of {{ $labels.app }} is failing.
          description: Its latest commits are not backed up, and their WAL accumulates on the node's disk.
          runbook: ekiden runbook EkidenWalArchiveFailing

      - alert: EkidenDataBackupOnNode
        expr: >-
          max by (app) (max_over_time(ekiden_app_backup_node_local[2m])) > 0
          unless on (app) label_replace(max_over_time(ekiden_problem{alert="EkidenDataBackupOnNode",muted="true"}[1m]), "app", "$1", "subject", "(.*)")
          or max by (app) (label_replace(max_over_time(ekiden_problem{alert="EkidenDataBackupOnNode",muted="false"}[1m]), "app", "$1", "subject", "(.*)"))
        for: 30m
        labels: { severity: warning }
        annotations:
          summary: The backups of {{ $labels.app }} are stored only on the node that has its data.
          description: If that node is lost, the data and its backups are lost together.
          runbook: ekiden runbook EkidenDataBackupOnNode

      - alert: EkidenDataBackupVerificationFailed
        expr: >-
          max by (app) (last_over_time(ekiden_app_backup_verification_duration_seconds[2m]))
          and max by (app) (max_over_time(ekiden_app_backup_verification_status{status="failed"}[2m])) > 0
          unless on (app) label_replace(max_over_time(ekiden_problem{alert="EkidenDataBackupVerificationFailed",muted="true"}[1m]), "app", "$1", "subject", "(.*)")
          or max by (app) (label_replace(max_over_time(ekiden_problem{alert="EkidenDataBackupVerificationFailed",muted="false"}[1m]), "app", "$1", "subject", "(.*)"))
        for: 5m
        labels: { severity: critical }
        annotations:
          summary: The test restore of a backup of {{ $labels.app }} failed.
          description: If its volume is lost, its recent backups may be unusable. The last verified backup is kept.
          runbook: ekiden runbook EkidenDataBackupVerificationFailed

      - alert: EkidenDataBackupUnverified
        expr: >-
          max by (app) (max_over_time(ekiden_app_backup_verification_status{status="skipped"}[2m])) > 0
          unless on (app) label_replace(max_over_time(ekiden_problem{alert="EkidenDataBackupUnverified",muted="true"}[1m]), "app", "$1", "subject", "(.*)")
          or max by (app) (label_replace(max_over_time(ekiden_problem{alert="EkidenDataBackupUnverified",muted="false"}[1m]), "app", "$1", "subject", "(.*)"))
        for: 30m
        labels: { severity: warning }
        annotations:
          summary: The backups of {{ $labels.app }} cannot be verified.
          description: Usually no node has room for the temporary instance. Backups continue.
          runbook: ekiden runbook EkidenDataBackupUnverified

      - alert: EkidenReplicaOutOfSync
        expr: >-
          max by (app) (last_over_time(ekiden_replicas_out_of_sync[2m])) > 0
          unless on (app) label_replace(max_over_time(ekiden_problem{alert="EkidenReplicaOutOfSync",muted="true"}[1m]), "app", "$1", "subject", "(.*)")
          or max by (app) (label_replace(max_over_time(ekiden_problem{alert="EkidenReplicaOutOfSync",muted="false"}[1m]), "app", "$1", "subject", "(.*)"))
        for: 10m
        labels: { severity: warning }
        annotations:
          summary: A replica of {{ $labels.app }} is down or behind.
          description: Without a synchronous standby, the service cannot fail over.
          runbook: ekiden runbook EkidenReplicaOutOfSync

      - alert: EkidenVolumeNearlyFull
        expr: >-
          max by (app, node) (max_over_time(ekiden_volume_used_bytes[2m]) / max_over_time(ekiden_volume_size_bytes[2m])) > 0.9
          unless on (app) label_replace(max_over_time(ekiden_problem{alert="EkidenVolumeNearlyFull",muted="true"}[1m]), "app", "$1", "subject", "(.*)")
          or on (app) max by (app) (label_replace(max_over_time(ekiden_problem{alert="EkidenVolumeNearlyFull",muted="false"}[1m]), "app", "$1", "subject", "(.*)"))
        for: 10m
        labels: { severity: warning }
        annotations:
          summary: A volume of {{ $labels.app }}{{ with $labels.node }} on {{ . }}{{ end }} uses over 90% of its size.
          description: The size is not enforced, so the volume can take space that others count on.
          runbook: ekiden runbook EkidenVolumeNearlyFull

      - alert: EkidenVolumeDiskNearlyFull
        expr: >-
          min by (node) (min_over_time(ekiden_volume_disk_free_bytes[2m]) / max_over_time(ekiden_volume_disk_bytes[2m])) < 0.1
          unless on (node) label_replace(max_over_time(ekiden_problem{alert="EkidenVolumeDiskNearlyFull",muted="true"}[1m]), "node", "$1", "subject", "(.*)")
          or max by (node) (label_replace(max_over_time(ekiden_problem{alert="EkidenVolumeDiskNearlyFull",muted="false"}[1m]), "node", "$1", "subject", "(.*)"))
        for: 5m
        labels: { severity: critical }
        annotations:
          summary: Less than 10% of the volume disk of {{ $labels.node }} is free.
          description: Once it is full, every app with a volume on this node fails to write.
          runbook: ekiden runbook EkidenVolumeDiskNearlyFull

  - name: ekiden-other-problems
    rules:
      - alert: EkidenProblem
        # The severity is that of the problem.
        expr: >-
          max by (code, subject, severity) (
            max_over_time(ekiden_problem{alert="EkidenProblem",muted="false",cause="",severity!="notice"}[1m]))
        for: 2m
        annotations:
          summary: '{{ $labels.subject }} has the problem {{ $labels.code }}.'
          description: Run `ekiden problem list` for its effects and fixes, and `ekiden explain {{ $labels.code }}` for its runbook.
          runbook: ekiden runbook EkidenProblem
