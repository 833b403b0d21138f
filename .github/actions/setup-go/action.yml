name: Set up Go
description: Installs the latest patch release of the Go version in go.mod.
inputs:
  cache:
    description: Whether to restore and save Go's module and build caches.
    default: "false"
runs:
  using: composite
  steps:
    # The go-version-file option would install exactly the version in go.mod, which lacks the later
    # security fixes.
    - id: version
      shell: bash
      run: sed -nE 's/^go ([0-9]+\.[0-9]+).*/minor=\1/p' go.mod >>"$GITHUB_OUTPUT"
    - uses: actions/setup-go@v6
      with:
        go-version: ${{ steps.version.outputs.minor }}
        check-latest: true
        cache: ${{ inputs.cache }}
        cache-dependency-path: "**/go.sum"
