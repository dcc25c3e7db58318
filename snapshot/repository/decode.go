package repository

import (
	"context"
	"errors"
	"fmt"
	"io"
	"path/filepath"

	"github.com/etcdkit/etcdkit/internal/codec"
	"github.com/etcdkit/etcdkit/internal/hint"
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
	if err != io.EOF { //nolint:errorlint // only the bare EOF is an end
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
