# shellcheck shell=bash
# Sourced by tools/dev. `tools/dev release`: makes all files of a release.

readonly DIST=$ROOT/build/dist

# correct_debug_packages FILE...: CPack writes the paths of the build directory into their lists of checksums.
correct_debug_packages() {
  local package tree=$ROOT/build/debug-package
  for package; do
    rm -rf "$tree"
    dpkg-deb --raw-extract "$package" "$tree"
    sed -i 's#  /.*/usr/lib/debug/#  usr/lib/debug/#' "$tree/DEBIAN/md5sums"
    dpkg-deb --root-owner-group --build "$tree" "$package"
  done
  rm -rf "$tree"
}

# Builds the archive and the RPM with conda-forge's toolchain, against the glibc of its sysroot.
make_portable_files() {
  local build=$ROOT/build/portable
  enter_conda
  # This compiler would give the programs the absolute path of its libraries, whose length would show in the result.
  sed 's/-rpath [^ }]*//g' "$("$CXX" -print-file-name=conda.specs)" >"$CONDA/without-rpath.specs"
  LDFLAGS=-specs=$CONDA/without-rpath.specs configure portable >/dev/null
  compile portable kvd kvctl kvsnap kvwal
  CONDA_ENVIRONMENT=$CONDA/env "$ROOT/tools/devkit/archive.sh" "$build" "$DIST" "$(conda_packages | sed -n 's/^sysroot.*=//p')"
  command -v rpmbuild >/dev/null || conda_create "$CONDA/rpm" "$CONDA/cache" rpm-tools=4 || fail "the RPM needs rpmbuild"
  PATH=$PATH:$CONDA/rpm/bin "$ROOT/tools/devkit/rpm.sh" "$DIST"/kvd-v*.tar.gz "$DIST"
}

make_release() {
  local archive
  [[ $# -eq 0 ]] || usage_error "release takes no arguments"
  (enter_conda) # if this fails, then before the first build
  rm -rf "$DIST" && mkdir -p "$DIST"
  if ! wants_conda build && has_apt; then
    make_image
    cp "$DEBS"/*deb "$DIST"
    archive=kvd-v$(dpkg-deb --field "$DEBS"/kvd_*.deb Version)-linux-$(dpkg --print-architecture)
    cp "$ROOT/build/image/kvd.tar" "$DIST/$archive-image.tar"
  else
    say "the Debian packages and the image are left out, because they need Debian's toolchain"
  fi
  make_portable_files
  say "release: $DIST"
}
