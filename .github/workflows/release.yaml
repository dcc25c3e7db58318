name: Release

on:
  push:
    tags: ["v*"]

permissions:
  contents: read

env:
  MAINTAINER_EMAIL: ${{ vars.MAINTAINER_EMAIL }}
  GORELEASER_CURRENT_TAG: ${{ github.ref_name }} # otherwise v1.2.3-rc.1 wins if it is the same commit as v1.2.3

jobs:
  stages: # with the job nodes, all of .ci/run full; CI does not run for tags
    strategy:
      matrix:
        runner: [ubuntu-24.04, ubuntu-24.04-arm]
        stage: [check, test, compat, long, race, cross, vuln]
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
          cache: false
      - run: .ci/run ${{ matrix.stage }}

  as-root: # the tests that need namespaces or mounts
    strategy:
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

  nodes:
    # GitHub's runners skip this stage, because they lack root on Debian 12, cgroup v1 and micromamba. Here that is a failure.
    runs-on: ${{ vars.NODES_RUNNER || 'ubuntu-24.04' }}
    timeout-minutes: 90
    steps:
      - uses: actions/checkout@3d3c42e5aac5ba805825da76410c181273ba90b1 # v7.0.1
        with:
          persist-credentials: false
      - uses: actions/setup-go@d8cbb8045d7f43706b9177cceb36c1f91a6644d5 # v7.1.0
        with:
          go-version-file: go.mod
          cache: false
      - run: test/nodes/prepare
      - run: .ci/run nodes

  check:
    runs-on: ubuntu-24.04
    timeout-minutes: 120
    outputs:
      latest: ${{ steps.tag.outputs.latest }}
    steps:
      - uses: actions/checkout@3d3c42e5aac5ba805825da76410c181273ba90b1 # v7.0.1
        with:
          fetch-depth: 0
          persist-credentials: false
      - uses: actions/setup-go@d8cbb8045d7f43706b9177cceb36c1f91a6644d5 # v7.1.0
        with:
          go-version-file: go.mod
          cache: false
      - run: tools/maintainer
      - id: tag
        run: |
          latest=$(tools/is-latest "$GITHUB_REF_NAME")
          echo "latest=$latest" >>"$GITHUB_OUTPUT"
      # Without root, the checks that need namespaces are skipped.
      - run: sudo cp -r . /root/etcdkit
      - run: sudo -H env PATH="$PATH" make -C /root/etcdkit release-check

  release:
    needs: [stages, as-root, nodes, check]
    environment: release # keeps the secrets from the workflows of branches
    runs-on: ubuntu-24.04
    timeout-minutes: 120
    permissions:
      contents: write # creates the release
      id-token: write # signs as this workflow, without a key
      attestations: write
    steps:
      - uses: actions/checkout@3d3c42e5aac5ba805825da76410c181273ba90b1 # v7.0.1
        with:
          fetch-depth: 0
          persist-credentials: false
      - uses: actions/setup-go@d8cbb8045d7f43706b9177cceb36c1f91a6644d5 # v7.1.0
        with:
          go-version-file: go.mod
          cache: false # a release never uses files that another run has written
      - name: Write the key of the packages to a file
        run: |
          [ -n "$PACKAGE_KEY" ] || exit 0 # packages are then not signed
          (umask 077 && printf '%s\n' "$PACKAGE_KEY" >"$RUNNER_TEMP/package.key")
          echo "PACKAGE_KEY_FILE=$RUNNER_TEMP/package.key" >>"$GITHUB_ENV"
        env:
          PACKAGE_KEY: ${{ secrets.PACKAGE_KEY }}
      - run: go tool -modfile=tools/goreleaser.mod goreleaser release --clean
        env:
          GITHUB_TOKEN: ${{ github.token }}
          IS_LATEST: ${{ needs.check.outputs.latest }}
          NFPM_PASSPHRASE: ${{ secrets.PACKAGE_KEY_PASSPHRASE }}
      - run: cp dist/*_SHA256SUMS "$RUNNER_TEMP/SHA256SUMS"
      - name: Record the provenance of every file
        uses: actions/attest@1e69f48acb82d1966a394da916b4c1698aa569d6 # v4.2.2
        with:
          subject-checksums: ${{ runner.temp }}/SHA256SUMS

  image:
    needs: [check, release]
    runs-on: ubuntu-24.04
    timeout-minutes: 60
    permissions:
      contents: read
      packages: write # pushes the image
      id-token: write
      attestations: write
      artifact-metadata: write # with push-to-registry, actions/attest records where the image is stored
    steps:
      - uses: actions/checkout@3d3c42e5aac5ba805825da76410c181273ba90b1 # v7.0.1
        with:
          fetch-depth: 0
          persist-credentials: false
      - uses: actions/setup-go@d8cbb8045d7f43706b9177cceb36c1f91a6644d5 # v7.1.0
        with:
          go-version-file: go.mod
          cache: false
      - run: make image VERSION="$GITHUB_REF_NAME" PLATFORMS="linux/amd64 linux/arm64 linux/ppc64le linux/s390x"
      - run: go tool -modfile=tools/image/go.mod crane auth login ghcr.io --username "$GITHUB_ACTOR" --password-stdin <<<"$GITHUB_TOKEN"
        env:
          GITHUB_TOKEN: ${{ github.token }}
      - id: push
        run: |
          tags=("$GITHUB_REF_NAME")
          if [ "$IS_LATEST" = true ]; then tags+=(latest); fi
          digest=$(tools/image/push dist/image ghcr.io/etcdkit/etcdkit "${tags[@]}")
          echo "digest=$digest" >>"$GITHUB_OUTPUT"
        env:
          IS_LATEST: ${{ needs.check.outputs.latest }}
      - uses: actions/attest@1e69f48acb82d1966a394da916b4c1698aa569d6 # v4.2.2
        with:
          subject-name: ghcr.io/etcdkit/etcdkit
          subject-digest: ${{ steps.push.outputs.digest }}
          push-to-registry: true

  homebrew:
    needs: [check, release]
    if: needs.check.outputs.latest == 'true'
    environment: release
    runs-on: ubuntu-24.04
    timeout-minutes: 10
    steps:
      - name: Copy the formula of the release to the tap
        run: |
          [ -n "$GH_TOKEN" ] || exit 0 # there is no tap
          gh auth setup-git
          git clone https://github.com/etcdkit/homebrew-tap tap
          cd tap
          gh release download "$GITHUB_REF_NAME" --repo etcdkit/etcdkit --pattern etcdkit.rb --dir Formula --clobber
          git add Formula
          git diff --cached --quiet || git -c user.name=etcdkit -c user.email="$MAINTAINER_EMAIL" commit -m "etcdkit $GITHUB_REF_NAME"
          git push origin HEAD
        env:
          GH_TOKEN: ${{ secrets.HOMEBREW_TAP_TOKEN }}
