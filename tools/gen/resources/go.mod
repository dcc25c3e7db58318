module github.com/etcdkit/etcdkit/tools/gen/resources

go 1.27.0

require k8s.io/kubernetes v1.38.0-rc.0
