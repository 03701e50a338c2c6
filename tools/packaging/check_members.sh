# shellcheck shell=sh
# Keeps an upgrade from stopping members that would not start again. Debian's postinst, the RPM's scriptlet and install.sh each
# get a copy of this text when they are built. It must not contain a percent sign, which rpm would expand.

unit_property() { systemctl show --value --property "$2" "$1"; }

running_members() {
  for unit in $(systemctl list-units --plain --no-legend kvd.service 'kvd@*.service' | cut -d ' ' -f 1); do
    [ "$(unit_property "$unit" MainPID)" = 0 ] || echo "$unit"
  done
}

# member_variables UNIT: prints the variables of the next start, which can differ from those of the running process.
member_variables() {
  {
    echo "STATE_DIRECTORY=/var/lib/$(unit_property "$1" StateDirectory)"
    unit_property "$1" Environment | xargs -r -n 1 echo
    unit_property "$1" EnvironmentFiles | sed 's/ (ignore_errors=.*//' | while read -r file; do
      [ ! -r "$file" ] || sed -zE 's/\\\n//g; s/$/\n/' "$file"
    done | sed -E "s/^\\s+|\\s+\$//g; s/\\s*=\\s*/=/; s/^(\\w+=)([\"'])(.*)\\2\$/\\1\\3/"
  } | grep -E '^((KVD|ETCD)_\w+|STATE_DIRECTORY)='
}

# member_settings PROGRAM UNIT: runs `kvd config check --show` with these variables and the options of the running process.
member_settings() (
  process=/proc/$(unit_property "$2" MainPID)
  cd "$process/cwd" 2>/dev/null || cd /
  {
    { member_variables "$2" && echo "$1" && echo config && echo check && echo --show; } | tr '\n' '\0'
    sed -z '1d; 2{/^join$/d}' "$process/cmdline"
  } | xargs -0 env -i
)

# check_members PROGRAM: fails unless PROGRAM, the new kvd, accepts the settings of each running member.
check_members() {
  for unit in $(running_members); do
    said=$(member_settings "$1" "$unit" 2>&1 >/dev/null) && continue
    cat >&2 <<END
$said
kvd: $unit would not start with the new version, so the old one keeps running. Correct its settings, and repeat the upgrade.
END
    return 1
  done
}
