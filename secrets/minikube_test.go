package secrets_test

import (
	"testing"

	"github.com/etcdkit/etcdkit/internal/kube"
	"github.com/etcdkit/etcdkit/secrets"
)

// minikube deletes the cluster if its API server cannot open the configuration. make test-nodes follows these steps.
func TestStepsPutTheConfigurationWhereTheAPIServerSeesIt(t *testing.T) {
	t.Parallel()
	c := newCluster(t)
	c.put("/registry/secrets/ns/a", inClear)
	const file = "/var/lib/minikube/certs/encryption-config.yaml"
	wantSteps(t, "a new file", c.scanWith(secrets.Options{Distribution: "minikube"}),
		"stop here", "> "+file, "store the key", "ssh NODE", "take a backup",
		"encryption-provider-config="+file, "has the key", "sed -i", "etcdkit node restart", "the same key", "rewrite", "scan DATADIR", "rm /root/")

	config, err := kube.ParseEncryptionConfig([]byte("apiVersion: apiserver.config.k8s.io/v1\nkind: EncryptionConfiguration\n" +
		"resources: [{resources: [secrets], providers: [{identity: {}}]}]"))
	if err != nil {
		t.Fatal(err)
	}
	for distribution, place := range map[string]string{"minikube": "must be in /var/lib/minikube/certs", "": "needs a mount"} {
		wantSteps(t, distribution, c.scanWith(secrets.Options{Distribution: distribution, Config: config}), "add one", "store the key", place, "has the key", "first place", "the same key", "rewrite", "scan DATADIR")
	}
}
