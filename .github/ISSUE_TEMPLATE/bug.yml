name: Bug report
description: A command fails, prints something wrong, or is hard to understand.
labels: [bug]
body:
  - type: markdown
    attributes:
      value: |
        If your cluster is down, read [In an outage](https://github.com/etcdkit/etcdkit/blob/main/docs/outage.md) first.
  - type: textarea
    id: command
    attributes:
      label: Command and output
      description: |
        If it is safe to repeat, run the command again with `--debug` and paste what it prints. `--debug` adds no passwords or tokens.
        Remove passwords from your command line, and the values that commands such as `get` print.
        Names of keys, members and hosts do appear; replace them if they are confidential.
      render: console
      placeholder: |
        $ etcdkit health --debug
    validations:
      required: true
  - type: textarea
    id: expected
    attributes:
      label: What did you expect?
    validations:
      required: true
  - type: textarea
    id: version
    attributes:
      label: Version
      description: Paste the output of `etcdkit version -o json`.
      render: json
    validations:
      required: true
  - type: textarea
    id: cluster
    attributes:
      label: Cluster
      description: For example, the version of etcd, the number of members, and kubeadm, k3s or another distribution.
