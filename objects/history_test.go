package objects_test

import (
	"bytes"
	"cmp"
	"context"
	"errors"
	"fmt"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/etcdkit/etcdkit/internal/keyspace"
	"github.com/etcdkit/etcdkit/internal/kube"
	"github.com/etcdkit/etcdkit/objects"
)

const widgetKey = "/registry/example.com/widgets/w"

// records is a source with these records, compacted at a revision.
type records struct {
	all               []*keyspace.Record
	compacted, newest int64
}

func (s *records) Each(_ context.Context, _ keyspace.Range, _ func(*keyspace.Record) error) (int64, error) {
	return s.newest, nil
}

func (s *records) History(_ context.Context, r keyspace.Range, fn func(*keyspace.Record) error) (int64, error) {
	for _, rec := range s.all {
		if !strings.HasPrefix(string(rec.Key), r.Prefix) {
			continue
		}
		if err := fn(rec); err != nil {
			return 0, err
		}
	}
	return s.compacted, nil
}

func (s *records) Kubernetes(context.Context) ([]string, string, error) { return nil, "", nil }

// widget returns a revision of a custom resource that a manager has written.
func widget(created, revision, version int64, manager string) *keyspace.Record {
	return &keyspace.Record{Key: []byte(widgetKey), CreateRevision: created, ModRevision: revision, Version: version, Value: widgetValue(revision, manager)}
}

func widgetValue(revision int64, manager string) []byte {
	return fmt.Appendf(nil, `{"apiVersion":"example.com/v1","kind":"Widget","metadata":{"name":"w","managedFields":[`+
		`{"manager":"old","operation":"Update","time":"2026-01-01T00:00:00Z"},{"manager":%q,"operation":"Apply","time":%q}]},"spec":{"size":%d}}`,
		manager, second(revision).Format(time.RFC3339), revision)
}

func second(revision int64) time.Time { return time.Unix(1_800_000_000+revision, 0).UTC() }

func deletion(revision int64) *keyspace.Record {
	return &keyspace.Record{Key: []byte(widgetKey), ModRevision: revision, Deleted: true}
}

// lease returns a lease that was renewed at a revision.
func lease(revision int64) *keyspace.Record {
	return &keyspace.Record{Key: []byte("/registry/leases/kube-node-lease/n"), ModRevision: revision, Value: widgetValue(revision, "kubelet")}
}

func widgets() objects.Resource {
	return objects.Resource{GroupResource: kube.GroupResource{Group: "example.com", Resource: "widgets"}, Custom: true}
}

func events(t *testing.T, requests []keyspace.Request, sources ...*records) (got []string) {
	t.Helper()
	h := objects.History{Selection: objects.Selection{Resource: widgets(), Name: "w"}}
	for i, s := range sources {
		reader := &objects.Reader{Keys: s, Prefixes: []string{"/registry"}}
		if _, err := h.Add(t.Context(), fmt.Sprint(i), second(s.newest), reader); err != nil {
			t.Fatal(err)
		}
		h.AddRequests(t.Context(), "log", reader, requests)
	}
	for _, e := range h.Events("w") {
		line := fmt.Sprintf("%s %d", e.Action, e.Revision)
		if e.Revision == 0 {
			line = fmt.Sprintf("%s %d-%d", e.Action, e.After, e.Before)
		}
		if e.Writer != nil {
			line += " by " + e.Writer.Name
		}
		if e.Fields != nil {
			line += " " + strings.Join(e.Fields, ",")
		}
		if e.Missing > 0 || e.MayMiss {
			line += fmt.Sprintf(" missing %d %t", e.Missing, e.MayMiss)
		}
		if e.Action == objects.Deleted {
			line += fmt.Sprintf(" in %d-%d", cmp.Or(e.Earliest.Unix(), 0)-second(0).Unix(), cmp.Or(e.Latest.Unix(), 0)-second(0).Unix())
		}
		got = append(got, line)
	}
	return got
}

// A write that only removes fields does not change the time of its manager.
func TestHistoryShowsNoTimeOfAnEarlierWrite(t *testing.T) {
	t.Parallel()
	again := widget(10, 20, 2, "a")
	again.Value = bytes.Replace(widgetValue(10, "a"), []byte(`"operation":"Apply"`), []byte(`"operation":"Apply","fieldsV1":{}`), 1)
	h := objects.History{Selection: objects.Selection{Resource: widgets(), Name: "w"}}
	source := &records{newest: 20, all: []*keyspace.Record{widget(10, 10, 1, "a"), again}}
	if _, err := h.Add(t.Context(), "file", second(20), &objects.Reader{Keys: source, Prefixes: []string{"/registry"}}); err != nil {
		t.Fatal(err)
	}
	all := h.Events("w")
	if len(all) != 2 || !all[0].Time.Equal(second(10)) || all[1].Writer == nil || !all[1].Time.IsZero() || !all[1].Rewritten {
		t.Errorf("got %+v", all)
	}
}

// OpenShift has two prefixes, and an object is below one of them.
func TestAnObjectBelowOneOfTwoPrefixesIsNotDeleted(t *testing.T) {
	t.Parallel()
	h := objects.History{Selection: objects.Selection{Resource: widgets(), Name: "w"}}
	source := &records{newest: 40, all: []*keyspace.Record{widget(10, 10, 1, "a")}}
	if _, err := h.Add(t.Context(), "file", second(40), &objects.Reader{Keys: source, Prefixes: []string{"/openshift.io", "/registry"}}); err != nil {
		t.Fatal(err)
	}
	if all := h.Events("w"); len(all) != 1 || all[0].Action != objects.Created {
		t.Errorf("got %+v, want only the creation", all)
	}
}

func TestHistoriesOfTwoControlPlanesAreNotMixed(t *testing.T) {
	t.Parallel()
	other := widget(20, 20, 1, "b")
	other.Key = []byte("/tenant/example.com/widgets/w")
	h := objects.History{Selection: objects.Selection{Resource: widgets(), Name: "w"}}
	source := &records{newest: 40, all: []*keyspace.Record{widget(10, 10, 1, "a"), other}}
	if _, err := h.Add(t.Context(), "file", second(40), &objects.Reader{Keys: source, Prefixes: []string{"/registry", "/tenant"}}); !errors.Is(err, objects.ErrPrefixes) {
		t.Errorf("got %v, want ErrPrefixes", err)
	}
}

func TestHistory(t *testing.T) {
	t.Parallel()
	for name, tc := range map[string]struct {
		sources  []*records
		requests []keyspace.Request
		want     []string
	}{
		"everything is there": {
			sources: []*records{{newest: 40, all: []*keyspace.Record{widget(10, 10, 1, "a"), widget(10, 20, 2, "b"), lease(28), deletion(30), lease(31), lease(35)}}},
			want:    []string{"created 10 by a", "updated 20 by b spec.size", "deleted 30 in 28-31"},
		},
		"compacted": {
			sources: []*records{{newest: 40, compacted: 25, all: []*keyspace.Record{widget(10, 20, 5, "b"), widget(10, 30, 6, "old")}}},
			want:    []string{"updated 20 by b missing 4 false", "updated 30 by old spec.size"},
		},
		"two backups with a gap": {
			sources: []*records{
				{newest: 20, all: []*keyspace.Record{widget(10, 10, 1, "a"), widget(10, 20, 2, "b")}},
				{newest: 60, compacted: 50, all: []*keyspace.Record{widget(10, 50, 6, "c")}},
			},
			want: []string{"created 10 by a", "updated 20 by b spec.size", "updated 50 by c spec.size missing 3 false"},
		},
		"deleted between two backups": {
			sources: []*records{{newest: 25, all: []*keyspace.Record{widget(10, 10, 1, "a")}}, {newest: 60, compacted: 50}},
			want:    []string{"created 10 by a", "deleted 10-60 missing 0 true in 10-60"},
		},
		"created again between two backups": {
			sources: []*records{
				{newest: 25, all: []*keyspace.Record{widget(10, 10, 1, "a")}},
				{newest: 60, compacted: 50, all: []*keyspace.Record{widget(40, 45, 2, "b")}},
			},
			want: []string{"created 10 by a", "deleted 10-40 missing 0 true in 10-45", "updated 45 by b missing 1 false"},
		},
		"the log has more": {
			sources: []*records{{newest: 50, compacted: 40, all: []*keyspace.Record{widget(10, 30, 3, "c")}}},
			requests: []keyspace.Request{
				{Index: 1, Key: []byte(widgetKey), Value: widgetValue(10, "a")},
				{Index: 2, Key: []byte(widgetKey), Value: widgetValue(20, "b"), Expected: 10},
				{Index: 3, Key: []byte(widgetKey), Value: widgetValue(30, "c"), Expected: 20},
			},
			want: []string{"created 0-0 by a", "updated 10-0 by b spec.size", "updated 30 by c spec.size"},
		},
		"a refused request": {
			sources: []*records{{newest: 50, all: []*keyspace.Record{widget(10, 10, 1, "a"), widget(10, 20, 2, "b")}}},
			requests: []keyspace.Request{
				{Index: 1, Key: []byte(widgetKey), Value: widgetValue(10, "a")},
				{Index: 2, Key: []byte(widgetKey), Value: widgetValue(20, "b"), Expected: 10},
				{Index: 3, Key: []byte(widgetKey), Value: widgetValue(21, "x"), Expected: 10},
			},
			want: []string{"created 10 by a", "updated 20 by b spec.size"},
		},
	} {
		t.Run(name, func(t *testing.T) {
			t.Parallel()
			if got := events(t, tc.requests, tc.sources...); !slices.Equal(got, tc.want) {
				t.Errorf("got\n%s\nwant\n%s", strings.Join(got, "\n"), strings.Join(tc.want, "\n"))
			}
		})
	}
}

func TestARevisionIsDatedByItsOldestSource(t *testing.T) {
	t.Parallel()
	for _, taken := range [][]int64{{5, 9}, {9, 5}} {
		h := objects.History{Selection: objects.Selection{Resource: widgets(), Name: "w"}, Opaque: true}
		for _, at := range taken {
			reader := &objects.Reader{Keys: &records{all: []*keyspace.Record{widget(2, 2, 1, "a")}, newest: at}, Prefixes: []string{"/registry"}}
			if _, err := h.Add(t.Context(), fmt.Sprint(at), second(at), reader); err != nil {
				t.Fatal(err)
			}
		}
		if got := h.Events("w"); len(got) != 1 || !got[0].Latest.Equal(second(5)) {
			t.Errorf("sources %v: %+v, want one event before %s", taken, got, second(5))
		}
	}
}
