# shellcheck shell=bash
# Sourced by tools/dev. `tools/dev release`: makes all files of a release.

readonly DIST=$ROOT/build/dist

# make_portable_files PRESET: builds the archive and the RPM with conda-forge's toolchain, against the glibc of its sysroot.
make_portable_files() {
  enter_conda
  configure "$1" >/dev/null
  compile "$1" kvd kvctl kvsnap kvwal
  CONDA_ENVIRONMENT=$CONDA/env "$ROOT/tools/devkit/archive.sh" "$ROOT/build/$1" "$DIST" "$(conda_packages | sed -n 's/^sysroot.*=//p')"
  command -v rpmbuild >/dev/null || conda_create "$CONDA/rpm" "$CONDA/cache" rpm-tools=4 || fail "the RPM needs rpmbuild"
  PATH=$PATH:$CONDA/rpm/bin "$ROOT/tools/devkit/rpm.sh" "$DIST"/kvd-v*.tar.gz "$DIST"
}

make_release() {
  local archive preset=release
  [[ $# -eq 0 ]] || usage_error "release takes no arguments"
  (enter_conda) # if this fails, then before the first build
  rm -rf "$DIST" && mkdir -p "$DIST"
  wants_conda build || preset=portable
  if [[ $preset == portable ]] && has_apt; then
    make_image
    cp "$DEBS"/*deb "$DIST"
    archive=kvd-v$(dpkg-deb --field "$DEBS"/kvd_*.deb Version)-linux-$(dpkg --print-architecture)
    cp "$ROOT/build/image/kvd.tar" "$DIST/$archive-image.tar"
    cp "$ROOT/build/image/kvd-etcd.tar" "$DIST/$archive-image-etcd.tar"
  else
    say "the Debian packages and the image are left out, because they need Debian's toolchain"
  fi
  make_portable_files $preset
  say "release: $DIST"
}
