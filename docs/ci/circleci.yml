# Builds, pushes and deploys an image for each commit on main.
#
# Set these in the `deploy` context:
#   IMAGE (such as registry.example/shop/web), REGISTRY_USER, REGISTRY_PASSWORD, EKIDEN_URL, EKIDEN_TOKEN,
#   EKIDEN_CA_FINGERPRINT (printed by `ekiden server ca`), EKIDEN_PACKAGE (the URL of Ekiden's Debian package)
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
              curl -fsSL "$EKIDEN_PACKAGE" -o /tmp/ekiden.deb
              sudo apt-get install -y /tmp/ekiden.deb
            }
      - run:
          name: Check the app file
          command: ekiden validate
      - run:
          name: Build and push
          command: |
            printf %s "$REGISTRY_PASSWORD" | docker login "${IMAGE%%/*}" --username "$REGISTRY_USER" --password-stdin
            docker build --tag "$IMAGE:$CIRCLE_SHA1" .
            docker push "$IMAGE:$CIRCLE_SHA1"
      # The deploy exits with 0 on success; see Ekiden's docs/how-to/deploy-from-ci.md for other codes.
      - run:
          name: Deploy
          command: ekiden deploy --image "$IMAGE:$CIRCLE_SHA1" --wait --rollback --wait-for-lock 15m
          no_output_timeout: 30m
workflows:
  deploy:
    jobs:
      - deploy:
          context: deploy
          filters:
            branches:
              only: main
