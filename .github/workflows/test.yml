# Every change runs `./test all` in five shards, and builds the packages and the image, on x86-64 and on arm64.
# Every night searches new seeds for an hour, and runs the rolling upgrades from all releases. It also emulates an arm64 kernel
# with larger pages than the runners have.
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
    name: ./test ${{ matrix.words }} on ${{ matrix.runner }}
    runs-on: ${{ matrix.runner }}
    timeout-minutes: 90
    strategy:
      fail-fast: false
      matrix:
        # The tests of the newest FUSE features skip before Linux 6.18, and a skip fails the run.
        runner: [ubuntu-26.04, ubuntu-26.04-arm]
        words: >-
          ${{ fromJSON(github.event_name == 'schedule' && '["search 60", "all RollingUpgradeTest"]'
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
      - uses: actions/setup-python@v6
        with:
          python-version-file: .python-version
      - uses: actions/setup-node@v5
        with:
          node-version: '26'
      # The tests mount as root, and run the launcher as other users, who cannot enter the runner's home.
      - name: Test
        run: |
          sudo cp -r . /srv/cairn
          sudo env PATH="$PATH" JAVA_HOME="$JAVA_HOME" /srv/cairn/test ${{ matrix.words }} --skips .ci/skips
      - uses: actions/upload-artifact@v4
        if: ${{ !cancelled() }}
        with:
          name: logs-${{ strategy.job-index }}
          path: /srv/cairn/target/test-logs

  package:
    if: github.event_name != 'schedule'
    runs-on: ${{ matrix.runner }}
    timeout-minutes: 45
    strategy:
      fail-fast: false
      matrix:
        runner: [ubuntu-26.04, ubuntu-26.04-arm]
    steps:
      - uses: actions/checkout@v5
        with:
          # A package's release is the number of commits.
          fetch-depth: 0
          persist-credentials: false
      - uses: actions/setup-java@v5
        with:
          distribution: temurin
          java-version: '25'
      - run: sudo apt-get update && sudo apt-get install -y asciidoctor rpm
      - run: deploy/package
      - run: docker build -t cairn .
      - run: sudo deploy/container/drill
      - uses: actions/upload-artifact@v4
        with:
          name: packages-${{ runner.arch }}
          path: target/packages

  large-pages:
    if: github.event_name == 'schedule' || github.event_name == 'workflow_dispatch'
    runs-on: ubuntu-26.04
    timeout-minutes: 180
    # The test takes its guest from the machine's mirror of Debian, and mounts outside the guest too.
    container:
      image: debian:13
      options: --privileged --init
    steps:
      - run: apt-get update && apt-get install -y curl git openjdk-25-jdk-headless
      - uses: actions/checkout@v5
        with:
          persist-credentials: false
      - run: ./test ArmKernelTest -Dcairn.long --skips .ci/skips
      - uses: actions/upload-artifact@v4
        if: ${{ !cancelled() }}
        with:
          name: logs-large-pages
          path: target/test-logs
