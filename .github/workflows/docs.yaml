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
      - uses: actions/checkout@de0fac2e4500dabe0009e67214ff5f5447ce83dd # v6.0.2
        with:
          persist-credentials: false
      - uses: actions/setup-go@4a3601121dd01d1626a1e23e37211e3254c1c06c # v6.4.0
        with:
          go-version-file: go.mod
      - run: make gen-check
      - run: go test -run '^Test(Links|Guides|CommandsInGuides)' ./test/manual ./internal/hint
