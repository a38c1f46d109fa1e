# Every change runs all tests in five shards, and every night searches new seeds for an hour.
name: test

on:
  push:
    branches: [main]
  pull_request:
  schedule:
    - cron: '17 2 * * *'
  workflow_dispatch:

permissions:
  contents: read

concurrency:
  group: ${{ github.event_name }}-${{ github.ref }}
  cancel-in-progress: ${{ github.event_name == 'pull_request' }}

jobs:
  test:
    name: ./test ${{ matrix.words }}
    # The tests of the newest FUSE features skip before Linux 6.18, and a skip fails the run.
    runs-on: ubuntu-26.04
    timeout-minutes: 90
    strategy:
      fail-fast: false
      matrix:
        words: >-
          ${{ fromJSON(github.event_name == 'schedule' && '["search 60"]'
          || '["all --shard 1/5", "all --shard 2/5", "all --shard 3/5", "all --shard 4/5", "all --shard 5/5"]') }}
    steps:
      - uses: actions/checkout@v5
        with:
          # The tests of upgrades build earlier releases from the history.
          fetch-depth: 0
          persist-credentials: false
      - uses: actions/setup-java@v5
        with:
          distribution: temurin
          java-version: '25'
      # The tests mount as root, and run the launcher as other users, who cannot enter the runner's home.
      - name: Test
        run: |
          sudo cp -r . /srv/cairn
          sudo env JAVA_HOME="$JAVA_HOME" /srv/cairn/test ${{ matrix.words }} --skips .ci/skips
      - uses: actions/upload-artifact@v4
        if: ${{ !cancelled() }}
        with:
          name: logs-${{ strategy.job-index }}
          path: /srv/cairn/target/test-logs
