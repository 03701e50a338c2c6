#!/bin/sh
# Fails if a drop-in has settings for backups that the one service would not see. It would delete backups that were meant to be kept,
# or upload without the key, or not at all.
set -eu

status=0
for file in /etc/systemd/system/kvd-backup.service.d/*.conf /etc/systemd/system/kvd-upload.service.d/*.conf; do
  grep -qsE '^\s*(ExecStart\s*=\s*$|EnvironmentFile\s*=|Environment\s*=.*\b(DATA_DIR|BACKUP_DIR|KEEP_DAYS|REMOTE|ENCRYPT_TO)=)' "$file" ||
    continue
  echo "kvd: the backup service does not start while $file replaces a command or settings;" \
    "move these to /etc/default/kvd-backup, and run: systemctl daemon-reload" >&2
  status=78
done
exit $status
