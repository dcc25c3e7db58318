package columns

import (
	"slices"
	"strings"
	"testing"

	"github.com/etcdkit/etcdkit/internal/keyspace"
	"github.com/etcdkit/etcdkit/internal/kube"
	"github.com/etcdkit/etcdkit/objects"
)

func widgets(paths ...string) objects.Resource {
	r := objects.Resource{
		Custom:        true,
		GroupResource: kube.GroupResource{Group: "example.com", Resource: "widgets"},
	}
	for _, path := range paths {
		r.Columns = append(r.Columns, objects.Column{Name: path, Path: path, Type: "string"})
	}
	return r
}

// A column reads only the field that its path begins with, or all fields if that can be any.
func TestCustomColumnsReadWhatTheyNeed(t *testing.T) {
	t.Parallel()
	object := `{"apiVersion":"example.com/v1","kind":"Widget","metadata":{"name":"w","labels":{"a":"label"}},"spec":{"a":"spec","l":[{"n":1,"v":"x"}]},"status":{"a":"state","b":"only"}}`
	item := &objects.Item{Record: &keyspace.Record{Key: []byte("/registry/example.com/widgets/default/w"), Value: []byte(object)}}
	for path, want := range map[string]string{
		".metadata.labels.a": "label", ".spec.a": "spec", ".spec['a']": "spec", ".status.a": "state", ".kind": "Widget", ".spec.l[?(@.n==1)].v": "x",
		"..v": "x", ".*.b": "only", "['status'].a": "state",
		"range .missing}{[0]": "", // package jsonpath panics
	} {
		meta, err := item.Meta()
		if err != nil {
			t.Fatal(err)
		}
		cells, err := NewTable(widgets(path), false).Cells(item, Row{Name: "w", Meta: meta})
		if err != nil || !slices.Equal(cells, []string{"w", want}) {
			t.Errorf("%s: got %q (%v), want %q", path, cells, err, want)
		}
	}
	if table := NewTable(widgets(), false); table.decodes {
		t.Error("a table without columns of its own decodes more than the metadata")
	}
}

// The results of a hostile path could be many times larger than the object.
func TestPathsThatMultiplyAreOmitted(t *testing.T) {
	t.Parallel()
	for _, path := range []string{"..a..a..a..a", ".a" + strings.Repeat("[0,0]", 40)} {
		if table := NewTable(widgets(path), false); len(table.Columns) != 1 {
			t.Errorf("the table has a column for %s", path)
		}
	}
}
