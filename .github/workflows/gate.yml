name: gate

on:
  push:
    branches: [main]
  pull_request:
  workflow_call:

permissions:
  contents: read

jobs:
  gate:
    runs-on: ubuntu-24.04
    timeout-minutes: 90
    # The scripts install Debian 12's packages, as root.
    container:
      image: rust:1.100-bookworm
      options: --init --shm-size 1g
    steps:
      - uses: actions/checkout@v5
        with:
          # The last release is built from the history.
          fetch-depth: 0
          persist-credentials: false
      - run: git config --system --add safe.directory "$PWD" && rustup component add clippy rustfmt
      - uses: actions/cache@v4
        with:
          path: |
            ~/.cache/ticketrail
            /usr/local/cargo/registry
          key: gate-${{ hashFiles('Cargo.toml', 'Cargo.lock', '.github/workflows/gate.yml') }}
          restore-keys: gate-
      - run: .ci/run
