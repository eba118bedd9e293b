name: Release

on:
  push:
    tags: ["v*"]

permissions:
  contents: read

jobs:
  # Also builds the CLIs for macOS and Windows.
  ci:
    uses: ./.github/workflows/ci.yml

  linux:
    runs-on: ubuntu-24.04
    timeout-minutes: 180
    env:
      RUSTUP_TOOLCHAIN: "1.95"
      DOWNLOAD_URL: ${{ github.server_url }}/${{ github.repository }}/releases/download
    steps:
      - uses: actions/checkout@v5
        with:
          persist-credentials: false
      - name: Check that the tag names the version in Cargo.toml
        run: grep -xF "version = \"${GITHUB_REF_NAME#v}\"" Cargo.toml
      - run: rustup toolchain install "$RUSTUP_TOOLCHAIN" --profile minimal --no-self-update
      - run: make release-test OPTIMIZE=1
      - uses: actions/upload-artifact@v4
        with:
          name: linux
          path: target/dist
          if-no-files-found: error

  draft:
    needs: [ci, linux]
    runs-on: ubuntu-24.04
    permissions:
      contents: write
    steps:
      - uses: actions/download-artifact@v5
        with:
          merge-multiple: true
      - name: Add the checksums of the CLIs
        run: |
          sha256sum --check SHA256SUMS
          sha256sum ekiden-darwin-* ekiden-windows-* >>SHA256SUMS
      - name: Create a draft release
        env:
          GH_TOKEN: ${{ github.token }}
          GH_REPO: ${{ github.repository }}
        run: gh release create "$GITHUB_REF_NAME" --draft --verify-tag --title "Ekiden ${GITHUB_REF_NAME#v}" --notes-file CHANGES.md ./*
