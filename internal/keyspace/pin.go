package keyspace

import (
	"sync"
	"sync/atomic"
)

// Pin makes the calls of Each that ask for the newest revision show the same one: that of the first call.
// It costs no request. It is for a command that combines several reads into one answer.
func (c *Cluster) Pin() { c.pin = new(pin) }

// pin is the revision of the first read.
type pin struct {
	revision atomic.Int64 // 0 until it is known
	turn     sync.Mutex   // is locked by a read until it knows its revision
}

// await returns the revision, or 0 if the caller's read chooses it. Other reads wait until the caller has passed its
// revision to choose, or 0 if it has failed. Only the first call of choose counts.
func (p *pin) await() (revision int64, choose func(revision int64)) {
	p.turn.Lock()
	if revision := p.revision.Load(); revision != 0 {
		p.turn.Unlock()
		return revision, func(int64) {}
	}
	var once sync.Once
	return 0, func(revision int64) {
		once.Do(func() {
			p.revision.Store(revision)
			p.turn.Unlock()
		})
	}
}

// is reports whether a revision is the pinned one. p can be nil.
func (p *pin) is(revision int64) bool {
	return p != nil && revision != 0 && revision == p.revision.Load()
}
