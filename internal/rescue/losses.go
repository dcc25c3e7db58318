package rescue

import (
	"cmp"
	"context"
	"slices"

	"github.com/etcdkit/etcdkit/internal/keyspace"
	"github.com/etcdkit/etcdkit/internal/kube"
	"github.com/etcdkit/etcdkit/internal/mvccdb"
	"github.com/etcdkit/etcdkit/internal/raftlog"
)

// Loss is a key whose state in the result may not be the last one.
type Loss struct {
	Key  string
	End  string // of a deleted range, else ""
	Kind Kind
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
	if err := r.listLaterRecords(ctx, o); err != nil {
		return err
	}
	var later []step
	for _, l := range r.history.logs {
		for i := range l.Entries {
			if e := &l.Entries[i]; e.Index > o.base.reach && !e.Replaced {
				later = append(later, step{Entry: e})
			}
		}
	}
	slices.SortStableFunc(later, func(a, b step) int { return cmp.Compare(a.Index, b.Index) })
	later = slices.CompactFunc(later, func(a, b step) bool { return a.Position == b.Position })
	r.listHoles(o.base.reach, later)
	return eachRequest(ctx, later, func(_ step, request raftlog.Request) error {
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

// listLaterRecords adds the records of the damaged database that are newer than an outcome.
func (r *rescue) listLaterRecords(ctx context.Context, o *outcome) error {
	first := r.sources[0]
	if len(first.files) == 0 || (o.base.file == first.files[0] && !o.base.isSpare) {
		return nil
	}
	in, err := first.files[0].intactRecords(ctx)
	if err != nil {
		return err
	}
	newest := o.report.Revision
	for _, rec := range in.records {
		if rec.rev.Main <= o.report.Revision {
			continue
		}
		stored, err := rec.file.RecordAt(rec.offset, rec.rev)
		if err != nil {
			return err
		}
		newest = rec.rev.Main
		r.lose(map[bool]Kind{false: LostWrite, true: LostDeletion}[rec.isDeletion], string(stored.Key))
	}
	if newest == o.report.Revision {
		return nil
	}
	r.LostRevisions = append(r.LostRevisions, Range{uint64(o.report.Revision) + 1, uint64(newest)})
	if o.base.file != first.files[0] {
		r.reason("the damaged database has records up to revision %d; for a partial result with them, rescue only the file %s", newest, first.files[0].path)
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
