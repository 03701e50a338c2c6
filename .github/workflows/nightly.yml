# Searches for faults with seeds that no earlier run has used, and runs long checks that CI leaves out (man/guides/testing.md).
name: Nightly

on:
  schedule:
    - cron: "23 2 * * *"
  workflow_dispatch:

permissions:
  contents: read

jobs:
  search:
    name: ${{ matrix.test }}
    strategy:
      fail-fast: false
      matrix:
        test: [sim, soak, twin, compare, fuzz, remotes, full, asan, mutants]
    runs-on: ubuntu-24.04
    timeout-minutes: 240
    container:
      image: debian:12
      # The tests create namespaces and loop devices.
      options: --privileged --init --shm-size=10g
    defaults:
      run:
        shell: bash
    env:
      TEST: ${{ matrix.test }}
      TMPDIR: /tmp
    steps:
      - name: Install what the actions need
        run: apt-get update && apt-get install --yes --no-install-recommends bzip2 ca-certificates git
      - uses: actions/checkout@v4
        with:
          fetch-depth: 0 # the full tests build the last release, and read its manual
          persist-credentials: false
      - uses: ./.github/actions/toolchain
      - run: git config --system --add safe.directory "$PWD"
      - name: Search
        run: |
          first=$((GITHUB_RUN_NUMBER * 1000000))
          status=0
          # search SINGLE ARGUMENT...: SINGLE has the arguments that repeat one failure.
          search() {
            tools/dev "$TEST" "${@:2}" && return
            status=1
            tee -a "$GITHUB_STEP_SUMMARY" <<END
          To repeat the whole search, or one failure that the log names:

              git checkout $GITHUB_SHA
              tools/dev $TEST ${*:2}
              tools/dev $TEST $1

          END
          }
          case $TEST in
            sim) search "--seed SEED --trace" --from "$first" --minutes 60 --keep-going ;;
            soak) search "--seed SEED" --seed "$first" --minutes 60 --keep-going ;;
            twin) search "--seed SEED --verbose" --first "$first" --seeds 400 --jobs 1 ;;
            compare) search "--seed SEED" --first "$first" --seeds 2000 ;;
            remotes) tools/dev test platforms remotes ;;
            full) CI=true tools/dev test full ;;
            asan) tools/dev test --all asan ;;
            mutants) tools/dev sim --mutants ;;
            fuzz)
              targets=$(grep -oP '^\| `\K\w+' tests/fuzz/README.md)
              for target in $targets; do search "$target FILE_FROM_THE_ARTIFACT" "$target" 150; done
              ;;
          esac
          exit "$status"
      - name: Collect the logs and the failed inputs
        if: failure()
        run: |
          shopt -s nullglob
          tar --create --gzip --sparse --file failures.tar.gz --files-from /dev/null \
            /tmp/kvd-soak-* /tmp/twin-* build/fuzz/{crash,leak,oom,timeout}-* build/logs/*
      - if: failure()
        uses: actions/upload-artifact@v4
        with:
          name: ${{ matrix.test }}
          path: failures.tar.gz

  machine:
    runs-on: ubuntu-24.04
    timeout-minutes: 240
    container:
      image: debian:12
      # mmdebstrap mounts file systems while it installs the machine's Debian.
      options: --privileged --init
    steps:
      - name: Install what the actions need
        run: apt-get update && apt-get install --yes --no-install-recommends bzip2 ca-certificates git
      - uses: actions/checkout@v4
        with:
          persist-credentials: false
      - uses: ./.github/actions/toolchain
      - run: git config --system --add safe.directory "$PWD"
      - run: tools/dev test machine
      - if: failure()
        uses: actions/upload-artifact@v4
        with:
          name: machine
          path: build/machine/logs
