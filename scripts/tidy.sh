#!/bin/sh
# Runs go mod tidy in every module, and raises each dependency of the aligned modules (see
# modules.sh) to the highest version that any of them requires.
set -eu

all=$(sh scripts/modules.sh all)
aligned=$(sh scripts/modules.sh aligned)

# behind prints "MODULE DEPENDENCY@VERSION" for each requirement that is lower than in another
# aligned module. The tilde makes sort -V put a prerelease before its release.
behind() {
	for module in $aligned; do
		awk -v module="$module" '{ sub(/^require /, "") } $2 ~ /^v[0-9]/ { sub(/-/, "~", $2); print $1, $2, module }' "$module/go.mod"
	done | LC_ALL=C sort -k 1,1 -k 2,2Vr | awk '
		$1 != dependency { dependency = $1; highest = $2 }
		$2 != highest { version = highest; sub(/~/, "-", version); print $3, $1 "@" version }'
}

# Raising one dependency can raise others, so repeat until nothing changes.
for _ in 1 2 3 4 5; do
	for module in $all; do go -C "$module" mod tidy; done
	raises=$(behind)
	[ -n "$raises" ] || exit 0
	echo "$raises" | while read -r module requirement; do
		echo "tidy: $module now requires $requirement"
		go -C "$module" mod edit -require="$requirement"
	done
done
echo "tidy: the versions still differ after five rounds: align them with go get" >&2
exit 1
