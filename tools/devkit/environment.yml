# The compiler, libraries and tools that tools/dev takes from conda-forge where the system cannot provide them, and for releases.
# Packages whose new versions tend to break a build are pinned to the newest version that was tested.
channels:
  - conda-forge
dependencies:
  - gxx=16
  - sysroot_linux-64=2.28 # the oldest glibc on which the programs run; tools/dev substitutes linux-aarch64 on arm64
  - binutils
  - cmake=4.4
  - ninja
  - pkg-config

  - leveldb
  - libboost-devel=1.91
  - libnghttp2
  - libprotobuf=7.35
  - libxcrypt
  - lz4-c
  - mimalloc
  - openssl=3
  - prometheus-cpp
  - spdlog
  - xxhash
  - yaml-cpp
  - zlib
  - zstd

  # For the demo, the quick tests and releases.
  - curl
  - etcd=3.4
  - fish
  - gawk
  - gtest
  - jq
  - patchelf
  - procps-ng
  - python=3.15
  - xz
  - zsh
