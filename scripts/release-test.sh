#!/bin/sh
# Releases a version in a clone, and uses it as strangers do: in empty folders, from a proxy, with
# nothing replaced. What is committed is tested. It publishes nothing, and changes nothing here.
set -eu

module=github.com/somebody/leaderelection
version=v0.99.0 # later than any real release
published=$(sed -n "s/^published='\(.*\)'.*/\1/p" scripts/release.sh)

work=$(mktemp -d)
trap 'rm -rf "$work"' EXIT
fail() { echo "release-test: $*" >&2; exit 1; }
step() { echo; echo "== $*"; }

step "make module, make release"
git clone --quiet --no-tags . "$work/clone"
cd "$work/clone"
git switch --quiet --create trial
git config user.name Somebody
git config user.email somebody@example.com
make --no-print-directory module MODULE=$module
[ -z "$(gofmt -l .)" ] || fail "renamed, these are not formatted: $(gofmt -l .)"
awk '{ print } $0 == "## Unreleased" { print "\n- Something is new." }' CHANGELOG.md >"$work/changelog" # nothing may be, after a release
cp "$work/changelog" CHANGELOG.md
git commit --quiet --all --message "It has a name"
named=$(git rev-parse HEAD)

# refused WHY VERSION: the release is, and says so.
refused() {
	if make --no-print-directory release VERSION="$2" >"$work/said" 2>&1; then fail "$2 is released, although: $1"; fi
	grep -q "$1" "$work/said" || fail "$2 is refused, but not because: $1: $(cat "$work/said")"
}
refused 'not a semantic version' 1.0
refused 'not a semantic version' ''
refused "in the module's path" v2.0.0
refused 'as released already' v0.3.0
touch new
refused 'in no commit' $version
rm new
make --no-print-directory release VERSION=$version >"$work/told" || fail "no release is made"
cat "$work/told"
refused "is a tag $version already" $version
refused 'write there what is new' v0.99.1

step "what is left to work with is as it was"
for folder in . $published; do (cd $folder && go list ./... >/dev/null && go mod tidy -diff) || fail "$folder"; done
git diff --exit-code "$named" -- . ':!*.md' || fail "more has changed than documents"
! grep -rn "until it is published\|/path/to/the/clone" --include=*.md . || fail "it says that it isn't published"

step "strangers"
go build -C scripts/proxy -o "$work/proxy" .
for folder in . $published; do
	tag=$(echo "$folder/$version" | sed 's|^\./||')
	"$work/proxy" "$work/clone" "$tag" $folder $version "$work/served" >/dev/null
done
# Others' modules come from the cache of this machine, or else from where they always do. A cache
# of their own keeps strangers from finding anything else there, and this one free of what is made up.
# The checksum database isn't asked: it would be about every module, each time.
GOPROXY="file://$work/served,file://$(go env GOMODCACHE)/cache/download,$(go env GOPROXY)"
GOMODCACHE="$work/cache" GOSUMDB=off GOFLAGS='-trimpath -modcacherw' GOWORK=off
export GOPROXY GOMODCACHE GOSUMDB GOFLAGS GOWORK

# stranger NAME: in an empty folder, with a module of their own.
stranger() { mkdir "$work/$1" && cd "$work/$1" && go mod init "example.com/$1" 2>/dev/null; }

for path in $module $(printf "$module/%s " $published); do
	step "go get $path@$version"
	stranger "get-$(basename "$path")"
	go get "$path@$version" 2>&1 | grep "added $module"
done

step "go install $module/cmd/leader@$version"
cd "$work"
GOBIN="$work/bin" go install "$module/cmd/leader@$version"
bin/leader version | grep "$version " || fail "it does not know its version: $(bin/leader version)"
bin/leader demo --ttl 1s --for 1ms | tail -n 1

step "the README's first program"
stranger program
awk '/^```/ { if (on) exit; on = $0 == "```go"; next } on' "$work/clone/README.md" >main.go
go get "$module/redisstore@$version" 2>/dev/null
go mod tidy 2>/dev/null
go build -o program .
[ -x program ] || fail "the README's first block of Go is no program"
echo "it is built. go list -m all:"
go list -m all

step "the tag's own tree, where nothing is replaced"
git -C "$work/clone" checkout --quiet "$version"
for folder in $published; do
	(cd "$work/clone/$folder" && go mod tidy -diff && go list -deps ./... >/dev/null) || fail "$folder"
done
git -C "$work/clone" checkout --quiet -

step "undone by the command that it names"
cd "$work/clone"
sh -c "$(grep 'git tag --delete' "$work/told")"
[ "$(git rev-parse HEAD)" = "$named" ] && [ -z "$(git tag)" ] || fail "something is left: $(git log --oneline -3; git tag)"

echo
echo "release-test: all is well"
