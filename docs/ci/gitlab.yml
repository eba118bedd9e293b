# Builds, pushes and deploys an image for each commit on the default branch, using GitLab's registry.
#
# The runner needs the `shell` executor, Docker and the `ekiden` Debian package. Set these project variables:
#   EKIDEN_URL, EKIDEN_CA_FINGERPRINT (printed by `ekiden server ca`), EKIDEN_TOKEN (masked and protected)
deploy:
  rules:
    - if: $CI_COMMIT_BRANCH == $CI_DEFAULT_BRANCH
  timeout: 30 minutes
  variables:
    IMAGE: $CI_REGISTRY_IMAGE
    TAG: $CI_COMMIT_SHA
  script:
    - ekiden validate
    - printf %s "$CI_REGISTRY_PASSWORD" | docker login "${IMAGE%%/*}" --username "$CI_REGISTRY_USER" --password-stdin
    - docker build --tag "$IMAGE:$TAG" .
    - docker push "$IMAGE:$TAG"
    # The deploy exits with 0 on success; see Ekiden's docs/how-to/deploy-from-ci.md for other codes.
    - ekiden deploy --image "$IMAGE:$TAG" --wait --rollback --wait-for-lock 15m
