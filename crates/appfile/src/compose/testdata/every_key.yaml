# Every service key in the Compose Specification, and the other top-level keys.
version: "3.9"
name: everything
include: [other.yaml]
services:
  all:
    annotations: { a: b }
    attach: false
    blkio_config: { weight: 300 }
    build: { context: ., args: { A: b } }
    cap_add: [SYS_ADMIN]
    cap_drop: [ALL]
    cgroup: host
    cgroup_parent: m
    command: serve
    configs: [settings]
    container_name: all-1
    cpu_count: 2
    cpu_percent: 50
    cpu_period: 100000
    cpu_quota: 50000
    cpu_rt_period: 1000
    cpu_rt_runtime: 1000
    cpu_shares: 73
    cpus: 0.5
    cpuset: "0,1"
    credential_spec: { file: a.json }
    depends_on: [other]
    deploy:
      mode: replicated
      endpoint_mode: vip
      replicas: 2
      labels: { x: y }
      resources:
        limits: { cpus: "0.5", memory: 64M, pids: 100 }
        reservations: { cpus: "0.25", memory: 32M, generic_resources: [], devices: [{ capabilities: [gpu] }] }
      placement: { constraints: [node.labels.disk == ssd, node.role == manager], preferences: [{ spread: node.labels.zone }], max_replicas_per_node: 1 }
      update_config: { parallelism: 1, delay: 10s, failure_action: rollback, monitor: 30s, max_failure_ratio: 0.1, order: start-first }
      rollback_config: { parallelism: 1 }
      restart_policy: { condition: on-failure, delay: 5s, max_attempts: 3, window: 120s }
    develop: { watch: [] }
    device_cgroup_rules: ["c 1:3 mr"]
    devices: [/dev/ttyUSB0]
    dns: 10.0.0.2
    dns_opt: ["ndots:1"]
    dns_search: [example.com]
    domainname: example.com
    entrypoint: /run.sh
    env_file: [all.env]
    environment: [A=b]
    expose: ["9000"]
    extends: other
    external_links: [redis]
    extra_hosts: ["a.example:10.0.0.1"]
    gpus: all
    group_add: [mail]
    healthcheck: { test: [CMD, "true"], interval: 1s, timeout: 1s, retries: 3, start_period: 1s, start_interval: 1s, disable: false }
    hostname: all.example.com
    image: all:1
    init: true
    ipc: host
    isolation: default
    label_file: labels
    labels: { c: d }
    links: [other]
    logging: { driver: json-file, options: { max-size: 10m } }
    mac_address: 02:42:ac:11:65:43
    mem_limit: 64m
    mem_reservation: 32m
    mem_swappiness: 0
    memswap_limit: 128m
    models: [llm]
    network_mode: host
    networks: { back: { aliases: [x], ipv4_address: 10.0.0.3 } }
    oom_kill_disable: true
    oom_score_adj: 500
    pid: host
    pids_limit: 100
    platform: linux/amd64
    ports: ["8080:80"]
    post_start: [{ command: x }]
    pre_stop: [{ command: x }]
    privileged: true
    profiles: [tools]
    provider: { type: x }
    pull_policy: missing
    pull_refresh_after: 1h
    read_only: true
    restart: "no"
    runtime: runc
    scale: 2
    secrets: [key]
    security_opt: ["seccomp=unconfined"]
    shm_size: 64m
    stdin_open: true
    stop_grace_period: 10s
    stop_signal: SIGINT
    storage_opt: { size: 1G }
    sysctls: { net.core.somaxconn: 1024, kernel.msgmax: 1 }
    tmpfs: /run
    tty: true
    ulimits: { nproc: 65535, nofile: { soft: 20000, hard: 40000 } }
    use_api_socket: true
    user: "1000"
    userns_mode: host
    uts: host
    volumes: ["data:/data", "./conf:/etc/all:ro", "/var/run/docker.sock:/var/run/docker.sock", { type: npipe, target: /x }]
    volumes_from: [other]
    working_dir: /srv
    x-mine: 1
  other: { image: "other:1" }
networks: { back: { driver: overlay } }
volumes: { data: { driver_opts: { type: nfs }, name: x, external: true } }
secrets: { key: { file: ./key.pem } }
configs: { settings: { content: "a=b" } }
models: { llm: { model: ai/x } }
