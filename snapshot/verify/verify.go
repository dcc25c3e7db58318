package verify

import (
	"context"
	"encoding/hex"
	"errors"
	"fmt"
	"io"
	"path/filepath"
	"slices"
	"time"

	"filippo.io/age"

	"github.com/etcdkit/etcdkit/internal/files/bundle"
	"github.com/etcdkit/etcdkit/internal/files/freespace"
	"github.com/etcdkit/etcdkit/internal/files/regular"
	"github.com/etcdkit/etcdkit/internal/hint"
	"github.com/etcdkit/etcdkit/internal/kube"
	"github.com/etcdkit/etcdkit/internal/mvccdb"
	"github.com/etcdkit/etcdkit/internal/output"
	"github.com/etcdkit/etcdkit/internal/output/progress"
	"github.com/etcdkit/etcdkit/snapshot/codec"
	"github.com/etcdkit/etcdkit/snapshot/dbfile"
	"github.com/etcdkit/etcdkit/snapshot/internal/stream"
	"github.com/etcdkit/etcdkit/snapshot/repository"
	"github.com/etcdkit/etcdkit/snapshot/store"
)

// Options says how thoroughly to verify a backup.
type Options struct {
	Level      repository.Level // "" means decoded
	Identities []age.Identity
	Scratch    string // folder for a decoded copy; "" means the default folder for temporary files
	// NoRecord means that no verification record is written to the repository.
	NoRecord    bool
	ToolVersion string
	Signing     repository.Signing // for files; a repository has its own
	Now         func() time.Time
	Progress    progress.Func
	// EncryptionConfig, if set, is tried on the Secrets that Kubernetes has encrypted, instead of those in the backup.
	EncryptionConfig *kube.EncryptionConfig
}

// subject is the backup or file that is verified.
type subject struct {
	name     string
	manifest *repository.Manifest // nil for a file without a manifest
	open     func(ctx context.Context) (io.ReadCloser, int64, error)
	files    func(ctx context.Context, identities []age.Identity) ([]bundle.File, error)
	file     string // path of the data if it is a local file, else ""
}

// Backup verifies a backup of a repository and writes a record of it. It returns an error
// only if the verification was not possible; damage is part of the Verification.
func Backup(ctx context.Context, repo store.Store, b *repository.Backup, opts Options) (*repository.Verification, error) {
	s := subject{name: b.Name, manifest: &b.Manifest}
	key := b.Key(b.Data)
	s.open = func(ctx context.Context) (io.ReadCloser, int64, error) {
		return repo.Get(ctx, key)
	}
	s.files = func(ctx context.Context, ids []age.Identity) ([]bundle.File, error) {
		return b.ReadFiles(ctx, repo, ids)
	}
	if folder, ok := repository.FolderOf(repo); ok {
		s.file = folder.Path(key)
	}
	if b.Problem != "" {
		v := newVerifier(s.name, opts)
		result := repository.ResultBad
		if b.Unreadable {
			result = repository.ResultUnknown
		}
		v.add("stored", result, b.Problem, 0)
		return v.close(), nil
	}
	v, err := verify(ctx, s, opts)
	if err == nil && v.Result == repository.ResultBad && !opts.NoRecord {
		// Because of a bad record, the backup is skipped and can be pruned. A transient fault
		// of the disk or the network must not cause this, so the backup is verified again.
		v, err = verify(ctx, s, opts)
	}
	if err != nil || opts.NoRecord || v.Result == repository.ResultUnknown {
		return v, err
	}
	if OnlyFilesDamaged(v) { // because of a record, a restore would skip an intact snapshot
		return v, nil
	}
	record := *v
	record.Secrets = nil // the record is not encrypted
	if err := repository.WriteRecord(ctx, repo, b.Key(v.RecordName()), &record); err != nil {
		return v, fmt.Errorf("write verification record: %w", err)
	}
	return v, nil
}

// File verifies a file, with its manifest if there is one.
func File(ctx context.Context, name string, opts Options) (*repository.Verification, error) {
	m, err := opts.Signing.ManifestOf(name)
	if errors.Is(err, repository.ErrUntrusted) {
		v := newVerifier(name, opts)
		v.add("signed", repository.ResultBad, err.Error(), 0)
		return v.close(), nil
	}
	if err != nil {
		return nil, err
	}
	held, err := regular.Open(name)
	if err != nil {
		return nil, err
	}
	defer held.Close()
	if running, _ := mvccdb.IsHeldAlone(held); running {
		return nil, hint.With(fmt.Errorf("%s: %w by a running etcd", name, dbfile.ErrLocked), "stop that etcd first, or verify a snapshot of it")
	}
	folder, file := store.NewFolder(filepath.Dir(name)), filepath.Base(name)
	s := subject{name: name, manifest: m, file: name, open: func(ctx context.Context) (io.ReadCloser, int64, error) {
		return folder.Get(ctx, file)
	}}
	s.files = func(ctx context.Context, ids []age.Identity) ([]bundle.File, error) {
		return m.ReadFilesBeside(ctx, name, ids)
	}
	v, err := verify(ctx, s, opts)
	beside, outdated := opts.Signing.MayBeOutdated(name)
	if err != nil || !isOther(v) || !outdated || codec.IsEncoded(held) {
		return v, err
	}
	s.manifest = nil
	if opts.Level == repository.LevelStored { // this level is impossible without a manifest
		opts.Level = repository.LevelDecoded
	}
	alone, err := verify(ctx, s, opts)
	if err != nil || !alone.OK {
		return v, err
	}
	verifier{alone}.add("manifest", repository.ResultOK, repository.IgnoredNote(beside), 0)
	return alone, nil
}

// Object verifies a snapshot without a manifest in a bucket. name is for the result.
func Object(ctx context.Context, o *repository.Single, name string, opts Options) (*repository.Verification, error) {
	if opts.Signing.Trusting() {
		v := newVerifier(name, opts)
		v.add("signed", repository.ResultBad, fmt.Sprintf("%v: the file has no manifest", repository.ErrUntrusted), 0)
		return v.close(), nil
	}
	return verify(ctx, subject{name: name, open: func(ctx context.Context) (io.ReadCloser, int64, error) {
		return o.Store.Get(ctx, o.Key)
	}}, opts)
}

// isOther reports whether a verification found that the stored bytes differ from the manifest.
func isOther(v *repository.Verification) bool {
	return slices.ContainsFunc(v.Checks, func(c repository.Check) bool { return c.Name == "stored" && c.Result == repository.ResultBad })
}

// verifier collects the checks of a verification.
type verifier struct{ *repository.Verification }

func newVerifier(name string, opts Options) verifier {
	return verifier{&repository.Verification{Name: name, At: opts.Now().UTC().Truncate(time.Millisecond), ToolVersion: opts.ToolVersion}}
}

func (v verifier) add(name string, r repository.Result, detail string, took time.Duration) {
	v.Checks = append(v.Checks, repository.Check{Name: name, Result: r, Detail: detail, TookSeconds: took.Seconds()})
}

// close sets the result from the checks: bad takes precedence over unknown, and unknown
// over ok. Without checks the result is unknown.
func (v verifier) close() *repository.Verification {
	v.Result = repository.ResultOK
	if len(v.Checks) == 0 {
		v.Result = repository.ResultUnknown
	}
	for _, c := range v.Checks {
		if c.Result == repository.ResultBad || (c.Result == repository.ResultUnknown && v.Result == repository.ResultOK) {
			v.Result = c.Result
		}
	}
	v.OK = v.Result == repository.ResultOK
	return v.Verification
}

func verify(ctx context.Context, s subject, opts Options) (*repository.Verification, error) {
	if opts.Progress == nil {
		opts.Progress = progress.Discard
	}
	left, err := drills().Sweep(opts.Scratch) // they contain data and use space
	if err != nil {
		return nil, fmt.Errorf("verify %s: clean the directory for temporary files: %w", s.name, err)
	}
	checked := ctx
	if s.canStream(opts) { // it rarely needs the copy, which then keeps the reserve while it is written
		checked = freespace.WithReserve(ctx, nil)
	}
	if err := freespace.Require(checked, opts.Scratch, s.scratchBytes(opts), "--scratch"); err != nil {
		return nil, fmt.Errorf("verify %s: %w", s.name, err)
	}
	v, err := verifyOnce(ctx, s, opts, s.canStream(opts))
	if errors.Is(err, errNeedsCopy) {
		v, err = verifyOnce(ctx, s, opts, false)
	}
	if v != nil {
		v.LeftAlone = left
	}
	return v, err
}

// verifyOnce reads the data once. With asStream, it makes no copy, and may return errNeedsCopy.
func verifyOnce(ctx context.Context, s subject, opts Options, asStream bool) (_ *repository.Verification, err error) {
	v := newVerifier(s.name, opts)
	v.Doubt = s.manifest.Doubt()
	from := &stream.Copy{Dir: opts.Scratch, Flag: "--scratch"}
	defer from.Remove()
	var exam *examination
	if asStream {
		exam, err = newStreamedExamination(ctx, s.manifest.SnapshotBytes, opts)
	} else {
		exam = newExamination(ctx, from, opts.Progress)
	}
	if err != nil {
		return nil, err
	}
	defer exam.stop()
	readable, err := v.checkBytes(ctx, s, opts, from, exam)
	if err != nil || v.close().Result == repository.ResultBad {
		return v.close(), err
	}
	files, err := v.checkFiles(ctx, s, opts)
	if err != nil {
		return nil, err
	}
	if !readable || opts.Level == repository.LevelStored {
		return v.close(), nil
	}
	if err := v.checkDatabase(ctx, s.manifest, opts, exam, files); err != nil {
		return nil, err
	}
	if opts.Level == repository.LevelRestored && v.close().OK {
		found, _ := exam.result() // checkDatabase has handled its error
		if err := v.askEtcdutl(ctx, from.File, found.report, opts); err != nil {
			return nil, err
		}
		if err := v.drill(ctx, from, opts); err != nil {
			return nil, err
		}
	}
	return v.close(), nil
}

// scratchBytes returns how many bytes a verification writes: a decoded copy, unless the
// file itself can be examined, and the restored member for a drill.
func (s subject) scratchBytes(opts Options) (n int64) {
	m := s.manifest
	if m == nil || opts.Level == repository.LevelStored || (m.Encrypted() && !codec.HasIdentity(m.Recipients, opts.Identities)) {
		return 0
	}
	if s.file == "" || m.Encrypted() || m.Compression != "" {
		n = m.SnapshotBytes
	}
	if opts.Level == repository.LevelRestored {
		n += m.SnapshotBytes
	}
	return n
}

// checkBytes reads the data once and checks the stored bytes and the SHA-256 at the end of
// the snapshot. The decoded snapshot is then in to. It reports whether the database can be
// examined.
func (v verifier) checkBytes(ctx context.Context, s subject, opts Options, to *stream.Copy, exam *examination) (readable bool, err error) {
	start := opts.Now()
	body, size, err := s.open(ctx)
	if err != nil {
		return false, err
	}
	defer func() { err = errors.Join(err, body.Close()) }()
	stored := &storedData{Counted: stream.NewCounted(stream.WithContext(ctx, body)), size: size}
	if s.manifest == nil {
		stored.Hash = nil // there is nothing to compare it with
	}
	plain, decodeErr := s.decode(ctx, stored, opts, to, exam)
	if decodeErr != nil && to.Err != nil {
		return false, to.Err
	}
	if decodeErr == nil || s.manifest != nil { // a manifest describes the stored bytes, even if they cannot be decoded
		_, _ = io.Copy(io.Discard, stored)
	}
	if stored.Err != nil {
		return false, fmt.Errorf("read %s: %w", s.name, stored.Err) // the backup may be good
	}
	v.checkStored(s.manifest, stored, opts.Now().Sub(start))
	if opts.Level == repository.LevelStored {
		if s.manifest == nil {
			v.add("stored", repository.ResultUnknown, "cannot check the stored bytes: the file has no manifest", opts.Now().Sub(start))
		}
		return false, nil
	}
	if errors.Is(decodeErr, codec.ErrNoIdentity) {
		v.withoutIdentity(opts, decodeErr)
		return false, nil
	}
	decodeErr = orNotDatabase(to, decodeErr)
	if s.manifest == nil && IsUnknownFormat(decodeErr) {
		v.add("decoded", repository.ResultUnknown, decodeErr.Error(), 0)
		return false, nil
	}
	return v.checkSnapshot(s.manifest, plain, decodeErr, opts.Now().Sub(start)), nil
}

// decode reads the snapshot to its end. It copies it into to, unless the stream or the local file can be
// examined itself, or only the stored bytes are checked.
func (s subject) decode(ctx context.Context, stored *storedData, opts Options, to *stream.Copy, exam *examination) (*stream.Checked, error) {
	decoded, encoded, err := s.manifest.Decoder()(stored, opts.Identities)
	if err != nil {
		return nil, err
	}
	defer decoded.Close()
	bound, size := s.manifest.Bound(decoded, encoded, stored.size)
	if encoded {
		ahead := codec.ReadAhead(bound)
		defer ahead.Close()
		bound = ahead
	}
	plain := stream.NewChecked(bound)
	if m := s.manifest; m != nil && !encoded && m.StoredBytes == m.SnapshotBytes {
		stored.shareHash(plain)
	}
	switch {
	case opts.Level == repository.LevelStored:
		return plain, codec.Copy(io.Discard, plain)
	case exam.stream != nil:
		return plain, codec.Copy(exam.stream, plain)
	case s.file != "" && !encoded:
		if err := to.Use(s.file); err != nil {
			return plain, err
		}
		exam.begin()
		return plain, codec.Copy(io.Discard, plain)
	}
	if s.manifest == nil { // otherwise verify has checked the space
		if to.Err = freespace.Require(ctx, opts.Scratch, size, "--scratch"); to.Err != nil {
			return plain, to.Err
		}
	}
	return plain, to.Fill(ctx, plain)
}

// storedData counts and hashes the bytes as they are stored.
type storedData struct {
	*stream.Counted
	size   int64  // as the store announces it
	shared string // the SHA-256 from shareHash
}

// shareHash takes the SHA-256 from a reader that hashes the same bytes.
func (s *storedData) shareHash(plain *stream.Checked) {
	s.Hash = nil
	plain.Check = func(h dbfile.Hashes) error {
		s.shared = hex.EncodeToString(h.FileSHA256[:])
		return stream.CheckTrailer(h)
	}
}

func (s *storedData) Sum() string {
	if s.Hash == nil {
		return s.shared
	}
	return s.Counted.Sum()
}

// checkStored compares the stored bytes with the manifest.
func (v verifier) checkStored(m *repository.Manifest, stored *storedData, took time.Duration) {
	switch {
	case m == nil:
	case stored.N != m.StoredBytes:
		v.add("stored", repository.ResultBad, fmt.Sprintf("the stored data has %d bytes, but the manifest says %d", stored.N, m.StoredBytes), took)
	case stored.Sum() != m.StoredSHA256:
		v.add("stored", repository.ResultBad, fmt.Sprintf("the data has changed since it was saved: its SHA-256 begins with %.8s, but the manifest says %.8s", stored.Sum(), m.StoredSHA256), took)
	default:
		v.Level = repository.LevelStored
		v.add("stored", repository.ResultOK, fmt.Sprintf("%s, SHA-256 matches the manifest", output.Bytes(stored.N)), took)
	}
}

// withoutIdentity ends a verification that cannot decrypt the data.
func (v verifier) withoutIdentity(opts Options, cause error) {
	detail := "the backup is encrypted, and no secret key was given"
	if len(opts.Identities) > 0 {
		detail = cause.Error()
	}
	v.NeedsIdentity = true
	v.add("decoded", repository.ResultUnknown, detail, 0)
}

// checkSnapshot checks the end of the decoded snapshot, and reports whether the database
// can be examined.
func (v verifier) checkSnapshot(m *repository.Manifest, plain *stream.Checked, err error, took time.Duration) bool {
	lacksTrailer := plain != nil && plain.Size > 0 && plain.Size%mvccdb.TrailerUnit == 0 && !errors.Is(err, codec.ErrDamaged)
	switch {
	case err != nil && m == nil && lacksTrailer:
		v.add("sha256", repository.ResultUnknown, "integrity unknown: the file has no SHA-256 at its end and no manifest", took)
		return true
	case errors.Is(err, mvccdb.ErrDamaged): // in both meta pages, so the rest was not read
		v.add("decoded", repository.ResultBad, err.Error(), took)
		return false
	case err != nil:
		v.add("sha256", repository.ResultBad, err.Error(), took)
		return false
	case m != nil && (plain.Size != m.SnapshotBytes || plain.Sum != m.SnapshotSHA256):
		v.add("sha256", repository.ResultBad, "the snapshot is complete, but differs from its manifest", took)
		return false
	}
	v.add("sha256", repository.ResultOK, fmt.Sprintf("%s, SHA-256 at the end is correct", output.Bytes(plain.Size)), took)
	return true
}

// checkDatabase reads every page and revision of the decoded snapshot and compares the
// result with the manifest.
func (v verifier) checkDatabase(ctx context.Context, m *repository.Manifest, opts Options, exam *examination, files []bundle.File) error {
	start := opts.Now()
	found, err := exam.result()
	switch {
	case found.db == nil && isBackupFault(err):
		v.add("decoded", repository.ResultBad, err.Error(), opts.Now().Sub(start))
		return nil
	case err != nil:
		return fmt.Errorf("read %s: %w", v.Name, err)
	}
	report := found.report
	took := opts.Now().Sub(start)
	if report.DamageCount > 0 {
		v.add("decoded", repository.ResultBad, (&dbfile.DamageError{First: report.Damage[0], Count: report.DamageCount}).Error(), took)
		return nil
	}
	v.recordState(report)
	if wrong := m.Contradiction(report); wrong != "" {
		v.add("decoded", repository.ResultBad, wrong, took)
		return nil
	}
	if err := found.sealed.judge(ctx, found.db, files, opts, v.Verification); err != nil {
		return fmt.Errorf("read %s: %w", v.Name, err)
	}
	v.Level = repository.LevelDecoded
	detail := fmt.Sprintf("%s of %s up to revision %d, hash %d",
		output.Count(report.Revisions, "revision"), output.Count(report.LiveKeys, "key"), report.Revision, report.HashKV.Hash)
	if len(report.Warnings) > 0 {
		detail += fmt.Sprintf("; etcd can use it, but records may be lost: %v", report.Warnings[0])
	}
	v.add("decoded", repository.ResultOK, detail, took)
	return nil
}

// recordState copies the details of the file into the verification.
func (v verifier) recordState(r *mvccdb.Report) {
	keys, hash, compact := int64(r.LiveKeys), r.HashKV.Hash, r.HashKV.CompactRevision
	v.Revision, v.Keys, v.HashKV, v.CompactRevision = r.Revision, &keys, &hash, &compact
}

// orNotDatabase returns ErrNotDatabase instead of an ErrIncomplete if the file is not a
// database, because then the missing SHA-256 is not the actual problem.
func orNotDatabase(s *stream.Copy, err error) error {
	if s.File == nil || !errors.Is(err, stream.ErrIncomplete) {
		return err
	}
	if _, other := mvccdb.Open(s.File, s.Size); errors.Is(other, mvccdb.ErrNotDatabase) {
		return other
	}
	return err
}
