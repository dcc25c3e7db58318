package clitest

// A keyspace that a real API server has written, and its encryption configuration.
const (
	MixedKeyspace = "../../secrets/testdata/kube/mixed.db"
	MixedConfig   = "../../secrets/testdata/kube/encryption-config.yaml"
)

// KubeData is the folder of a real Kubernetes keyspace, seen from a package two levels down, such as commands/db.
const KubeData = "../../secrets/testdata/kube/"

// ConfigMap is an object as an API server with JSON stores it.
const ConfigMap = `{"kind":"ConfigMap","apiVersion":"v1","metadata":{"name":"app","namespace":"shop","uid":"8f0a3f0e-7c3c-4b0e-9b53-3d0a8c1f2f11"},"data":{"a":"b"}}`
