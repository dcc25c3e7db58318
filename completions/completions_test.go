package completions_test

import (
	"context"
	"fmt"
	"slices"
	"strings"
	"testing"
	"testing/synctest"
	"time"

	clientv3 "go.etcd.io/etcd/client/v3"

	"github.com/etcdkit/etcdkit/completions"
	"github.com/etcdkit/etcdkit/internal/etcd"
	"github.com/etcdkit/etcdkit/internal/etcd/embedded"
	"github.com/etcdkit/etcdkit/test/support/etcdtest"
)

func TestCompletionsOfACluster(t *testing.T) {
	cluster := etcdtest.Start(t, embedded.Options{})
	c, err := etcd.Dial(t.Context(), etcd.Config{Endpoints: cluster.Endpoints()})
	if err != nil {
		t.Fatal(err)
	}
	t.Cleanup(func() { c.Close() })
	for _, key := range []string{"config", "/registry/pods/a/x", "/registry/pods/b/y", "/registry/secrets/a/z", "/registry/", "/regular"} {
		if _, err := c.Put(t.Context(), key, "v"); err != nil {
			t.Fatal(err)
		}
	}
	var many []clientv3.Op // more keys than one completion reads
	for n := range 250 {
		many = append(many, clientv3.OpPut(fmt.Sprintf("/registry/pods/a/%03d", n), "v"))
	}
	for ops := range slices.Chunk(many, 125) {
		if _, err := c.Txn(t.Context()).Then(ops...).Commit(); err != nil {
			t.Fatal(err)
		}
	}
	id := fmt.Sprintf("%016x", cluster.Members[0].ID())
	keys := func(typed string) func(context.Context, completions.Cluster) ([]string, error) {
		return func(ctx context.Context, c completions.Cluster) ([]string, error) {
			return completions.Keys(ctx, c, typed)
		}
	}
	for name, tc := range map[string]struct {
		complete func(context.Context, completions.Cluster) ([]string, error)
		want     []string
	}{
		"member ids":                     {completions.MemberIDs, []string{id + "\tm1"}},
		"member names":                   {completions.MemberNames, []string{"m1\t" + id}},
		"each member once":               {completions.Members, []string{"m1\t" + id}},
		"endpoints":                      {completions.Endpoints, []string{cluster.Endpoints()[0] + "\tm1"}},
		"the first part of all keys":     {keys(""), []string{"/", "config"}},
		"the beginning of a part":        {keys("/reg"), []string{"/registry/", "/regular"}},
		"the beginning of a directory":   {keys("/registry/p"), []string{"/registry/pods/"}},
		"the directories in a directory": {keys("/registry/pods/"), []string{"/registry/pods/a/", "/registry/pods/b/"}},
		"no such key":                    {keys("nosuch"), nil},
	} {
		t.Run(name, func(t *testing.T) {
			got, err := tc.complete(t.Context(), c)
			if err != nil || !slices.Equal(got, tc.want) {
				t.Errorf("got %q, %v; want %q", got, err, tc.want)
			}
		})
	}
}

func TestNoCompletionsFromAnUnreachableCluster(t *testing.T) {
	ctx, cancel := context.WithTimeout(t.Context(), 100*time.Millisecond)
	defer cancel()
	c, err := clientv3.New(clientv3.Config{Endpoints: []string{"127.0.0.1:1"}})
	if err != nil {
		t.Fatal(err)
	}
	defer c.Close()
	if words, err := completions.Keys(ctx, c, ""); err == nil || words != nil {
		t.Errorf("got %q, %v; want an error", words, err)
	}
}

const roundTrip = 50 * time.Millisecond

// distant delays each request by a round trip on the clock of synctest. The real request runs outside the bubble,
// while that clock stands still.
type distant struct {
	completions.Cluster
	outside func(request func(context.Context))
}

func newDistant(t *testing.T, c completions.Cluster) distant {
	requests, done := make(chan func(context.Context)), make(chan struct{})
	t.Cleanup(func() { close(requests) })
	go func() {
		for request := range requests {
			request(t.Context())
			done <- struct{}{}
		}
	}()
	return distant{c, func(request func(context.Context)) {
		requests <- request
		<-done
	}}
}

func (d distant) Get(_ context.Context, key string, opts ...clientv3.OpOption) (resp *clientv3.GetResponse, err error) {
	time.Sleep(roundTrip)
	d.outside(func(ctx context.Context) { resp, err = d.Cluster.Get(ctx, key, opts...) })
	return resp, err
}

// A prompt waits for one second, which is twenty round trips to a distant cluster.
func TestKeysAreCompletedInFewRoundTrips(t *testing.T) {
	t.Parallel()
	client := etcdtest.Client(t, etcdtest.Start(t, embedded.Options{}).Endpoints()...)
	want := map[string][]string{}
	add := func(typed, word string, keys int) {
		etcdtest.Fill(t, client, typed+word, keys, 1)
		want[typed] = append(want[typed], typed+word)
	}
	for resource := range strings.FieldsSeq(`clusterroles configmaps controllerrevisions daemonsets deployments endpointslices events jobs leases
		namespaces nodes persistentvolumes pods priorityclasses replicasets roles secrets serviceaccounts services statefulsets storageclasses`) {
		add("/registry/", resource+"/", 60)
	}
	for i := range 40 {
		add("/tenants/", fmt.Sprintf("team-%02d/", i), 60)
	}
	etcdtest.Fill(t, client, "/flat/", 1000, 1)
	for i := range 200 {
		want["/flat/"] = append(want["/flat/"], fmt.Sprintf("/flat/%06d", i))
	}
	d := newDistant(t, client)
	synctest.Test(t, func(t *testing.T) {
		for typed, want := range want {
			began := time.Now()
			got, err := completions.Keys(t.Context(), d, typed)
			if rounds := int(time.Since(began) / roundTrip); err != nil || !slices.Equal(got, want) || rounds > 12 {
				t.Errorf("%s: got %q, %v after %d round trips; want %d words after 12 at most", typed, got, err, rounds, len(want))
			}
		}
	})
}
