package changelog_test

import (
	"context"
	"crypto/sha256"
	"encoding/json"
	"errors"
	"fmt"
	"io"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/etcdkit/etcdkit/snapshot/changelog"
	"github.com/etcdkit/etcdkit/snapshot/store"
)

// A log is copied again and again while it grows, and while its segments are merged.
func TestACopiedLogIsTheSame(t *testing.T) {
	t.Parallel()
	from, to := store.NewFolder(t.TempDir()), store.NewFolder(t.TempDir())
	all := stored(t, from, "l")
	_, err := from.Put(t.Context(), all[0].Key()+".minisig", strings.NewReader("signature"), store.PutOptions{})
	fail(t, err)
	fail(t, changelog.Idle{ClusterID: cluster, Lineage: "l"}.Store(t.Context(), from))
	log := &changelog.Log{Repository: from, ClusterID: cluster, Lineage: "l"}
	want, err := changes(t.Context(), log, 10, 40)
	fail(t, err)
	later := start.Add(2 * time.Hour)
	check := func(when string, segments int) {
		t.Helper()
		copied, err := (&changelog.Log{Repository: from, ClusterID: cluster}).Copy(t.Context(), changelog.CopyOptions{From: from, To: to, Now: later})
		if err != nil || copied.Segments != segments || copied.Revision != 40 || (copied.Bytes > 0) != (segments > 0) {
			t.Fatalf("%s: %+v, %v; want %d segments up to revision 40", when, copied, err, segments)
		}
		got, err := changes(t.Context(), &changelog.Log{Repository: to, ClusterID: cluster, Lineage: "l"}, 10, 40)
		if err != nil || !slices.Equal(got, want) {
			t.Fatalf("%s: %v, %v; want %v", when, got, err, want)
		}
	}
	names := func(repo store.Store) (keys []string) {
		objects, err := repo.List(t.Context(), changelog.Folder(cluster))
		fail(t, err)
		for _, o := range objects {
			keys = append(keys, o.Key)
		}
		return keys
	}
	check("at first", 3)
	check("again", 0)
	rewrite(t, from, all[1].DataKey(), func(data string) string { return data + "x" })
	check("after the source was damaged", 0)
	rewrite(t, from, all[1].DataKey(), func(data string) string { return strings.TrimSuffix(data, "x") })
	if a, b := names(from), names(to); !slices.Equal(a, b) {
		t.Errorf("copied %q, want %q", b, a)
	}
	_, err = log.Merge(t.Context(), later, run)
	fail(t, err)
	check("after a merge", 2)
	if a, b := names(from), names(to); !slices.Equal(a, b) {
		t.Errorf("after a merge: copied %q, want %q", b, a)
	}
}

// Damaged segments are named, and the others are copied.
func TestADamagedSegmentIsNotCopied(t *testing.T) {
	t.Parallel()
	for _, merged := range []bool{false, true} {
		for name, change := range map[string]func(data string) string{
			"shorter":       func(data string) string { return data[:len(data)-1] },
			"longer":        func(data string) string { return data + "x" },
			"a changed bit": func(data string) string { return "x" + data[1:] },
		} {
			from, to := store.NewFolder(t.TempDir()), store.NewFolder(t.TempDir())
			all := stored(t, from, "l")
			log := &changelog.Log{Repository: from, ClusterID: cluster}
			damaged, left := all[0].DataKey(), 2
			if merged {
				_, err := log.Merge(t.Context(), start.Add(2*time.Hour), run)
				fail(t, err)
				damaged, left = changelog.Folder(cluster)+strings.Replace(all[0].Name, "020-", "030-", 1)+".pack", 1
			}
			rewrite(t, from, damaged, change)
			copied, err := log.Copy(t.Context(), changelog.CopyOptions{From: from, To: to, Now: start})
			if !errors.Is(err, changelog.ErrDamaged) || !strings.Contains(err.Error(), "0000000000000000011-") || copied.Segments != left {
				t.Errorf("%s, merged %t: %+v, %v; want ErrDamaged with the name, and %d copied", name, merged, copied, err, left)
			}
			if _, err := to.Stat(t.Context(), damaged); !errors.Is(err, store.ErrNotExist) {
				t.Errorf("%s, merged %t: the damaged data was copied: %v", name, merged, err)
			}
		}
	}
}

// rewrite changes the content of an object.
func rewrite(t *testing.T, repo store.Store, key string, change func(string) string) {
	t.Helper()
	body, _, err := repo.Get(t.Context(), key)
	fail(t, err)
	var data strings.Builder
	_, err = io.Copy(&data, body)
	fail(t, errors.Join(err, body.Close()))
	_, err = repo.Put(t.Context(), key, strings.NewReader(change(data.String())), store.PutOptions{})
	fail(t, err)
}

// growing is a repository that calls grow after its log was listed.
type growing struct {
	store.Store
	grow func()
}

func (g growing) List(ctx context.Context, prefix string) ([]store.Object, error) {
	if strings.HasSuffix(prefix, "/") {
		defer g.grow()
	}
	return g.Store.List(ctx, prefix)
}

// With a later Idle, the copy would seem to have lost its last segments. Without any, it would lack the ends of earlier windows.
func TestTheCopyOfAGrowingLogHasTheIdleOfItsEnd(t *testing.T) {
	t.Parallel()
	source, to := store.NewFolder(t.TempDir()), store.NewFolder(t.TempDir())
	storeIdle := func(revision int64) {
		fail(t, changelog.Idle{ClusterID: cluster, Lineage: "l", Until: changelog.Mark{Revision: revision}}.Store(t.Context(), source))
	}
	from := growing{source, func() {
		stored(t, source, "l")
		storeIdle(40)
	}}
	last := stored(t, source, "l")[2]
	fail(t, errors.Join(source.Delete(t.Context(), last.Key()), source.Delete(t.Context(), last.DataKey())))
	storeIdle(30)
	_, err := (&changelog.Log{Repository: source, ClusterID: cluster}).Copy(t.Context(), changelog.CopyOptions{From: from, To: to, Now: start})
	fail(t, err)
	if got := (&changelog.Log{Repository: to, ClusterID: cluster, Lineage: "l"}).LastIdle(t.Context()); got == nil || got.Revision != 30 {
		t.Errorf("the Idle of the copy ends with %+v, want revision 30", got)
	}
}

// The Idle of a copy arrives last, even if it is outdated.
func TestACopyHasTheSameLastWriter(t *testing.T) {
	t.Parallel()
	from, to := store.NewFolder(t.TempDir()), store.NewFolder(t.TempDir())
	last := stored(t, from, "l")[2]
	for _, tc := range []struct {
		lineage string
		until   changelog.Mark
		counts  bool
	}{
		{"l", changelog.Mark{Revision: last.Last - 1}, false},
		{"l", changelog.Mark{Revision: last.Last}, true},
		{"earlier", changelog.Mark{Revision: 99, To: start.Add(-time.Hour)}, false},
		{"later", changelog.Mark{Revision: 2, To: start.Add(24 * time.Hour)}, true},
	} {
		fail(t, changelog.Idle{ClusterID: cluster, Lineage: tc.lineage, Until: tc.until, Lock: "idle"}.Store(t.Context(), from))
		_, err := (&changelog.Log{Repository: from, ClusterID: cluster}).Copy(t.Context(), changelog.CopyOptions{From: from, To: to, Now: start})
		fail(t, err)
		objects, err := to.List(t.Context(), "")
		fail(t, err)
		if _, lock, _ := changelog.LastLock(t.Context(), to, cluster, objects); (lock == "idle") != tc.counts {
			t.Errorf("%+v: the last writer had the lock %q", tc, lock)
		}
	}
}

// replacing is a repository whose Idle is replaced when it is read.
type replacing struct {
	store.Store
	replace func()
}

func (r replacing) Get(ctx context.Context, key string) (io.ReadCloser, int64, error) {
	if strings.HasSuffix(key, "idle.json") {
		r.replace()
	}
	return r.Store.Get(ctx, key)
}

func TestAnIdleIsCopiedWithItsOwnSignature(t *testing.T) {
	t.Parallel()
	from, to, key := store.NewFolder(t.TempDir()), store.NewFolder(t.TempDir()), changelog.Folder(cluster)+"idle.json"
	put := func(key, text string) {
		_, err := from.Put(t.Context(), key, strings.NewReader(text), store.PutOptions{})
		fail(t, err)
	}
	put(key, "old")
	put(key+".minisig", "signature of new")
	log := &changelog.Log{Repository: replacing{from, func() { put(key, "new") }}, ClusterID: cluster}
	_, err := log.Copy(t.Context(), changelog.CopyOptions{From: from, To: to, Now: start})
	fail(t, err)
	rewrite(t, to, key, func(got string) string {
		if got != "new" {
			t.Errorf("copied %q with the signature of new", got)
		}
		return got
	})
}

// Whoever can only add objects to the source must not be able to delete segments, there or in a copy.
func TestAForgedPackDeletesNoSegment(t *testing.T) {
	t.Parallel()
	from, to := store.NewFolder(t.TempDir()), store.NewFolder(t.TempDir())
	all, log := stored(t, from, "l"), &changelog.Log{Repository: from, ClusterID: cluster}
	forged := *all[0]
	data := strings.Repeat("x", int(forged.StoredBytes))
	forged.StoredSHA256 = fmt.Sprintf("%x", sha256.Sum256([]byte(data)))
	raw, err := json.Marshal(map[string]any{"schema": changelog.Schema, "segments": []any{forged}})
	fail(t, err)
	for suffix, content := range map[string]string{".pack": data, ".pack.json": string(raw)} {
		_, err := from.Put(t.Context(), changelog.Folder(cluster)+forged.Name+suffix, strings.NewReader(content), store.PutOptions{})
		fail(t, err)
	}
	_, err = log.Copy(t.Context(), changelog.CopyOptions{From: from, To: to, Now: start})
	_, mergeErr := log.Merge(t.Context(), start, run)
	fail(t, errors.Join(err, mergeErr))
	for _, repo := range []store.Store{from, to} {
		if _, err := repo.Stat(t.Context(), all[0].DataKey()); err != nil {
			t.Error(err)
		}
	}
}
