# Runs the tests that are too slow for each change, with new seeds.
name: nightly
on:
  schedule:
    - cron: "17 2 * * *"
  workflow_dispatch:
permissions:
  contents: read

jobs:
  linux:
    runs-on: ubuntu-latest
    timeout-minutes: 180
    steps:
      - uses: actions/checkout@v6
        with: {fetch-depth: 0} # tests of upgrades run earlier releases from the history
      - uses: actions/setup-python@v6
        with: {python-version: "3.11"}
      - run: bash .ci/as-root bash .ci/install
      - run: bash .ci/as-root apt-get install -y -qq postgresql etcd-server patroni python3-etcd debootstrap systemd-container
      - run: bash .ci/as-root env PEGEL_TEST_NO_SKIPS=1 make test-nightly
