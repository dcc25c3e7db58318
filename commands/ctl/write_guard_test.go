package ctl

import (
	"context"
	"fmt"
	"slices"
	"strings"
	"sync/atomic"
	"testing"
	"time"

	pb "go.etcd.io/etcd/api/v3/etcdserverpb"
	clientv3 "go.etcd.io/etcd/client/v3"
	"go.etcd.io/etcd/server/v3/embed"

	"github.com/etcdkit/etcdkit/internal/etcd/embedded"
	"github.com/etcdkit/etcdkit/test/support/etcdtest"
)

// What is Kubernetes' is found from the data, wherever its prefix is, or known
// from the node's files.
func TestDeletionsThatTouchKubernetes(t *testing.T) {
	client := etcdtest.Client(t, etcdtest.Start(t, embedded.Options{}).Endpoints()...)
	for _, key := range []string{
		"/registry/namespaces/default", "/registry/pods/ns/a",
		"/kubernetes.io/namespaces/default", "/kubernetes.io/secrets/ns/a",
		"/openshift.io/routes/ns/a",
		"/tenants/one/namespaces/default",
		"/a/b/c/d/e/f/secrets/ns/a",
		"/app/users/a", "/app/templates/a", "/app/namespaces/a", "/app/secrets/a/b",
	} {
		if _, err := client.Put(t.Context(), key, ""); err != nil {
			t.Fatal(err)
		}
	}
	etcdtest.PutEach(t, client, 1, "k8s\x00", func(int) string { return "/tenants/one/configmaps/ns/a" })
	prefix := func(key string) clientv3.Op { return clientv3.OpDelete(key, clientv3.WithPrefix()) }
	for name, tc := range map[string]struct {
		op    clientv3.Op
		known []string
		want  string // "" for nothing dangerous
	}{
		"one object":                                 {op: clientv3.OpDelete("/registry/pods/ns/a"), want: "delete 1 key of cluster [0-9a-f]+: Kubernetes objects under /registry?"},
		"one kind of object":                         {op: prefix("/registry/pods/"), want: "under /registry?"},
		"OpenShift's Kubernetes":                     {op: prefix("/kubernetes.io/secrets/"), want: "under /kubernetes.io?"},
		"OpenShift's own objects":                    {op: prefix("/openshift.io/routes/"), want: "under /openshift.io?"},
		"a range around it":                          {op: prefix("/open"), want: "under /openshift.io?"},
		"another prefix":                             {op: prefix("/tenants/one/configmaps/"), want: "under /tenants/one?"},
		"a range around one that nobody usually has": {op: prefix("/ten"), want: "under /tenants/one?"},
		"other programs' keys":                       {op: prefix("/app/")},
		"a write beside another program's secrets":   {op: clientv3.OpPut("/app/color", "x")},
		"a write into them":                          {op: clientv3.OpPut("/app/secrets/a/c", "x")},
		"a write beside objects":                     {op: clientv3.OpPut("/tenants/one/color", "x"), want: "under /tenants/one?"},
		"names of only one kind":                     {op: prefix("/a/b/c/d/e/f/secrets/")},
		"which the node's files tell":                {op: prefix("/a/b/c/d/e/f/secrets/"), known: []string{"/a/b/c/d/e/f"}, want: "under /a/b/c/d/e/f?"},
		"and a range around it":                      {op: prefix("/a/b"), known: []string{"/a/b/c/d/e/f"}, want: "under /a/b/c/d/e/f?"},
		"beside a known one":                         {op: prefix("/app/"), known: []string{"/a/b/c/d/e/f"}},
		"a neighbour that begins the same":           {op: prefix("/app/users"), known: []string{"/app/user"}},
		"everything":                                 {op: clientv3.OpDelete("\x00", clientv3.WithFromKey()), want: "delete 12 keys of cluster [0-9a-f]+: the whole keyspace?"},
		"everything by another name":                 {op: prefix("/"), want: "the whole keyspace, because the cluster has no other keys?"},
	} {
		t.Run(name, func(t *testing.T) {
			questions, err := newWriteCheck(client, time.Minute, tc.known).questions(t.Context(), tc.op)
			got := strings.Join(questions, "")
			if err != nil || (got == "") != (tc.want == "") || !matches(got, tc.want) {
				t.Errorf("got %q, %v; want %q", got, err, tc.want)
			}
		})
	}
}

func TestADeletionFindsKubernetesBehindManyDirectories(t *testing.T) {
	t.Parallel()
	client, cost := etcdtest.MeteredClient(t, etcdtest.Start(t, embedded.Options{}).Endpoints()...)
	const users = 1000
	etcdtest.PutEach(t, client, users, "x", func(i int) string { return fmt.Sprintf("/app/users/%d/profile", i) })
	etcdtest.PutEach(t, client, 1, "k8s\x00", func(int) string { return "/app/users/x/pods/a/b" })
	cost.Take()
	prefix, err := kubePrefixInApp(t, client)
	if requests, counted := cost.Take(); prefix != "/app/users/x" || err != nil || requests > 10 || counted > 5*users {
		t.Errorf("got %q, %v after %d requests, for which etcd counted %d keys", prefix, err, requests, counted)
	}
}

func TestADeletionFindsKubernetesBehindAKeyOfTheSameDirectory(t *testing.T) {
	t.Parallel()
	client := etcdtest.Client(t, etcdtest.Start(t, embedded.Options{}).Endpoints()...)
	etcdtest.PutEach(t, client, 1, "x", func(int) string { return "/app/config" })
	etcdtest.PutEach(t, client, 1, "k8s\x00", func(int) string { return "/app/plane/pods/a/b" })
	if prefix, err := kubePrefixInApp(t, client); prefix != "/app/plane" || err != nil {
		t.Errorf("got %q, %v", prefix, err)
	}
}

func kubePrefixInApp(t *testing.T, client *clientv3.Client) (string, error) {
	check, op := newWriteCheck(client, time.Minute, nil), clientv3.OpGet("/app/", clientv3.WithPrefix())
	check.lookAround(t.Context(), op)
	return check.kubePrefixIn(t.Context(), op)
}

// Outside the keys to change, the guard reads a few names. It reads a value only if that decides whether one of the keys is an object.
func TestTheGuardReadsLittleOutsideOfItsKeys(t *testing.T) {
	t.Parallel()
	client, cost := etcdtest.MeteredClient(t, etcdtest.Start(t, embedded.Options{}).Endpoints()...)
	const size = 10 << 10
	for _, dir := range []string{"/app/secrets/a", "/app/jobs/a", "/app/prod/config", "/registry/pods/a", "/registry/secrets/a"} {
		etcdtest.PutEach(t, client, 20, strings.Repeat("x", size), func(i int) string { return fmt.Sprintf("%s/%d", dir, i) })
	}
	var puts []clientv3.Op
	for i := range 120 {
		puts = append(puts, clientv3.OpPut(fmt.Sprint("/app/prod/config/setting-", i), "x"))
	}
	for name, tc := range map[string]struct {
		ops              []clientv3.Op
		requests, values int
	}{
		"no directory":               {[]clientv3.Op{clientv3.OpPut("/color", "x"), clientv3.OpPut("app/color", "x")}, 0, 0},
		"many writes":                {puts, 1, 0},
		"a deep key":                 {[]clientv3.Op{clientv3.OpDelete("/app" + strings.Repeat("/x", 30))}, 1, 0},
		"an object":                  {[]clientv3.Op{clientv3.OpPut("/registry/pods/a/1", "x")}, 1, 0},
		"a key named like an object": {[]clientv3.Op{clientv3.OpPut("/app/secrets/a/new", "x")}, 2, 1},
	} {
		check, kv := newWriteCheck(client, time.Minute, nil), &valueCounter{KV: client}
		check.prober.KV = kv
		cost.Take()
		_, err := check.questions(t.Context(), tc.ops...)
		if requests, _ := cost.Take(); err != nil || requests != tc.requests || kv.bytes.Load() != int64(tc.values*size) {
			t.Errorf("%s: %v after %d requests and %d bytes of values", name, err, requests, kv.bytes.Load())
		}
	}
}

// valueCounter counts the bytes of the values that reads return.
type valueCounter struct {
	clientv3.KV
	bytes atomic.Int64
}

func (c *valueCounter) Do(ctx context.Context, op clientv3.Op) (clientv3.OpResponse, error) {
	resp, err := c.KV.Do(ctx, op)
	kvs := (*pb.RangeResponse)(resp.Get()).GetKvs()
	for _, part := range (*pb.TxnResponse)(resp.Txn()).GetResponses() {
		kvs = append(kvs, part.GetResponseRange().GetKvs()...)
	}
	for _, kv := range kvs {
		c.bytes.Add(int64(len(kv.Value)))
	}
	return resp, err
}

func TestADeletionStopsReadingAtAControlPlane(t *testing.T) {
	t.Parallel()
	client, cost := etcdtest.MeteredClient(t, etcdtest.Start(t, embedded.Options{}).Endpoints()...)
	etcdtest.PutEach(t, client, 2, "k8s\x00", func(i int) string { return []string{"/app/a/configmaps/a/b", "/app/a/namespaces/a"}[i] })
	const pods = 5000
	etcdtest.PutEach(t, client, pods, "x", func(i int) string { return fmt.Sprint("/app/a/pods/a/", i) })
	if prefix, err := kubePrefixInApp(t, client); prefix != "/app/a" || err != nil || cost.Listed() >= pods {
		t.Errorf("got %q, %v after %d keys", prefix, err, cost.Listed())
	}
}

// The directories of a control plane at "/" are closed to a user who owns only one that is named like a resource.
func TestTheGuardDoesNotAskAUserAboutItsOwnDirectory(t *testing.T) {
	t.Parallel()
	endpoints := etcdtest.Start(t, embedded.Options{}).Endpoints()
	root := etcdtest.Client(t, endpoints...)
	etcdtest.PutEach(t, root, 1, "x", func(int) string { return "/jobs/a/b" })
	etcdtest.EnableAuth(t, root, "root", etcdtest.User{Name: "app", Password: "app", Prefix: "/jobs/"})
	client := etcdtest.ClientOf(t, clientv3.Config{Endpoints: endpoints, Username: "app", Password: "app"})
	if questions, err := newWriteCheck(client, time.Minute, nil).questions(t.Context(), clientv3.OpDelete("/jobs/a/b")); len(questions) > 0 || err != nil {
		t.Errorf("got %q, %v", questions, err)
	}
}

func TestAChangeIsJudgedByItsRangeIfTheUserCanReadNothingElse(t *testing.T) {
	t.Parallel()
	endpoints := etcdtest.Start(t, embedded.Options{}).Endpoints()
	root := etcdtest.Client(t, endpoints...)
	cases := []struct{ prefix, value, want string }{
		{"/service/shop/", "x", ""},
		{"/registry/images/", "x", ""},
		{"/tenants/one/pods/", "k8s\x00", "Kubernetes objects under /tenants/one?"},
		{"/registry/example.com/", "{}", "(this user has no permission to check)?"},
	}
	var users []etcdtest.User
	for i, tc := range cases {
		etcdtest.PutEach(t, root, 1, tc.value, func(int) string { return tc.prefix + "a/b" })
		users = append(users, etcdtest.User{Name: fmt.Sprint("app", i), Password: "app", Prefix: tc.prefix})
	}
	etcdtest.EnableAuth(t, root, "root", users...)
	for i, tc := range cases {
		client := etcdtest.ClientOf(t, clientv3.Config{Endpoints: endpoints, Username: users[i].Name, Password: "app"})
		for _, op := range []clientv3.Op{clientv3.OpDelete(tc.prefix + "a/b"), clientv3.OpDelete(tc.prefix, clientv3.WithPrefix())} {
			questions, err := newWriteCheck(client, time.Minute, nil).questions(t.Context(), op)
			if got := strings.Join(questions, ""); err != nil || (got == "") != (tc.want == "") || !strings.HasSuffix(got, tc.want) {
				t.Errorf("%s: got %q, %v; want %q", op.KeyBytes(), got, err, tc.want)
			}
		}
		questions, err := newWriteCheck(client, time.Minute, nil).questions(t.Context(), clientv3.OpPut(tc.prefix+"a/b", "x"))
		if err != nil || (len(questions) > 0) != (tc.value == "k8s\x00") {
			t.Errorf("a write over %q: got %q, %v", tc.value, questions, err)
		}
		questions, err = newWriteCheck(client, time.Minute, nil).questions(t.Context(), clientv3.OpDelete("/service/", clientv3.WithPrefix()))
		if err != nil || len(questions) != 1 {
			t.Errorf("a range that %s cannot read: got %q, %v", users[i].Name, questions, err)
		}
	}
}

func TestTheGuardJudgesManyWritesTogether(t *testing.T) {
	t.Parallel()
	for limit, mostRequests := range map[uint]int{128: 8, 8: 140, 2: 900} { // --max-txn-ops
		endpoints := etcdtest.Start(t, embedded.Options{Configure: func(_ int, c *embed.Config) { c.MaxTxnOps = limit }}).Endpoints()
		client, cost := etcdtest.MeteredClient(t, endpoints...)
		for _, kind := range []string{"pods", "secrets"} {
			etcdtest.PutEach(t, client, 1, "k8s\x00", func(int) string { return "/app/77/" + kind + "/a/b" })
		}
		var ops []clientv3.Op
		for i := range 60 {
			ops = append(ops, clientv3.OpPut(fmt.Sprintf("/app/%d/key", 2*i+1), "x"), clientv3.OpDelete(fmt.Sprintf("/app/%d/key", 2*i)))
		}
		cost.Take()
		questions, err := newWriteCheck(client, time.Minute, nil).questions(t.Context(), ops...)
		want := []string{`write "/app/77/key" to the Kubernetes objects under /app/77?`}
		if requests, _ := cost.Take(); !slices.Equal(questions, want) || err != nil || requests > mostRequests {
			t.Errorf("%d in a transaction: got %q, %v after %d requests", limit, questions, err, requests)
		}
	}
}

// matches compares the beginning and the end around a cluster's id.
func matches(got, want string) bool {
	before, after, _ := strings.Cut(want, "[0-9a-f]+")
	if after == "" {
		return strings.HasSuffix(got, want)
	}
	return strings.HasPrefix(got, before) && strings.HasSuffix(got, after)
}
