# Configuration of etcdkit. Change the repository to yours. Its credentials are in the
# Secret etcdkit-s3.
repositories:
  main:
    url: s3://backups/etcd/
    endpoint: https://s3.example.com
    region: us-east-1
    compress: zstd
    # Backups contain all Secrets. To encrypt them, add the public key, and the Secret etcdkit-key.
    # encryptTo: age1...
    # identity: /etc/etcdkit-key/backup.key
    keepWithin: 24h
    keepHourly: 48
    keepDaily: 14
    keepWeekly: 8
    keepLog: 7d # for the component archive
