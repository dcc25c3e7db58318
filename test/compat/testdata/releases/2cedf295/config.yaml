# Every key that the release knows. No command connects with these settings.
context: all
contexts:
  all:
    endpoints: [https://etcd-1.invalid:2379, https://etcd-2.invalid:2379]
    cacert: ca.crt
    cert: client.crt
    key: client.key
    user: ops
    password: env:HOME
    command-timeout: 10s
    dial-timeout: 3s
    keepalive-time: 3s
    keepalive-timeout: 7s
    max-recv-bytes: 1000000
    max-request-bytes: 1000000
    insecure-skip-tls-verify: false
    insecure-transport: false
    write-out: json
    hex: true
    debug: false
    color: never
    resolve: [etcd-1.invalid:127.0.0.1]
    repository: all
    namespace: shop
  srv:
    discovery-srv: etcd.invalid
    discovery-srv-name: main
    insecure-discovery: false
    user: ops
    password-file: empty.yaml
  token:
    endpoints: etcd-1.invalid:2379
    auth-jwt-token: env:HOME
repositories:
  all:
    url: s3://backups/etcd/
    endpoint: https://s3.invalid
    region: eu-central-1
    addressing: path
    ca: ca.crt
    insecureSkipVerify: false
    checksum: sha256
    sse: s3
    profile: backups
    proxy: none
    retryFor: 1m
    encryptTo: [recipients.txt]
    identity: age.key
    keepLast: 3
    keepHourly: 48
    keepDaily: 14
    keepWeekly: 8
    keepMonthly: 12
    keepYearly: 2
    keepWithin: 7d
    keepByMember: true
    maxSize: 100GiB
    keepLog: 7d
    compress: zstd
    trust: [sign.pub]
    signWith: sign.key
    signPasswordFile: empty.yaml
    include: [empty.yaml]
    nodeFiles: true
    assumeUnlocked: true
    context: all
  azure:
    url: azblob://backups/etcd/
    azureEndpoint: https://azure.invalid
