name: Nightly

on:
  schedule:
    - cron: "23 1 * * *"
  workflow_dispatch:

permissions:
  contents: read

jobs:
  fuzz:
    runs-on: ubuntu-24.04
    timeout-minutes: 180
    steps:
      - uses: actions/checkout@3d3c42e5aac5ba805825da76410c181273ba90b1 # v7.0.1
        with:
          persist-credentials: false
      - uses: actions/setup-go@d8cbb8045d7f43706b9177cceb36c1f91a6644d5 # v7.1.0
        with:
          go-version-file: go.mod
      - run: make fuzz FUZZTIME=3m
      - uses: actions/upload-artifact@cf430e030ddbb5b0abf93d22962f4752f3646cd9 # v7.0.2
        if: failure()
        with:
          name: failing-inputs
          path: "**/testdata/fuzz"

  stress:
    runs-on: ubuntu-24.04
    timeout-minutes: 180
    steps:
      - uses: actions/checkout@3d3c42e5aac5ba805825da76410c181273ba90b1 # v7.0.1
        with:
          persist-credentials: false
      - uses: actions/setup-go@d8cbb8045d7f43706b9177cceb36c1f91a6644d5 # v7.1.0
        with:
          go-version-file: go.mod
      - run: sudo apt-get update && sudo apt-get install --yes --no-install-recommends stress-ng
      - run: make test-stress RUNS=3

  race: # both tiers, with the check of unsafe pointers
    runs-on: ubuntu-24.04
    timeout-minutes: 90
    steps:
      - uses: actions/checkout@3d3c42e5aac5ba805825da76410c181273ba90b1 # v7.0.1
        with:
          persist-credentials: false
      - uses: actions/setup-go@d8cbb8045d7f43706b9177cceb36c1f91a6644d5 # v7.1.0
        with:
          go-version-file: go.mod
      - run: make test-race RACEFLAGS='-run .'

  seeds: # each night has other seeds; the output says how to repeat them
    runs-on: ubuntu-24.04
    timeout-minutes: 180
    steps:
      - uses: actions/checkout@3d3c42e5aac5ba805825da76410c181273ba90b1 # v7.0.1
        with:
          persist-credentials: false
      - uses: actions/setup-go@d8cbb8045d7f43706b9177cceb36c1f91a6644d5 # v7.1.0
        with:
          go-version-file: go.mod
          cache: false
      - run: sudo apt-get update && sudo apt-get install --yes --no-install-recommends strace nftables # for a slow disk and a closed port
      - run: sudo cp -r . /root/etcdkit
      - run: sudo -H env PATH="$PATH" make -C /root/etcdkit test-seeds

  full: # both tiers, the stores, real API servers, the packaging and the fixtures of Kubernetes
    runs-on: ubuntu-24.04
    timeout-minutes: 300
    steps:
      - uses: actions/checkout@3d3c42e5aac5ba805825da76410c181273ba90b1 # v7.0.1
        with:
          persist-credentials: false
      - uses: actions/setup-go@d8cbb8045d7f43706b9177cceb36c1f91a6644d5 # v7.1.0
        with:
          go-version-file: go.mod
          cache: false
      - name: Install the stores, as CONTRIBUTING.md says
        run: |
          "$CONDA/bin/conda" create --yes --prefix /opt/stores --override-channels -c conda-forge minio-server awscli seaweedfs nodejs=26
          PATH=/opt/stores/bin:$PATH npm install --global --prefix /opt/stores azurite
          sudo apt-get update
          sudo apt-get install --yes --no-install-recommends radosgw ceph-mon ceph-osd xfsprogs zsh fish
          for program in minio aws weed azurite-blob radosgw; do PATH=/opt/stores/bin:$PATH command -v $program; done
      - name: Install the newest Ansible
        run: |
          "$CONDA/bin/conda" create --yes --prefix /opt/ansible --override-channels -c conda-forge ansible-core ansible-lint
          ln -s /opt/ansible/bin/ansible* /opt/stores/bin/
      - run: sudo cp -r . /root/etcdkit
      - run: sudo -H env PATH="/opt/stores/bin:$PATH" make -C /root/etcdkit test-full PRIVILEGED=1

  nodes: # all incidents on real nodes
    # GitHub's runners lack what they need: root on Debian 12, cgroup v1 and micromamba.
    # Set the variable NODES_RUNNER to the label of a runner that has it.
    if: vars.NODES_RUNNER != ''
    runs-on: ${{ vars.NODES_RUNNER }}
    timeout-minutes: 200
    steps:
      - uses: actions/checkout@3d3c42e5aac5ba805825da76410c181273ba90b1 # v7.0.1
        with:
          persist-credentials: false
      - uses: actions/setup-go@d8cbb8045d7f43706b9177cceb36c1f91a6644d5 # v7.1.0
        with:
          go-version-file: go.mod
          cache: false
      - run: make test-nodes INCIDENTS=all
