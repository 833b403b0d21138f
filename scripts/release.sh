#!/bin/sh
# Makes a release, but does not publish it: make release VERSION=v0.4.0
#
# The branch gets two commits. The tags name the first: there, modules require each other by
# version, as those need it who fetch them. The second has them use each other's folders again,
# as those need it who work here. Both are on the branch, and not beside it, so that the Go
# command finds the tag in the history of every later commit, and numbers that accordingly.
#
# All is made in a worktree of its own. If anything fails, nothing has changed here.
set -eu

published='rueidisstore postgresstore mysqlstore etcdstore kubernetesstore gocronelection leadermetrics cmd/leader' # and the root; each after those that it requires

fail() { echo "release: $*" >&2; exit 1; }

version=${1:-}
number='(0|[1-9][0-9]*)'
echo "$version" | grep -Eqx "v$number\.$number\.$number(-[0-9A-Za-z-]+(\.[0-9A-Za-z-]+)*)?" ||
	fail "'$version' is not a semantic version: make release VERSION=v0.4.0"
case $version in
v[01].*) ;;
*) fail "from v2 on, Go wants the version in the module's path too (.../v2): rename the modules first" ;;
esac
tags=$version
for folder in $published; do tags="$tags $folder/$version"; done
for tag in $tags; do
	! git rev-parse --quiet --verify "refs/tags/$tag" >/dev/null ||
		fail "there is a tag $tag already. The latest version is $(git tag --list 'v*' --sort=-version:refname | head -n 1)"
done
! grep -qF "## $version (" CHANGELOG.md || fail "CHANGELOG.md lists $version as released already: choose a later version"
branch=$(git symbolic-ref --quiet --short HEAD) || fail "no branch is checked out: git switch main"
[ -z "$(git status --porcelain)" ] || fail "there are changes that are in no commit (git status): commit them, or git stash -u"
awk '/^## / { new = $0 == "## Unreleased" } new && /^- / { found = 1 } END { exit !found }' CHANGELOG.md ||
	fail "CHANGELOG.md names nothing under '## Unreleased': write there what is new"
root=$PWD
before=$(git rev-parse HEAD)
module=$(go list -m)

work=$(mktemp -d)
trap 'rm -rf "$work"; git -C "$root" worktree prune' EXIT
go build -C scripts/proxy -o "$work/proxy" .
git worktree add --quiet --detach "$work/tree"
cd "$work/tree"

# The heading of what is new becomes the version's.
sed "s/^## Unreleased\$/## $version ($(date +%Y-%m-%d))/" CHANGELOG.md >"$work/changelog"
cp "$work/changelog" CHANGELOG.md
# From now on, its users need no clone.
for page in README.md docs/*.md; do
	awk '/^<!-- until it is published -->$/ { skip = 1 } !skip { print }
		/^<!-- published: / { skip = 0; sub(/^<!-- published: /, ""); sub(/ -->$/, ""); print }' "$page" >"$work/page"
	cat "$work/page" >"$page"
done
git commit --quiet --all --message "$module $version"

# The checksum of a module is that of its files in this commit. Other modules' are not among them.
git clone --quiet --shared --no-checkout "$root" "$work/clone" # what makes the file knows no worktrees
sum() { "$work/proxy" "$work/clone" "$(git rev-parse HEAD)" "$1" "$version" "$work/served" >>"$work/sums"; }
sum .
for folder in $published; do
	for required in $(awk '/ => \.\./ { print $(NF - 2) }' "$folder/go.mod"); do
		go -C "$folder" mod edit -dropreplace="$required" -require="$required@$version"
		grep "^$required " "$work/sums" >"$work/its"
		LC_ALL=C sort -m -o "$folder/go.sum" "$folder/go.sum" "$work/its" # all sorted anew, v1.11 would stand before v1.9
	done
	git commit --quiet --all --amend --no-edit
	sum "$folder"
done
release=$(git rev-parse HEAD)

for folder in $published; do git checkout --quiet "$before" -- "$folder/go.mod" "$folder/go.sum"; done
awk -v heading="## $version " 'index($0, heading) == 1 { print "## Unreleased\n" } { print }' CHANGELOG.md >"$work/changelog"
cp "$work/changelog" CHANGELOG.md
git commit --quiet --all --message "Modules use each other's folders again, after $version"
after=$(git rev-parse HEAD)

cd "$root"
git merge --quiet --ff-only "$after"
for tag in $tags; do git tag --annotate --message "$module $version" "$tag" "$release"; done

undo="git tag --delete $tags && git reset --keep $before"
case $module in
example.com/*)
	cat <<END
$version is made, as a trial: nobody can fetch $module, which is a placeholder. To publish it,
undo this, give the module its name (make module MODULE=github.com/you/leaderelection), and release again.

  $undo
END
	;;
*)
	remote=$(git config "branch.$branch.remote" || echo origin)
	cat <<END
$version is made, and not published.

To publish it:
  git push --atomic $remote $branch $tags
  go list -m $module@$version   # once, so that pkg.go.dev learns of it

To undo it all, as long as it is not published:
  $undo

What is published stays: proxies keep it. A faulty version is retracted by the next one (go help mod edit, -retract).
END
	;;
esac
