package objects_test

import (
	"fmt"
	"math/rand/v2"
	"reflect"
	"slices"
	"testing"

	"github.com/etcdkit/etcdkit/internal/keyspace"
	"github.com/etcdkit/etcdkit/objects"
)

// randomBackups returns overlapping sources with gaps between them, oldest first. Some revisions cannot be decoded, and
// some change nothing.
func randomBackups(rng *rand.Rand) (all []*records) {
	var written []*keyspace.Record
	created, version := int64(0), int64(0)
	for revision := int64(2); revision < 40; revision++ {
		switch n := rng.IntN(8); {
		case n == 0 && version > 0:
			written, version = append(written, deletion(revision)), 0
		case n < 5:
			version++
			if version == 1 {
				created = revision
			}
			written = append(written, widget(created, revision, version, fmt.Sprint("m", rng.IntN(2))))
			if last := len(written) - 1; rng.IntN(6) == 0 {
				written[last].Value = []byte("{")
			} else if version > 1 && rng.IntN(3) == 0 {
				written[last].Value = written[last-1].Value
			}
		}
		if rng.IntN(3) > 0 {
			continue
		}
		s := &records{compacted: revision - rng.Int64N(6), newest: revision}
		for i, r := range written {
			isLast := i == len(written)-1 || written[i+1].ModRevision > s.compacted
			if r.ModRevision > s.compacted || (isLast && !r.Deleted) {
				s.all = append(s.all, r)
			}
		}
		all = append(all, s)
	}
	return all
}

// readNeeded adds sources from the newest one for as long as they are needed, and returns how many those were.
func readNeeded(t *testing.T, limit int, sources []*records) (h *objects.History, read int) {
	t.Helper()
	h = &objects.History{Selection: objects.Selection{Resource: widgets(), Name: "w"}, Limit: limit}
	for i, s := range slices.Backward(sources) {
		if !h.Needs(s.newest) {
			break
		}
		if _, err := h.Add(t.Context(), fmt.Sprint(i), second(s.newest), &objects.Reader{Keys: s, Prefixes: []string{"/registry"}}); err != nil {
			t.Fatal(err)
		}
		read++
	}
	return h, read
}

func TestALimitSelectsTheLastEventsOfTheWholeHistory(t *testing.T) {
	t.Parallel()
	all, needed := 0, 0
	for seed := range uint64(60) {
		sources := randomBackups(rand.New(rand.NewPCG(seed, 1)))
		whole, _ := readNeeded(t, 0, sources)
		want := whole.Events("w")
		for _, limit := range []int{1, 2, 3, 5, 100} {
			h, read := readNeeded(t, limit, sources)
			got := h.Events("w")
			if len(got) < min(limit, len(want)) || len(got) > len(want) || !reflect.DeepEqual(got, want[len(want)-len(got):]) {
				t.Fatalf("seed %d, limit %d: got\n%+v\nwant the end of\n%+v", seed, limit, got, want)
			}
			if limit == 1 {
				all, needed = all+len(sources), needed+read
			}
		}
	}
	if needed > all/2 {
		t.Errorf("the last event needs %d of %d sources", needed, all)
	}
}

func TestALimitEndsTheDecoding(t *testing.T) { // counts the allocations of the process
	source := &records{newest: 5000}
	for revision := range source.newest {
		source.all = append(source.all, widget(1, revision+1, revision+1, "a"))
	}
	h, _ := readNeeded(t, 1, []*records{source})
	if n := testing.AllocsPerRun(1, func() { h.Events("w") }); n > float64(source.newest) {
		t.Errorf("the last of %d revisions takes %.0f allocations", source.newest, n)
	}
}
