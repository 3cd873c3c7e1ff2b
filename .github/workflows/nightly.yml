name: Nightly

on:
  schedule:
    - cron: "17 1 * * *"
  workflow_dispatch:

permissions:
  contents: read

defaults:
  run:
    shell: bash

jobs:
  seeds:
    runs-on: ubuntu-24.04
    timeout-minutes: 180
    container: rust:1.100.1-bookworm
    strategy:
      fail-fast: false
      matrix:
        scenario: ["", --sites, --moves, --recovery]
    steps:
      - uses: actions/checkout@v4
      - name: Simulate 200 seeds that no earlier run has tried
        run: |
          first=$((10000 + GITHUB_RUN_NUMBER * 200))
          tests/run sim ${{ matrix.scenario }} --seeds "$first..$((first + 200))"

  advisories:
    runs-on: ubuntu-24.04
    timeout-minutes: 30
    container: rust:1.100.1-bookworm
    steps:
      - uses: actions/checkout@v4
      - run: cargo install --locked cargo-audit
      - run: tests/run advisories --strict
