version: "2"

run:
  build-tags: [full, bench, compat, nodes, picture] # lint what plain `go test` does not build, too
  timeout: 60m # with empty caches, it compiles all dependencies first

linters:
  default: standard
  enable:
    - depguard
    - errorlint
    - forbidigo
    - gochecknoglobals
    - gochecknoinits
    - modernize # the analyzers of go fix
    - nolintlint
    - revive
    - unparam
  settings:
    depguard:
      rules:
        # A top-level directory imports only itself and lower floors; docs/dev/architecture.md has the floors.
        # Floor 0
        internal: &floor
          list-mode: lax
          deny: [{ pkg: github.com/etcdkit/etcdkit/, desc: "a top-level directory imports only itself and lower floors" }]
          files: ["${base-path}/internal/**"]
          allow:
            - &internal github.com/etcdkit/etcdkit/internal/
            - &support github.com/etcdkit/etcdkit/test/support/ # only in tests, see the rule program
        # Floor 1
        snapshot:
          <<: *floor
          files: ["${base-path}/snapshot/**"]
          allow: [*support, *internal, &snapshot github.com/etcdkit/etcdkit/snapshot]
        objects:
          <<: *floor
          files: ["${base-path}/objects/**"]
          allow: [*support, *internal, &objects github.com/etcdkit/etcdkit/objects]
        secrets:
          <<: *floor
          files: ["${base-path}/secrets/**"]
          allow: [*support, *internal, &secrets github.com/etcdkit/etcdkit/secrets]
        disk:
          <<: *floor
          files: ["${base-path}/disk/**"]
          allow: [*support, *internal, &disk github.com/etcdkit/etcdkit/disk]
        # Floor 2
        health:
          <<: *floor
          files: ["${base-path}/health/**"]
          allow: [*support, *internal, *snapshot, *objects, *secrets, *disk, &health github.com/etcdkit/etcdkit/health]
        # Floor 3
        node:
          <<: *floor
          files: ["${base-path}/node/**"]
          allow: [*support, *internal, *snapshot, *objects, *secrets, *disk, *health, &node github.com/etcdkit/etcdkit/node]
        jobs: # it installs the units of packaging
          <<: *floor
          files: ["${base-path}/jobs/**"]
          allow: [*support, *internal, *snapshot, *objects, *secrets, *disk, *health, &jobs github.com/etcdkit/etcdkit/jobs,
            &packaging github.com/etcdkit/etcdkit/packaging]
        # Floor 4
        completions:
          <<: *floor
          files: ["${base-path}/completions/**"]
          allow: [*support, *internal, *snapshot, *objects, *secrets, *disk, *health, *node, *jobs, *packaging,
            &completions github.com/etcdkit/etcdkit/completions]
        # Floor 5
        commands:
          <<: *floor
          files: ["${base-path}/commands/**"]
          allow: [*support, *internal, *snapshot, *objects, *secrets, *disk, *health, *node, *jobs, *packaging,
            *completions, github.com/etcdkit/etcdkit/commands]

        # The judging asks nobody: it gets no context, network or files. forbidigo has the rest of this rule.
        judging:
          files: ["${base-path}/health/{verdict,advice}/**", "!$test"]
          list-mode: strict
          allow: [cmp$, errors$, fmt$, maps$, math$, slices$, strconv$, strings$, time$, github.com/coreos/go-semver/semver$,
            github.com/etcdkit/etcdkit/health/cluster$, github.com/etcdkit/etcdkit/health/peerports$,
            github.com/etcdkit/etcdkit/health/problem$, github.com/etcdkit/etcdkit/internal/distro$,
            github.com/etcdkit/etcdkit/internal/etcd$, github.com/etcdkit/etcdkit/internal/hint$,
            github.com/etcdkit/etcdkit/internal/output$]

        domains:
          files: ["${base-path}/{internal,snapshot,objects,secrets,disk,health,node,jobs}/**"]
          deny:
            - { pkg: github.com/spf13/cobra, desc: "a domain takes options, and knows no command" }
            - { pkg: github.com/spf13/pflag, desc: "a domain takes options, and knows no flag" }
        program:
          files: ["!${base-path}/{test,tools}/**", "!$test"]
          deny:
            - { pkg: github.com/etcdkit/etcdkit/test/, desc: "only for tests" }
            - { pkg: go.etcd.io/etcd/etcdctl/v3, desc: "it changes cobra's globals and exits from helpers" }
            - { pkg: k8s.io/apiserver, desc: "it costs 4 ms at every start" }
    # What belongs to the process is known to main and commands/shared/cli alone;
    # everybody else is handed it. So a domain cannot print.
    forbidigo:
      analyze-types: true
      forbid:
        - { pattern: '^os\.Exit$', msg: "return an error; the tree's report picks the exit code" }
        - { pattern: '^os\.(Stdin|Stdout|Stderr)$', msg: "take a reader or writer; cli.Env has the process's" }
        - { pattern: '^os\.(Getenv|LookupEnv|Environ)$', msg: "use cli.Env" }
        - { pattern: '^fmt\.Print(f|ln)?$', msg: "write to a writer; a.Out is the command's" }
        - { pattern: '^context\.(Background|TODO)$', msg: "take the caller's context" }
        - { pattern: '^log\.', pkg: '^log$', msg: "return errors, or take a *zap.Logger" }
        - pattern: '^os\.(RemoveAll|MkdirTemp|CreateTemp)$'
          msg: "a folder that others can write to is hostile: use internal/files/scratch, or dirfd.Dir.RemoveAll"
        - { pattern: '^filepath\.Glob$', msg: "a path from outside may hold brackets: use regular.WithEnding" }
        - pattern: '^os\.(ReadFile|Open)$'
          msg: >-
            a file from outside may be a pipe or endless: use internal/files/regular, or cli.Env.ReadFile for one that
            may be a pipe
        - { pattern: '^yaml\.Marshal$', msg: "it changes or refuses some characters of a text: use output.MarshalYAML" }
        - pattern: '^fileutil\.(TryLockFile|LockFile)$'
          msg: "it follows links and waits at a pipe: use internal/files/scratch"
        - pattern: '^(peerports\.Ports\b.*|cluster\.Local\.Past|time\.(Now|Since|Until))$'
          msg: "the judging asks nobody, and reads no clock: add what it needs to the facts"
    nolintlint:
      require-explanation: true
      require-specific: true
    revive:
      enable-default-rules: true
    staticcheck:
      # The defaults, without what is a matter of taste.
      checks: [all, -ST1000, -ST1003, -ST1016, -ST1020, -ST1021, -ST1022, "-QF*"]
  exclusions:
    generated: strict
    presets: [std-error-handling]
    rules:
      - path: '^(cmd|tools|test)/|^commands/shared/cli/[^/]*$|_test\.go$'
        linters: [forbidigo]
      - path: '^(disk/.*_linux|internal/files/dirfd/.*)\.go$'
        linters: [forbidigo]
        text: 'os\.(ReadFile|Open)' # of the kernel, and of folders
      - path-except: '^health/(verdict|advice)/'
        linters: [forbidigo]
        text: the judging asks nobody
      # Existing keys are X25519, and by default so are new ones: the age of Debian 12 cannot read a backup for a post-quantum key.
      - linters: [staticcheck]
        text: 'SA1019: filippo\.io/age\.(GenerateX25519Identity|ParseX25519Recipient) '
      - path: example_test\.go$ # they spell out the names that later releases must keep
        linters: [modernize]
        text: embedlit
      - path: _test\.go$
        linters: [gochecknoglobals]

formatters:
  enable: [gofumpt]
  exclusions:
    generated: strict

issues:
  max-issues-per-linter: 0
  max-same-issues: 0
