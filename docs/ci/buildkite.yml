# Builds, pushes and deploys an image for each commit on main.
#
# The Buildkite agents need Docker and the `ekiden` Debian package. Set these in their environment hook:
#   IMAGE (such as registry.example/shop/web), REGISTRY_USER, REGISTRY_PASSWORD, EKIDEN_URL, EKIDEN_TOKEN,
#   EKIDEN_CA_FINGERPRINT (printed by `ekiden server ca`)
# A doubled dollar sign makes Buildkite leave the variable for the shell to expand.
steps:
  - label: deploy
    branches: main
    timeout_in_minutes: 30
    commands:
      - ekiden validate
      - printf %s "$$REGISTRY_PASSWORD" | docker login "$${IMAGE%%/*}" --username "$$REGISTRY_USER" --password-stdin
      - docker build --tag "$$IMAGE:$$BUILDKITE_COMMIT" .
      - docker push "$$IMAGE:$$BUILDKITE_COMMIT"
      # The deploy exits with 0 on success; see Ekiden's docs/how-to/deploy-from-ci.md for other codes.
      - ekiden deploy --image "$$IMAGE:$$BUILDKITE_COMMIT" --wait --rollback --wait-for-lock 15m
