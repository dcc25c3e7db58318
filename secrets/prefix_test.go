package secrets_test

import (
	"errors"
	"slices"
	"strings"
	"testing"

	"github.com/etcdkit/etcdkit/secrets"
)

// A prefix that includes the name of a resource has keys, but no API server would
// read objects there. A scan of a live cluster refuses it like a scan of a file.
func TestAClusterRefusesAPrefixWithoutObjects(t *testing.T) {
	c := newCluster(t)
	c.put("/registry/secrets/ns/plain", inClear)
	c.put("/other/leases/ns/one", "k8s\x00")
	for prefix, want := range map[string]error{
		"/registry": nil, "/other": nil,
		"/registry/secrets": secrets.ErrNotKubernetes, "/registry/secrets/ns": secrets.ErrNotKubernetes,
		"/registri": secrets.ErrNotKubernetes, "/registry/namespaces": secrets.ErrNotKubernetes,
	} {
		opts := secrets.ClusterOptions{Prefixes: []string{prefix}, Places: []secrets.Place{secrets.Live}}
		if _, err := secrets.ScanCluster(t.Context(), c.client, opts); !errors.Is(err, want) || (want == nil) != (err == nil) {
			t.Errorf("%s: %v, want %v", prefix, err, want)
		}
	}
}

// A Secret below a prefix that is too long to be detected makes the scan
// incomplete in every place.
func TestKeysThatAreTooDeepMakeAScanIncomplete(t *testing.T) {
	c := newCluster(t)
	c.put("/registry/secrets/ns/sealed", encrypted)
	c.put(strings.Repeat("/a", 17)+"/secrets/ns/plain", inClear)
	live, err := secrets.ScanCluster(t.Context(), c.client, secrets.ClusterOptions{Places: []secrets.Place{secrets.Live, secrets.History}})
	if err != nil {
		t.Fatal(err)
	}
	stored := c.dataDir()
	for _, tc := range []struct {
		report *secrets.Report
		places []secrets.Place
	}{{live, []secrets.Place{secrets.Live, secrets.History}}, {stored, []secrets.Place{secrets.Live, secrets.History, secrets.WAL}}} {
		for _, place := range tc.places {
			i := slices.IndexFunc(tc.report.Places, func(p secrets.Coverage) bool { return p.Place == place })
			if i < 0 || tc.report.Places[i].Read || !strings.Contains(tc.report.Places[i].Reason, "/a/a/") {
				t.Errorf("%s: %+v, want it incomplete with the key as the reason", place, tc.report.Places)
			}
		}
	}
}
