package ctl

import (
	"fmt"
	"maps"
	"math/rand/v2"
	"slices"
	"strings"
	"testing"
	"time"

	clientv3 "go.etcd.io/etcd/client/v3"

	"github.com/etcdkit/etcdkit/internal/keyspace"
	"github.com/etcdkit/etcdkit/internal/kube"
	"github.com/etcdkit/etcdkit/secrets"
	"github.com/etcdkit/etcdkit/test/support/etcdtest"
	"github.com/etcdkit/etcdkit/test/support/need"
	"github.com/etcdkit/etcdkit/test/support/reference"
)

func TestTheSearchesForKubernetesAgree(t *testing.T) {
	t.Parallel()
	checkSearches(t, reference.Etcd37, 10)
}

func TestLongTheSearchesForKubernetesAgreeOnOlderServers(t *testing.T) {
	need.SecondTier(t)
	t.Parallel()
	for _, program := range reference.OlderServers() {
		t.Run(string(program), func(t *testing.T) {
			t.Parallel()
			checkSearches(t, program, 20)
		})
	}
}

func checkSearches(t *testing.T, program reference.Program, seeds uint64) {
	client := etcdtest.Client(t, etcdtest.StartServers(t, etcdtest.ServerOptions{Program: program}).Endpoints()...)
	for seed := range seeds {
		t.Run(fmt.Sprint("seed ", seed), func(t *testing.T) {
			if _, err := client.Delete(t.Context(), "\x00", clientv3.WithFromKey()); err != nil {
				t.Fatal(err)
			}
			k := generateKeyspace(seed)
			for key, value := range k.values {
				if _, err := client.Put(t.Context(), key, value); err != nil {
					t.Fatal(err)
				}
			}
			k.checkListings(t, client)
			k.checkGuards(t, client)
		})
	}
}

// generatedKeyspace has control planes, and the keys of other programs.
type generatedKeyspace struct {
	values  map[string]string
	objects map[string][]string // their keys, by prefix
	others  []string            // directories
}

func generateKeyspace(seed uint64) generatedKeyspace {
	r := rand.New(rand.NewPCG(seed, 0))
	k := generatedKeyspace{values: map[string]string{"spare": "x"}, objects: map[string][]string{}}
	directory := func(top string) string {
		for range []int{0, 1, 3, 4, 5, 14}[r.IntN(6)] {
			top += "/" + []string{"eu", "prod", "k8s", "tenant-7"}[r.IntN(4)]
		}
		return top
	}
	for i := range 1 + r.IntN(3) {
		prefix := directory(fmt.Sprint("/plane", i))
		switch r.IntN(8) {
		case 0:
			prefix = "/registry"
		case 1:
			prefix = ""
		}
		kinds := []string{"secrets/n", "configmaps/n", "namespaces", "pods/n", "events/n", "leases/n", "minions", "services/specs/n"}
		r.Shuffle(len(kinds), func(a, b int) { kinds[a], kinds[b] = kinds[b], kinds[a] })
		kinds, value := kinds[:[]int{1, 1, 2, len(kinds)}[r.IntN(4)]], []string{"k8s\x00", "k8s:enc:aescbc:v1:a:x"}[r.IntN(2)]
		if r.IntN(4) == 0 {
			kinds, value = []string{"secrets/n"}, `{"kind":"Secret","apiVersion":"v1"}`
		}
		for _, kind := range kinds {
			key := prefix + "/" + kind + "/a"
			k.values[key], k.objects[prefix] = value, append(k.objects[prefix], key)
		}
	}
	for i := range 3 {
		dir := directory(fmt.Sprint("/other", i))
		k.others = append(k.others, dir)
		for _, name := range []string{"/color", "/users/1/profile", "/jobs/a/b", "/example.com/a/b", []string{"/secrets/a/b", "/pods/a/b"}[r.IntN(2)]} {
			k.values[dir+name] = `{"kind":"other"}`
		}
	}
	return k
}

// checkListings checks that a file, a listing, the guard of put-back and the scan find the same prefixes.
func (k generatedKeyspace) checkListings(t *testing.T, client *clientv3.Client) {
	want := slices.Sorted(maps.Keys(k.objects))
	var file, around kube.Finder
	for key, value := range k.values {
		file.Add([]byte(key), []byte(value))
	}
	listed, _, err := (&keyspace.Cluster{Client: client}).Kubernetes(t.Context())
	if err != nil {
		t.Fatal(err)
	}
	scan := secrets.ClusterOptions{Places: []secrets.Place{secrets.Live}}
	report, err := secrets.ScanCluster(t.Context(), client, scan)
	if err != nil {
		t.Fatal(err)
	}
	for _, dir := range slices.Concat(want, k.others) {
		if _, err := (kube.Prober{KV: client}).AddAround(t.Context(), dir+"/new", &around); err != nil {
			t.Fatal(err)
		}
	}
	for who, got := range map[string][]string{"a file": file.Prefixes(), "a listing": listed, "the scan": report.Prefixes, "put-back": around.Prefixes()} {
		if !slices.Equal(got, want) {
			t.Errorf("%s: got %q, want %q", who, got, want)
		}
	}
	scan.Prefixes = want
	if _, err := secrets.ScanCluster(t.Context(), client, scan); err != nil {
		t.Errorf("the scan refuses the listed prefixes: %v", err)
	}
}

// checkGuards checks that each change of an object gets a question, and no other change.
func (k generatedKeyspace) checkGuards(t *testing.T, client *clientv3.Client) {
	check := func(key, want string) {
		t.Helper()
		ops := []clientv3.Op{clientv3.OpPut(key, "x"), clientv3.OpPut(key+"-new", "x"), clientv3.OpDelete(key), clientv3.OpDelete(key, clientv3.WithPrefix())}
		for i := len("/plane0"); i < len(key); i += 11 {
			ops = append(ops, clientv3.OpDelete(key[:i], clientv3.WithPrefix()), clientv3.OpDelete(key[:i], clientv3.WithRange(key+"\x00")))
		}
		for _, op := range ops {
			questions, err := newWriteCheck(client, time.Minute, nil).questions(t.Context(), op)
			if got := strings.Join(questions, ""); err != nil || (got == "") != (want == "") || !strings.HasSuffix(got, want) {
				t.Errorf("from %q to %q: got %q, %v; want %q", op.KeyBytes(), op.RangeBytes(), got, err, want)
			}
		}
	}
	for prefix, keys := range k.objects {
		for _, key := range keys {
			check(key, "Kubernetes objects under /"+strings.TrimPrefix(prefix, "/")+"?")
		}
	}
	for _, dir := range k.others {
		check(dir+"/jobs/a/b", "")
	}
}

// The custom resources of a control plane do not show it, and its other objects are behind the range.
func TestADeletionFindsTheControlPlaneInWhichItEnds(t *testing.T) {
	t.Parallel()
	client := etcdtest.Client(t, etcdtest.StartServers(t, etcdtest.ServerOptions{}).Endpoints()...)
	etcdtest.PutEach(t, client, 1, `{"kind":"Widget","apiVersion":"a.io/v1"}`, func(int) string { return "/x/one/a.io/widgets/w" })
	etcdtest.PutEach(t, client, 1, "k8s\x00", func(int) string { return "/x/one/secrets/a/b" })
	questions, err := newWriteCheck(client, time.Minute, nil).questions(t.Context(), clientv3.OpDelete("/w", clientv3.WithRange("/x/one/b")))
	if err != nil || len(questions) != 1 || !strings.HasSuffix(questions[0], "under /x/one?") {
		t.Errorf("got %q, %v", questions, err)
	}
}

func TestADeletionSkipsNoKeys(t *testing.T) {
	t.Parallel()
	checkNoKeyIsSkipped(t, reference.Etcd37)
}

func TestLongADeletionSkipsNoKeysOfOlderServers(t *testing.T) {
	need.SecondTier(t)
	t.Parallel()
	for _, program := range reference.OlderServers() {
		t.Run(string(program), func(t *testing.T) { checkNoKeyIsSkipped(t, program) })
	}
}

// The guard must check keys with large values too, although etcd before 3.7 loads each value to list its key.
func checkNoKeyIsSkipped(t *testing.T, program reference.Program) {
	endpoints := etcdtest.StartServers(t, etcdtest.ServerOptions{Program: program}).Endpoints()
	inPages, _ := etcdtest.MeteredClient(t, endpoints...)
	large := strings.Repeat("x", 16<<10)
	for part := range 20 {
		etcdtest.PutEach(t, inPages, 50, large, func(i int) string { return fmt.Sprintf("/app/release-%d", 50*part+i) })
	}
	for _, want := range []string{"/app/remote", "/app/release-5x"} {
		etcdtest.PutEach(t, inPages, 1, "k8s\x00", func(int) string { return want + "/pods/a/b" })
		for _, client := range []*clientv3.Client{inPages, etcdtest.Client(t, endpoints...)} {
			if prefix, err := kubePrefixInApp(t, client); !strings.HasPrefix(prefix, want) || err != nil {
				t.Errorf("got %q, %v; want %s", prefix, err, want)
			}
		}
	}
}
