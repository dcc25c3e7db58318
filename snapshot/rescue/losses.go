package rescue

import (
	"cmp"
	"context"
	"slices"

	"github.com/etcdkit/etcdkit/internal/datadir/wal"
	"github.com/etcdkit/etcdkit/internal/keyspace"
	"github.com/etcdkit/etcdkit/internal/kube"
	"github.com/etcdkit/etcdkit/internal/mvccdb"
)

// Loss is a key whose state in the result may not be the last one.
type Loss struct {
	Key  string
	End  string // of a deleted range, else ""
	Kind Kind
	// MayBeDeleted means that a doubtful key is in the result, but a compaction may have removed its deletion.
	MayBeDeleted bool
}

// Kind says what may be wrong with a key. The WAL does not say whether etcd has carried out a request.
type Kind string

// Values of Kind.
const (
	LostWrite    Kind = "write-lost"    // a later write is not in the result
	LostDeletion Kind = "deletion-lost" // a later deletion is not in the result
	Doubtful     Kind = "doubtful"      // it may be missing, outdated or back from deletion
)

func (r *rescue) lose(kind Kind, keys ...string) {
	for _, key := range keys {
		r.Losses = append(r.Losses, Loss{Key: key, Kind: kind})
	}
}

// listLater adds the writes after an outcome to the losses, as far as any source has them.
func (r *rescue) listLater(ctx context.Context, o *outcome) error {
	if err := r.listLaterRecords(o); err != nil {
		return err
	}
	later := r.history.entriesAfter(o.base.reach)
	r.listHoles(o.base.reach, later)
	return r.listWrites(ctx, later)
}

// entriesAfter returns the entries of all WALs after an index, also those that are not known to be of the history.
func (h *history) entriesAfter(index uint64) (later []step) {
	for _, l := range h.logs {
		for i := range l.Entries {
			if e := &l.Entries[i]; e.Index > index && !e.Replaced {
				later = append(later, step{Entry: e})
			}
		}
	}
	slices.SortStableFunc(later, func(a, b step) int { return cmp.Compare(a.Index, b.Index) })
	return slices.CompactFunc(later, func(a, b step) bool { return a.Position == b.Position })
}

// listWrites adds the writes of steps to the losses.
func (r *rescue) listWrites(ctx context.Context, steps []step) error {
	return eachRequest(ctx, steps, func(_ step, request wal.Request) error {
		for _, w := range request.Writes() {
			loss := Loss{Key: string(w.Key), End: string(w.End), Kind: LostWrite}
			if w.Put == nil {
				loss.Kind = LostDeletion
			}
			r.Losses = append(r.Losses, loss)
		}
		return nil
	})
}

// listHoles sets the lost entries: those after an index that are not among the steps.
func (r *rescue) listHoles(index uint64, steps []step) {
	for _, s := range steps {
		if s.Index > index+1 {
			r.LostEntries = append(r.LostEntries, Range{index + 1, s.Index - 1})
		}
		index = s.Index
	}
	if last := r.lastKnownIndex(); last > index {
		r.LostEntries = append(r.LostEntries, Range{index + 1, last})
	}
}

// listLaterRecords adds the records that are newer than an outcome.
func (r *rescue) listLaterRecords(o *outcome) error {
	for _, rec := range o.later {
		stored, err := rec.load()
		if err != nil {
			return err
		}
		if rec.isDeletion {
			r.lose(LostDeletion, string(stored.Key))
		} else {
			r.lose(LostWrite, string(stored.Key))
		}
	}
	if n := len(o.later); n > 0 {
		r.LostRevisions = append(r.LostRevisions, Range{uint64(o.report.Revision) + 1, uint64(o.later[n-1].rev.Main)})
	}
	return nil
}

// sortLosses keeps the last loss of each key, and finds the prefixes of Kubernetes.
func (r *rescue) sortLosses(ctx context.Context, o *outcome) error {
	r.Losses = slices.DeleteFunc(r.Losses, func(l Loss) bool { return l.Key == "" })
	slices.Reverse(r.Losses)
	slices.SortStableFunc(r.Losses, func(a, b Loss) int { return cmp.Or(cmp.Compare(a.Key, b.Key), cmp.Compare(a.End, b.End)) })
	r.Losses = slices.CompactFunc(r.Losses, func(a, b Loss) bool { return a.Key == b.Key && a.End == b.End })
	if len(r.Losses) == 0 {
		return nil
	}
	return r.withDatabase(o, func(db *mvccdb.DB) error {
		prefixes, _, err := (&keyspace.File{DB: db}).Kubernetes(ctx)
		r.Kubernetes = append(prefixes, kube.UsualPrefixes()...)
		return err
	})
}
