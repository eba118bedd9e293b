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
      - { series: 'ekiden_clock_ahead_seconds{instance="m1"}', values: "-0.1x40" }
      - { series: 'ekiden_link_certificate_until_seconds{instance="m1"}', values: "1300000x40" }
      - { series: 'ekiden_agent_certificate_until_seconds{instance="a1"}', values: "1300000x40" }
      - { series: 'ekiden_http_certificate_until_seconds{instance="m1"}', values: "1300000x40" }
      # A rolling update raises the forecast for a few minutes.
      - { series: 'ekiden_budget{instance="m1",group="/pay",kind="limit"}', values: "300x40" }
      - { series: 'ekiden_budget{instance="m1",group="/pay",kind="spent"}', values: "239x40" }
      - { series: 'ekiden_budget{instance="m1",group="/pay",kind="forecast"}', values: "290x5 400x10 290x25" }
      # A six-day certificate has two days left, and an order succeeds on its third attempt.
      - { series: 'ekiden_route_certificate_until_seconds{name="short.example"}', values: "172800x40" }
      - { series: 'ekiden_route_certificate_lifetime_seconds{name="short.example"}', values: "518400x40" }
      - { series: 'ekiden_route_certificate_until_seconds{name="year.example"}', values: "1300000x40" }
      - { series: 'ekiden_route_certificate_lifetime_seconds{name="year.example"}', values: "31536000x40" }
      - { series: 'ekiden_route_certificate_failures{name="short.example"}', values: "1 2x5 0x33" }
      # Backups are hourly, and the test clock starts at 0.
      - { series: 'ekiden_backup_last_success_seconds{instance="m1"}', values: "0x40" }
      - { series: 'ekiden_backup_every_seconds{instance="m1"}', values: "3600x40" }
      - { series: 'ekiden_http_request_duration_seconds_count{instance="m1",status="2xx"}', values: "0+1000x40" }
      - { series: 'ekiden_http_request_duration_seconds_count{instance="m1",status="5xx"}', values: "0+1x40" }
      - { series: 'ekiden_node_status{node="n1",status="ready"}', values: "1x40" }
      - { series: 'ekiden_node_status{node="n1",status="lost"}', values: "0x10 1x3 0x26" }
      - { series: 'ekiden_node_status{node="n1",status="degraded"}', values: "0x40" }
      - { series: 'ekiden_breaker_open{instance="m1"}', values: "0x40" }
      - { series: 'ekiden_agent_wal_archive_failing{instance="a1",app="/db"}', values: "0x10 1x1 0x28" }
      - { series: 'ekiden_node_condition{node="n1",condition="disk-pressure"}', values: "0x10 1x3 0x26" }
      - { series: 'ekiden_agent_docker_seconds_count{instance="a1",operation="list",result="ok"}', values: "0+5x40" }
      - { series: 'ekiden_agent_consul_requests_total{instance="a1",operation="list",result="ok"}', values: "0+5x40" }
      - { series: 'ekiden_node_memory_bytes{node="n1",kind="capacity"}', values: "100x40" }
      - { series: 'ekiden_node_memory_bytes{node="n1",kind="used"}', values: "80x40" }
      - { series: 'ekiden_node_cpu_cores{node="n1",kind="capacity"}', values: "10x40" }
      - { series: 'ekiden_node_cpu_cores{node="n1",kind="used"}', values: "5x40" }
      - { series: 'ekiden_app_instances{app="/web",state="wanted"}', values: "2x40" }
      - { series: 'ekiden_app_instances{app="/web",state="serving"}', values: "2x40" }
      - { series: 'ekiden_app_instances{app="/off",state="wanted"}', values: "0x40" }
      - { series: 'ekiden_app_instances{app="/off",state="serving"}', values: "0x40" }
      # A backup that succeeds on a retry raises no alert.
      - { series: 'ekiden_app_backup_status{app="/db",status="failed"}', values: "_x6 1x4 stale" }
      - { series: 'ekiden_app_backup_status{app="/db",status="ok"}', values: "1x5 _x5 1x29" }
      - { series: 'ekiden_app_backup_node_local{app="/db"}', values: "0x40" }
      # A standby rejoins within minutes.
      - { series: 'ekiden_replicas_out_of_sync{app="/db"}', values: "0x20 1x5 0x13" }
      - { series: 'ekiden_volume_used_bytes{app="/db",volume="v",node="n1"}', values: "89x40" }
      - { series: 'ekiden_volume_size_bytes{app="/db",volume="v",node="n1"}', values: "100x40" }
      - { series: 'ekiden_volume_disk_free_bytes{node="n1"}', values: "110x40" }
      - { series: 'ekiden_volume_disk_bytes{node="n1"}', values: "1000x40" }
      - { series: 'ekiden_app_backup_verification_status{app="/db",status="passed"}', values: "1x40" }
      - { series: 'ekiden_app_backup_verification_duration_seconds{app="/db"}', values: "90x40" }
      - { series: 'ekiden_app_status{app="/web",status="running"}', values: "1x10 _x3 1x26" }
      - { series: 'ekiden_app_status{app="/web",status="deploying"}', values: "_x10 1x3 _x26" }
      - { series: 'ekiden_deployment_seconds_count{instance="m1",result="succeeded"}', values: "0+1x40" }
      - { series: 'ekiden_deployment_seconds_count{instance="m1",result="failed"}', values: "3x40" }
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
      # A mute also covers the condition on metrics.
      - { series: 'ekiden_app_status{app="/known",status="lost"}', values: "1x40" }
      - { series: 'ekiden_problem{instance="m1",alert="EkidenAppDown",code="app-down",subject="/known",severity="critical",muted="true"}', values: "1x40" }
      - { series: 'ekiden_node_status{node="repaired",status="lost"}', values: "1x40" }
      - { series: 'ekiden_problem{instance="m1",alert="EkidenNodeLost",subject="repaired",severity="critical",muted="true"}', values: "1x40" }
      - { series: 'up{job="ekiden-members",instance="m3"}', values: "0x40" }
      - { series: 'ekiden_problem{instance="m1",alert="EkidenMemberDown",subject="m3",severity="warning",muted="true"}', values: "1x40" }
    promql_expr_test:
      - { expr: 'ALERTS{alertstate="firing"}', eval_time: 14m, exp_samples: [] }
      - { expr: 'ALERTS{alertstate="firing"}', eval_time: 40m, exp_samples: [] }

  - name: every alert has the labels and the timing of 0.4.0
    interval: 1m
    input_series:
      - { series: 'up{job="ekiden-members",instance="m2"}', values: "0x40" }
      - { series: 'up{job="ekiden-agents",instance="a2"}', values: "0x40" }
      - { series: 'up{job="ekiden-gateways",instance="g2"}', values: "0x40" }
      - { series: 'ekiden_raft_leading{instance="m1"}', values: "0x40" }
      - { series: 'ekiden_raft_refused_total{instance="m1"}', values: "0+60x40" }
      - { series: 'ekiden_raft_sync_seconds_bucket{instance="m1",le="0.005"}', values: "0+900x40" }
      - { series: 'ekiden_raft_sync_seconds_bucket{instance="m1",le="0.2"}', values: "0+1000x40" }
      - { series: 'ekiden_raft_sync_seconds_bucket{instance="m1",le="+Inf"}', values: "0+1000x40" }
      - { series: 'ekiden_clock_ahead_seconds{instance="m1"}', values: "-30x40" }
      - { series: 'ekiden_backup_last_success_seconds{instance="m1"}', values: "0x40" }
      - { series: 'ekiden_backup_every_seconds{instance="m1"}', values: "300x40" }
      - { series: 'ekiden_http_request_duration_seconds_count{instance="m1",status="2xx"}', values: "0+10x40" }
      - { series: 'ekiden_http_request_duration_seconds_count{instance="m1",status="5xx"}', values: "0+10x40" }
      - { series: 'ekiden_route_certificate_until_seconds{name="pay.example"}', values: "1100000x40" }
      - { series: 'ekiden_route_certificate_lifetime_seconds{name="pay.example"}', values: "7776000x40" }
      - { series: 'ekiden_route_certificate_until_seconds{name="short.example"}', values: "80000x40" }
      - { series: 'ekiden_route_certificate_lifetime_seconds{name="short.example"}', values: "518400x40" }
      - { series: 'ekiden_route_certificate_failures{name="pay.example"}', values: "4x40" }
      - { series: 'ekiden_app_backup_status{instance="m1",app="/db",status="failed"}', values: "1x35 stale" }
      - { series: 'ekiden_app_backup_status{instance="m3",app="/db",status="failed"}', values: "_x37 1x3" }
      - { series: 'ekiden_app_backup_status{instance="m3",app="/files",status="late"}', values: "1x40" }
      - { series: 'ekiden_app_backup_node_local{instance="m3",app="/db"}', values: "1x40" }
      - { series: 'ekiden_agent_wal_archive_failing{instance="a1",app="/db"}', values: "1x40" }
      - { series: 'ekiden_replicas_out_of_sync{instance="m3",app="/db"}', values: "1x40" }
      - { series: 'ekiden_volume_used_bytes{instance="m3",app="/db",volume="v",node="n1"}', values: "91x40" }
      - { series: 'ekiden_volume_size_bytes{instance="m3",app="/db",volume="v",node="n1"}', values: "100x40" }
      - { series: 'ekiden_volume_disk_free_bytes{instance="m3",node="n1"}', values: "90x40" }
      - { series: 'ekiden_volume_disk_bytes{instance="m3",node="n1"}', values: "1000x40" }
      - { series: 'ekiden_app_backup_verification_status{instance="m3",app="/db",status="failed"}', values: "1x40" }
      - { series: 'ekiden_app_backup_verification_duration_seconds{instance="m3",app="/db"}', values: "90x40" }
      - { series: 'ekiden_app_backup_verification_status{instance="m3",app="/files",status="skipped"}', values: "1x40" }
      # Nine days is below the threshold for server and agent certificates, but above the one for the API certificate.
      - { series: 'ekiden_link_certificate_until_seconds{instance="m1"}', values: "777600x40" }
      - { series: 'ekiden_link_certificate_until_seconds{instance="m2"}', values: "2592000x40" }
      - { series: 'ekiden_agent_certificate_until_seconds{instance="a1"}', values: "777600x40" }
      - { series: 'ekiden_http_certificate_until_seconds{instance="m2"}', values: "777600x40" }
      # Two servers report the same node, which must raise only one alert.
      - { series: 'ekiden_node_status{instance="m1",node="n1",status="lost"}', values: "1x40" }
      - { series: 'ekiden_node_status{instance="m3",node="n1",status="lost"}', values: "1x40" }
      - { series: 'ekiden_node_status{instance="m1",node="n2",status="degraded"}', values: "1x40" }
      - { series: 'ekiden_breaker_open{instance="m1"}', values: "1x40" }
      - { series: 'ekiden_node_condition{instance="m1",node="n2",condition="disk-pressure"}', values: "1x40" }
      - { series: 'ekiden_node_condition{instance="m1",node="n3",condition="consul-away"}', values: "1x40" }
      - { series: 'ekiden_node_condition{instance="m1",node="n3",condition="clock-wrong"}', values: "1x40" }
      - { series: 'ekiden_agent_docker_seconds_count{instance="a1",operation="list",result="away"}', values: "0+5x40" }
      - { series: 'ekiden_agent_consul_requests_total{instance="a1",operation="list",result="failed"}', values: "0+5x40" }
      - { series: 'ekiden_node_memory_bytes{instance="m1",node="n1",kind="capacity"}', values: "100x40" }
      - { series: 'ekiden_node_memory_bytes{instance="m1",node="n1",kind="used"}', values: "95x40" }
      - { series: 'ekiden_app_instances{app="/web",state="wanted"}', values: "2x40" }
      - { series: 'ekiden_app_instances{app="/web",state="serving"}', values: "0x40" }
      - { series: 'ekiden_app_status{app="/web",status="crash-looping"}', values: "1x40" }
      - { series: 'ekiden_app_status{app="/large",status="waiting"}', values: "1x40" }
      - { series: 'ekiden_app_status{app="/half",status="degraded"}', values: "1x40" }
      - { series: 'ekiden_deployment_seconds_count{instance="m1",result="failed"}', values: "3x30 4x10" }
      - { series: 'ekiden_instance_oom_kills_total{app="/web",slot="0",node="n1"}', values: "0x35 2x5" }
      - { series: 'ekiden_budget{instance="m1",group="/pay",kind="limit"}', values: "300x40" }
      - { series: 'ekiden_budget{instance="m1",group="/pay",kind="spent"}', values: "240x40" }
      - { series: 'ekiden_budget{instance="m1",group="/pay",kind="forecast"}', values: "301x40" }
      - { series: 'ekiden_instance_memory_bytes{app="/web",slot="0",node="n1"}', values: "99x40" }
      - { series: 'ekiden_instance_memory_limit_bytes{app="/web",slot="0",node="n1"}', values: "100x40" }
      - { series: 'ekiden_instance_cpu_waiting_seconds_total{app="/web",slot="0",node="n1"}', values: "0+54x40" }
      # Neither a listed problem nor the mute of another subject changes them.
      - { series: 'ekiden_problem{instance="m1",alert="EkidenGatewayDown",subject="n2",severity="critical",muted="false"}', values: "1x40" }
      - { series: 'ekiden_problem{instance="m1",alert="EkidenVolumeNearlyFull",subject="/db",severity="warning",muted="false"}', values: "1x40" }
      - { series: 'ekiden_problem{instance="m1",alert="EkidenAppDown",code="app-down",subject="/other",severity="critical",muted="true"}', values: "1x40" }
    promql_expr_test:
      # Each value is the number of minutes for which the rules of 0.4.0 fire.
      - expr: 'count_over_time(ALERTS{alertstate="firing"}[1h])'
        eval_time: 40m
        exp_samples:
          - { labels: '{alertname="EkidenAgentDown",alertstate="firing",instance="a2",job="ekiden-agents",severity="warning"}', value: 36 }
          - { labels: '{alertname="EkidenAppCrashLooping",alertstate="firing",app="/web",severity="warning"}', value: 36 }
          - { labels: '{alertname="EkidenAppDegraded",alertstate="firing",app="/half",severity="warning"}', value: 31 }
          - { labels: '{alertname="EkidenAppDown",alertstate="firing",app="/web",severity="critical"}', value: 39 }
          - { labels: '{alertname="EkidenAppWaiting",alertstate="firing",app="/large",severity="warning"}', value: 31 }
          - { labels: '{alertname="EkidenBackupOld",alertstate="firing",instance="m1",severity="warning"}', value: 20 }
          - { labels: '{alertname="EkidenBudgetForecast",alertstate="firing",group="/pay",severity="warning"}', value: 11 }
          - { labels: '{alertname="EkidenBudgetSpent",alertstate="firing",group="/pay",severity="warning"}', value: 31 }
          - { labels: '{alertname="EkidenCertificateRunsOut",alertstate="firing",instance="a1",severity="warning"}', value: 31 }
          - { labels: '{alertname="EkidenCertificateRunsOut",alertstate="firing",instance="m1",severity="warning"}', value: 31 }
          - { labels: '{alertname="EkidenClocksApart",alertstate="firing",instance="m1",severity="warning"}', value: 31 }
          - { labels: '{alertname="EkidenCommandsRefused",alertstate="firing",instance="m1",severity="critical"}', value: 35 }
          - { labels: '{alertname="EkidenConsulAway",alertstate="firing",instance="a1",severity="critical"}', value: 35 }
          - { labels: '{alertname="EkidenCpuShort",alertstate="firing",app="/web",node="n1",severity="warning"}', value: 23 }
          - { labels: '{alertname="EkidenDataBackupFailing",alertstate="firing",app="/db",severity="warning"}', value: 31 }
          - { labels: '{alertname="EkidenDataBackupFailing",alertstate="firing",app="/files",severity="warning"}', value: 31 }
          - { labels: '{alertname="EkidenDataBackupOnNode",alertstate="firing",app="/db",severity="warning"}', value: 11 }
          - { labels: '{alertname="EkidenDataBackupUnverified",alertstate="firing",app="/files",severity="warning"}', value: 11 }
          - { labels: '{alertname="EkidenDataBackupVerificationFailed",alertstate="firing",app="/db",severity="critical"}', value: 36 }
          - { labels: '{alertname="EkidenDeploymentFailed",alertstate="firing",severity="warning"}', value: 10 }
          - { labels: '{alertname="EkidenDiskPressure",alertstate="firing",node="n2",severity="warning"}', value: 36 }
          - { labels: '{alertname="EkidenDiskSlow",alertstate="firing",instance="m1",severity="warning"}', value: 30 }
          - { labels: '{alertname="EkidenDockerAway",alertstate="firing",instance="a1",severity="critical"}', value: 35 }
          - { labels: '{alertname="EkidenErrors",alertstate="firing",severity="warning"}', value: 35 }
          - { labels: '{alertname="EkidenGatewayDown",alertstate="firing",instance="g2",job="ekiden-gateways",severity="critical"}', value: 40 }
          - { labels: '{alertname="EkidenLittleRoom",alertstate="firing",severity="warning"}', value: 26 }
          - { labels: '{alertname="EkidenManyNodesSilent",alertstate="firing",severity="critical"}', value: 40 }
          - { labels: '{alertname="EkidenMemberDown",alertstate="firing",instance="m2",job="ekiden-members",severity="warning"}', value: 39 }
          - { labels: '{alertname="EkidenMemoryNearLimit",alertstate="firing",app="/web",node="n1",severity="warning",slot="0"}', value: 26 }
          - { labels: '{alertname="EkidenNoLeader",alertstate="firing",severity="critical"}', value: 40 }
          - { labels: '{alertname="EkidenNodeClockWrong",alertstate="firing",node="n3",severity="warning"}', value: 31 }
          - { labels: '{alertname="EkidenNodeDegraded",alertstate="firing",node="n2",severity="warning"}', value: 31 }
          - { labels: '{alertname="EkidenNodeLost",alertstate="firing",node="n1",severity="warning"}', value: 36 }
          - { labels: '{alertname="EkidenOutOfMemory",alertstate="firing",app="/web",severity="warning"}', value: 5 }
          - { labels: '{alertname="EkidenReplicaOutOfSync",alertstate="firing",app="/db",severity="warning"}', value: 31 }
          - { labels: '{alertname="EkidenRouteCertificateExpiring",alertstate="firing",name="pay.example",severity="warning"}', value: 31 }
          - { labels: '{alertname="EkidenRouteCertificateExpiring",alertstate="firing",name="short.example",severity="warning"}', value: 31 }
          - { labels: '{alertname="EkidenRouteCertificateFailing",alertstate="firing",name="pay.example",severity="warning"}', value: 11 }
          - { labels: '{alertname="EkidenVolumeDiskNearlyFull",alertstate="firing",node="n1",severity="critical"}', value: 36 }
          - { labels: '{alertname="EkidenVolumeNearlyFull",alertstate="firing",app="/db",node="n1",severity="warning"}', value: 31 }
          - { labels: '{alertname="EkidenWalArchiveFailing",alertstate="firing",app="/db",severity="critical"}', value: 36 }

  - name: every listed problem fires its alert
    interval: 1m
    input_series:
      - { series: 'ekiden_raft_leading{instance="m1"}', values: "1x40" }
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
          - { labels: '{alertname="EkidenMemberDown"}', value: 1 }
          - { labels: '{alertname="EkidenClocksApart"}', value: 1 }
          - { labels: '{alertname="EkidenBackupOld"}', value: 1 }
          - { labels: '{alertname="EkidenNodeLost"}', value: 1 }
          - { labels: '{alertname="EkidenManyNodesSilent"}', value: 1 }
          - { labels: '{alertname="EkidenNodeDegraded"}', value: 1 }
          - { labels: '{alertname="EkidenDiskPressure"}', value: 1 }
          - { labels: '{alertname="EkidenNodeClockWrong"}', value: 1 }
          - { labels: '{alertname="EkidenGatewayDown"}', value: 1 }
          - { labels: '{alertname="EkidenDockerAway"}', value: 1 }
          - { labels: '{alertname="EkidenConsulAway"}', value: 1 }
          - { labels: '{alertname="EkidenLittleRoom"}', value: 1 }
          - { labels: '{alertname="EkidenAppDown"}', value: 1 }
          - { labels: '{alertname="EkidenAppCrashLooping"}', value: 1 }
          - { labels: '{alertname="EkidenAppWaiting"}', value: 1 }
          - { labels: '{alertname="EkidenAppDegraded"}', value: 1 }
          - { labels: '{alertname="EkidenDeploymentFailed"}', value: 1 }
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
