package restore

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"os"
	"slices"
	"strings"

	"go.etcd.io/etcd/client/pkg/v3/types"
	"go.uber.org/zap"

	"github.com/etcdkit/etcdkit/internal/files/freespace"
	"github.com/etcdkit/etcdkit/internal/files/scratch"
	"github.com/etcdkit/etcdkit/internal/keyspace"
	"github.com/etcdkit/etcdkit/internal/mvccdb"
	"github.com/etcdkit/etcdkit/snapshot/dbfile"
	"github.com/etcdkit/etcdkit/snapshot/restore/leased"
)

// CheckCluster checks the description of the cluster in opts. Run makes the same
// check before its first step.
func CheckCluster(opts Options) error {
	if opts.Log == nil {
		opts.Log = zap.NewNop()
	}
	_, err := describeMember(opts)
	return err
}

// Member is a member of the cluster that a restore creates.
type Member struct {
	Name     string
	PeerURLs []string
}

// Members returns the members of the cluster, sorted by name. It returns nil if
// the description in opts is invalid.
func Members(opts Options) []Member {
	all, err := types.NewURLsMap(opts.InitialCluster)
	if err != nil {
		return nil // CheckCluster returns the reason
	}
	var members []Member
	for name, urls := range all {
		members = append(members, Member{Name: name, PeerURLs: urls.StringSlice()})
	}
	slices.SortStableFunc(members, func(a, b Member) int { return strings.Compare(a.Name, b.Name) })
	return members
}

// Facts are the values that must be the same in the restore of every member.
type Facts struct {
	Token       string // "" if every member must derive it
	Bump        Bump   // without Auto
	UnknownTTLs        // zero if a write-ahead log must be applied
	OldUsers    int64  // that of Rewound, or 0 if a write-ahead log must be applied
	// State is nil without Options.PlanState, or if it could not be read.
	State *mvccdb.State
	// Leased describes the keys with a lease in the snapshot, without later changes. It is set with State.
	Leased leased.Keys
}

// Plan reads a source to its end and returns the values that a restore of it
// would choose.
func Plan(ctx context.Context, src Source, opts Options) (Facts, error) {
	var f Facts
	if err := src.checkBeginning(); err != nil {
		return f, err
	}
	kept := newPlanCopy(ctx, src, opts)
	defer func() { kept.remove() }()
	c, err := readForPlan(ctx, src, &kept)
	if err != nil {
		return f, err
	}
	c.variant = opts.changes()
	if kept.File != nil {
		src.At = kept.File
	}
	if err := src.explainTruncation(src.At, c.FileSize, c.checkTrailer(src, opts.SkipHashCheck)); err != nil {
		return f, err
	}
	if src.Log != nil {
		c.Replayed, err = unapplied(ctx, src.Log)
		if err != nil {
			return f, err
		}
	}
	if err := c.planRevision(ctx, src, opts); err != nil {
		return f, err
	}
	if opts.Accept != nil {
		if err := opts.Accept(*c); err != nil {
			return f, err
		}
	}
	f.UnknownTTLs, f.OldUsers = c.unknownTTLs, c.oldUsers
	if opts.PlanState && src.At != nil {
		f.State, f.Leased = planState(ctx, src, c.FileSize)
	}
	revision, err := revisionOf(ctx, src, c.FileSize)
	if err != nil {
		return f, err
	}
	f.Bump, err = planBump(opts, revision)
	if err != nil {
		return f, err
	}
	f.Token, err = c.selectToken(opts, f.Bump.By)
	return f, err
}

// planBump returns the bump for all members. It raises an automatic one that stays below opts.Served, unless a token has fixed it.
// revision is that of the source, or 0 if it is unknown.
func planBump(opts Options, revision int64) (Bump, error) {
	behind := opts.Bump.behind(cmp.Or(opts.ToRevision, revision), opts.Served)
	switch {
	case behind == nil || cmp.Or(opts.ToRevision, revision) == 0:
		return opts.Bump.fixed(), nil
	case opts.Bump.Auto && !IsToken(opts.Token):
		return Bump{By: behind.Enough, Compacted: true}, nil
	}
	return Bump{}, behind
}

// revisionOf returns the revision of a source without its write-ahead log, or 0 if the source can be read only once.
func revisionOf(ctx context.Context, src Source, size int64) (int64, error) {
	if src.At == nil {
		return src.Revision, nil
	}
	db, err := mvccdb.Open(src.At, size)
	if err != nil {
		return 0, fmt.Errorf("%s: %w", src.Name, err)
	}
	revision, _, err := db.Revision(ctx)
	if errors.Is(err, mvccdb.ErrDamaged) { // the restore reports it
		return 0, nil
	}
	return revision, err
}

// Outline is what a manifest says about a snapshot. Unknown values are 0.
type Outline struct {
	Revision, CompactRevision int64
	mvccdb.Auth
}

// PlanUnread is Plan for a source that cannot be decrypted. It leaves the default token to the members, which all derive the same one.
func PlanUnread(src Source, known Outline, opts Options) (Facts, error) {
	bump, err := planBump(opts, known.Revision)
	f := Facts{Token: opts.Token, Bump: bump}
	if err != nil {
		return f, err
	}
	if opts.ToRevision == 0 || known.Revision == 0 {
		return f, nil
	}
	if known.AuthRevision > 0 && src.ChangedSince(known.Auth) {
		f.OldUsers = known.Revision
	}
	return f, checkRange(src, known.CompactRevision, known.Revision, opts)
}

// readForPlan reads a source to its end, and keeps a copy if there is enough space.
func readForPlan(ctx context.Context, src Source, kept *planCopy) (*Copied, error) {
	s, buf := dbfile.NewTrailerHash(), make([]byte, copyPiece)
	for ended := false; !ended; {
		n, end, err := readPiece(src.Reader, buf)
		if err != nil {
			return nil, err // names the source
		}
		if ctx.Err() != nil {
			return nil, context.Cause(ctx)
		}
		s.Add(buf[:n])
		if _, err := kept.Write(buf[:n]); err != nil {
			kept.remove()
			*kept = planCopy{}
		}
		ended = end
	}
	return src.checkHashed(s)
}

// planCopy is a temporary copy of a stream, which can be read at any offset. Its
// File is nil if no copy is needed or possible.
type planCopy struct{ *scratch.File }

// newPlanCopy creates a copy if the plan must read the database, and src is a
// stream.
func newPlanCopy(ctx context.Context, src Source, opts Options) planCopy {
	if (opts.Served == 0 && opts.ToRevision == 0 && !opts.PlanState) || src.At != nil {
		return planCopy{}
	}
	if _, lacks := freespace.Lacks(os.TempDir(), src.Size); lacks {
		return planCopy{}
	}
	file, err := scratch.NewFile(ctx, "", "etcdkit-scratch-")
	if err != nil {
		return planCopy{}
	}
	return planCopy{file}
}

func (p planCopy) Write(b []byte) (int, error) {
	if p.File == nil {
		return len(b), nil
	}
	return p.File.Write(b)
}

func (p planCopy) remove() {
	if p.File != nil {
		_ = p.Close()
	}
}

// planState returns the state of a source, or nil, and its keys with a lease. A plan also works without them.
func planState(ctx context.Context, src Source, size int64) (state *mvccdb.State, keys leased.Keys) {
	db, err := mvccdb.Open(src.At, size)
	if err != nil {
		return nil, keys
	}
	state, err = db.State(ctx)
	if err != nil || len(state.Damage) > 0 {
		return nil, keys
	}
	keys, _ = leased.Find(ctx, &keyspace.File{DB: db}) // the restore reports damage
	return state, keys
}
