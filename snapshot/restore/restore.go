package restore

import (
	"context"
	"errors"
	"fmt"
	"path/filepath"
	"time"

	"go.uber.org/zap"

	"github.com/etcdkit/etcdkit/internal/files/owner"
	"github.com/etcdkit/etcdkit/internal/files/scratch"
	"github.com/etcdkit/etcdkit/internal/hint"
	"github.com/etcdkit/etcdkit/internal/mvccdb"
	"github.com/etcdkit/etcdkit/internal/output/progress"
	"github.com/etcdkit/etcdkit/snapshot/dbfile"
)

// Errors of a restore.
var (
	ErrNotEmpty  = errors.New("the target is not empty")
	ErrNoTrailer = errors.New("the snapshot has no SHA-256 at its end")
	ErrInUse     = errors.New("a running etcd uses the data directory")
	ErrChanged   = errors.New("the file changed while it was read")
)

// ChecksumError means that a snapshot is not the one that etcd sent. Want is the
// SHA-256 at the end of the snapshot, Got that of its data.
type ChecksumError struct{ Want, Got []byte }

func (e *ChecksumError) Error() string {
	return fmt.Sprintf("the snapshot's SHA-256 is %x, but the one stored at its end is %x: it was changed or damaged", e.Got, e.Want)
}

// Options describes the member that a restore creates.
type Options struct {
	// PlanState makes Plan return the state of the source, with its members.
	PlanState bool

	DataDir string
	WALDir  string // "" selects member/wal in DataDir
	NoWAL   bool   // write only the database, which can be read but not started
	// AsSnapshot makes the database a snapshot file for another program to restore: it keeps the old members, and ends with
	// its SHA-256. It requires NoWAL.
	AsSnapshot bool

	Name           string
	PeerURLs       []string
	InitialCluster string
	Token          string // "" selects a token that is derived from the snapshot's SHA-256
	CheckToken     bool   // refuse a Token that was derived from another snapshot, or for another bump
	// OnlyMember, if set, gets the members of the source. Its result replaces Name, PeerURLs and InitialCluster.
	OnlyMember func(old []Member) Member

	SkipHashCheck bool
	// ToRevision, if set, restores the state at this revision: what was superseded
	// by then counts as compacted. The source must contain its history back to it.
	ToRevision int64
	// KeepHistory also restores the revisions before ToRevision, so that they can be read. Such a database is not
	// meant for a member.
	KeepHistory bool
	// UnknownLeaseTTL is the time to live of leases that keys had at ToRevision, but
	// that the source no longer contains. 0 selects DefaultLeaseTTL.
	UnknownLeaseTTL time.Duration

	// Compact drops the history of all keys and disarms NOSPACE, for a member that is over its quota.
	Compact bool
	// DisableAuth turns authentication off. Users and roles stay.
	DisableAuth bool

	// Served, if set, is a revision that clients have seen, see ServedRevision. A bump that stays below it is a *BehindError.
	Served int64
	// RaiseBump raises such a bump instead. It is for a restore that no other member's restore must match.
	RaiseBump bool

	Bump      Bump
	MoveAside bool // rename an existing member directory instead of refusing it
	Owner     *owner.IDs
	MmapSize  uint64 // in bytes; 0 selects etcd's default

	// Accept, if set, compares the snapshot with the expected one. If it returns
	// an error, the restore fails and changes nothing.
	Accept   func(Copied) error
	Progress progress.Func
	Log      *zap.Logger      // nil disables logging
	Now      func() time.Time // nil means time.Now
}

// Copied describes the snapshot that a restore has read.
type Copied struct {
	dbfile.Hashes
	Report     *mvccdb.Report
	MetaDamage *mvccdb.Damage // of one meta page of the source, nil if both are valid
	Replayed   *Replayed      // nil if the source has no write-ahead log
	Rewound    *Rewound       // nil without Options.ToRevision

	variant    string         // see Options.changes
	toRevision int64          // that of the options
	leaseTTL   time.Duration  // Options.UnknownLeaseTTL
	changes    []byte         // hash of the changes in Source.Changes up to toRevision, nil if they were not needed
	seen       *keyWatch      // the keys at the last check
	patches    []mvccdb.Patch // the free list, to be written to the copy

	unknownTTLs UnknownTTLs // only set by Plan
	oldUsers    int64       // likewise
}

// Restored describes the member that a restore has created.
type Restored struct {
	Source    string
	DataDir   string
	WALDir    string
	MovedTo   []string       // new paths of what was moved aside
	LeftAlone []scratch.Left // folders that look like those of an interrupted restore, but may belong to somebody else
	Owner     *owner.IDs     // owner of the files, nil if unknown
	Before    *owner.IDs     // owner of the member that was moved aside, or of the directory that existed
	Name      string
	MemberID  uint64
	ClusterID uint64
	Token     string
	PeerURLs  []string

	SourceRevision int64
	Revision       int64 // after the bump
	BumpedBy       uint64
	Passed         int64  // Options.Served, if the bump was raised for it
	Compacted      bool   // revisions up to Revision are compacted
	Kubernetes     string // prefix of the keys of Kubernetes, "" if there are none

	Copied
	StaleKeys []string // keys of Kubernetes that may announce API servers that no longer run
}

// Run creates a data directory from a snapshot, without starting a server. It
// copies, hashes and checks the snapshot in one pass. It builds the member in a
// temporary folder inside the target, and moves it into place as the last step.
// A restore that fails therefore leaves nothing behind.
func Run(ctx context.Context, src Source, opts Options) (*Restored, error) {
	if opts.Log == nil {
		opts.Log = zap.NewNop()
	}
	if opts.Progress == nil {
		opts.Progress = progress.Discard
	}
	if opts.Accept == nil {
		opts.Accept = func(Copied) error { return nil }
	}
	if opts.Now == nil {
		opts.Now = time.Now
	}
	m, err := describeMember(opts)
	if err != nil {
		return nil, err
	}
	t, err := openStagedDir(ctx, opts, src.spaceNeeded())
	if err != nil {
		return nil, err
	}
	r, err := restoreInto(ctx, src, opts, m, t)
	err = t.named(err)
	return r, errors.Join(err, t.close())
}

func restoreInto(ctx context.Context, src Source, opts Options, m *newMember, t *stagedDir) (*Restored, error) {
	opts.Log.Info("restoring snapshot", zap.String("path", src.Name), zap.String("wal-dir", t.wal), zap.String("data-dir", t.dir))
	r := &Restored{Source: src.Name, DataDir: t.dir, WALDir: t.wal, Name: opts.Name, PeerURLs: opts.PeerURLs}
	if err := src.checkBeginning(); err != nil {
		return nil, err
	}
	prepare := restoreNewest
	if opts.ToRevision != 0 {
		prepare = restoreRevision
	}
	copied, err := prepare(ctx, src, t, opts)
	if err != nil {
		return nil, err
	}
	if opts.Compact && opts.ToRevision == 0 {
		if err := copied.dropHistory(ctx, src.Name, t, opts); err != nil {
			return nil, err
		}
	}
	copied.variant = opts.changes()
	r.Copied = *copied
	if err := changeState(t.database(), r, opts); err != nil {
		return nil, err
	}
	r.Kubernetes, r.StaleKeys = r.seen.prefix(), r.seen.stale()
	if behind := opts.Bump.behind(r.Report.Revision, opts.Served); behind != nil {
		if !opts.RaiseBump {
			return nil, behind
		}
		opts.Bump, r.Passed = Bump{By: behind.Enough, Compacted: true}, opts.Served
	}
	if err := r.setRevision(opts.Bump); err != nil {
		return nil, err
	}
	r.Token, err = copied.selectToken(opts, r.BumpedBy)
	if err != nil {
		return nil, err
	}
	if opts.OnlyMember != nil {
		if err := m.replaceBy(opts.OnlyMember, r); err != nil {
			return nil, err
		}
	}
	finish := m.build
	if opts.AsSnapshot {
		finish = finishSnapshot
	}
	if err := finish(t, r); err != nil {
		return nil, err
	}
	if err := t.commit(opts); err != nil {
		return nil, err
	}
	r.MovedTo, r.LeftAlone = t.moved, t.left
	r.Owner = owner.Of(filepath.Join(t.dir, dbfile.MemberDir))
	if len(t.moved) > 0 {
		r.Before = owner.Of(t.moved[len(t.moved)-1])
	} else if !t.created {
		r.Before = owner.Of(t.dir)
	}
	opts.Log.Info("restored snapshot", zap.String("path", src.Name), zap.String("wal-dir", t.wal), zap.String("data-dir", t.dir))
	return r, nil
}

// restoreNewest creates the database with the newest state of the source, if opts.Accept agrees.
func restoreNewest(ctx context.Context, src Source, t *stagedDir, opts Options) (*Copied, error) {
	c, err := copyAndReplay(ctx, src, t, opts)
	if err != nil {
		return nil, err
	}
	return c, opts.Accept(*c)
}

// setRevision sets the new revision. It returns an error if the bump exceeds the
// largest revision.
func (r *Restored) setRevision(b Bump) error {
	r.SourceRevision = r.Report.Revision
	b = b.fixed()
	const maxRevision = 1<<63 - 1
	if b.By > maxRevision-uint64(r.SourceRevision) {
		return fmt.Errorf("bump the revision: %d + %d exceeds the largest revision", r.SourceRevision, b.By)
	}
	r.BumpedBy, r.Compacted = b.By, b.Compacted
	r.Revision = r.SourceRevision + int64(b.By)
	return nil
}

// checkTrailer returns an error if the snapshot lacks the SHA-256 at its end, or
// if it differs from that of the data.
func (c *Copied) checkTrailer(src Source, skipHash bool) error {
	switch {
	case c.Trailer == nil && !skipHash && !src.Database:
		return hint.With(fmt.Errorf("%s: %w", src.Name, ErrNoTrailer),
			"the file is incomplete, or was copied from a data directory. Restore that whole directory, because its WAL has the last writes; "+
				"if only this file is left, add --skip-hash-check")
	case c.Trailer != nil && !skipHash && string(c.Trailer) != string(c.DatabaseSHA256[:]):
		return hint.With(fmt.Errorf("%s: %w", src.Name, &ChecksumError{Want: c.Trailer, Got: c.DatabaseSHA256[:]}),
			"use another backup; --skip-hash-check skips only this check, so it helps only if the pages of the database are undamaged")
	}
	return nil
}
