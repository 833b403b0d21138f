#!/bin/sh
# Builds the commit that is checked out for some systems, such as linux/amd64: archives, and for Linux
# .deb and .rpm. NFPM is the program that packs those.
set -eu

latest=$(git describe --tags --abbrev=0 --match 'v*' 2>/dev/null || echo v0.0.0) # other modules' tags are no versions to it
if [ "$(git rev-parse --quiet --verify "$latest^{commit}")" = "$(git rev-parse HEAD)" ]; then
	VERSION=${latest#v}
else # with the time, or apt-get would take every other one for a downgrade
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
	# Go itself notes commit and tag in the binary, where leader version finds them.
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
