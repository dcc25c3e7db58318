# Checks pages in minutes. CI takes longer, and also runs the commands of the guides.
name: Documentation

on:
  pull_request:
    paths: ["**.md", "docs/**"]

permissions:
  contents: read

jobs:
  pages:
    runs-on: ubuntu-24.04
    timeout-minutes: 30
    steps:
      - uses: actions/checkout@3d3c42e5aac5ba805825da76410c181273ba90b1 # v7.0.1
        with:
          persist-credentials: false
      - uses: actions/setup-go@d8cbb8045d7f43706b9177cceb36c1f91a6644d5 # v7.1.0
        with:
          go-version-file: go.mod
      - run: make gen-check
      - run: go test -run '^Test(Links|Guides|CommandsInGuides)' ./test/manual ./internal/hint
