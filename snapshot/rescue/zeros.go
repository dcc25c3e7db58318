package rescue

import (
	"sync/atomic"

	"github.com/etcdkit/etcdkit/internal/mvccdb"
)

// zeroCount finds values of which the disk has lost a page or a sector. Such a value can still be decoded, and its only
// trace is a run of zeros that begins and ends exactly at such a bound. But clients write zeros too, and a few of their
// runs fit by chance. So zeroCount counts the values with zeros elsewhere.
//
// Many short values end with zeros, such as binary counters. They say nothing about long values, so they excuse only short ones.
type zeroCount struct{ short, long tally }

// tally counts values with zeros of their own, and those that look damaged.
type tally struct{ own, zeroed atomic.Int64 }

const (
	ownZerosPerChance = 50                      // among so many values with zeros of their own, one may look damaged
	enoughOwnZeros    = 100 * ownZerosPerChance // the search ends after so many
	shortValue        = 512                     // bytes; a value that is shorter than a sector is short
)

// hasZeroedPage reports whether a value looks damaged. Several goroutines may call it at the same time.
func (c *zeroCount) hasZeroedPage(r *mvccdb.Record, zerosIn func(*mvccdb.Record) (mvccdb.Zeros, error)) (bool, error) {
	t := &c.long
	if len(r.Value) < shortValue {
		t = &c.short
	}
	if max(t.own.Load(), c.long.own.Load()) > enoughOwnZeros {
		return false, nil
	}
	zeros, err := zerosIn(r)
	if zeros == mvccdb.OwnZeros {
		t.own.Add(1)
	}
	if zeros == mvccdb.ZeroedPage {
		t.zeroed.Add(1)
	}
	return zeros == mvccdb.ZeroedPage, err
}

// showsDamage reports whether more values look damaged than chance explains.
func (c *zeroCount) showsDamage() bool {
	zeroed, own := c.long.zeroed.Load(), c.long.own.Load()
	return zeroed*ownZerosPerChance > own || (zeroed+c.short.zeroed.Load())*ownZerosPerChance > own+c.short.own.Load()
}
