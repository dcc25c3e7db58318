package rescue

import (
	"sync/atomic"

	"github.com/etcdkit/etcdkit/internal/mvccdb"
)

// zeroCount finds values of which the disk has lost a page or a sector. Such a value can still be decoded, and its only
// trace is a run of zeros that begins and ends exactly at such a bound. But clients write zeros too, and a few of their
// runs fit by chance. So zeroCount counts the values with zeros elsewhere.
type zeroCount struct{ own atomic.Int64 }

const (
	ownZerosPerChance = 50                      // among so many values with zeros of their own, one may look damaged
	enoughOwnZeros    = 100 * ownZerosPerChance // the search ends after so many
)

// hasZeroedPage reports whether a value looks damaged. Several goroutines may call it at the same time.
func (c *zeroCount) hasZeroedPage(r *mvccdb.Record, zerosIn func(*mvccdb.Record) (mvccdb.Zeros, error)) (bool, error) {
	if c.own.Load() > enoughOwnZeros {
		return false, nil
	}
	zeros, err := zerosIn(r)
	if zeros == mvccdb.OwnZeros {
		c.own.Add(1)
	}
	return zeros == mvccdb.ZeroedPage, err
}

// showsDamage reports whether a number of values that look damaged is more than chance explains.
func (c *zeroCount) showsDamage(values int) bool {
	return int64(values)*ownZerosPerChance > c.own.Load()
}
