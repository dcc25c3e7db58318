name: CI

on:
  push:
    branches: [main]
  pull_request:

permissions:
  contents: read

concurrency:
  group: ci-${{ github.ref }}
  cancel-in-progress: ${{ github.event_name == 'pull_request' }}

jobs:
  check:
    name: ${{ matrix.stage }} (${{ matrix.runner }})
    strategy:
      fail-fast: false
      matrix:
        runner: [ubuntu-24.04, ubuntu-24.04-arm]
        stage: [check, test, compat, long, nodes, race, cross, vuln]
    runs-on: ${{ matrix.runner }}
    timeout-minutes: 90
    steps:
      - uses: actions/checkout@3d3c42e5aac5ba805825da76410c181273ba90b1 # v7.0.1
        with:
          fetch-depth: 0 # the version comes from the tags
          persist-credentials: false
      - uses: actions/setup-go@d8cbb8045d7f43706b9177cceb36c1f91a6644d5 # v7.1.0
        with:
          go-version-file: go.mod
      - uses: actions/cache@55cc8345863c7cc4c66a329aec7e433d2d1c52a9 # v6.1.0
        with:
          path: ~/.cache/etcdkit/reference
          key: reference-${{ runner.arch }}-${{ matrix.stage }}-${{ hashFiles('test/support/reference/**') }}
      - run: .ci/run ${{ matrix.stage }}

  as-root: # the tests of node, and all others that need namespaces or mounts
    name: ${{ matrix.target }} as root
    strategy:
      fail-fast: false
      matrix:
        target: [test-all, test-long, compat]
    runs-on: ubuntu-24.04
    timeout-minutes: 90
    steps:
      - uses: actions/checkout@3d3c42e5aac5ba805825da76410c181273ba90b1 # v7.0.1
        with:
          persist-credentials: false
      - uses: actions/setup-go@d8cbb8045d7f43706b9177cceb36c1f91a6644d5 # v7.1.0
        with:
          go-version-file: go.mod
          cache: false
      - run: sudo cp -r . /root/etcdkit
      - run: sudo -H env PATH="$PATH" make -C /root/etcdkit ${{ matrix.target }} PRIVILEGED=1

  other-systems:
    name: build and try (${{ matrix.runner }})
    strategy:
      fail-fast: false
      matrix:
        runner: [macos-15, windows-2025]
    runs-on: ${{ matrix.runner }}
    timeout-minutes: 30
    steps:
      - uses: actions/checkout@3d3c42e5aac5ba805825da76410c181273ba90b1 # v7.0.1
        with:
          persist-credentials: false
      - uses: actions/setup-go@d8cbb8045d7f43706b9177cceb36c1f91a6644d5 # v7.1.0
        with:
          go-version-file: go.mod
      - run: go build -trimpath -o bin/ ./cmd/etcdkit
      - run: bin/etcdkit version -w json
      - run: bin/etcdkit db info test/support/snapshottest/testdata/kubernetes.db
      # The other tests start processes in ways that only Linux has.
      - run: go test ./internal/hint ./internal/output ./objects
