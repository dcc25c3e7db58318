package snapshot

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"io"
	"io/fs"
	"os"
	"path/filepath"

	"github.com/etcdkit/etcdkit/internal/files/regular"
	"github.com/etcdkit/etcdkit/internal/hint"
	"github.com/etcdkit/etcdkit/internal/mvccdb"
	"github.com/etcdkit/etcdkit/internal/output"
	"github.com/etcdkit/etcdkit/snapshot/codec"
	"github.com/etcdkit/etcdkit/snapshot/internal/stream"
	"github.com/etcdkit/etcdkit/snapshot/repository"
)

// ErrOverwrite means that an existing file is not known to be a snapshot, or the manifest of one.
var ErrOverwrite = errors.New("refusing to replace an existing file")

func refuseToReplace(name string, why any) error {
	return hint.With(fmt.Errorf("%w: %s: %v", ErrOverwrite, name, why), "choose another file name, or replace the file with --overwrite")
}

// oldFile is a file that a new snapshot may replace.
type oldFile struct {
	name       string
	info       fs.FileInfo          // nil if the file is missing or empty
	isEncoded  bool                 // compressed or encrypted
	content    *repository.Manifest // describes its snapshot; nil if that is damaged
	keptAs     string               // the name under which it stays, or ""
	isRestored bool                 // it stays because of a restore, and not only until the next deletion
}

// identify reads the beginning of a file, and its manifest. It returns an error if the file may be something other than a
// snapshot. Unless the file is encrypted, content then has only what the manifest says about the member.
func identify(name string) (*oldFile, error) {
	f := &oldFile{name: name}
	if info, err := os.Stat(name); errors.Is(err, fs.ErrNotExist) || (err == nil && info.Size() == 0) { // as mktemp leaves it
		return f, nil
	}
	file, err := regular.Open(name)
	if err != nil {
		return nil, refuseToReplace(name, err)
	}
	defer file.Close()
	f.info, err = file.Stat()
	if err != nil {
		return nil, err
	}
	m, err := repository.ManifestOf(name)
	if err != nil {
		return nil, refuseToReplace(name, err)
	}
	f.isEncoded = codec.IsEncoded(file)
	isCurrent := m != nil && m.StoredBytes == f.info.Size()
	if isCurrent {
		f.content = m
	}
	if codec.IsEncrypted(file) {
		if m == nil {
			f.content, err = readSetAside(name)
		}
		return f, err
	}
	plain, _, err := codec.Decode(file, nil)
	if err == nil {
		defer plain.Close()
		_, _, err = mvccdb.ReadHead(plain, 0)
	}
	if err != nil && m == nil && !errors.Is(err, mvccdb.ErrDamaged) {
		return nil, refuseToReplace(name, fmt.Errorf("not an etcd snapshot: %w", err))
	}
	return f, nil
}

// readSetAside returns the manifest that a killed run has set aside while it replaced an encrypted snapshot. The
// file is either that snapshot or its successor.
func readSetAside(name string) (*repository.Manifest, error) {
	dir, base := filepath.Split(name)
	raw, _ := regular.ReadFile(filepath.Join(dir, asideName(base)), repository.MaxManifest) // what is missing is no manifest
	if m, err := repository.ParseManifest(raw); err == nil && m.Data == base {
		return m, nil
	}
	return nil, refuseToReplace(name, "it is encrypted, and has no manifest")
}

// describe examines the snapshot in the file as if it were a new one of this cluster. An encrypted one keeps its manifest.
func (f *oldFile) describe(ctx context.Context, cluster string) error {
	own := f.content
	file, err := regular.Open(f.name)
	if err != nil {
		return err
	}
	defer file.Close()
	if codec.IsEncrypted(file) {
		return nil
	}
	m := &repository.Manifest{CreatedAt: f.info.ModTime(), ClusterID: cluster, Quorum: true}
	var zeroed *mvccdb.ZeroedValues
	if f.isEncoded {
		zeroed, err = examineCompressed(ctx, m, file)
	} else {
		zeroed, err = examinePlain(ctx, m, file, f.info.Size())
	}
	f.content = nil
	if err != nil {
		return context.Cause(ctx) // any other error means that the file cannot be compared
	}
	(&Saved{Manifest: m, zeroed: zeroed}).judgeZeros(nil)
	if own != nil && own.Revision == m.Revision { // else another program has written the file since
		m.Corrupt, m.Zeros = own.Corrupt, cmp.Or(own.Zeros, m.Zeros)
	}
	f.content = m
	return nil
}

func examinePlain(ctx context.Context, m *repository.Manifest, file io.ReaderAt, size int64) (*mvccdb.ZeroedValues, error) {
	db, err := mvccdb.Open(file, size)
	if err != nil {
		return nil, err
	}
	state, err := db.State(ctx)
	if err != nil || len(state.Members) == 0 {
		return nil, cmp.Or(err, mvccdb.ErrDamaged)
	}
	m.MemberID = output.ID(state.Members[0].ID)
	return examineDatabase(ctx, m, db)
}

func examineCompressed(ctx context.Context, m *repository.Manifest, file io.Reader) (*mvccdb.ZeroedValues, error) {
	plain, _, err := codec.Decode(stream.WithContext(ctx, file), nil)
	if err != nil {
		return nil, err
	}
	defer plain.Close()
	x := mvccdb.NewExaminer()
	defer x.Close()
	if _, err := io.Copy(x, plain); err != nil {
		return nil, err
	}
	found, err := x.Finish(ctx)
	if err != nil || len(found.Damage) > 0 {
		return nil, cmp.Or(err, mvccdb.ErrDamaged)
	}
	(&examination{found: found}).record(m)
	return found.Origins.Zeroed, nil
}

// lastWrite returns the newest record of a file that is not encrypted, or nil.
func (f *oldFile) lastWrite(ctx context.Context) (*mvccdb.Record, error) {
	unpacked := &stream.Copy{Flag: "TMPDIR"}
	defer unpacked.Remove()
	if err := f.unpack(ctx, unpacked); err != nil {
		return nil, err
	}
	db, err := mvccdb.Open(unpacked.File, unpacked.Size)
	if err != nil {
		return nil, err
	}
	return db.LastRecord(ctx)
}

func (f *oldFile) unpack(ctx context.Context, to *stream.Copy) error {
	if !f.isEncoded {
		return to.Use(f.name)
	}
	file, err := regular.Open(f.name)
	if err != nil {
		return err
	}
	defer file.Close()
	plain, _, err := codec.Decode(stream.WithContext(ctx, file), nil)
	if err != nil {
		return err
	}
	defer plain.Close()
	return to.Fill(ctx, plain)
}

func (f *oldFile) isOlderThan(name string) bool {
	other, err := os.Stat(name)
	return err == nil && other.ModTime().After(f.info.ModTime())
}

// isUnchanged reports whether no other save has written the file since it was read.
func (f *oldFile) isUnchanged() bool {
	now, err := os.Stat(f.name)
	if f.info == nil {
		return err != nil || now.Size() == 0
	}
	return err == nil && os.SameFile(now, f.info) && now.ModTime().Equal(f.info.ModTime())
}
