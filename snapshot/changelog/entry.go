package changelog

import (
	"crypto/sha256"
	"encoding/binary"
	"encoding/hex"
	"errors"
	"fmt"
	"hash"
	"time"

	"github.com/zeebo/xxh3"

	"github.com/etcdkit/etcdkit/internal/mvccdb"
)

// Entry is one entry of a segment. Exactly one field is set.
type Entry struct {
	// Event is a change as etcd stores it, with its place in its transaction.
	Event *mvccdb.Record
	Mark  *Mark
	Lease *Lease
}

// Lease is a lease that keys of the log have.
type Lease struct {
	ID  int64
	TTL int64 // in seconds; 0 means that it is unknown from here on, whatever earlier entries or the base say
}

// Kinds of frames in a segment.
const (
	kindOrigin = 'o'
	kindEvent  = 'e'
	kindMark   = 'm'
	kindLease  = 'l'
	kindEnd    = 'z'
)

// begin is the beginning of every segment.
const begin = "etcdkit log 1\n"

// Sequence checks the order of the entries in a segment. The writer and the reader use it,
// so a segment that was written can also be read.
type Sequence struct {
	First   int64
	last    mvccdb.Revision
	Events  int64
	marks   []Mark       // the first and the last mark
	print   hash.Hash    // of the last transaction
	content *xxh3.Hasher // of the keys and values of the last transaction; nil if it is not needed
	numbers [6 * 8]byte  // reused for what print gets of each change
}

// NewSequence returns a sequence that begins with a revision.
func NewSequence(first int64) *Sequence {
	return &Sequence{First: first, last: mvccdb.Revision{Main: first - 1}, print: sha256.New(), content: xxh3.New()}
}

// Event adds a change. etcd numbers transactions, and the changes of each transaction,
// without gaps.
func (s *Sequence) Event(r *mvccdb.Record) error {
	want := mvccdb.Revision{Main: s.last.Main + 1}
	if s.Events > 0 && r.Rev.Main == s.last.Main {
		want = mvccdb.Revision{Main: s.last.Main, Sub: s.last.Sub + 1}
	}
	if r.Rev != want {
		return fmt.Errorf("contains revision %d/%d instead of %d/%d", r.Rev.Main, r.Rev.Sub, want.Main, want.Sub)
	}
	if want.Sub == 0 {
		s.print.Reset()
	}
	deleted := int64(0)
	if r.Tombstone {
		deleted = 1
	}
	for i, n := range [...]int64{r.Rev.Main, r.Rev.Sub, r.CreateRevision, r.Version, r.Lease, deleted} {
		binary.BigEndian.PutUint64(s.numbers[8*i:], uint64(n))
	}
	s.print.Write(s.numbers[:])
	s.addContent(r)
	s.last = r.Rev
	s.Events++
	return nil
}

func (s *Sequence) addContent(r *mvccdb.Record) {
	if s.content == nil {
		return
	}
	if r.Rev.Sub == 0 {
		s.content.Reset()
	}
	_, _ = s.content.Write(r.Key) // never fails
	_, _ = s.content.Write(r.Value)
}

// ContentHash returns a hash of the keys and values of the last transaction. They can be guessed from it.
func (s *Sequence) ContentHash() string { return hex.EncodeToString(s.content.Sum(nil)) }

// mark adds a mark. Neither revisions nor times of marks decrease.
func (s *Sequence) mark(m Mark) error {
	before := Mark{Revision: s.First - 1}
	if len(s.marks) > 0 {
		before = s.marks[len(s.marks)-1]
	}
	switch {
	case m.Revision < before.Revision || m.Revision > s.last.Main:
		return fmt.Errorf("contains a mark of revision %d, want %d to %d", m.Revision, before.Revision, s.last.Main)
	case m.To.Before(m.From), m.From.Before(before.From), m.To.Before(before.To):
		return errors.New("contains a mark that is older than the previous one")
	}
	s.marks = append(s.marks[:min(len(s.marks), 1)], m)
	return nil
}

// Fingerprint returns a hash of the last transaction.
func (s *Sequence) Fingerprint() string { return hex.EncodeToString(s.print.Sum(nil)[:16]) }

// describe sets the fields of a manifest that depend on the entries.
func (s *Sequence) describe(m *Manifest) {
	m.Last, m.Events = s.last.Main, s.Events
	m.LastTransaction = s.Fingerprint()
	if len(s.marks) > 0 {
		m.FirstMark, m.LastMark = &s.marks[0], &s.marks[len(s.marks)-1]
	}
}

// encodeMark returns the payload of a mark: its revision and its two times.
func encodeMark(m Mark) []byte {
	b := binary.BigEndian.AppendUint64(nil, uint64(m.Revision))
	b = binary.BigEndian.AppendUint64(b, uint64(m.From.UnixNano()))
	return binary.BigEndian.AppendUint64(b, uint64(m.To.UnixNano()))
}

func decodeMark(b []byte) (m Mark, err error) {
	n, err := numbers(b, 3)
	if err != nil {
		return m, err
	}
	return Mark{Revision: n[0], From: time.Unix(0, n[1]).UTC(), To: time.Unix(0, n[2]).UTC()}, nil
}

func encodeLease(l Lease) []byte {
	return binary.BigEndian.AppendUint64(binary.BigEndian.AppendUint64(nil, uint64(l.ID)), uint64(l.TTL))
}

func decodeLease(b []byte) (l Lease, err error) {
	n, err := numbers(b, 2)
	if err != nil {
		return l, err
	}
	if n[0] == 0 || n[1] < 0 {
		return l, fmt.Errorf("contains the invalid lease %x with a time to live of %d s", uint64(n[0]), n[1])
	}
	return Lease{ID: n[0], TTL: n[1]}, nil
}

// numbers decodes a payload that consists of a fixed count of numbers.
func numbers(b []byte, count int) ([]int64, error) {
	if len(b) != 8*count {
		return nil, fmt.Errorf("contains an entry of %d bytes, want %d", len(b), 8*count)
	}
	all := make([]int64, count)
	for i := range all {
		all[i] = int64(binary.BigEndian.Uint64(b[8*i:]))
	}
	return all, nil
}

// eventOf decodes the payload of a change: the length of its key in etcd's key bucket, this
// key, and its value there.
func eventOf(b []byte) (r mvccdb.Record, err error) {
	if len(b) == 0 || len(b)-1 < int(b[0]) {
		return r, errors.New("contains an incomplete change")
	}
	n := 1 + int(b[0])
	r, err = mvccdb.DecodeRecord(mvccdb.Element{RawKey: b[1:n:n], RawValue: b[n:]})
	if err != nil {
		return r, fmt.Errorf("contains an invalid change: %w", err)
	}
	return r, nil
}
