# The RPM of the archive's contents. tools/devkit/rpm.sh defines the macros that begin with kvd_. The file uses no macro of a
# distribution, so that the result is the same wherever it is built.
%global __os_install_post %{nil}
%global __arch_install_post %{nil}
%global debug_package %{nil}
%global _build_id_links none
%global _buildhost localhost
%global _binary_payload w6.gzdio
%global _binary_filedigest_algorithm 8
%global use_source_date_epoch_as_buildtime 1

Name: kvd
Version: %{kvd_version}
Release: 1
Summary: Fault-tolerant key-value store with the etcd API
License: Apache-2.0
# The bundled libraries must not satisfy the dependencies of other packages.
AutoReqProv: no
Requires: glibc >= %{kvd_glibc}
Requires(post): coreutils, systemd
Requires(posttrans): coreutils, sed

%description
kvd is a key-value store for configuration and coordination. It replicates
every write with Raft and speaks the etcd v3 API. This package contains the
server, the tools kvctl, kvsnap and kvwal, and the libraries that they need,
whose licences are in /usr/share/licenses/kvd.

%install
mkdir -p "%{buildroot}/usr"
cd "%{kvd_tree}"
cp -a bin lib share "%{buildroot}/usr"

%pre
if [ -e /usr/local/share/kvd/installed-files ]; then
  echo "kvd: the installation from the archive would hide this package; first run its install.sh --remove, which keeps settings and data" >&2
  exit 1
fi

%post
# The settings are not files of the package: rpm would reset their permissions, and rename them at a removal.
install_default() { [ -e "$1" ] || [ -L "$1" ] || install -D -m 644 "/usr/share/kvd/${1##*/}" "$1"; }
[ "$1" != 1 ] || install_default /etc/kvd/kvd.conf
install_default /etc/default/kvd-backup
systemd-sysusers kvd.conf
systemd-tmpfiles --create kvd.conf || true
[ "$1" != 1 ] || echo "Check /etc/kvd/kvd.conf, and then run: systemctl enable --now kvd. To turn backups on, run: kvsnap setup"

%preun
if [ "$1" = 0 ]; then
  units='kvd.service kvd-archive.service kvd-backup.timer kvd-backup-test.timer'
  [ ! -d /run/systemd/system ] || systemctl stop $units 'kvd@*.service' || true
  systemctl --quiet --no-reload disable $units kvd@.service || true
fi

%postun
[ ! -d /run/systemd/system ] || systemctl daemon-reload || true

%posttrans
%include %{kvd_restarts}
if [ -d /run/systemd/system ]; then
  systemctl daemon-reload || true
  restart_members /usr/bin/kvd systemctl || exit 1
  timeout 60 systemctl try-restart kvd-archive.service kvd-backup.timer || [ $? = 124 ] ||
    echo "kvd: the backup service has not started again; see: journalctl -u kvd-archive" >&2
fi

%files
%defattr(-,root,root,-)
/usr/bin/*
/usr/lib/kvd
/usr/lib/systemd/system/*
/usr/lib/sysusers.d/*
/usr/lib/tmpfiles.d/*
/usr/share/bash-completion/completions/*
/usr/share/fish/vendor_completions.d/*
/usr/share/zsh/site-functions/*
/usr/share/kvd
%doc /usr/share/doc/kvd
%doc /usr/share/man/man*/*
%license /usr/share/licenses/kvd
