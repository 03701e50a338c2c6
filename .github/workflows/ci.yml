name: CI

on:
  push:
    branches: [main]
    tags: ["v*"]
  pull_request:
  workflow_dispatch:

permissions:
  contents: read

jobs:
  debian:
    name: ${{ matrix.command }}
    strategy:
      fail-fast: false
      matrix:
        # .ci/run also runs the quick tests, but only this job shows that they need no more than their own packages.
        command: [.ci/run, tools/dev test, tools/dev release]
    runs-on: ubuntu-24.04
    timeout-minutes: 240
    container:
      image: debian:12
      # The tests create namespaces, loop devices and containers, and keep their data in memory.
      options: --privileged --init --shm-size=10g
    steps:
      - name: Install what the actions need
        run: apt-get update && apt-get install --yes --no-install-recommends bzip2 ca-certificates git
      - uses: actions/checkout@v4
        with:
          fetch-depth: 0 # the tests build the last release, and read its manual
          persist-credentials: false
      - uses: ./.github/actions/toolchain
      - run: git config --system --add safe.directory "$PWD"
      - run: ${{ matrix.command }}
      - if: matrix.command == 'tools/dev release'
        uses: actions/upload-artifact@v4
        with:
          name: release
          path: build/dist
      - if: failure() && matrix.command != 'tools/dev release'
        uses: actions/upload-artifact@v4
        with:
          name: logs
          path: build/logs
