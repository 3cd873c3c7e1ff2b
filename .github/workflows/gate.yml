name: Gate

on:
  pull_request:
  push:
    branches: [main]

permissions:
  contents: read

concurrency:
  group: gate-${{ github.event.pull_request.number || github.sha }}
  cancel-in-progress: true

jobs:
  gate:
    runs-on: ubuntu-24.04
    timeout-minutes: 120
    container:
      image: rust:1.100.1-bookworm
      # Drills need loop devices and network namespaces. Test sites are kept in /dev/shm.
      options: --privileged --init --volume /dev:/dev
    steps:
      - uses: actions/checkout@v4
        with:
          # The upgrade tests build the previous release from the history.
          fetch-depth: 0
      - uses: actions/setup-node@v4
        with:
          node-version: 26
      - uses: mamba-org/setup-micromamba@v2
        with:
          init-shell: none
      - uses: actions/cache@v4
        with:
          path: |
            /usr/local/cargo/registry
            ~/.cache/mucura/releases
            target/checked
          key: gate-${{ hashFiles('Cargo.lock', 'Cargo.toml', 'tests/harness/releases.py') }}
          restore-keys: gate-
      - name: Run the gate
        env:
          BASE: ${{ github.event.pull_request.base.sha || github.event.before }}
        run: |
          git config --global --add safe.directory "$PWD"
          rustup component add clippy rustfmt
          # The first push of a branch has no earlier commit.
          git cat-file -e "$BASE" || BASE=$(git rev-list --max-parents=0 --max-count=1 HEAD)
          bash .ci/run gate --since "$BASE"
      - uses: actions/upload-artifact@v4
        if: failure()
        with:
          name: test-logs
          path: target/test-logs
