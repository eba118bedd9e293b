name: CI

on:
  push:
    branches: [main]
  pull_request:
  workflow_call:

permissions:
  contents: read

concurrency:
  group: ci-${{ github.ref }}
  cancel-in-progress: ${{ github.event_name == 'pull_request' }}

jobs:
  linux:
    runs-on: ubuntu-24.04
    timeout-minutes: 120
    steps:
      - uses: actions/checkout@v5
        with:
          persist-credentials: false
      - uses: mamba-org/setup-micromamba@v2
        with:
          micromamba-binary-path: ${{ runner.temp }}/bin/micromamba
          init-shell: none
      # The tests need root, their own Docker daemon, and packages that Ubuntu lacks, such as Consul.
      - name: Run .ci/run on Debian 12
        run: |
          docker run --rm --init --privileged --cgroupns host --volume /var/lib/docker --volume /tmp \
            --volume "$RUNNER_TEMP/bin/micromamba:/usr/local/bin/micromamba:ro" --volume "$PWD:/ekiden" --workdir /ekiden \
            rust:1.95-bookworm sh -ec '
              git config --global safe.directory /ekiden
              rustup component add clippy rustfmt
              .ci/run'

  # A release publishes these binaries.
  client:
    strategy:
      fail-fast: false
      matrix:
        include:
          - { runner: macos-15, file: ekiden-darwin-arm64 }
          - { runner: macos-15-intel, file: ekiden-darwin-amd64 }
          # A static C runtime needs no Visual C++ redistributable.
          - { runner: windows-2025, file: ekiden-windows-amd64.exe, suffix: .exe, flags: -Ctarget-feature=+crt-static }
    runs-on: ${{ matrix.runner }}
    timeout-minutes: 90
    defaults:
      run:
        shell: bash
    env:
      RUSTUP_TOOLCHAIN: "1.95"
      RUSTFLAGS: ${{ matrix.flags }}
      EKIDEN_BUILD_DOWNLOAD_URL: ${{ github.server_url }}/${{ github.repository }}/releases/download
    steps:
      - uses: actions/checkout@v5
        with:
          persist-credentials: false
      - run: rustup toolchain install "$RUSTUP_TOOLCHAIN" --profile minimal --no-self-update
      - run: cargo build --release --locked -p ekiden
      - name: Start the CLI
        run: |
          cp target/release/ekiden${{ matrix.suffix }} ${{ matrix.file }}
          ./${{ matrix.file }} --version
          ./${{ matrix.file }} cluster create --help
      - uses: actions/upload-artifact@v4
        with:
          name: ${{ matrix.file }}
          path: ${{ matrix.file }}
          if-no-files-found: error
          retention-days: 7
