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

// Changes returns the wanted changes in a part of the log. isWanted must not keep its argument.
func (l *Log) Changes(ctx context.Context, p Part, isWanted func(*mvccdb.Record) bool) (all []Change, err error) {
	dated, since := 0, p.Begin.From // number of changes whose times are final
	mark := func(m Mark) {
		for ; dated < len(all) && all[dated].Rev.Main <= m.Revision; dated++ {
			all[dated].Before = m.To
		}
		since = m.From
	}
	err = l.eachOfPart(ctx, p, func(r *mvccdb.Record) error {
		if isWanted(r) {
			kept := *r
			kept.Key, kept.Value = append([]byte{}, r.Key...), append([]byte{}, r.Value...)
			all = append(all, Change{Record: &kept, After: since})
		}
		return nil
	}, mark)
	if err == nil && dated < len(all) {
		l.eachMarkAfter(ctx, p, mark)
	}
	return all, err
}
