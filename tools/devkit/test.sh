# Sourced by tools/dev. Builds and tests in steps, each of which has its own log file.

readonly LOGS="$ROOT/build/logs" FAST_MALLOC=$ROOT/tools/devkit/fast_malloc.sh
SUMMARY=()

# failed_tests LOG: prints the end of what each failed test printed. In ctest's log, other tests may have ended after it.
failed_tests() {
  awk -v most="${KVD_LOG_LINES:-40}" '
    function print_end(  line) {
      for (line = count > most ? count - most : 0; line < count; ++line) print lines[line]
      count = 0
    }
    / Test +#[0-9]+: / { print_end(); failed = /\*\*\*/ }
    / Start +[0-9]+: |^[0-9]+% tests passed/ { print_end(); failed = 0 }
    failed && NF { lines[count++] = $0 }
    END { print_end() }' "$1"
}

# show_progress NAME LOG: until its input ends, prints how far ninja or ctest has come: on a terminal every second and in one line,
# otherwise every minute.
show_progress() {
  local seconds=0 count
  while read -r -t 1 || (($? > 128)); do
    ((++seconds % 60 == 0)) || [[ -t 1 ]] || continue
    count=$(sed -nE 's#^[[ ]*([0-9]+)/([0-9]+)(\]| Test) .*#\1 of \2#p' "$2" | tail -n 1)
    printf '%-34s      %4d s  %s' "$1" $seconds "$count"
    if [[ -t 1 ]]; then printf '\e[K\r'; else echo; fi
  done 2>/dev/null
}

# try_step NAME COMMAND...: runs a command and prints how long it took. If it fails, prints the end of its log. The progress is
# that in its log, or in the file FOLLOW.
try_step() {
  local name=$1 began=$SECONDS log progress status=0
  shift
  log="$LOGS/${name// /-}.log"
  mkdir -p "$LOGS"
  exec {progress}> >(show_progress "$name" "${FOLLOW:-$log}")
  "$@" >"$log" 2>&1 {progress}>&- || status=$?
  exec {progress}>&-
  [[ ! -t 1 ]] || printf '\r\e[K'
  printf '%-34s ' "$name"
  if [[ $status -eq 0 ]]; then
    printf 'ok   %4d s\n' $((SECONDS - began))
    SUMMARY+=("$(printf '%-34s %4d s' "$name" $((SECONDS - began)))")
    return
  fi
  [[ $(head -n 1 "$log") != SKIPPED:* ]] || { cat "$log" && return; }
  printf 'FAILED after %d s\n' $((SECONDS - began))
  SUMMARY+=("$(printf '%-34s %4d s  FAILED: %s' "$name" $((SECONDS - began)) "$log")")
  tail -n "${KVD_LOG_LINES:-40}" "$log"
  failed_tests "$log"
  return 1
}

# step NAME COMMAND...: the same, but exits if the command fails.
step() {
  try_step "$@" || fail "$1 failed; the whole log is $LOGS/${1// /-}.log"
}

# configure PRESET [CMAKE ARGUMENT...]: warnings are errors only on the systems whose compilers are known to print none.
# A build directory of the other toolchain is configured from scratch.
configure() {
  local strict=OFF options=(-Wno-unused-cli -DKVD_TEST_PYTHON="$PYTHON")
  if [[ ${KVD_TOOLCHAIN:-} == conda ]]; then
    options+=('-DCMAKE_IGNORE_PREFIX_PATH=/;/usr;/usr/local')
    is_conda_build "$1" || options+=(--fresh)
  else
    ! grep -qsE '^VERSION_CODENAME=(bookworm|trixie)$' /etc/os-release || strict=ON
    local -x CMAKE_PREFIX_PATH=$DEPS/usr${CMAKE_PREFIX_PATH:+:$CMAKE_PREFIX_PATH}
    ! is_conda_build "$1" || options+=(--fresh)
    # Otherwise CMake reserves room for the installed RUNPATH with empty entries, and each start searches the current directory
    # for every library. Libraries in build/deps need CMake's own path.
    local final_path=ON
    ! compgen -G "$DEPS/usr/lib/*/lib*.so" >/dev/null || final_path=OFF
    options+=("-DCMAKE_BUILD_WITH_INSTALL_RPATH=$final_path")
    # These presets use clang, which by itself would take the libstdc++ of Debian's older GCC.
    if [[ $1 == ?san || $1 == fuzz ]]; then
      local gcc
      gcc=$(dirname "$("${CXX:-c++}" -print-libgcc-file-name)")
      options+=("-DCMAKE_CXX_FLAGS='--gcc-install-dir=$gcc'" "-DCMAKE_EXE_LINKER_FLAGS_DEBUG='-Wl,-rpath,$gcc'")
    fi
  fi
  cmake -S "$ROOT" --preset "$1" -DKVD_WERROR=$strict -DCMAKE_CXX_COMPILER_LAUNCHER="$ROOT/tools/devkit/cached.sh" \
    "${options[@]}" "${@:2}"
}

# compile PRESET TARGET...
compile() {
  local preset=$1
  shift
  "$FAST_MALLOC" cmake --build "$ROOT/build/$preset" --target "$@"
}

# check PRESET CTEST-ARGUMENT...
check() {
  local preset=$1
  shift
  ctest --test-dir "$ROOT/build/$preset" --output-on-failure --no-tests=error "$@"
}

# check_changes [FOLDER]: builds and runs the unit tests of a folder, or of all folders that differ from the branch main where the
# current branch left it, and checks the format and the coding rules.
check_changes() {
  local paths folder folders=()
  if [[ $# -gt 0 ]]; then
    paths=$(git -C "$ROOT" ls-files -- "$1")
    [[ -n $paths ]] || usage_error "check: '$1' is no folder of this repository; one is libraft/core"
  else
    paths=$(cd "$ROOT" && git diff --name-only "$(git merge-base HEAD main)" && git ls-files --others --exclude-standard)
  fi
  verify_sources
  for folder in $(sed -nE 's#^(libraft|libkv|tests/unit)/([^/]+)/.*#\2#p; s#^tools/.*#tools#p' <<<"$paths" | sort -u); do
    [[ ! -d $ROOT/tests/unit/$folder ]] || folders+=("tests/unit/$folder")
  done
  [[ ${#folders[@]} -gt 0 ]] || fail "nothing was tested: there are no unit tests for ${1:-the changes}; tools/dev test runs others"
  step "configure" configure dev
  step "build" compile dev "${folders[@]/%//all}"
  for folder in "${folders[@]}"; do
    step "$(basename "$folder") tests" check "dev/$folder" -j "$(tests_at_once)"
  done
}

# In `test full`, each test runs once, in the build that finds most mistakes with it: with AddressSanitizer if it parses
# requests, with ThreadSanitizer if it has threads. The simulator, the crash tests and all measurements need an optimised build.
# With --all, every build runs all tests that it can. With --sample, which is what CI runs after the quick tests, asan and release
# run only their tests with the label `sample`.
EXTENT=usual
ASAN_LABELS='unit|fuzz|conformance|server|backups|clients'
RELEASE_LABELS='sim|crash|documents|packages|tidy|tools|differential|soak|release'
TOOLS='kvd kvctl kvsnap kvwal'

# targets PART: prints what to compile for the part: only what its tests need, because compiling takes longer than testing.
targets() {
  case $1-$EXTENT in
    asan-all) echo "$TOOLS" alter_state embedded_member peer_frame fuzz_test unit_tests threaded_tests ;;
    asan-usual) echo "$TOOLS" alter_state embedded_member peer_frame fuzz_test unit_tests ;;
    asan-sample) echo "$TOOLS" alter_state peer_frame fuzz_test ;;
    quick-*) echo "$TOOLS" unit_tests threaded_tests sim log_sweep state_sweep core_random_test ;;
    tsan-*) echo kvd kvctl threaded_tests ;;
    release-usual) echo "$TOOLS" release_tests ;;
    release-all) echo all ;;
    upgrade-*) echo "$TOOLS" register_node ;;
    twin-* | kubernetes-* | release-sample) echo "$TOOLS" ;;
  esac
}

# selection PART: prints the arguments with which ctest selects the tests of the part by their labels.
selection() {
  case $1-$EXTENT in
    asan-sample) echo -L "$ASAN_LABELS" -L sample ;;
    asan-usual) echo -L "$ASAN_LABELS" -LE threads ;;
    asan-all) echo -L "$ASAN_LABELS|tools|differential" ;;
    quick-*) echo -L 'unit|quick|tools' ;;
    tsan-*) echo -L 'threads|chaos' ;;
    release-sample) echo -L "$RELEASE_LABELS" -L sample ;;
    release-usual) echo -L "$RELEASE_LABELS" ;;
    release-all) echo -LE 'kubernetes|twin' ;;
    twin-* | upgrade-* | kubernetes-*) echo -L "$1" ;;
  esac
}

# preset PART: prints the build in which the tests of the part run.
preset() {
  if [[ $1 == ?san ]]; then echo "$1"; else echo release; fi
}

# start_job NAME COMMAND...: runs a command in the background, after the jobs that were started before it.
declare -A JOBS=()
LAST_JOB=
start_job() {
  [[ $'\n'$(jobs -pr)$'\n' == *$'\n'$LAST_JOB$'\n'* ]] || LAST_JOB= # it has ended, and another process may have its ID
  (
    [[ -z $LAST_JOB ]] || tail --pid="$LAST_JOB" --sleep-interval=0.2 -f /dev/null
    "${@:2}"
  ) >"$LOGS/$1.log" 2>&1 &
  JOBS[$1]=$! LAST_JOB=$!
  trap 'kill $(jobs -pr) 2>/dev/null || true' EXIT
}

# end_job NAME: waits until the job has ended. Prints its output, and returns its status.
end_job() {
  local status=0
  wait "${JOBS[$1]}" || status=$?
  cat "$LOGS/$1.log"
  return $status
}

# build_job PART
build_job() {
  local build
  build=$(preset "$1")
  # shellcheck disable=SC2046  # a list of words
  configure "$build" && exec nice -n 19 "$FAST_MALLOC" ninja -C "$ROOT/build/$build" $(targets "$1")
}

# start_builds PART...: configures and compiles the builds of the parts in the background, one after the other. They get the time
# that tests leave while they wait.
start_builds() {
  local part
  for part; do start_job "$part-compiler" build_job "$part"; done
}

# tests_at_once [PART]: prints how many tests run in parallel. Most of them wait a lot, for timeouts and for each other. With a
# sanitizer, even an idle server needs much processor time, so more tests at once would take longer in all.
tests_at_once() {
  case ${1:-} in
    ?san) echo $(($(nproc) + 2)) ;;
    *) echo $((2 * $(nproc) + 2)) ;;
  esac
}

# use_memory: tests flush data to disk all the time. As they simulate crashes of processes, and not of the machine, the data can
# be in memory if there is enough.
use_memory() {
  local available
  available=$(df --output=avail --block-size=1G /dev/shm 2>/dev/null | tail -1) || return 0
  [[ -z ${TMPDIR:-} && ${available:-0} -ge 8 ]] || return 0
  export TMPDIR=/dev/shm/kvd-test-$UID
  mkdir -p -m 1777 "$TMPDIR"
}

# keep_sudo: asks for the password now, and keeps it valid while this script runs. Tests cannot ask.
keep_sudo() {
  [[ $(id -u) -ne 0 && -t 0 ]] && command -v sudo >/dev/null || return 0
  sudo -v -p 'Password of %p, for the tests that need root (Ctrl-D skips them): ' || return 0
  while sleep 30 && kill -0 $$ && sudo -n -v; do :; done >/dev/null 2>&1 &
}

# skipped_tests PRESET: prints the tests that the last run has skipped, as a whole or in part, with their reasons.
skipped_tests() {
  awk '$2 == "Test:" { name = $3 }
    /^OK .*skipped=/ && !(name in has_reason) { $0 = "SKIPPED: no reason was printed; import tests/support/testenv.py" }
    sub(/^(SKIPPED:|\[  SKIPPED \]) /, "") && (has_reason[name] = 1) && !seen[name, $0]++ { printf "\n  %-32s %s", name, $0 }' \
    "$ROOT/build/$1/Testing/Temporary/LastTest.log"
}

# undeclared_skips: prints those lines of skipped_tests in its input whose reason tests/declared_skips does not have.
undeclared_skips() {
  awk 'NR == FNR { declared[$0]; next } NF { reason = $0; sub(/^ *[^ ]+ +/, "", reason); if (!(reason in declared)) print }' \
    "$ROOT/tests/declared_skips" -
}

# provide_programs PART...: installs what the tests of the parts need, and their builds do not.
provide_programs() {
  [[ $EXTENT != sample ]] || return 0
  install_packages package image clients lint rpm
  install_npm
  [[ ! $* =~ release|kubernetes ]] || fetch_kubernetes
  [[ $* != *kubernetes* ]] || { fetch_promtool && fetch_helm; }
  if [[ $* == *kubernetes* || (($* =~ release|twin || $EXTENT == all) && -n $(command -v go)) ]]; then build_etcd >/dev/null; fi
}

# count_tests FAILURES LOG...: prints the totals of ctest's logs. FAILURES is the number of failures that they do not show.
count_tests() {
  awk -v failed="$1" '
    /^ *[0-9]+\/[0-9]+ Test +#[0-9]+: / { if (/\*\*\*Skipped/) ++skipped; else if (/ Passed /) ++passed; else ++failed }
    END { printf "%d passed, %d failed, %d skipped\n", passed, failed, skipped }' /dev/null "${@:2}"
}

# slowest_tests LOG...: prints the ten tests in ctest's logs that have taken longest.
slowest_tests() {
  echo "the longest tests, which overlap:"
  awk '/^ *[0-9]+\/[0-9]+ Test +#[0-9]+: / { printf "  %-32s %4d s\n", $4, $(NF - 1) }' /dev/null "$@" | sort -k 2,2nr | sed -n 1,10p
}

# The following steps go on after a failure, so that one run shows all of them. They keep their results here for report_tests.
TEST_LOGS=() SKIPPED='' BROKEN_STEPS=0 STATUS=0

# counted_step NAME COMMAND...: a step that is no run of ctest. If it fails, it counts as one failed test.
counted_step() {
  try_step "$@" && return
  STATUS=1 BROKEN_STEPS=$((BROKEN_STEPS + 1))
  return 1
}

# test_step PART DIRECTORY COMMAND...: a step whose command runs ctest in build/DIRECTORY, and prints its output.
test_step() {
  try_step "$1 tests" "${@:3}" || STATUS=1
  TEST_LOGS+=("$LOGS/$1-tests.log")
  SKIPPED+=$(skipped_tests "$2") || true
}

# end_build PART: waits until the build of the part has ended.
end_build() {
  FOLLOW=$LOGS/$1-compiler.log counted_step "$1 build" end_job "$1-compiler"
}

# run_part PART: runs the tests of a part that has been built.
run_part() {
  local build
  build=$(preset "$1")
  # shellcheck disable=SC2046  # a list of words
  test_step "$1" "$build" check "$build" -j "$(tests_at_once "$1")" $(selection "$1")
}

# test_parts PART...: waits for the build of each part, and runs its tests.
test_parts() {
  local part
  for part; do
    if end_build "$part"; then run_part "$part"; fi
  done
}

# quick_step COMMAND...: runs the quick tests as another process, which prints its own steps and judges its own skips.
quick_step() {
  local began=$SECONDS result=
  rm -f "$LOGS/quick-tests.log"
  "$@" || STATUS=1 result='  FAILED'
  SUMMARY+=("$(printf '%-34s %4d s%s' "quick tests" $((SECONDS - began)) "$result")")
  [[ ! -e $LOGS/quick-tests.log ]] || TEST_LOGS+=("$LOGS/quick-tests.log")
}

# report_tests [--brief]: prints the results of all steps. Fails if one of them has failed.
report_tests() {
  echo
  printf '%s\n' "${SUMMARY[@]}"
  [[ ${1:-} == --brief ]] || slowest_tests "${TEST_LOGS[@]}"
  [[ -z $SKIPPED ]] || echo "skipped:$SKIPPED"
  if [[ ${CI:-} == true && -n $(undeclared_skips <<<"$SKIPPED") ]]; then
    echo "FAILED: with CI=true, these must not be skipped, unless tests/declared_skips has the reason:"
    undeclared_skips <<<"$SKIPPED"
    STATUS=1
  fi
  printf '%-34s %4d s\n' "in all" $SECONDS
  count_tests $BROKEN_STEPS "${TEST_LOGS[@]}"
  return $STATUS
}

# make_test_directories: KVD_CACHE and its parents would otherwise be created by a test that runs as root.
make_test_directories() {
  use_memory
  mkdir -p "$LOGS" ${KVD_CACHE:+"$KVD_CACHE"}
}

# test_all [--all|--sample] [PART...]: without parts, runs quick, or all parts to which the option applies.
# The twin test mostly waits, but no other test may run beside it. So it comes first, while the other builds are compiled.
test_all() {
  local part parts=() default=(quick)
  case ${1:-} in
    --all) EXTENT=all default=(full) && shift ;;
    --sample) EXTENT=sample default=(release asan) && shift ;;
  esac
  for part in "${@:-${default[@]}}"; do
    [[ $EXTENT != sample || $part == asan || $part == release ]] || usage_error "test --sample: the part may be asan or release, not '$part'"
    case $part in
      full) parts+=(twin asan tsan release) ;;
      quick | twin | asan | tsan | release | upgrade | kubernetes) parts+=("$part") ;;
      *) usage_error "test: unknown part '$part'; it may be quick, full, twin, asan, tsan, release, upgrade, manual, kubernetes, machine, disks, life, rollout or platforms" ;;
    esac
  done
  if [[ ${parts[*]} == quick ]]; then
    provide_toolchain quick
  else
    install_packages build test
    keep_sudo
  fi
  make_test_directories
  start_builds "${parts[@]}"
  if [[ ${parts[*]} != quick ]]; then
    provide_programs "${parts[@]}"
    SUMMARY+=("$(printf '%-34s %4d s' "packages and programs" $SECONDS)")
  fi
  test_parts "${parts[@]}"
  if [[ ${parts[*]} == quick ]]; then report_tests --brief; else report_tests; fi
}

# test_manual [OPTION...] [TEST...]: follows the manual of the last release with this build.
test_manual() {
  local program=("$PYTHON" -B "$ROOT/tests/compatibility/manual.py" "$@")
  [[ ! " $* " =~ \ --(help|diff)\  ]] || exec_script "${program[@]}"
  build_tools test clients package
  keep_sudo
  use_memory
  exec "${program[@]}"
}

# make_last_release: its packages, archive, image and chart.
make_last_release() {
  install_packages test package image
  "$ROOT/tests/packages/last_release.sh" "$ROOT/build/last-release" >&2
}

# test_rollout: upgrades three machines from the last release, once with the packages and once with the archive.
test_rollout() {
  local old=$ROOT/build/last-release new=$ROOT/build/packages
  local program=("$ROOT/tests/support/needs.sh" machines env BARE_MACHINES='a b c client' "$ROOT/tests/documents/debian.sh" --bare
    "$PYTHON" -B "$ROOT/tests/packages/rollout_test.py")
  [[ $# -eq 0 ]] || usage_error "test rollout takes no arguments"
  install_packages clients
  make_last_release
  rm -f "$new"/*.tar.gz
  make_packages
  keep_sudo
  "${program[@]}" "$old/packages" "$new"
  "${program[@]}" "$old"/archive/*.tar.gz "$new"/*.tar.gz
}

# test_machine [OPTION...] [STEP...]: the test in a virtual machine.
test_machine() {
  local program=("$PYTHON" -B "$ROOT/tests/machine/run.py" "$@")
  [[ " $* " != *" --help "* ]] || exec_script "${program[@]}"
  install_packages machine
  keep_sudo
  fetch_kubernetes
  fetch_helm
  build_etcd >/dev/null
  make_last_release
  [[ " $* " =~ \ --(images|reuse)[\ =] ]] || make_image
  exec "$ROOT/tests/support/needs.sh" kubernetes "${program[@]}"
}

# test_disks [OPTION...]
test_disks() {
  local program=("$PYTHON" -B "$ROOT/tests/disks/slow_member_test.py" "$@") needs=$ROOT/tests/support/needs.sh release
  [[ " $* " != *" --help "* ]] || exec_script "${program[@]}"
  if [[ " $* " =~ \ --bin[\ =] ]]; then install_packages test; else build_tools test >&2; fi
  if [[ ! " $* " =~ \ --release[\ =] ]]; then
    release=$(tail -n 1 "$ROOT/tests/compatibility/releases/commits")
    export KVD_RELEASE_DIR=$ROOT/build/baseline-${release:0:7}
    BASELINE_PROGRAMS=$TOOLS "$ROOT/tests/chaos/baseline.sh" "$release" "$KVD_RELEASE_DIR" >&2
  fi
  keep_sudo
  "$needs" root "$PYTHON" -B "$ROOT/tests/disks/block_devices_test.py"
  exec "$needs" root "${program[@]}"
}

# test_life [OPTION...]
test_life() {
  local program=("$PYTHON" -B "$ROOT/tests/life/run.py" "$@")
  [[ " $* " != *" --help "* ]] || exec_script "${program[@]}"
  install_packages test package
  [[ " $* " == *" --packages"* ]] || make_packages
  keep_sudo
  exec "$ROOT/tests/support/needs.sh" machines "${program[@]}"
}
