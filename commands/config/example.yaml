# etcdkit's configuration file: ~/.config/etcdkit/config.yaml or /etc/etcdkit/config.yaml.
# Flags and environment variables override this file.

# The default context. --context selects another one.
context: prod

# Clusters. The settings have the names of the connection flags.
contexts:
  prod:
    endpoints: [https://10.0.0.1:2379, https://10.0.0.2:2379, https://10.0.0.3:2379]
    cacert: /etc/kubernetes/pki/etcd/ca.crt
    cert: /etc/kubernetes/pki/etcd/healthcheck-client.crt
    key: /etc/kubernetes/pki/etcd/healthcheck-client.key
    repository: main # the default of snapshot commands
  lab:
    endpoints: [http://127.0.0.1:2379]
    # namespace: shop # the default of kube get, describe, events and history
    # user: ops
    # password: file:/run/secrets/etcd-password # or env:NAME

# Places for backups. Commands accept them as @NAME.
repositories:
  main:
    url: s3://backups/etcd/prod
    region: eu-central-1
    compress: zstd
    keepWithin: 24h
    keepHourly: 48
    keepDaily: 14
    keepWeekly: 8
    keepLog: 7d
  disk:
    url: /var/backups/etcd/
    keepWithin: 7d
