# Sourced by tools/dev. Provides what the list in devkit/packages names. No package is ever removed, and no service enabled.

readonly DEPS=$ROOT/build/deps OLDEST_BOOST=1.81 OLDEST_GCC=16 OLDEST_CLANG=22 OLDEST_CMAKE=4.4

has_apt() { command -v apt-get >/dev/null && command -v dpkg-query >/dev/null; }
is_installed() { [[ $(dpkg-query -W -f '${db:Status-Abbrev}' "$1" 2>/dev/null) == *[ih]i* ]]; }

# boost_version: prints the version of Boost that is there if it is new enough, or else the oldest such that apt offers.
boost_version() {
  local version
  for version in $({
    dpkg-query -W -f '${db:Status-Abbrev}${Package}\n' 'libboost1.*-dev' | sed -n 's/^.i //p'
    ls "$DEPS/unpacked"
    apt-cache pkgnames libboost1. | sort -V
  } 2>/dev/null | sed -n 's/^libboost\([0-9.]*\)-dev$/\1/p') $OLDEST_BOOST; do
    dpkg --compare-versions "$version" lt $OLDEST_BOOST || break
  done
  echo "$version"
}

# needs_of GROUP...: prints `package sign [unpack]` for all that the groups need.
needs_of() {
  local boost=$OLDEST_BOOST
  ! has_apt || boost=$(boost_version)
  awk -v groups=" ${*/#test/test quick} " -v boost="$boost" \
    'index(groups, " " $1 " ") { sub(/BOOST/, boost); print $2, $3, $4 }' \
    "$ROOT/tools/devkit/packages" | sort -u
}

# shows SIGN: whether a sign in the list of packages is there.
shows() {
  case $1 in
    -) ;;
    \<*) "${CXX:-c++}" -E -x c++ - <<<"#if !__has_include($1)"$'\n#error\n#endif' ;;
    *) PATH=$PATH:/usr/sbin:/sbin command -v "$1" ;;
  esac >/dev/null 2>&1
}

# missing_toolchain: prints which of the compiler and CMake are missing or too old. apt cannot provide them.
missing_toolchain() {
  local missing='' version
  "${CXX:-c++}" -E -x c++ - <<<"#if __GNUC__ < $OLDEST_GCC && __clang_major__ < $OLDEST_CLANG"$'\n#error\n#endif' >/dev/null 2>&1 ||
    missing="GCC $OLDEST_GCC or clang $OLDEST_CLANG as ${CXX:-c++}"
  version=$(cmake --version 2>/dev/null | sed -n 's/^cmake version //p') || true
  printf '%s\n' $OLDEST_CMAKE "$version" | sort -C -V || missing+="${missing:+, and }CMake $OLDEST_CMAKE"
  echo "$missing"
}

# missing_of GROUP...: prints the lines of needs_of for all that is missing. Node.js often comes from other sources than apt.
missing_of() {
  local package sign unpack
  needs_of "$@" | while read -r package sign unpack; do
    if ! has_apt || [[ $sign == node || $sign == npm ]]; then
      shows "$sign"
    else
      [[ -e $DEPS/unpacked/$package ]] || { [[ -z $unpack ]] && is_installed "$package"; }
    fi || echo "$package $sign $unpack"
  done
}

# as_root COMMAND...: runs a command as root, with sudo if necessary.
as_root() {
  if [[ $(id -u) -eq 0 ]]; then
    "$@"
  else
    sudo "$@"
  fi
}

# can_be_root: asks for a password only if sudo would accept it.
can_be_root() {
  [[ $(id -u) -eq 0 ]] || { [[ $(LC_ALL=C sudo -n -v 2>&1) != *'may not run sudo'* ]] && sudo true </dev/null 2>/dev/null; }
}

# plan PACKAGE...: prints what apt would do to install them: `Inst NAME ...` and `Remv NAME ...`.
plan() { apt-get install --simulate -qq --no-install-recommends "$@"; }

# installed_versions PACKAGE...: prints NAME=VERSION for those new packages whose newest version would upgrade an installed package
# of the same source, like libssl-dev and libssl3, if apt also has the version that matches the installed one.
installed_versions() {
  local name version
  plan "$@" | awk '$1 == "Inst" { if ($3 ~ /^\[/) old[$4] = substr($3, 2, length($3) - 2); else new[$2] = $3 }
    END { for (name in new) if (new[name] in old) print name, old[new[name]] }' | while read -r name version; do
    [[ $(apt-cache madison "$name") != *" $version |"* ]] || echo "$name=$version"
  done
}

enabled_units() { find /etc/systemd -path '*.wants/*' 2>/dev/null | sort || true; }

# apt_install PACKAGE...: names and installs the packages and their dependencies. Some of these have services, like the timer of
# man-db. policy-rc.d keeps them from starting, and they are disabled again.
apt_install() (
  mapfile -t matching < <(installed_versions "$@")
  if [[ ${#matching[@]} -gt 0 ]]; then
    for name; do [[ " ${matching[*]}" == *" $name="* ]] || matching+=("$name"); done
    if steps=$(plan "${matching[@]}" 2>/dev/null) && [[ $steps != *Remv* ]]; then set -- "${matching[@]}"; fi
  fi
  steps=$(plan "$@") || fail "apt cannot install: $*"
  removed=$(awk '$1 == "Remv" { printf " %s", $2 }' <<<"$steps")
  [[ -z $removed ]] || fail "nothing was installed, because apt would remove$removed. If you agree, run: sudo apt-get install $*"
  say "installing$(awk '$1 == "Inst" { printf " %s%s", $2, $3 ~ /^\[/ ? " (upgrade)" : "" }' <<<"$steps")"
  policy=/usr/sbin/policy-rc.d ours=() before=$(enabled_units)
  [[ -e $policy ]] || ours=("$policy")
  trap 'as_root rm -f "${ours[@]}" $(comm -13 <(echo "$before") <(enabled_units))' EXIT
  [[ -e $policy ]] || { printf '#!/bin/sh\nexit 101\n' | as_root tee "$policy" >/dev/null && as_root chmod 755 "$policy"; }
  as_root env DEBIAN_FRONTEND=noninteractive NEEDRESTART_SUSPEND=1 \
    apt-get install -y -qq --no-remove --no-install-recommends -o Dpkg::Use-Pty=0 "$@" >/dev/null ||
    fail "apt-get could not install: $*"
)

# apt_unpack PACKAGE...: unpacks the packages in build/deps, where CMake and the tests look first. Needs no root.
apt_unpack() (
  say "unpacking in build/deps: $*"
  mkdir -p "$DEPS/unpacked" && cd "$DEPS"
  apt-get download -qq -o APT::Sandbox::User="$(id -un)" "$@" || fail "could not download $*; try: sudo apt-get update"
  for package; do
    dpkg-deb --extract "$package"_*.deb . || fail "could not unpack $package"
    rm "$package"_*.deb
    touch "unpacked/$package"
  done
  # The links for the linker lead to libraries that are installed.
  find usr -name '*.so' -xtype l -printf '%h/%l\n' | while read -r library; do ln -sf "/$library" "$library"; done
)

# install_packages GROUP...: provides what the groups need. Changes nothing if all is there.
install_packages() {
  local missing='' install unpack boost steps
  [[ ${KVD_TOOLCHAIN:-} != conda || $1 != build ]] || fail "this command needs the system's compiler; unset KVD_TOOLCHAIN"
  [[ $1 != build ]] || missing=$(missing_toolchain)
  [[ -z $missing ]] || fail "this command needs at least $missing on the PATH"
  install_python "$@"
  missing=$(missing_of "$@")
  [[ -n $missing ]] || return 0
  has_apt || fail "this system has no apt; please install what is missing:" \
    "$(awk '{ printf "\n  %s (in Debian: %s)", $2, $1 }' <<<"$missing")"
  if [[ $(id -u) -eq 0 ]] || grep -qv ' unpack$' <<<"$missing" || sudo -n true 2>/dev/null; then
    can_be_root ||
      fail "packages are missing; as root, run: apt-get install$(awk '!$3 { printf " %s", $1 }' <<<"$missing")"
    as_root apt-get update -qq || say "apt could not update all lists of packages"
    missing=$(missing_of "$@")
  fi
  install=$(awk '!$3 { print $1 }' <<<"$missing") unpack=$(awk '$3 { print $1 }' <<<"$missing")
  # The headers of two versions of Boost conflict. Their shared libraries do not.
  # shellcheck disable=SC2086  # lists of words
  if boost=$(grep ^libboost <<<"$install") && steps=$(plan $boost) && [[ $steps == *Remv* ]]; then
    unpack+=$(awk '$1 == "Inst" && $2 ~ /^libboost.*-dev$/ { printf " %s", $2 }' <<<"$steps")
    install=$(sed /^libboost/d <<<"$install" && awk '$1 == "Inst" && $2 !~ /^libboost.*-dev$/ { print $2 }' <<<"$steps")
  fi
  [[ -z $install ]] || apt_install $install
  [[ -z $unpack ]] || apt_unpack $unpack
}

# install_npm: installs the npm packages that the tests use in build/npm, exactly as in the lock file. Does not run their
# installation scripts.
install_npm() {
  local from="$ROOT/tests/conformance/npm" to="$ROOT/build/npm" file
  cmp -s "$from/package-lock.json" "$to/node_modules/.installed" && return
  say "installing the npm packages of tests/conformance/npm"
  mkdir -p "$to"
  for file in package.json package-lock.json .npmrc; do
    cp "$from/$file" "$to/$file"
  done
  # If no registry responds, npm may wait forever.
  (cd "$to" && timeout 300 npm ci --silent --cache .cache) ||
    fail "npm could not install what $from/package-lock.json lists. It needs the npm registry once;" \
      "without it, copy $to from a machine where \`tools/dev test full\` has run"
  cp "$from/package-lock.json" "$to/node_modules/.installed"
}
