# Runs the tests that are too slow for each change, with new seeds.
name: nightly
on:
  schedule:
    - cron: "17 2 * * *"
  workflow_dispatch:
permissions:
  contents: read

jobs:
  # A job may take six hours, so each group of dev/nightly/parts.py has its own.
  linux:
    strategy:
      fail-fast: false
      matrix:
        group: [tests, monitoring, campaigns, other-software, tools]
    runs-on: ubuntu-latest
    timeout-minutes: 360
    steps:
      - uses: actions/checkout@v6
        with: {fetch-depth: 0} # tests of upgrades run earlier releases from the history
      - uses: actions/setup-python@v6
        with: {python-version: "3.11"}
      - run: bash .ci/as-root bash .ci/install
      - run: bash .ci/as-root apt-get install -y -qq kcat postgresql etcd-server patroni python3-etcd debootstrap systemd-container podman
      - run: bash .ci/as-root env PEGEL_TEST_NO_SKIPS=1 make test-nightly ARGS=${{ matrix.group }}
      - uses: actions/upload-artifact@v7
        if: always()
        with: {name: "logs-${{ matrix.group }}", path: .nightly/*.log, include-hidden-files: true}

  # Ubuntu's usual sources have no packages for arm64, so the emulated board runs on Debian.
  arm:
    runs-on: ubuntu-latest
    container: debian:12
    timeout-minutes: 60
    steps:
      - run: apt-get update -qq && apt-get install -y -qq git make gcc python3-dev python3-venv gcc-aarch64-linux-gnu libc6-dev-arm64-cross
      - uses: actions/checkout@v6
      - run: make tool NAME=arm
