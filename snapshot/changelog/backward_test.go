package changelog_test

import (
	"bytes"
	"context"
	"errors"
	"fmt"
	"io"
	"strings"
	"testing"
	"testing/iotest"
	"time"

	"github.com/etcdkit/etcdkit/internal/mvccdb"
	"github.com/etcdkit/etcdkit/snapshot/changelog"
	"github.com/etcdkit/etcdkit/snapshot/codec"
	"github.com/etcdkit/etcdkit/snapshot/store"
	"github.com/etcdkit/etcdkit/test/support/need"
)

// largeLog stores the revisions 11 to 20 in segments of two, with 6 MiB each, so two segments are one part.
func largeLog(t *testing.T) (*changelog.Log, []*changelog.Manifest) {
	t.Helper()
	log, value := &changelog.Log{Repository: store.NewFolder(t.TempDir()), ClusterID: cluster, Lineage: "l"}, strings.Repeat("x", 3<<20)
	var all []*changelog.Manifest
	for at := (changelog.Origin{ClusterID: cluster, Lineage: "l", First: 11}); at.First < 20; at.First += 2 {
		var data bytes.Buffer
		w, err := changelog.NewSegment(&data, at, changelog.Writer{Run: run}, codec.Codec{})
		fail(t, err)
		for rev := at.First; rev < at.First+2; rev++ {
			fail(t, errors.Join(w.Event(change(t, rev, 0, "a", value)), w.Mark(changelog.Mark{Revision: rev, From: start, To: start})))
		}
		m, err := w.Seal()
		fail(t, err)
		fail(t, m.Store(t.Context(), log.Repository, &data))
		all, at.Previous = append(all, m), m.StoredSHA256
	}
	return log, all
}

// backward returns the revisions in the order in which they were read. between is called after each part.
func backward(t *testing.T, log *changelog.Log, after, upTo int64, between func() error) (order string, err error) {
	t.Helper()
	err = log.Backward(t.Context(), after, upTo, func(r *mvccdb.Record) error {
		order += fmt.Sprint(r.Rev.Main, " ")
		return nil
	}, func(int64, int64) error { return nil }, func() error {
		order += "| "
		return between()
	})
	return order, err
}

func TestBackwardReadsEachChangeOnceWhileSegmentsAreMerged(t *testing.T) {
	t.Parallel()
	need.FirstTier(t)
	log, _ := largeLog(t)
	merged := 0
	for _, state := range []string{"while it is merged", "from a pack"} {
		order, err := backward(t, log, 11, 19, func() error {
			n, err := log.Merge(t.Context(), time.Now().Add(2*time.Hour), run)
			merged += n
			return err
		})
		if want := "17 18 19 | 13 14 15 16 | 12 | "; err != nil || order != want || merged == 0 {
			t.Errorf("%s: %v, %d merged, read %q; want %q", state, err, merged, order, want)
		}
	}
}

// Only the revisions before the oldest damage can be restored, so that is the damage to report.
func TestBackwardNamesTheOldestDamage(t *testing.T) {
	t.Parallel()
	log, segments := largeLog(t)
	for _, m := range []*changelog.Manifest{segments[1], segments[4]} {
		fail(t, log.Repository.Delete(t.Context(), m.DataKey()))
		_, err := log.Repository.Put(t.Context(), m.DataKey(), bytes.NewReader(make([]byte, m.StoredBytes)), store.PutOptions{})
		fail(t, err)
	}
	order, err := backward(t, log, 10, 20, func() error { return nil })
	if !errors.Is(err, changelog.ErrDamaged) || !strings.Contains(err.Error(), segments[1].Name) || !strings.Contains(err.Error(), "up to revision 12") || strings.Contains(order, "|") {
		t.Errorf("%v, after %q", err, order)
	}
}

// forger sends a changed beginning of each segment once, and then claims that the segment is gone.
type forger struct {
	store.Store
	sent map[string]bool
}

func (f forger) Get(ctx context.Context, key string) (io.ReadCloser, int64, error) {
	body, size, err := f.Store.Get(ctx, key)
	if err != nil || size < 1<<20 || f.sent[key] {
		return body, size, err
	}
	f.sent[key] = true
	data, err := io.ReadAll(body)
	forged := bytes.Replace(data[:size*3/4], []byte("xxxxxx"), []byte("FORGED"), 1)
	return io.NopCloser(io.MultiReader(bytes.NewReader(forged), iotest.ErrReader(store.ErrNotExist))), size, errors.Join(err, body.Close())
}

// Entries count only after the hash of their segment was checked. A second read never continues a failed one, because a store could
// forge the first.
func TestChangesOfABrokenReadNeverCount(t *testing.T) {
	t.Parallel()
	log, _ := largeLog(t)
	log.Repository = forger{log.Repository, map[string]bool{}}
	forged := false
	err := log.Each(t.Context(), 10, 12, func(r *mvccdb.Record) error {
		forged = forged || bytes.HasPrefix(r.Value, []byte("FORGED"))
		return nil
	}, func(int64, int64) error { return nil })
	if !forged || err == nil {
		t.Errorf("forged: %v, error: %v; want an error after the forged change", forged, err)
	}
}
