package changelog

import (
	"context"
	"time"

	"github.com/etcdkit/etcdkit/internal/mvccdb"
)

// Change is a change of a key. It was written between two times, which are zero if they are unknown.
type Change struct {
	*mvccdb.Record
	After, Before time.Time
}

// Changes returns the wanted changes after a moment, up to a revision. isWanted must not keep its argument.
func (l *Log) Changes(ctx context.Context, begin Mark, upTo int64, isWanted func(*mvccdb.Record) bool) (all []Change, err error) {
	dated, since := 0, begin.From // number of changes whose times are final
	marked := *l
	marked.mark = func(m Mark) {
		for ; dated < len(all) && all[dated].Rev.Main <= m.Revision; dated++ {
			all[dated].Before = m.To
		}
		since = m.From
	}
	err = marked.Each(ctx, begin.Revision, upTo, func(r *mvccdb.Record) error {
		if isWanted(r) {
			kept := *r
			kept.Key, kept.Value = append([]byte{}, r.Key...), append([]byte{}, r.Value...)
			all = append(all, Change{Record: &kept, After: since})
		}
		return nil
	}, func(int64, int64) error { return nil })
	if err == nil && dated < len(all) { // the log ends with them, and the cluster has not changed since
		if idle := readIdle(ctx, l.Repository, l.ClusterID).endOf(l.Lineage, upTo); idle != nil {
			marked.mark(idle.Since)
		}
	}
	return all, err
}
