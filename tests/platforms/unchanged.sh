#!/usr/bin/env bash
# Runs a shell command, and fails if it removes a package, installs one that it does not name, or enables a service.
set -euo pipefail

packages() { dpkg-query --show --showformat '${db:Status-Abbrev}${Package}\n' | sed -n 's/^ii //p' | sort; }
services() { find /etc /usr/sbin -path '*.wants/*' -o -path '/etc/rc?.d/S*' -o -name policy-rc.d 2>/dev/null | sort || true; }

had_packages=$(packages) had_services=$(services) output=$(mktemp)
bash -ec "$1" 2>&1 </dev/null | tee "$output"
diff <(echo "$had_services") <(services)
diff <({ echo "$had_packages" && sed -n '/ in build\|npm packages/d; s/ (upgrade)//g; s/^installing //p' "$output" | xargs -rn 1; } | sort -u) <(packages)
