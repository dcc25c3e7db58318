# Builds the releases. make dist also reads the sections archives and nfpms (tools/packages).
version: 2
project_name: etcdkit

before:
  hooks:
    - bash tools/maintainer {{ .IsSnapshot }}
    - go run ./tools/gen/reference -check
    - make release-files VERSION=v{{ .Version }}

builds:
  - id: etcdkit
    main: ./cmd/etcdkit
    flags: [-trimpath, -buildvcs=false] # as in the Makefile
    ldflags: ["-s -w -X github.com/etcdkit/etcdkit/internal/version.stamped=v{{ .Version }}"]
    env: [CGO_ENABLED=0]
    mod_timestamp: "{{ .CommitTimestamp }}" # the same source gives the same bytes
    targets:
      - linux_amd64
      - linux_arm64
      - linux_ppc64le
      - linux_s390x
      - darwin_amd64
      - darwin_arm64
      - windows_amd64

archives:
  - id: archives
    name_template: "{{ .ProjectName }}_{{ .Version }}_{{ .Os }}_{{ .Arch }}"
    formats: [tar.gz]
    format_overrides:
      - goos: windows
        formats: [zip]
    # Without an owner, tar as root gives the program to the user who has the ID of the builder.
    builds_info: { owner: root, group: root, mode: 0755 }
    files:
      - { src: LICENSE, info: { owner: root, group: root, mode: 0644, mtime: "{{ .CommitDate }}" } }
      - { src: NOTICE, info: { owner: root, group: root, mode: 0644, mtime: "{{ .CommitDate }}" } }
      - { src: README.md, info: { owner: root, group: root, mode: 0644, mtime: "{{ .CommitDate }}" } }
      - { src: .release/guides, dst: ., info: { owner: root, group: root, mode: 0644, mtime: "{{ .CommitDate }}" } }
      - { src: .release/THIRD_PARTY_NOTICES.md, strip_parent: true, info: { owner: root, group: root, mode: 0644, mtime: "{{ .CommitDate }}" } }
      - { src: ".release/man/*.1", dst: man, strip_parent: true, info: { owner: root, group: root, mode: 0644, mtime: "{{ .CommitDate }}" } }
      - { src: "completions/_etcdkit", dst: completions, strip_parent: true, info: { owner: root, group: root, mode: 0644, mtime: "{{ .CommitDate }}" } }
      - { src: "completions/etcdkit.*", dst: completions, strip_parent: true, info: { owner: root, group: root, mode: 0644, mtime: "{{ .CommitDate }}" } }

checksum:
  name_template: "{{ .ProjectName }}_{{ .Version }}_SHA256SUMS"
  algorithm: sha256
  ids: [archives, packages, modules, formula] # not the signature, which must not change the file that it signs
  extra_files:
    - glob: .release/*.asc # the public key of signed packages

# The modules in each program. The command runs in dist.
sboms:
  - id: modules
    artifacts: binary
    documents: ["{{ .ProjectName }}_{{ .Version }}_{{ .Os }}_{{ .Arch }}.cdx.json"]
    cmd: bash
    args: [../tools/sbom, $artifact, "v{{ .Version }}", $document]
  # This is the only step between the archives and the checksums, so it also makes the Homebrew formula.
  - id: formula
    artifacts: any
    documents: [etcdkit.rb]
    cmd: bash
    args: [../tools/formula, "{{ .Version }}", etcdkit.rb]

# The signature of the checksums covers all files. It needs no key: it proves which workflow
# has built the release.
signs:
  - id: signature
    artifacts: checksum
    signature: "${artifact}.sigstore.json"
    cmd: go
    args: [tool, -modfile=tools/cosign.mod, cosign, sign-blob, --yes, "--bundle=$signature", $artifact]

nfpms:
  - id: packages
    package_name: etcdkit
    vendor: etcdkit
    maintainer: 'The etcdkit authors <{{ envOrDefault "MAINTAINER_EMAIL" "etcdkit@example.org" }}>'
    description: |-
      Back up, check and repair etcd clusters
      Verified backups, health checks, defragmentation, recovery, and proof that
      Secrets are encrypted. Includes every command of etcdctl and etcdutl.
    homepage: https://github.com/etcdkit/etcdkit
    license: Apache-2.0
    section: admin
    recommends: [ca-certificates] # for stores and pings over HTTPS
    formats: [deb, rpm]
    bindir: /usr/bin
    mtime: "{{ .CommitDate }}"
    # Packages are signed if PACKAGE_KEY_FILE is set. NFPM_PASSPHRASE is the passphrase of the key.
    deb: { signature: { key_file: '{{ envOrDefault "PACKAGE_KEY_FILE" "" }}' } }
    rpm: { buildhost: localhost, signature: { key_file: '{{ envOrDefault "PACKAGE_KEY_FILE" "" }}' } }
    contents: # without modes, the umask of the builder would decide
      - { src: LICENSE, dst: /usr/share/doc/etcdkit/copyright, packager: deb, file_info: &readable { mode: 0644 } }
      - { src: NOTICE, dst: /usr/share/doc/etcdkit/NOTICE, packager: deb, file_info: *readable }
      - { src: .release/THIRD_PARTY_NOTICES.md, dst: /usr/share/doc/etcdkit/THIRD_PARTY_NOTICES.md, packager: deb, file_info: *readable }
      - { src: CHANGELOG.md, dst: /usr/share/doc/etcdkit/CHANGELOG.md, packager: deb, file_info: *readable }
      - { src: commands/config/example.yaml, dst: /usr/share/doc/etcdkit/examples/config.yaml, packager: deb, file_info: *readable }
      - { src: packaging/systemd/on-failure.example, dst: /usr/share/doc/etcdkit/examples/on-failure, packager: deb, file_info: *readable }
      - { src: packaging/prometheus/rules.yaml, dst: /usr/share/doc/etcdkit/examples/prometheus-rules.yaml, packager: deb, file_info: *readable }
      - { src: packaging/prometheus/prometheusrule.yaml, dst: /usr/share/doc/etcdkit/examples/prometheusrule.yaml, packager: deb, file_info: *readable }
      - { src: packaging/grafana/etcdkit.json, dst: /usr/share/doc/etcdkit/examples/grafana-dashboard.json, packager: deb, file_info: *readable }
      # The same files for rpm. nfpm leaves the types license and doc out of a .deb, and expands no patterns for them.
      - { src: LICENSE, dst: /usr/share/licenses/etcdkit/LICENSE, type: license, file_info: *readable }
      - { src: NOTICE, dst: /usr/share/licenses/etcdkit/NOTICE, type: license, file_info: *readable }
      - { src: .release/THIRD_PARTY_NOTICES.md, dst: /usr/share/licenses/etcdkit/THIRD_PARTY_NOTICES.md, type: license, file_info: *readable }
      - { src: CHANGELOG.md, dst: /usr/share/doc/etcdkit/CHANGELOG.md, type: doc, file_info: *readable }
      - { src: commands/config/example.yaml, dst: /usr/share/doc/etcdkit/examples/config.yaml, type: doc, file_info: *readable }
      - { src: packaging/systemd/on-failure.example, dst: /usr/share/doc/etcdkit/examples/on-failure, type: doc, file_info: *readable }
      - { src: packaging/prometheus/rules.yaml, dst: /usr/share/doc/etcdkit/examples/prometheus-rules.yaml, type: doc, file_info: *readable }
      - { src: packaging/prometheus/prometheusrule.yaml, dst: /usr/share/doc/etcdkit/examples/prometheusrule.yaml, type: doc, file_info: *readable }
      - { src: packaging/grafana/etcdkit.json, dst: /usr/share/doc/etcdkit/examples/grafana-dashboard.json, type: doc, file_info: *readable }
      # The guides are not in /usr/share/doc, nor of type doc, because minimal systems skip those files.
      - { src: .release/guides, dst: /usr/share/etcdkit, file_info: *readable }
      - { src: ".release/man/*.1", dst: /usr/share/man/man1/, file_info: *readable }
      - { src: completions/etcdkit.bash, dst: /usr/share/bash-completion/completions/etcdkit, file_info: *readable }
      - { src: completions/etcdkit.fish, dst: /usr/share/fish/vendor_completions.d/etcdkit.fish, file_info: *readable }
      - { src: completions/_etcdkit, dst: /usr/share/zsh/vendor-completions/_etcdkit, packager: deb, file_info: *readable }
      - { src: completions/_etcdkit, dst: /usr/share/zsh/site-functions/_etcdkit, packager: rpm, file_info: *readable }
      - { src: "packaging/systemd/*.service", dst: /usr/lib/systemd/system/, file_info: *readable }
      - { src: "packaging/systemd/*.timer", dst: /usr/lib/systemd/system/, file_info: *readable }
      - { src: packaging/systemd/etcdkit-.service.d/sandbox.conf, dst: /usr/lib/systemd/system/etcdkit-.service.d/sandbox.conf, file_info: *readable }
      # rpm removes only the folders that a package lists.
      - { dst: /usr/share/licenses/etcdkit, type: dir, packager: rpm }
      - { dst: /usr/share/doc/etcdkit, type: dir, packager: rpm }
      - { dst: /usr/share/doc/etcdkit/examples, type: dir, packager: rpm }
      - { dst: /usr/lib/systemd/system/etcdkit-.service.d, type: dir, packager: rpm }
      # Without a mode, nfpm gives the folders of a tree an invalid one. A mode would also apply to files, so this tree has none.
      - { src: .release/guide-folders, dst: /usr/share/etcdkit, type: tree, packager: rpm, file_info: { mode: 0755 } }
    scripts:
      postinstall: packaging/postinstall.sh
      preremove: packaging/preremove.sh

snapshot:
  version_template: "{{ incpatch .Version }}-snapshot"

changelog:
  disable: true # CHANGELOG.md is written for users

release:
  github: { owner: etcdkit, name: etcdkit }
  prerelease: auto # v1.2.3-rc.1 must not become the latest release
  make_latest: '{{ envOrDefault "IS_LATEST" "false" }}'
  extra_files:
    - glob: .release/*.asc
