# Builds and deploys each commit on main. The images go straight to the cluster, so it needs no registry.
#
# The Buildkite agents need Docker and the `ekiden` CLI. Set these in their environment hook:
#   EKIDEN_URL, EKIDEN_TOKEN, EKIDEN_CA_FINGERPRINT (printed by `ekiden server ca`)
steps:
  - label: deploy
    branches: main
    # One job at a time, so that a slow build cannot replace a newer commit.
    concurrency: 1
    concurrency_group: $BUILDKITE_PIPELINE_SLUG/deploy
    timeout_in_minutes: 45
    command: ekiden apply --wait --rollback --wait-for-lock 15m
