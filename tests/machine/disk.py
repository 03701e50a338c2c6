"""Makes the disk of the virtual machine: Debian 13 with containerd, Kubernetes, and kvd's packages and images."""

import hashlib
import io
import json
import platform
import shutil
import struct
import subprocess
import tarfile
from pathlib import Path

import machines
import testenv

RELEASE = "trixie"
LAST_RELEASE = testenv.ROOT / "build/last-release"  # tests/packages/last_release.sh makes it
PACKAGES = ("systemd", "systemd-sysv", "dbus", "kmod", "iproute2", "containerd", "runc", "containernetworking-plugins", "dnsmasq-base")
CONTROL_PLANE = ("kube-apiserver", "kube-controller-manager", "kube-scheduler")
PAUSE_IMAGE, ETCD_IMAGE = "registry.k8s.io/pause:3.10.1", "registry.example/etcd:3.7.5-0"
LIBC = ("lib64/ld-linux-x86-64.so.2", *(f"lib/x86_64-linux-gnu/lib{name}" for name in ("c.so.6", "dl.so.2", "pthread.so.0", "resolv.so.2")))
# Installing the kernel would also build an initramfs. It needs none, because it has NVMe and ext4 built in.
UNPACK_KERNEL = """cd "$1/tmp" && export APT_CONFIG="$MMDEBSTRAP_APT_CONFIG" &&
  apt-get download -qq -o APT::Sandbox::User=root $(apt-cache depends linux-image-cloud-amd64 | awk '/Depends: linux-/ { print $2 }') &&
  for file in linux-*.deb; do dpkg-deb --extract "$file" "$1" && rm "$file"; done"""
UNUSED_UNITS = ("getty.target", "timers.target", "systemd-logind.service", "ldconfig.service", "systemd-journal-catalog-update.service")


def sources() -> str:
    """Returns Debian 13 on the mirror that apt uses on this machine. This machine's own release follows, because kvd's packages depend
    on its libraries."""
    listed = machines.run("apt-get", "indextargets", "--format", "$(REPO_URI) $(RELEASE)", "Identifier: Packages", "Label: Debian")
    if not listed:
        raise SystemExit("apt knows no mirror of Debian: this test needs Debian 12 or 13, after apt-get update")
    releases = dict.fromkeys((RELEASE, platform.freedesktop_os_release()["VERSION_CODENAME"]))
    return "".join(f"deb {listed.split()[0]} {release} main\n" for release in releases)


def install_debian(root: Path, packages: Path) -> None:
    ours = [file for file in sorted(packages.glob("*.deb")) if "-dev_" not in file.name]
    # If it fails, its hook leaves the packages mounted.
    machines.run("unshare", "--mount", "mmdebstrap", "--variant=apt", "--dpkgopt=force-unsafe-io",
                 "--dpkgopt=path-exclude=/usr/share/locale/*",
                 "--hook-dir=/usr/share/mmdebstrap/hooks/file-mirror-automount", f"--customize-hook={UNPACK_KERNEL}",
                 *(f"--include={package}" for package in (*PACKAGES, *ours)), RELEASE, root, "-", input=sources())
    (modules,) = (root / "usr/lib/modules").iterdir()
    machines.run("chroot", root, "depmod", modules.name)


def archive(files: dict) -> bytes:
    """Returns a tar file. `files` has the content of each file as bytes, or the target of a link as a string."""
    buffer = io.BytesIO()
    with tarfile.open(fileobj=buffer, mode="w") as tar:
        for name, content in files.items():
            entry = tarfile.TarInfo(name)
            entry.mode = 0o755
            if isinstance(content, str):
                entry.type, entry.linkname = tarfile.SYMTYPE, content
                tar.addfile(entry)
            else:
                entry.size = len(content)
                tar.addfile(entry, io.BytesIO(content))
    return buffer.getvalue()


def image(names: list, files: dict) -> bytes:
    """Returns a container image in the format of `docker save`. Its default command does nothing, for ever."""
    layer = archive(files)
    config = {"architecture": "amd64", "os": "linux", "config": {"Env": ["PATH=/usr/local/bin"], "Cmd": ["sleep", "infinity"]},
              "rootfs": {"type": "layers", "diff_ids": [f"sha256:{hashlib.sha256(layer).hexdigest()}"]}}
    manifest = [{"Config": "config.json", "RepoTags": names, "Layers": ["layer.tar"]}]
    return archive({"layer.tar": layer, "config.json": json.dumps(config).encode(), "manifest.json": json.dumps(manifest).encode()})


def add_programs(root: Path) -> None:
    """Importing an image is slow in the machine. So that of the control plane has only links, and kubeadm mounts /opt/kubernetes."""
    for folder, names in (("opt/kubernetes", CONTROL_PLANE), ("usr/local/bin", ("kubelet", "kubeadm", "kubectl", "etcdutl"))):
        (root / folder).mkdir(exist_ok=True)
        for name in names:
            shutil.copy(machines.program(name), root / folder / name)
    version = machines.run(machines.program("kubeadm"), "version", "-o", "short").strip()
    libc = {name: (root / name).read_bytes() for name in LIBC}
    programs = {f"usr/local/bin/{name}": f"/opt/kubernetes/{name}" for name in CONTROL_PLANE}
    programs["usr/local/bin/sleep"] = (root / "usr/bin/sleep").read_bytes()
    names = [PAUSE_IMAGE, *(f"registry.k8s.io/{name}:{version}" for name in CONTROL_PLANE)]
    (root / "root/kubernetes.tar").write_bytes(image(names, libc | programs))
    (root / "root/etcd.tar").write_bytes(image([ETCD_IMAGE], libc | {"usr/local/bin/etcd": Path(machines.program("etcd")).read_bytes()}))


def configure(root: Path) -> None:
    shutil.copytree(Path(__file__).with_name("etc"), root / "etc", dirs_exist_ok=True)
    (root / "etc/hostname").write_text("a\n")
    (root / "etc/hosts").write_text("127.0.0.1 localhost\n10.0.0.1 a k8s.example\n")
    (root / "etc/resolv.conf").write_text("nameserver 10.0.0.1\n")
    (root / "mnt/backup").mkdir()
    machines.run("chroot", root, "systemd-machine-id-setup")
    machines.run("chroot", root, "systemctl", "enable", "network.service", "shell.socket", "kubelet.service")
    machines.run("chroot", root, "systemctl", "mask", *UNUSED_UNITS)


def decompress_kernel(compressed: Path, kernel: Path) -> None:
    """The kernel would take half a minute for this at each boot. The offsets are those of Linux's boot protocol for x86."""
    content = compressed.read_bytes()
    offset, length = struct.unpack_from("<II", content, 0x248)
    start = (content[0x1F1] + 1) * 512 + offset
    payload = content[start:start + length - 4]  # without the size at its end
    subprocess.run([testenv.tool("zstd", "zstd"), "--decompress", "--quiet", "--force", "-o", kernel], input=payload, check=True)


def make(disk: Path, kernel: Path, packages: Path, images: Path) -> None:
    """`packages` and `images` are the directories that `tools/dev image` fills."""
    root = disk.with_name("root")
    machines.run("rm", "-rf", "--one-file-system", root, disk)
    install_debian(root, packages)
    add_programs(root)
    configure(root)
    shutil.copy(images / "kvd.tar", root / "root")
    shutil.copy(LAST_RELEASE / "image/kvd.tar", root / "root/last-release.tar")
    decompress_kernel(next(root.glob("boot/vmlinuz-*")), kernel)
    machines.run("mkfs.ext4", "-q", "-E", "lazy_itable_init=0,lazy_journal_init=0", "-d", root, disk, "16G")
    machines.run("rm", "-rf", "--one-file-system", root)
