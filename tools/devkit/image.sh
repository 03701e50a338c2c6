#!/usr/bin/env bash
# Builds a container image of kvd from its Debian packages. No container engine is required.
# usage: image.sh PACKAGES OUTPUT
# PACKAGES: the directory of the .deb files. OUTPUT: the directory for the results: `kvd`, an OCI layout, and `kvd.tar`, the
# same for `docker load`. The image has the tags VERSION and VERSION-etcd.
#
# The image contains the programs and the shared libraries that they need, but no shell and no package manager. It can replace
# etcd's image, because it has the same paths, ports, working directory and default command. The same packages and installed
# libraries result in the same image.
set -euo pipefail

# shellcheck source=tools/devkit/bundle.sh
source "$(dirname "${BASH_SOURCE[0]}")/bundle.sh"
readonly PACKAGES=$1
VERSION=$(dpkg-deb --field "$PACKAGES"/kvd_*.deb Version)
ARCHITECTURE=$(dpkg-deb --field "$PACKAGES"/kvd_*.deb Architecture)
LIBRARIES=usr/lib/$(dpkg-architecture --host-arch "$ARCHITECTURE" --query DEB_HOST_MULTIARCH 2>/dev/null)
mapfile -t OWN_PACKAGES < <(find "$PACKAGES" -maxdepth 1 -name '*.deb' ! -name '*-dev_*' ! -name '*-dbgsym_*')
for package in "${OWN_PACKAGES[@]}"; do dpkg-deb --extract "$package" "$UNPACKED"; done
CREATED=$(date --utc --date="@$EPOCH" +%Y-%m-%dT%H:%M:%SZ)
readonly CREATED ROOTFS=$WORK/rootfs

# add_notes PACKAGE ROOT: adds the licence of a package, and its control fields, which are read from standard input, where
# vulnerability scanners look for them.
add_notes() {
  mkdir -p "$ROOTFS/var/lib/dpkg/status.d" "$ROOTFS/usr/share/doc/$1"
  cat >"$ROOTFS/var/lib/dpkg/status.d/$1"
  cp -L "$2/usr/share/doc/$1/copyright" "$ROOTFS/usr/share/doc/$1/"
}

# add_library PATH: adds a shared library. If it is not part of kvd, adds the licence and the control fields of its Debian
# package as well.
add_library() {
  local path=$1 package
  if [[ $path == "$UNPACKED"/* ]]; then
    install -D -m 644 "$path" "$ROOTFS/${path#"$UNPACKED"/}"
    return
  fi
  install -D -m 755 "$path" "$ROOTFS/${path#"$SYSROOT"/}"
  package=$(package_of "$path")
  [[ -e $ROOTFS/var/lib/dpkg/status.d/$package ]] || add_notes "$package" "$SYSROOT" <<<"$(ask_dpkg --status "$package:$ARCHITECTURE")"
}

make_rootfs() {
  local program library linker package
  mkdir -p "$ROOTFS"/{dev,proc,sys,run,root,etc/ssl/certs,usr/{bin,lib,lib64,lib/ssl,local/bin},var/{etcd,lib/etcd}}
  mkdir -m 1777 "$ROOTFS/tmp"
  ln -s usr/bin usr/lib usr/lib64 "$ROOTFS"
  for program in "${PROGRAMS[@]}"; do install -m 755 "$UNPACKED/usr/bin/$program" "$ROOTFS/usr/bin/"; done
  ln -s ../../bin/kvd "$ROOTFS/usr/local/bin/etcd"
  ln -s ../../bin/kvctl "$ROOTFS/usr/local/bin/etcdctl"
  ln -s ../../bin/kvsnap "$ROOTFS/usr/local/bin/etcdutl"
  libraries "$SYSROOT/$LIBRARIES" | while read -r library; do add_library "$library"; done
  linker=$(patchelf --print-interpreter "$UNPACKED/usr/bin/kvd")
  ln -s "../../$LIBRARIES/${linker##*/}" "$ROOTFS$linker"
  for package in "${OWN_PACKAGES[@]}"; do
    add_notes "$(dpkg-deb --field "$package" Package)" "$UNPACKED" <<<"$(dpkg-deb --field "$package")"
  done
  # The default path of OpenSSL for the certificate authorities of the system.
  cp /etc/ssl/certs/ca-certificates.crt "$ROOTFS/etc/ssl/certs/"
  ln -s /etc/ssl/certs/ca-certificates.crt "$ROOTFS/usr/lib/ssl/cert.pem"
  printf '%s\n' 'root:x:0:0:root:/root:/sbin/nologin' 'nobody:x:65534:65534:nobody:/nonexistent:/sbin/nologin' >"$ROOTFS/etc/passwd"
  printf '%s\n' 'root:x:0:' 'nogroup:x:65534:' >"$ROOTFS/etc/group"
  echo 'hosts: files dns' >"$ROOTFS/etc/nsswitch.conf"
  # Container engines replace this file.
  printf '%s\n' '127.0.0.1 localhost' '::1 localhost' >"$ROOTFS/etc/hosts"
}

# make_image LAYOUT: creates the OCI layout.
make_image() {
  local image=$1:$VERSION
  tar --create --file "$WORK/layer.tar" --directory "$ROOTFS" --sort=name --format=gnu --numeric-owner --owner=0 --group=0 \
    --mtime="@$EPOCH" .
  umoci init --layout "$1"
  umoci new --image "$image"
  umoci raw add-layer --image "$image" --history.created "$CREATED" --history.created_by 'tools/dev image' "$WORK/layer.tar"
  umoci config --image "$image" --no-history --created "$CREATED" --os linux --architecture "$ARCHITECTURE" \
    --config.env PATH=/usr/local/bin:/usr/bin --config.workingdir /var/lib/etcd --config.cmd /usr/local/bin/etcd \
    --config.exposedports 2379/tcp --config.exposedports 2380/tcp \
    --config.label org.opencontainers.image.title=kvd --config.label "org.opencontainers.image.version=$VERSION" \
    --config.label org.opencontainers.image.licenses=Apache-2.0
  umoci tag --image "$image" "$VERSION-etcd"
  umoci gc --layout "$1"
}

# make_archive LAYOUT TAR: adds the names of the image, and a manifest for versions of Docker that do not support OCI
# layouts.
make_archive() {
  local manifest
  jq -c '.manifests[].annotations |= . + {"io.containerd.image.name": "docker.io/library/kvd:\(.["org.opencontainers.image.ref.name"])"}' \
    "$1/index.json" >"$WORK/index.json"
  mv "$WORK/index.json" "$1/index.json"
  manifest=$(jq -r '.manifests[0].digest | sub(":"; "/")' "$1/index.json")
  jq -c --arg tag "kvd:$VERSION" 'def blob: "blobs/" + (.digest | sub(":"; "/"));
    [{Config: (.config | blob), RepoTags: [$tag, $tag + "-etcd"], Layers: [.layers[] | blob]}]' "$1/blobs/$manifest" >"$1/manifest.json"
  tar --create --file "$2" --directory "$1" --sort=name --numeric-owner --owner=0 --group=0 --mtime="@$EPOCH" \
    --mode=u+rw,a+rX blobs index.json manifest.json oci-layout
}

main() {
  rm -rf "$OUTPUT"/kvd{,.tar}
  make_rootfs
  make_image "$OUTPUT/kvd"
  make_archive "$OUTPUT/kvd" "$OUTPUT/kvd.tar"
  echo "image kvd:$VERSION, $(du -sh "$ROOTFS" | cut -f 1): $OUTPUT/kvd.tar" >&2
}

main
