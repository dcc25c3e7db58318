package mvccdb

import (
	"cmp"
	"encoding/binary"
	"errors"
	"fmt"

	"google.golang.org/protobuf/encoding/protowire"
)

// Sizes in bytes of a key in the key bucket: main revision, '_' and sub
// revision. The key of a deletion also has a mark.
const (
	revisionSize  = 8 + 1 + 8
	tombstoneSize = revisionSize + 1
)

// Revision identifies a change. Main is the number of the transaction, and Sub
// that of the change in this transaction.
type Revision struct {
	Main, Sub int64
}

// Compare returns -1 if r is earlier than other, 0 if both are equal, and else 1.
func (r Revision) Compare(other Revision) int {
	return cmp.Or(cmp.Compare(r.Main, other.Main), cmp.Compare(r.Sub, other.Sub))
}

// before reports whether r is earlier than other.
func (r Revision) before(other Revision) bool {
	return r.Main < other.Main || (r.Main == other.Main && r.Sub < other.Sub)
}

// Record is one revision of the key bucket: a value of a key, or its deletion.
type Record struct {
	Element
	Rev       Revision
	Tombstone bool // the key was deleted; only Rev and Key are set

	Key, Value     []byte // as clients see them, unlike RawKey and RawValue
	CreateRevision int64
	ModRevision    int64
	Version        int64
	Lease          int64
}

// place returns the position of the record.
func (r *Record) place() place { return place{rev: r.Rev, page: r.Page, offset: r.Offset} }

// ParseRevision parses a key of the key bucket.
func ParseRevision(b []byte) (rev Revision, tombstone bool, err error) {
	switch {
	case len(b) != revisionSize && len(b) != tombstoneSize:
		return rev, false, fmt.Errorf("revision key %s has %d bytes, want %d or %d", show(b), len(b), revisionSize, tombstoneSize)
	case b[8] != '_':
		return rev, false, fmt.Errorf("revision key %s has no '_' in the middle", show(b))
	case len(b) == tombstoneSize && b[revisionSize] != 't':
		return rev, false, fmt.Errorf("revision key %s ends with neither a revision nor a tombstone mark", show(b))
	}
	rev = Revision{Main: int64(binary.BigEndian.Uint64(b)), Sub: int64(binary.BigEndian.Uint64(b[9:]))}
	if rev.Main < 0 || rev.Sub < 0 {
		return rev, false, fmt.Errorf("revision key %s is negative", show(b))
	}
	return rev, len(b) == tombstoneSize, nil
}

// Fields of mvccpb.KeyValue.
const (
	fieldKey protowire.Number = iota + 1
	fieldCreateRevision
	fieldModRevision
	fieldVersion
	fieldValue
	fieldLease
)

// DecodeRecord decodes an element of the key bucket. The result shares its
// memory.
//
// It accepts only known fields, each at most once. A single
// changed bit can turn a field into another one, and etcd would then read the
// record without its key or value.
func DecodeRecord(e Element) (Record, error) {
	r := Record{Element: e}
	var err error
	r.Rev, r.Tombstone, err = ParseRevision(e.RawKey)
	if err != nil {
		return r, err
	}
	if err := r.decodeFields(e.RawValue); err != nil {
		return r, fmt.Errorf("the value of revision %d/%d cannot be decoded: %w", r.Rev.Main, r.Rev.Sub, err)
	}
	if err := r.check(); err != nil {
		return r, fmt.Errorf("revision %d/%d %w", r.Rev.Main, r.Rev.Sub, err)
	}
	return r, nil
}

func (r *Record) decodeFields(b []byte) error {
	var seen [fieldLease + 1]bool
	for len(b) > 0 {
		num, typ, n := protowire.ConsumeTag(b)
		switch {
		case n < 0:
			return protowire.ParseError(n)
		case num > fieldLease:
			return fmt.Errorf("unknown field %d%s", num, r.missing())
		case seen[num]:
			return fmt.Errorf("field %d is repeated%s", num, r.missing())
		}
		m, err := r.decodeField(num, typ, b[n:])
		if err != nil {
			return err
		}
		b, seen[num] = b[n+m:], true
	}
	return nil
}

// missing returns a text for an error if there was no key so far.
func (r *Record) missing() string {
	if r.Key == nil {
		return ": the record has no key"
	}
	return ""
}

// decodeField decodes the content of a field at the beginning of b, and returns
// its length.
func (r *Record) decodeField(num protowire.Number, typ protowire.Type, b []byte) (int, error) {
	want, n := protowire.VarintType, 0
	switch num {
	case fieldKey, fieldValue:
		want = protowire.BytesType
	}
	if typ != want {
		return 0, fmt.Errorf("field %d has type %d, want %d", num, typ, want)
	}
	if typ == protowire.BytesType {
		var v []byte
		v, n = protowire.ConsumeBytes(b)
		if n >= 0 {
			r.setBytes(num, v)
		}
	} else {
		var v uint64
		v, n = protowire.ConsumeVarint(b)
		if n >= 0 {
			r.setNumber(num, int64(v))
		}
	}
	if n < 0 {
		return 0, protowire.ParseError(n)
	}
	return n, nil
}

func (r *Record) setBytes(num protowire.Number, v []byte) {
	if num == fieldKey {
		r.Key = v
	} else {
		r.Value = v
	}
}

// check returns an error if the fields of a decoded record contradict each
// other. The text of the error continues a sentence that begins with the
// revision.
func (r *Record) check() error {
	noValue := r.ModRevision|r.CreateRevision|r.Version|r.Lease == 0 && len(r.Value) == 0
	switch {
	case r.Tombstone && len(r.Key) == 0:
		return errors.New("deletes a key without a name")
	case r.Tombstone && !noValue:
		return errors.New("is a deletion with a value")
	case r.Tombstone, noValue && len(r.Key) == 0: // a restore with a bumped revision adds an empty record
		return nil
	case len(r.Key) == 0:
		return errors.New("has no key")
	case r.ModRevision != r.Rev.Main:
		return fmt.Errorf("contains a value of revision %d", r.ModRevision)
	case r.CreateRevision < 1 || r.CreateRevision > r.ModRevision:
		return fmt.Errorf("contains a key that was created at revision %d", r.CreateRevision)
	case r.Version < 1, r.Version == 1 && r.CreateRevision != r.ModRevision:
		return fmt.Errorf("contains version %d of a key that was created at revision %d", r.Version, r.CreateRevision)
	}
	return nil
}

func (r *Record) setNumber(num protowire.Number, v int64) {
	switch num {
	case fieldCreateRevision:
		r.CreateRevision = v
	case fieldModRevision:
		r.ModRevision = v
	case fieldVersion:
		r.Version = v
	case fieldLease:
		r.Lease = v
	}
}
