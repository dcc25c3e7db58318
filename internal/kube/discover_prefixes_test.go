package kube_test

import (
	"cmp"
	"context"
	"fmt"
	"slices"
	"strings"
	"testing"
	"testing/synctest"
	"time"

	clientv3 "go.etcd.io/etcd/client/v3"

	"github.com/etcdkit/etcdkit/internal/etcd/embedded"
	"github.com/etcdkit/etcdkit/internal/keyspace"
	"github.com/etcdkit/etcdkit/internal/kube"
	"github.com/etcdkit/etcdkit/test/support/etcdtest"
)

const storedPod = "k8s\x00pod"

func TestDiscover(t *testing.T) {
	cluster := etcdtest.Start(t, embedded.Options{})
	client := etcdtest.Client(t, cluster.Endpoints()...)
	values := map[string]string{ // storedPod is the default
		"/json/secrets/a/b": `{"kind":"Secret","apiVersion":"v1"}`, "/yaml/secrets/a/b": "apiVersion: v1\ndata:\n", "/cbor/secrets/a/b": "\xd9\xd9\xf7\xa1",
		"/junk/secrets/!": "x", "/junk/secrets/a/a": "x", "/registry/a.b/secrets/n/a": `{"kind":"Secret","apiVersion":"a.b/v1"}`,
	}
	for name, tc := range map[string]struct{ keys, want []string }{
		"one Secret in JSON":                    {[]string{"/json/secrets/a/b"}, []string{"/json"}},
		"one Secret in YAML":                    {[]string{"/yaml/secrets/a/b"}, []string{"/yaml"}},
		"one Secret in CBOR":                    {[]string{"/cbor/secrets/a/b"}, []string{"/cbor"}},
		"a custom resource":                     {[]string{"/registry/a.b/secrets/n/a", "/registry/secrets/a/b"}, []string{"/registry"}},
		"a Secret after keys of other programs": {[]string{"/junk/secrets/!", "/junk/secrets/a/a", "/junk/secrets/a/b"}, []string{"/junk"}},
		"the default prefix":                    {[]string{"/registry/namespaces/a", "/registry/pods/a/b"}, []string{"/registry"}},
		"both prefixes of OpenShift":            {[]string{"/kubernetes.io/namespaces/a", "/kubernetes.io/pods/a/b", "/openshift.io/routes/a/b"}, []string{"/kubernetes.io", "/openshift.io"}},
		"control planes by name":                {[]string{"/x/one/namespaces/a", "/x/one/secrets/a/b", "/x/two/pods/a/b", "/x/two/ranges/ips"}, []string{"/x/one", "/x/two"}},
		"only one kind":                         {[]string{"/app/events/a/b"}, []string{"/app"}},
		"a namespace named secrets":             {[]string{"/x/deployments/n/a", "/x/podtemplates/secrets/a"}, []string{"/x"}},
		"a control plane below another one": {
			[]string{"/registry/namespaces/a", "/registry/secrets/a/b", "/registry/tenant-b/secrets/a/b"}, []string{"/registry", "/registry/tenant-b"},
		},
		"a control plane below another one, with a dot": {
			[]string{"/registry/namespaces/a", "/registry/tenant.b/secrets/a/b"}, []string{"/registry", "/registry/tenant.b"},
		},
		"a prefix with the name of a resource": {[]string{"/pods/registry/secrets/a/b", "/pods/registry/a.b/c/d"}, []string{"/pods/registry"}},
		"a prefix below a resource of another one": {
			[]string{"/k8s/pods/namespaces/default", "/k8s/pods/pods/a/c", "/k8s/pods/secrets/a/b"}, []string{"/k8s", "/k8s/pods"},
		},
		"a namespace with the name of a resource": {[]string{"/x/pods/secrets/a", "/x/pods/secrets/b", "/x/secrets/secrets/a"}, []string{"/x"}},
		"a long prefix": {
			[]string{"/hosted/eu/prod/cluster-1/tenant-7/secrets/a/b", "/registry/secrets/a/b"}, []string{"/hosted/eu/prod/cluster-1/tenant-7", "/registry"},
		},
		"only new resources": {[]string{"/x/podgroups/a/b"}, []string{"/x"}},
		"no keys":            {nil, nil},
	} {
		t.Run(name, func(t *testing.T) {
			if _, err := client.Delete(t.Context(), "\x00", clientv3.WithFromKey()); err != nil {
				t.Fatal(err)
			}
			var file kube.Finder // finds the prefixes in a database file
			for _, key := range tc.keys {
				value := cmp.Or(values[key], storedPod)
				file.Add([]byte(key), []byte(value))
				if _, err := client.Put(t.Context(), key, value); err != nil {
					t.Fatal(err)
				}
			}
			got, incomplete, err := kube.Discover(t.Context(), client)
			if err != nil || incomplete != "" || !slices.Equal(got, tc.want) {
				t.Errorf("got %q, %v; want %q", got, err, tc.want)
			}
			if inFile := file.Prefixes(); !slices.Equal(got, inFile) {
				t.Errorf("found %q in the live cluster, but %q in a file", got, inFile)
			}
		})
	}
}

func TestDiscoverFindsAControlPlaneAfterManyDirectories(t *testing.T) {
	client := etcdtest.Client(t, etcdtest.Start(t, embedded.Options{}).Endpoints()...)
	for n := 0; n < 500; {
		var puts []clientv3.Op
		for range 100 {
			puts = append(puts, clientv3.OpPut(fmt.Sprintf("/hosted/%03d/other", n), ""))
			n++
		}
		if _, err := client.Txn(t.Context()).Then(puts...).Commit(); err != nil {
			t.Fatal(err)
		}
	}
	for _, key := range []string{"/hosted/last/pods/a/b", "/hosted/last/secrets/a/b"} {
		if _, err := client.Put(t.Context(), key, storedPod); err != nil {
			t.Fatal(err)
		}
	}
	if got, _, err := kube.Discover(t.Context(), client); err != nil || !slices.Equal(got, []string{"/hosted/last"}) {
		t.Errorf("got %q, %v; want the control plane after 500 other directories", got, err)
	}
}

// The pages of the quick search are too small for a directory with many names.
func TestDiscoverAllReadsACrowdedDirectoryInLargePages(t *testing.T) {
	t.Parallel()
	client, cost := etcdtest.MeteredClient(t, etcdtest.Start(t, embedded.Options{}).Endpoints()...)
	etcdtest.PutEach(t, client, 8000, "x", func(i int) string { return fmt.Sprintf("/app/%04d/sessions/1", i) })
	etcdtest.PutEach(t, client, 1, storedPod, func(int) string { return "/app/last/pods/a/b" })
	cost.Take()
	found, _, err := kube.DiscoverAll(t.Context(), client, (&keyspace.Cluster{Client: client}).ReadRange)
	if requests, _ := cost.Take(); err != nil || !slices.Equal(found, []string{"/app/last"}) || requests > 60 {
		t.Errorf("got %q, %v after %d requests", found, err, requests)
	}
}

// rounds is a client for a bubble of synctest, in which each request takes a second.
type rounds struct {
	client  *clientv3.Client
	outside chan<- func() // runs one function after the other, outside the bubble, which its contexts cannot leave
}

func (r rounds) Get(_ context.Context, key string, opts ...clientv3.OpOption) (resp *clientv3.GetResponse, err error) {
	time.Sleep(time.Second)
	r.outside <- func() { resp, err = r.client.Get(r.client.Ctx(), key, opts...) }
	r.outside <- func() {} // is taken when the request has ended
	return resp, err
}

// Over a slow connection, each round costs time before a command prints its first line.
func TestDiscoverAsksForManyDirectoriesAtOnce(t *testing.T) {
	client := etcdtest.Client(t, etcdtest.Start(t, embedded.Options{}).Endpoints()...)
	for resource := range strings.FieldsSeq(`clusterroles configmaps controllerrevisions daemonsets deployments endpointslices events jobs leases
		namespaces nodes persistentvolumes pods priorityclasses replicasets roles secrets serviceaccounts services statefulsets storageclasses`) {
		if _, err := client.Put(t.Context(), "/registry/"+resource+"/a/b", storedPod); err != nil {
			t.Fatal(err)
		}
	}
	outside := make(chan func())
	defer close(outside)
	go func() {
		for run := range outside {
			run()
		}
	}()
	synctest.Test(t, func(t *testing.T) {
		began := time.Now()
		got, _, err := kube.Discover(t.Context(), rounds{client, outside})
		if count := int(time.Since(began) / time.Second); err != nil || !slices.Equal(got, []string{"/registry"}) || count > 20 {
			t.Errorf("got %q, %v after waiting %d times; want /registry after 20 at most", got, err, count)
		}
	})
}

// A search that gives up says so. DiscoverAll goes on, in linear time.
func TestDiscoverHasABudget(t *testing.T) {
	t.Parallel()
	const keys = 15_000
	for name, format := range map[string]string{
		"many directories":        "/app/%05d/sessions/1",
		"one flat directory":      "/app/%05d",
		"names that suggest more": "/app/%05d/secrets/a/b",
	} {
		t.Run(name, func(t *testing.T) {
			t.Parallel()
			client, cost := etcdtest.MeteredClient(t, etcdtest.Start(t, embedded.Options{}).Endpoints()...)
			etcdtest.PutEach(t, client, keys, "x", func(i int) string { return fmt.Sprintf(format, i) })
			prefixes := []string{"/app/14000x", "/behind", "/registry"}
			etcdtest.PutEach(t, client, len(prefixes), storedPod, func(i int) string { return prefixes[i] + "/pods/a/b" })
			cost.Take()

			found, incomplete, err := kube.Discover(t.Context(), client)
			if err != nil || !slices.Equal(found, prefixes[1:]) || !strings.Contains(incomplete, "/app/") {
				t.Errorf("got %q, %q, %v; want %q, and /app/ as incomplete", found, incomplete, err, prefixes[1:])
			}
			if requests, counted := cost.Take(); requests > 600 || counted > 6*keys {
				t.Errorf("the search took %d requests, for which etcd counted %d keys", requests, counted)
			}
			if found, _, err := kube.Discover(t.Context(), client, prefixes[0]); err != nil || !slices.Equal(found, prefixes) {
				t.Errorf("with a likely prefix: got %q, %v; want %q", found, err, prefixes)
			}
			cost.Take()

			found, incomplete, err = kube.DiscoverAll(t.Context(), client, (&keyspace.Cluster{Client: client}).ReadRange)
			if err != nil || !slices.Equal(found, prefixes) || incomplete != "" {
				t.Errorf("all: got %q, %q, %v; want %q", found, incomplete, err, prefixes)
			}
			if requests, counted := cost.Take(); requests > 700 || counted > 16*keys {
				t.Errorf("the complete search took %d requests, for which etcd counted %d keys", requests, counted)
			}

			if may, err := kube.MayHoldSecrets(t.Context(), client); !may || err != nil {
				t.Errorf("MayHoldSecrets = %t, %v; want true, although there is no Secret yet", may, err)
			}
		})
	}
}

// The size of a control plane does not use up the budget, and DiscoverAll also looks between its objects.
func TestDiscoverSkipsTheObjectsOfAControlPlane(t *testing.T) {
	t.Parallel()
	client, cost := etcdtest.MeteredClient(t, etcdtest.Start(t, embedded.Options{}).Endpoints()...)
	put := func(n int, value, format string) {
		etcdtest.PutEach(t, client, n, value, func(i int) string { return fmt.Sprintf(format, i) })
	}
	for resource := range strings.FieldsSeq("configmaps deployments endpointslices events leases replicasets secrets services/specs") {
		put(150, storedPod, "/k8s/"+resource+"/ns-%d/a")
	}
	put(11_000, storedPod, "/k8s/pods/ns-%d/a")
	put(2000, `{"kind":"Widget","apiVersion":"a.io/v1"}`, "/k8s/a.io/widgets/ns-%d/a")
	put(1, storedPod, "/k8s/pods/secrets/a/%d")
	put(1, storedPod, "/k8s/a.io/widgets/ns-7x/pods/a/%d")
	put(200, "x", "/other/secrets/a/%d")
	put(1, storedPod, "/other/secrets/b/%d")
	cost.Take()
	found, incomplete, err := kube.Discover(t.Context(), client)
	if requests, _ := cost.Take(); err != nil || incomplete != "" || !slices.Equal(found, []string{"/k8s", "/k8s/pods"}) || requests > 100 {
		t.Errorf("got %q, %q, %v after %d requests", found, incomplete, err, requests)
	}
	found, _, err = kube.DiscoverAll(t.Context(), client, (&keyspace.Cluster{Client: client}).ReadRange)
	if want := []string{"/k8s", "/k8s/a.io/widgets/ns-7x", "/k8s/pods", "/other"}; err != nil || !slices.Equal(found, want) {
		t.Errorf("all: got %q, %v; want %q", found, err, want)
	}
}

// Keys that are too deep to judge are reported for a live cluster and for a file.
func TestKeysThatAreTooDeepAreReported(t *testing.T) {
	client := etcdtest.Client(t, etcdtest.Start(t, embedded.Options{}).Endpoints()...)
	key := "/deep" + strings.Repeat("/x", 17) + "/secrets/a/b"
	if _, err := client.Put(t.Context(), key, storedPod); err != nil {
		t.Fatal(err)
	}
	_, live, err := kube.Discover(t.Context(), client)
	if err != nil {
		t.Fatal(err)
	}
	var file, merged kube.Finder
	file.Add([]byte(key), []byte(storedPod))
	merged.Merge(&file)
	for where, incomplete := range map[string]string{"live": live, "file": file.Incomplete(), "merged": merged.Incomplete()} {
		if !strings.Contains(incomplete, "/deep/x") {
			t.Errorf("%s: %q does not contain the key", where, incomplete)
		}
	}
}

func TestTooManyPrefixesAreReported(t *testing.T) {
	var f kube.Finder
	for n := range 4097 {
		if n == 4096 && f.Incomplete() != "" {
			t.Errorf("%d prefixes: %q", n, f.Incomplete())
		}
		f.Add(fmt.Appendf(nil, "/%04d/secrets/a/b", n), []byte(storedPod))
	}
	if f.Incomplete() == "" {
		t.Error("the omitted prefixes are not reported")
	}
}
