#!/usr/bin/env bash
# Part of the archive. Installs or upgrades kvd in /usr/local as a systemd service, or removes it. Settings and data always stay.
[ -n "${BASH_VERSION:-}" ] || exec bash "$0" "$@" # started with sh
set -euo pipefail +o posix
umask 022

readonly PREFIX=/usr/local
readonly MANIFEST=$PREFIX/share/kvd/installed-files

fail() {
  echo "install.sh: $*" >&2
  exit 1
}

# shellcheck source=tools/packaging/restart_members.sh
. ./restart_members.sh

systemd_runs() { [[ -d /run/systemd/system ]]; }

# delete_files: deletes the files below PREFIX that standard input lists, and then kvd's empty directories.
delete_files() (
  cd $PREFIX
  xargs -r -d '\n' rm -f --
  find lib/kvd share/{kvd,doc/kvd,licenses/kvd} -type d -empty -delete 2>/dev/null || true
)

copy_files() {
  local files file
  files=$(find bin lib share ! -type d | sort)
  while read -r file; do
    mkdir -p "$PREFIX/${file%/*}"
    # Running programs keep their old files, and a full disk leaves no file cut short.
    cp -P "$file" "$PREFIX/$file.new" || {
      echo "${files//$'\n'/$'.new\n'}.new" | delete_files
      fail "nothing was installed or upgraded"
    }
    [[ -L $file ]] || chmod u=rwX,go=rX "$PREFIX/$file.new"
    [[ $file != *.service ]] || sed -i "s|=/usr/bin/kv|=$PREFIX/bin/kv|" "$PREFIX/$file.new"
  done <<<"$files"
  while read -r file; do mv -f "$PREFIX/$file.new" "$PREFIX/$file"; done <<<"$files"
  [[ ! -e $MANIFEST ]] || sort $MANIFEST | comm -23 - <(echo "$files") | delete_files
  echo "$files" >$MANIFEST
}

# A link stays even if its target is missing, as on a volume that is not mounted yet.
install_default() { [[ -e $1 || -L $1 ]] || install -D -m 644 "share/kvd/${1##*/}" "$1"; }

install_kvd() {
  # Purging a removed package later would delete the settings and disable the units of this installation.
  [[ -e $MANIFEST ]] || ! grep -q '^Status: .* \(installed\|config-files\)$' < <(dpkg-query --status kvd kv-tools 2>/dev/null) ||
    fail "a package of kvd is installed, or has left its settings; upgrade it, or else save /etc/kvd and /etc/default/kvd-backup," \
      "run \"dpkg --purge kvd kv-tools\", which keeps the data, and put them back"
  [[ ! -e /usr/bin/kvd ]] || fail "a package of kvd is installed; upgrade it, or remove it first"
  command -v systemd-sysusers >/dev/null || fail "this system has no systemd; the programs in $PWD also run without installation"
  bin/kvd --version >/dev/null || fail "the programs do not run here; nothing was installed"
  [[ -e $MANIFEST ]] || install_default /etc/kvd/kvd.conf
  install_default /etc/default/kvd-backup
  copy_files
  systemd-sysusers $PREFIX/lib/sysusers.d/kvd.conf
  systemd-tmpfiles --create $PREFIX/lib/tmpfiles.d/kvd.conf
  if systemd_runs; then
    systemctl daemon-reload
    restart_members $PREFIX/bin/kvd systemctl || fail "the new files are installed, but the upgrade is not complete"
    timeout 60 systemctl try-restart kvd-archive.service kvd-backup.timer || (($? == 124)) ||
      fail "kvd was upgraded, but the backup service has not started again; see: journalctl -u kvd-archive"
  fi
  echo "kvd is installed in $PREFIX, and its guides in $PREFIX/share/doc/kvd."
  systemctl --quiet is-active kvd 2>/dev/null || echo "Check /etc/kvd/kvd.conf, and then run: systemctl enable --now kvd"
  systemctl --quiet is-enabled kvd-archive.service kvd-backup.timer 2>/dev/null || echo "Backups are off. To turn them on, run: kvsnap setup"
}

remove_kvd() {
  local units=(kvd.service kvd-archive.service kvd-backup.timer kvd-backup-test.timer)
  [[ -e $MANIFEST ]] || fail "this script has not installed kvd here"
  ! systemd_runs || systemctl stop "${units[@]}" 'kvd@*.service'
  systemctl --quiet --no-reload disable "${units[@]}" kvd@.service
  { cat $MANIFEST && echo $MANIFEST; } | delete_files
  ! systemd_runs || systemctl daemon-reload
  echo "kvd is removed. Its settings in /etc/kvd and its data in /var/lib/kvd are kept."
}

case $* in
  '') action=install_kvd ;;
  --remove) action=remove_kvd ;;
  *)
    echo "usage: install.sh [--remove]    installs or upgrades kvd in $PREFIX, with its systemd units, or removes it"
    [[ $* == --help ]] || exit 64
    exit
    ;;
esac
[[ $EUID -eq 0 ]] || fail "run this as root"
cd "$(dirname "$(readlink -f "${BASH_SOURCE[0]}")")"
$action
