package top

import (
	"context"
	"errors"
	"fmt"
	"strings"
	"testing"
	"time"

	clientv3 "go.etcd.io/etcd/client/v3"

	"github.com/etcdkit/etcdkit/commands/shared/cli"
	"github.com/etcdkit/etcdkit/commands/shared/sources"
	"github.com/etcdkit/etcdkit/commands/top/screen"
	"github.com/etcdkit/etcdkit/internal/etcd/embedded"
	"github.com/etcdkit/etcdkit/internal/keyspace"
	"github.com/etcdkit/etcdkit/objects"
	"github.com/etcdkit/etcdkit/objects/describe"
	"github.com/etcdkit/etcdkit/test/support/etcdtest"
)

func TestTopNamesAWriteThatChangedNothing(t *testing.T) {
	page := &screen.Object{Key: "/registry/namespaces/shop"}
	value := []byte(`{"kind":"Namespace","apiVersion":"v1","metadata":{"name":"shop"}}`)
	addChanges(t.Context(), page, &objects.Reader{Prefixes: []string{"/registry"}}, []*keyspace.Record{
		{Key: []byte(page.Key), Value: value, CreateRevision: 2, ModRevision: 3, Version: 2},
		{Key: []byte(page.Key), Value: value, CreateRevision: 2, ModRevision: 2, Version: 1},
	})
	if row := strings.Join(page.Changes[0], " "); !strings.HasSuffix(row, " - - nothing changed") {
		t.Error(row)
	}
}

func TestTopKeepsTheLastStateOfADeletedObject(t *testing.T) {
	t.Parallel()
	client := etcdtest.Client(t, etcdtest.Start(t, embedded.Options{}).Endpoints()...)
	f := &followedKey{keys: &keyspace.Cluster{Client: client}, reader: &objects.Reader{Prefixes: []string{"/registry"}}, key: "/registry/namespaces/shop"}
	after := func(op clientv3.Op) *screen.Object {
		_, err := client.Do(t.Context(), op)
		put, putErr := client.Put(t.Context(), "other", "")
		if err = errors.Join(err, putErr); err == nil {
			_, err = client.Compact(t.Context(), put.Header.Revision)
		}
		page, readErr := f.read(t.Context())
		if err := errors.Join(err, readErr); err != nil {
			t.Fatal(err)
		}
		return page
	}
	first := after(clientv3.OpPut(f.key, `{"kind":"Namespace","apiVersion":"v1","metadata":{"name":"shop"}}`))
	if after(clientv3.OpGet(f.key)) != first {
		t.Error("an unchanged object was read again")
	}
	if last := after(clientv3.OpDelete(f.key)); !strings.Contains(last.YAML, "name: shop") || !strings.HasPrefix(last.Facts[0][1], "deleted") {
		t.Errorf("%+v", last)
	}
}

// countedSearches is a keyspace without Kubernetes that counts the searches for it.
type countedSearches struct {
	keyspace.Source
	count int
}

func (c *countedSearches) Kubernetes(context.Context) (prefixes []string, incomplete string, err error) {
	c.count++
	return nil, "", nil
}

func TestTopSearchesForKubernetesAtMostOnceAMinute(t *testing.T) {
	t.Parallel()
	source, keys := &panelSource{}, &countedSearches{}
	for _, step := range []struct{ second, searches int }{{0, 1}, {1, 1}, {59, 1}, {60, 2}, {61, 2}} {
		now := func() time.Time { return time.Unix(int64(step.second), 0) }
		if err := source.findPrefixes(t.Context(), &sources.Keyspace{Source: keys}, nil, now); err != nil || keys.count != step.searches {
			t.Errorf("after %d s: %v, %d searches, want %d", step.second, err, keys.count, step.searches)
		}
	}
}

func TestTopDescribesAnUnchangedObjectAgain(t *testing.T) {
	t.Parallel()
	client := etcdtest.Client(t, etcdtest.Start(t, embedded.Options{}).Endpoints()...)
	keys, now := &keyspace.Cluster{Client: client}, time.Unix(0, 0)
	f := &followedKey{keys: keys, reader: &objects.Reader{Keys: keys, Prefixes: []string{"/registry"}}, key: "/registry/configmaps/shop/web", now: func() time.Time { return now }}
	for _, step := range []struct{ key, value, want string }{
		{f.key, `{"kind":"ConfigMap","apiVersion":"v1","metadata":{"name":"web","namespace":"shop"}}`, "web"},
		{
			"/registry/events/shop/web.1",
			`{"kind":"Event","apiVersion":"v1","metadata":{"name":"web.1","namespace":"shop"},"involvedObject":{"kind":"ConfigMap","namespace":"shop","name":"web"},"reason":"Reloaded"}`,
			"Reloaded",
		},
	} {
		_, err := client.Put(t.Context(), step.key, step.value)
		page, readErr := f.read(t.Context())
		if err := errors.Join(err, readErr); err != nil || !strings.Contains(page.Description, step.want) {
			t.Errorf("%v; want %q in %+v", err, step.want, page)
		}
	}
}

func TestTopKeepsItsLimitInTmuxOnAServer(t *testing.T) {
	t.Parallel()
	for environ, want := range map[string]string{
		"TERM=xterm SSH_TTY=a":               "0 false",
		"TERM=tmux-256color SSH_TTY=a":       "4000 true", // tmux may run on a jump host
		"TERM=tmux-256color TMUX=a":          "0 true",
		"TERM=xterm TMUX=a SSH_CONNECTION=a": "4000 true",
		"TERM=screen SUDO_USER=a SSH_TTY=a":  "4000 true",
		"TERM=screen":                        "4000 true", // after su -
	} {
		if got := fmt.Sprint(new(Bandwidth).of(&cli.Env{Environ: strings.Fields(environ)})); got != want {
			t.Errorf("%s: got %s, want %s", environ, got, want)
		}
	}
}

func TestTheSummaryOfAnObjectHasItsStateAndItsEvents(t *testing.T) {
	t.Parallel()
	container := objects.Fields{{Name: "Image", Value: "web:1"}, {Name: "State", Value: "Waiting"}, {Name: "  Reason", Value: "CrashLoopBackOff"}}
	got := treeText(stateIn(objects.Fields{
		{Name: "Name", Value: "web"}, {Name: "Containers", Value: objects.Fields{{Name: "app", Value: container}}}, {Name: "Events", Value: "<none>"},
	}))
	if want := "Container app: State: Waiting Reason: CrashLoopBackOff"; strings.Join(strings.Fields(got), " ") != want {
		t.Errorf("got %q, want %q", got, want)
	}
}

// The conditions of a pod that has started only repeat the state of its containers.
func TestOnlyAPendingPodShowsItsConditions(t *testing.T) {
	t.Parallel()
	for status, want := range map[string]bool{"Pending": true, "Running": false} {
		pod := objects.Fields{{Name: "Status", Value: status}, {Name: "Containers", Value: objects.Fields{}}, {Name: "Conditions", Value: "Unschedulable"}}
		if got := treeText(stateIn(pod)); strings.Contains(got, "Unschedulable") != want {
			t.Errorf("%s: %q", status, got)
		}
	}
}

func TestTopDescribesAnObjectWithoutPermissionForItsEvents(t *testing.T) {
	t.Parallel()
	const key = "/registry/configmaps/shop/web"
	endpoint := etcdtest.Start(t, embedded.Options{}).Endpoints()[0]
	root := etcdtest.Client(t, endpoint)
	if _, err := root.Put(t.Context(), key, `{"kind":"ConfigMap","apiVersion":"v1","metadata":{"name":"web","namespace":"shop"}}`); err != nil {
		t.Fatal(err)
	}
	etcdtest.EnableAuth(t, root, "pw", etcdtest.User{Name: "reader", Password: "pw", Prefix: "/registry/configmaps/"})
	client := etcdtest.ClientOf(t, clientv3.Config{Endpoints: []string{endpoint}, Username: "reader", Password: "pw"})
	keys := &keyspace.Cluster{Client: client}
	f := &followedKey{keys: keys, reader: &objects.Reader{Keys: keys, Prefixes: []string{"/registry"}}, key: key, now: time.Now}
	if page, err := f.read(t.Context()); err != nil || !strings.Contains(page.Description, "ConfigMap") || !strings.Contains(page.State, "may not read") {
		t.Errorf("%+v, %v", page, err)
	}
}

func TestTheSummaryOfAnObjectBeginsWithWhatIsNew(t *testing.T) {
	t.Parallel()
	events := describe.Table{Header: []string{"reason"}}
	for i := range 60 {
		events.Rows = append(events.Rows, []string{fmt.Sprint("R", i)})
	}
	got := treeText(stateIn(objects.Fields{
		{Name: "Message", Value: "panic\nEvents: <none>"},
		{Name: "Conditions", Value: describe.Table{Header: []string{"type"}, Rows: [][]string{{"DiskPressure"}}}},
		{Name: "Events", Value: events},
	}))
	want := "Conditions: TYPE DiskPressure Events, newest first (5 of 60; d shows all): REASON R59 R58 R57 R56 R55"
	if first, rest, _ := strings.Cut(got, "\n"); !strings.HasSuffix(first, "panic Events: <none>") || strings.Join(strings.Fields(rest), " ") != want {
		t.Error(got)
	}
}

// Most rotations keep the length of a secret.
func TestTopShowsThatASecretWasRotated(t *testing.T) {
	page := &screen.Object{Key: "/registry/secrets/shop/db"}
	record := func(version int64, owner, password string) *keyspace.Record {
		value := fmt.Appendf(nil, `{"kind":"Secret","apiVersion":"v1","metadata":{"name":"db","labels":{"owner":%q}},"data":{"p":%q,"u":"dXNy"}}`, owner, password)
		return &keyspace.Record{Key: []byte(page.Key), Value: value, CreateRevision: 2, ModRevision: version + 1, Version: version}
	}
	addChanges(t.Context(), page, &objects.Reader{Prefixes: []string{"/registry"}}, []*keyspace.Record{record(3, "bob", "bmV3"), record(2, "bob", "b2xk"), record(1, "alice", "b2xk")})
	if !strings.Contains(page.Patch, "+  p: <3 bytes, changed>\n   u: <3 bytes>\n") || strings.Contains(page.Patch, "alice") {
		t.Error(page.Patch)
	}
}
