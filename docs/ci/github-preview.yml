# Gives each pull request a preview, and removes it when the pull request closes. The run's summary has its URL.
#
# It needs the variables and the secret of the deploy workflow, and the variable PREVIEW_BASE: the group to copy, such
# as /notes. Anyone who can push a branch can read that group's secrets, so prefer a staging environment.
name: preview
on:
  pull_request:
    types: [opened, reopened, synchronize, closed]
permissions:
  contents: read
# One run at a time for each pull request, so that a slow build cannot restore a removed preview.
concurrency:
  group: preview-${{ github.event.number }}
  cancel-in-progress: false
jobs:
  preview:
    # Pull requests from forks get no secrets.
    if: github.event.pull_request.head.repo.full_name == github.repository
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
      - name: Create or update the preview
        if: github.event.action != 'closed'
        env:
          EKIDEN_TOKEN: ${{ secrets.EKIDEN_TOKEN }}
          PREVIEW_BASE: ${{ vars.PREVIEW_BASE }}
        run: ekiden preview up --base "$PREVIEW_BASE" --wait -o 'jsonpath={.urls[*]}' >> "$GITHUB_STEP_SUMMARY"
      - name: Remove the preview
        if: github.event.action == 'closed'
        env:
          EKIDEN_TOKEN: ${{ secrets.EKIDEN_TOKEN }}
        run: ekiden preview down --wait
