package browse_test

import (
	"fmt"
	"strings"
	"testing"
	"time"

	clientv3 "go.etcd.io/etcd/client/v3"

	"github.com/etcdkit/etcdkit/internal/etcd/embedded"
	"github.com/etcdkit/etcdkit/internal/keyspace"
	"github.com/etcdkit/etcdkit/objects"
	"github.com/etcdkit/etcdkit/objects/browse"
	"github.com/etcdkit/etcdkit/test/support/etcdtest"
)

// readerOf starts an etcd with these keys and values.
func readerOf(t *testing.T, pairs map[string]string) *objects.Reader {
	t.Helper()
	client := etcdtest.Client(t, etcdtest.Start(t, embedded.Options{}).Endpoints()...)
	var puts []clientv3.Op
	left := len(pairs)
	for key, value := range pairs {
		puts = append(puts, clientv3.OpPut(key, value))
		left--
		if left%keyspace.MaxVersions == 0 {
			if _, err := client.Txn(t.Context()).Then(puts...).Commit(); err != nil {
				t.Fatal(err)
			}
			puts = nil
		}
	}
	return &objects.Reader{Keys: &keyspace.Cluster{Client: client}, Prefixes: []string{"/registry"}}
}

func textOf(l *browse.List) (text string) {
	for _, r := range l.Rows {
		for _, c := range r.Cells {
			text += c.Text + "|"
		}
		text += "\n"
	}
	return text
}

func TestEveryKeyIsInOneList(t *testing.T) {
	t.Parallel()
	r := readerOf(t, map[string]string{
		"/registry/secrets/shop/clear":  `{"kind":"Secret","apiVersion":"v1","metadata":{"name":"clear","creationTimestamp":"1970-01-01T00:00:10Z"},"type":"Opaque","data":{"a":"aHVudGVy"}}`,
		"/registry/secrets/shop/closed": "k8s:enc:aescbc:v1:key1:" + strings.Repeat("\x81", 64),
		"/registry/secrets/shop/broken": "k8s\x00\xff",
		"/app/a":                        "hunter", "/app/b/c": "hunter", "top": "hunter", "/": "hunter",
		"/openshift.io/oauth/accesstokens/hunter": "", "/registry/oauth/accesstokens/hunter": "",
	})
	groups, err := browse.Groups(t.Context(), r)
	if want := "secrets|3|3|2|\n(other keys)|2|2|2|\n/app/|2|2|2|\n/openshift.io/|1|1|2|\noauth|1|1|2|\n"; err != nil || textOf(groups) != want {
		t.Fatalf("%v; got\n%s", err, textOf(groups))
	}
	all := ""
	for _, group := range groups.Rows {
		list, err := browse.Members(t.Context(), r, browse.Query{Group: group.Name}, time.Unix(70, 0))
		if err != nil || len(list.Rows) != int(group.Cells[1].Value) || len(list.Columns) != len(list.Rows[0].Cells) {
			t.Fatalf("%s: %v, %+v", group.Name, err, list)
		}
		all += textOf(list)
		list, err = browse.Members(t.Context(), r, browse.Query{Group: group.Name, Filter: "hunter"}, time.Time{})
		if err != nil || len(list.Rows) > 0 {
			t.Errorf("%s: a filter can confirm a secret: %v", group.Name, err)
		}
	}
	for text, want := range map[string]bool{"shop|clear|Opaque|1|60s|": true, "shop|closed|(encrypted)|": true, "shop|broken|(unreadable)|": true, "hunter": false} {
		if strings.Contains(all, text) != want {
			t.Errorf("%q: want %v in\n%s", text, want, all)
		}
	}
}

func TestAFilterSearchesBeyondTheLimit(t *testing.T) {
	t.Parallel()
	pairs := map[string]string{"a/last": ""}
	for i := range browse.MaxRows {
		pairs[fmt.Sprint("a/", i)] = ""
	}
	r := readerOf(t, pairs)
	for filter, want := range map[string]int{"": browse.MaxRows, "LAST": 1} {
		list, err := browse.Members(t.Context(), r, browse.Query{Group: "a/", Filter: filter}, time.Time{})
		if err != nil {
			t.Fatal(err)
		}
		if len(list.Rows) != want || list.More != (filter == "") {
			t.Errorf("%q: %d rows, more: %v", filter, len(list.Rows), list.More)
		}
	}
}

func TestTheNewestEventComesFirst(t *testing.T) {
	t.Parallel()
	now, pairs := time.Unix(1e9, 0), map[string]string{}
	for name, age := range map[string]time.Duration{"a": 50 * time.Hour, "b": 72 * time.Second, "c": 5*time.Minute + 30*time.Second} {
		pairs["/registry/events/shop/"+name] = fmt.Sprintf(`{"kind":"Event","apiVersion":"v1","metadata":{"name":%q},"firstTimestamp":%[2]q,"lastTimestamp":%[2]q}`,
			name, now.Add(-age).UTC().Format(time.RFC3339))
	}
	list, err := browse.Members(t.Context(), readerOf(t, pairs), browse.Query{Group: "ev"}, now)
	if err != nil || len(list.Rows) != 3 || list.Rows[0].Name != "events shop/b" || list.Rows[2].Name != "events shop/a" {
		t.Errorf("%v, %+v", err, list)
	}
}
