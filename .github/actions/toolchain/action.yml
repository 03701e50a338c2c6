name: Toolchain
description: Puts GCC 16, CMake 4.4, Python 3.15, Go 1.27, Node.js 26 and micromamba on the PATH of a Debian container.

runs:
  using: composite
  steps:
    - uses: actions/setup-go@v5
      with:
        go-version: "1.27"
        cache: false
    - uses: actions/setup-node@v4
      with:
        node-version: "26"
    - uses: mamba-org/setup-micromamba@v2
      with:
        micromamba-binary-path: /usr/local/bin/micromamba
        init-shell: none
    # The compiler has an environment of its own, so that it finds only Debian's libraries. clang takes its libstdc++.
    - shell: bash
      run: |
        top=/usr/local/toolchain
        micromamba create --yes --channel conda-forge --prefix $top/gcc gxx=16
        micromamba create --yes --channel conda-forge --prefix $top/tools cmake=4.4 python="$(cat .python-version)"
        ln -s $top/tools/bin/{cmake,cpack,ctest,python3} /usr/local/bin
        for name in cc gcc c++ g++; do
          printf '#!/bin/sh\nexec %s --sysroot=/ "$@"\n' "$top/gcc/bin/$name" | install /dev/stdin "/usr/local/bin/$name"
        done
        echo $top/gcc/lib >/etc/ld.so.conf.d/00-toolchain.conf && ldconfig
        echo "--gcc-install-dir=$(echo $top/gcc/lib/gcc/*/16.*)" | install -D -m 644 /dev/stdin /usr/lib/llvm-22/bin/x86_64-pc-linux-gnu.cfg
