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
  local strict=OFF options=()
  if [[ ${KVD_TOOLCHAIN:-} == conda ]]; then
    options=(-Wno-unused-cli -DKVD_TEST_PYTHON="$PYTHON" '-DCMAKE_IGNORE_PREFIX_PATH=/;/usr;/usr/local')
    is_conda_build "$1" || options+=(--fresh)
  else
    ! grep -qsE '^VERSION_CODENAME=(bookworm|trixie)$' /etc/os-release || strict=ON
    local -x CMAKE_PREFIX_PATH=$DEPS/usr${CMAKE_PREFIX_PATH:+:$CMAKE_PREFIX_PATH}
    ! is_conda_build "$1" || options=(--fresh)
    # Otherwise CMake reserves room for the installed RUNPATH with empty entries, and each start searches the current directory
    # for every library. Libraries in build/deps need CMake's own path.
    local final_path=ON
    ! compgen -G "$DEPS/usr/lib/*/lib*.so" >/dev/null || final_path=OFF
    options+=("-DCMAKE_BUILD_WITH_INSTALL_RPATH=$final_path")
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
# With --all, every build runs all tests that it can.
EVERY=no
RELEASE_LABELS='sim|crash|documents|packages|tidy|tools|differential|soak|release'
TOOLS='kvd kvctl kvsnap kvwal'

# targets PART: prints what to compile for the part: only what its tests need, because compiling takes longer than testing.
targets() {
  case $1-$EVERY in
    asan-no) echo "$TOOLS" alter_state embedded_member peer_frame fuzz_test unit_tests ;;
    asan-yes) echo "$TOOLS" alter_state embedded_member peer_frame fuzz_test unit_tests threaded_tests ;;
    quick-*) echo "$TOOLS" unit_tests threaded_tests sim log_sweep state_sweep core_random_test ;;
    tsan-*) echo kvd kvctl threaded_tests ;;
    release-no) echo "$TOOLS" release_tests ;;
    release-yes) echo all ;;
    upgrade-*) echo "$TOOLS" node_program register_node ;;
    twin-* | kubernetes-*) echo "$TOOLS" ;;
  esac
}

# selection PART: prints the arguments with which ctest selects the tests of the part by their labels.
selection() {
  case $1-$EVERY in
    asan-no) echo -L 'unit|fuzz|conformance|server|backups|clients' -LE 'threads' ;;
    asan-yes) echo -L 'unit|fuzz|conformance|server|backups|clients|tools|differential' ;;
    quick-*) echo -L 'unit|quick|tools' ;;
    tsan-*) echo -L 'threads|chaos' ;;
    release-no) echo -L "$RELEASE_LABELS" ;;
    release-yes) echo -LE 'kubernetes|twin' ;;
    twin-* | upgrade-* | kubernetes-*) echo -L "$1" ;;
  esac
}

# preset PART: prints the build in which the tests of the part run.
preset() {
  if [[ $1 == ?san ]]; then echo "$1"; else echo release; fi
}

# start_builds PART...: configures and compiles the builds of the parts in the background, one after the other. They get the time
# that tests leave while they wait.
declare -A BUILDS=()
start_builds() {
  local part build previous=
  for part; do
    build=$(preset "$part")
    (
      [[ -z $previous ]] || tail --pid="$previous" --sleep-interval=0.2 -f /dev/null
      # shellcheck disable=SC2046  # a list of words
      configure "$build" && exec nice -n 19 "$FAST_MALLOC" ninja -C "$ROOT/build/$build" $(targets "$part")
    ) >"$LOGS/$part-compiler.log" 2>&1 &
    BUILDS[$part]=$! previous=$!
  done
  trap 'kill "${BUILDS[@]}" 2>/dev/null || true' EXIT
}
# end_build PART: waits until its build has ended. If that has failed, prints its messages.
end_build() {
  local build=${BUILDS[$1]}
  unset "BUILDS[$1]"
  wait "$build" || { cat "$LOGS/$1-compiler.log" && return 1; }
}

# tests_at_once [PART]: prints how many tests run in parallel. Most of them wait a lot, for timeouts and for each other. With a
# sanitizer, even an idle server needs much processor time, so more tests at once would take longer in all.
tests_at_once() {
  if [[ ${1:-} == ?san ]]; then echo $(($(nproc) + 2)); else echo $((2 * $(nproc) + 2)); fi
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
  install_packages package image clients lint baseline rpm
  install_npm
  install_ruff
  [[ ! $* =~ release|kubernetes ]] || fetch_kubernetes
  [[ $* != *kubernetes* ]] || fetch_promtool
  if [[ $* == *kubernetes* || ($* =~ release|twin && -n $(command -v go)) ]]; then build_etcd >/dev/null; fi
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

# test_parts PART...: builds and tests. Goes on after a failure, so that one run shows all of them.
test_parts() {
  local part build logs=() broken=() skipped= status=0
  for part; do
    build=$(preset "$part")
    if ! FOLLOW=$LOGS/$part-compiler.log try_step "$part build" end_build "$part"; then
      broken+=("$part") status=1
      continue
    fi
    # shellcheck disable=SC2046  # a list of words
    try_step "$part tests" check "$build" -j "$(tests_at_once "$part")" $(selection "$part") || status=1
    logs+=("$LOGS/$part-tests.log")
    skipped+=$(skipped_tests "$build") || true
  done
  echo
  printf '%s\n' "${SUMMARY[@]}"
  [[ $* == quick ]] || slowest_tests "${logs[@]}"
  [[ -z $skipped ]] || echo "skipped:$skipped"
  if [[ ${CI:-} == true && -n $(undeclared_skips <<<"$skipped") ]]; then
    echo "FAILED: with CI=true, these must not be skipped, unless tests/declared_skips has the reason:"
    undeclared_skips <<<"$skipped"
    status=1
  fi
  printf '%-34s %4d s\n' "in all" $SECONDS
  count_tests ${#broken[@]} "${logs[@]}"
  return $status
}

# test_all [--all] [PART...]: without parts, runs quick, or with --all, full. With --all, release includes the tests of upgrade.
# The twin test mostly waits, but no other test may run beside it. So it comes first, while the other builds are compiled.
test_all() {
  local part parts=() default=quick
  if [[ ${1:-} == --all ]]; then
    EVERY=yes default=full
    shift
  fi
  for part in "${@:-$default}"; do
    case $part in
      full) parts+=(twin asan tsan release) ;;
      quick | twin | asan | tsan | release | upgrade | kubernetes) parts+=("$part") ;;
      *) usage_error "test: unknown part '$part'; it may be quick, full, twin, asan, tsan, release, upgrade, previous, kubernetes, machine or platforms" ;;
    esac
  done
  if [[ ${parts[*]} == quick ]]; then
    provide_toolchain quick
  else
    install_packages build test
    keep_sudo
  fi
  use_memory
  # KVD_CACHE and its parents would otherwise be created by a test that runs as root.
  mkdir -p "$LOGS" ${KVD_CACHE:+"$KVD_CACHE"}
  start_builds "${parts[@]}"
  if [[ ${parts[*]} != quick ]]; then
    provide_programs "${parts[@]}"
    SUMMARY+=("$(printf '%-34s %4d s' "packages and programs" $SECONDS)")
  fi
  test_parts "${parts[@]}"
}

# test_previous [TEST...]: runs the Python tests of the last release against this build.
test_previous() {
  local program=(/usr/bin/python3 -B "$ROOT/tests/compatibility/previous_tests.py" "$@")
  [[ " $* " != *" --help "* ]] || exec "${program[@]}"
  install_packages build test
  keep_sudo
  provide_programs twin
  build_preset release kvd kvctl kvsnap kvwal alter_state embedded_member peer_frame register_node
  use_memory
  exec "${program[@]}"
}

# test_machine [OPTION...] [STEP...]: the test in a virtual machine.
test_machine() {
  local program=(/usr/bin/python3 -B "$ROOT/tests/machine/run.py" "$@")
  [[ " $* " != *" --help "* ]] || exec "${program[@]}"
  install_packages machine
  keep_sudo
  fetch_kubernetes
  fetch_helm
  build_etcd >/dev/null
  [[ " $* " =~ \ --(images|reuse)[\ =] ]] || make_image
  exec "$ROOT/tests/support/needs.sh" kubernetes "${program[@]}"
}
