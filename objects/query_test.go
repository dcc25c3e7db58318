package objects

import (
	"context"
	"errors"
	"maps"
	"os"
	"reflect"
	"slices"
	"strings"
	"testing"

	"github.com/etcdkit/etcdkit/internal/keyspace"
	"github.com/etcdkit/etcdkit/internal/mvccdb"
)

// memory is a keyspace with these keys and values.
type memory struct {
	keyspace.Source
	values map[string]string
}

func (m memory) Each(_ context.Context, r keyspace.Range, fn func(*keyspace.Record) error) (int64, error) {
	for _, key := range slices.Sorted(maps.Keys(m.values)) {
		if key == r.Prefix || (!r.Exact && strings.HasPrefix(key, r.Prefix)) {
			if err := fn(&keyspace.Record{Key: []byte(key), Value: []byte(m.values[key])}); err != nil {
				return 1, err
			}
		}
	}
	return 1, nil
}

// mixed reads the keyspace of a real API server.
func mixed(t *testing.T) *Reader {
	file, err := os.Open("../secrets/testdata/kube/mixed.db")
	if err != nil {
		t.Fatal(err)
	}
	t.Cleanup(func() { _ = file.Close() })
	info, err := file.Stat()
	if err != nil {
		t.Fatal(err)
	}
	db, err := mvccdb.Open(file, info.Size())
	if err != nil {
		t.Fatal(err)
	}
	return &Reader{Keys: &keyspace.File{DB: db}, Prefixes: []string{"/registry"}}
}

// get returns the names that a command line selects, and its error.
func get(t *testing.T, r *Reader, namespace, labels string, args ...string) (all []string, err error) {
	t.Helper()
	targets, err := ParseTargets(args)
	if err != nil {
		return nil, err
	}
	selector, err := ParseLabelSelector(labels)
	if err != nil {
		return nil, err
	}
	skip := func(err error) { all = append(all, err.Error()) }
	selections, err := r.Select(t.Context(), targets, namespace, skip)
	if err != nil {
		return nil, err
	}
	_, err = r.Get(t.Context(), Query{Selections: selections, Labels: selector}, func(i *Item) error {
		all = append(all, strings.TrimPrefix(i.Namespace+"/"+i.ShownName(), "/"))
		return nil
	}, skip)
	return all, err
}

func TestArgumentsMeanWhatTheyMeanToKubectl(t *testing.T) {
	t.Parallel()
	r := mixed(t)
	for _, tc := range []struct {
		args, namespace, labels string
		want                    string // names, with a space between them
		err                     string
	}{
		{args: "namespaces", want: "default kube-node-lease kube-public kube-system payments team-a team-b"},
		{args: "ns default team-a", want: "default team-a"},
		{args: "Namespace/default", namespace: "team-a", want: "default"},
		{args: "deploy,cm", namespace: "team-a", want: "team-a/web team-a/app"},
		{args: "deployments.v1.apps/web cm/app", namespace: "team-a", want: "team-a/web team-a/app"},
		{args: "cm app", want: "team-a/app"},
		{args: "widgets", want: "team-a/w1 team-a/w2"},
		{args: "widget.example.com w1", namespace: "team-a", want: "team-a/w1"},
		{args: "masterleases", want: "192.0.2.2"},
		{args: "/registry/services/specs/default/kubernetes", want: "default/kubernetes"},
		{args: "svc", labels: "component=apiserver,!x", want: "default/kubernetes"},
		{args: "svc", labels: "component!=apiserver"},
		{args: "widgets", labels: "none", want: "decode /registry/example.com/widgets/team-a/w2: encrypted by secretbox with key sb-2026"},
		{args: "pods", namespace: "team-a"},
		{args: "pods", namespace: "team-c", err: `namespace "team-c" not found`},
		{args: "cm app nope", namespace: "team-a", want: "team-a/app", err: `configmaps "nope" not found in namespace team-a`},
		{args: "ns nope", namespace: "default", err: `namespace "nope" not found`},
		{args: "/registry/pods/a/b", err: "key /registry/pods/a/b not found"},
		{args: "/other/a", err: "key /other/a does not begin with /registry/, where Kubernetes stores its objects"},
		{args: "pdos", err: `unknown resource "pdos"`},
		{args: ".apps", err: `unknown resource ".apps"`},
		{args: "cm svc/web", err: errMixedTargets.Error()},
		{args: "/registry/a cm/web", err: errMixedTargets.Error()},
		{args: "cm/", err: `invalid object "cm/": want RESOURCE/NAME`},
		{args: "cm,,svc", err: `invalid list of resources "cm,,svc": a name is missing`},
	} {
		t.Run(tc.args+" "+tc.labels, func(t *testing.T) {
			got, err := get(t, r, tc.namespace, tc.labels, strings.Fields(tc.args)...)
			if strings.Join(got, " ") != tc.want || (err == nil && tc.err != "") || (err != nil && err.Error() != tc.err) {
				t.Errorf("got %q and %v; want %q and %s", got, err, tc.want, tc.err)
			}
		})
	}
}

func TestAnUnknownResourceListsThosePresent(t *testing.T) {
	t.Parallel()
	_, err := get(t, mixed(t), "", "", "pdos")
	unknown, ok := errors.AsType[*UnknownResourceError](err)
	if !ok || !slices.Contains(unknown.Known, "pods") || slices.Contains(unknown.Present, "pods") || !slices.Contains(unknown.Present, "widgets.example.com") {
		t.Errorf("got %#v", unknown)
	}
}

// OpenShift has two prefixes, and some hosts have a control plane below another one.
func TestObjectsOfSeveralPrefixes(t *testing.T) {
	t.Parallel()
	const object = `{"kind":"X","apiVersion":"v1"}`
	r := &Reader{Prefixes: []string{"/registry", "/registry/tenant-b", "/openshift.io"}, Keys: memory{values: map[string]string{
		"/registry/namespaces/a":                         object,
		"/registry/tenant-b/namespaces/b":                object,
		"/openshift.io/routes/a/r":                       object,
		"/openshift.io/oauth/accesstokens/sha256~public": object,
		"/openshift.io/oauth/accesstokens/MARKER":        "k8s\x00\xff",
	}}}
	for args, want := range map[string][]string{
		"ns":                {"a", "b"},
		"routes":            {"a/r"},
		"oauthaccesstokens": {"<6 bytes>", "sha256~public"},
		"/openshift.io/oauth/accesstokens/MARKER": {"<6 bytes>"},
	} {
		if got, err := get(t, r, "", "", args); err != nil || !reflect.DeepEqual(got, want) {
			t.Errorf("%s: got %q and %v, want %q", args, got, err, want)
		}
	}
	if found, err := r.FindResource(t.Context(), "routes", func(err error) { t.Error(err) }); err != nil || !found.Namespaced || found.Group != "route.openshift.io" {
		t.Errorf("routes: got %+v and %v", found, err)
	}
	if got, _ := get(t, r, "", "x", "oauthaccesstokens"); len(got) != 1 || strings.Contains(got[0], "MARKER") {
		t.Errorf("a token that does not decode: got %q", got)
	}
}
