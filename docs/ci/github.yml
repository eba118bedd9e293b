# Builds, pushes and deploys an image for each commit on main.
#
# Configure these in the repository:
#   Variables: IMAGE (such as registry.example/shop/web), EKIDEN_URL,
#     EKIDEN_CA_FINGERPRINT (printed by `ekiden server ca`), EKIDEN_PACKAGE (the URL of Ekiden's Debian package)
#   Secrets: REGISTRY_USER, REGISTRY_PASSWORD, EKIDEN_TOKEN
name: deploy
on:
  push:
    branches: [main]
permissions:
  contents: read
jobs:
  deploy:
    runs-on: ubuntu-latest
    timeout-minutes: 30
    env:
      IMAGE: ${{ vars.IMAGE }}
      TAG: ${{ github.sha }}
      EKIDEN_URL: ${{ vars.EKIDEN_URL }}
      EKIDEN_CA_FINGERPRINT: ${{ vars.EKIDEN_CA_FINGERPRINT }}
    steps:
      - uses: actions/checkout@v5
      - name: Install ekiden
        env:
          EKIDEN_PACKAGE: ${{ vars.EKIDEN_PACKAGE }}
        run: |
          command -v ekiden || {
            curl -fsSL "$EKIDEN_PACKAGE" -o /tmp/ekiden.deb
            sudo apt-get install -y /tmp/ekiden.deb
          }
      - name: Check the app file
        run: ekiden validate
      - name: Build and push
        env:
          REGISTRY_USER: ${{ secrets.REGISTRY_USER }}
          REGISTRY_PASSWORD: ${{ secrets.REGISTRY_PASSWORD }}
        run: |
          printf %s "$REGISTRY_PASSWORD" | docker login "${IMAGE%%/*}" --username "$REGISTRY_USER" --password-stdin
          docker build --tag "$IMAGE:$TAG" .
          docker push "$IMAGE:$TAG"
      # The deploy exits with 0 on success; see Ekiden's docs/how-to/deploy-from-ci.md for other codes.
      - name: Deploy
        env:
          EKIDEN_TOKEN: ${{ secrets.EKIDEN_TOKEN }}
        run: ekiden deploy --image "$IMAGE:$TAG" --wait --rollback --wait-for-lock 15m
