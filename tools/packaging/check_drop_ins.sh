#!/bin/sh
# Fails if a drop-in has settings for backups that the one service would not see. It would delete backups that were meant to be kept,
# or upload without the key, or not at all.
# usage: check-drop-ins [DIRECTORY OF UNITS]
set -eu

UNITS=${1:-/etc/systemd/system}
SETTING='(DATA_DIR|BACKUP_DIR|KEEP_DAYS|REMOTE|ENCRYPT_TO)'

# loads_settings DROP-IN: whether it names an EnvironmentFile that has one of the settings, or defines remotes of rclone.
loads_settings() {
  sed -nE 's/^\s*EnvironmentFile\s*=\s*-?(.*\S)\s*$/\1/p' "$1" | while IFS='' read -r pattern; do
    case $pattern in *%*) echo "$pattern" ;; esac # only systemd can expand its specifiers
    IFS=''
    for path in $pattern; do
      [ "$path" = /etc/default/kvd-backup ] || grep -lsE "^\s*($SETTING|RCLONE_CONFIG\w*)\s*=" "$path" || true
    done
  done | grep -q .
}

status=0
for file in "$UNITS"/kvd-backup.service.d/*.conf "$UNITS"/kvd-upload.service.d/*.conf; do
  [ -f "$file" ] || continue
  grep -qE "^\s*(ExecStart\s*=\s*\$|Environment\s*=.*\b$SETTING=)" "$file" || loads_settings "$file" || continue
  echo "kvd: the backup service does not start while $file replaces a command or settings;" \
    "move these to /etc/default/kvd-backup, and run: systemctl daemon-reload" >&2
  status=78
done
exit $status
