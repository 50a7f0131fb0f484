name: nightly

on:
  schedule:
    - cron: "17 2 * * *"
  workflow_dispatch:

permissions:
  contents: read

jobs:
  list:
    runs-on: ubuntu-24.04
    outputs:
      suites: ${{ steps.list.outputs.suites }}
    steps:
      - uses: actions/checkout@v5
      - id: list
        run: |
          suites=$(.ci/full --matrix)
          echo "suites=$suites" >>"$GITHUB_OUTPUT"

  suite:
    needs: list
    strategy:
      fail-fast: false
      matrix:
        suite: ${{ fromJSON(needs.list.outputs.suites) }}
    runs-on: ubuntu-24.04
    timeout-minutes: 180
    # Some suites mount disks and make network namespaces. Others reach containers on loopback, so the job has an engine of its own.
    container:
      image: rust:1.100-bookworm
      options: --init --privileged --volume /dev:/dev --volume /var/lib/docker
    env:
      DOCKER_HOST: unix:///run/job-docker.sock
    steps:
      - uses: actions/checkout@v5
        with:
          fetch-depth: 0
          persist-credentials: false
      - run: git config --system --add safe.directory "$PWD" && rustup component add clippy
      - uses: mamba-org/setup-micromamba@v2
        with:
          init-shell: none
      - name: Start Docker
        run: |
          apt-get -qq update && apt-get -qq install -y docker.io
          setsid --fork dockerd --host "$DOCKER_HOST" >/var/log/dockerd.log 2>&1
          timeout 60 sh -c 'until docker version; do sleep 1; done'
      - uses: actions/cache/restore@v4
        with:
          path: |
            ~/.cache/ticketrail
            /usr/local/cargo/registry
          key: gate-
      - run: .ci/full ${{ matrix.suite }}
