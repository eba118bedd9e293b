# Builds and deploys each commit on the default branch. The images go straight to the cluster, so it needs no registry.
#
# The runner must allow Docker-in-Docker, as those of GitLab.com do. Set these project variables:
#   EKIDEN_URL, EKIDEN_CA_FINGERPRINT (printed by `ekiden server ca`), EKIDEN_TOKEN (masked and protected),
#   EKIDEN_INSTALLER (the URL of install.sh in your cluster's release)
deploy:
  rules:
    - if: $CI_COMMIT_BRANCH == $CI_DEFAULT_BRANCH
  # One job at a time. Enable "Prevent outdated deployment jobs" too, so that none replaces a newer commit.
  resource_group: production
  environment: production
  timeout: 45 minutes
  # The CLI needs glibc, which Docker's own image lacks.
  image: debian:13-slim
  services: ["docker:28-dind"]
  variables:
    DOCKER_HOST: tcp://docker:2376
    DOCKER_TLS_CERTDIR: /certs
    DOCKER_CERT_PATH: /certs/client
    DOCKER_TLS_VERIFY: "1"
  before_script:
    - apt-get update
    - apt-get install -y --no-install-recommends ca-certificates curl docker-buildx docker-cli git
    - curl -fsSL "$EKIDEN_INSTALLER" -o /tmp/install.sh
    - sh /tmp/install.sh
  script:
    - ekiden apply --wait --rollback --wait-for-lock 15m
