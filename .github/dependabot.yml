version: 2
updates:
  - package-ecosystem: gomod
    directory: /
    schedule:
      interval: weekly
    cooldown:
      default-days: 7
    ignore:
      - dependency-name: github.com/spf13/pflag # see go.mod
    groups:
      etcd:
        patterns: ["go.etcd.io/*"]
      other:
        patterns: ["*"]
        exclude-patterns: ["go.etcd.io/*"]
        update-types: [minor, patch]
  - package-ecosystem: gomod
    directories: [/tools/image, /tools/packages]
    schedule:
      interval: monthly
    cooldown:
      default-days: 7
    groups:
      tools:
        patterns: ["*"]
  - package-ecosystem: github-actions
    directory: /
    schedule:
      interval: weekly
    cooldown:
      default-days: 7
    groups:
      actions:
        patterns: ["*"]
