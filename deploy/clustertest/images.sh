#!/bin/bash
# Usage: images.sh DIRECTORY
#
# Writes image archives into DIRECTORY, under the names that the manifests use. The images are
# assembled from this checkout and this machine's programs, so no registry or builder is needed.
set -euo pipefail
umask 022
mkdir -p "$1"
out=$(realpath "$1")
cd "$(dirname "$0")"
go=${GO:-go}
work=$(mktemp -d)
trap 'rm -rf "$work"' EXIT
root=$work/root

# add PROGRAM... copies programs into the next archive, with the shared libraries that they need.
add() {
	local program library
	for program; do
		program=$(command -v "$program")
		install -D "$program" "$root/usr/local/bin/${program##*/}"
		for library in $(ldd "$program" 2>/dev/null | grep -o '/[^ ]*' || true); do
			install -D "$library" "$root$library"
		done
	done
}

# link PROGRAM NAME... gives a program in the next archive more names.
link() {
	local name
	for name in "${@:2}"; do ln -s "$1" "$root/usr/local/bin/$name"; done
}

# archive FILE IMAGE=ENTRYPOINT... writes the files added so far as images with one shared layer, in
# the format of "docker save".
archive() {
	local image digest entries=() dir=$work/archive
	mkdir "$dir"
	tar -C "$root" -cf "$dir/layer.tar" .
	digest=$(sha256sum <"$dir/layer.tar" | cut -d' ' -f1)
	for image in "${@:2}"; do
		cat >"$dir/${image%=*}.json" <<-END
			{"architecture": "$("$go" env GOARCH)", "os": "linux",
			 "config": {"Entrypoint": ["${image#*=}"], "Env": ["PATH=/usr/local/bin"]},
			 "rootfs": {"type": "layers", "diff_ids": ["sha256:$digest"]}}
		END
		entries+=("{\"Config\": \"${image%=*}.json\", \"Layers\": [\"layer.tar\"],
			\"RepoTags\": [\"registry.example.com/${image%=*}:1.0.0\"]}")
	done
	(IFS=,; echo "[${entries[*]}]" >"$dir/manifest.json"; cd "$dir"; tar -cf "$out/$1.tar" -- *)
	rm -r "$root" "$dir"
}

CGO_ENABLED=0 "$go" build -C ../../cmd/leader -ldflags='-s -w' -o "$work/leader" .
CGO_ENABLED=0 "$go" build -ldflags='-s -w' -o "$work/workload" ./workload

# These two mirror the Dockerfile's targets.
install -D "$work/leader" "$root/leader"
archive leader leader=/leader

add "$work/leader" kubectl busybox
add /bin/true # for its dynamic loader, which some builds of kubectl need although ldd does not list it
link busybox sh sleep timeout
archive leader-kubectl leader-kubectl=leader

applications=(scheduler sharded-scheduler reports consumer orders client)
add "$work/leader" "$work/workload" busybox
link busybox wget
link workload "${applications[@]}" send-invoices
images=(invoices=send-invoices)
for name in "${applications[@]}"; do images+=("$name=$name"); done
archive workload "${images[@]}"

add redis-server
archive redis redis=redis-server

# The local cluster's sandbox image. A shell reaps orphans, which shareProcessNamespace requires.
add busybox
link busybox sh sleep
printf '#!/usr/local/bin/sh\ntrap exit TERM INT\nsleep 86400 &\nwait\n' >"$root/pause"
chmod +x "$root/pause"
archive pause pause=/pause
