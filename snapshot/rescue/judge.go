package rescue

import (
	"cmp"
	"context"
	"fmt"
	"slices"

	"github.com/coreos/go-semver/semver"
	etcdversion "go.etcd.io/etcd/api/v3/version"

	"github.com/etcdkit/etcdkit/internal/mvccdb"
)

// Judgement says whether a data directory can be used as it is.
type Judgement struct {
	// Refutation is the evidence that its database and its WAL do not lead to a true state, or "".
	Refutation string
	// Skipped is the reason why the judge could not run, or "". Such a directory is not refuted.
	Skipped string
}

// Judge compares the database that a restore would use with the WAL of the same data directory. It takes no lock and
// writes nothing. It returns an error only if ctx has ended.
func Judge(ctx context.Context, from Source) (Judgement, error) {
	j, err := judge(ctx, from)
	if err != nil {
		j.Skipped = err.Error()
	}
	return j, context.Cause(ctx)
}

func judge(ctx context.Context, from Source) (Judgement, error) {
	s, err := open(ctx, from, nil)
	if err != nil {
		return Judgement{}, err
	}
	defer s.close()
	files := slices.DeleteFunc(slices.Clone(s.files), func(f *file) bool { return len(f.Trees) == 0 })
	if len(files) == 0 {
		return Judgement{Refutation: s.damage[0].Path + ": " + s.damage[0].What}, nil
	}
	f := slices.MaxFunc(files, func(a, b *file) int { return cmp.Compare(a.state.ConsistentIndex, b.state.ConsistentIndex) })
	if why := tooNew(f.state); why != "" {
		return Judgement{Skipped: why}, nil
	}
	h := join(logsOf([]*source{s}))
	index := f.state.ConsistentIndex
	if index == 0 && h.isFounded() { // a new member has not committed yet, and its WAL has everything
		h = new(history)
	}
	_, ahead := h.split(index)
	w, err := readWritten(ctx, slices.Concat(h.windowAt(index, termOf(f.state)), ahead))
	if err != nil {
		return Judgement{}, err
	}
	e, err := examine(ctx, f, f.Trees[0], h, w)
	if err != nil || e.isBase() {
		return Judgement{}, err
	}
	return Judgement{Refutation: f.path + ": " + e.faults[0]}, nil
}

// tooNew says that a newer etcd has written a database, whose entries may mean something else, or returns "".
func tooNew(state *mvccdb.State) string {
	own := semver.New(etcdversion.Version)
	for _, text := range []string{state.StorageVersion, state.ClusterVersion} {
		if v, err := semver.NewVersion(text); err == nil && own.LessThan(semver.Version{Major: v.Major, Minor: v.Minor}) {
			return fmt.Sprintf("etcd %d.%d has written the database, and this binary knows etcd only up to %d.%d; use a newer etcdkit", v.Major, v.Minor, own.Major, own.Minor)
		}
	}
	return ""
}
