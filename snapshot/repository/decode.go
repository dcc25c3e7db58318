package repository

import (
	"bytes"
	"context"
	"errors"
	"fmt"
	"io"
	"path/filepath"

	"github.com/etcdkit/etcdkit/internal/codec"
	"github.com/etcdkit/etcdkit/internal/hint"
	"github.com/etcdkit/etcdkit/internal/mvccdb"
	"github.com/etcdkit/etcdkit/snapshot/stream"
)

// errOther means that the data differs from the manifest.
var errOther = errors.New("the data differs from its manifest")

// openStored decodes body and compares it with the manifest. Reading fails when ctx is
// done.
func openStored(ctx context.Context, body io.ReadCloser, name string, m *Manifest, opts OpenOptions) (*Opened, error) {
	stored := stream.NewCounted(stream.WithContext(ctx, body))
	plain, encoded, err := codec.Decode(stored, opts.Identities)
	withoutIdentity := opts.withoutIdentity() && m != nil
	if withoutIdentity && errors.Is(err, codec.ErrNoIdentity) {
		return &Opened{ReadCloser: undecryptable{body, err}, Name: name, Manifest: m, WithoutIdentity: true}, nil
	}
	if err != nil {
		return nil, errors.Join(fmt.Errorf("open %s: %w", name, err), body.Close())
	}
	bound, size := m.Bound(plain, encoded)
	o := &Opened{Name: name, Manifest: m, Size: size, WithoutIdentity: withoutIdentity}
	v := &verified{Checked: stream.NewChecked(bound), stored: stored, manifest: m, name: name}
	v.Lenient = opts.AnyTrailer
	o.ReadCloser = struct {
		io.Reader
		io.Closer
	}{v, closers{plain, body}}
	return o, nil
}

// undecryptable is a reader that always fails.
type undecryptable struct {
	io.Closer
	err error
}

func (u undecryptable) Read([]byte) (int, error) { return 0, u.err }

// verified is a reader that ends with io.EOF only if the data matches the manifest.
type verified struct {
	*stream.Checked
	stored   *stream.Counted
	manifest *Manifest
	name     string
}

func (v *verified) Read(p []byte) (int, error) {
	n, err := v.Checked.Read(p)
	if err == nil {
		return n, nil
	}
	if err != io.EOF { //nolint:errorlint // only an unwrapped EOF marks the end
		return n, fmt.Errorf("read %s: %w", v.name, err)
	}
	// The decoder may not have read the stored object to its end.
	if _, err := io.Copy(io.Discard, v.stored); err != nil {
		return n, fmt.Errorf("read %s: %w", v.name, err)
	}
	if m := v.manifest; m != nil && (v.Sum != m.SnapshotSHA256 || v.stored.Sum() != m.StoredSHA256) {
		return n, v.explainMismatch(fmt.Errorf("read %s: %w: %w", v.name, stream.ErrIncomplete, errOther))
	}
	return n, io.EOF
}

// explainMismatch adds a hint to the error if a file has a valid SHA-256 at its end but
// differs from its manifest: another program has probably overwritten it.
func (v *verified) explainMismatch(err error) error {
	if v.Sum == "" || v.Lenient || v.manifest.Data != filepath.Base(v.name) {
		return err
	}
	return hint.With(err, "the SHA-256 at the end of the snapshot is correct; if another program has overwritten an older snapshot with it, move %s elsewhere and try again", v.name+ManifestSuffix)
}

// closers closes all of its elements in order.
type closers []io.Closer

func (c closers) Close() error {
	var errs []error
	for _, closer := range c {
		errs = append(errs, closer.Close())
	}
	return errors.Join(errs...)
}

var (
	// errLarger means that the data is larger than its manifest says.
	errLarger = errors.New("the data is larger than its manifest says")
	// errBeyond means that too much data follows the pages of a database.
	errBeyond = errors.New("the data is larger than the database in it")
)

const (
	// headBytes contain both meta pages of a database.
	headBytes = 1 << 20
	// unusedBytes is the maximum size of the unused end of a database file. bbolt lets a
	// file grow by 16 MiB at a time.
	unusedBytes = 64 << 20
)

// Bound returns a reader that fails if a decoded snapshot is larger than its manifest says,
// because a small object can decompress to a huge one. Without a manifest, the size in the
// meta page of the database counts. size is the expected size, 0 if unknown.
func (m *Manifest) Bound(r io.Reader, encoded bool) (bound io.Reader, size int64) {
	if m != nil {
		return &bounded{src: r, left: m.SnapshotBytes, beyond: fmt.Errorf("%w: %w", stream.ErrIncomplete, errLarger)}, m.SnapshotBytes
	}
	if !encoded {
		return r, 0
	}
	head := make([]byte, headBytes)
	n, err := io.ReadFull(r, head)
	whole := io.MultiReader(bytes.NewReader(head[:n]), r)
	if err != nil { // r has ended, or returns the error again
		return whole, 0
	}
	db, err := mvccdb.Open(bytes.NewReader(head), int64(n))
	if err != nil {
		return &bounded{src: whole, beyond: err}, 0
	}
	size = db.Extent()
	return &bounded{src: whole, left: size + unusedBytes, beyond: fmt.Errorf("%w: %w", stream.ErrIncomplete, errBeyond)}, size
}

// bounded is a reader that fails with an error at the first byte beyond left.
type bounded struct {
	src    io.Reader
	left   int64
	beyond error
}

func (b *bounded) Read(p []byte) (int, error) {
	if int64(len(p)) > b.left { // a hostile manifest may have any number, so left+1 may overflow otherwise
		p = p[:b.left+1]
	}
	n, err := b.src.Read(p)
	if b.left -= int64(n); b.left < 0 {
		b.left = 0
		return n - 1, b.beyond
	}
	return n, err
}
