#!/bin/sh
# Makes or tests one backup, for example from cron.
#
# usage: backup save|test, with the settings of /etc/default/kvd-backup in the environment
set -eu

case ${1-} in
save) exec kvsnap backup "$DATA_DIR" --to "$BACKUP_DIR" --keep-days "$KEEP_DAYS" ;;
test) exec kvsnap test "$BACKUP_DIR" --data-dir "${DATA_DIR-}" ;;
*)
	echo "usage: backup save|test" >&2
	exit 64
	;;
esac
