version: "2"

run:
  build-tags: [full, bench, compat, nodes] # lint what plain `go test` does not build, too
  timeout: 60m # in CI, it gets only the CPU time that the tests leave

linters:
  default: standard
  enable:
    - depguard
    - errorlint
    - forbidigo
    - gochecknoglobals
    - gochecknoinits
    - nolintlint
    - revive
    - unparam
  settings:
    # The layers: cmd, then commands, then the domain packages, then internal.
    # Imports go downwards only, and domain packages do not import each other.
    depguard:
      rules:
        snapshot:
          files: ["${base-path}/snapshot/**", "!$test"]
          deny: &domain
            - pkg: github.com/spf13
              desc: "only cmd, commands, completions and commands/shared/settings may use flags and configuration files"
            - { pkg: github.com/etcdkit/etcdkit/commands, desc: "commands import domain packages, never the reverse" }
            - pkg: github.com/etcdkit/etcdkit/completions
              desc: "commands import domain packages, never the reverse"
            - { pkg: github.com/etcdkit/etcdkit/commands/shared/cli, desc: "take a writer or a func, return data and errors" }
            - { pkg: github.com/etcdkit/etcdkit/commands/shared/settings, desc: "take options, return data and errors" }
            - { pkg: github.com/etcdkit/etcdkit/internal/testing, desc: "only for tests" }
        # Within a topic: inspecting files, then restoring, then the log, then repositories, then verifying and
        # deleting backups, then taking them, then archiving.
        dbfile:
          files: ["${base-path}/snapshot/dbfile/**", "!$test"]
          deny:
            - pkg: github.com/etcdkit/etcdkit/snapshot
              desc: "snapshot and restore import dbfile, never the reverse"
        restore:
          files: ["${base-path}/snapshot/restore/**", "!$test"]
          deny:
            - { pkg: github.com/etcdkit/etcdkit/snapshot$, desc: "snapshot imports restore, never the reverse" }
            - pkg: github.com/etcdkit/etcdkit/snapshot/changelog
              desc: "archive may import restore, never the reverse: restore takes a ChangeLog"
            - pkg: github.com/etcdkit/etcdkit/snapshot/repository
              desc: "repository imports restore, never the reverse"
        archive:
          files: ["${base-path}/snapshot/changelog/**", "${base-path}/snapshot/changelog/watch/**", "!$test"]
          deny:
            - { pkg: github.com/etcdkit/etcdkit/snapshot$, desc: "snapshot imports archive, never the reverse" }
            - pkg: github.com/etcdkit/etcdkit/snapshot/repository
              desc: "repository imports archive, never the reverse"
            - { pkg: github.com/etcdkit/etcdkit/snapshot/archiver, desc: "archiver imports archive, never the reverse" }
        repository:
          files: ["${base-path}/snapshot/repository/**", "${base-path}/snapshot/internal/stream/**", "!$test"]
          deny: &reading
            - { pkg: github.com/etcdkit/etcdkit/snapshot$, desc: "snapshot imports repository, never the reverse" }
            - pkg: github.com/etcdkit/etcdkit/snapshot/archiver
              desc: "archiver imports repository, never the reverse"
            - pkg: github.com/etcdkit/etcdkit/snapshot/retention
              desc: "retention imports repository, never the reverse"
            - { pkg: github.com/etcdkit/etcdkit/snapshot/verify, desc: "verify imports repository, never the reverse" }
        # They do not know each other either.
        verify:
          files: ["${base-path}/snapshot/verify/**", "${base-path}/snapshot/retention/**", "!$test"]
          deny: *reading
        backups:
          files: ["${base-path}/snapshot/*.go", "!$test"]
          deny:
            - pkg: github.com/etcdkit/etcdkit/snapshot/archiver
              desc: "archiver imports snapshot, never the reverse"
        health:
          files: ["${base-path}/health/**", "!$test"]
          deny: *domain
        # Judging, then keys and upgrades, then maintenance and the live view.
        judging:
          files: ["${base-path}/health/**", "!${base-path}/health/maintain/**", "!$test"]
          deny:
            - { pkg: github.com/etcdkit/etcdkit/health/maintain, desc: "maintain imports health, never the reverse" }
        checking:
          files:
            - "${base-path}/health/*.go"
            - "${base-path}/health/content/**"
            - "${base-path}/health/upgrade/**"
            - "!$test"
          deny:
            - pkg: github.com/etcdkit/etcdkit/health/
              desc: "health imports no subpackage; content and upgrade import only health"
        maintenance:
          files: ["${base-path}/health/maintain/**", "!$test"]
          deny:
            - { pkg: github.com/etcdkit/etcdkit/health/live, desc: "maintain and live use health, but not each other" }
        disk:
          files: ["${base-path}/disk/**", "!$test"]
          deny: *domain
        secrets:
          files: ["${base-path}/secrets/**", "!$test"]
          deny: *domain
        objects:
          files: ["${base-path}/objects/**", "!$test"]
          deny: *domain
        # Reading objects, then writing them to files.
        reading:
          files: ["${base-path}/objects/**", "!${base-path}/objects/extract/**", "!$test"]
          deny:
            - { pkg: github.com/etcdkit/etcdkit/objects/extract, desc: "extract imports objects, never the reverse" }
        not-snapshot:
          files:
            - "${base-path}/health/**"
            - "${base-path}/disk/**"
            - "${base-path}/secrets/**"
            - "${base-path}/objects/**"
            - "${base-path}/internal/**"
            - "!${base-path}/tools/gen/reference/**"
            - "!${base-path}/internal/testing/**"
          deny:
            - pkg: github.com/etcdkit/etcdkit/snapshot
              desc: "domain packages do not import each other: commands combine them"
        not-health:
          files:
            - "${base-path}/snapshot/**"
            - "${base-path}/disk/**"
            - "${base-path}/secrets/**"
            - "${base-path}/objects/**"
            - "${base-path}/internal/**"
            - "!${base-path}/tools/gen/reference/**"
            - "!${base-path}/internal/testing/**"
            - "!${base-path}/node/**"
            - "!${base-path}/health/diagnosis/**"
          deny:
            - pkg: github.com/etcdkit/etcdkit/health
              desc: "domain packages do not import each other: commands combine them"
        # node, diagnosis and lookback are domains that build on health.
        not-node:
          files:
            - "${base-path}/snapshot/**"
            - "${base-path}/health/**"
            - "${base-path}/disk/**"
            - "${base-path}/secrets/**"
            - "${base-path}/objects/**"
            - "${base-path}/internal/**"
            - "!${base-path}/tools/gen/reference/**"
            - "!$test"
          deny: [{ pkg: github.com/etcdkit/etcdkit/node$, desc: "only commands import node" }]
        not-disk:
          files:
            - "${base-path}/snapshot/**"
            - "${base-path}/health/**"
            - "${base-path}/secrets/**"
            - "${base-path}/objects/**"
            - "${base-path}/internal/**"
            - "!${base-path}/tools/gen/reference/**"
          deny:
            - pkg: github.com/etcdkit/etcdkit/disk
              desc: "domain packages do not import each other: commands combine them"
        not-secrets:
          files:
            - "${base-path}/snapshot/**"
            - "${base-path}/health/**"
            - "${base-path}/disk/**"
            - "${base-path}/objects/**"
            - "${base-path}/internal/**"
            - "!${base-path}/tools/gen/reference/**"
          deny:
            - pkg: github.com/etcdkit/etcdkit/secrets
              desc: "domain packages do not import each other: commands combine them"
        not-objects:
          files:
            - "${base-path}/snapshot/**"
            - "${base-path}/health/**"
            - "${base-path}/disk/**"
            - "${base-path}/secrets/**"
            - "${base-path}/internal/**"
            - "!${base-path}/tools/gen/reference/**"
          deny:
            - pkg: github.com/etcdkit/etcdkit/objects
              desc: "domain packages do not import each other: commands combine them"
        internal:
          files:
            - "${base-path}/internal/**"
            - "!${base-path}/commands/shared/settings/**"
            - "!${base-path}/tools/gen/reference/**"
            - "!${base-path}/test/support/clitest/**"
            - "!$test"
          deny:
            - pkg: github.com/spf13
              desc: "below commands, only commands/shared/settings may use flags and configuration files"
            - { pkg: github.com/etcdkit/etcdkit/commands, desc: "commands import internal packages, never the reverse" }
        # Each directory of commands/internal is a family of commands, unless "allow" lists it as shared. Families
        # do not import each other, and what they share imports no family. A new family needs no line here.
        families:
          files:
            - "${base-path}/commands/internal/**"
            - "!${base-path}/commands/internal/{backup,cluster,top}/**" # the exceptions, with their rules below
            - "!$test"
          list-mode: lax
          deny: &families
            - pkg: github.com/etcdkit/etcdkit/commands/internal/
              desc: "families of commands do not import each other: move what they share to a package of its own"
          allow:
            - &damage github.com/etcdkit/etcdkit/commands/shared/damage$
            - &examiner github.com/etcdkit/etcdkit/commands/shared/examiner$
            - &flagvalue github.com/etcdkit/etcdkit/commands/shared/flagvalue$
            - &histories github.com/etcdkit/etcdkit/commands/shared/histories$
            - &logfiles github.com/etcdkit/etcdkit/commands/shared/logfiles$
            - &nextstep github.com/etcdkit/etcdkit/commands/shared/nextstep$
            - &peers github.com/etcdkit/etcdkit/commands/shared/peers$
            - &restore github.com/etcdkit/etcdkit/commands/shared/restoring$
            - &sources github.com/etcdkit/etcdkit/commands/shared/sources$
            - &stream github.com/etcdkit/etcdkit/commands/shared/listing$
        family-backup:
          files: ["${base-path}/commands/snapshot/**", "!$test"]
          list-mode: lax
          deny: *families
          allow:
            - github.com/etcdkit/etcdkit/commands/job$ # snapshot init installs a job
            - *damage
            - *examiner
            - *flagvalue
            - *histories
            - *logfiles
            - *nextstep
            - *peers
            - *restore
            - *sources
            - *stream
        family-cluster:
          files: ["${base-path}/commands/health/**", "!$test"]
          list-mode: lax
          deny: *families
          allow:
            - github.com/etcdkit/etcdkit/commands/top$ # health --watch shares the flag --bandwidth
            - *damage
            - *examiner
            - *flagvalue
            - *histories
            - *logfiles
            - *nextstep
            - *peers
            - *restore
            - *sources
            - *stream
        family-top:
          files: ["${base-path}/commands/top/**", "!$test"]
          list-mode: lax
          deny: *families
          allow:
            - github.com/etcdkit/etcdkit/commands/snapshot$ # the screen offers the actions and views of these three
            - github.com/etcdkit/etcdkit/commands/config$
            - github.com/etcdkit/etcdkit/commands/kube$
            - *damage
            - *examiner
            - *flagvalue
            - *histories
            - *logfiles
            - *nextstep
            - *peers
            - *restore
            - *sources
            - *stream
        timeline:
          files: ["${base-path}/snapshot/timeline/**"]
          deny:
            - pkg: github.com/etcdkit/etcdkit
              desc: "timeline is pure: it gets facts, and has no store and no wording"
            - { pkg: context, desc: "timeline sends no request" }
        program:
          files: ["${base-path}/cmd/**", "${base-path}/commands/**", "${base-path}/completions/**", "!$test"]
          deny:
            - { pkg: github.com/etcdkit/etcdkit/internal/testing, desc: "only for tests" }
            - { pkg: github.com/etcdkit/etcdkit/test/support/commandstest, desc: "only for tests" }
            - { pkg: go.etcd.io/etcd/etcdctl/v3, desc: "it changes cobra's globals and exits from helpers" }
            - { pkg: k8s.io/apiserver, desc: "it costs 4 ms at every start" }
    # What belongs to the process is known to main and commands/shared/cli alone;
    # everybody else is handed it.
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
      - path: '^(cmd|tools/(gen|conditions)|internal/testing)/|^commands/shared/cli/[^/]*$|_test\.go$'
        linters: [forbidigo]
      - path: '^(disk/.*_linux|internal/files/dirfd/.*|internal/kube/((schema|sample)/)?gen/.*)\.go$'
        linters: [forbidigo]
        text: 'os\.(ReadFile|Open)' # of the kernel, of folders, and of this repository
      - path: _test\.go$
        linters: [gochecknoglobals]
      - path: ^snapshot/[^/]*_test\.go$
        linters: [staticcheck]
        text: 'SA1019: .*repository\.(OpenSource|Opened\)\.Pinned) ' # released, so these tests keep them working

formatters:
  enable: [gofumpt]
  exclusions:
    generated: strict

issues:
  max-issues-per-linter: 0
  max-same-issues: 0
