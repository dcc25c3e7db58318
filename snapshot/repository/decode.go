package repository

import (
	"context"
	"encoding/hex"
	"errors"
	"fmt"
	"io"
	"path/filepath"

	"github.com/etcdkit/etcdkit/internal/hint"
	"github.com/etcdkit/etcdkit/internal/mvccdb"
	"github.com/etcdkit/etcdkit/snapshot/codec"
	"github.com/etcdkit/etcdkit/snapshot/dbfile"
	"github.com/etcdkit/etcdkit/snapshot/internal/stream"
	"github.com/etcdkit/etcdkit/snapshot/store"
)

// errOther means that the data differs from the manifest.
var errOther = errors.New("the data differs from its manifest")

// openStored decodes body, which has storedBytes, and compares it with the manifest. Reading fails when ctx is
// done.
func openStored(ctx context.Context, body io.ReadCloser, storedBytes int64, name string, m *Manifest, opts OpenOptions) (*Opened, error) {
	stored := stream.NewCounted(stream.WithContext(ctx, body))
	plain, encoded, err := m.Decoder()(stored, opts.Identities)
	withoutIdentity := opts.mayLackIdentity() && m != nil
	if withoutIdentity && errors.Is(err, codec.ErrNoIdentity) {
		return &Opened{ReadCloser: undecryptable{body, err}, Name: name, Manifest: m, WithoutIdentity: true}, nil
	}
	if err != nil {
		return nil, errors.Join(fmt.Errorf("open %s: %w", name, err), body.Close())
	}
	if opts.AnyTrailer { // a rescue needs no meta page
		storedBytes = 0
	}
	bound, size := m.Bound(plain, encoded, storedBytes)
	d := &decoded{src: bound, stored: stored, manifest: m, name: name, anyTrailer: opts.AnyTrailer}
	if !encoded { // the stored bytes are the snapshot, which is hashed anyway
		stored.Hash, d.local = nil, store.Local(body)
	}
	o := &Opened{Name: name, Manifest: m, Size: size, WithoutIdentity: withoutIdentity, Encrypted: codec.WasEncrypted(plain), decoded: d}
	checked := stream.NewChecked(d)
	checked.Check = d.check
	o.ReadCloser = struct {
		io.Reader
		io.Closer
	}{checked, closers{plain, body}}
	return o, nil
}

// undecryptable is a reader that always fails.
type undecryptable struct {
	io.Closer
	err error
}

func (u undecryptable) Read([]byte) (int, error) { return 0, u.err }

// decoded reads a decrypted and decompressed snapshot. Its bytes count only if check accepts their hashes.
type decoded struct {
	src        io.Reader
	stored     *stream.Counted // has no hash if the snapshot is stored as it is
	local      io.ReaderAt     // see restore.Source
	manifest   *Manifest       // nil if there is none
	name       string
	anyTrailer bool // see OpenOptions
}

func (d *decoded) Read(p []byte) (int, error) {
	n, err := d.src.Read(p)
	if err == io.EOF { //nolint:errorlint // only an unwrapped EOF marks the end
		// The decoder may not have read the stored object to its end.
		if _, err = io.Copy(io.Discard, d.stored); err == nil {
			return n, io.EOF
		}
	}
	if errors.Is(err, mvccdb.ErrNotDatabase) { // see Bound
		err = fmt.Errorf("%w: %w", stream.ErrIncomplete, err)
	}
	if err != nil {
		return n, fmt.Errorf("read %s: %w", d.name, err)
	}
	return n, nil
}

// check returns an error unless the snapshot that was read is complete and matches its manifest.
func (d *decoded) check(c dbfile.Hashes) error {
	if err := stream.CheckTrailer(c); err != nil && !d.anyTrailer {
		return fmt.Errorf("read %s: %w", d.name, err)
	}
	sum := hex.EncodeToString(c.FileSHA256[:])
	storedSum := sum
	if d.stored.Hash != nil {
		storedSum = d.stored.Sum()
	}
	if m := d.manifest; m == nil || (sum == m.SnapshotSHA256 && storedSum == m.StoredSHA256) {
		return nil
	}
	err := fmt.Errorf("read %s: %w: %w", d.name, stream.ErrIncomplete, errOther)
	if d.anyTrailer || d.manifest.Data != filepath.Base(d.name) {
		return err
	}
	return hint.With(err, "the SHA-256 at the end of the snapshot is correct; if another program has overwritten an older snapshot with it, move %s elsewhere and try again", d.name+ManifestSuffix)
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

// unusedBytes is the maximum size of the unused end of a database file. bbolt lets a
// file grow by 16 MiB at a time.
const unusedBytes = 64 << 20

// Bound returns a reader that fails if a decoded snapshot is larger than its manifest says,
// because a small object can decompress to a huge one. Without a manifest, the limit is the size
// in the database's meta page. If that page is missing, the first read fails.
// storedBytes is the size of the stored data; with 0, any data that is not encoded is accepted.
// size is the expected size, 0 if unknown.
func (m *Manifest) Bound(r io.Reader, encoded bool, storedBytes int64) (bound io.Reader, size int64) {
	switch {
	case m != nil:
		return &bounded{src: r, left: m.SnapshotBytes, beyond: fmt.Errorf("%w: %w", stream.ErrIncomplete, errLarger)}, m.SnapshotBytes
	case encoded:
		storedBytes = 0
	case storedBytes == 0:
		return r, 0
	}
	whole, size, err := mvccdb.ReadHead(r, storedBytes)
	switch {
	case err != nil:
		return &bounded{src: whole, beyond: err}, 0
	case !encoded || size == 0:
		return whole, 0
	}
	return &bounded{src: whole, left: size + unusedBytes, beyond: fmt.Errorf("%w: %w: %w", stream.ErrIncomplete, codec.ErrDamaged, errBeyond)}, size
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
	b.left -= int64(n)
	if b.left < 0 {
		b.left = 0
		return n - 1, b.beyond
	}
	return n, err
}
