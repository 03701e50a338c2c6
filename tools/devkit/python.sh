# shellcheck shell=bash
# Sourced by tools/dev. Provides the virtual environment in which all Python scripts and tests run.

readonly OLDEST_PYTHON=3.15 VENV=$DEPS/python
readonly PYTHON=$VENV/bin/python3

# real_python COMMAND: prints the real path of an interpreter, if it is new enough. Tests also run as other users, who may not be
# able to follow a link or a shim in this user's home directory.
real_python() {
  "$1" -I -c "import os, sys
sys.exit(1) if sys.version_info < (${OLDEST_PYTHON/./, }) else print(os.path.realpath(sys.executable))" 2>/dev/null
}

# make_venv: keeps an environment that works, unless the toolchain is conda-forge's and the interpreter is not.
make_venv() {
  local base of_conda=$CONDA/env/bin/python3
  if [[ -e $VENV/made ]] && base=$(real_python "$PYTHON"); then
    [[ ${KVD_TOOLCHAIN:-} == conda && -x $of_conda && ! $base -ef $of_conda ]] || return 0
  fi
  base=$(real_python python3 || real_python python$OLDEST_PYTHON || real_python "$of_conda") ||
    fail "this command needs Python $OLDEST_PYTHON or newer, as python3 or python$OLDEST_PYTHON on the PATH"
  say "creating a virtual environment of $base in ${VENV#"$ROOT"/}"
  "$base" -I -m venv --clear "$VENV" >&2 || fail "$base could not create a virtual environment"
  : >"$VENV/made"
}

# install_requirements NAME: installs what requirements/NAME.txt lists. A copy of the list in the environment shows that it is there.
install_requirements() {
  local list=$ROOT/tools/devkit/requirements/$1.txt
  [[ ! -e $VENV/$1.txt || $(<"$VENV/$1.txt") != "$(<"$list")" ]] || return 0
  say "installing the Python packages of ${list#"$ROOT"/} in ${VENV#"$ROOT"/}"
  "$PYTHON" -I -m pip install --quiet --no-cache-dir --disable-pip-version-check --requirement "$list" >&2 ||
    fail "pip could not install what ${list#"$ROOT"/} lists"
  [[ $1 != quick ]] || "$PYTHON" -I "$ROOT/tools/devkit/regenerate_etcd3.py" || fail "could not regenerate the messages of etcd3"
  cp "$list" "$VENV"
}

# install_python GROUP...: provides the environment, with what these groups of devkit/packages need in it. The groups that build,
# run and package the programs need no Python.
install_python() {
  [[ " $* " =~ \ (quick|test|clients|machine|format|lint)\  ]] || return 0
  make_venv
  [[ ! " $* " =~ \ (quick|test|clients|machine)\  ]] || install_requirements quick
  [[ " $* " != *" clients "* ]] || install_requirements clients
  [[ " $* " != *" lint "* ]] || install_requirements lint
}

# exec_script COMMAND...: runs a script of the tests that needs nothing but the environment, for example to print its help.
exec_script() {
  install_python quick
  exec "$@"
}
