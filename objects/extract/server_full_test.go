//go:build full

package extract

import (
	"bytes"
	"maps"
	"os"
	"path/filepath"
	"regexp"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/etcdkit/etcdkit/internal/keyspace"
	"github.com/etcdkit/etcdkit/internal/kube"
	"github.com/etcdkit/etcdkit/internal/mvccdb"
	"github.com/etcdkit/etcdkit/internal/output"
	"github.com/etcdkit/etcdkit/objects"
	"github.com/etcdkit/etcdkit/test/support/kubetest"
)

// collected is longer than Kubernetes needs to delete an object whose owner is missing.
const collected = time.Minute

// A deleted namespace comes back from a snapshot: on a real API server, every object exists
// again with its old content, and nothing deletes it later.
func TestADeletedNamespaceComesBack(t *testing.T) {
	t.Parallel()
	c := kubetest.Start(t)
	c.Fill(t)
	list := "-n shop " + c.NamespacedResources(t) +
		",namespaces,persistentvolumes,priorityclasses,runtimeclasses,storageclasses,customresourcedefinitions"
	before := c.Objects(t, list)
	reader := snapshotReader(t, c.Snapshot(t))
	checkPlaceholders(t, c, reader)

	c.Kubectl(t, "delete namespace shop --timeout=90s", "")
	c.Kubectl(t, "delete --timeout=90s crd/widgets.example.com priorityclass/urgent runtimeclass/safe storageclass/fast pv/disk-a pv/disk-b", "")

	extractAndApply(t, c, reader, Options{Namespaces: []string{kubetest.Shop}})
	time.Sleep(collected) // only time can show that nothing is deleted
	c.AwaitControllers(t)
	compareObjects(t, before, c.Objects(t, list))
}

// encryption encrypts some resources, one of them a custom one.
const encryption = `
apiVersion: apiserver.config.k8s.io/v1
kind: EncryptionConfiguration
resources:
- resources: [secrets, configmaps, widgets.example.com]
  providers:
  - secretbox: {keys: [{name: key1, secret: MDEyMzQ1Njc4OTAxMjM0NTY3ODkwMTIzNDU2Nzg5MDE=}]}
`

// All objects of a cluster, some of them encrypted, move to a new cluster. Its API server
// has created many of them already.
func TestAllObjectsMoveToANewCluster(t *testing.T) {
	t.Parallel()
	file := filepath.Join(t.TempDir(), "encryption.yaml")
	if err := os.WriteFile(file, []byte(encryption), 0o600); err != nil {
		t.Fatal(err)
	}
	old := kubetest.Start(t, "--encryption-provider-config="+file)
	old.Fill(t)
	list := "-n shop " + old.NamespacedResources(t) + ",namespaces,persistentvolumes,priorityclasses,runtimeclasses,storageclasses," +
		"customresourcedefinitions,gadgets,clusterroles,apiservices,validatingwebhookconfigurations,validatingadmissionpolicies,validatingadmissionpolicybindings"
	old.AddWebhooks(t)
	before := old.Objects(t, list)
	reader := snapshotReader(t, old.Snapshot(t))
	config, err := kube.ParseEncryptionConfig([]byte(encryption))
	if err != nil {
		t.Fatal(err)
	}
	reader.Opener = kube.NewOpener(config, nil)

	c := kubetest.Start(t)
	extractAndApply(t, c, reader, Options{})
	compareObjects(t, before, c.Objects(t, list))
}

func snapshotReader(t *testing.T, snapshot []byte) *objects.Reader {
	t.Helper()
	db, err := mvccdb.Open(bytes.NewReader(snapshot), int64(len(snapshot)))
	if err != nil {
		t.Fatal(err)
	}
	return &objects.Reader{Keys: &keyspace.File{DB: db}, Prefixes: []string{"/registry"}}
}

// extractAndApply extracts objects, runs the commands of the report, and waits for the
// controllers.
func extractAndApply(t *testing.T, c *kubetest.ControlPlane, reader *objects.Reader, opts Options) {
	t.Helper()
	catalog, err := objects.NewCatalog(t.Context(), reader.Keys, reader.Prefixes, 0, func(err error) { t.Error(err) })
	if err != nil {
		t.Fatal(err)
	}
	opts.Clean, opts.IncludeSecrets = true, true
	report, err := Run(t.Context(), reader, catalog, filepath.Join(t.TempDir(), "files"), opts)
	if err != nil || len(report.Incomplete) > 0 {
		t.Fatalf("%v, incomplete: %v", err, report)
	}
	applied := 0
	for _, step := range report.Steps {
		out, err := c.Shell(t.Context(), step, "")
		if err != nil {
			t.Error(err)
		}
		applied += strings.Count(out, " serverside-applied") + strings.Count(out, " created\n")
	}
	t.Logf("applied %d of %d objects; left out: %v", applied, report.Written, report.LeftOut)
	if applied != report.Written {
		t.Errorf("applied %d objects of %d", applied, report.Written)
	}
	c.AwaitControllers(t)
}

// removedOwner is the owner that an extracted object no longer has.
var removedOwner = regexp.MustCompile(`,?"ownerReferences":\[\{"apiVersion":"example.com[^]]*\]`)

// compareObjects compares two results of [kubetest.ControlPlane.Objects].
func compareObjects(t *testing.T, before, after map[string]string) {
	t.Helper()
	delete(before, "Job shop/expired") // what has finished does not come back
	delete(before, "Pod shop/done")
	equal, bound := 0, 0
	for _, id := range slices.Sorted(maps.Keys(before)) {
		want := removedOwner.ReplaceAllString(before[id], "")
		switch got, exists := after[id]; {
		case !exists:
			t.Errorf("%s is missing", id)
		case got != want:
			t.Errorf("%s is\n%s, want\n%s", id, got, want)
		default:
			equal++
			bound += strings.Count(got, `"phase":"Bound"`)
		}
	}
	for id := range after {
		if _, existed := before[id]; !existed {
			t.Errorf("%s is new", id)
		}
	}
	t.Logf("%d of %d are equal; %d claims and volumes are bound", equal, len(before), bound)
}

// checkPlaceholders applies Secrets with the sizes of their values, as kube get shows them.
// The API server must refuse them, so that nobody overwrites a password.
func checkPlaceholders(t *testing.T, c *kubetest.ControlPlane, reader *objects.Reader) {
	t.Helper()
	d, checked := objects.NewDecoder(), 0
	_, err := reader.Keys.Each(t.Context(), keyspace.Range{Prefix: "/registry/secrets/shop/"}, func(rec *keyspace.Record) error {
		o, err := d.Decode(string(rec.Key), rec.Value)
		if err != nil {
			return err
		}
		o.Mask()
		shown, err := output.MarshalYAML(o.Fields)
		if err != nil {
			return err
		}
		for _, command := range []string{"apply -f -", "apply --server-side --force-conflicts -f -", "replace -f -"} {
			if out, err := c.Shell(t.Context(), "kubectl "+command, string(shown)); err == nil {
				t.Errorf("kubectl %s accepted %s: %s", command, rec.Key, out)
			}
			checked++
		}
		return nil
	})
	if err != nil || checked < 9 {
		t.Errorf("checked %d commands (%v)", checked, err)
	}
}
