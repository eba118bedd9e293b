# Builds and deploys each commit on main. The images go straight to the cluster, so it needs no registry.
#
# Set these in the `deploy` context:
#   EKIDEN_URL, EKIDEN_TOKEN, EKIDEN_CA_FINGERPRINT (printed by `ekiden server ca`),
#   EKIDEN_INSTALLER (the URL of install.sh in your cluster's release)
version: 2.1
jobs:
  deploy:
    machine:
      image: ubuntu-2404:current
    steps:
      - checkout
      - run:
          name: Install ekiden
          command: |
            command -v ekiden || {
              curl -fsSL "$EKIDEN_INSTALLER" -o /tmp/install.sh
              sudo sh /tmp/install.sh
            }
      - run:
          name: Deploy
          command: ekiden apply --wait --rollback --wait-for-lock 15m
          no_output_timeout: 30m
workflows:
  deploy:
    jobs:
      - deploy:
          context: deploy
          # One job at a time, so that a slow build cannot replace a newer commit.
          serial-group: << pipeline.project.slug >>/deploy
          filters:
            branches:
              only: main
