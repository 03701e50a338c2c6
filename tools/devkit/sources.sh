# Sourced by tools/dev. Formats and checks the sources.

# sources: prints the names of all C++ files.
sources() {
  find libraft libkv tools tests \( -name '*.h' -o -name '*.cc' \) -print0
}

format_sources() {
  install_packages format
  (cd "$ROOT" && sources | xargs -0 -r clang-format-19 -i)
}

# verify_sources: checks the format and the coding rules, without changing anything.
verify_sources() {
  install_packages format
  (cd "$ROOT" && sources | xargs -0 -r clang-format-19 --dry-run --Werror) ||
    fail "the files above are not formatted; tools/dev format does it"
  "$PYTHON" -B "$ROOT/tests/tidy/tidy.py"
}

# lint_sources [FILE...]: verifies the sources, lists the longest files and functions, and runs the linters.
lint_sources() {
  [[ ${1:-} != --tidy ]] || shift  # accepted, but clang-tidy always runs
  verify_sources
  "$PYTHON" -B "$ROOT/tests/tidy/tidy.py" --longest
  install_packages build test lint
  configure dev >/dev/null
  # The generated headers of the API must exist before clang-tidy reads the sources that include them.
  compile dev kvd_proto_sources >/dev/null
  "$FAST_MALLOC" "$PYTHON" -B "$ROOT/tools/devkit/lint.py" "$ROOT/build/dev" "$@"
}
