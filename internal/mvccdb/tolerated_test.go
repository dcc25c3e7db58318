package mvccdb_test

import (
	"bytes"
	"encoding/binary"
	"os"
	"path/filepath"
	"strings"
	"testing"

	bolt "go.etcd.io/bbolt"

	"github.com/etcdkit/etcdkit/internal/mvccdb"
)

// The repair in etcd-io/etcd#13406 lowers the numbers of elements of branch pages.
func TestWhatBoltReadsIsAtMostAWarning(t *testing.T) {
	t.Parallel()
	good := kubernetes(t)
	leaf, branch := pagesOf(good)
	fewer := func(page int) []byte {
		return patch(good, page*pageSize+10, binary.LittleEndian.AppendUint16(nil, binary.LittleEndian.Uint16(good[page*pageSize+10:])-1)...)
	}
	rewrite := func(change func(value []byte) []byte) []byte {
		return edit(t, func(tx *bolt.Tx) error {
			b := tx.Bucket([]byte(mvccdb.KeyBucket))
			key, value := b.Cursor().First()
			value = change(bytes.Clone(value))
			if value == nil {
				key, _ = b.Cursor().Last()
				c := b.Cursor()
				c.Seek(key)
				c.Prev()
				return c.Delete()
			}
			return b.Put(key, value)
		})
	}
	for name, tc := range map[string]struct {
		bytes []byte
		want  string // "" if there is no warning
	}{
		"a leaf with an element less":   {fewer(leaf), "a gap of 16 bytes"},
		"a branch with an element less": {fewer(branch), "a gap of 16 bytes"},
		"an emptied leaf":               {patch(good, leaf*pageSize+10, make([]byte, pageSize-10)...), "has no elements"},
		"unknown flags":                 {patch(good, leaf*pageSize+16, 4), "unknown flags"},
		"a removed revision":            {rewrite(func([]byte) []byte { return nil }), "are missing"},
		"an explicit empty field":       {rewrite(func(v []byte) []byte { return append(v, 0x30, 0) }), ""},
	} {
		t.Run(name, func(t *testing.T) {
			r, err := checkBytes(t, tc.bytes)
			if err != nil || !r.Good() {
				t.Fatalf("%v, %v; want no damage", r, err)
			}
			text := ""
			for _, d := range r.Warnings {
				text += d.Error()
			}
			if (text == "") != (tc.want == "") || !strings.Contains(text, tc.want) {
				t.Errorf("warnings %q, want %q", text, tc.want)
			}
			path := filepath.Join(t.TempDir(), "db")
			if err := os.WriteFile(path, tc.bytes, 0o600); err != nil {
				t.Fatal(err)
			}
			byBolt, err := readByEtcd(path)
			elements := 0
			for _, b := range r.Buckets {
				elements += b.Elements
			}
			if err != nil || len(byBolt) != elements {
				t.Errorf("bbolt reads %d elements (%v), the check %d", len(byBolt), err, elements)
			}
			if s := stream(t, tc.bytes, 32<<10); s.DamageCount > 0 || s.Revisions != r.Revisions {
				t.Errorf("the stream has %d revisions and the damage %v, want %d", s.Revisions, s.Damage, r.Revisions)
			}
		})
	}
}

// FuzzDamagedFile reads a database with any first pages, and with changed bytes as in FuzzCheck.
func FuzzDamagedFile(f *testing.F) {
	good := kubernetes(f)
	f.Add([]byte{}, []byte{4, 0x30, 0x0c, 0x7f})
	f.Add(make([]byte, 2*pageSize), []byte{1, 0x10, 0x0c, 0xff})
	f.Fuzz(func(t *testing.T, head, changes []byte) {
		b := bytes.Clone(good)
		copy(b, head)
		for ; len(changes) >= 4; changes = changes[4:] {
			b[(int(changes[0])*pageSize+int(changes[1])<<4&0xf00+int(changes[2]))%len(b)] = changes[3]
		}
		w, err := mvccdb.OpenDamagedFile(bytes.NewReader(b), int64(len(b)))
		if err != nil {
			return
		}
		found, err := w.FindTrees(t.Context())
		if err != nil {
			t.Fatal(err)
		}
		for _, tree := range append(w.Trees, found...) {
			_, err := tree.Check(t.Context(), mvccdb.CheckOptions{SkipTrailer: true, Watch: func(b *mvccdb.Batch) {
				for i := range b.Records {
					_, _ = tree.ZerosIn(&b.Records[i])
				}
			}})
			if err != nil {
				t.Fatal(err)
			}
		}
		err = w.EachRecord(t.Context(), func(r *mvccdb.Record, _ mvccdb.Ending) {
			if again, err := w.RecordAt(r.Offset, r.Rev); err != nil || !bytes.Equal(again.RawValue, r.RawValue) {
				t.Errorf("revision %v cannot be read again: %v", r.Rev, err)
			}
		})
		if err != nil {
			t.Fatal(err)
		}
	})
}
