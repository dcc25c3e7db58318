package archive

import (
	"bytes"
	"context"
	"encoding/json"
	"errors"
	"path"
	"slices"

	"github.com/etcdkit/etcdkit/internal/store"
)

// Role says why an archiver has saved a base. It is "" for other backups.
type Role string

// Roles of a base.
const (
	FirstBase Role = "first" // the archiver found neither a log nor a gap before it
	LaterBase Role = "later"
)

// prunedName is the object that contains, for each lineage, the revision up to which its log was pruned.
const prunedName = "pruned" + manifestSuffix

// IsPrunedRecord reports whether a key is that of the record of pruning.
func IsPrunedRecord(key string) bool { return path.Base(key) == prunedName }

// missingBeforeFirst returns the number of revisions that are missing before the first window of a lineage. It is 0
// if the log is proven to be complete since it was started, or since it was pruned. Without this proof, its first segments may
// have been lost. bases are sorted by revision.
func (f *windowFinder) missingBeforeFirst(ctx context.Context, w *Window, bases []Base) int64 {
	after := w.First - w.MissingBefore - 1 // the last revision before the missing ones
	switch i := slices.IndexFunc(bases, func(b Base) bool { return b.Role != "" }); {
	case i >= 0 && bases[i].Revision < w.First: // a log has followed this base
		after = min(after, bases[i].Revision)
	case i >= 0 && bases[i].Revision == w.First && bases[i].Role == FirstBase, w.MissingBefore == 0:
		return 0
	}
	pruned := f.prunedUpTo(ctx, w)
	if pruned >= w.logBegins {
		return 0
	}
	return w.First - max(after, pruned) - 1
}

// beginningOf returns the revision after which the log of the first window of a lineage begins.
func beginningOf(w *Window, log []*stretch) int64 {
	if len(log) > 0 && log[0].last >= w.First { // pruning can delete a base and keep the log after it
		return min(w.First, log[0].first-1)
	}
	return w.First
}

// LostBeginning reports whether older bases and their log were deleted without pruning, so that a window is now the first
// one of its lineage. Nothing shows how many revisions are missing. oldest is the oldest base that an archiver has saved in this lineage,
// or the zero value if none is left.
func (w Window) LostBeginning(ctx context.Context, repo store.Store, oldest Base) bool {
	hadOlderBase := oldest.Role == LaterBase || (oldest.Role == "" && w.logBegins < w.First)
	if w.logBegins == 0 || w.MissingBefore > 0 || !hadOlderBase {
		return false
	}
	upTo, _ := readPruned(ctx, repo, w.ClusterID) // an unusable record explains nothing
	pruned := upTo[w.Lineage]
	mayBeginLineage := (oldest.Unproven || len(oldest.Apart) > 0) && pruned == 0 && w.logBegins >= oldest.Revision
	return pruned < w.logBegins && !mayBeginLineage
}

// prunedUpTo returns the revision up to which the log of a window was pruned. If the record is unusable, it returns 0 and
// stores the cause in the window.
func (f *windowFinder) prunedUpTo(ctx context.Context, w *Window) int64 {
	if f.pruned == nil {
		f.pruned, f.prunedErr = readPruned(ctx, f.repo, f.clusterID)
	}
	w.prunedErr = f.prunedErr
	return f.pruned[w.Lineage]
}

// readPruned returns the revision up to which the log of each lineage was pruned. The result is empty if the record is missing
// or unusable.
func readPruned(ctx context.Context, repo store.Store, clusterID string) (upTo map[string]int64, err error) {
	raw, err := (&Log{Repository: repo, ClusterID: clusterID}).readManifest(ctx, Folder(clusterID)+prunedName)
	switch {
	case errors.Is(err, store.ErrNotExist):
		return map[string]int64{}, nil
	case err != nil:
		return map[string]int64{}, err
	case json.Unmarshal(raw, &upTo) != nil || upTo == nil:
		return map[string]int64{}, errors.New(prunedName + " is damaged")
	}
	return upTo, nil
}

// signer is a repository that can sign the records that it stores.
type signer interface {
	// Trusted returns the repository without the records that it must not sign again.
	Trusted() store.Store
}

// trusted returns the repository from which records are read to be stored again. A new signature would make a forged one valid.
func trusted(repo store.Store) store.Store {
	if s, ok := repo.(signer); ok {
		return s.Trusted()
	}
	return repo
}

// RecordPruned stores that the log of some lineages is no longer needed up to a revision. It ignores a failure, because the
// credentials may only permit deleting. The pruned part then counts as a gap.
func RecordPruned(ctx context.Context, repo store.Store, clusterID string, revision int64, lineages ...string) {
	repo = trusted(repo)
	upTo, _ := readPruned(ctx, repo, clusterID) // an unusable record is replaced
	for _, lineage := range lineages {
		upTo[lineage] = max(upTo[lineage], revision)
	}
	if raw, err := json.Marshal(upTo); err == nil {
		_, _ = repo.Put(ctx, Folder(clusterID)+prunedName, bytes.NewReader(raw), store.PutOptions{Size: int64(len(raw))})
	}
}
