package changelog

import (
	"bytes"
	"context"
	"crypto/sha256"
	"encoding/binary"
	"encoding/hex"
	"encoding/json"
	"errors"
	"fmt"
	"hash"
	"io"

	"github.com/etcdkit/etcdkit/internal/mvccdb"
	"github.com/etcdkit/etcdkit/snapshot/codec"
	"github.com/etcdkit/etcdkit/snapshot/store"
)

// SegmentWriter writes the data of one segment. The caller adds complete transactions, and
// then calls Seal.
type SegmentWriter struct {
	manifest Manifest
	stored   stored
	encoder  io.WriteCloser
	order    *Sequence
	content  int64
}

// NewSegment begins a segment, whose data it writes to out. writer identifies this run.
func NewSegment(out io.Writer, at Origin, writer Writer, c codec.Codec) (*SegmentWriter, error) {
	w := &SegmentWriter{
		manifest: Manifest{Schema: Schema, Origin: at, Writer: writer, Compression: c.Compression, Recipients: c.RecipientNames()},
		stored:   stored{out: out, hash: sha256.New()}, order: NewSequence(at.First),
	}
	w.manifest.Data = dataSuffix + c.Ending()
	var err error
	w.encoder, err = c.NewWriter(&w.stored)
	if err != nil {
		return nil, err
	}
	raw, err := json.Marshal(at)
	if err != nil {
		return nil, err
	}
	return w, errors.Join(w.write([]byte(begin)), w.frame(kindOrigin, raw))
}

// Event adds a change. It must follow the previous one.
func (w *SegmentWriter) Event(r *mvccdb.Record) error {
	if err := w.order.Event(r); err != nil {
		return fmt.Errorf("write a log segment: it %w", err)
	}
	return w.frame(kindEvent, []byte{byte(len(r.RawKey))}, r.RawKey, r.RawValue)
}

// Mark adds a mark.
func (w *SegmentWriter) Mark(m Mark) error {
	m.From, m.To = m.From.UTC().Round(0), m.To.UTC().Round(0)
	if err := w.order.mark(m); err != nil {
		return fmt.Errorf("write a log segment: it %w", err)
	}
	return w.frame(kindMark, encodeMark(m))
}

// Lease adds a lease. It should precede the keys that have it.
func (w *SegmentWriter) Lease(l Lease) error { return w.frame(kindLease, encodeLease(l)) }

// LastRevision returns the revision of the last change.
func (w *SegmentWriter) LastRevision() int64 { return w.order.last.Main }

// IsEmpty reports whether the segment contains no change.
func (w *SegmentWriter) IsEmpty() bool { return w.order.Events == 0 }

// ContentHash returns the hash of the content of the last transaction.
func (w *SegmentWriter) ContentHash() string { return w.order.ContentHash() }

// ContentBytes returns the size of the segment before compression.
func (w *SegmentWriter) ContentBytes() int64 { return w.content }

// Seal completes the data and returns its manifest. A segment without a change cannot be
// sealed.
func (w *SegmentWriter) Seal() (*Manifest, error) {
	if w.order.Events == 0 {
		return nil, errors.New("seal a log segment: it contains no change")
	}
	if err := errors.Join(w.frame(kindEnd, binary.BigEndian.AppendUint64(nil, uint64(w.order.Events))), w.encoder.Close()); err != nil {
		return nil, fmt.Errorf("seal a log segment: %w", err)
	}
	m := w.manifest
	w.order.describe(&m)
	m.Name = nameOf(m.First, m.Last, m.Lineage, m.Writer.Run)
	m.Data = m.Name + m.Data
	m.ContentBytes, m.StoredBytes, m.StoredSHA256 = w.content, w.stored.size, hex.EncodeToString(w.stored.hash.Sum(nil))
	return &m, nil
}

// frame writes the kind of an entry, the size of its payload, and the payload.
func (w *SegmentWriter) frame(kind byte, payload ...[]byte) error {
	size := 0
	for _, p := range payload {
		size += len(p)
	}
	if err := w.write(binary.AppendUvarint([]byte{kind}, uint64(size))); err != nil {
		return err
	}
	for _, p := range payload {
		if err := w.write(p); err != nil {
			return err
		}
	}
	return nil
}

func (w *SegmentWriter) write(b []byte) error {
	n, err := w.encoder.Write(b)
	w.content += int64(n)
	return err
}

// stored counts and hashes the bytes that it passes on.
type stored struct {
	out  io.Writer
	hash hash.Hash
	size int64
}

func (s *stored) Write(b []byte) (int, error) {
	n, err := s.out.Write(b)
	s.hash.Write(b[:n])
	s.size += int64(n)
	return n, err
}

// Store stores the data of a sealed segment, and then its manifest. The repository signs the
// manifest if it signs backups.
func (m *Manifest) Store(ctx context.Context, repo store.Store, data io.Reader) error {
	if _, err := repo.Put(ctx, m.DataKey(), data, store.PutOptions{Size: m.StoredBytes}); err != nil {
		return fmt.Errorf("store log segment %s: %w", m.Name, err)
	}
	raw, err := json.MarshalIndent(m, "", "  ")
	if err != nil {
		return err
	}
	raw = append(raw, '\n')
	if _, err := repo.Put(ctx, m.Key(), bytes.NewReader(raw), store.PutOptions{Size: int64(len(raw))}); err != nil {
		return fmt.Errorf("store the manifest of log segment %s: %w", m.Name, err)
	}
	return nil
}
