# shellcheck shell=bash
# Sourced by tools/dev. Runs the checks that a release needs beside .ci/run.
#
# Together they take hours, so each result is appended to a journal as soon as it is known, with the sources for which it holds. A
# later run skips what has passed for the same sources. A failure stays in the journal, and its log is kept, so that a check that
# passes only when it is repeated does not look like one that passed at once.

QUALIFY=$ROOT/build/qualify

# release_checks: prints a line for each check, with its name and its arguments for tools/dev.
release_checks() {
  local suites
  suites=$("$ROOT/tools/dev" suites --list)
  cat <<'END'
asan test --all asan
tsan test --all tsan
release test release
twin test twin
manual test manual
compare compare --seeds 2000
life test life
rollout test rollout
kubernetes test kubernetes
machine test machine
soak soak --minutes 30
mutants sim --mutants
END
  sed -nE 's/^\| \x60(\w+)\x60 .*/fuzz-\1 fuzz \1 60/p' "$ROOT/tests/fuzz/README.md"
  xargs -n 1 <<<"$suites" | sed -E 's/.*/suite-& suites &/'
}

# sources_name: prints the commit, followed by a checksum of the changes that are not committed, if there are any.
sources_name() (
  cd "$ROOT" || exit
  printf %s "$(git rev-parse --short HEAD)"
  [[ -z $(git status --porcelain) ]] ||
    printf +%.7s "$({ git diff HEAD --binary && git ls-files -z --others --exclude-standard | xargs -0r sha256sum; } | sha256sum)"
)

# print_result CHECK SOURCES: prints the line for the last result of a check. Succeeds if that is a pass for these sources.
print_result() {
  awk -v check="$1" -v sources="$2" -v logs="${QUALIFY#"$PWD"/}" '
    $1 == check { runs++; failures += $3 != "ok"; at = $2; result = $3; seconds = $4 }
    END {
      printf "%-30s ", check
      if (!runs) { print "not run"; exit 1 }
      printf "%-6s %5d s", result, seconds
      if (at != sources) printf "  for other sources (%s)", at
      if (result != "ok") printf "  %s/%s.%d.log", logs, check, runs
      else if (failures) printf "  after %d failed %s", failures, failures == 1 ? "run" : "runs"
      print ""
      exit result != "ok" || at != sources
    }' "$QUALIFY/journal"
}

# run_check CHECK SOURCES ARGUMENT...: with CI=true, a test that lacks something fails and is not skipped.
run_check() {
  local began=$SECONDS result=ok log
  log=$QUALIFY/$1.$(awk -v check="$1" '$1 == check { runs++ } END { print runs + 1 }' "$QUALIFY/journal").log
  [[ ! -t 1 ]] || printf '%-30s running; see %s\r' "$1" "${log#"$PWD"/}"
  CI=true "$ROOT/tools/dev" "${@:3}" </dev/null >"$log" 2>&1 || result=FAILED
  [[ ! -t 1 ]] || printf '\e[K'
  echo "$1 $2 $result $((SECONDS - began))" >>"$QUALIFY/journal"
}

# qualify [--list] [--restart] [CHECK...]: a CHECK such as fuzz stands for all whose names begin with it and a dash.
qualify() {
  local word mode=resume all chosen='' checks words sources status=0
  [[ ! " $* " =~ \ (-h|--help)\  ]] || { usage | sed -n '/^  qualify /,/--restart/p' && return; }
  all=$(release_checks)
  for word; do
    case $word in
      --list | --restart)
        [[ $mode == resume || --$mode == "$word" ]] || usage_error "qualify: give either --list or --restart"
        mode=${word#--}
        ;;
      -*) usage_error "qualify: unknown option '$word'; it may be --list or --restart" ;;
      *)
        cut -d ' ' -f 1 <<<"$all" | sed 'p; s/-.*//' | grep -xFe "$word" >/dev/null ||
          usage_error "qualify: '$word' is no check; tools/dev qualify --list names them"
        chosen+=${chosen:+|}$word
        ;;
    esac
  done
  mapfile -t checks < <(grep -E "^(${chosen:-.*})[- ]" <<<"$all")
  mkdir -p "$QUALIFY"
  touch "$QUALIFY/journal"
  [[ $mode == list ]] || keep_sudo
  trap 'printf "\ninterrupted: this check has no result; repeat the command to resume\n" >&2; exit 130' INT
  trap 'exit 143' TERM
  for word in "${checks[@]}"; do
    read -ra words <<<"$word"
    sources=$(sources_name)
    if [[ $mode == restart ]] || { [[ $mode == resume ]] && ! print_result "${words[0]}" "$sources" >/dev/null; }; then
      run_check "${words[0]}" "$sources" "${words[@]:1}"
    fi
    print_result "${words[0]}" "$sources" || status=1
  done
  return $status
}
