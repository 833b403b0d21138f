# Runs the checks that take too long for every change, or whose result can change without a commit.
name: Nightly

on:
  schedule:
    - cron: "17 3 * * *"
  workflow_dispatch:

permissions:
  contents: read

jobs:
  simulation:
    runs-on: ubuntu-24.04
    timeout-minutes: 240
    steps:
      - uses: actions/checkout@v6
        with:
          persist-credentials: false
      - uses: ./.github/actions/setup-go
      # Each run continues with new seeds.
      - run: make simulate SEEDS=100000 FROM=$((GITHUB_RUN_NUMBER * 100000))
      - run: go test ./internal/testkit/shardsim -timeout 0 -args -seeds 5000 -from $((GITHUB_RUN_NUMBER * 5000))
      # The job simulation always starts at seed 0.
      - run: go test ./internal/testkit/jobsim -timeout 0 -args -weeks 500

  mutants:
    runs-on: ubuntu-24.04
    timeout-minutes: 360
    steps:
      - uses: actions/checkout@v6
        with:
          persist-credentials: false
      - uses: ./.github/actions/setup-go
      - run: make mutants RUN='\.go:'

  vulnerabilities:
    runs-on: ubuntu-24.04
    timeout-minutes: 30
    steps:
      - uses: actions/checkout@v6
        with:
          persist-credentials: false
      - uses: ./.github/actions/setup-go
      - run: make vulncheck

  procedures:
    runs-on: ubuntu-24.04
    timeout-minutes: 60
    steps:
      - uses: actions/checkout@v6
        with:
          persist-credentials: false
          fetch-depth: 0 # the upgrade tests build the earlier releases
      - uses: ./.github/actions/setup-go
      - run: sudo apt-get update && sudo apt-get install -y --no-install-recommends etcd-client mariadb-client
      - run: make test-procedures
      - run: PATH="$PWD/.bin:$PATH" go test -C cmd/leader/e2e -timeout 30m -parallel 12 -run ThroughOutages -args -outages

  cluster:
    runs-on: ubuntu-24.04
    timeout-minutes: 60
    steps:
      - uses: actions/checkout@v6
        with:
          persist-credentials: false
      - uses: ./.github/actions/setup-go
      # The test images are assembled from these programs. The runner already has Docker and kubectl.
      - run: sudo apt-get update && sudo apt-get install -y --no-install-recommends busybox-static redis-server
      - run: make test-kind

  packages:
    runs-on: ubuntu-24.04
    timeout-minutes: 60
    steps:
      - uses: actions/checkout@v6
        with:
          persist-credentials: false
      - uses: ./.github/actions/setup-go
      - run: make test-reproducible
      - run: make image
      - run: docker run --rm leader version
