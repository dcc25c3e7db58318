package changelog

import (
	"bufio"
	"bytes"
	"crypto/sha256"
	"encoding/binary"
	"encoding/hex"
	"encoding/json"
	"errors"
	"fmt"
	"io"
	"reflect"

	"filippo.io/age"

	"github.com/etcdkit/etcdkit/internal/mvccdb"
	"github.com/etcdkit/etcdkit/snapshot/codec"
)

// Read decodes the data of a segment, and calls fn for each entry, in order. An entry is
// only valid until fn returns. The entries count only if Read returns nil: a changed
// segment may not be detected before its end.
func (m *Manifest) Read(data io.Reader, identities []age.Identity, fn func(Entry) error) error {
	in := &input{src: io.LimitReader(data, m.StoredBytes+1)}
	sum := sha256.New()
	tee := io.TeeReader(in, sum)
	r := &segmentReader{manifest: m, fn: fn}
	err := r.read(tee, identities)
	if r.stopped {
		return err
	}
	_, _ = io.Copy(io.Discard, tee) // in.err has the error
	switch {
	case in.err != nil:
		return fmt.Errorf("read log segment %s: %w", m.Name, in.err)
	case in.size < m.StoredBytes:
		return fmt.Errorf("%s: %w: it is truncated to %d of %d bytes", m.Name, ErrDamaged, in.size, m.StoredBytes)
	case in.size > m.StoredBytes, hex.EncodeToString(sum.Sum(nil)) != m.StoredSHA256:
		return fmt.Errorf("%s: %w: its data does not match its manifest", m.Name, ErrDamaged)
	case err != nil:
		return fmt.Errorf("%s: %w", m.Name, err)
	}
	return nil
}

// input counts the bytes of a source, and stores its error.
type input struct {
	src  io.Reader
	size int64
	err  error // except io.EOF
}

func (i *input) Read(p []byte) (int, error) {
	n, err := i.src.Read(p)
	i.size += int64(n)
	if err != nil && err != io.EOF { // only the bare EOF is an end
		i.err = err
	}
	return n, err
}

// segmentReader decodes one segment.
type segmentReader struct {
	manifest *Manifest
	fn       func(Entry) error
	stopped  bool // fn returned an error

	in      *bufio.Reader
	left    int64 // bytes of the content that are still to come
	payload bytes.Buffer
	event   mvccdb.Record // reused, like payload
	order   *Sequence
}

func (r *segmentReader) read(stored io.Reader, identities []age.Identity) error {
	plain, _, err := codec.Decode(stored, identities)
	if err != nil {
		return err
	}
	defer plain.Close() // the data was only read
	r.in, r.left = bufio.NewReader(plain), r.manifest.ContentBytes
	head := make([]byte, len(begin))
	if _, err := io.ReadFull(r.in, head); err != nil || string(head) != begin {
		return fmt.Errorf("%w: it does not begin like a log segment", ErrDamaged)
	}
	r.left -= int64(len(begin))
	if err := r.checkOrigin(); err != nil {
		return err
	}
	r.order = NewSequence(r.manifest.First)
	r.order.content = nil
	for {
		kind, payload, err := r.next()
		if err != nil {
			return err
		}
		if kind == kindEnd {
			return r.finish(payload)
		}
		if err := r.entry(kind, payload); err != nil {
			return err
		}
	}
}

// next reads a frame. The payload is valid until the next call.
func (r *segmentReader) next() (kind byte, payload []byte, err error) {
	kind, err = r.in.ReadByte()
	if err != nil {
		return 0, nil, incomplete(err)
	}
	size, err := binary.ReadUvarint(r.in)
	if err != nil {
		return 0, nil, incomplete(err)
	}
	r.left -= int64(1 + len(binary.AppendUvarint(nil, size)))
	if r.left < 0 || size > uint64(r.left) {
		return 0, nil, fmt.Errorf("%w: it is larger than its manifest says", ErrDamaged)
	}
	r.left -= int64(size)
	r.payload.Reset()
	if size <= uint64(r.payload.Available()) {
		payload = r.payload.AvailableBuffer()[:size]
		if _, err := io.ReadFull(r.in, payload); err != nil {
			return 0, nil, incomplete(err)
		}
		return kind, payload, nil
	}
	if _, err := io.CopyN(&r.payload, r.in, int64(size)); err != nil { // grows with the data, not with its claimed size
		return 0, nil, incomplete(err)
	}
	return kind, r.payload.Bytes(), nil
}

// incomplete returns the error for a failed read inside a segment.
func incomplete(err error) error { return fmt.Errorf("%w: it ends too early: %w", ErrDamaged, err) }

// checkOrigin returns an error unless the data belongs to the manifest.
func (r *segmentReader) checkOrigin() error {
	kind, payload, err := r.next()
	if err != nil {
		return err
	}
	var at Origin
	if kind != kindOrigin || json.Unmarshal(payload, &at) != nil {
		return fmt.Errorf("%w: it does not contain its place in the change log", ErrDamaged)
	}
	if at != r.manifest.Origin {
		return fmt.Errorf("%w: its data begins at revision %d of lineage %s, but its manifest says revision %d of lineage %s",
			ErrForeign, at.First, at.Lineage, r.manifest.First, r.manifest.Lineage)
	}
	return nil
}

// entry decodes an entry, checks its place, and passes it to fn.
func (r *segmentReader) entry(kind byte, payload []byte) error {
	var e Entry
	var err error
	switch kind {
	case kindEvent:
		r.event, err = eventOf(payload)
		if err == nil {
			err = r.order.Event(&r.event)
		}
		e.Event = &r.event
	case kindMark:
		var m Mark
		m, err = decodeMark(payload)
		if err == nil {
			err = r.order.mark(m)
		}
		e.Mark = &m
	case kindLease:
		var l Lease
		l, err = decodeLease(payload)
		e.Lease = &l
	default:
		err = fmt.Errorf("contains the unknown entry %q", kind)
	}
	if err != nil {
		return fmt.Errorf("%w: it %w", ErrDamaged, err)
	}
	if err := r.fn(e); err != nil {
		r.stopped = true
		return err
	}
	return nil
}

// finish checks the end of a segment, and compares the entries with the manifest.
func (r *segmentReader) finish(payload []byte) error {
	count, err := numbers(payload, 1)
	if err != nil || count[0] != r.order.Events {
		return fmt.Errorf("%w: changes are missing", ErrDamaged)
	}
	if _, err := r.in.ReadByte(); !errors.Is(err, io.EOF) || r.left != 0 {
		return fmt.Errorf("%w: its size does not match its manifest", ErrDamaged)
	}
	found := *r.manifest
	found.FirstMark, found.LastMark = nil, nil
	r.order.describe(&found)
	if !reflect.DeepEqual(&found, r.manifest) {
		return fmt.Errorf("%w: its changes do not match its manifest", ErrDamaged)
	}
	return nil
}
