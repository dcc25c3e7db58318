package columns

import (
	"bufio"
	"bytes"
	"encoding/json"
	"os"
	"strings"
	"testing"
	"time"

	"github.com/etcdkit/etcdkit/internal/keyspace"
	"github.com/etcdkit/etcdkit/internal/kube"
	"github.com/etcdkit/etcdkit/objects"
)

// printed is an object with the cells that an API server computes for kubectl; see
// testdata/printers.
type printed struct {
	Value []byte
	Now   time.Time
	Cells []struct {
		Column string
		Wide   bool
		Text   string
	}
}

func linesOf[T any](t *testing.T, text []byte) (all []T) {
	t.Helper()
	lines := bufio.NewScanner(bytes.NewReader(text))
	lines.Buffer(nil, 1<<24)
	for lines.Scan() {
		var line T
		if err := json.Unmarshal(lines.Bytes(), &line); err != nil {
			t.Fatal(err)
		}
		all = append(all, line)
	}
	return all
}

// The columns of all cases must have the texts that kubectl shows.
func TestColumnsAreThoseOfKubectl(t *testing.T) {
	t.Parallel()
	cases, err := os.ReadFile("testdata/cases.jsonl")
	if err != nil {
		t.Fatal(err)
	}
	output, err := os.ReadFile("testdata/printed.jsonl")
	if err != nil {
		t.Fatal(err)
	}
	compare(t, cases, output)
}

func compare(t *testing.T, cases, output []byte) {
	t.Helper()
	inputs, all := strings.Split(strings.TrimSpace(string(cases)), "\n"), linesOf[printed](t, output)
	if len(inputs) != len(all) {
		t.Fatalf("%d cases, but %d results", len(inputs), len(all))
	}
	for i, want := range all {
		compareCells(t, inputs[i], want)
	}
}

func compareCells(t *testing.T, input string, want printed) {
	t.Helper()
	r, name := resourceOf(t, input)
	item := &objects.Item{Group: r.Group, Resource: r.GroupResource.Resource, Name: name, Record: &keyspace.Record{Key: []byte(name), Value: want.Value}}
	meta, err := item.Meta()
	if err != nil {
		t.Fatal(err)
	}
	table := NewTable(r, true)
	cells, err := table.Cells(item, Row{Name: name, Meta: meta, Now: want.Now})
	if err != nil {
		t.Fatal(err)
	}
	got := make(map[string]string)
	wide := make(map[string]bool)
	for i, c := range table.Columns {
		got[c.Title], wide[c.Title] = cells[i], c.Wide
	}
	for _, cell := range want.Cells {
		title := strings.ToLower(cell.Column)
		if text, ok := got[title]; !ok || text != cell.Text || wide[title] != cell.Wide {
			t.Errorf("%s %s: column %q is %q, want %q (there: %v, wide: %v)", r.Kind, name, title, text, cell.Text, ok, cell.Wide)
		}
	}
}

// resourceOf returns the resource and the name of the object in a case.
func resourceOf(t *testing.T, input string) (r objects.Resource, name string) {
	t.Helper()
	type object struct {
		Kind     string
		Metadata struct{ Name string }
	}
	var in struct {
		object
		Columns []struct {
			Name, JSONPath, Type string
			Priority             int
		}
		Object *object
	}
	if err := json.Unmarshal([]byte(input), &in); err != nil {
		t.Fatal(err)
	}
	if in.Object == nil {
		found, ok := kube.FindBuiltIn(in.Kind)
		if !ok {
			t.Fatalf("unknown kind %s", in.Kind)
		}
		return objects.Resource{Resource: found}, in.Metadata.Name
	}
	r.Custom, r.Kind, r.GroupResource = true, in.Object.Kind, kube.GroupResource{Group: "example.com", Resource: "widgets"}
	for _, c := range in.Columns {
		r.Columns = append(r.Columns, objects.Column{Name: c.Name, Path: c.JSONPath, Type: c.Type, Priority: c.Priority})
	}
	return r, in.Object.Metadata.Name
}
