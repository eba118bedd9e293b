# Builds and deploys each commit on main. The images go straight to the cluster, so it needs no registry.
#
# Configure these in the repository:
#   Variables: EKIDEN_URL, EKIDEN_CA_FINGERPRINT (printed by `ekiden server ca`),
#     EKIDEN_INSTALLER (the URL of install.sh in your cluster's release)
#   Secrets: EKIDEN_TOKEN
name: deploy
on:
  push:
    branches: [main]
permissions:
  contents: read
# One run at a time, so that a slow build cannot replace a newer commit.
concurrency:
  group: deploy
  cancel-in-progress: false
jobs:
  deploy:
    runs-on: ubuntu-latest
    timeout-minutes: 45
    env:
      EKIDEN_URL: ${{ vars.EKIDEN_URL }}
      EKIDEN_CA_FINGERPRINT: ${{ vars.EKIDEN_CA_FINGERPRINT }}
    steps:
      - uses: actions/checkout@v5
      - name: Install ekiden
        env:
          EKIDEN_INSTALLER: ${{ vars.EKIDEN_INSTALLER }}
        run: |
          command -v ekiden || {
            curl -fsSL "$EKIDEN_INSTALLER" -o /tmp/install.sh
            sudo sh /tmp/install.sh
          }
      - name: Deploy
        env:
          EKIDEN_TOKEN: ${{ secrets.EKIDEN_TOKEN }}
        run: ekiden apply --wait --rollback --wait-for-lock 15m
