# A setting that is null or an empty string is left out of the files.

# The .deb, the .rpm or the binary, as a path on the controller, and its SHA-256.
etcdkit_file: ""
etcdkit_sha256: ""
# Where a binary is installed. A package has its own path.
etcdkit_binary: /usr/local/bin/etcdkit

# The repository @main, with the keys of config.yaml. It needs at least url.
etcdkit_repository: {}
# The settings that etcdkit_repository does not name. Node files exist only where etcdkit finds the etcd of the node.
etcdkit_repository_defaults:
  compress: zstd
  nodeFiles: "{{ not etcdkit_context }}"
# The default retention rules. Set this to {} if the credentials cannot delete.
# A rule in etcdkit_repository that selects backups, such as keepMonthly, adds to them, and null then removes one.
# If etcdkit_repository has only maxSize, keepLog, keepByMember or null rules, none of them applies.
etcdkit_retention:
  keepWithin: 24h
  keepHourly: 48
  keepDaily: 14
  keepWeekly: 8
  keepLog: 7d
# What "etcdkit snapshot keygen" has printed. Each of their secret keys decrypts the backups.
etcdkit_public_keys: []
# The CA certificate of the store in PEM, as a path on the controller. The nodes get it as /etc/etcdkit/store-ca.crt.
etcdkit_store_ca_file: ""

# How to reach etcd, with the keys of a context. Leave it empty to use the etcd of each node.
etcdkit_context: {}

# Further clusters, by name. Each has a context and a repository, and gets the job backup-NAME, whose settings are in job.
# The repository @NAME has the default rules, the public keys, the credentials, and unless it has an endpoint, the server of @main.
#   lab:
#     context: {endpoints: [http://lab1:2379]}
#     repository: {url: s3://backups/lab/}
#     job: {schedule: daily}
etcdkit_clusters: {}

# The variables of backup.env, such as the credentials for the store.
etcdkit_variables: {}

# The webhook that gets the failures of all jobs. The chat-url of a job overrides it, and none turns it off for that job.
etcdkit_chat_url: ""

# The jobs of jobs.yaml. A job with only default settings is written as NAME: {}; without a value, it fails the play.
# A schedule can also be a cron expression, in quotes: "0 */6 * * *".
etcdkit_jobs:
  backup:
    schedule: hourly
# Whether to remove an installed job that etcdkit_jobs lacks.
etcdkit_remove_unlisted: false
