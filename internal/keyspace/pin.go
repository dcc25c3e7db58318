package keyspace

import (
	"errors"
	"sync/atomic"
)

// Pin makes the calls of Each that ask for the newest revision show the same one: this one, or for 0 that of the
// first answer. It is for a command that combines several reads into one result.
func (c *Cluster) Pin(revision int64) {
	c.pin = new(atomic.Int64)
	c.pin.Store(revision)
}

// errNotPinned ends a read before its first key, because another read has meanwhile pinned another revision.
var errNotPinned = errors.New("the read is not at the pinned revision")

// pinned returns the pinned revision, or 0 if there is none yet.
func (c *Cluster) pinned() int64 {
	if c.pin == nil {
		return 0
	}
	return c.pin.Load()
}

func (c *Cluster) isPinned(revision int64) bool { return revision != 0 && revision == c.pinned() }

// offer pins a revision, unless another one is pinned.
func (c *Cluster) offer(revision int64) error {
	if c.pin.CompareAndSwap(0, revision) || c.isPinned(revision) {
		return nil
	}
	return errNotPinned
}
