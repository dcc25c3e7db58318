package changelog

import (
	"bytes"
	"context"
	"time"

	"github.com/etcdkit/etcdkit/internal/mvccdb"
)

// Transaction counts the changes of one revision. It was written between two times, which are zero if they are unknown.
type Transaction struct {
	Revision int64     `json:"revision"`
	Earliest time.Time `json:"earliest,omitzero"`
	Latest   time.Time `json:"latest,omitzero"`
	Written  int       `json:"written"`
	Deleted  int       `json:"deleted"`
	FirstKey string    `json:"firstKey"`
}

// Filter selects transactions.
type Filter struct {
	Prefix  []byte // only keys with this prefix count
	Except  []byte // if set, keys with this prefix do not count
	Deleted bool   // only deletions count
	Limit   int    // number of the newest transactions that are returned, 0 for all
}

// Transactions returns the selected transactions in a part of the log, oldest first, and their number without the limit.
// After an error, it returns those that it has read.
func (l *Log) Transactions(ctx context.Context, p Part, f Filter) (all []Transaction, total int, err error) {
	since, dated := p.Begin.From, 0
	mark := func(m Mark) {
		for ; dated < len(all) && all[dated].Revision <= m.Revision; dated++ {
			all[dated].Latest = m.To
		}
		since = m.From
	}
	err = l.eachOfPart(ctx, p, func(r *mvccdb.Record) error {
		if !bytes.HasPrefix(r.Key, f.Prefix) || (f.Except != nil && bytes.HasPrefix(r.Key, f.Except)) || (f.Deleted && !r.Tombstone) {
			return nil
		}
		if len(all) == 0 || all[len(all)-1].Revision != r.Rev.Main {
			all = append(all, Transaction{Revision: r.Rev.Main, Earliest: since, FirstKey: string(r.Key)})
			total++
			if f.Limit > 0 && len(all) > f.Limit {
				all, dated = all[1:], max(0, dated-1)
			}
		}
		if r.Tombstone {
			all[len(all)-1].Deleted++
		} else {
			all[len(all)-1].Written++
		}
		return nil
	}, mark)
	if dated < len(all) {
		l.eachMarkAfter(ctx, p, mark)
	}
	return all, total, err
}
