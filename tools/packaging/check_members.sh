# shellcheck shell=sh
# Keeps an upgrade from stopping members that would not start again. The maintainer scripts, the RPM's scriptlets and install.sh each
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

# requires_login URL...: asks a running member whether authentication is enabled.
requires_login() {
  # shellcheck disable=SC2016
  page='exec 3<>"/dev/tcp/$0/$1" && echo -ne "GET /metrics HTTP/1.0\r\nHost: $0\r\n\r\n" >&3 && cat <&3'
  for url; do
    echo "$url" | sed -nE 's|^http://\[?([^]]*)\]?:([0-9]+)$|\1 \2|p' | xargs -r timeout 10 bash -c "$page"
    timeout 10 kvctl --endpoints "$url" --insecure-skip-tls-verify auth status </dev/null
  done 2>/dev/null | grep -qxE 'kvd_auth_enabled 1|Authentication Status: true'
}

# open_port PROGRAM UNIT: prints a URL for which check_ports_protect() in libkv/member/access.cc refuses the start.
open_port() (
  set +e -f
  shown=$(member_settings "$1" "$2" 2>/dev/null)
  setting() { echo "$shown" | sed -nE "s/ +#.*//; s/^($1) = //p" | tr , '\n'; }
  remote() { grep -vE '^unix|://(localhost|127\.[0-9.]+|\[::1\]):'; }
  trust=$(member_variables "$2" | sed -nE 's/^(KVD|ETCD)_TRUSTED_NETWORK=//p' | tail -n 1)
  if echo "$trust $(setting trusted-network)" | grep -qiwE 'true|t|1'; then exit 0; fi

  urls=$(setting 'listen-(client|client-http|metrics)-urls')
  clients=$(setting 'listen-client(-http)?-urls')
  peers=$(setting listen-peer-urls | remote)
  [ -z "$(setting peer-trusted-ca-file)" ] || peers=$(echo "$peers" | grep '^http:')
  plain=$(echo "$clients" | remote | grep '^http:')
  authority=$(setting trusted-ca-file)
  # shellcheck disable=SC2086
  has_login() { requires_login $urls; }
  if [ -n "$peers" ] && { [ -n "$authority" ] || has_login; }; then
    echo "$peers"
  elif echo "$urls" | grep -qE '^(https|unixs):'; then
    [ -z "$authority" ] || [ -z "$plain" ] || has_login || echo "$plain"
  elif [ -n "$authority" ]; then
    echo "$clients"
  elif [ -n "$(setting cert-file)" ]; then
    echo "$plain"
  fi | head -n 1
)

# check_ports PROGRAM: the check before a package is unpacked, when the new kvd cannot run yet. PROGRAM, the installed one, only
# reads the settings.
check_ports() {
  for unit in $(running_members); do
    url=$(open_port "$1" "$unit")
    [ -n "$url" ] || continue
    cat >&2 <<END
kvd: $unit would not start with the new version, so the old one stays installed: at $url, anyone can bypass the login
or the TLS that its settings ask for. Change that URL to https with a CA, as /usr/share/doc/kvd/guides/tls.md describes.
Or, if you trust everyone who can reach that port, run this on each member, and repeat the upgrade:
  echo KVD_TRUSTED_NETWORK=true >>/etc/default/$(basename "$unit" .service | tr @ -)
END
    return 1
  done
}
