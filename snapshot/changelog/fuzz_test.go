package changelog_test

import (
	"bytes"
	"crypto/sha256"
	"encoding/hex"
	"testing"

	"github.com/etcdkit/etcdkit/snapshot/changelog"
	"github.com/etcdkit/etcdkit/snapshot/codec"
)

// Whatever the data is, reading it ends with an error or with a valid segment: writing its
// entries again results in the same data.
func FuzzRead(f *testing.F) {
	at := changelog.Origin{ClusterID: cluster, Lineage: "l", First: 11}
	m, data := segment(f, at, 12, codec.Codec{})
	f.Add(data)
	f.Add(data[:len(data)/2])
	_, packed := segment(f, at, 12, codec.Codec{Compression: "zstd"})
	f.Add(packed)
	f.Fuzz(func(t *testing.T, data []byte) {
		m := *m
		sum := sha256.Sum256(data)
		m.StoredBytes, m.StoredSHA256 = int64(len(data)), hex.EncodeToString(sum[:])
		var again bytes.Buffer
		w, err := changelog.NewSegment(&again, at, m.Writer, codec.Codec{})
		fail(t, err)
		err = m.Read(bytes.NewReader(data), nil, func(e changelog.Entry) error {
			switch {
			case e.Event != nil:
				return w.Event(e.Event)
			case e.Mark != nil:
				return w.Mark(*e.Mark)
			}
			return w.Lease(*e.Lease)
		})
		if err != nil {
			return
		}
		sealed, err := w.Seal()
		fail(t, err)
		if sealed.LastTransaction != m.LastTransaction || sealed.Events != m.Events {
			t.Errorf("written again: %+v, want %+v", sealed, m)
		}
	})
}

func FuzzParse(f *testing.F) {
	f.Add([]byte(`{"schema":1}`))
	f.Fuzz(func(t *testing.T, raw []byte) {
		if m, err := changelog.Parse("x.json", raw); (m == nil) == (err == nil) {
			t.Errorf("%v, %v", m, err)
		}
	})
}
