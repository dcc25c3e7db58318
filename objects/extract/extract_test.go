package extract

import (
	"context"
	"errors"
	"io/fs"
	"maps"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"testing"

	"sigs.k8s.io/yaml"

	"github.com/etcdkit/etcdkit/internal/keyspace"
	"github.com/etcdkit/etcdkit/internal/kube"
	"github.com/etcdkit/etcdkit/objects"
)

// memory is a keyspace with objects in JSON, by key without the prefix.
type memory map[string]string

func (m memory) Each(_ context.Context, r keyspace.Range, fn func(*keyspace.Record) error) (int64, error) {
	var keys []string
	for key := range m {
		keys = append(keys, "/registry/"+key)
	}
	slices.Sort(keys)
	for _, key := range keys {
		if !strings.HasPrefix(key, r.Prefix) {
			continue
		}
		rec := &keyspace.Record{Key: []byte(key)}
		if !r.KeysOnly {
			rec.Value = []byte(m[strings.TrimPrefix(key, "/registry/")])
		}
		if err := fn(rec); err != nil {
			return 0, err
		}
	}
	return 7, nil
}

func (m memory) History(context.Context, keyspace.Range, func(*keyspace.Record) error) (int64, error) {
	return 0, errors.ErrUnsupported
}

func (m memory) Kubernetes(context.Context) ([]string, string, error) {
	return []string{"/registry"}, "", nil
}

// extractTo extracts objects to a folder.
func extractTo(t *testing.T, dir string, m memory, opts Options) (*Report, error) {
	t.Helper()
	catalog, err := objects.NewCatalog(t.Context(), m, []string{"/registry"}, 0, func(err error) { t.Error(err) })
	if err != nil {
		t.Fatal(err)
	}
	return Run(t.Context(), &objects.Reader{Keys: m, Prefixes: []string{"/registry"}}, catalog, dir, opts)
}

// extracted extracts objects and returns the files as JSON, by path.
func extracted(t *testing.T, m memory, opts Options) (files map[string]string, report *Report) {
	t.Helper()
	dir := filepath.Join(t.TempDir(), "out")
	report, err := extractTo(t, dir, m, opts)
	if err != nil {
		t.Fatal(err)
	}
	files = make(map[string]string)
	err = filepath.WalkDir(dir, func(path string, d fs.DirEntry, err error) error {
		if err != nil || d.IsDir() {
			return err
		}
		text, err := os.ReadFile(path)
		if err != nil {
			return err
		}
		rel, _ := filepath.Rel(dir, path)
		converted, err := yaml.YAMLToJSON(text)
		files[filepath.ToSlash(rel)] = string(converted)
		return err
	})
	if err != nil {
		t.Fatal(err)
	}
	return files, report
}

// object returns an object in JSON. rest is what follows its metadata.
func object(apiVersion, kind, namespace, name, meta, rest string) string {
	if namespace != "" {
		meta = `,"namespace":"` + namespace + `"` + meta
	}
	return `{"apiVersion":"` + apiVersion + `","kind":"` + kind + `","metadata":{"name":"` + name + `"` + meta + `}` + rest + `}`
}

// controlledByUID returns the metadata of an object that another one controls.
func controlledByUID(uid, owner string) string {
	return `,"uid":"` + uid + `","ownerReferences":[{"apiVersion":"apps/v1","kind":"X","name":"x","uid":"` + owner + `","controller":true}]`
}

const widgetDefinition = `{"apiVersion":"apiextensions.k8s.io/v1beta1","kind":"CustomResourceDefinition","metadata":{"name":"widgets.example.com"},
	"spec":{"group":"example.com","scope":"Namespaced","names":{"plural":"widgets","kind":"Widget"},"preserveUnknownFields":false,
	"validation":{"openAPIV3Schema":{"type":"object"}},"versions":[{"name":"v1","served":true,"storage":true}]}}`

// Neither a report nor an error has a token, which is the name of an old OAuthAccessToken.
func TestNoReportHasAToken(t *testing.T) {
	t.Parallel()
	const token = "TOKEN-MARKER"
	m := memory{"oauth.openshift.io/oauthaccesstokens/" + token: object("oauth.openshift.io/v1", "OAuthAccessToken", "", token, "", "")}
	_, report := extracted(t, m, Options{})
	if len(report.Incomplete) != 1 || report.Incomplete[0].Object != "oauthaccesstokens.oauth.openshift.io/<12 bytes>" {
		t.Errorf("got %v", report.Incomplete)
	}
}

// shop is a keyspace with a namespace, what it needs, and what others have.
func shop() memory {
	claim := `,"spec":{"volumeName":"pv1","storageClassName":"fast"}`
	ofPod := `,"ownerReferences":[{"apiVersion":"v1","kind":"Pod","name":"db-0","uid":"p0","controller":true}]`
	return memory{
		"namespaces/shop":                      object("v1", "Namespace", "", "shop", "", `,"spec":{"finalizers":["kubernetes"]}`),
		"namespaces/other":                     object("v1", "Namespace", "", "other", "", ""),
		"configmaps/other/c":                   object("v1", "ConfigMap", "other", "c", "", ""),
		"configmaps/shop/c":                    object("v1", "ConfigMap", "shop", "c", "", `,"data":{"a":"b"}`),
		"configmaps/shop/kube-root-ca.crt":     object("v1", "ConfigMap", "shop", "kube-root-ca.crt", "", ""),
		"deployments/shop/web":                 object("apps/v1", "Deployment", "shop", "web", `,"uid":"d1"`, `,"spec":{"template":{"spec":{"priorityClassName":"high","runtimeClassName":"safe"}}}`),
		"replicasets/shop/web-1":               object("apps/v1", "ReplicaSet", "shop", "web-1", controlledByUID("r1", "d1"), ""),
		"replicasets/shop/rollout-1":           object("apps/v1", "ReplicaSet", "shop", "rollout-1", controlledByUID("r2", "custom"), ""),
		"pods/shop/web-1-a":                    object("v1", "Pod", "shop", "web-1-a", controlledByUID("p1", "r1"), ""),
		"pods/shop/done":                       object("v1", "Pod", "shop", "done", "", `,"status":{"phase":"Succeeded"}`),
		"pods/shop/static":                     object("v1", "Pod", "shop", "static", `,"annotations":{"kubernetes.io/config.mirror":"x"}`, ""),
		"cronjobs/shop/nightly":                object("batch/v1", "CronJob", "shop", "nightly", `,"uid":"c1"`, ""),
		"jobs/shop/nightly-1":                  object("batch/v1", "Job", "shop", "nightly-1", controlledByUID("j1", "c1"), ""),
		"jobs/shop/done":                       object("batch/v1", "Job", "shop", "done", "", `,"status":{"conditions":[{"type":"Complete","status":"True"}]}`),
		"services/specs/shop/web":              object("v1", "Service", "shop", "web", "", `,"spec":{"selector":{"app":"web"}}`),
		"services/specs/shop/db":               object("v1", "Service", "shop", "db", "", `,"spec":{}`),
		"services/endpoints/shop/web":          object("v1", "Endpoints", "shop", "web", "", ""),
		"services/endpoints/shop/db":           object("v1", "Endpoints", "shop", "db", `,"uid":"e1"`, ""),
		"endpointslices/shop/web-x":            object("discovery.k8s.io/v1", "EndpointSlice", "shop", "web-x", `,"labels":{"kubernetes.io/service-name":"web"}`, ""),
		"endpointslices/shop/db-x":             object("discovery.k8s.io/v1", "EndpointSlice", "shop", "db-x", controlledByUID("s1", "e1"), ""),
		"events/shop/e":                        object("v1", "Event", "shop", "e", "", ""),
		"leases/shop/l":                        object("coordination.k8s.io/v1", "Lease", "shop", "l", "", ""),
		"persistentvolumeclaims/shop/data":     object("v1", "PersistentVolumeClaim", "shop", "data", controlledByUID("v1", "custom"), claim),
		"persistentvolumeclaims/shop/gone":     object("v1", "PersistentVolumeClaim", "shop", "gone", "", `,"spec":{"volumeName":"pv9"}`),
		"persistentvolumeclaims/shop/db-0-tmp": object("v1", "PersistentVolumeClaim", "shop", "db-0-tmp", ofPod, claim),
		"resourceclaims/shop/db-0-gpu-x":       object("resource.k8s.io/v1", "ResourceClaim", "shop", "db-0-gpu-x", ofPod, ""),
		"persistentvolumes/pv1":                object("v1", "PersistentVolume", "", "pv1", "", `,"spec":{"capacity":{},"claimRef":{"name":"data","namespace":"shop","uid":"u"},"nfs":{"server":"10.0.0.9","path":"/x"},"persistentVolumeReclaimPolicy":"Retain"}`),
		"runtimeclasses/safe":                  object("node.k8s.io/v1", "RuntimeClass", "", "safe", "", `,"handler":"safe"`),
		"persistentvolumes/pv2":                object("v1", "PersistentVolume", "", "pv2", "", ""),
		"storageclasses/fast":                  object("storage.k8s.io/v1", "StorageClass", "", "fast", "", ""),
		"priorityclasses/high":                 object("scheduling.k8s.io/v1", "PriorityClass", "", "high", "", `,"value":5`),
		"priorityclasses/low":                  object("scheduling.k8s.io/v1", "PriorityClass", "", "low", "", `,"value":1`),
		"example.com/widgets/shop/w":           object("example.com/v1", "Widget", "shop", "w", `,"finalizers":["example.com/cleanup"]`, `,"status":{"a":null}`),
		"secrets/shop/s":                       object("v1", "Secret", "shop", "s", "", `,"data":{"a":"TUFSS0VS"}`),
		"masterleases/10.0.0.1":                "x",
		"apiextensions.k8s.io/customresourcedefinitions/widgets.example.com": widgetDefinition,
	}
}

// shopFiles are the files of that namespace.
var shopFiles = []string{
	"00-cluster/00-namespaces-shop.yaml",
	"00-cluster/10-customresourcedefinitions.apiextensions.k8s.io-widgets.example.com.yaml",
	"00-cluster/20-priorityclasses.scheduling.k8s.io-high.yaml",
	"00-cluster/20-storageclasses.storage.k8s.io-fast.yaml",
	"00-cluster/30-persistentvolumes-pv1.yaml",
	"00-cluster/40-runtimeclasses.node.k8s.io-safe.yaml",
	"10-shop/20-configmaps-c.yaml",
	"10-shop/30-persistentvolumeclaims-data.yaml",
	"10-shop/30-persistentvolumeclaims-gone.yaml",
	"10-shop/40-endpoints-db.yaml",
	"10-shop/40-services-db.yaml",
	"10-shop/40-services-web.yaml",
	"10-shop/50-widgets.example.com-w.yaml",
	"10-shop/60-cronjobs.batch-nightly.yaml",
	"10-shop/60-deployments.apps-web.yaml",
	"10-shop/60-replicasets.apps-rollout-1.yaml",
}

// A namespace brings what it needs, and not what its controllers create again.
func TestANamespace(t *testing.T) {
	t.Parallel()
	files, report := extracted(t, shop(), Options{Namespaces: []string{"shop"}, Clean: true})
	var names []string
	for name := range files {
		names = append(names, name)
	}
	slices.Sort(names)
	if !slices.Equal(names, shopFiles) {
		t.Errorf("wrote\n%s\nwant\n%s", strings.Join(names, "\n"), strings.Join(shopFiles, "\n"))
	}
	if report.Written != len(shopFiles) || report.Owned != 2 || len(report.Volumes) != 1 || report.Revision != 7 {
		t.Errorf("report: %+v", report)
	}
	if v := report.Volumes[0]; v != (Volume{"pv1", "shop/data", "Retain", "nfs 10.0.0.9 /x"}) {
		t.Errorf("volume: %+v", v)
	}
	incomplete := []Problem{
		{"secrets/shop/s", "it contains secrets"},
		{"persistentvolumes/pv9", "it does not exist, but persistentvolumeclaims/shop/gone needs it"},
	}
	if !slices.Equal(report.Incomplete, incomplete) {
		t.Errorf("incomplete: %+v", report.Incomplete)
	}
	if f := report.Finalizers; len(f) != 1 || f[0].Object != "widgets.example.com/shop/w" {
		t.Errorf("finalizers: %+v", f)
	}
	dir := report.Dir
	steps := []string{
		`[ "$(kubectl get pv/pv1 --ignore-not-found -o 'jsonpath={.status.phase}')" != Released ] || ` +
			`kubectl patch pv/pv1 --type merge -p '{"spec":{"claimRef":{"uid":null,"resourceVersion":null}}}'`,
		"kubectl apply --server-side -R -f " + dir + "/00-cluster", "kubectl wait --for=condition=Established --timeout=60s crd --all",
		"kubectl apply --server-side -R -f " + dir + "/10-shop",
	}
	if !slices.Equal(report.Steps, steps) {
		t.Errorf("steps: %q", report.Steps)
	}
}

// Names of variables and ports may occur twice, but a server-side apply refuses them.
func TestObjectsWithRepeatedKeysAreCreated(t *testing.T) {
	t.Parallel()
	for name, tc := range map[string]struct{ spec, folder string }{
		"variables":         {`"containers":[{"env":[{"name":"A"},{"name":"B"},{"name":"A"}]}]`, "20-a"},
		"ports":             {`"initContainers":[{"ports":[{"containerPort":80},{"containerPort":80,"protocol":"TCP"}]}]`, "20-a"},
		"pull secrets":      {`"imagePullSecrets":[{"name":"s"},{"name":"s"}]`, "20-a"},
		"host names":        {`"hostAliases":[{"ip":"10.0.0.1"},{"ip":"10.0.0.1"}]`, "20-a"},
		"two containers":    {`"containers":[{"env":[{"name":"A"}]},{"env":[{"name":"A"}]}]`, "10-a"},
		"another protocol":  {`"containers":[{"ports":[{"containerPort":53},{"containerPort":53,"protocol":"UDP"}]}]`, "10-a"},
		"any other strings": {`"containers":[{"args":["a","a"]}]`, "10-a"},
	} {
		t.Run(name, func(t *testing.T) {
			t.Parallel()
			m := memory{"deployments/a/x": object("apps/v1", "Deployment", "a", "x", "", `,"spec":{"template":{"spec":{`+tc.spec+`}}}`)}
			files, report := extracted(t, m, Options{Clean: true})
			command := map[string]string{"10-a": "kubectl apply --server-side -R -f ", "20-a": "kubectl create -R -f "}[tc.folder]
			if want := []string{command + filepath.Join(report.Dir, tc.folder)}; !slices.Equal(report.Steps, want) || files[tc.folder+"/60-deployments.apps-x.yaml"] == "" {
				t.Errorf("wrote %v, steps %q, want %q", files, report.Steps, want)
			}
		})
	}
}

// What an API server creates by itself belongs to its cluster.
func TestObjectsOfTheControlPlaneAreLeftOut(t *testing.T) {
	t.Parallel()
	m := memory{
		"configmaps/kube-system/extension-apiserver-authentication":                   object("v1", "ConfigMap", "kube-system", "extension-apiserver-authentication", "", ""),
		"configmaps/kube-system/kube-apiserver-legacy-service-account-token-tracking": object("v1", "ConfigMap", "kube-system", "kube-apiserver-legacy-service-account-token-tracking", "", ""),
		"configmaps/a/extension-apiserver-authentication":                             object("v1", "ConfigMap", "a", "extension-apiserver-authentication", "", ""),
		"servicecidrs/kubernetes":                                                     object("networking.k8s.io/v1", "ServiceCIDR", "", "kubernetes", "", ""),
		"servicecidrs/more":                                                           object("networking.k8s.io/v1", "ServiceCIDR", "", "more", "", ""),
		"services/specs/default/kubernetes":                                           object("v1", "Service", "default", "kubernetes", "", ""),
		"services/specs/a/kubernetes":                                                 object("v1", "Service", "a", "kubernetes", "", ""),
	}
	files, _ := extracted(t, m, Options{Clean: true})
	names := slices.Sorted(maps.Keys(files))
	want := []string{"00-cluster/40-servicecidrs.networking.k8s.io-more.yaml", "10-a/20-configmaps-extension-apiserver-authentication.yaml", "10-a/40-services-kubernetes.yaml"}
	if !slices.Equal(names, want) {
		t.Errorf("wrote %q, want %q", names, want)
	}
}

func TestSelection(t *testing.T) {
	t.Parallel()
	m := memory{
		"configmaps/a/x":  object("v1", "ConfigMap", "a", "x", `,"labels":{"app":"web"}`, ""),
		"configmaps/a/y":  object("v1", "ConfigMap", "a", "y", "", ""),
		"configmaps/b/x":  object("v1", "ConfigMap", "b", "x", "", ""),
		"roles/a/r":       object("rbac.authorization.k8s.io/v1", "Role", "a", "r", "", ""),
		"clusterroles/cr": object("rbac.authorization.k8s.io/v1", "ClusterRole", "", "cr", "", ""),
		"events/a/e":      object("v1", "Event", "a", "e", "", ""),
	}
	web, err := objects.ParseLabelSelector("app=web")
	if err != nil {
		t.Fatal(err)
	}
	configMaps := kube.GroupResource{Resource: "configmaps"}
	for name, tc := range map[string]struct {
		opts Options
		want int
	}{
		"everything":             {Options{}, 6},
		"everything to apply":    {Options{Clean: true}, 5},
		"a namespace":            {Options{Namespaces: []string{"a"}}, 4},
		"two namespaces":         {Options{Namespaces: []string{"a", "b"}}, 5},
		"a resource":             {Options{Targets: []Target{{GroupResource: configMaps}}}, 3},
		"a name":                 {Options{Targets: []Target{{configMaps, "x"}}}, 2},
		"a name in a namespace":  {Options{Namespaces: []string{"a"}, Targets: []Target{{configMaps, "x"}}}, 1},
		"a label":                {Options{Labels: web}, 1},
		"an object of a cluster": {Options{Namespaces: []string{"a"}, Targets: []Target{{kube.GroupResource{Group: "rbac.authorization.k8s.io", Resource: "clusterroles"}, "cr"}}}, 1},
	} {
		t.Run(name, func(t *testing.T) {
			t.Parallel()
			if files, _ := extracted(t, m, tc.opts); len(files) != tc.want {
				t.Errorf("wrote %d files, want %d: %v", len(files), tc.want, files)
			}
		})
	}
	for name, opts := range map[string]Options{
		"a namespace": {Namespaces: []string{"a", "c"}},
		"an object":   {Targets: []Target{{configMaps, "z"}}},
	} {
		dir := filepath.Join(t.TempDir(), "out")
		if _, err := extractTo(t, dir, m, opts); !errors.Is(err, objects.ErrNotFound) {
			t.Errorf("%s that does not exist: %v", name, err)
		}
		if _, err := os.Stat(dir); !errors.Is(err, fs.ErrNotExist) {
			t.Errorf("%s: the directory is left behind (%v)", name, err)
		}
	}
}
