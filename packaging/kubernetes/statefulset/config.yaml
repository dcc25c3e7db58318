# Configuration of etcdkit. Change the repository to yours. Its credentials are in the
# Secret etcdkit-s3.
repositories:
  main:
    url: s3://backups/statefulset/
    endpoint: https://s3.example.com
    region: us-east-1
    compress: zstd
    # Replace age1... with the public key that "etcdkit snapshot keygen backup.key" prints.
    encryptTo: age1...
    identity: /etc/etcdkit-key/backup.key # from the Secret etcdkit-key
    keepWithin: 24h
    keepHourly: 48
    keepDaily: 14
    keepWeekly: 8
