# The settings of all nodes. A variable in host_vars/NODE.yaml replaces the one of the same name.
etcdkit_file: etcdkit_1.2.3_linux_amd64.deb
etcdkit_sha256: ""

etcdkit_repository:
  url: s3://backups/etcd/
  endpoint: https://s3.example.com # omit this for AWS
etcdkit_public_keys:
  - age1...
etcdkit_variables:
  AWS_ACCESS_KEY_ID: "{{ vault_access_key_id }}"
  AWS_SECRET_ACCESS_KEY: "{{ vault_secret_access_key }}"

# etcdkit_chat_url: "{{ vault_chat_url }}" # a webhook that gets the failures of all jobs
etcdkit_jobs:
  backup:
    schedule: hourly
    ping-url: "{{ vault_ping_url }}" # an empty value means no ping
  health:
    schedule: 5m
