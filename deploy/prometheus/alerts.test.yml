# Unit tests for alerts.yml. Run them with `promtool test rules alerts.test.yml`.

rule_files:
  - alerts.yml

evaluation_interval: 1m

tests:
  - name: no alert fires in a healthy cluster
    interval: 1m
    input_series:
      - { series: 'up{job="ekiden-members",instance="m1"}', values: "1x40" }
      - { series: 'up{job="ekiden-members",instance="m2"}', values: "1x40" }
      - { series: 'up{job="ekiden-agents",instance="a1"}', values: "1x40" }
      - { series: 'ekiden_raft_leading{instance="m1"}', values: "1x20 0x20" }
      - { series: 'ekiden_raft_leading{instance="m2"}', values: "0x20 1x20" }
      # Occasional rejections are normal; clients retry them.
      - { series: 'ekiden_raft_refused_total{instance="m1"}', values: "0+1x40" }
      - { series: 'ekiden_raft_sync_seconds_bucket{instance="m1",le="0.005"}', values: "0+999x40" }
      - { series: 'ekiden_raft_sync_seconds_bucket{instance="m1",le="+Inf"}', values: "0+1000x40" }
      - { series: 'ekiden_link_certificate_until_seconds{instance="m1"}', values: "1300000x40" }
      - { series: 'ekiden_agent_certificate_until_seconds{instance="a1"}', values: "1300000x40" }
      - { series: 'ekiden_http_certificate_until_seconds{instance="m1"}', values: "1300000x40" }
      - { series: 'ekiden_http_request_duration_seconds_count{instance="m1",status="2xx"}', values: "0+1000x40" }
      - { series: 'ekiden_http_request_duration_seconds_count{instance="m1",status="5xx"}', values: "0+1x40" }
      - { series: 'ekiden_instance_oom_kills_total{app="/web",slot="0",node="n1"}', values: "7x40" }
      - { series: 'ekiden_instance_memory_bytes{app="/web",slot="0",node="n1"}', values: "60x40" }
      - { series: 'ekiden_instance_memory_limit_bytes{app="/web",slot="0",node="n1"}', values: "100x40" }
      - { series: 'ekiden_instance_cpu_waiting_seconds_total{app="/web",slot="0",node="n1"}', values: "0+6x40" }
      # Short and muted problems, notices, and effects without an alert of their own fire nothing.
      - { series: 'ekiden_problem{instance="m1",alert="EkidenNodeLost",subject="n1",severity="warning",muted="false"}', values: "_x10 1x3 stale" }
      - { series: 'ekiden_problem{instance="m1",alert="EkidenAppDown",subject="/web",severity="warning",muted="true"}', values: "1x40" }
      - { series: 'ekiden_problem{instance="m1",alert="EkidenNodeLost",subject="drained",severity="notice",muted="false"}', values: "1x40" }
      - { series: 'ekiden_problem{instance="m1",alert="EkidenProblem",subject="/",severity="notice",muted="false"}', values: "1x40" }
      - { series: 'ekiden_problem{instance="m1",alert="EkidenProblem",subject="/db",severity="warning",muted="false",cause="node-lost:n2"}', values: "1x40" }
      # The leader reaches this server, although Prometheus does not.
      - { series: 'up{job="ekiden-members",instance="m3"}', values: "0x40" }
    promql_expr_test:
      - { expr: 'ALERTS{alertstate="firing"}', eval_time: 14m, exp_samples: [] }
      - { expr: 'ALERTS{alertstate="firing"}', eval_time: 40m, exp_samples: [] }

  - name: every alert fires when its condition holds
    interval: 1m
    input_series:
      - { series: 'up{job="ekiden-members",instance="m2"}', values: "0x40" }
      - { series: 'up{job="ekiden-agents",instance="a2"}', values: "0x40" }
      - { series: 'ekiden_raft_leading{instance="m1"}', values: "0x40" }
      - { series: 'ekiden_raft_refused_total{instance="m1"}', values: "0+60x40" }
      - { series: 'ekiden_raft_sync_seconds_bucket{instance="m1",le="0.005"}', values: "0+900x40" }
      - { series: 'ekiden_raft_sync_seconds_bucket{instance="m1",le="0.2"}', values: "0+1000x40" }
      - { series: 'ekiden_raft_sync_seconds_bucket{instance="m1",le="+Inf"}', values: "0+1000x40" }
      - { series: 'ekiden_http_request_duration_seconds_count{instance="m1",status="2xx"}', values: "0+10x40" }
      - { series: 'ekiden_http_request_duration_seconds_count{instance="m1",status="5xx"}', values: "0+10x40" }
      # Nine days is below the threshold for server and agent certificates, but above the one for the API certificate.
      - { series: 'ekiden_link_certificate_until_seconds{instance="m1"}', values: "777600x40" }
      - { series: 'ekiden_link_certificate_until_seconds{instance="m2"}', values: "2592000x40" }
      - { series: 'ekiden_agent_certificate_until_seconds{instance="a1"}', values: "777600x40" }
      - { series: 'ekiden_http_certificate_until_seconds{instance="m2"}', values: "777600x40" }
      - { series: 'ekiden_instance_oom_kills_total{app="/web",slot="0",node="n1"}', values: "0x35 2x5" }
      - { series: 'ekiden_instance_memory_bytes{app="/web",slot="0",node="n1"}', values: "99x40" }
      - { series: 'ekiden_instance_memory_limit_bytes{app="/web",slot="0",node="n1"}', values: "100x40" }
      - { series: 'ekiden_instance_cpu_waiting_seconds_total{app="/web",slot="0",node="n1"}', values: "0+54x40" }
      - { series: 'ekiden_problem{instance="m1",alert="EkidenMemberDown",subject="m3",severity="warning",muted="false"}', values: "1x40" }
      - { series: 'ekiden_problem{instance="m1",alert="EkidenClocksApart",subject="m3",severity="warning",muted="false"}', values: "1x40" }
      - { series: 'ekiden_problem{instance="m1",alert="EkidenBackupOld",subject="m3",severity="warning",muted="false"}', values: "1x40" }
      - { series: 'ekiden_problem{instance="m1",alert="EkidenNodeLost",subject="n1",severity="warning",muted="false"}', values: "1x40" }
      - { series: 'ekiden_problem{instance="m1",alert="EkidenManyNodesSilent",subject="/",severity="warning",muted="false"}', values: "1x40" }
      - { series: 'ekiden_problem{instance="m1",alert="EkidenNodeDegraded",subject="n1",severity="warning",muted="false"}', values: "1x40" }
      - { series: 'ekiden_problem{instance="m1",alert="EkidenDiskPressure",subject="n1",severity="warning",muted="false"}', values: "1x40" }
      - { series: 'ekiden_problem{instance="m1",alert="EkidenNodeClockWrong",subject="n1",severity="warning",muted="false"}', values: "1x40" }
      - { series: 'ekiden_problem{instance="m1",alert="EkidenGatewayDown",subject="m3",severity="warning",muted="false"}', values: "1x40" }
      - { series: 'ekiden_problem{instance="m1",alert="EkidenDockerAway",subject="m3",severity="warning",muted="false"}', values: "1x40" }
      - { series: 'ekiden_problem{instance="m1",alert="EkidenConsulAway",subject="m3",severity="warning",muted="false"}', values: "1x40" }
      - { series: 'ekiden_problem{instance="m1",alert="EkidenLittleRoom",subject="/",severity="warning",muted="false"}', values: "1x40" }
      - { series: 'ekiden_problem{instance="m1",alert="EkidenAppDown",subject="/db",severity="warning",muted="false"}', values: "1x40" }
      - { series: 'ekiden_problem{instance="m1",alert="EkidenAppCrashLooping",subject="/db",severity="warning",muted="false"}', values: "1x40" }
      - { series: 'ekiden_problem{instance="m1",alert="EkidenAppWaiting",subject="/db",severity="warning",muted="false"}', values: "1x40" }
      - { series: 'ekiden_problem{instance="m1",alert="EkidenAppDegraded",subject="/db",severity="warning",muted="false"}', values: "1x40" }
      - { series: 'ekiden_problem{instance="m1",alert="EkidenDeploymentFailed",subject="/",severity="warning",muted="false"}', values: "_x30 1x10" }
      - { series: 'ekiden_problem{instance="m1",alert="EkidenBudgetSpent",subject="/pay",severity="warning",muted="false"}', values: "1x40" }
      - { series: 'ekiden_problem{instance="m1",alert="EkidenBudgetForecast",subject="/pay",severity="warning",muted="false"}', values: "1x40" }
      - { series: 'ekiden_problem{instance="m1",alert="EkidenRouteCertificateExpiring",subject="pay.example",severity="warning",muted="false"}', values: "1x40" }
      - { series: 'ekiden_problem{instance="m1",alert="EkidenRouteCertificateFailing",subject="pay.example",severity="warning",muted="false"}', values: "1x40" }
      - { series: 'ekiden_problem{instance="m1",alert="EkidenDataBackupFailing",subject="/db",severity="warning",muted="false"}', values: "1x40" }
      - { series: 'ekiden_problem{instance="m1",alert="EkidenWalArchiveFailing",subject="/db",severity="warning",muted="false"}', values: "1x40" }
      - { series: 'ekiden_problem{instance="m1",alert="EkidenDataBackupOnNode",subject="/db",severity="warning",muted="false"}', values: "1x40" }
      - { series: 'ekiden_problem{instance="m1",alert="EkidenDataBackupVerificationFailed",subject="/db",severity="warning",muted="false"}', values: "1x40" }
      - { series: 'ekiden_problem{instance="m1",alert="EkidenDataBackupUnverified",subject="/db",severity="warning",muted="false"}', values: "1x40" }
      - { series: 'ekiden_problem{instance="m1",alert="EkidenReplicaOutOfSync",subject="/db",severity="warning",muted="false"}', values: "1x40" }
      - { series: 'ekiden_problem{instance="m1",alert="EkidenVolumeNearlyFull",subject="/db",severity="warning",muted="false"}', values: "1x40" }
      - { series: 'ekiden_problem{instance="m1",alert="EkidenVolumeDiskNearlyFull",subject="n1",severity="warning",muted="false"}', values: "1x40" }
      - { series: 'ekiden_problem{instance="m1",alert="EkidenRouteCertificateExpiring",subject="short.example",severity="warning",muted="false"}', values: "1x40" }
      - { series: 'ekiden_problem{instance="m1",alert="EkidenProblem",subject="/",severity="warning",muted="false",code="two-servers"}', values: "1x40" }
      # A leader change neither restarts nor doubles an alert.
      - { series: 'ekiden_problem{instance="m1",alert="EkidenDataBackupFailing",subject="/files",severity="warning",muted="false"}', values: "1x35 stale" }
      - { series: 'ekiden_problem{instance="m3",alert="EkidenDataBackupFailing",subject="/files",severity="warning",muted="false"}', values: "_x36 1x4" }
    promql_expr_test:
      # No alert fires on the first sample.
      - { expr: 'ALERTS{alertstate="firing"}', eval_time: 0m, exp_samples: [] }
      - expr: 'count by (alertname) (ALERTS{alertstate="firing"})'
        eval_time: 40m
        exp_samples:
          - { labels: '{alertname="EkidenNoLeader"}', value: 1 }
          - { labels: '{alertname="EkidenMemberDown"}', value: 2 }
          - { labels: '{alertname="EkidenCommandsRefused"}', value: 1 }
          - { labels: '{alertname="EkidenDiskSlow"}', value: 1 }
          - { labels: '{alertname="EkidenClocksApart"}', value: 1 }
          - { labels: '{alertname="EkidenCertificateRunsOut"}', value: 2 }
          - { labels: '{alertname="EkidenBackupOld"}', value: 1 }
          - { labels: '{alertname="EkidenErrors"}', value: 1 }
          - { labels: '{alertname="EkidenNodeLost"}', value: 1 }
          - { labels: '{alertname="EkidenManyNodesSilent"}', value: 1 }
          - { labels: '{alertname="EkidenNodeDegraded"}', value: 1 }
          - { labels: '{alertname="EkidenDiskPressure"}', value: 1 }
          - { labels: '{alertname="EkidenNodeClockWrong"}', value: 1 }
          - { labels: '{alertname="EkidenAgentDown"}', value: 1 }
          - { labels: '{alertname="EkidenGatewayDown"}', value: 1 }
          - { labels: '{alertname="EkidenDockerAway"}', value: 1 }
          - { labels: '{alertname="EkidenConsulAway"}', value: 1 }
          - { labels: '{alertname="EkidenLittleRoom"}', value: 1 }
          - { labels: '{alertname="EkidenAppDown"}', value: 1 }
          - { labels: '{alertname="EkidenAppCrashLooping"}', value: 1 }
          - { labels: '{alertname="EkidenAppWaiting"}', value: 1 }
          - { labels: '{alertname="EkidenAppDegraded"}', value: 1 }
          - { labels: '{alertname="EkidenDeploymentFailed"}', value: 1 }
          - { labels: '{alertname="EkidenOutOfMemory"}', value: 1 }
          - { labels: '{alertname="EkidenMemoryNearLimit"}', value: 1 }
          - { labels: '{alertname="EkidenCpuShort"}', value: 1 }
          - { labels: '{alertname="EkidenBudgetSpent"}', value: 1 }
          - { labels: '{alertname="EkidenBudgetForecast"}', value: 1 }
          - { labels: '{alertname="EkidenRouteCertificateExpiring"}', value: 2 }
          - { labels: '{alertname="EkidenRouteCertificateFailing"}', value: 1 }
          - { labels: '{alertname="EkidenDataBackupFailing"}', value: 2 }
          - { labels: '{alertname="EkidenWalArchiveFailing"}', value: 1 }
          - { labels: '{alertname="EkidenDataBackupOnNode"}', value: 1 }
          - { labels: '{alertname="EkidenDataBackupVerificationFailed"}', value: 1 }
          - { labels: '{alertname="EkidenDataBackupUnverified"}', value: 1 }
          - { labels: '{alertname="EkidenReplicaOutOfSync"}', value: 1 }
          - { labels: '{alertname="EkidenVolumeNearlyFull"}', value: 1 }
          - { labels: '{alertname="EkidenVolumeDiskNearlyFull"}', value: 1 }
          - { labels: '{alertname="EkidenProblem"}', value: 1 }

  - name: EkidenNoLeader fires when there are no metrics
    interval: 1m
    input_series: []
    alert_rule_test:
      - alertname: EkidenNoLeader
        eval_time: 5m
        exp_alerts:
          - exp_labels: { severity: critical }
            exp_annotations:
              summary: The cluster has no leader and accepts no changes.
              description: Containers keep running, but nothing is deployed, scaled or replaced until a majority of the servers is available.
              runbook: ekiden runbook EkidenNoLeader
