# shellcheck shell=sh
# Restarts the members after an upgrade. Debian's postinst, the RPM's scriptlet and install.sh each get a copy of this text when they
# are built. It must not contain a percent sign, which rpm would expand.

members_in_state() { systemctl list-units --all --plain --no-legend --state "$1" kvd.service 'kvd@*.service' | cut -d ' ' -f 1; }

# check_command PROGRAM UNIT: prints the unit's ExecStart with `config check` after PROGRAM, or nothing if it does not name PROGRAM.
check_command() {
  systemctl cat "$2" | sed '/^\s*[#;]/d' | sed -z 's/\\\n/ /g' | sed -nE 's/^\s*ExecStart\s*=\s*-?//p' | tail -n 1 |
    sed -nE "/^[+!:]*@/d; s,^(kvd|\"$1\")(\\s|\$),$1\\2,; s,$1(\\s+join)?(\\s|[\"']|\$),$1 config check\\2,p"
}

# report_failure UNIT SINCE TEXT
report_failure() {
  journalctl --sync || true
  journalctl --quiet --no-pager --unit "$1" --since "$2" --lines 20 --output cat >&2 || true
  echo "kvd: $1 $3" >&2
}

local_time() { date --rfc-3339=seconds | cut -c 1-19; }

# check_member PROGRAM UNIT: makes the check the unit's reload command for a moment. systemd then runs it with the user, the variables
# and the sandbox of the next start, and the member keeps running whatever the result is.
check_member() (
  check=$(check_command "$1" "$2")
  if [ -z "$check" ]; then
    echo "kvd: the settings of $2 are not checked, because its ExecStart does not name $1" >&2
    exit 0
  fi
  directory=/run/systemd/system/$2.d
  trap 'rm -f "$directory/zz-kvd-check.conf"; rmdir --ignore-fail-on-non-empty "$directory"; systemctl daemon-reload' EXIT
  trap 'exit 1' HUP INT TERM
  since=$(local_time)
  mkdir -p "$directory" && install -m 644 /dev/stdin "$directory/zz-kvd-check.conf" <<END || exit 1
[Service]
ExecReload=
ExecReload=$check
END
  systemctl daemon-reload || exit 1
  systemctl --quiet reload "$2" 2>/dev/null && exit 0
  report_failure "$2" "$since" "would not start with the new version, so the old one keeps running. Correct its settings, and repeat the
upgrade. To restart it without this check, repeat the upgrade with KVD_SKIP_CHECK=1 in the environment."
  exit 1
)

# restart_members PROGRAM SYSTEMCTL: restarts one member after the other, and fails at the first that does not start. Those that have
# failed come first, so that repeating an upgrade does not succeed while a member is still down.
restart_members() {
  running=$(members_in_state active,reloading)
  if [ "${KVD_SKIP_CHECK:-}" != 1 ]; then
    for unit in $running; do check_member "$1" "$unit" || return 1; done
  fi
  for unit in $(members_in_state failed,activating) $running; do
    since=$(local_time)
    "$2" restart "$unit" && systemctl --quiet is-active "$unit" && continue
    report_failure "$unit" "$since" "has not started again. Start it, and repeat the upgrade, before you upgrade another member.
If it is meant to be down, run: systemctl stop $unit; systemctl reset-failed $unit"
    return 1
  done
}
