#!/bin/sh
# Builds the current commit for the given platforms, such as linux/amd64. Each platform gets an
# archive, and Linux also gets .deb and .rpm packages. NFPM is the path of nfpm, which builds them.
set -eu

# Ignores the tags of submodules.
latest=$(git describe --tags --abbrev=0 --match 'v*' 2>/dev/null || echo v0.0.0)
if [ "$(git rev-parse --quiet --verify "$latest^{commit}")" = "$(git rev-parse HEAD)" ]; then
	VERSION=${latest#v}
else # include the commit time, or apt-get would treat half of all snapshots as downgrades
	VERSION=$(echo "${latest#v}" | awk -F. '{ print $1 "." $2 "." $3 + 1 }')-snapshot.$(git log -1 --format=%ct.%h)
fi
FILES=.bin/package/leader-$VERSION
rm -rf dist .bin/package
mkdir -p dist "$FILES/man" "$FILES/completions"

go build -C cmd/leader -o "$PWD/$FILES/leader" . # for this machine
"$FILES/leader" man "$FILES/man"
gzip -9n "$FILES"/man/*
"$FILES/leader" completion bash >"$FILES/completions/leader.bash"
"$FILES/leader" completion zsh >"$FILES/completions/_leader"
"$FILES/leader" completion fish >"$FILES/completions/leader.fish"
cp LICENSE README.md CHANGELOG.md deploy/systemd/leader@.service "$FILES"

for target; do
	system=${target%/*} ARCH=${target#*/}
	rm -f "$FILES/leader" "$FILES/leader.exe"
	program=leader
	[ "$system" != windows ] || program=leader.exe
	echo "$target"
	# Go records the commit and tag in the binary, where "leader version" reads them.
	CGO_ENABLED=0 GOOS=$system GOARCH=$ARCH go build -C cmd/leader -trimpath -buildvcs=true -ldflags='-s -w' -o "$PWD/$FILES/$program" .
	GOOS=$system GOARCH=$ARCH sh scripts/licenses.sh >"$FILES/THIRD-PARTY-LICENSES"
	tar -czf "dist/leader_${VERSION}_${system}_$ARCH.tar.gz" -C .bin/package "leader-$VERSION"
	[ "$system" = linux ] || continue
	export ARCH VERSION FILES
	for packager in deb rpm; do
		"$NFPM" package --config scripts/package/nfpm.yaml --packager "$packager" --target dist/
	done
done
cd dist && sha256sum -- * >SHA256SUMS
