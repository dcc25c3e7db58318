package secrets

import (
	"io"
	"testing"

	"github.com/etcdkit/etcdkit/internal/output"
	"github.com/etcdkit/etcdkit/internal/testing/screens"
	"github.com/etcdkit/etcdkit/secrets"
)

func TestScreens(t *testing.T) {
	screens.Check(t, "secrets-scan", output.Result{Simple: func(w io.Writer) { printSecrets(w, sampleSecrets(), 10) }})
}

func sampleSecrets() *secrets.Report {
	return &secrets.Report{
		Source: "/var/lib/etcd", Revision: 4200, Prefixes: []string{"/registry/"},
		Summary: []secrets.Count{
			{Resource: "secrets", Place: "live", State: secrets.Encrypted, Provider: "aescbc", Key: "key1", Count: 41},
			{Resource: "secrets", Place: "history", State: secrets.Plain, Count: 3},
		},
		Findings: []secrets.Finding{{Resource: "secrets", Namespace: "default", Name: "db-password", Place: "history", State: secrets.Plain, Revision: 17}},
	}
}
