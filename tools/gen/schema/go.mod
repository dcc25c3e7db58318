module github.com/etcdkit/etcdkit/tools/gen/schema

go 1.26.3

require github.com/klauspost/compress v1.20.4
