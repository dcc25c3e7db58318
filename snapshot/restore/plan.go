package restore

import (
	"context"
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
	Token string // "" if every member must derive it
	// Bump still has Auto set if there was no space to keep a copy of a stream, if a
	// write-ahead log must be applied, or if an earlier revision is restored. Every
	// member then chooses the same bump.
	Bump        Bump
	UnknownTTLs       // zero if a write-ahead log must be applied
	OldUsers    int64 // that of Rewound, or 0 if a write-ahead log must be applied
	// State is nil without Options.PlanState, or if it could not be read.
	State *mvccdb.State
	// Leased describes the keys with a lease in the snapshot, without later changes. It is set with State.
	Leased leased.Keys
}

// Plan reads a source to its end and returns the values that a restore of it
// would choose.
func Plan(ctx context.Context, src Source, opts Options) (Facts, error) {
	f := Facts{Token: opts.Token, Bump: opts.Bump}
	kept := f.newPlanCopy(src, opts)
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
	err = f.setBumpAndToken(ctx, src, c, opts)
	return f, err
}

// setBumpAndToken sets both values as far as they are known without a restore.
func (f *Facts) setBumpAndToken(ctx context.Context, src Source, c *Copied, opts Options) (err error) {
	onlyRestoreKnows := opts.ToRevision > 0 || src.At == nil || (c.Replayed != nil && c.Replayed.Entries > 0)
	var automatic Bump
	switch {
	case !f.Bump.Auto && f.Bump.By != 0 && f.Bump.By != KubernetesBump: // cannot be the automatic bump
	case onlyRestoreKnows && f.Bump.Auto:
		automatic = f.Bump
	case onlyRestoreKnows:
		return c.checkTokenSource(opts)
	default:
		automatic, err = planBump(ctx, src, c.FileSize)
		if err != nil {
			return err
		}
	}
	if f.Bump.Auto {
		f.Bump = automatic
	}
	f.Token, err = c.selectToken(opts, f.Bump.By, automatic.By)
	return err
}

// Outline is what a manifest says about a snapshot. Unknown values are 0.
type Outline struct {
	Revision, CompactRevision int64
	mvccdb.Auth
}

// PlanUnread is Plan for a source that cannot be decrypted. It leaves the default token and the
// automatic bump to the members, which all derive the same ones.
func PlanUnread(src Source, known Outline, opts Options) (Facts, error) {
	f := Facts{Token: opts.Token, Bump: opts.Bump}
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
		if s.Size == 0 && !end {
			if err := src.checkBeginning(buf[:n]); err != nil {
				return nil, err
			}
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
func (f Facts) newPlanCopy(src Source, opts Options) planCopy {
	if (!f.Bump.Auto && opts.ToRevision == 0 && !opts.PlanState) || src.At != nil {
		return planCopy{}
	}
	if _, lacks := freespace.Lacks(os.TempDir(), uint64(max(src.Size, 0))); lacks {
		return planCopy{}
	}
	file, err := scratch.NewFile("", "etcdkit-scratch-")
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

// planBump returns the bump that a restore with Bump.Auto would choose.
func planBump(ctx context.Context, src Source, size int64) (Bump, error) {
	db, err := mvccdb.Open(src.At, size)
	if err != nil {
		return Bump{}, fmt.Errorf("%s: %w", src.Name, err)
	}
	keys := newKeyWatch()
	report, err := db.Check(ctx, mvccdb.CheckOptions{SkipTrailer: true, Watch: keys.watch})
	if err != nil {
		return Bump{}, err
	}
	r := Restored{Copied: Copied{Report: report}, Kubernetes: keys.prefix()}
	if err := r.setRevision(Bump{Auto: true}); err != nil {
		return Bump{}, err
	}
	return Bump{By: r.BumpedBy, Compacted: r.Compacted}, nil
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
